//! `crm_standby`, `crm_master`, `crm_failcount`: short forms of `crm_attribute` for single attributes [TR-13].

use crate::command_line::{EarlyExit, Group, Opt, Tool, USAGE, UsageError, flag, valued};
use std::process::ExitCode;

use cib_core::cib::Code;
use cib_core::rules::{TimeError, parse_milliseconds};

use super::crm_attribute::run;
use super::places::{LookupError, Place, node};
use crate::cib_tools::tool::{Arguments, Environment, Finished};
use crate::source::Source;

const NODE: Opt = valued('N', "node", "NODE", "the node (default: the local node)");
const QUERY: Opt = flag('G', "query", "show the value");
const QUIET: Opt = flag('q', "quiet", "print only the value");
const LIFETIME: Opt =
    valued('l', "lifetime", "LIFETIME", "reboot: until the node leaves; forever: part of the configuration");
const ID: Opt = valued('i', "id", "ID", "the attribute with this id");
const SYNONYMS: &[(char, &str, &str)] = &[
    ('U', "uname", "node"),
    ('Q', "quiet", "quiet"),
    (' ', "get-value", "query"),
    (' ', "attr-value", "update"),
    (' ', "delete-attr", "delete"),
    (' ', "attr-id", "id"),
    (' ', "resource-id", "resource"),
];

/// The tool's options and help.
pub const STANDBY: Tool = Tool {
    name: "crm_standby",
    about: "Shows and sets whether a node is in standby: a member without resources",
    groups: &[Group {
        key: "commands",
        title: "Commands",
        options: &[
            QUERY,
            valued('v', "update", "VALUE", "on or off"),
            flag('D', "delete", "delete the attribute, which ends standby"),
            NODE,
            LIFETIME,
            ID,
            QUIET,
        ],
    }],
    synonyms: SYNONYMS,
    ..Tool::EMPTY
};

/// The tool's options and help.
pub const MASTER: Tool = Tool {
    name: "crm_master",
    about: "Shows and sets the promotion score of a resource on a node. This tool is deprecated: use crm_attribute \
        --promotion",
    groups: &[Group {
        key: "commands",
        title: "Commands",
        options: &[
            QUERY,
            valued('v', "update", "SCORE", "set the value"),
            flag('D', "delete", "delete the attribute"),
            valued('r', "resource", "ID", "the resource; $OCF_RESOURCE_INSTANCE if not given"),
            NODE,
            LIFETIME,
            ID,
            QUIET,
        ],
    }],
    synonyms: SYNONYMS,
    ..Tool::EMPTY
};

/// The tool's options and help.
pub const FAILCOUNT: Tool = Tool {
    name: "crm_failcount",
    about: "Shows or clears the fail count of a resource on a node",
    groups: &[Group {
        key: "commands",
        title: "Commands",
        options: &[
            QUERY,
            flag('D', "delete", "clear the failures"),
            valued('r', "resource", "ID", "the resource"),
            valued('n', "operation", "NAME", "only failures of this operation"),
            valued('I', "interval", "TIME", "with --operation: the interval of the operation"),
            NODE,
            QUIET,
            valued('v', "update", "0", ""),
            valued('i', "id", "ID", ""),
            valued('l', "lifetime", "LIFETIME", ""),
        ],
    }],
    synonyms: SYNONYMS,
    ..Tool::EMPTY
};

/// `crm_standby`: the node attribute `standby`.
pub fn crm_standby(args: &[String]) -> ExitCode {
    serve(&STANDBY, args, &Environment::of_process(), 1, standby).exit()
}

/// `crm_master`: a promotion score, permanent unless `-l reboot` is given.
pub fn crm_master(args: &[String]) -> ExitCode {
    serve(&MASTER, args, &Environment::of_process(), 1, master).exit()
}

/// `crm_failcount`: how often a resource failed.
pub fn crm_failcount(args: &[String]) -> ExitCode {
    serve(&FAILCOUNT, args, &Environment::of_process(), USAGE, failcount).exit()
}

