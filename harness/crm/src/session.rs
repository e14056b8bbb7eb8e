//! A session of the shell: its levels, the working copy, and how lines are run [SH-16.2, SH-16.3].

use std::process::ExitCode;

use cib_core::crmsh::{Configuration, Level as Gravity, Line, Message, Running, logical_lines};
use cib_core::xml::Document;

use super::cibstatus::EditedStatus;
use super::complete::Completion;
use super::error::{Error, Result, fail, ok_if};
use super::history::HistorySettings;
use super::levels::{Child, Command, level};
use super::options::Options;
use super::store::Store;
use harness_client::resource_agents::SystemAgents;
use harness_shell::internal::unstored;

/// The state of the shell.
pub(super) struct Session {
    pub(super) store: Store,
    pub(super) options: Options,
    /// The status that `ptest` uses instead of the present one.
    pub(super) played: Option<EditedStatus>,
    /// The settings of level `history`.
    pub(super) past: HistorySettings,
    /// The node's socket, if it was given.
    pub(super) socket: Option<String>,
    force: bool,
    no: bool,
    /// Whether a user types the lines.
    pub(super) interactive: bool,
    /// Whether a user can be asked.
    pub(super) at_terminal: bool,
    /// Names of the levels below the root.
    pub(super) levels: Vec<&'static str>,
    copy: Option<Configuration<'static>>,
    /// The CIB from which the working copy was made. A commit writes the differences to it.
    origin: Option<Document>,
    /// Whether a command has edited the working copy since it was made, even if that has changed nothing.
    was_edited: bool,
    pub(super) agents: &'static SystemAgents,
    /// The path of the present or last command, for messages.
    current: String,
    /// The name of the running command.
    pub(super) command: &'static str,
    pub(super) failed: bool,
    pub(super) over: bool,
    /// Whether the line was written as a line, and not made of the words of a command line.
    written: bool,
}

impl Session {
    pub(super) fn new(store: Store, force: bool, no: bool) -> Session {
        Session {
            store,
            options: Options::load(),
            played: None,
            past: HistorySettings::default(),
            socket: None,
            force,
            no,
            interactive: false,
            at_terminal: false,
            levels: Vec::new(),
            copy: None,
            origin: None,
            was_edited: false,
            // This is kept until the program ends, because working copies refer to it.
            agents: Box::leak(Box::default()),
            current: "None".to_owned(),
            command: "",
            failed: false,
            over: false,
            written: true,
        }
    }

    pub(super) fn set_option(&mut self, name: &str, value: &str) {
        if let Err(text) = self.options.set(name, value) {
            self.print_error(Error::general(text));
        }
    }

    pub(super) fn force(&self) -> bool {
        self.force || self.options.is_true("core.force")
    }

    /// Whether `--force` was given. Unlike `force = yes` in a file, that may start a second copy of a service.
    pub(super) fn has_force_option(&self) -> bool {
        self.force
    }

    /// Whether the running command comes from the command line of the program.
    pub(super) fn is_one_shot(&self) -> bool {
        !self.written
    }

    /// Leaves all levels. Returns the exit status.
    pub(super) fn finish(mut self) -> ExitCode {
        self.leave_all();
        if self.failed { ExitCode::FAILURE } else { ExitCode::SUCCESS }
    }

    pub(super) fn prompt(&self) -> String {
        let host = std::fs::read_to_string("/proc/sys/kernel/hostname").unwrap_or_default();
        format!("crm({}/{}){}# ", self.store.name(), host.trim(), self.levels.join(" "))
    }

    pub(super) fn print_error(&self, error: Error) {
        error.print(&self.current);
    }

    /// Prints the error of a step now, for callers that continue after it. The result that is returned is silent.
    pub(super) fn report<T>(&self, result: Result<T>) -> Result<T> {
        result.map_err(|error| {
            self.print_error(error);
            Error::Silent
        })
    }

