//! Reads `corosync.conf` of this machine, with the directory `uidgid.d` next to it, and looks up accounts and host
//! names.

use crate::startup::Cause;
use crate::texts::error_text;
use harness_drive::keys;
use harness_drive::names::{resolve, with_accounts};
use harness_drive::node::{ConfFile, Reader, Rereading};
use harness_drive::transport::{self, host, host_called};
use harness_tool::reading;
use std::collections::BTreeMap;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use totem_core::config::{
    Accounts, Config, DeviceSettings, Error, Host, Mode, ParseErrorKind, Parsed, Problem, Remark, parse,
};
use totem_core::quorum::{Options, Roster};

/// Why a configuration that parses cannot be used.
#[derive(Debug, thiserror::Error)]
enum CheckError {
    #[error(transparent)]
    Votes(#[from] totem_core::quorum::Refusal),
    #[error("Quorum provider: {other} failed to initialize. The only one is corosync_votequorum")]
    UnknownProvider { other: String },
    #[error("nodes {other} and {node} have the same ring{link}_addr, {address}")]
    DuplicateAddress { other: u32, node: u32, link: u8, address: std::net::IpAddr },
    #[error(
        "nothing is encrypted, so passwords would cross the network in plain text. \
        To encrypt, give all nodes one key from `corosync-keygen`, and `secauth: on` in totem {{}}. To run without \
        encryption, add `crypto_cipher: none` there"
    )]
    Unencrypted,
    #[error(
        "all users of this machine can read totem.key. Run `chmod o-rw {0}`, and make a new key if others may have \
        read it"
    )]
    ExposedKey(String),
}

/// A file that cannot be used.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub(crate) struct Refused {
    /// What is wrong and where, in the words of Corosync.
    pub(crate) text: String,
    /// The exit status that it ends with [QG-14.2].
    pub(crate) status: u8,
    pub(crate) cause: Cause,
    /// Whether the file could not be read or parsed, so that its settings for the log are unknown.
    pub(crate) is_unreadable: bool,
}

impl Refused {
    pub(crate) fn new(text: String, status: u8) -> Refused {
        Refused { text, status, cause: Cause::Configuration, is_unreadable: false }
    }
}

/// A configuration that can be run.
#[derive(Clone, Debug)]
pub(crate) struct Conf {
    pub(crate) config: Config,
    /// Remarks for the administrator.
    pub(crate) remarks: Vec<String>,
    /// Those of them that say why it is not safe.
    risks: Vec<String>,
    parsed: Parsed,
    bytes: Vec<u8>,
}

/// Reads the file at `path` for this machine. `name` replaces its host name.
///
/// # Errors
/// The first thing that is wrong.
pub(crate) fn read(path: &Path, name: Option<&str>) -> Result<Conf, Refused> {
    let bytes = bytes_of(path)?;
    check(path, read_files(path, &bytes)?, bytes, &name.map_or_else(host, host_called))
}

fn check(path: &Path, parsed: Parsed, bytes: Vec<u8>, host: &Host) -> Result<Conf, Refused> {
    let config = resolve(parsed.clone(), Mode::default(), host).map_err(|error| refused(path, error.into()))?;
    let wrong = |problem: String| Refused::new(format!("{}: {problem}", path.display()), 8);
    transport::check(&config).map_err(wrong)?;
    totem_core::Config::of(&config, None)
        .ring
        .validate()
        .map_err(|error| wrong(error.to_string().replace("net_mtu", "netmtu")))?;
    let votes = check_votes(&config).map_err(|error| wrong(error.to_string()))?;
    DeviceSettings::read(&config).map_err(|error| refused(path, error.into()))?;
    check_addresses(&config).map_err(|error| wrong(error.to_string()))?;
    check_secrecy(path, &config).map_err(|error| wrong(error.to_string()))?;
    let found = parsed.remarks_in(&config);
    let placed = |remark: &Remark| format!("{}, {remark}", path.display());
    let risks = found.iter().filter(|remark| matches!(remark, Remark::Unsafe { .. })).map(placed).collect();
    let mut remarks: Vec<String> = found.iter().map(placed).chain(votes).collect();
    remarks.extend(config.warnings.iter().map(ToString::to_string));
    remarks.extend(unreachable(&config));
    Ok(Conf { config, remarks, risks, parsed, bytes })
}