/// Reads the command line and carries it out. A usage error is printed with the help, and ends with `code`.
fn serve(
    tool: &Tool,
    words: &[String],
    env: &Environment,
    code: u8,
    act: impl FnOnce(&Arguments, &Environment) -> Result<Finished, UsageError>,
) -> Finished {
    let words = tool.unabbreviated(words);
    // These tools print errors before the help, so errors are handled here and everything else by the table.
    let stderr = match tool.try_begin(&words).map(|(args, _)| act(&args, env)) {
        Ok(Ok(finished)) | Err(EarlyExit::Answered(finished)) => return finished,
        Ok(Err(text)) => format!("error: {text}\n"),
        Err(wrong) => wrong.finish("error").stderr,
    };
    Finished { stdout: format!("\n{}", tool.help(None, true)), stderr, code }
}

/// The options to pass on to `crm_attribute`: all except those in `without`.
fn passed(args: &Arguments, without: &[&str]) -> Vec<String> {
    let options = args.options.iter().filter(|(name, _)| !without.contains(name));
    options
        .map(|(name, value)| value.as_ref().map_or(format!("--{name}"), |value| format!("--{name}={value}")))
        .collect()
}

fn standby(args: &Arguments, env: &Environment) -> Result<Finished, UsageError> {
    let attribute = |lifetime: &str, more: &[&str]| {
        let mut words = passed(args, &["lifetime"]);
        words.extend(["--name=standby".to_owned(), format!("--lifetime={lifetime}")]);
        words.extend(more.iter().map(|word| (*word).to_owned()));
        run(&words, env)
    };
    if let Some(lifetime) = args.value("lifetime") {
        return Ok(attribute(lifetime, &[]));
    }
    Ok(match args.last(|name| matches!(name, "query" | "update" | "delete")).map(|(name, _)| name) {
        Some("update") => attribute("forever", &[]),
        Some("delete") => {
            let (forever, reboot) = (attribute("forever", &[]), attribute("reboot", &[]));
            let failed = if forever.code != 0 { forever.code } else { reboot.code };
            Finished { stdout: forever.stdout + &reboot.stdout, stderr: forever.stderr + &reboot.stderr, code: failed }
        }
        // The value until the reboot counts first.
        _ => ["reboot", "forever"]
            .into_iter()
            .map(|lifetime| attribute(lifetime, &[]))
            .find(|found| found.code != Code::Enxio.exit())
            .unwrap_or_else(|| attribute("reboot", &["--default=off"])),
    })
}

fn master(args: &Arguments, env: &Environment) -> Result<Finished, UsageError> {
    let resource = args.value("resource").or(env.variable("OCF_RESOURCE_INSTANCE")).ok_or(UsageError::NoResource)?;
    let mut words = passed(args, &["resource"]);
    words.push(format!("--promotion={resource}"));
    if !args.has("lifetime") {
        words.push("--lifetime=forever".to_owned());
    }
    Ok(run(&words, env))
}

/// An interval in milliseconds. Anything else counts as 0, with a warning.
fn interval(args: &Arguments, warnings: &mut String) -> u64 {
    let Some(text) = args.value("interval") else { return 0 };
    match parse_milliseconds(text) {
        Ok(ms) => u64::try_from(ms).unwrap_or(0),
        Err(TimeError::OutOfRange { .. }) => u64::MAX,
        Err(_) => {
            warnings.push_str("warning: Unrecognized interval, using 0\n");
            0
        }
    }
}

