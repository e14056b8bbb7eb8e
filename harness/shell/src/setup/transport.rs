//! How files get to another machine: by `ssh`, or by a code that the administrator types there.

use super::files::{Bundle, Paths};
use super::machines::Located;
use super::secrets::Secrets;
use super::task::{Task, TaskResult};
use super::{Problem, SetupError, service};
use harness_drive::Outdated;
use harness_drive::invitation::{self, Code, Other, PORT, follow, invite};
use std::io::{BufRead, BufReader, Read, Write};
use std::net::{IpAddr, ToSocketAddrs};
use std::process::{Command, Stdio};
use std::time::Duration;
use tokio::net::TcpListener;
use tokio::runtime::Runtime;

/// How long a code is valid.
const VALID: Duration = Duration::from_secs(10 * 60);
/// How long the other machine may take to write its files and start its node.
const START_TIMEOUT: Duration = Duration::from_secs(3 * 60);

/// How files get to the other machines.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Transport {
    Ssh,
    /// By a code. The other machines fetch the files from this address.
    Code(IpAddr),
}

impl Transport {
    /// The transport that this machine uses.
    pub(super) fn from(own: &Located, by_code: bool) -> Transport {
        if by_code { Transport::Code(own.addresses[0]) } else { Transport::Ssh }
    }

    /// Installs a bundle on each machine, and returns whether all have it. A failure is reported and does not keep the
    /// others waiting.
    pub(super) fn deliver_all(self, machines: &[Located], bundle: &Bundle) -> bool {
        let failed = machines.iter().filter(|machine| !self.to(machine).deliver(bundle));
        failed.count() == 0
    }

    /// A channel for several bundles to one machine.
    pub(super) fn to(self, machine: &Located) -> Channel<'_> {
        Channel { transport: self, machine, joined: None }
    }

    /// Has another machine carry out a task, and returns the files that it answers with.
    ///
    /// # Errors
    /// What went wrong, on the other machine or on the way.
    pub(super) fn order(self, machine: &Located, task: &Task) -> Result<Secrets, SetupError> {
        let of_node = matches!(task, Task::ProbePorts);
        let task = serde_json::to_vec(task).expect("text can be written");
        let word = match self {
            Transport::Ssh => {
                // The name of a remote host or an arbiter is only a label, and may mean another machine.
                let address = elsewhere(machine).filter(|_| !of_node);
                let mut word = None;
                let on_line = &mut |line: &str| word = serde_json::from_str(line).ok().or(word.take());
                let done = ssh(&address.unwrap_or_else(|| target(machine)), &machine.name, &["--task"], &task, on_line);
                done.and_then(|()| word.ok_or(SetupError::NoAnswer))
            }
            Transport::Code(own) => Joined::by_code(own, machine).and_then(|mut joined| joined.exchange(&task)),
        };
        word.and_then(|word| check_result(&machine.name, word))
            .map_err(|error| SetupError::OnMachine { name: machine.name.clone(), error: Box::new(error) })
    }
}

/// The way to one machine. With a code, that is one connection for all bundles.
pub(super) struct Channel<'m> {
    transport: Transport,
    machine: &'m Located,
    joined: Option<Joined>,
}

impl Channel<'_> {
    /// Installs a bundle, and returns whether the machine has it. A failure is reported.
    pub(super) fn deliver(&mut self, bundle: &Bundle) -> bool {
        let (name, bundle) = (&self.machine.name, serde_json::to_vec(bundle).expect("text can be written"));
        let done = match self.transport {
            Transport::Ssh => send(self.machine, &bundle),
            Transport::Code(own) => {
                let joined = self.joined.take().map_or_else(|| Joined::by_code(own, self.machine), Ok);
                let result = joined.and_then(|joined| self.joined.insert(joined).exchange(&bundle));
                result.and_then(|result| check_result(name, result)).map(drop)
            }
        };
        done.inspect_err(|error| eprintln!("{name}: {error}")).is_ok()
    }
}

fn check_result(name: &str, word: TaskResult) -> Result<Secrets, SetupError> {
    if !word.done {
        return Err(SetupError::Remote { output: policy_core::display::report::printable(&word.said).into_owned() });
    }
    word.said.lines().for_each(|line| say(name, line));
    Ok(word.secrets)
}

/// The address of a machine, if its name means another one.
fn elsewhere(machine: &Located) -> Option<String> {
    let named = super::look_up(&target(machine));
    machine.addresses.first().filter(|address| !named.contains(address)).map(ToString::to_string)
}

