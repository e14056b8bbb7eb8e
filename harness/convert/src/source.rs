//! Reads the files and recognises the kind of configuration [OS-1.2].

use std::path::Path;

use cib_core::encoding::{self, EncodingError};
use cib_core::xml::Document;

use super::error::Error;

/// The kind of a file, with its content.
#[derive(Debug)]
pub(super) enum Content {
    HaCf(String),
    Haresources(String),
    /// Keys of the old ring, which are not needed.
    Authkeys,
    /// A configuration of `ldirectord`, which stays as it is.
    Ldirectord,
    ClusterConf(Document),
    Keepalived(String),
    Corosync(String),
    /// A file of `service.d`, which loaded Pacemaker as a plugin.
    Plugin,
    Cib(Document),
    /// A configuration in the language of the crm shell.
    Crm(String),
}

/// The text of a file. Comments may have any encoding.
pub(super) fn text(bytes: &[u8]) -> Result<String, EncodingError> {
    let is_xml = is_xml(bytes);
    let read = |bytes: &[u8]| if is_xml { encoding::xml(bytes).map(Into::into) } else { encoding::text(bytes) };
    read(bytes).or_else(|error| read(&without_comments(bytes, is_xml)).map_err(|_| error))
}

fn is_xml(bytes: &[u8]) -> bool {
    let first = bytes.iter().find(|b| !b.is_ascii_whitespace() && !matches!(b, 0 | 0xEF | 0xBB | 0xBF | 0xFE | 0xFF));
    first == Some(&b'<')
}

/// Removes everything from comments that is not ASCII.
fn without_comments(bytes: &[u8], is_xml: bool) -> Vec<u8> {
    let mut out = Vec::with_capacity(bytes.len());
    if is_xml {
        let mut inside = false;
        for (at, byte) in bytes.iter().enumerate() {
            inside = (inside || bytes[at..].starts_with(b"<!--")) && !bytes[at..].starts_with(b"-->");
            out.push(if inside && !byte.is_ascii() { b'?' } else { *byte });
        }
        return out;
    }
    for line in bytes.split_inclusive(|b| *b == b'\n') {
        let foreign = line.iter().position(|b| !b.is_ascii()).unwrap_or(line.len());
        let before = &line[..foreign];
        let comment = before
            .iter()
            .position(|b| matches!(b, b'#' | b'!'))
            .or_else(|| before.array_windows().position(|w| w == b"//"));
        match comment {
            Some(start) if foreign < line.len() => {
                out.extend_from_slice(&line[..start]);
                out.push(b'\n');
            }
            _ => out.extend_from_slice(line),
        }
    }
    out
}

/// Words at the beginning of lines that only `ha.cf` has. It also has `node`.
const HA_CF: [&str; 12] = [
    "bcast",
    "mcast",
    "ucast",
    "serial",
    "keepalive",
    "deadtime",
    "auto_failback",
    "nice_failback",
    "warntime",
    "initdead",
    "udpport",
    "udp",
];

/// Words that begin statements of the crm shell.
const CRM: [&str; 14] = [
    "primitive",
    "property",
    "group",
    "clone",
    "ms",
    "master",
    "location",
    "colocation",
    "collocation",
    "order",
    "rsc_defaults",
    "op_defaults",
    "fencing_topology",
    "rsc_template",
];