fn failcount(args: &Arguments, env: &Environment) -> Result<Finished, UsageError> {
    let mut warnings = String::new();
    if args.value("update").is_some_and(|value| value != "0") {
        warnings.push_str("warning: a fail count can only be deleted, or set to 0, which is the same\n");
    }
    let (command, _) =
        args.last(|name| matches!(name, "query" | "delete" | "update")).ok_or(UsageError::MissingCommand)?;
    let resource = args.value("resource").filter(|id| !id.is_empty()).ok_or(UsageError::MissingResource)?;
    let source = Source::of(env, args.value("socket"));
    let local = || source.node().and_then(|live| live.status().ok()).map(|report| report.name);
    let of = args.value("node").map(str::to_owned).or_else(local).ok_or(UsageError::MissingNode)?;
    let operation = args.value("operation").map(|name| (name.to_owned(), interval(args, &mut warnings)));
    let failed = |warnings: &str, text: &str, code: u8| {
        Ok(Finished { stderr: format!("{warnings}crm_failcount: {text}\n"), code, ..Finished::default() })
    };
    if command != "query" {
        if source.node().is_none() {
            warnings.push_str(&format!("Dry run: skipping clean-up of {resource} on {of} due to CIB_file\n"));
            return Ok(Finished { stderr: warnings, ..Finished::default() });
        }
        let mut words = vec!["--cleanup".to_owned(), format!("--resource={resource}"), format!("--node={of}")];
        if let Some((name, ms)) = operation {
            words.extend([format!("--operation={name}"), format!("--interval={ms}ms")]);
        }
        words.extend(args.value("socket").map(|path| format!("--socket={path}")));
        words.extend(args.has("quiet").then(|| "--quiet".to_owned()));
        let finished = crate::resources::run_crm_resource(&words, env);
        return Ok(Finished { stderr: warnings + &finished.stderr, ..finished });
    }
    let counts = node(&source, &of).and_then(|node| match node {
        Some(node) => Place::Transient(node).pairs(&source, None),
        None => Ok(Vec::new()),
    });
    let counts = match counts {
        Ok(counts) => counts.into_iter().map(|pair| (pair.name, pair.value)).collect::<Vec<_>>(),
        Err(LookupError::NoCib(error)) => return failed(&warnings, &error.to_string(), error.code().exit()),
        Err(LookupError::Code(code)) => return failed(&warnings, code.text(), code.exit()),
    };
    let (name, count) = count(&counts, resource, operation.as_ref());
    let line = if args.has("quiet") { count } else { format!("scope=status  name={name} value={count}") };
    Ok(Finished { stdout: line + "\n", stderr: warnings, code: 0 })
}

/// The attribute with the fail count, and the count, which is `INFINITY` from a million on [TD-9.5].
fn count(attributes: &[(String, String)], resource: &str, operation: Option<&(String, u64)>) -> (String, String) {
    let old = format!("fail-count-{resource}");
    let (name, prefix) = match operation {
        Some((operation, ms)) => (format!("{old}#{operation}_{ms}"), None),
        None => (old.clone(), Some(format!("{old}#"))),
    };
    let is_meant = |other: &str| prefix.as_ref().map_or(other == name, |prefix| other.starts_with(prefix));
    let number = |value: &str| cib_core::cib::parse_score(value).unwrap_or(0);
    let sum = attributes
        .iter()
        .filter(|(name, _)| is_meant(name))
        .fold(0_i64, |sum, (_, value)| sum + i64::from(number(value)));
    let shown =
        |sum: i64| if sum >= i64::from(cib_core::cib::INFINITY) { "INFINITY".to_owned() } else { sum.to_string() };
    let older = attributes.iter().find(|(name, _)| *name == old).map_or(0, |(_, value)| number(value));
    match (sum, older) {
        (0, older) if older != 0 => (old, shown(older.into())),
        (sum, _) => (name, shown(sum)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failures_are_summed_up() {
        let attributes = |pairs: &[(&str, &str)]| -> Vec<(String, String)> {
            pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect()
        };
        let some = attributes(&[
            ("fail-count-r#start_0", "2"),
            ("fail-count-r#monitor_10000", "3"),
            ("fail-count-rr#start_0", "9"),
        ]);
        let one = ("monitor".to_owned(), 10_000);
        assert_eq!(count(&some, "r", None), ("fail-count-r".to_owned(), "5".to_owned()));
        assert_eq!(count(&some, "r", Some(&one)), ("fail-count-r#monitor_10000".to_owned(), "3".to_owned()));
        assert_eq!(count(&some, "x", None).1, "0");
        assert_eq!(count(&attributes(&[("fail-count-r#start_0", "INFINITY")]), "r", None).1, "INFINITY");
        assert_eq!(
            count(&attributes(&[("fail-count-r", "4")]), "r", Some(&one)),
            ("fail-count-r".to_owned(), "4".to_owned())
        );
    }

    #[test]
    fn errors_of_usage_come_with_the_help() {
        let words = |words: &[&str]| words.iter().map(|&word| word.to_owned()).collect::<Vec<_>>();
        let finished = serve(&FAILCOUNT, &words(&["--que"]), &Environment::default(), USAGE, failcount);
        assert_eq!((finished.stderr.as_str(), finished.code), ("error: resource name required\n", USAGE));
        assert!(finished.stdout.starts_with("\nUsage:\n  crm_failcount"), "{}", finished.stdout);
        assert_eq!(serve(&STANDBY, &words(&["--nosuch"]), &Environment::default(), 1, standby).code, 1);
    }
}
