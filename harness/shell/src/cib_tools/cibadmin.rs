//! `cibadmin`: query and change a CIB.

use crate::command_line::{Group, Opt, Takes, Tool, UsageError, flag, valued};
use std::io::IsTerminal;
use std::process::ExitCode;
use std::time::Duration;

use super::legacy_query::LegacyQuery;
use super::tool::{Arguments, Environment, Finished, Report, Unreadable};
use crate::daemons::FEATURES;
use crate::source::{Source, Unavailable};
use cib_core::acl::{self, Marking};
use cib_core::cib::{self, CallOptions, Cib, Code, Holder, Operation, Request, presence, settings};
use cib_core::patch::digest;
use cib_core::xml::{Document, XPath, XPathError};
use harness_client::{CibResponse, ClientError};
use harness_drive::users::groups_of;

const COMMANDS: &[Opt] = &[
    flag('Q', "query", "print the CIB, or a part of it"),
    flag('C', "create", "add the elements of the input"),
    flag('M', "modify", "change existing elements as in the input"),
    flag('R', "replace", "replace the whole CIB, a section or an element by the input"),
    flag('D', "delete", "remove the first element that the input or --xpath matches"),
    flag('d', "delete-all", "remove everything that --xpath matches; needs --force"),
    flag('P', "patch", "apply a patch that crm_diff made"),
    flag('E', "erase", "remove everything; needs --force"),
    flag('B', "bump", "raise the epoch, so that this copy is the newer one"),
    flag('u', "upgrade", "raise the schema to the newest; needs --force"),
    Opt('a', "empty", Takes::Optional, "SCHEMA", "print an empty CIB"),
    flag('5', "md5-sum", "print the digest of the input, as used for files"),
    flag('6', "md5-sum-versioned", "print the digest of the input, as used for patches"),
];

const INPUT: &[Opt] = &[
    valued('x', "xml-file", "FILE", "from a file; - is standard input"),
    valued('X', "xml-text", "XML", "from the command line"),
    flag('p', "xml-pipe", "from standard input"),
];

const ADDITIONAL: &[Opt] = &[
    valued('o', "scope", "SECTION", "only this section: nodes, resources, constraints, crm_config, status, ..."),
    valued('A', "xpath", "PATH", "the matches of an XPath"),
    flag('n', "no-children", "without the content of the matching elements"),
    flag('e', "node-path", "with --xpath, the paths of the elements instead of the elements"),
    flag('c', "allow-create", "--modify may also create missing elements"),
    flag(' ', "score", "compute values such as 'name++' and 'name+=5'"),
    flag('f', "force", "allow dangerous commands"),
    valued('U', "user", "USER", "act with the permissions of this user (root only)"),
    Opt(
        'S',
        "show-access",
        Takes::Joined,
        "FORM",
        "print the CIB and what --user may do with it: text, color, namespace or auto",
    ),
    valued('t', "timeout", "SECONDS", "how long to wait for the node's answer"),
    flag('!', "extended-version", ""),
    flag('l', "local", ""),
    flag('b', "no-bcast", ""),
    flag('s', "sync-call", ""),
    valued('N', "node", "NODE", "fail unless this node is a member, and so has the same CIB"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "cibadmin",
    about: "Queries and changes the configuration and the status of a cluster: the shadow copy that CIB_shadow names, \
        or the file that CIB_file names, or else the CIB of the local node",
    groups: &[
        Group { key: "", title: "Commands (the last one applies; default: --query)", options: COMMANDS },
        Group { key: "", title: "Input", options: INPUT },
        Group { key: "", title: "Additional Options", options: ADDITIONAL },
    ],
    synonyms: &[(' ', "host", "node")],
    examples: "\nExamples:\n\n  cibadmin --query --scope resources       the resources\n  cibadmin --query > \
        cib.xml               save the whole CIB\n  cibadmin --delete --xml-text '<rsc_location id=\"old\"/>'\n",
    ..Tool::EMPTY
};

const DANGEROUS: &str = "The supplied command is considered dangerous. To prevent accidental destruction of the \
    cluster, the --force flag is required in order to proceed.";

/// `cibadmin`: query and change a CIB.
pub fn cibadmin(args: &[String]) -> ExitCode {
    run(args, &Environment::of_process()).exit()
}

/// Runs the tool in this environment.
pub(super) fn run(args: &[String], env: &Environment) -> Finished {
    TOOL.run(&TOOL.unabbreviated(args), env, |args, output| Call { args, env }.run(Report::on(TOOL.name, output)))
}

struct Call<'a> {
    args: &'a Arguments,
    env: &'a Environment,
}

