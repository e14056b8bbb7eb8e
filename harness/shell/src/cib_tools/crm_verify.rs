//! `crm_verify`: check a configuration [TD-8].

use std::process::ExitCode;

use super::checker::{self, Verdict};
use super::tool::{Arguments, Environment, Finished, Unreadable};
use crate::command_line::{Group, Opt, Tool, flag, valued};
use crate::failure::BAD_DATA;
use crate::output::Output;
use crate::source::{Source, Unavailable};
use cib_core::cib::Code;
use cib_core::xml::{Document, Limits};
use harness_client::clock::local_now;
use harness_node::risks::Fault;
use harness_tool::file::write_configuration;
use policy_core::scheduler::model::Level;

const DATA: &[Opt] = &[
    flag('L', "live-check", "the configuration of the running cluster"),
    valued('x', "xml-file", "FILE", "the configuration in a file; - is standard input"),
    valued('X', "xml-text", "TEXT", "the configuration in the given text"),
    flag('p', "xml-pipe", "the configuration on standard input"),
];

const ADDITIONAL: &[Opt] = &[
    valued('S', "save-xml", "FILE", "write the checked configuration to a file"),
    flag('q', "quiet", "print less output"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_verify",
    about: "Checks a configuration: whether it is well-formed XML, follows its schema, and is accepted by the \
        scheduler.\nWithout an input it checks the running cluster, or the file that CIB_file names",
    groups: &[
        Group { key: "data", title: "Data", options: DATA },
        Group { key: "additional", title: "Additional Options", options: ADDITIONAL },
    ],
    synonyms: &[(' ', "save-input", "save-xml")],
    examples: "\nExamples:\n\n  crm_verify --live-check --verbose     check the running cluster\n",
    ..Tool::EMPTY
};

const INVALID: u8 = 78;

/// An error message, and the exit code.
type Failure = (String, u8);

/// `crm_verify`: check a configuration.
pub fn crm_verify(args: &[String]) -> ExitCode {
    run(args, &Environment::of_process()).exit()
}

/// Runs the tool in this environment.
pub(super) fn run(words: &[String], env: &Environment) -> Finished {
    TOOL.run(words, env, |args, mut output| match verify(args, env, &mut output) {
        Ok(code) => output.finish(code),
        Err((text, code)) => output.refuse(&text, code),
    })
}

/// Reads the configuration. Returns a name for it, too.
fn read(args: &Arguments, env: &Environment) -> Result<(String, Document), Failure> {
    let (name, read) = if let Some(file) = args.value("xml-file") {
        (file, env.document(file))
    } else if let Some(text) = args.value("xml-text") {
        ("text", Document::parse_with(text, &Limits::file()).map_err(Unreadable::Xml))
    } else if args.has("xml-pipe") {
        ("-", env.document("-"))
    } else {
        return present(args, env);
    };
    let named = if name == "-" { "standard input" } else { name };
    let doc = read.map_err(|error| {
        let code = if matches!(error, Unreadable::Io(_)) { Code::Enxio.exit() } else { Code::BadInput.exit() };
        (format!("Verification failed: {named}: {error}"), code)
    })?;
    Ok((named.to_owned(), doc))
}

/// Reads the CIB that all tools use. It is not an error if it does not follow its schema, because this tool is there to
/// say so.
fn present(args: &Arguments, env: &Environment) -> Result<(String, Document), Failure> {
    let source = Source::of(env, args.value("socket"));
    let name = |source: &Source| if source.is_live() { "the running cluster" } else { "the CIB" }.to_owned();
    match source.read() {
        Ok(doc) => Ok((name(&source), doc)),
        Err(Unavailable::Invalid { file }) => {
            let doc =
                env.document(&file).map_err(|error| (format!("Verification failed: {file}: {error}"), BAD_DATA))?;
            Ok((file, doc))
        }
        Err(_) if source.is_live() && !args.has("live-check") => {
            Err(("No input specified, and no cluster runs here: crm_verify --xml-file=FILE".to_owned(), 1))
        }
        Err(error) => Err((format!("CIB query failed: {error}"), error.code().exit())),
    }
}

/// Checks the configuration and prints what is wrong. Returns the exit code.
fn verify(args: &Arguments, env: &Environment, output: &mut Output) -> Result<u8, Failure> {
    let (name, mut doc) = read(args, env)?;
    let root = doc.name(doc.root());
    if root != "cib" {
        return Err((format!("Input is not a CIB (outermost element is {root} not cib)"), BAD_DATA));
    }
    if let Some(file) = args.value("save-xml") {
        write_configuration(env.path(file), doc.write()).map_err(|error| (format!("{file}: {error}"), 73))?;
    }
    if doc.child(doc.root(), "status").is_none() {
        checker::add_states(&mut doc);
    }
    let quiet = args.has("quiet");
    let verbosity = if output.is_xml() { 1 } else { args.count("verbose").saturating_sub(usize::from(quiet)) };
    let mut findings = checker::check(&mut doc, &name, local_now());
    let unfit = !findings.schema.is_empty() && findings.verdict() == Verdict::Wrong;
    findings.schema.iter().for_each(|line| output.complain(line));
    let shown = findings.messages.clone();
    findings.messages.retain(|message| !checker::is_deprecation(message));
    let faults = Fault::all(&doc);
    let verdict = if faults.is_empty() { findings.verdict() } else { Verdict::Wrong };
    // Outdated names still work, so they are only shown with `-VVV`: crmsh asks with `-VV`, and takes every line after
    // the first for an error.
    let is_text = !output.is_xml();
    let is_shown = |message: &&policy_core::scheduler::model::Message| match message.level {
        Level::ConfigError | Level::ConfigWarning => verbosity > if verdict == Verdict::Fine { 2 } else { 0 },
        Level::Error if is_text => verbosity > 0,
        level => verbosity > 1 && checker::verbosity(level) <= verbosity,
    };
    for message in shown.iter().filter(is_shown).filter(|_| !unfit) {
        output.complain(&format!("{}: {}", checker::word(message.level), message.text));
    }
    faults.iter().filter(|_| !quiet).for_each(|fault| output.complain(&format!("error: {fault}")));
    if is_text && verbosity > 0 && args.has("live-check") {
        let source = Source::of(env, args.value("socket"));
        let mut risks = source.node().map(|live| harness_client::risks::of(&doc, Some(live))).unwrap_or_default();
        // The others do not change the verdict.
        risks.faults.retain(|it| !faults.contains(it));
        risks.lines().for_each(|line| output.complain(&format!("warning: {line}")));
    }
    let end = match verdict {
        Verdict::Fine => return Ok(0),
        Verdict::Doubtful => "Configuration may need attention",
        Verdict::Wrong => "Configuration invalid",
    };
    if findings.verdict() == Verdict::Wrong && verbosity > 0 {
        output.complain("error: CIB did not pass schema validation");
    }
    if !quiet {
        output.complain(&format!("{end}{}", if verbosity == 0 { " (-V may provide more detail)" } else { "" }));
    }
    Ok(INVALID)
}

#[cfg(test)]
mod tests {
    use super::*;

    const SOUND: &str = r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0" have-quorum="1"><configuration><crm_config>
<cluster_property_set id="o"><nvpair id="o1" name="fencing-enabled" value="false"/></cluster_property_set></crm_config>
<nodes><node id="1" uname="n1"/></nodes><resources><primitive id="p" class="ocf" provider="pacemaker" type="Dummy"/>
</resources><constraints/></configuration></cib>"#;

    fn verify(text: &str, more: &[&str]) -> (u8, String) {
        let args: Vec<String> = ["-X", text].iter().chain(more).map(|&arg| arg.to_owned()).collect();
        let finished = run(&args, &Environment::default());
        assert_eq!(finished.stdout, "");
        (finished.code, finished.stderr)
    }

    #[test]
    fn a_sound_configuration_says_nothing() {
        assert_eq!(verify(SOUND, &[]), (0, String::new()));
        assert_eq!(verify(SOUND, &["-V"]), (0, String::new()));
        // This warning is not about the configuration, so it does not make the check fail.
        let (code, text) = verify(SOUND, &["-VV"]);
        assert_eq!((code, text.lines().next()), (0, Some("warning: Blind faith: not fencing unseen nodes")));
    }

    #[test]
    fn an_old_name_is_no_fault() {
        let text = SOUND.replace("fencing-enabled", "stonith-enabled").replace("4.0", "3.9");
        assert_eq!(verify(&text, &["-V"]), (0, String::new()));
        assert_eq!(verify(&text, &["-VV"]), verify(SOUND, &["-VV"]));
        assert!(verify(&text, &["-VVV"]).1.contains("legacy name 'stonith-enabled'"));
    }

    #[test]
    fn the_scheduler_is_asked() {
        let text = SOUND.replace("false", "true");
        assert_eq!(verify(&text, &[]), (78, "Configuration invalid (-V may provide more detail)\n".to_owned()));
        let (code, told) = verify(&text, &["-V"]);
        assert_eq!(code, 78);
        let first = "error: Resource start-up disabled since no fencing resources have been defined.";
        assert!(told.starts_with(first), "{told}");
        assert!(told.ends_with("error: CIB did not pass schema validation\nConfiguration invalid\n"), "{told}");
        assert_eq!(verify(&text, &["-q"]), (78, String::new()));
    }

    #[test]
    fn warnings_are_told_apart_from_errors() {
        let text = SOUND
            .replace("<node id=\"1\" uname=\"n1\"/>", "<node id=\"1\" uname=\"n1\"/><node id=\"2\" uname=\"n1\"/>");
        let (code, told) = verify(&text, &["-V"]);
        assert_eq!(code, 78);
        assert_eq!(told, "warning: More than one node entry has name 'n1'\nConfiguration may need attention\n");
    }

    #[test]
    fn what_is_no_configuration_is_refused() {
        assert_eq!(verify("<a/>", &[]).0, 65);
        let (code, told) = verify(&SOUND.replace("uname", "name"), &[]);
        assert_eq!((code, told.lines().last()), (78, Some("Configuration invalid (-V may provide more detail)")));
        assert!(told.starts_with("text: line "), "{told}");
    }

    #[test]
    fn without_an_input_the_present_cib_is_checked() {
        let variables = [("CIB_file".to_owned(), "-".to_owned())].into();
        let env = Environment { variables, input: Some(SOUND.replace("uname", "name")), ..Environment::default() };
        assert_eq!(run(&[], &env).code, 78);
        assert_eq!(run(&["-L".to_owned()], &Environment { input: Some(SOUND.to_owned()), ..env }).code, 0);
    }
}
