//! `crm_mon` and `crm status`: show the state of the cluster from its CIB [TD-4, SM-12, SH-17].

use std::io::{IsTerminal, Write};
use std::os::unix::process::CommandExt;
use std::process::{Command, ExitCode, Stdio};
use std::time::Duration;

use cib_core::cib::settings::cluster_value;
use cib_core::rules::parse_milliseconds;
use cib_core::xml::Document;
use policy_core::Options;
use policy_core::display::report::{Monitor, Report, Scope, monitor_of, one_line};
use policy_core::scheduler::model::Model;

use super::error::{Result, fail};
use super::external_agent::ExternalAgent;
use super::session::Session;
use harness_client::clock::local_now;
use harness_client::risks::with_live;
use harness_client::{NodeClient, fencing_history};
use harness_node::risks::{Fault, Risks};
use harness_shell::cib_tools::tool::{Arguments, Environment, Finished, STATUS_API};
use harness_shell::internal::command_line::{Group, Opt, Takes, Tool, USAGE, flag, valued};
use harness_shell::internal::output::{Form, Output};
use harness_shell::internal::source::Source;
use harness_shell::scheduler::run::ready;

const SECTIONS: &str = "failcounts, failures, fencing, fencing-failed, fencing-pending, fencing-succeeded, maint-mode, \
                        nodes, none, operations, options, resources, stack, summary, tickets, times";

const MODES: &[Opt] = &[
    flag('1', "one-shot", "show it once"),
    valued('i', "interval", "TIME", "refresh at this interval (5s)"),
    flag('d', "daemonize", "in the background, for --output-to or --external-agent"),
    valued('x', "xml-file", "FILE", "the CIB"),
    valued('E', "external-agent", "FILE", "run this program for each result of an operation"),
    valued('e', "external-recipient", "TEXT", "passed to the external agent as CRM_notify_recipient"),
    flag('W', "watch-fencing", "run the external agent for each fencing, too"),
    valued('p', "pid-file", "FILE", "the PID file for --daemonize"),
];

const DISPLAY: &[Opt] = &[
    valued(
        'I',
        "include",
        "LIST",
        "sections to add: all, attributes, bans[:PREFIX], counts, dc, default, failcounts, failures, \
         fencing, fencing-failed, fencing-pending, fencing-succeeded, maint-mode, nodes, none, \
         operations, options, resources, stack, summary, tickets, times",
    ),
    valued('U', "exclude", "LIST", "sections to leave out"),
    valued(' ', "node", "NODE", "only of this node, or of those with this tag"),
    valued(' ', "resource", "ID", "only of this resource, or of those with this tag"),
    flag('n', "group-by-node", "resources below the nodes where they run"),
    flag('r', "inactive", "also resources that are not active"),
    flag('f', "failcounts", "fail counts"),
    flag('o', "operations", "the history of operations"),
    flag('t', "timing-details", "the history with times"),
    flag('c', "tickets", "tickets"),
    Opt(
        'm',
        "fence-history",
        Takes::Joined,
        "LEVEL",
        "fencing history: 0 none, 1 failed and pending (default), 2 also the latest successes, 3 all",
    ),
    Opt(
        'L',
        "neg-locations",
        Takes::Joined,
        "PREFIX",
        "constraints that keep resources away, if their id begins with PREFIX",
    ),
    flag('A', "show-node-attributes", "attributes of nodes"),
    flag('D', "hide-headers", "no summary"),
    flag('R', "show-detail", "every instance, with ids and descriptions"),
    flag(' ', "show-description", "descriptions of resources"),
    flag('b', "brief", "numbers of resources instead of a line for each"),
    flag('Q', "quiet", "no times"),
    flag('j', "pending", ""),
];