impl Call<'_> {
    fn run(&self, mut report: Report) -> Finished {
        if self.args.has("extended-version") {
            report.line(&format!("Metronome {}: {FEATURES}", env!("CARGO_PKG_VERSION")), "version", "features");
            return report.finish(0);
        }
        let command = self.args.last_of(COMMANDS).map_or("query", |(name, _)| name);
        let (schema, stray) = match (command, &self.args.rest[..]) {
            ("empty", [schema]) => (Some(schema.as_str()), &[][..]),
            (_, rest) => (self.args.value("empty"), rest),
        };
        if !stray.is_empty() {
            let text = format!("non-option ARGV-elements: {}\n\n{}", stray.join(" "), TOOL.help(None, false));
            let finished = report.refuse(&text, 64);
            return Finished { stderr: finished.stderr.trim_end_matches('\n').to_owned() + "\n", ..finished };
        }
        let is_dangerous = matches!(command, "erase" | "upgrade" | "delete-all") || self.args.has("no-bcast");
        if is_dangerous && !self.args.has("force") {
            return report.refuse(DANGEROUS, 107);
        }
        let show = match self.show_access() {
            Ok(show) => show,
            Err(error) => return report.refuse(&error.to_string(), 64),
        };
        let scope = self.args.last(|name| matches!(name, "scope" | "xpath"));
        let scope = scope.and_then(|(name, value)| Some((name, value?)));
        let unknown = |name: &str| !cib::is_section(name) || matches!(name, "cib" | "all");
        if let Some(("scope", name)) = scope.filter(|(_, name)| unknown(name)) {
            report.note(&format!("Invalid value '{name}' for '--scope'. Operation will apply to the entire CIB"));
        }
        let input = match self.input(&mut report, command, scope) {
            Ok(input) => input,
            Err((text, code)) => return report.refuse(&text, code),
        };
        match command {
            "empty" => {
                report.document("output", &cib::empty(schema, 1).write());
                return report.finish(0);
            }
            "md5-sum" | "md5-sum-versioned" => {
                let input = input.unwrap_or_else(|| Document::new("cib"));
                let digest = if command == "md5-sum" { digest::on_disk(&input) } else { digest::versioned(&input) };
                report.line(&digest, "md5-sum", "digest");
                return report.finish(0);
            }
            _ => {}
        }
        self.operate(report, command, scope, input, show)
    }

    fn show_access(&self) -> Result<Option<Marking>, UsageError> {
        if !self.args.has("show-access") {
            return Ok(None);
        }
        let marking = match self.args.value("show-access").unwrap_or("auto") {
            "auto" if std::io::stdout().is_terminal() && !self.args.has("output-to") => Marking::Color,
            "auto" | "text" => Marking::Text,
            "color" => Marking::Color,
            "namespace" => Marking::Namespace,
            other => return Err(UsageError::InvalidAccessMode { other: other.to_owned() }),
        };
        if self.args.value("user").is_none() {
            return Err(UsageError::MissingUser);
        }
        Ok(Some(marking))
    }

    /// The input of the command.
    fn input(
        &self,
        report: &mut Report,
        command: &str,
        scope: Option<(&str, &str)>,
    ) -> Result<Option<Document>, (String, u8)> {
        let mut unparsable = |source: &str, error: Unreadable| {
            report.unreadable(source, &error);
            (format!("Couldn't parse input from {source}"), 65)
        };
        if let Some(file) = self.args.value("xml-file") {
            return self.env.document(file).map(Some).map_err(|error| unparsable(file, error));
        }
        if let Some(text) = self.args.value("xml-text") {
            return Document::parse(text).map(Some).map_err(|error| unparsable("input string", Unreadable::Xml(error)));
        }
        if self.args.has("xml-pipe") {
            return self.env.document("-").map(Some).map_err(|error| unparsable("stdin", error));
        }
        let xpath = scope.is_some_and(|(kind, _)| kind == "xpath");
        match command {
            "delete" | "delete-all" if !xpath => Err((
                "The supplied command requires either --xpath or input via --xml-file, --xml-text, or --xml-pipe"
                    .into(),
                64,
            )),
            "create" | "modify" | "replace" | "patch" | "md5-sum" | "md5-sum-versioned" => {
                Err(("The supplied command requires input via --xml-file, --xml-text, or --xml-pipe".into(), 64))
            }
            _ => Ok(None),
        }
    }

    fn request(&self, command: &str, scope: Option<(&str, &str)>, input: Option<Document>) -> Request {
        let operation = match command {
            "create" => Operation::Create,
            "modify" => Operation::Modify,
            "replace" => Operation::Replace,
            "delete" | "delete-all" => Operation::Delete,
            "patch" => Operation::Patch,
            "erase" => Operation::Erase,
            "bump" => Operation::Bump,
            "upgrade" => Operation::Upgrade,
            _ => Operation::Query,
        };
        let mut request = Request { input, ..Request::new(operation) };
        if let Some((kind, name)) = scope {
            request = if kind == "xpath" { request.xpath(name) } else { request.section(name) };
        } else if operation == Operation::Create {
            request = placed(request);
        }
        let flags = [
            (command == "delete-all", CallOptions::MULTIPLE),
            (self.args.has("allow-create"), CallOptions::MAY_CREATE),
            (self.args.has("no-children"), CallOptions::NO_CHILDREN),
            (self.args.has("score") || command == "modify", CallOptions::SCORE),
            (self.args.has("node-path"), CallOptions::PATHS),
        ];
        for (_, option) in flags.into_iter().filter(|(is_set, _)| *is_set) {
            request = request.options(option);
        }
        request.client = Some("cibadmin".into());
        request.user = self.args.value("user").or(self.env.variable("CIB_user")).map(str::to_owned);
        request.groups = request.user.as_deref().map_or_else(Vec::new, groups_of);
        let whole = |input: &&mut Document| input.name(input.root()) == "cib";
        let replaced = request.input.as_mut().filter(|_| operation == Operation::Replace).filter(whole);
        if let Some(input) = replaced.filter(|input| input.child(input.root(), "status").is_none()) {
            input.append(input.root(), "status");
        }
        request
    }

    fn operate(
        &self,
        mut report: Report,
        command: &str,
        scope: Option<(&str, &str)>,
        input: Option<Document>,
        show: Option<Marking>,
    ) -> Finished {
        let seconds =
            self.args.value("timeout").and_then(cib_core::rules::parse_integer).and_then(|n| u64::try_from(n).ok());
        let mut env = self.env.clone();
        if let Some(user) = self.args.value("user").filter(|_| show.is_none()) {
            env.variables.insert("CIB_user".to_owned(), user.to_owned());
        }
        let source = match (Source::of(&env, self.args.value("socket")), seconds) {
            (Source::Node(live), Some(seconds @ 1..)) => Source::Node(live.with_timeout(Duration::from_secs(seconds))),
            (source, _) => source,
        };
        // All members have the same CIB, so any of them can answer for another.
        if let (Some(name), Some(live)) = (self.args.value("node"), source.node())
            && let Ok(status) = live.status()
            && status.state_of(name).is_none()
        {
            return report.refuse(&format!("{name} is not a member of this partition: run cibadmin there"), 105);
        }
        if let Some(marking) = show {
            return match source.read() {
                Ok(doc) => self.render(report, &Cib::from_document(doc), marking),
                Err(error) => unavailable(report, &error),
            };
        }
        let request = self.request(command, scope, input);
        let before = request.input.as_ref().filter(|input| may_be_overruled(input)).and_then(|_| source.read().ok());
        if self.args.has("no-bcast") && source.is_live() && request.operation.modifies() {
            report.note("--no-bcast has no effect: a change always reaches all nodes");
        }
        let ended = match perform(&source, &request) {
            Ok(ended) => ended,
            Err(error) => return unavailable(report, &error),
        };
        if let Some(mut output) = ended.output {
            if source.is_live() {
                presence::to_words(&mut output);
            }
            self.print(&mut report, &output, &request);
        }
        match ended.result {
            Ok(()) => settled(report, &source, before),
            Err(code) => failed(report, code, &request, || source.read().ok()),
        }
    }

    fn render(&self, mut report: Report, cib: &Cib, marking: Marking) -> Finished {
        let user = self.args.value("user").unwrap_or_default();
        match acl::render(cib, user, &groups_of(user), marking) {
            Ok(text) => {
                report.document("output", &text);
                report.finish(0)
            }
            Err(e) => report.refuse(&format!("Could not evaluate ACLs for {user}: {}", e.code().text()), 78),
        }
    }

    fn print(&self, report: &mut Report, output: &Document, request: &Request) {
        if !request.options.has(CallOptions::PATHS) || report.is_xml() {
            return report.document("output", &output.write());
        }
        // Adds the ids of existing elements, because those of the list are paths. A single element shows its own id.
        let root = output.root();
        let shown: Vec<_> =
            if output.name(root) == "xpath-query" { output.children(root).collect() } else { vec![root] };
        let ids = shown.into_iter().filter_map(|n| output.id(n));
        report.document("output", &ids.map(|id| format!("{id}\n")).collect::<String>());
    }
}