    pub(super) fn warn(&mut self, text: &str) {
        println!("WARNING: {text}");
    }

    pub(super) fn inform(&mut self, text: &str) {
        println!("INFO: {text}");
    }

    /// Prints a message with the path of the running command.
    pub(super) fn inform_with_path(&self, text: &str) {
        println!("INFO: {}: {text}", self.current);
    }

    pub(super) fn path(&self) -> &str {
        &self.current
    }

    /// Asks the user. The answer is yes if forced, and no without a terminal.
    pub(super) fn ask(&mut self, question: &str) -> bool {
        if self.force() {
            println!("INFO: {question}? [YES]");
            return true;
        }
        !self.no && self.at_terminal && super::read_answer(question)
    }

    /// Asks the user, and fails unless the answer is yes.
    pub(super) fn confirm(&mut self, question: &str) -> Result {
        match self.ask(question) {
            false if !self.no && !self.at_terminal => {
                Err(Error::general(format!("{question}? There is no terminal to ask on. `crm --force` answers yes")))
            }
            is_agreed => ok_if(is_agreed),
        }
    }

    /// Runs lines from a file. They continue after an error.
    pub(super) fn run_batch(&mut self, text: &str) {
        for line in logical_lines(text) {
            if self.over {
                break;
            }
            if !line.is_comment() {
                self.run_line(&line.text);
            }
        }
    }

    /// Runs a line made of the words of the command line.
    pub(super) fn run_one_shot(&mut self, text: &str) {
        self.written = false;
        self.run_line(text);
        self.written = true;
    }

    /// Runs a line, and prints its error.
    pub(super) fn run_line(&mut self, text: &str) {
        let line = Line::typed(text);
        if line.text.is_empty() || line.is_comment() {
            return;
        }
        let result = self.run_words(&line);
        self.end_command(result);
    }

    /// Prints the error of a command. It also fails if a change that it has made may be lost.
    fn end_command(&mut self, result: Result) {
        self.failed |= self.report(result).is_err();
        if unstored::take() {
            self.print_error(Error::general(unstored::ERROR));
            self.failed = true;
        }
    }

    /// Enters the levels that a line names, and runs its command.
    fn run_words(&mut self, line: &Line) -> Result {
        let depth = self.levels.len();
        let tokens = line.tokens()?;
        let comment = line.comment_offset().filter(|_| self.written).unwrap_or(line.text.len());
        // The number of words at the end that may be a comment.
        let remarks = tokens.iter().filter(|token| token.offset >= comment).count();
        let mut words = tokens.into_iter().map(|token| token.text).collect::<Vec<_>>().into_iter();
        while words.len() > remarks || words.as_slice().first().is_some_and(|word| !word.starts_with('#')) {
            let Some(word) = words.next() else { break };
            let here = level(self.levels.last().copied().unwrap_or_default());
            let Some(child) = here.find(&word) else {
                self.current = self.path_of(&word);
                let elsewhere = super::unsupported::elsewhere(here.name, &word.replace('-', "_"));
                return self.return_to(depth, fail(elsewhere.as_deref().unwrap_or("No such command")));
            };
            self.tell_alias(&word, &child);
            match child {
                Child::Level(name) => {
                    let only_shows = name == "configure" && words.as_slice().first().is_some_and(|word| word == "show");
                    let entered =
                        if only_shows && !self.has_changes() { self.enter_to_show() } else { self.enter(name) };
                    if entered.is_err() {
                        return self.return_to(depth, entered);
                    }
                }
                Child::Command { command, .. } => {
                    let mut arguments: Vec<String> = words.collect();
                    let text = arguments.len().saturating_sub(remarks);
                    if command.takes_remark(arguments.get(text).map_or("", String::as_str)) {
                        arguments.truncate(text);
                    }
                    let moves = matches!(command.name, "up" | "cd" | "quit");
                    let result = self.run_command(command, &arguments);
                    return if moves { result } else { self.return_to(depth, result) };
                }
            }
        }
        Ok(())
    }