const DEPRECATED: &[Opt] = &[
    flag('X', "as-xml", "XML in the legacy format"),
    flag('s', "simple-status", "one line, for monitoring systems"),
    flag('w', "web-cgi", "the same as --output-as=html --html-cgi"),
    flag('N', "disable-ncurses", "the same as --output-as=text"),
    valued(' ', "as-html", "FILE", "a web page in FILE; better: --output-as=html --output-to=FILE"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_mon",
    about: "Shows the status of a cluster from the CIB of the local node, the shadow copy in CIB_shadow, or the file \
        in CIB_file. On a terminal it refreshes until it is interrupted",
    groups: &[
        Group { key: "modes", title: "Mode Options", options: MODES },
        Group { key: "display", title: "Display Options", options: DISPLAY },
        Group { key: "deprecated", title: "Older Options", options: DEPRECATED },
    ],
    synonyms: &[(' ', "xml-legacy", "as-xml")],
    examples: "\nExamples:\n\n  crm_mon -1r                   everything that is configured, once\n  crm_mon -1 \
        --resource=web     one resource\n  crm_mon --output-as=xml       the full status, for programs\n",
    ..Tool::EMPTY
};

/// The name of the root element before all tools used the same.
const LEGACY_ROOT: &str = "crm_mon";

/// The variable that is set for the process in the background, which has the same command line.
pub(super) const IN_BACKGROUND: &str = "METRONOME_IN_BACKGROUND";

/// An error: the exit status, and a text.
pub(super) type Refused = (u8, String);

/// Finds out what to show. The options are applied from left to right [TD-4.3].
fn wanted(args: &Arguments, form: Form) -> Result<Monitor, Refused> {
    let mut what = if form == Form::Xml { Monitor::whole() } else { Monitor::default() };
    // A web page also shows the options of the cluster.
    what.summary.options |= form == Form::Html;
    let is_first = |name: &str| matches!(name, "quiet" | "fence-history" | "watch-fencing");
    let (first, others): (Vec<_>, Vec<_>) = args.options.iter().partition(|(name, _)| is_first(name));
    for (name, value) in first.into_iter().chain(others) {
        let value = value.as_deref();
        match *name {
            "inactive" => what.display.inactive = true,
            "group-by-node" => what.display.by_node = true,
            "brief" => what.display.brief = true,
            "show-detail" => what.display.detail = true,
            "show-node-attributes" => what.attributes = true,
            "operations" => (what.operations, what.failcounts) = (true, true),
            "failcounts" => what.failcounts = true,
            "timing-details" => (what.operations, what.timing) = (true, true),
            "tickets" => what.tickets = true,
            "watch-fencing" => level(&mut what, Some("0"))?,
            "fence-history" if form == Form::Xml && value != Some("0") => {}
            "fence-history" => level(&mut what, value)?,
            "neg-locations" => what.bans = Some(value.unwrap_or_default().to_owned()),
            "hide-headers" => what.select_sections("summary", false).unwrap_or_default(),
            "quiet" => what.select_sections("times", false).unwrap_or_default(),
            "include" => select(&mut what, value.unwrap_or_default(), true, form)?,
            "exclude" => select(&mut what, value.unwrap_or_default(), false, form)?,
            _ => {}
        }
    }
    Ok(what)
}

/// Applies a list of sections after `--include` (`on`) or `--exclude`.
fn select(what: &mut Monitor, words: &str, on: bool, form: Form) -> Result<(), Refused> {
    for word in words.split(',').filter(|word| !word.is_empty()) {
        let name = match word.split_once(':') {
            Some((section, prefix)) => format!("{}:{prefix}", section.to_ascii_lowercase()),
            None => word.to_ascii_lowercase(),
        };
        let adds = matches!(name.as_str(), "default" | "defaults");
        if (adds && !on) || what.select_sections(&name, on).is_err() {
            let (option, prefix, default) =
                if on { ("include", "[:PREFIX]", "default, ") } else { ("exclude", "", "") };
            let text = format!("--{option} options: all, attributes, bans{prefix}, counts, dc, {default}{SECTIONS}");
            return Err((USAGE, text));
        }
        what.summary.options |= form == Form::Html && on && (adds || name == "all");
    }
    Ok(())
}

/// Sets how much of the fencing history is shown.
fn level(what: &mut Monitor, value: Option<&str>) -> Result<(), Refused> {
    let fencing = &mut what.fencing;
    let (failed, succeeded, full) = match value {
        Some("0") => (false, false, false),
        Some("1") => (true, false, false),
        None | Some("2") => (true, true, false),
        Some("3") => (true, true, true),
        Some(_) => return Err((USAGE, "Fence history must be 0-3".to_owned())),
    };
    (fencing.failed, fencing.pending, fencing.succeeded, fencing.full) = (failed, failed, succeeded, full);
    Ok(())
}

/// Adds the fencing history of a running cluster. A file has none.
fn with_history(mut what: Monitor, live: Option<&NodeClient>) -> Monitor {
    let fencing = &what.fencing;
    let live = live.filter(|_| fencing.failed || fencing.pending || fencing.succeeded);
    what.fencing.history = live.map(|live| fencing_history(live, None).map_err(|error| error.to_string()));
    what
}

/// Writes the status of a CIB.
fn show(args: &Arguments, cib: Document, live: Option<&NodeClient>, output: &mut Output) -> Result<(), Refused> {
    let what = with_history(wanted(args, output.form())?, live);
    let mut report = if output.is_xml() { Report::of_elements(LEGACY_ROOT) } else { Report::new() };
    let faults = live.map(|_| Fault::all(&cib)).unwrap_or_default();
    let doc = ready(cib, &mut report).map_err(|exit| (exit, report.merged().trim_end().to_owned()))?;
    let now = local_now();
    let clock = now.epoch_seconds();
    let options = Options { clock, utc_offset: now.offset(), ..Options::default() };
    let mut model = Model::read(&doc, &options).map_err(|error| (65, error.to_string()))?;
    if args.has("simple-status") {
        output.line(&one_line(&model));
        return Ok(());
    }
    let mut scope = Scope::of(&model, args.value("node"), args.value("resource"));
    scope.descriptions = args.has("show-description");
    scope.origin = live.and_then(NodeClient::name);
    monitor_of(&mut model, &doc, &what, &scope, clock, &mut report);
    if args.has("as-xml")
        && let Some(elements) = report.elements()
    {
        let mut elements = elements.clone();
        elements.set_attr(elements.root(), "version", env!("CARGO_PKG_VERSION"));
        output.replace(elements);
    } else {
        output.report(None, &report);
    }
    if live.is_some() && what.nodes && output.form() == Form::Text {
        warn(with_live(Risks::of_model(&mut model, &doc, faults, &options), live), args.value("node"), output);
    }
    // `pcs` tries changes on a copy of the running cluster's CIB, and checks its status against the same schema.
    if live.is_some() || cluster_value(&doc, "dc-version").is_some_and(|release| release.ends_with("-metronome")) {
        output.keep_to_api(STATUS_API);
    }
    Ok(())
}

/// Writes the risks. Of the nodes that cannot be fenced, it names `only` one if that is given.
fn warn(mut risks: Risks, only: Option<&str>, output: &mut Output) {
    risks.unfenceable.retain(|it| only.is_none_or(|name| name == it.node));
    if !risks.unfenceable.is_empty() {
        output.line("\nFencing Problems:");
        risks.unfenceable.iter().for_each(|node| output.line(&format!("  * {node}")));
    }
    if !risks.faults.is_empty() {
        output.line("\nConfiguration Problems:");
        risks.faults.iter().for_each(|fault| output.line(&format!("  * {}", fault.with_effect())));
    }
    if !risks.choices.is_empty() {
        let settings: Vec<&str> = risks.choices.iter().map(|it| it.settings.as_str()).collect();
        let settings = settings.join(", ");
        output.line(&format!("\nWARNING: the guarantees do not hold with {settings}: see `crm configure verify`"));
    }
}

/// Replaces old options: `-h FILE` was `--as-html=FILE`, and an agent still uses it.
fn modern(words: &[String]) -> Vec<String> {
    let mut modern = Vec::new();
    let mut words = words.iter().peekable();
    while let Some(word) = words.next() {
        match words.next_if(|next| word == "-h" && !next.starts_with('-')) {
            Some(file) => modern.push(format!("--as-html={file}")),
            None => modern.push(word.clone()),
        }
    }
    modern
}

/// `crm_mon`: show the status of a cluster.
pub fn crm_mon(words: &[String]) -> ExitCode {
    let (words, env) = (&modern(words)[..], Environment::of_process());
    let args = match TOOL.begin(words) {
        Ok((args, _)) => args,
        Err(finished) => return finished.exit(),
    };
    let source = source(&args, &env);
    let refuse = |(code, text): Refused| Output::new("crm_mon", words, Form::Text).refuse(&text, code).exit();
    let interval = match refresh(&args, &source) {
        Ok(None) => return run(words, &env).exit(),
        Ok(Some(interval)) => interval,
        Err(refused) => return refuse(refused),
    };
    let agent = match wanted(&args, Form::Text).and_then(|_| ExternalAgent::of(&args, source.node())) {
        Ok(agent) => agent,
        Err(refused) => return refuse(refused),
    };
    if args.has("daemonize") && env.variable(IN_BACKGROUND).is_none() {
        return daemonize(words, args.value("pid-file"));
    }
    match agent {
        Some(agent) if output_file(&args).is_none() && !std::io::stdout().is_terminal() => agent.watch(),
        Some(agent) => match harness_drive::threads::spawn("external-agent", move || agent.watch()) {
            Ok(_) => again(words, &env, interval),
            Err(error) => refuse((71, error.to_string())),
        },
        None => again(words, &env, interval),
    }
}

fn output_file(args: &Arguments) -> Option<&str> {
    args.value("output-to").or(args.value("as-html")).filter(|file| *file != "-")
}

/// The interval at which to show the status, or `None` to show it once [TD-4.2].
fn refresh(args: &Arguments, source: &Source) -> Result<Option<Duration>, Refused> {
    let interval = match args.value("interval") {
        None => 5000,
        Some(given) => {
            let time = parse_milliseconds(given).ok().and_then(|time| u64::try_from(time).ok());
            time.ok_or_else(|| (USAGE, format!("Invalid value for -i: {given}")))?
        }
    };
    // A shorter interval would be of no use, and only keep the node busy.
    let interval = Duration::from_millis(interval.max(100));
    let file = output_file(args);
    if !source.is_live() || ["one-shot", "simple-status", "web-cgi"].iter().any(|name| args.has(name)) {
        return Ok(None);
    }
    if args.has("external-agent") || (args.has("daemonize") && file.is_some()) {
        return Ok(Some(interval));
    } else if args.has("daemonize") {
        return Err((USAGE, "--daemonize needs --output-to=FILE or --external-agent=FILE".to_owned()));
    }
    let on_terminal = args.value("output-as").is_none_or(|form| form == "console")
        && !args.has("as-xml")
        && !args.has("disable-ncurses")
        && std::io::stdout().is_terminal();
    let repeats = if file.is_some() { args.has("interval") } else { on_terminal };
    Ok(repeats.then_some(interval))
}

/// Shows the status until the process is ended. If the cluster is away, it may come back.
fn again(words: &[String], env: &Environment, interval: Duration) -> ExitCode {
    loop {
        let mut finished = run(words, env);
        if finished.code == USAGE {
            return finished.exit();
        }
        if !finished.stdout.is_empty() || !finished.stderr.is_empty() {
            // Clears the screen and begins in its upper left corner.
            let text = format!("\u{1b}[H\u{1b}[2J{}{}", finished.stdout, std::mem::take(&mut finished.stderr));
            let mut out = std::io::stdout();
            if std::io::stdout().is_terminal() && out.write_all(text.as_bytes()).and_then(|()| out.flush()).is_err() {
                return ExitCode::FAILURE;
            }
        }
        std::thread::sleep(interval);
    }
}

/// Continues in the background. The number of that process is written to a file, so that it can be ended.
fn daemonize(words: &[String], pid_file: Option<&str>) -> ExitCode {
    let started = harness_tool::program::path().and_then(|program| {
        let mut child = Command::new(program);
        child.arg0("crm_mon").args(words).env(IN_BACKGROUND, "1").process_group(0);
        child.stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null()).spawn()
    });
    let noted = started.and_then(|child| match pid_file {
        Some(file) => harness_tool::file::write(file, format!("{}\n", child.id())),
        None => Ok(()),
    });
    match noted {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("crm_mon: the background process could not be started: {error}");
            ExitCode::from(71)
        }
    }
}

