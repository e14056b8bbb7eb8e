//! `manual`: writes a manual page for each command.

use super::described::described;
use super::{has_own_name, own_names};
use crate::shell::{COMMANDS, Command, crm};
use clap::Parser;
use clap_mangen::Man;
use clap_mangen::roff::{Inline, Roff, bold, roman};
use std::io;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The section for administration commands and daemons.
const SECTION: &str = "8";

/// Write the manual pages of all commands into a directory: `metronome.8`, and a page for each command. `man -l FILE`
/// shows one.
#[derive(Parser)]
#[command(name = "metronome manual")]
pub(crate) struct Arguments {
    /// The directory; it is created if necessary
    #[arg(value_name = "DIR")]
    directory: PathBuf,
}

/// `manual`: write the manual pages.
pub fn manual(args: &[String]) -> ExitCode {
    harness_tool::options::run("manual", args, |Arguments { directory }: &Arguments| {
        write(directory).map_err(|error| format!("{}: {error}", directory.display()))
    })
}

fn write(directory: &Path) -> io::Result<()> {
    std::fs::create_dir_all(directory)?;
    let to = |name: &str, page: Vec<u8>| std::fs::write(directory.join(format!("{name}.{SECTION}")), page);
    to("metronome", overview()?)?;
    COMMANDS.iter().try_for_each(|command| to(&page_name(command), page(command)?))
}

fn page_name(command: &Command) -> String {
    if has_own_name(command) { command.name.to_owned() } else { format!("metronome-{}", command.name) }
}

/// The first sections of a page, followed by `more`.
fn begun(command: clap::Command, with_options: bool, more: &Roff) -> io::Result<Vec<u8>> {
    let name = command.get_display_name().unwrap_or(command.get_name()).replace('-', "\\-");
    let release = env!("CARGO_PKG_VERSION");
    // There is no date, so that the same release always makes the same pages.
    let title = format!(".TH \"{name}\" \"{SECTION}\" \"\" \"Metronome {release}\" \"High-availability clusters\"\n");
    let page = Man::new(command);
    let mut out = title.into_bytes();
    page.render_name_section(&mut out)?;
    page.render_synopsis_section(&mut out)?;
    page.render_description_section(&mut out)?;
    if with_options {
        page.render_options_section(&mut out)?;
    }
    more.to_writer(&mut out)?;
    Ok(out)
}

fn page(command: &Command) -> io::Result<Vec<u8>> {
    let described = described(command);
    let mut more = Roff::new();
    for inner in described.get_subcommands() {
        subcommand(&mut more, inner);
    }
    if command.name == "crm" {
        levels(&mut more);
    }
    let notes = described.get_after_help().map(ToString::to_string).unwrap_or_default();
    lines_as_they_are(&mut more, &notes);
    more.control("SH", ["SEE ALSO"]);
    more.text([bold("metronome"), roman(format!("({SECTION})"))]);
    let has_options = described.get_arguments().next().is_some();
    begun(described, has_options, &more)
}

/// The page of the program itself.
fn overview() -> io::Result<Vec<u8>> {
    let program = clap::Command::new("metronome")
        .about("a high-availability cluster engine")
        .long_about(
            "Runs services on the machines of a cluster and moves them when one fails. One program contains the node, \
             the tools and a simulator. A link to the program that is named like a command runs that command.",
        )
        .override_usage("metronome COMMAND [ARGUMENT]...");
    let mut more = Roff::new();
    more.control("SH", ["COMMANDS"]);
    for command in COMMANDS {
        entry(&mut more, [bold(command.name)], &format!("{}; see {}({SECTION})", command.about, page_name(command)));
    }
    more.control("SH", ["ENVIRONMENT"]);
    for (name, about) in [
        ("METRONOME_SOCKET", "the socket of the local node; the default is /run/metronome/control.sock"),
        ("CIB_file", "a file with a configuration to work on instead"),
        ("CIB_shadow", "a shadow copy to work on instead, made by crm_shadow"),
    ] {
        entry(&mut more, [bold(name)], about);
    }
    more.control("SH", ["SEE ALSO"]);
    let known: Vec<String> = own_names().map(|name| format!("{name}({SECTION})")).collect();
    more.text([roman(known.join(", "))]);
    begun(program, false, &more)
}