/// Sends a bundle. The name of a node that has moved may still mean its old address, so the new one is tried, too.
fn send(machine: &Located, bundle: &[u8]) -> Result<(), SetupError> {
    let to = |target: &str| ssh(target, &machine.name, &["--receive"], bundle, &mut |line| say(&machine.name, line));
    let first = target(machine);
    to(&first).or_else(|error| match elsewhere(machine) {
        Some(address) if matches!(error, SetupError::SshUnreachable { .. }) => to(&address),
        _ => Err(error),
    })
}

/// The target for `ssh`: the machine's name if it resolves, because that is in the user's settings and known hosts, or
/// else its address.
pub(super) fn target(machine: &Located) -> String {
    let known = (machine.name.as_str(), 0).to_socket_addrs().is_ok_and(|mut found| found.next().is_some());
    match machine.addresses.first().filter(|_| !known) {
        Some(address) => address.to_string(),
        None => machine.name.clone(),
    }
}

/// A command by ssh runs without the profile that adds the folder of `cargo install` to `PATH`.
const WITH_CARGO: &str = r#"env PATH="$PATH":"$HOME"/.cargo/bin"#;

/// Prints the release of the other machine, and runs `metronome setup` with its arguments unless that is
/// [outdated](Outdated).
const SCRIPT: &str = concat!(
    r#"v=$(metronome --version) && echo "release: metronome ${v#metronome }" && "#,
    r#"case ${v#metronome } in 0.[0-5].*) exit 1;; esac && exec metronome setup "$@""#
);

/// Runs `metronome setup WORDS` on another machine with this input. `on_line` gets the lines of its output. `ssh`
/// itself talks to the terminal.
///
/// # Errors
/// The machine cannot be reached, has no `metronome` or too old a one, or the command has failed.
pub(super) fn ssh(
    target: &str,
    name: &str,
    words: &[&str],
    input: &[u8],
    on_line: &mut dyn FnMut(&str),
) -> Result<(), SetupError> {
    let mut command = Command::new("ssh");
    command.args(["-o", "ConnectTimeout=10", "--", target, WITH_CARGO]);
    run_setup(command, target, name, words, input, on_line)
}

/// `command` joins its further arguments, and gives them to a shell on the other machine.
fn run_setup(
    mut command: Command,
    target: &str,
    name: &str,
    words: &[&str],
    input: &[u8],
    on_line: &mut dyn FnMut(&str),
) -> Result<(), SetupError> {
    let words = ["sh", "-c", SCRIPT, "sh"].iter().chain(words);
    command.args(words.map(|word| cib_core::quoting::shell(word).into_owned()));
    let child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn();
    let mut child = child.map_err(|error| SetupError::Ssh { error })?;
    // An error means that it has ended. Its status says why.
    let _ = child.stdin.take().map(|mut stdin| stdin.write_all(input));
    let mut supported = Ok(());
    let lines = child.stdout.take().into_iter().flat_map(|stdout| BufReader::new(stdout).split(b'\n'));
    for line in lines.map_while(Result::ok) {
        let line = String::from_utf8_lossy(&line);
        // A login script may have printed something first.
        match line.split_once("release: metronome ") {
            Some((_, version)) => supported = Outdated::check(name, version.trim_end()),
            None => on_line(line.trim_end()),
        }
    }
    let status = child.wait().map_err(|error| SetupError::Ssh { error })?;
    supported?;
    match status.code() {
        Some(0) => Ok(()),
        Some(255) => Err(SetupError::SshUnreachable { target: target.to_owned() }),
        Some(127) => Err(SetupError::NotInstalled { name: name.to_owned() }),
        _ => Err(SetupError::RemoteFailed),
    }
}

/// Prints a line from another machine.
pub(super) fn say(machine: &str, line: &str) {
    println!("{machine}: {}", policy_core::display::report::printable(line));
}

/// The connection to a machine that has used a code.
struct Joined {
    other: Other,
    runtime: Runtime,
}

impl Joined {
    /// Prints a code, and waits until the machine has used it.
    fn by_code(own: IpAddr, Located { name, .. }: &Located) -> Result<Joined, SetupError> {
        let runtime = crate::runtime()?;
        let listener = runtime.block_on(TcpListener::bind((own, PORT)));
        let listener = listener.map_err(|error| SetupError::Listen { own, error })?;
        let code = Code::new(own)?;
        println!("On {name}, within {} minutes:\n\n    metronome setup --join {code}\n", VALID.as_secs() / 60);
        let stranger = |from| eprintln!("{from} used a wrong code, and was refused");
        let (from, hello, other) =
            runtime.block_on(invite(listener, &code, VALID, stranger)).map_err(|error| match error.kind() {
                std::io::ErrorKind::TimedOut => SetupError::CodeExpired,
                _ => error.into(),
            })?;
        let who = serde_json::from_slice(&hello).map_or_else(|_| String::new(), |word: TaskResult| word.said);
        say(name, &format!("{who} ({}) has used the code", from.ip()));
        Ok(Joined { other, runtime })
    }