fn source(args: &Arguments, env: &Environment) -> Source {
    match args.value("xml-file") {
        Some(file) => Source::file(env, file),
        None => Source::of(env, args.value("socket")),
    }
}

fn run(words: &[String], env: &Environment) -> Finished {
    let (args, mut output) = match TOOL.begin(words) {
        Ok(begun) => begun,
        Err(finished) => return finished,
    };
    if args.has("as-xml") || args.has("as-html") || args.has("web-cgi") {
        output = Output::new("crm_mon", words, if args.has("as-xml") { Form::Xml } else { Form::Html });
        output.head_page(&args);
    }
    let finished = match look(&args, env, &mut output) {
        Ok(()) => output.finish(0),
        Err((code, text)) => {
            if code == USAGE && text.starts_with("--") && !output.is_xml() {
                output.note(&(TOOL.help(None, false) + "\n"));
            }
            output.refuse(&text, code)
        }
    };
    finished.sent_to(args.value("output-to").or(args.value("as-html")), "crm_mon", env)
}

fn look(args: &Arguments, env: &Environment, output: &mut Output) -> Result<(), Refused> {
    // Wrong options are reported before the cluster is asked.
    wanted(args, output.form())?;
    let source = source(args, env);
    let cib = source.read_state().map_err(|error| {
        let text = match source.node() {
            Some(_) => format!("Connection to cluster failed: {error}"),
            None => format!("Could not connect to the CIB: {}", error.reason()),
        };
        (error.code().exit(), text)
    })?;
    show(args, cib, source.node(), output)
}

