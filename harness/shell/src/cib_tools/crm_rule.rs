//! `crm_rule`: evaluate rules of a CIB [TD-10.1].

use std::process::ExitCode;

use cib_core::rules::{CheckError, DateTime, Effect, Rules};
use cib_core::xml::{Document, Limits};

use super::tool::{Arguments, Environment, Finished};
use crate::command_line::{Group, Opt, Tool, USAGE, flag, valued};
use crate::failure::BAD_DATA;
use crate::output::Output;
use crate::source::Source;
use harness_client::clock::local_now;

const ADDITIONAL: &[Opt] = &[
    valued('d', "date", "DATE", "on this date instead of today"),
    valued('r', "rule", "ID", "the rule; can be given several times"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_rule",
    about: "Checks whether rules of a configuration are in effect",
    groups: &[
        Group { key: "modes", title: "Modes", options: &[flag('c', "check", "check whether a rule is in effect")] },
        Group {
            key: "data",
            title: "Data",
            options: &[valued('X', "xml-text", "TEXT", "the configuration; - is standard input")],
        },
        Group { key: "additional", title: "Additional Options", options: ADDITIONAL },
    ],
    ..Tool::EMPTY
};

/// `crm_rule`: evaluate rules of a CIB.
pub fn crm_rule(args: &[String]) -> ExitCode {
    run(args, &Environment::of_process(), &local_now()).exit()
}

fn run(words: &[String], env: &Environment, now: &DateTime) -> Finished {
    TOOL.run(words, env, |args, mut output| match check(args, env, now, &mut output) {
        Ok(code) => output.finish(code),
        Err((text, code)) => output.refuse(&text, code),
    })
}

/// Reads the document: the given text, standard input, or the CIB that all tools use.
fn read(args: &Arguments, env: &Environment) -> Result<Document, (String, u8)> {
    match args.value("xml-text") {
        Some("-") => env.document("-").map_err(|_| ("Couldn't parse input from STDIN".to_owned(), BAD_DATA)),
        Some(text) => {
            let wrong = |_| (format!("Couldn't parse input string: {text}"), BAD_DATA);
            Document::parse_with(text, &Limits::file()).map_err(wrong)
        }
        None => Source::of(env, args.value("socket"))
            .read()
            .map_err(|error| (format!("CIB query failed: {}", error.reason()), error.code().exit())),
    }
}

/// Checks each rule. Returns the exit code.
fn check(args: &Arguments, env: &Environment, now: &DateTime, output: &mut Output) -> Result<u8, (String, u8)> {
    if !args.has("check") {
        return Err(("No mode operation given".to_owned(), USAGE));
    }
    if !args.has("rule") {
        return Err(("--check requires use of --rule=".to_owned(), USAGE));
    }
    let date = match args.value("date") {
        None => *now,
        Some(text) => {
            DateTime::parse(text, now).map_err(|_| (format!("Invalid date specified: '{text}'"), BAD_DATA))?
        }
    };
    let doc = read(args, env)?;
    let rules = Rules::new(&doc);
    let ids = args.options.iter().filter(|(name, _)| *name == "rule").filter_map(|(_, id)| id.as_deref());
    let verdicts: Vec<Verdict> = ids.map(|id| Verdict::of(&rules, id, &date, now)).collect();
    for verdict in &verdicts {
        output.element("rule-check", &[("rule-id", &verdict.id), ("rc", &verdict.code.to_string())]);
        if verdict.error { output.complain(&verdict.text) } else { output.info(&verdict.text) }
    }
    Ok(code(&verdicts))
}

/// The result for a rule.
struct Verdict {
    id: String,
    text: String,
    error: bool,
    code: u8,
    /// Whether it decides the exit status if there are several rules. A date specification that matches does not.
    decides: bool,
}

impl Verdict {
    fn of(rules: &Rules<'_>, id: &str, date: &DateTime, now: &DateTime) -> Verdict {
        let (text, error, code, decides) = match rules.check(id, *date, *now) {
            Ok(Effect::InEffect) => (format!("Rule {id} is still in effect"), false, 0, true),
            Ok(Effect::Satisfied) => (format!("Rule {id} satisfies conditions"), false, 0, false),
            Ok(Effect::Expired) => (format!("Rule {id} is expired"), false, 110, true),
            Ok(Effect::NotYet) => (format!("Rule {id} has not yet taken effect"), false, 111, true),
            Err(error) => {
                let code = match error {
                    CheckError::NotFound => 105,
                    CheckError::Malformed => 78,
                    _ => 3,
                };
                (format!("Could not determine whether rule {id} is in effect: {error}"), true, code, true)
            }
        };
        Verdict { id: id.to_owned(), text, error, code, decides }
    }
}

fn code(verdicts: &[Verdict]) -> u8 {
    verdicts.iter().rev().find(|verdict| verdict.decides).map_or(0, |verdict| verdict.code)
}

#[cfg(test)]
mod tests {
    use super::*;

    const CIB: &str = r#"<cib><rule id="r1"><date_expression id="d1" operation="in_range" start="2020-01-01" end="2021-01-01"/></rule>
        <rule id="r2"><date_expression id="d2" operation="date_spec"><date_spec id="s2" years="2020"/></date_expression></rule>
        <rule id="r3"><expression id="e" attribute="a" operation="defined"/></rule>
        <rule id="r4"><date_expression id="d4" operation="lt" end="2020-01-01"/></rule></cib>"#;

    fn run(args: &[&str]) -> Finished {
        let args: Vec<String> = args.iter().chain(&["-X", "-"]).map(|arg| (*arg).to_owned()).collect();
        let env = Environment { input: Some(CIB.to_owned()), ..Environment::default() };
        super::run(&args, &env, &DateTime::from_epoch(1_590_000_000, 0))
    }

    #[test]
    fn one_rule() {
        let answers = [
            (&["-c", "-r", "r1"][..], "Rule r1 is still in effect\n", 0),
            (&["-c", "-r", "r1", "-d", "2019-01-01"], "Rule r1 has not yet taken effect\n", 111),
            (&["-c", "-r", "r1", "-d", "2022-01-01"], "Rule r1 is expired\n", 110),
            (&["-c", "-r", "r2"], "Rule r2 satisfies conditions\n", 0),
        ];
        for (args, text, code) in answers {
            let reply = run(args);
            assert_eq!((reply.stdout.as_str(), reply.stderr.as_str(), reply.code), (text, "", code));
        }
        let reply = run(&["-c", "-r", "r3"]);
        let text = "Could not determine whether rule r3 is in effect: Rule does not have a date expression\n";
        assert_eq!((reply.stdout.as_str(), reply.stderr.as_str(), reply.code), ("", text, 3));
        assert_eq!(run(&["-c", "-r", "nope"]).code, 105);
    }

    #[test]
    fn the_last_rule_that_decides_gives_the_status() {
        assert_eq!(run(&["-c", "-r", "r4", "-r", "r1"]).code, 0);
        assert_eq!(run(&["-c", "-r", "r4", "-r", "r2"]).code, 110);
    }

    #[test]
    fn usage() {
        let error = |args: &[&str]| (run(args).stderr, run(args).code);
        assert_eq!(error(&[]), ("crm_rule: No mode operation given\n".to_owned(), 64));
        assert_eq!(error(&["-c"]), ("crm_rule: --check requires use of --rule=\n".to_owned(), 64));
        assert_eq!(error(&["-c", "-r", "r1", "-d", "x"]), ("crm_rule: Invalid date specified: 'x'\n".to_owned(), 65));
    }

    #[test]
    fn as_xml() {
        let reply = run(&["-c", "-r", "r3", "-r", "r4", "--output-as=xml"]);
        let expected = r#"<pacemaker-result api-version="2.42" request="crm_rule -c -r r3 -r r4 --output-as=xml -X -">
  <rule-check rule-id="r3" rc="3"/>
  <rule-check rule-id="r4" rc="110"/>
  <status code="110" message="Requested item has expired">
    <errors>
      <error>Could not determine whether rule r3 is in effect: Rule does not have a date expression</error>
    </errors>
  </status>
</pacemaker-result>
"#;
        assert_eq!((reply.stdout.as_str(), reply.code), (expected, 110));
    }
}