    fn exchange(&mut self, message: &[u8]) -> Result<TaskResult, SetupError> {
        let broken = |error: std::io::Error| SetupError::Disconnected { error };
        self.runtime.block_on(async {
            self.other.send(message).await.map_err(broken)?;
            let answer = tokio::time::timeout(START_TIMEOUT, self.other.receive()).await;
            serde_json::from_slice(&answer.map_err(|_| SetupError::NoAnswer)?.map_err(broken)?)
                .map_err(SetupError::from)
        })
    }
}

/// The other side: fetches the files with the code, and installs them on this machine.
pub(super) fn join(code: &str, replace: bool, start: bool) -> Result<(), Problem> {
    let code: Code = if code == "-" { asked()?.parse()? } else { code.parse()? };
    let host = harness_drive::transport::host();
    crate::runtime()?.block_on(async {
        let hello = TaskResult { said: host.name, done: true, ..TaskResult::default() };
        let mut other = follow(&code, invitation::PORT, hello.encode().as_bytes()).await?;
        let mut is_last = false;
        while !std::mem::replace(&mut is_last, true) {
            let message = other.receive().await.map_err(|error| SetupError::Disconnected { error })?;
            let word = match serde_json::from_slice(&message) {
                Ok(Task::BecomeHost { key, .. }) if replace => Task::BecomeHost { key, replace }.carry_out(),
                Ok(task) => task.carry_out(),
                Err(_) => {
                    let mut bundle: Bundle = serde_json::from_slice(&message)?;
                    is_last = !bundle.start_follows;
                    bundle.replace |= replace;
                    bundle.start &= start;
                    bundle.start_follows &= start;
                    TaskResult::of(take(&Paths::default(), &bundle))
                }
            };
            // The machine that gave the code may have given up, but this one is set up nevertheless.
            let _ = other.send(word.encode().as_bytes()).await;
            if !word.done {
                return Err(word.said.into());
            }
            println!("{}", word.said);
        }
        Ok(())
    })
}

/// Asks for the code on the terminal, because the list of processes would show it on a command line.
fn asked() -> Result<String, Problem> {
    eprint!("Code: ");
    let mut line = String::new();
    std::io::stdin().lock().take(1024).read_line(&mut line)?;
    Ok(line)
}

/// Writes the files of a bundle on this machine, and starts the node if requested. Returns a message.
///
/// # Errors
/// What could not be done.
pub(super) fn take(place: &Paths, bundle: &Bundle) -> Result<String, SetupError> {
    use super::files::Installed;
    let starts = bundle.start || bundle.start_follows;
    if starts {
        service::check_port()?;
    }
    let installed = place.install(bundle)?;
    let files = match installed {
        Installed::New => "corosync.conf and the key were installed",
        Installed::Changed => "corosync.conf was updated",
        Installed::Unchanged => "corosync.conf and the key were already installed",
        Installed::Different => "corosync.conf has settings of its own, which stay",
    };
    if starts && installed == Installed::Changed {
        service::reload()?;
    }
    if !bundle.start {
        return Ok(files.to_owned());
    }
    let started = service::start().map_err(|error| SetupError::NotStarted { files, error: Box::new(error) })?;
    Ok(format!("{files}; {started}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::fs::PermissionsExt;

    /// Sends a bundle to a stand-in for `metronome` of this release. Returns the result and the stand-in's output.
    fn send_to(release: &str) -> (Result<(), String>, Vec<String>) {
        let folder = tempfile::tempdir().unwrap();
        let program = folder.path().join("metronome");
        let script = format!("#!/bin/sh\n[ $1 = --version ] && echo metronome {release} || echo \"$*: $(cat)\"\n");
        std::fs::write(&program, script).unwrap();
        std::fs::set_permissions(&program, PermissionsExt::from_mode(0o755)).unwrap();
        let mut login = Command::new("sh");
        login.args(["-c", r#"echo welcome; PATH=$0:$PATH; eval "$*""#]).arg(folder.path());
        let mut lines = Vec::new();
        let done = run_setup(login, "n2", "n2", &["--receive", "a b"], b"bundle", &mut |it| lines.push(it.to_owned()));
        (done.map_err(|error| error.to_string()), lines)
    }

    #[test]
    fn a_machine_with_an_old_release_is_refused_before_anything_runs_there() {
        assert_eq!(send_to("0.6.0"), (Ok(()), vec!["welcome".to_owned(), "setup --receive a b: bundle".to_owned()]));
        let refusal = "n2 runs Metronome 0.5.0: upgrade it to 0.6.0 first".to_owned();
        assert_eq!(send_to("0.5.0"), (Err(refusal), vec!["welcome".to_owned()]));
    }
}