/// `crm status`: its words mean options of `crm_mon`. Without any, it shows inactive resources, too.
pub(super) fn status(session: &mut Session, arguments: &[String]) -> Result {
    let mut words = Vec::new();
    for word in arguments {
        words.push(match word.as_str() {
            "bynode" => "-n",
            "inactive" => "-r",
            "ops" => "-o",
            "timing" => "-t",
            "failcounts" => "-f",
            "verbose" => "-V",
            "quiet" => "-Q",
            "tickets" => "-c",
            "noheaders" => "-D",
            "detail" => "-R",
            "brief" => "-b",
            "full" => "-ncrft",
            "xml" => "--as-xml",
            "html" => "--output-as=html",
            "simple" => "-s",
            other => other,
        });
    }
    if words.is_empty() {
        words.push("-r");
    }
    let words: Vec<String> = words.into_iter().map(str::to_owned).collect();
    let cib = session.read_state()?;
    let live = session.store.live().filter(|_| session.store.shadow().is_none());
    let mut additions = String::new();
    let finished = match TOOL.begin(&words) {
        Ok((args, mut output)) => {
            if args.has("as-xml") {
                output = Output::new("crm_mon", &words, Form::Xml);
            }
            if let Some(live) = live.as_ref().filter(|_| output.form() == Form::Text) {
                additions = harness_client::history::recent::of_failures(live, &cib)
                    + &harness_shell::internal::reminders(&cib);
            }
            match show(&args, cib, live, &mut output) {
                Ok(()) => output.finish(0).sent_to(args.value("output-to"), "crm_mon", &Environment::of_process()),
                Err((code, text)) => output.refuse(&text, code),
            }
        }
        Err(finished) => finished,
    };
    if finished.code != 0 {
        let text = finished.stderr.trim_end().trim_start_matches("crm_mon: ");
        return fail(format!("crm_mon (rc={}): {text}", finished.code));
    }
    eprint!("{}", finished.stderr);
    println!("{}{additions}", finished.stdout);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const CIB: &str = r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1"><configuration><crm_config/>
<nodes><node id="1" uname="n1"/></nodes><resources><primitive id="p" class="ocf" provider="x" type="y"/></resources><constraints/></configuration></cib>"#;

    fn words(words: &[&str]) -> Vec<String> {
        words.iter().map(|&word| word.to_owned()).collect()
    }

    fn crm_mon(given: &[&str]) -> Finished {
        let variables = [("CIB_file".to_owned(), "-".to_owned())].into();
        run(&words(given), &Environment { variables, input: Some(CIB.to_owned()), ..Environment::default() })
    }

    #[test]
    fn sections_are_chosen_from_left_to_right() {
        let shown = crm_mon(&["-1r", "--include=NONE,nodes", "--include", "resources"]).stdout;
        let titles: Vec<&str> = shown.lines().filter(|line| !line.starts_with(' ') && !line.is_empty()).collect();
        // The summary always says if there is no coordinator.
        assert_eq!(titles, ["Cluster Summary:", "Node List:", "Full List of Resources:"]);
        assert!(!shown.contains("configured") && shown.ends_with("  * p\t(ocf:x:y):\t Stopped\n"), "{shown}");
        let refused = crm_mon(&["-1", "--exclude=default"]);
        assert!(
            refused.stderr.contains("\ncrm_mon: --exclude options: all, attributes, bans, counts, dc, failcounts, ")
        );
        assert_eq!((refused.code, crm_mon(&["-1", "-m5"]).code, crm_mon(&["--include=bans:x"]).code), (64, 64, 0));
    }

    #[test]
    fn each_form_has_its_frame() {
        assert!(crm_mon(&["--output-as=xml"]).stdout.starts_with("<pacemaker-result "));
        assert!(crm_mon(&["--as-xml"]).stdout.starts_with("<crm_mon version="));
        assert!(crm_mon(&["--output-as=html"]).stdout.starts_with("<!DOCTYPE html>"));
        assert_eq!(crm_mon(&["--output-as=none"]), Finished::default());
        let missing = [("CIB_file".to_owned(), "/nowhere/cib.xml".to_owned())].into();
        let missing = run(&words(&["-1"]), &Environment { variables: missing, ..Environment::default() });
        assert_eq!((missing.code, missing.stdout.as_str()), (105, ""));
    }

    #[test]
    fn a_running_cluster_may_be_shown_again_and_again() {
        let live = Source::of(&Environment::default(), Some("/nowhere/socket"));
        let asked = |given: &[&str]| refresh(&TOOL.begin(&modern(&words(given))).unwrap().0, &live);
        assert_eq!(asked(&["-i", "15", "-h", "mon.html"]), Ok(Some(Duration::from_secs(15))));
        assert_eq!(asked(&["-d", "--output-to=x"]), Ok(Some(Duration::from_secs(5))));
        assert_eq!(asked(&["--output-as=xml"]), Ok(None));
        assert!(asked(&["-d"]).is_err() && asked(&["-i", "soon"]).is_err());
    }
}