    /// Leaves the levels that a line has entered. That may commit, so the error of the line is printed first.
    fn return_to(&mut self, depth: usize, result: Result) -> Result {
        let result = self.report(result);
        self.leave_to(depth).and(result)
    }

    fn path_of(&self, name: &str) -> String {
        self.levels.iter().copied().chain([name]).collect::<Vec<_>>().join(".")
    }

    fn tell_alias(&mut self, word: &str, child: &Child) {
        let name = child.name();
        if word == name || word.starts_with('-') {
            return;
        }
        if matches!(child, Child::Command { exact_alias: true, .. }) {
            self.warn(&format!("This command '{word}' is deprecated, please use '{name}'"));
        }
        self.inform(&format!("\"{word}\" is accepted as \"{name}\""));
    }

    fn run_command(&mut self, command: &'static Command, arguments: &[String]) -> Result {
        self.current = self.path_of(command.name);
        self.command = command.name;
        let given = arguments.len();
        if (command.least..=command.most).contains(&given) {
            return (command.run)(self, arguments);
        }
        let (bound, number) = if command.least == command.most {
            ("exactly", command.least)
        } else if given < command.least {
            ("at least", command.least)
        } else {
            ("at most", command.most)
        };
        fail(format!("Expected ({}), takes {bound} {number} arguments ({given} given)", command.arguments))
    }

    /// Enters a level.
    pub(super) fn enter(&mut self, name: &'static str) -> Result {
        if name == "configure" {
            self.open_copy()?;
        }
        self.levels.push(name);
        Ok(())
    }

    /// Enters `configure` for one `show`, after which it is left again.
    fn enter_to_show(&mut self) -> Result {
        let cib = self.store.read_configuration().map_err(Error::general)?;
        self.make_copy(&cib);
        self.origin = None;
        self.levels.push("configure");
        Ok(())
    }

    /// Leaves levels until `depth` are left. Errors are printed at once.
    pub(super) fn leave_to(&mut self, depth: usize) -> Result {
        let mut result = Ok(());
        while self.levels.len() > depth {
            if self.levels.pop() == Some("configure") {
                result = self.leave_configure();
            }
        }
        result
    }

    /// Leaves every level, as at the end of the session.
    pub(super) fn leave_all(&mut self) {
        let result = self.leave_to(0);
        self.end_command(result);
        super::shadow::remove_temporary(self);
    }

    /// Commits pending changes. At a terminal the user is asked first.
    fn leave_configure(&mut self) -> Result {
        if !self.has_changes() {
            let was_edited = std::mem::take(&mut self.was_edited);
            return if was_edited { self.report(self.store.confirm_stored().map_err(Error::general)) } else { Ok(()) };
        }
        if self.interactive && !self.ask("There are changes pending. Do you want to commit them") {
            self.copy = None;
            return Ok(());
        }
        let Err(error) = self.commit(false, false) else { return Ok(()) };
        self.print_error(error);
        if let Err(error) = self.refresh_copy() {
            self.print_error(error);
            self.copy = None;
        }
        Err(Error::Silent)
    }

    /// The CIB as it is now.
    pub(super) fn read_cib(&self) -> Result<Document> {
        self.store.read().map_err(Error::general)
    }

    /// The CIB, only to show the state of the cluster.
    pub(super) fn read_state(&self) -> Result<Document> {
        self.store.read_state().map_err(Error::general)
    }

