//! Describes every subcommand with its options.

use crate::shell::{Command, options};
use clap::{Arg, ArgAction};

/// The description of a subcommand for [`clap`].
pub(crate) fn described(command: &Command) -> clap::Command {
    let it = options(command);
    // A manual page has one line at its top, and the rest of the text further down.
    let more = it.get_long_about().or(it.get_about()).cloned();
    let it = it.name(command.name).about(command.about);
    let it = if super::has_own_name(command) {
        it.bin_name(command.name).display_name(command.name)
    } else {
        it.bin_name(format!("metronome {}", command.name)).display_name(format!("metronome-{}", command.name))
    };
    match more {
        Some(more) => it.long_about(more),
        None => it,
    }
}

pub(crate) fn explain() -> clap::Command {
    let word = |name: &'static str, about: &'static str| Arg::new(name).value_name(name).help(about).required(true);
    clap::Command::new("explain")
        .long_about(
            "Shows the scores, constraints and failures that decided where a resource runs, and its planned actions",
        )
        .arg(word("CIB", "a file with the CIB; - is standard input"))
        .arg(word("RESOURCE", "the id of the resource"))
        .arg(Arg::new("time").short('t').value_name("TIME").help("as if it were this time"))
}

pub(crate) fn conformance() -> clap::Command {
    let flag =
        |name: &'static str, about: &'static str| Arg::new(name).long(name).action(ArgAction::SetTrue).help(about);
    let value = |name: &'static str, value: &'static str, about: &'static str| {
        Arg::new(name).long(name).value_name(value).help(about)
    };
    clap::Command::new("conformance")
        .long_about(
            "Runs a scheduler corpus, in the layout of Pacemaker's regression tests, and counts the cases \
            whose outputs are equal",
        )
        .arg(Arg::new("DIR").value_name("DIR").help("the corpus").required(true))
        .arg(flag("list", "name the cases that are not equal, with the outputs that differ"))
        .arg(flag("diff", "show how they differ"))
        .arg(value("only", "CASE,...", "only these cases"))
        .arg(
            value("output", "OUTPUT", "only this output in --list and --diff")
                .value_parser(["graph", "dot", "scores", "summary"]),
        )
        .arg(value("floor", "N", "fail if fewer than N cases are equal in all outputs"))
}

pub(crate) fn agents() -> clap::Command {
    let sub = |name: &'static str, about: &'static str, words: &[(&'static str, bool)]| {
        let word = |&(word, required): &(&'static str, bool)| Arg::new(word).value_name(word).required(required);
        clap::Command::new(name).about(about).args(words.iter().map(word))
    };
    clap::Command::new("ra").long_about("Shows the resource agents of this machine, and their meta-data").subcommands([
        sub("classes", "the classes of agents, and their providers", &[]),
        sub("list", "the agents of a class", &[("CLASS", true), ("PROVIDER", false)]),
        sub("providers", "the providers of an agent", &[("TYPE", true), ("CLASS", false)]),
        sub("info", "the meta-data of an agent", &[("AGENT", true)]),
    ])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shell::COMMANDS;

    #[test]
    fn every_command_is_described() {
        for command in COMMANDS {
            // This also finds letters that are used twice.
            described(command).build();
        }
    }
}