/// Evaluates `quorum {}` as a start does. Returns its warnings.
fn check_votes(config: &Config) -> Result<Option<String>, CheckError> {
    let mut log = Vec::new();
    match config.quorum.provider.as_deref() {
        None => {
            return Ok(Some("quorum {} has no `provider: corosync_votequorum`, so votes are not counted".to_owned()));
        }
        Some("corosync_votequorum") => Options::at_start(&config.quorum, Roster::of(config), 0, &mut log),
        Some(other) => {
            return Err(CheckError::UnknownProvider { other: other.to_owned() });
        }
    }?;
    Ok(log.into_iter().map(|line| line.text).reduce(|all, line| format!("{all} {line}")))
}

/// Refuses a ring that others can read or join, unless the file at `path` asks for that.
fn check_secrecy(path: &Path, config: &Config) -> Result<(), CheckError> {
    if config.is_unencrypted_by_default() {
        Err(CheckError::Unencrypted)
    } else if config.totem.is_protected() && config.totem.key.is_some() && keys::is_exposed(path) {
        Err(CheckError::ExposedKey(cib_core::quoting::shell_path(path).to_string()))
    } else {
        Ok(())
    }
}

/// Refuses two nodes at one address, as after a section was copied and only half changed.
fn check_addresses(config: &Config) -> Result<(), CheckError> {
    let mut owners = BTreeMap::new();
    for node in &config.nodes {
        for (link, address) in &node.addresses {
            if let Some(other) = owners.insert((link, address), node.id) {
                return Err(CheckError::DuplicateAddress { other, node: node.id, link: *link, address: *address });
            }
        }
    }
    Ok(())
}

fn refused(path: &Path, error: Error) -> Refused {
    let status = error.exit_status();
    let mut text = error.report(&path.display().to_string());
    if let Error::Invalid(invalid) = &error
        && let Some(place) = invalid.place()
    {
        text = format!("{text} [{}, {place}]", path.display());
    }
    let cause = if depends_on_network(&error) { Cause::Transient } else { Cause::Configuration };
    Refused { text, status, cause, is_unreadable: matches!(error, Error::Parse(_)) }
}

/// Whether the same file may be usable once this machine has its addresses and its name service.
fn depends_on_network(error: &Error) -> bool {
    use Problem::{BindAddress, MixedFamilies, NoAddressInNetwork, NoLocalNode, NodeAddress};
    match error {
        Error::Parse(error) => matches!(error.kind, ParseErrorKind::NoAccount { .. }),
        Error::Invalid(invalid) => matches!(
            invalid.problem,
            NoLocalNode | NodeAddress(_) | BindAddress(_) | NoAddressInNetwork { .. } | MixedFamilies { .. }
        ),
    }
}

/// A warning about names that resolve to a loopback address, as installers write them to /etc/hosts: other nodes could
/// not be reached.
fn unreachable(config: &Config) -> Option<String> {
    let own = config.local_node();
    let elsewhere = config.nodes.iter().any(|node| node.addresses.values().any(|address| !address.is_loopback()));
    let (link, address) = own.addresses.iter().find(|(_, address)| address.is_loopback()).filter(|_| elsewhere)?;
    let text = config.map.get_str(&format!("nodelist.node.{}.ring{link}_addr", own.position))?;
    let remark =
        format!("{text} resolves to {address} on this machine, where no other node can reach it: see /etc/hosts");
    (text != address.to_string()).then_some(remark)
}

fn unreadable(path: &Path, error: &io::Error) -> Refused {
    let text = format!("Can't read file {}: {}", path.display(), error_text(error));
    Refused { is_unreadable: true, ..Refused::new(text, 8) }
}

fn bytes_of(path: &Path) -> Result<Vec<u8>, Refused> {
    reading::bytes(path).map_err(|error| unreadable(path, &error))
}

