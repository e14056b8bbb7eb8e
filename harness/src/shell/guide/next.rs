//! Finds the words that may come next in a command line.

use super::described::described;
use crate::shell::{COMMANDS, Command, crm};
use clap::Arg;
use harness_shell::cib_tools::tool::Environment;
use harness_shell::internal::source::Source;

/// A possible word, with its description.
pub(super) type Candidate = (String, String);

/// Names in the cluster that options take.
pub(super) trait Names {
    /// Its nodes.
    fn nodes(&self) -> Vec<String>;
    /// Its resources.
    fn resources(&self) -> Vec<String>;
    /// Its tickets.
    fn tickets(&self) -> Vec<String>;
    /// The words that may follow these in the crm shell.
    fn of_shell(&self, words: &[String], begun: &str) -> Vec<Candidate>;
}

/// The cluster that tools would use.
pub(super) struct Present;

impl Present {
    fn read(path: &[&str], elements: &[&str], name: &str) -> Vec<String> {
        let Ok(cib) = Source::of(&Environment::of_process(), None).read() else { return Vec::new() };
        let Some(top) = cib.path(cib.root(), path) else { return Vec::new() };
        let found = cib.descendants(top).filter(|&it| elements.contains(&cib.name(it)));
        found.filter_map(|it| cib.attr(it, name)).map(str::to_owned).collect()
    }
}

impl Names for Present {
    fn nodes(&self) -> Vec<String> {
        Self::read(&["configuration", "nodes"], &["node"], "uname")
    }

    fn resources(&self) -> Vec<String> {
        let kinds = ["primitive", "group", "clone", "master", "bundle"];
        Self::read(&["configuration", "resources"], &kinds, "id")
    }

    fn tickets(&self) -> Vec<String> {
        Self::read(&["status", "tickets"], &["ticket_state"], "id")
    }

    fn of_shell(&self, words: &[String], begun: &str) -> Vec<Candidate> {
        crm::next(words, begun)
    }
}

/// The possible completions of the last word, of which `begun` is typed. There are none if it can be anything, such as
/// a file.
pub(super) fn next(words: &[String], begun: &str, names: &dyn Names) -> Vec<Candidate> {
    let Some((program, rest)) = words.split_first() else { return Vec::new() };
    let of = |name: &str| COMMANDS.iter().find(|command| command.name == name);
    let mut found = match (of(program.rsplit('/').next().unwrap_or_default()), rest.split_first()) {
        (Some(command), _) => of_command(command, rest, begun, names),
        (None, Some((name, rest))) => {
            of(name).map(|command| of_command(command, rest, begun, names)).unwrap_or_default()
        }
        (None, None) => COMMANDS.iter().map(|command| (command.name.to_owned(), command.about.to_owned())).collect(),
    };
    found.retain(|(word, _)| word.starts_with(begun));
    found
}

fn of_command(command: &Command, words: &[String], begun: &str, names: &dyn Names) -> Vec<Candidate> {
    let top = described(command);
    let (mut place, mut awaited, mut positions) = (&top, None, 0);
    for (at, word) in words.iter().enumerate() {
        if awaited.take().is_some() {
            continue;
        }
        if word.len() > 1 && word.starts_with('-') {
            awaited = awaits_value(place, word);
        } else if let Some(inner) = place.find_subcommand(word) {
            (place, positions) = (inner, 0);
        } else if command.name == "crm" {
            return names.of_shell(&words[at..], begun);
        } else {
            positions += 1;
        }
    }
    if let Some(option) = awaited {
        return values(option, names);
    }
    if let Some((name, _)) = begun.strip_prefix("--").and_then(|rest| rest.split_once('=')) {
        let option = place.get_arguments().find(|option| option.get_long() == Some(name));
        let values = option.map(|option| values(option, names)).unwrap_or_default();
        return values.into_iter().map(|(value, about)| (format!("--{name}={value}"), about)).collect();
    }
    if begun.starts_with('-') {
        return options(place);
    }
    if command.name == "crm" {
        return names.of_shell(&[], begun);
    }
    let inner = place.get_subcommands().map(|inner| (inner.get_name().to_owned(), about(inner.get_about())));
    let word = place.get_positionals().nth(positions).map(|word| values(word, names)).unwrap_or_default();
    let found: Vec<Candidate> = inner.chain(word).collect();
    // If the command takes no further words, only an option can follow.
    if found.is_empty() && place.get_positionals().next().is_none() { options(place) } else { found }
}

fn about(text: Option<&clap::builder::StyledStr>) -> String {
    text.map(|text| text.to_string().lines().next().unwrap_or_default().to_owned()).unwrap_or_default()
}

/// Whether an option must have a value.
fn needs_value(option: &Arg) -> bool {
    option.get_action().takes_values() && option.get_num_args().is_none_or(|number| number.min_values() > 0)
}

