//! `completions`: scripts that let shells complete commands. A script only has the names of the commands. For
//! everything after them, such as names in the running cluster, it asks this program while the user types.

use super::next::{Candidate, Present, next};
use super::own_names;
use clap::{Parser, ValueEnum};
use std::process::ExitCode;
use std::sync::mpsc;
use std::time::Duration;

/// How long completion waits for a node that does not answer.
const NODE_TIMEOUT: Duration = Duration::from_secs(2);

/// Print a script that lets a shell complete Metronome's commands, also under their own names: options with their
/// descriptions, and names of the cluster's nodes and resources.
///
/// To use it in the present shell: bash, `source <(metronome completions bash)`; zsh, after `compinit`,
/// `source <(metronome completions zsh)`; fish, `metronome completions fish | source`. The packages install the scripts
/// for all users.
#[derive(Parser)]
#[command(name = "metronome completions")]
pub(crate) struct Arguments {
    /// The shell
    #[arg(value_enum)]
    shell: Shell,
    /// The command line to complete, given by the script
    #[arg(last = true, hide = true, allow_hyphen_values = true)]
    typed: Vec<String>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, ValueEnum)]
enum Shell {
    Bash,
    Zsh,
    Fish,
}

impl Shell {
    fn script(self) -> &'static str {
        match self {
            Shell::Bash => include_str!("completion.bash"),
            Shell::Zsh => include_str!("completion.zsh"),
            Shell::Fish => include_str!("completion.fish"),
        }
    }
}

/// `completions`: let a shell complete commands.
pub fn completions(args: &[String]) -> ExitCode {
    let arguments: Arguments = match harness_tool::options::read(args) {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    if arguments.typed.is_empty() {
        let names: Vec<&str> = ["metronome"].into_iter().chain(own_names()).collect();
        harness_tool::print(&arguments.shell.script().replace("@NAMES@", &names.join(" ")));
        return ExitCode::SUCCESS;
    }
    let (tell, told) = mpsc::channel();
    // Without a thread there are no suggestions.
    let _ = std::thread::Builder::new().spawn(move || tell.send(answer(arguments.shell, &arguments.typed)));
    harness_tool::print(&told.recv_timeout(NODE_TIMEOUT).unwrap_or_default());
    ExitCode::SUCCESS
}

/// A line for each possible word, in the form that the shell's script reads.
fn answer(shell: Shell, typed: &[String]) -> String {
    if shell == Shell::Bash {
        let breaks = typed.get(1).map_or("", String::as_str);
        let line = Line::read(&typed[0]);
        let found = next(&line.words, &line.begun, &Present);
        return found.into_iter().map(|(word, _)| line.completed(&word, breaks) + "\n").collect();
    }
    let Some((begun, words)) = typed.split_last() else { return String::new() };
    // Line ends and tabs separate words and descriptions, and no name has them.
    let one = |(word, about): Candidate| format!("{}\t{}\n", plain(&word), plain(&about));
    next(words, begun, &Present).into_iter().map(one).collect()
}

fn plain(text: &str) -> String {
    text.replace(|c: char| c.is_control(), " ")
}

/// A command line of bash up to the cursor.
#[derive(Debug, PartialEq, Eq)]
struct Line {
    words: Vec<String>,
    /// The last word, as far as it is typed.
    begun: String,
    /// The quotation mark that is still open in it.
    quote: Option<char>,
}

impl Line {
    fn read(text: &str) -> Line {
        let (mut words, mut begun, mut quote, mut escaped) = (Vec::new(), None::<String>, None, false);
        for c in text.chars() {
            match (c, quote) {
                _ if escaped => {
                    begun.get_or_insert_default().push(c);
                    escaped = false;
                }
                ('\\', None | Some('"')) => escaped = true,
                (c, Some(mark)) if c == mark => quote = None,
                ('"' | '\'', None) => {
                    begun.get_or_insert_default();
                    quote = Some(c);
                }
                (c, None) if c.is_whitespace() => words.extend(begun.take()),
                _ => begun.get_or_insert_default().push(c),
            }
        }
        Line { words, begun: begun.unwrap_or_default(), quote }
    }

    /// The text for bash. Bash splits words at some characters and replaces only the last part, and it inserts the text
    /// without quoting it.
    fn completed(&self, word: &str, breaks: &str) -> String {
        let is_break = |c: char| breaks.contains(c) && !c.is_whitespace() && !matches!(c, '"' | '\'');
        let known = if self.quote.is_none() { self.begun.rfind(is_break).map_or(0, |at| at + 1) } else { 0 };
        let rest = word.get(known..).unwrap_or_default();
        let special = |c: char| match self.quote {
            Some('\'') => false,
            Some(_) => matches!(c, '"' | '$' | '`' | '\\'),
            None => !(c.is_alphanumeric() || "-_./:=@%+,".contains(c)),
        };
        // Nothing can be escaped inside single quotes, so they are closed and opened again.
        let written = |c: char| match c {
            '\'' if self.quote == Some('\'') => r"'\''".to_owned(),
            c if special(c) => format!("\\{c}"),
            c => c.to_string(),
        };
        plain(&rest.chars().map(written).collect::<String>())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const BREAKS: &str = " \t\n\"'><=;|&(:";

    fn completed(typed: &str, word: &str) -> String {
        Line::read(typed).completed(word, BREAKS)
    }

    #[test]
    fn a_line_is_read_as_the_shell_reads_it() {
        let line = Line::read(r#"crm_mon --node="n 1" a\ b 'it"s' "x"#);
        assert_eq!(line.words, ["crm_mon", "--node=n 1", "a b", "it\"s"]);
        assert_eq!((line.begun.as_str(), line.quote), ("x", Some('"')));
        assert_eq!(Line::read("crm ").begun, "");
        assert_eq!(Line::read("crm ''").begun, "");
    }

    #[test]
    fn only_the_part_that_bash_replaces_is_given() {
        assert_eq!(completed("crm_mon --node=n", "--node=n1"), "n1");
        assert_eq!(completed("crm configure primitive p ocf:heart", "ocf:heartbeat:"), "heartbeat:");
        assert_eq!(completed("crm_mon --no", "--node"), "--node");
    }

    #[test]
    fn names_stay_text() {
        assert_eq!(completed("crm_mon --node ", "$(reboot) `x`;"), r"\$\(reboot\)\ \`x\`\;");
        assert_eq!(completed("crm_mon --node \"", "$(reboot)\""), "\\$(reboot)\\\"");
        assert_eq!(completed("crm_mon --node '", "it's"), r"it'\''s");
        assert_eq!(completed("crm_mon --node ", "a\nb"), r"a\ b");
    }
}