/// The text of a `corosync.conf`. Its comments may be in any encoding, also behind values and after a byte order mark.
///
/// # Errors
/// Bytes outside of comments that could mean several things.
pub fn text(bytes: &[u8]) -> io::Result<String> {
    let readable = |line: &[u8]| {
        let after_blank = |at: usize| matches!(line[..at], [] | [.., b' ' | b'\t' | 0xA0] | [0xEF, 0xBB, 0xBF]);
        let begins = |at: &usize| matches!(line[*at..], [b'#', ..] | [b'/', b'/', ..]) && after_blank(*at);
        let (statement, comment) = line.split_at((0..line.len()).find(begins).unwrap_or(line.len()));
        [statement, String::from_utf8_lossy(comment).as_bytes()].concat()
    };
    let is_utf16 = bytes.contains(&0);
    let lines = bytes.split_inclusive(|byte| matches!(byte, b'\n' | b'\r'));
    let bytes = if is_utf16 { bytes.to_vec() } else { lines.flat_map(readable).collect() };
    cib_core::encoding::text(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
}

/// Reads `bytes` as the file at `path`, and the accounts beside it.
fn read_files(path: &Path, bytes: &[u8]) -> Result<Parsed, Refused> {
    let mut accounts = Accounts::default();
    let text = self::text(bytes).map_err(|error| unreadable(path, &error))?;
    let mut parsed = with_accounts(&mut accounts, |accounts| parse(&text, Mode::default(), accounts))
        .map_err(|error| refused(path, error.into()))?;
    for path in accounts_beside(path)? {
        let text = self::text(&bytes_of(&path)?).map_err(|error| unreadable(&path, &error))?;
        with_accounts(&mut accounts, |accounts| parsed.add_accounts(&text, Mode::default(), accounts))
            .map_err(|error| refused(&path, error.into()))?;
    }
    Ok(parsed)
}

/// The files of the directory `uidgid.d`, if there is one [QG-8.3].
fn accounts_beside(path: &Path) -> Result<Vec<PathBuf>, Refused> {
    let folder = path.parent().unwrap_or(Path::new(".")).join("uidgid.d");
    let entries = match std::fs::read_dir(&folder) {
        Ok(entries) => entries,
        Err(error) if matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory) => {
            return Ok(Vec::new());
        }
        Err(error) => return Err(unreadable(&folder, &error)),
    };
    let mut files: Vec<PathBuf> = entries.flatten().map(|entry| entry.path()).filter(|path| path.is_file()).collect();
    files.sort();
    Ok(files)
}

/// Makes a function that reads the file again for a node that was started with `started`. Settings that cannot change
/// while it runs stay as they are, and a remark names them.
pub(crate) fn reader(path: PathBuf, name: Option<String>, started: Conf) -> Reader {
    let read = move || read_again(&path, bytes_of(&path)?, name.as_deref(), &started);
    Arc::new(move || read().map_err(|refused| refused.text))
}

/// The file, with a check of the texts that other members offer for it.
pub(crate) fn file(path: &Path, name: Option<String>, started: Conf) -> ConfFile {
    let (whole, path) = (std::path::absolute(path).unwrap_or_else(|_| path.to_owned()), path.to_owned());
    let text = started.bytes.clone();
    let check = move |bytes: &[u8]| {
        read_again(&path, bytes.to_vec(), name.as_deref(), &started).map_err(|refused| refused.text)
    };
    ConfFile { path: whole, text, check: Box::new(check) }
}

fn read_again(path: &Path, bytes: Vec<u8>, name: Option<&str>, started: &Conf) -> Result<Rereading, Refused> {
    let (written, host) = (read_files(path, &bytes)?, name.map_or_else(host, host_called));
    let mut parsed = written.clone();
    let mut fixed = match transport::is_linked(&started.config) {
        true => parsed.keep_fixed_but_links(&started.parsed),
        false => parsed.keep_fixed(&started.parsed),
    };
    let mut other_tie_breaker = false;
    if !fixed.is_empty() {
        // An error in a setting that needs a restart must be reported now, not at that restart.
        let at_restart = check(path, written, Vec::new(), &host)?.config;
        other_tie_breaker = tie_breaker(&started.config).zip(tie_breaker(&at_restart)).is_some_and(|(a, b)| a != b);
    }
    let kept = |mut refused: Refused| {
        if refused.text.contains(&Problem::NoLocalNode.to_string()) {
            refused.text += ". This node runs, and the file does not list it: stop it first";
        } else if !fixed.is_empty() {
            refused.text += &format!(" (while this node runs, it keeps {})", fixed.join(", "));
        }
        refused
    };
    let Conf { config, mut remarks, mut risks, bytes, .. } = check(path, parsed, bytes, &host).map_err(kept)?;
    let (before, wanted) = (started.config.local_node().id, config.local_node().id);
    if before != wanted {
        let text = format!("this node has the id {before} and cannot become {wanted} while it runs");
        return Err(Refused::new(text, 8));
    }
    if config.local_node().name != started.config.local_node().name {
        fixed.push(format!("nodelist.node.{}.name", config.local_node().position));
    }
    remarks.retain(|remark| risks.contains(remark) || !started.remarks.contains(remark));
    remarks.extend(fixed.iter().map(|key| {
        format!(
            "Modified entry '{key}' in corosync.conf cannot be changed at run-time. It takes effect when this node \
            is started again"
        )
    }));
    if other_tie_breaker {
        let risk = "until all nodes have restarted with the new auto_tie_breaker_node, both sides of a network split \
                    can have quorum. First push the file without auto_tie_breaker, and restart each node";
        risks.push(risk.to_owned());
    }
    Ok(Rereading { config, remarks, risks, text: bytes })
}

