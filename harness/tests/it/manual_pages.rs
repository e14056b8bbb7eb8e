//! Every option and command in the manual pages of the replaced tools is described by our help, or `differences.md`
//! lists it as refused or as having no effect. The listed ones do what that page says.

use std::collections::BTreeMap;
use std::process::{Command, Output, Stdio};

const MANUALS: &str = include_str!("manual_pages.txt");
/// Other spellings of described options, which the help leaves out.
const UNDESCRIBED: [&str; 3] = ["crm_report --features", "crm_report --sos-mode", "crm_resource --master"];
/// An option that ends every command before it does anything.
const UNKNOWN: &str = "--no-such-option";
const CIB: &str = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
<crm_config/><nodes><node id="1" uname="n1"/><node id="2" uname="n2"/></nodes><resources>
<primitive id="RESOURCE" class="ocf" provider="none" type="None"><meta_attributes id="m">
<nvpair id="p" name="maintenance" value="true"/></meta_attributes></primitive>
</resources><constraints/></configuration><status/></cib>"#;

/// Runs a command that can reach no node and no other program.
fn run(line: &str) -> Output {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("CIB_file"), CIB).unwrap();
    let places = ["CIB_file", "COROSYNC_MAIN_CONFIG_FILE", "METRONOME_SOCKET", "HOME", "PATH"];
    let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
    command.env_clear().envs(places.map(|name| (name, folder.path().join(name)))).current_dir(folder.path());
    command.args(line.split_whitespace()).stdin(Stdio::null()).output().unwrap()
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Whether a command reads past an option, and past its value if it takes one.
fn accepts(tool: &str, option: &str) -> bool {
    let said = text(&run(&format!("{tool} {option} {UNKNOWN} {UNKNOWN}")).stderr);
    said.lines().next().is_none_or(|line| line.contains(UNKNOWN))
}

/// The code spans in the first two cells of each row of the table below a heading.
fn table(heading: &str) -> Vec<[Vec<String>; 2]> {
    let page = std::fs::read_to_string(concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/differences.md")).unwrap();
    let below = page.split_once(&format!("\n### {heading}\n")).expect(heading).1.lines();
    let rows = below.skip_while(|line| !line.starts_with('|')).take_while(|line| line.starts_with('|')).skip(2);
    let spans = |cell: &str| cell.split('`').skip(1).step_by(2).map(str::to_owned).collect();
    rows.map(|row| [1, 2].map(|at| spans(row.split('|').nth(at).expect(row)))).collect()
}

/// The tools with each of their options and commands that have no effect. A row without a tool is for all.
fn without_effect() -> Vec<(String, String)> {
    let mut all = Vec::new();
    for [tools, words] in table("Accepted without effect") {
        all.extend(words.into_iter().map(|word| (tools.first().cloned().unwrap_or_default(), word)));
    }
    all
}

/// A help text in which each wrapped description is one line again.
fn unwrapped(help: &[u8]) -> String {
    const CONTINUED: &str = "\n           ";
    text(help).split(CONTINUED).map(str::trim_start).collect::<Vec<_>>().join(" ")
}

/// The line of a help text that has an option, or begins with a command.
fn described<'h>(help: &'h str, name: &str) -> Option<&'h str> {
    let has = |line: &&str| match name.starts_with('-') {
        true => line.split([' ', ',', '=', '[', '|']).any(|word| word == name),
        false => line.split_whitespace().next() == Some(name),
    };
    let is_entry = |line: &&str| line.trim_start().starts_with('-') == name.starts_with('-') || line.contains('|');
    help.lines().filter(is_entry).find(has)
}

/// Whether the help of a tool claims that an option or command works.
fn works(tool: &str, name: &str, helps: &mut BTreeMap<String, String>) -> bool {
    let mut help = |line: String| helps.entry(line).or_insert_with_key(|line| unwrapped(&run(line).stdout)).clone();
    let about = match (name.starts_with('-'), tool.starts_with("crm ")) {
        // The help of these commands is one line.
        (true, true) => return accepts(tool, name),
        (true, false) => {
            let all = if tool == "crm" || tool == "crm_report" || tool.starts_with("corosync") { "" } else { "-all" };
            described(&help(format!("{tool} --help{all}")), name).map(str::to_owned)
        }
        (false, _) => described(&help(format!("{tool} help")), name)
            .map(str::to_owned)
            .or_else(|| help(format!("{tool} help {name}")).lines().next().map(str::to_owned)),
    };
    about.is_some_and(|about| !["refused:", "no effect", "without effect"].iter().any(|part| about.contains(part)))
}

#[test]
#[ignore = "slow"]
fn each_option_and_command_is_described_or_listed() {
    let refused: Vec<String> = table("Refused").into_iter().flat_map(|[commands, _]| commands).collect();
    let (ignored, mut helps, mut missing) = (without_effect(), BTreeMap::new(), Vec::new());
    for (tool, entries) in
        MANUALS.lines().filter(|line| !line.starts_with('#')).filter_map(|line| line.split_once(": "))
    {
        for entry in entries.split(' ') {
            let (letter, name) = entry.split_once('/').unwrap_or((entry, entry));
            let whole = format!("{tool} {name}");
            let is_listed = refused.iter().any(|command| format!("{command} ").starts_with(&format!("{whole} ")))
                || ignored.iter().any(|(of, word)| (of.is_empty() || of == tool) && word == name);
            let has_letter = |helps: &mut _| letter == name || works(tool, letter, helps) || accepts(tool, letter);
            let is_fine = UNDESCRIBED.contains(&whole.as_str()) && accepts(tool, name)
                || works(tool, name, &mut helps) && has_letter(&mut helps);
            if !is_listed && !is_fine {
                missing.push(format!("{tool} {entry}"));
            }
        }
    }
    assert!(missing.is_empty(), "neither in the help nor in differences.md: {missing:#?}");
}

#[test]
fn a_refusal_fails_and_names_the_alternative() {
    for [commands, instead] in table("Refused") {
        for command in commands {
            // These would change the machine if the option were accepted.
            let sets_up =
                ["init", "join", "remove"].iter().any(|verb| command.starts_with(&format!("crm cluster {verb} ")));
            let output = run(&format!("{command} {}", if sets_up { UNKNOWN } else { "" }));
            let said = text(&output.stderr);
            assert!(!output.status.success() && !said.contains(UNKNOWN), "{command}: {said}");
            assert!(said.contains(instead.first().map_or("leave", String::as_str)), "{command}: {said}");
        }
    }
}

#[test]
fn what_has_no_effect_is_accepted() {
    for (tool, word) in without_effect() {
        let tool = if tool.is_empty() { "crm_mon" } else { &tool };
        let is_known = match word.starts_with('-') {
            true => accepts(tool, &word),
            false => run(&format!("{tool} help {word}")).status.success(),
        };
        assert!(is_known, "{tool} {word}");
    }
}