    /// The working copy. It is read again unless it has changes.
    pub(super) fn open_copy(&mut self) -> Result<&mut Configuration<'static>> {
        if !self.has_changes() {
            self.refresh_copy()?;
        }
        Ok(self.copy())
    }

    /// Reads the working copy again, and drops its changes.
    pub(super) fn refresh_copy(&mut self) -> Result {
        let cib = self.read_cib()?;
        self.make_copy(&cib);
        self.origin = Some(cib);
        Ok(())
    }

    fn make_copy(&mut self, cib: &Document) {
        let mut copy = Configuration::with_agents(cib, self.agents, self.options.preferences());
        let messages = copy.take_messages();
        (self.copy, self.was_edited) = (Some(copy), false);
        self.print(messages);
    }

    /// The data for completing the next line. If the CIB cannot be read, only commands are completed.
    pub(super) fn completion(&self) -> Completion {
        let Ok(cib) = self.store.read() else { return Completion::default() };
        let fresh = || Configuration::with_agents(&cib, self.agents, self.options.preferences());
        let copy = self.copy.clone().filter(Configuration::has_changed).unwrap_or_else(fresh);
        let objects = copy.objects().into_iter().map(|object| copy.object_id(object).to_owned());
        let places = Running::new(&cib);
        let running = objects.filter(|id| !places.places(id).is_empty()).collect();
        Completion::new(&self.levels, &copy, running, self.agents)
    }

    /// Drops the working copy, because the session now works on another CIB. Level `configure` always has one.
    pub(super) fn replace_copy(&mut self) -> Result {
        self.copy = None;
        if self.levels.contains(&"configure") { self.refresh_copy() } else { Ok(()) }
    }

    /// The CIB as it would be after a commit.
    pub(super) fn edited_cib(&mut self) -> Result<Document> {
        let mut cib = self.read_cib()?;
        self.copy().clone().commit(&mut cib);
        Ok(cib)
    }

    /// The working copy that is open.
    pub(super) fn copy(&mut self) -> &mut Configuration<'static> {
        let (agents, preferences) = (self.agents, self.options.preferences());
        self.copy.get_or_insert_with(|| Configuration::with_agents(&Document::new("cib"), agents, preferences))
    }

    /// Takes the working copy out, for a command that needs the session at the same time. It has to be put back.
    pub(super) fn take_copy(&mut self) -> Configuration<'static> {
        self.copy();
        self.copy.take().expect("a working copy is open")
    }

    pub(super) fn put_copy(&mut self, copy: Configuration<'static>) {
        self.copy = Some(copy);
    }

    /// Tells the working copy which resources run, so that they are not deleted by mistake. With a CIB in a file there
    /// are none. Forced commands ignore this, unless `always`.
    pub(super) fn protect_running(&mut self, always: bool) {
        let force = self.force() && !always;
        let Some(live) = super::live::node(self).filter(|_| self.store.shadow().is_none()) else { return };
        let running = live.read().map(|cib| Running::new(&cib)).unwrap_or_default();
        self.copy().protect(if force { Running::default() } else { running });
    }

    /// The CIB from which the working copy was made.
    pub(super) fn origin(&mut self) -> Result<Document> {
        let origin = self.origin.take().map_or_else(|| self.read_cib(), Ok)?;
        Ok(self.origin.insert(origin).clone())
    }

    /// Whether the working copy has changes that are not committed.
    pub(super) fn has_changes(&self) -> bool {
        self.copy.as_ref().is_some_and(Configuration::has_changed)
    }

    pub(super) fn print(&mut self, messages: Vec<Message>) {
        for message in messages {
            if message.level == Gravity::Error {
                eprintln!("{message}");
            } else {
                println!("{message}");
            }
        }
    }

    /// Changes the working copy and prints its messages.
    pub(super) fn with_copy<T>(&mut self, change: impl FnOnce(&mut Configuration<'static>) -> T) -> T {
        let force = self.force();
        self.copy().require_members(!force);
        let result = change(self.copy());
        let messages = self.copy().take_messages();
        self.print(messages);
        result
    }

    /// Makes a change to the working copy that may be refused, and prints its messages.
    pub(super) fn change_copy(&mut self, change: impl FnOnce(&mut Configuration<'static>) -> bool) -> Result {
        let is_done = self.with_copy(change);
        self.was_edited |= is_done;
        ok_if(is_done)
    }
}