fn tie_breaker(config: &Config) -> Option<&str> {
    config.quorum.auto_tie_breaker.then(|| config.quorum.auto_tie_breaker_node.as_deref().unwrap_or("lowest"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const TEXT: &str = "totem {\nversion: 2\ntransport: udpu\n\
        cluster_name: a\n}\nnodelist {\n\
        node {\nnodeid: 1\nname: me\nring0_addr: 127.0.0.1\n\
        }\n}\n";

    fn folder(text: &str) -> (tempfile::TempDir, PathBuf) {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("corosync.conf");
        std::fs::write(&path, text).unwrap();
        (folder, path)
    }

    #[test]
    fn the_folder_of_accounts_lies_beside_the_file() {
        let (folder, path) = folder(TEXT);
        let accounts = folder.path().join("uidgid.d");
        std::fs::create_dir(&accounts).unwrap();
        std::fs::write(accounts.join("a"), "uidgid {\nuid: 1\n}\n").unwrap();
        std::fs::write(accounts.join("b"), "uidgid {\ngid: root\n}\n").unwrap();
        let map = read(&path, Some("me")).unwrap().config.map;
        let keys: Vec<&str> = map.prefixed("uidgid.").map(|(key, _)| key).collect();
        assert_eq!(keys, ["uidgid.config.gid.0", "uidgid.config.uid.1"]);
        for (text, wrong) in [
            ("totem {\ntoken: 5000\n}\n", ":1: uidgid: Can't add subsection different than uidgid"),
            ("uidgid {\nuid: 1\n", ":2: Missing closing brace"),
            ("uidgid {\nname: 1\n}\n", ":2: uidgid: Only uid and gid are allowed items"),
        ] {
            std::fs::write(accounts.join("b"), text).unwrap();
            let refused = read(&path, Some("me")).unwrap_err();
            assert_eq!(
                (refused.text, refused.status),
                (format!("parser error: {}{wrong}", accounts.join("b").display()), 8)
            );
        }
    }

    #[test]
    fn a_check_says_what_a_start_would() {
        let interface =
            |n: u8| format!("interface {{\nringnumber: {n}\nbindnetaddr: 127.0.0.1\nmcastport: 54{n}5\n}}\n");
        let text = format!(
            "totem {{\nversion: 2\ncluster_name: a\ntransport: udp\nrrp_mode: passive\n{}{}}}\n",
            interface(0),
            interface(1)
        );
        let (_folder, path) = folder(&text);
        let refused = read(&path, Some("me")).unwrap_err();
        assert!(refused.text.contains("several interfaces need a node list"), "{}", refused.text);
    }

    #[test]
    fn what_would_end_a_start_is_refused_with_the_file() {
        let quorum = |lines: &str| format!("{TEXT}quorum {{\nprovider: corosync_votequorum\n{lines}}}\n");
        for (text, word) in [
            (quorum("").replace("votequorum", "votequorom"), "corosync_votequorom"),
            (quorum("device {\nmodel: net\n}\n"), "net.host"),
            (quorum("two_node: 1\ndevice {\nmodel: net\n}\n"), "two_node"),
            (TEXT.replace("version: 2", "version: 2\nnetmtu: 100"), "netmtu"),
            (
                TEXT.replace("nodelist {", "nodelist {\nnode {\nnodeid: 2\nring0_addr: 127.0.0.1\n}"),
                "the same ring0_addr",
            ),
        ] {
            let refused = read(&folder(&text).1, Some("me")).unwrap_err();
            assert!(refused.text.contains(word) && refused.status == 8, "{word}: {refused}");
        }
    }

    #[test]
    fn a_ring_that_others_could_join_is_refused_with_the_remedy() {
        use std::os::unix::fs::PermissionsExt;
        let open = TEXT.replace("transport: udpu\n", "").replace("127.0.0.1", "192.0.2.1");
        assert!(read(&folder(&open).1, Some("me")).unwrap_err().text.contains("`crypto_cipher: none`"));
        assert!(read(&folder(&open.replace("version: 2", "version: 2\ncrypto_cipher: none")).1, Some("me")).is_ok());
        let (folder, path) = folder(&open.replace("version: 2", "version: 2\nsecauth: on\nkey: secret"));
        for (outer, inner, is_refused) in [(0o755, 0o644, true), (0o755, 0o640, false), (0o750, 0o644, false)] {
            std::fs::set_permissions(folder.path(), PermissionsExt::from_mode(outer)).unwrap();
            std::fs::set_permissions(&path, PermissionsExt::from_mode(inner)).unwrap();
            let refusal = read(&path, Some("me")).err().filter(|it| it.text.contains("chmod o-rw"));
            // The directory for temporary files may be private itself.
            let is_public = |it: &Path| it.metadata().unwrap().permissions().mode() & 1 != 0;
            assert_eq!(
                refusal.is_some(),
                is_refused && folder.path().ancestors().all(is_public),
                "{outer:o} {inner:o}"
            );
        }
    }

    #[test]
    fn comments_may_be_in_any_encoding() {
        let (_folder, path) = folder(TEXT);
        let plain = read(&path, Some("me")).unwrap().config.map;
        // KOI8-R, CP866, and Big5 with second bytes that look like a backslash and a brace.
        for words in [&b"\xD5\xDA\xC5\xCC"[..], b"\xA0\xE3\xFF", b"\xB3\\\xA6{"] {
            for mark in [&b""[..], b"\xEF\xBB\xBF"] {
                let lines = TEXT.lines().flat_map(|line| [b"#", words, b"\n", line.as_bytes(), b" # ", words, b"\n"]);
                std::fs::write(&path, [mark].into_iter().chain(lines).collect::<Vec<_>>().concat()).unwrap();
                assert_eq!(read(&path, Some("me")).unwrap().config.map, plain);
            }
        }
        assert!(text(b"cluster_name: \xD5 # a\n").is_err());
    }

    #[test]
    fn a_missing_address_may_pass_and_a_typing_error_does_not() {
        let cause = |text: &str| read(&folder(text).1, Some("me")).unwrap_err().cause;
        assert_eq!(cause("totem {\n"), Cause::Configuration);
        assert_eq!(cause(&TEXT.replace("version: 2", "version: 3")), Cause::Configuration);
        assert_eq!(cause(&TEXT.replace("name: me\nring0_addr: 127.0.0.1", "ring0_addr: 192.0.2.1")), Cause::Transient);
    }

    #[test]
    fn a_reload_keeps_settings_that_need_a_restart() {
        let (_folder, path) = folder(TEXT);
        let started = read(&path, Some("me")).unwrap();
        let again = reader(path.clone(), Some("me".to_owned()), started);
        std::fs::write(&path, TEXT.replace("cluster_name: a", "cluster_name: b\ntoken: 7000")).unwrap();
        let Rereading { config, remarks, .. } = again().unwrap();
        assert_eq!((config.totem.cluster_name.as_deref(), config.totem.timers.token.as_millis()), (Some("a"), 7000));
        assert!(remarks.len() == 1 && remarks[0].contains("'totem.cluster_name'"), "{remarks:?}");
        std::fs::write(&path, TEXT.replace("nodeid: 1", "nodeid: 2")).unwrap();
        assert_eq!(again().err().unwrap(), "this node has the id 1 and cannot become 2 while it runs");
        std::fs::write(&path, &TEXT[..TEXT.len() - 2]).unwrap();
        assert!(again().err().unwrap().ends_with("Missing closing brace"));
    }
}