/// The option in this word whose value is the next word.
fn awaits_value<'a>(place: &'a clap::Command, word: &str) -> Option<&'a Arg> {
    if let Some(name) = word.strip_prefix("--") {
        return place
            .get_arguments()
            .find(|option| option.get_long() == Some(name))
            .filter(|option| needs_value(option));
    }
    // If a letter takes a value, the letters after it are that value.
    let (at, option) = word.char_indices().skip(1).find_map(|(at, letter)| {
        let option = place.get_arguments().find(|option| option.get_short() == Some(letter));
        let option = option.filter(|option| option.get_action().takes_values())?;
        Some((at + letter.len_utf8(), option))
    })?;
    (at == word.len() && needs_value(option)).then_some(option)
}

fn options(place: &clap::Command) -> Vec<Candidate> {
    let shown = place.get_arguments().filter(|option| !option.is_hide_set() && !option.is_positional());
    shown
        .filter_map(|option| {
            let name = option.get_long().map(|name| format!("--{name}"));
            let name = name.or_else(|| option.get_short().map(|letter| format!("-{letter}")))?;
            Some((name, about(option.get_help())))
        })
        .collect()
}

const SECTIONS: &[&str] = &[
    "configuration",
    "crm_config",
    "nodes",
    "resources",
    "constraints",
    "rsc_defaults",
    "op_defaults",
    "acls",
    "tags",
    "alerts",
    "status",
];

fn values(option: &Arg, names: &dyn Names) -> Vec<Candidate> {
    let possible = option.get_possible_values();
    if !possible.is_empty() {
        return possible.iter().map(|value| (value.get_name().to_owned(), about(value.get_help()))).collect();
    }
    let value = option.get_value_names().and_then(|names| names.first()).map(|name| name.as_str()).unwrap_or_default();
    let plain = |words: &[&str]| words.iter().map(|&word| word.to_owned()).collect();
    let found: Vec<String> = match (option.get_long().unwrap_or_default(), value) {
        ("resource", _) | (_, "RESOURCE") => names.resources(),
        ("node", _) | (_, "NODE") => names.nodes(),
        (_, "TICKET") => names.tickets(),
        ("output-as", _) => plain(&["text", "xml", "none"]),
        ("scope", _) => plain(SECTIONS),
        _ => Vec::new(),
    };
    found.into_iter().map(|word| (word, String::new())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    struct Pair;

    impl Names for Pair {
        fn nodes(&self) -> Vec<String> {
            vec!["n1".to_owned(), "n2".to_owned()]
        }
        fn resources(&self) -> Vec<String> {
            vec!["web".to_owned()]
        }
        fn tickets(&self) -> Vec<String> {
            Vec::new()
        }
        fn of_shell(&self, words: &[String], _: &str) -> Vec<Candidate> {
            vec![(format!("{}", words.len()), String::new())]
        }
    }

    fn words(line: &str) -> Vec<String> {
        let mut words: Vec<String> = line.split(' ').map(str::to_owned).collect();
        let begun = words.pop().unwrap();
        next(&words, &begun, &Pair).into_iter().map(|(word, _)| word).collect()
    }

    #[test]
    fn commands_options_and_values() {
        assert_eq!(words("metronome crm_s"), ["crm_simulate", "crm_standby", "crm_shadow"]);
        assert_eq!(words("/usr/sbin/crm_mon --one"), ["--one-shot"]);
        assert_eq!(words("metronome crm_mon --one"), ["--one-shot"]);
        assert_eq!(words("stonith_admin -F "), ["n1", "n2"]);
        assert_eq!(words("stonith_admin --reboot=n2 --fence=n"), ["--fence=n1", "--fence=n2"]);
        assert_eq!(words("crm_resource --resource "), ["web"]);
        assert_eq!(words("crm_resource -Wr "), ["web"]);
        assert_eq!(words("crm_resource -rweb -N n"), ["n1", "n2"]);
        assert_eq!(words("metronome simulate --faults s"), ["standard"]);
        assert_eq!(words("metronome bench sched"), ["schedule"]);
        assert_eq!(words("metronome bench schedule --st"), ["--state"]);
        assert!(words("cibadmin --xml-file ").is_empty(), "the shell knows its files");
        assert!(words("unknown --").is_empty());
        assert!(words("crm_mon --one-shot ").contains(&"--inactive".to_owned()));
        assert!(words("metronome convert ").is_empty(), "files again");
    }

    #[test]
    fn the_shell_knows_its_own_words() {
        assert_eq!(words("crm "), ["0"]);
        assert_eq!(words("crm --cib x configure show 2"), ["2"]);
        assert_eq!(words("crm --for"), ["--force"]);
    }
}