/// Carries out a request. A query for legacy node state values is answered from a converted copy.
fn perform(source: &Source, request: &Request) -> Result<CibResponse, Unavailable> {
    let is_search = request.operation == Operation::Query && request.options.has(CallOptions::XPATH);
    let Some(words) = request.section.as_deref().filter(|_| is_search).and_then(LegacyQuery::of) else {
        return source.perform(request);
    };
    let mut copy = source.read()?;
    words.put_into(&mut copy);
    // The copy has only what the user may read.
    let outcome = Cib::from_document(copy).perform(&Request { user: None, ..request.clone() }, Holder::File);
    Ok(CibResponse::new(outcome.result, outcome.output))
}

/// Wraps new elements in their section, which is created if necessary [CB-15.7].
fn placed(request: Request) -> Request {
    let Some(input) = &request.input else { return request };
    let env: &[&str] = match input.name(input.root()) {
        _ if input.children(input.root()).next().is_none() => return request,
        "configuration" | "status" => &[],
        name if name != "cib" && cib::is_section(name) => &["configuration"],
        _ => return request,
    };
    let mut whole = Document::new("cib");
    let parent = env.iter().fold(whole.root(), |at, name| whole.append(at, name));
    whole.copy(parent, input, input.root());
    request.input(whole)
}

