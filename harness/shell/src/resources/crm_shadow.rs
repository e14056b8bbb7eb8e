//! `crm_shadow`: copies of the CIB to try changes on, and to commit afterwards [TR-12].

use super::command_line::{Group, Opt, Tool, USAGE, flag, valued};
use super::output::Output;
use crate::cib_tools::tool::{Arguments, Environment, Finished};
use crate::failure::NO_SUCH;
use crate::shadow::{self, Part, Shadow};
use crate::source::{Source, Unavailable};
use crate::texts::error_text;
use cib_core::cib::empty;
use cib_core::patch::{Ordered, diff};
use cib_core::xml::Document;
use std::io;
use std::os::unix::process::CommandExt;
use std::path::PathBuf;
use std::process::{Command, ExitCode};

/// There is no editor.
const NOT_CONFIGURED: u8 = 6;
const NO_INPUT: u8 = 66;
const NO_PROGRAM: u8 = 72;
const CANNOT_CREATE: u8 = 73;
/// The copy and the cluster differ.
const DIFFERENT: u8 = 1;
/// The longest name in a prompt, in bytes.
const PROMPT: usize = 40;

const QUERIES: &[Opt] = &[
    flag('w', "which", "the name of the copy that is in use"),
    flag('p', "display", "show the content of the copy"),
    flag('d', "diff", "show how it differs from the cluster; exit status 1 if it does"),
    flag('F', "file", "show the path of the copy"),
];

const COMMANDS: &[Opt] = &[
    valued('c', "create", "NAME", "make a copy of the cluster's configuration, and use it"),
    valued('e', "create-empty", "NAME", "create an empty configuration, and use it"),
    valued('C', "commit", "NAME", "make the copy the cluster's configuration; needs --force"),
    valued('D', "delete", "NAME", "delete the copy; needs --force"),
    flag('E', "edit", "edit the copy that is in use, with $EDITOR"),
    valued('r', "reset", "NAME", "copy the cluster's configuration again; needs --force"),
    valued('s', "switch", "NAME", "use another copy"),
];

const ADDITIONAL: &[Opt] = &[
    flag('f', "force", "confirm overwriting or deleting"),
    flag('b', "batch", "do not start a shell"),
    flag('a', "all", "commit the status, too, not only the configuration"),
    valued('v', "validate-with", "SCHEMA", "the schema for --create-empty"),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_shadow",
    about: "Makes copies of the cluster's configuration to try changes on, and commits them",
    groups: &[
        Group { key: "queries", title: "Queries", options: QUERIES },
        Group { key: "commands", title: "Commands", options: COMMANDS },
        Group { key: "additional", title: "Additional Options", options: ADDITIONAL },
    ],
    joined: "CDcersv",
    examples: "\nExamples:\n\nTry a change, and commit it:\n\n  crm_shadow --create test\n  crm_attribute --name \
        no-quorum-policy --update stop\n  crm_simulate --live-check --simulate\n  crm_shadow --diff\n  crm_shadow \
        --commit test --force\n",
    ..Tool::EMPTY
};

/// `crm_shadow`.
pub fn crm_shadow(args: &[String]) -> ExitCode {
    let env = Environment::of_process();
    let mut next = None;
    let finished = TOOL.run(&TOOL.unabbreviated(args), &env, |args, output| {
        let (finished, program) = Shadows { args, env: &env, output }.carry_out();
        next = program;
        finished
    });
    let code = finished.exit();
    // The command ends by starting another program instead of this one.
    let Some(Next { mut command, failure, code }) = next else { return code };
    eprintln!("crm_shadow: {failure}: {}", error_text(&command.exec()));
    ExitCode::from(code)
}

/// A program to start instead of this one, and the error message if that fails.
#[derive(Debug)]
struct Next {
    command: Command,
    failure: String,
    code: u8,
}

/// An error message, and the exit code.
type Failure = (String, u8);

struct Shadows<'a> {
    args: &'a Arguments,
    env: &'a Environment,
    output: Output,
}