/// Recognises a text by its content, and only if that is not enough by its name.
///
/// # Errors
/// It is not a configuration of a cluster; the message says what it seems to be.
pub(super) fn recognise(name: &str, text: String) -> Result<Content, Error> {
    if text.trim_start().starts_with('<') && !text.trim_start().starts_with("<%") {
        return document(&text);
    }
    let plain = super::cib::statements(&text);
    let lines: Vec<&str> = text.lines().map(|line| line.split(['#', '!']).next().unwrap_or_default()).collect();
    if lines.iter().any(|line| line.contains("{{") || line.contains("{%") || line.contains("<%")) {
        return Err(Error::Template);
    }
    let words =
        |line: &&str| line.split([' ', '\t', '{', ',']).find(|word| !word.is_empty()).unwrap_or_default().to_owned();
    let firsts: Vec<String> = lines.iter().map(words).filter(|word| !word.is_empty()).collect();
    let has = |wanted: &[&str]| firsts.iter().any(|word| wanted.contains(&&**word));
    let section =
        |name: &str| lines.iter().any(|line| line.trim().strip_prefix(name).is_some_and(|rest| rest.trim() == "{"));
    let key = |name: &str| {
        lines.iter().any(|line| line.trim_start().strip_prefix(name).is_some_and(|r| r.trim_start().starts_with('=')))
    };
    let is_named = |end: &str| Path::new(name).file_name().is_some_and(|file| file.to_string_lossy().ends_with(end));
    let vrrp = ["vrrp_instance", "vrrp_sync_group", "vrrp_script", "virtual_server", "virtual_server_group"];
    Ok(if has(&vrrp) || (is_named("keepalived.conf") && !firsts.is_empty()) {
        Content::Keepalived(text)
    } else if section("totem") {
        Content::Corosync(text)
    } else if section("service") && text.contains("pacemaker") {
        Content::Plugin
    } else if (has(&["cluster:"]) || has(&["node:"])) && key("ip_port") {
        return Err(Error::Ocfs2);
    } else if key("virtual") || key("virtual6") {
        Content::Ldirectord
    } else if HA_CF.iter().filter(|word| has(&[**word])).count() + usize::from(has(&["node"])) > 1 {
        Content::HaCf(text)
    } else if has(&["auth"]) && firsts.iter().any(|word| word.parse::<u32>().is_ok()) {
        Content::Authkeys
    } else if plain.lines().any(|line| line.split_whitespace().next().is_some_and(|word| CRM.contains(&word))) {
        Content::Crm(text)
    } else if super::heartbeat::is_haresources(&text) || is_named("haresources") {
        Content::Haresources(text)
    } else if firsts.is_empty() {
        return Err(Error::Empty);
    } else {
        return Err(Error::UnknownFormat);
    })
}

fn document(text: &str) -> Result<Content, Error> {
    let doc = Document::parse(text)?;
    match doc.name(doc.root()) {
        "cluster" if doc.child(doc.root(), "clusternodes").is_some() => Ok(Content::ClusterConf(doc)),
        "cib" => Ok(Content::Cib(doc)),
        // This is what 'cibadmin -Q -o configuration' prints.
        "configuration" => {
            let mut cib = Document::new("cib");
            let root = cib.root();
            cib.copy(root, &doc, doc.root());
            Ok(Content::Cib(cib))
        }
        root => Err(Error::UnknownRoot(root.to_owned())),
    }
}

/// The patterns that one with braces stands for, in their order, as with `GLOB_BRACE` of glob(3).
fn alternatives(pattern: &str) -> Result<Vec<String>, Error> {
    const LIMIT: usize = 1024;
    let (mut done, mut open) = (Vec::new(), vec![pattern.to_owned()]);
    while let Some(pattern) = open.pop() {
        if done.len() + open.len() >= LIMIT {
            return Err(Error::Alternatives(LIMIT));
        }
        let Some(bounds) = first_braces(&pattern) else {
            done.push(pattern);
            continue;
        };
        let (before, after) = (&pattern[..bounds[0]], &pattern[bounds[bounds.len() - 1] + 1..]);
        open.extend(bounds.array_windows().rev().map(|&[from, to]| [before, &pattern[from + 1..to], after].concat()));
    }
    Ok(done)
}

/// The positions of the first opening brace, of the commas that belong to it, and of its closing brace.
fn first_braces(pattern: &str) -> Option<Vec<usize>> {
    let (mut bounds, mut depth) = (Vec::new(), 0);
    for (at, sign) in pattern.char_indices().skip_while(|(_, sign)| *sign != '{') {
        depth += usize::from(sign == '{');
        bounds.extend((depth == 1 && matches!(sign, '{' | ',' | '}')).then_some(at));
        depth -= usize::from(sign == '}');
        if depth == 0 {
            return Some(bounds);
        }
    }
    None
}

