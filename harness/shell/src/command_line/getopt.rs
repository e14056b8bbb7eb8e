//! Reads options as Corosync's tools do, with the same error messages.

use crate::command_line::{Opt, Takes, argument, listed};

/// An option, or a word that is none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Word {
    Option(char),
    Valued(char, String),
    Plain(String),
}

/// An error in the command line, in the words of the C library.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct GetoptError(pub(super) String);

/// A tool whose options all have a letter.
pub struct Tool {
    /// The command.
    pub name: &'static str,
    /// What it does.
    pub about: &'static str,
    /// The words after the options in the help.
    pub parameters: &'static str,
    /// The options. The name is empty if there is only a letter.
    pub(crate) options: &'static [Opt],
    /// Lines at the end of the help.
    pub(crate) notes: &'static str,
}

impl Tool {
    fn synopsis(&self) -> String {
        let parameters = if self.parameters.is_empty() { String::new() } else { format!(" {}", self.parameters) };
        format!("{} [OPTION]...{parameters}", self.name)
    }

    /// The help.
    pub(crate) fn usage(&self) -> String {
        format!("usage: {}\n\n{}\n\n{}{}", self.synopsis(), self.about, listed(self.options), self.notes)
    }

    /// Describes the tool for manual pages and completion.
    pub fn described(&self) -> clap::Command {
        clap::Command::new(self.name)
            .long_about(self.about)
            .override_usage(self.synopsis())
            .after_help(self.notes)
            .disable_help_flag(true)
            .args(self.options.iter().map(|option| argument(option, Some(option.0))))
    }
}

/// Reads the arguments of a tool.
pub(crate) fn words(tool: &Tool, args: &[String]) -> Result<Vec<Word>, GetoptError> {
    let mut out = Vec::new();
    let mut args = args.iter();
    let (tool, options) = (tool.name, tool.options);
    while let Some(arg) = args.next() {
        if arg == "--" {
            out.extend(args.by_ref().cloned().map(Word::Plain));
        } else if let Some(name) = arg.strip_prefix("--") {
            let (name, inline) = name.split_once('=').map_or((name, None), |(n, v)| (n, Some(v.to_owned())));
            let Some(&Opt(c, _, takes, ..)) = options.iter().find(|o| o.1 == name && !name.is_empty()) else {
                return Err(GetoptError(format!("{tool}: unrecognized option '--{name}'")));
            };
            if takes != Takes::Nothing {
                let value = inline.or_else(|| args.next().cloned());
                let value =
                    value.ok_or_else(|| GetoptError(format!("{tool}: option '--{name}' requires an argument")))?;
                out.push(Word::Valued(c, value));
            } else {
                out.push(Word::Option(c));
            }
        } else if arg.len() > 1 && arg.starts_with('-') {
            for (at, c) in arg[1..].char_indices() {
                let option = options.iter().find(|option| option.0 == c);
                let Opt(_, _, takes, ..) =
                    option.ok_or_else(|| GetoptError(format!("{tool}: invalid option -- '{c}'")))?;
                if *takes == Takes::Nothing {
                    out.push(Word::Option(c));
                    continue;
                }
                let rest = &arg[1 + at + c.len_utf8()..];
                let value = if rest.is_empty() { args.next().cloned() } else { Some(rest.to_owned()) };
                let value =
                    value.ok_or_else(|| GetoptError(format!("{tool}: option requires an argument -- '{c}'")))?;
                out.push(Word::Valued(c, value));
                break;
            }
        } else {
            out.push(Word::Plain(arg.clone()));
        }
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use super::*;

    const TOOL: Tool = Tool {
        name: "tool",
        about: "Does things",
        parameters: "",
        options: &[
            Opt('s', "", Takes::Nothing, "", "show"),
            Opt('b', "", Takes::Nothing, "", "be brief"),
            Opt('k', "kill", Takes::Value, "NODE", "end it"),
            Opt('F', "force", Takes::Nothing, "", ""),
        ],
        notes: "",
    };

    fn read(args: &[&str]) -> Result<Vec<Word>, GetoptError> {
        words(&TOOL, &args.iter().map(|a| (*a).to_owned()).collect::<Vec<_>>())
    }

    #[test]
    fn bundles_values_and_long_names() {
        use Word::*;
        let v = |c, t: &str| Valued(c, t.to_owned());
        assert_eq!(
            read(&["-sb", "-k3", "--force", "--kill", "4"]).unwrap(),
            [Option('s'), Option('b'), v('k', "3"), Option('F'), v('k', "4")]
        );
        assert_eq!(read(&["-k", "", "x"]).unwrap(), [v('k', ""), Plain("x".into())]);
    }

    #[test]
    fn mistakes_are_named() {
        assert_eq!(read(&["-x"]), Err(GetoptError("tool: invalid option -- 'x'".into())));
        assert_eq!(read(&["-k"]), Err(GetoptError("tool: option requires an argument -- 'k'".into())));
        assert_eq!(read(&["--no"]), Err(GetoptError("tool: unrecognized option '--no'".into())));
    }

    #[test]
    fn help_has_a_line_for_each_option() {
        let usage = TOOL.usage();
        assert!(usage.starts_with("usage: tool [OPTION]...\n\nDoes things\n\n  -s "), "{usage}");
        assert!(usage.contains("\n  -k, --kill=NODE  end it\n") && !usage.contains("force"), "{usage}");
    }
}