/// Whether an input may write a setting that has two names or lifetimes.
fn may_be_overruled(input: &Document) -> bool {
    let mut all = std::iter::once(input.root()).chain(input.descendants(input.root()));
    all.any(|it| input.name(it) == "nvpair" && input.attr(it, "name").is_none_or(settings::is_twofold))
}

/// Ends after a change. Removes the values from `before` that would overrule its settings.
fn settled(mut report: Report, source: &Source, before: Option<Document>) -> Finished {
    let Some((before, after)) = before.and_then(|before| Some((before, source.read().ok()?))) else {
        return report.finish(0);
    };
    let mut settled = after.clone();
    let said = settings::settle(&before, &mut settled);
    if settled != after
        && let Err(error) = source.change(&after, &settled, TOOL.name)
    {
        return report
            .refuse(&format!("The change is made, but an older value overrules it: {error}"), error.code().exit());
    }
    said.iter().for_each(|text| report.note(text));
    report.finish(0)
}

/// Ends because there is no CIB, or it could not be stored.
fn unavailable(mut report: Report, error: &Unavailable) -> Finished {
    match error {
        Unavailable::Unwritten { .. } => return report.refuse(&error.to_string(), error.code().exit()),
        Unavailable::Node(ClientError::Refused(reason)) => {
            return report.refuse(&format!("CIB API call failed: {reason}"), error.code().exit());
        }
        _ => {}
    }
    if let Some(detail) = error.detail() {
        report.note(&detail);
    }
    report.failed("Could not connect to the CIB API", error.code())
}

/// Ends after a failure. A query that was aborted must not look like one without matches.
fn failed(mut report: Report, code: Code, request: &Request, cib: impl FnOnce() -> Option<Document>) -> Finished {
    if code == Code::SchemaUnchanged {
        report.document("", &format!("Upgrade unnecessary: {}\n", code.text()));
        return report.finish(0);
    }
    let xpath = request.section.as_deref().filter(|_| code == Code::Enxio && request.options.has(CallOptions::XPATH));
    if let Some(xpath) = xpath.and_then(|text| XPath::parse(text).ok())
        && let Some(doc) = cib()
        && let Err(error @ XPathError::TooExpensive(_)) = xpath.select(&doc)
    {
        return report.refuse(&format!("CIB API call failed: the query was aborted, its {error}"), Code::Error.exit());
    }
    report.failed("CIB API call failed", code)
}