/// The files for an `include` of keepalived, relative to the file that it is in. It uses glob(3) with braces
/// (keepalived.conf(5)), in which no wildcard matches a leading dot.
pub(super) fn included(pattern: &str, from: &str) -> Result<Vec<(String, String)>, Error> {
    let folder = Path::new(from).parent().unwrap_or(Path::new(""));
    let options = glob::MatchOptions { require_literal_leading_dot: true, ..glob::MatchOptions::new() };
    let mut files = Vec::new();
    for pattern in alternatives(pattern.trim_matches('"')).map_err(|error| error.in_file(from))? {
        let pattern = folder.join(pattern);
        let paths = glob::glob_with(&pattern.to_string_lossy(), options)
            .map_err(|error| Error::from(error).in_file(&pattern))?;
        for path in paths.filter_map(Result::ok).filter(|path| path.is_file()) {
            let name = path.to_string_lossy().into_owned();
            files.push((name.clone(), read(&name)?));
        }
    }
    Ok(files)
}

/// The text of a file by its name.
pub(super) fn read(name: &str) -> Result<String, Error> {
    let bytes = harness_tool::reading::bytes(name).map_err(|error| Error::from(error).in_file(name))?;
    text(&bytes).map_err(|error| Error::from(error).in_file(name))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn kind(text: &str) -> String {
        match recognise("x", text.to_owned()) {
            Ok(content) => format!("{content:?}").split('(').next().unwrap_or_default().to_owned(),
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn braces_are_expanded_in_order() {
        assert_eq!(alternatives("{w,{a,b}x}/{,1}.{").unwrap(), ["w/.{", "w/1.{", "ax/.{", "ax/1.{", "bx/.{", "bx/1.{"]);
        assert!(alternatives(&"{a,b}".repeat(60)).is_err());
    }

    #[test]
    fn files_are_recognised_by_content() {
        assert_eq!(kind("# c\nnode a b\nbcast eth0\n"), "HaCf");
        assert_eq!(kind("auth 1\n1 crc\n"), "Authkeys");
        assert_eq!(kind("node1 10.0.0.1 httpd\n"), "Haresources");
        assert_eq!(kind("node1 \\\n  IPaddr::10.0.0.1\n"), "Haresources");
        assert_eq!(kind("! c\nvrrp_instance VI_1\n{\n}\n"), "Keepalived");
        assert_eq!(kind("totem {\n}\n"), "Corosync");
        assert_eq!(kind("service {\n name: pacemaker\n ver: 1\n}\n"), "Plugin");
        assert_eq!(kind("virtual = 10.0.0.1:80\n\treal=10.0.0.2:80 gate\n"), "Ldirectord");
        assert_eq!(kind("node n1\nprimitive a lsb:x\n"), "Crm");
        assert_eq!(kind("crm(live)configure# primitive a lsb:x\n"), "Crm");
        assert_eq!(kind("<?xml version='1.0'?><cluster><clusternodes/></cluster>"), "ClusterConf");
        assert_eq!(kind("<configuration/>"), "Cib");
        assert!(kind("cluster:\n\tnode_count = 2\nnode:\n\tip_port = 7777\n").contains("OCFS2"));
        assert!(kind("vrrp_instance {{ name }} {\n}\n").contains("template"));
        assert!(kind("<web-app/>").contains("<web-app>"));
        assert!(kind("hello\n").contains("not a configuration") && kind("# only\n").contains("no settings"));
    }

    #[test]
    fn comments_may_be_in_any_encoding() {
        assert_eq!(text(b"node a # B\xfcro\r\nnode b\r\n").as_deref(), Ok("node a \nnode b\n"));
        assert_eq!(text(b"<a><!-- B\xfcro --><b c='1'/></a>").as_deref(), Ok("<a><!-- B?ro --><b c='1'/></a>"));
        assert!(text(b"node b\xfcro\n").is_err());
    }
}