impl Shadows<'_> {
    fn carry_out(mut self) -> (Finished, Option<Next>) {
        if !self.args.rest.is_empty() {
            let text = format!("non-option ARGV-elements: {}\n\n{}", self.args.rest.join(" "), TOOL.help(None, false));
            return (self.output.refuse(text.trim_end(), USAGE), None);
        }
        let command = self.args.last(|name| QUERIES.iter().chain(COMMANDS).any(|option| option.1 == name));
        let Some((command, name)) = command else {
            let text = format!("Must specify a query or command option\n\n{}", TOOL.help(None, false));
            return (self.output.refuse(text.trim_end(), USAGE), None);
        };
        let name = name.unwrap_or_default();
        match self.perform(command, name) {
            Ok((code, next)) => (self.output.finish(code), next),
            Err((text, code)) => (self.output.refuse(&text, code), None),
        }
    }

    fn perform(&mut self, command: &str, name: &str) -> Result<(u8, Option<Next>), Failure> {
        match command {
            "which" => {
                let name = self.active()?;
                self.output.line(&name);
                self.output.element("shadow", &[("instance", &name)]);
            }
            "file" => {
                let name = self.active()?;
                let file = self.file(&name).display().to_string();
                self.output.line(&file);
                self.output.element("shadow", &[("instance", &name), ("file", &file)]);
            }
            "display" => {
                let name = self.active()?;
                self.must_exist(&name)?;
                let text = self.parsed(&name)?.write();
                self.output.line(text.trim_end());
                let shadow = self.output.element("shadow", &[("instance", &name)]);
                self.output.document_in(Some(shadow), "content", &text);
            }
            "diff" => return Ok((self.diff()?, None)),
            "edit" => return Ok((0, Some(self.edit()?))),
            "create" | "create-empty" => return Ok((0, self.create(name, command == "create-empty")?)),
            "reset" => {
                self.must_force("reset", name)?;
                self.store(name, &self.real()?, "reset")?;
                return Ok((0, self.enter(name, "A new shadow instance was created.")));
            }
            "switch" => {
                self.must_exist(name)?;
                let why = "To switch to the named shadow instance, enter the following into your shell:";
                return Ok((0, self.enter(name, why)));
            }
            "commit" => self.commit(name)?,
            _ => self.delete(name)?,
        }
        Ok((0, None))
    }

    /// The copy that is in use.
    fn active(&self) -> Result<String, Failure> {
        let name = self.env.variable("CIB_shadow");
        name.map(str::to_owned).ok_or_else(|| ("No active shadow configuration defined".to_owned(), NO_SUCH))
    }

    fn file(&self, name: &str) -> PathBuf {
        self.shadow(name).file().to_owned()
    }

    fn shadow(&self, name: &str) -> Shadow {
        Shadow::named(self.env, name)
    }

    fn must_exist(&self, name: &str) -> Result<(), Failure> {
        self.shadow(name).find().map_err(|error| {
            let code = if error.kind() == io::ErrorKind::PermissionDenied { 4 } else { NO_SUCH };
            (format!("Could not access shadow instance '{name}': {}", error_text(&error)), code)
        })
    }

    fn parsed(&self, name: &str) -> Result<Document, Failure> {
        let file = self.file(name).display().to_string();
        self.shadow(name)
            .read()
            .map_err(|error| (format!("Could not parse XML from input file '{file}': {error}"), NO_INPUT))
    }

    /// The cluster's CIB, not a copy.
    fn behind(&self) -> Source {
        Source::behind_shadow(self.env, self.args.value("socket"))
    }

    fn real(&self) -> Result<Document, Failure> {
        self.behind().read().map_err(|error| {
            let what = match error {
                Unavailable::Refused(_) => "Could not query the non-shadow CIB",
                _ => "Could not connect to CIB",
            };
            (format!("{what}: {}", error.reason()), error.code().exit())
        })
    }

    fn must_force(&self, command: &str, name: &str) -> Result<(), Failure> {
        if self.args.has("force") {
            return Ok(());
        }
        let (reason, what) = match command {
            "commit" => ("The commit command overwrites the active cluster configuration", "cluster"),
            "delete" => ("The delete command removes the specified shadow file", "shadow file"),
            _ => ("The reset command overwrites the active shadow configuration", "shadow file"),
        };
        let other = self.env.variable("CIB_shadow").filter(|active| *active != name);
        let other = other.map(|active| {
            format!(
                "Additionally, the supplied shadow instance ({name}) is not the same as the active one ({active}).\n"
            )
        });
        Err((format!("{reason}.\n{}{}", other.unwrap_or_default(), accidental(what)), USAGE))
    }

    fn diff(&mut self) -> Result<u8, Failure> {
        let name = self.active()?;
        self.must_exist(&name)?;
        let real = self.real()?;
        let shadow = self.parsed(&name)?;
        let element = self.output.element("shadow", &[("instance", &name)]);
        let Some(patch) = diff(&real, &shadow, Ordered::Yes) else { return Ok(0) };
        self.output.line(patch.display().trim_end_matches('\n'));
        self.output.document_in(Some(element), "xml-patchset", &patch.write_for_pacemaker());
        Ok(DIFFERENT)
    }

    fn edit(&mut self) -> Result<Next, Failure> {
        let name = self.active()?;
        self.must_exist(&name)?;
        let editor = self.env.variable("EDITOR").unwrap_or_default();
        let mut words = editor.split_whitespace();
        let Some(program) = words.next() else {
            return Err(("No value for EDITOR defined".to_owned(), NOT_CONFIGURED));
        };
        let file = self.file(&name);
        let failure = format!("Could not invoke EDITOR ({editor} {})", file.display());
        let mut command = Command::new(program);
        command.args(words).arg(file);
        Ok(Next { command, failure, code: NO_PROGRAM })
    }

    fn create(&mut self, name: &str, bare: bool) -> Result<Option<Next>, Failure> {
        if !self.args.has("force") && self.shadow(name).find().is_ok() {
            let text = format!("A shadow instance '{name}' already exists.\n{}", accidental("shadow file"));
            return Err((text, CANNOT_CREATE));
        }
        let cib = if bare { empty(self.args.value("validate-with"), 0) } else { self.real()? };
        self.store(name, &cib, "create")?;
        if bare {
            let schema = cib.attr(cib.root(), "validate-with").unwrap_or_default();
            self.output.info(&format!("Created new {schema} configuration"));
        }
        Ok(self.enter(name, "A new shadow instance was created."))
    }

    fn store(&self, name: &str, cib: &Document, verb: &str) -> Result<(), Failure> {
        self.shadow(name).store(cib).map_err(|error| {
            (format!("Could not {verb} the shadow instance '{name}': {}", error_text(&error)), CANNOT_CREATE)
        })
    }

    fn commit(&self, name: &str) -> Result<(), Failure> {
        self.must_force("commit", name)?;
        self.must_exist(name)?;
        self.real()?;
        let part = if self.args.has("all") { Part::All } else { Part::Configuration };
        shadow::commit(self.parsed(name)?, part, &self.behind(), TOOL.name).map_err(|error| {
            (format!("Could not commit shadow instance '{name}' to the CIB: {error}"), error.code().exit())
        })
    }

    fn delete(&mut self, name: &str) -> Result<(), Failure> {
        self.must_force("delete", name)?;
        match self.shadow(name).delete() {
            Err(error) if error.kind() != io::ErrorKind::NotFound => {
                return Err((format!("Could not remove shadow instance '{name}': {}", error_text(&error)), 1));
            }
            _ => {}
        }
        if self.env.variable("CIB_shadow") == Some(name) {
            self.instruct(if self.env.variable("PS1") == Some(&prompt(name)) {
                LEAVE
            } else {
                "Remember to unset the CIB_shadow variable by entering the following into your shell:\n\
                 \tunset CIB_shadow"
            });
        }
        Ok(())
    }

    fn instruct(&mut self, text: &str) {
        self.output.info(text);
        self.output.text_in(None, "instruction", &[], text);
    }

    /// Lets the user work on a copy: starts a shell for it, or explains how to use it.
    fn enter(&mut self, name: &str, why: &str) -> Option<Next> {
        let prompt = prompt(name);
        if self.env.variable("CIB_shadow") == Some(name) && self.env.variable("PS1") == Some(&prompt) {
            return None;
        }
        let Some(shell) = self.env.variable("SHELL").filter(|_| !self.args.has("batch")) else {
            let how = if why.ends_with(':') { "" } else { " To begin using it, enter the following into your shell:" };
            self.instruct(&format!("{why}{how}\n\texport CIB_shadow={}", cib_core::quoting::shell(name)));
            return None;
        };
        self.output.info("Setting up shadow instance");
        self.instruct(LEAVE);
        let mut command = Command::new(shell);
        command.env("CIB_shadow", name).env("PS1", prompt);
        if shell.ends_with("bash") {
            command.args(["--norc", "--noprofile"]);
        }
        Some(Next { command, failure: format!("Failed to launch shell '{shell}'"), code: 1 })
    }
}

const LEAVE: &str = "Press Ctrl+D to exit the crm_shadow shell";

fn accidental(what: &str) -> String {
    format!("To prevent accidental destruction of the {what}, the --force flag is required in order to proceed.")
}

/// The prompt of a shell for a copy.
fn prompt(name: &str) -> String {
    let end = name.floor_char_boundary(PROMPT);
    format!("shadow[{}] # ", &name[..end])
}