/// Adds an entry of a list, with its description.
fn entry(page: &mut Roff, name: impl Into<Vec<Inline>>, about: &str) {
    page.control("TP", []);
    page.text(name);
    page.text([roman(about)]);
}

/// Adds a subcommand with its options.
fn subcommand(page: &mut Roff, command: &clap::Command) {
    page.control("SH", [command.get_name().to_uppercase().as_str()]);
    let about = command.get_long_about().or(command.get_about()).map(ToString::to_string).unwrap_or_default();
    page.text([roman(about.split_whitespace().collect::<Vec<_>>().join(" "))]);
    for option in command.get_arguments().filter(|option| !option.is_hide_set()) {
        let value = option.get_value_names().filter(|_| option.get_action().takes_values());
        let value = value.map(|names| names.join(" "));
        let letter = option.get_short().map(|letter| format!("-{letter}"));
        let name = option.get_long().map(|name| format!("--{name}"));
        let names: Vec<String> = letter.into_iter().chain(name).collect();
        let words: Vec<String> =
            Some(names.join(", ")).filter(|names| !names.is_empty()).into_iter().chain(value).collect();
        entry(page, [bold(words.join(" "))], &option.get_help().map(ToString::to_string).unwrap_or_default());
    }
}

/// Adds the levels of the crm shell with their commands.
fn levels(page: &mut Roff) {
    let mut last = None;
    for &(level, name, form, about) in crm::TEXTS {
        if last.replace(level) != Some(level) {
            let title = match level {
                "" => "COMMANDS".to_owned(),
                "common" => "COMMANDS OF EVERY LEVEL".to_owned(),
                level => format!("COMMANDS OF {}", level.to_uppercase()),
            };
            page.control("SH", [title.as_str()]);
        }
        entry(page, [bold(name), roman(format!(" {form}"))], about);
    }
}

/// Adds examples and notes, without filling their lines.
fn lines_as_they_are(page: &mut Roff, text: &str) {
    let text = text.trim_matches('\n');
    if text.is_empty() {
        return;
    }
    let (title, text) = match text.strip_prefix("Examples:") {
        Some(rest) => ("EXAMPLES", rest.trim_matches('\n')),
        None => ("NOTES", text),
    };
    page.control("SH", [title]);
    page.control("nf", []);
    for line in text.lines() {
        page.text([roman(line)]);
    }
    page.control("fi", []);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shown(name: &str) -> String {
        let command = COMMANDS.iter().find(|command| command.name == name).unwrap();
        String::from_utf8(page(command).unwrap()).unwrap()
    }

    #[test]
    fn a_page_has_the_options_of_the_command() {
        let text = shown("crm_mon");
        assert!(text.contains(r"\-\-one\-shot") && text.contains("show it once"), "{text}");
        assert!(shown("crm").contains("COMMANDS OF CONFIGURE"));
        assert!(shown("bench").contains(r"\-\-growth"));
    }

    #[test]
    fn text_that_looks_like_a_request_stays_text() {
        let mut page = Roff::new();
        lines_as_they_are(&mut page, "Examples:\n\n.so /etc/passwd\n'x \\n(a");
        let text = page.render();
        assert!(!text.lines().any(|line| line.starts_with(".so") || line.starts_with("'x")), "{text}");
        assert!(!text.contains(r" \n(a"), "{text}");
    }

    #[test]
    fn every_command_has_a_page() {
        let folder = tempfile::tempdir().unwrap();
        write(folder.path()).unwrap();
        assert_eq!(std::fs::read_dir(folder.path()).unwrap().count(), COMMANDS.len() + 1);
    }
}
