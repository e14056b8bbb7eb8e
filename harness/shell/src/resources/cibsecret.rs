//! `cibsecret`: keeps values of parameters, such as passwords, in a file on each node instead of the configuration
//! [TR-16].

use super::command_line::{Group, Tool, USAGE, flag};
use super::crm_resource;
use super::crmadmin::configured;
use super::output::Output;
use crate::cib_tools::tool::{Arguments, Environment, Finished};
use crate::failure::{BAD_DATA, EXISTS, Failure, NO_SUCH};
use crate::source::Source;
use agents::process::Places;
use cib_core::patch::digest::md5_hex;
use cib_core::quoting::shell_path;
use harness_client::NodeClient;
use harness_client::history::{HistoryError, Period, read_record};
use harness_client::playground::current;
use harness_drive::node::Eraser;
use harness_tool::file;
use std::fs::{self, DirBuilder};
use std::io::{self, Write};
use std::os::unix::fs::DirBuilderExt;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Stdio};
use std::time::{Duration, Instant};

/// The value in the configuration that refers to a secret.
const SECRET: &str = "lrm://";
/// How long the nodes may take to erase a value from their files.
const ERASING: Duration = Duration::from_secs(600);
const FAILED: u8 = 1;
const NOT_INSTALLED: u8 = 5;
const NOT_WRITTEN: u8 = 73;
const NOT_CONFIGURED: u8 = 78;
const MISMATCH: u8 = 104;

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "cibsecret",
    about: "Keeps values of resources' parameters, such as passwords, out of the configuration: in files that only \
        root can read",
    parameters: "SUBCOMMAND ARGUMENTS",
    groups: &[Group {
        key: "additional",
        title: "Additional Options",
        options: &[flag('C', "no-cib", "do not change the configuration, only the files")],
    }],
    examples: "\nSubcommands:\n\n  set RESOURCE PARAMETER VALUE  make the value a secret, on all nodes\n  get \
        RESOURCE PARAMETER        show it\n  check RESOURCE PARAMETER      verify the checksum of the file\n  stash \
        RESOURCE PARAMETER      turn the configured value into a secret\n  unstash RESOURCE PARAMETER    put the \
        secret back into the configuration\n  delete RESOURCE PARAMETER     delete parameter and secret\n  \
        sync                          copy all secrets from here to the other nodes\n",
    ..Tool::EMPTY
};

/// `cibsecret`.
pub fn cibsecret(args: &[String]) -> ExitCode {
    run(args, &Environment::of_process(), Places::default().secrets_dir).exit()
}

fn run(words: &[String], env: &Environment, folder: PathBuf) -> Finished {
    TOOL.run(words, env, |args, output| {
        let mut secrets = Secrets { args, env, folder, output };
        match secrets.carry_out() {
            Err(Failure { text, code, .. }) if code != USAGE && !text.is_empty() => {
                secrets.output.complain(&text);
                secrets.output.finish(code)
            }
            result => secrets.output.end(result),
        }
    })
}

/// A call of the tool.
struct Secrets<'a> {
    args: &'a Arguments,
    env: &'a Environment,
    /// The directory for secrets on this node, with a directory for each resource.
    folder: PathBuf,
    output: Output,
}

/// Whether a word can be used as a file name here and on other nodes.
fn is_plain(word: &str) -> bool {
    !word.is_empty() && !word.starts_with('.') && !word.contains(|c: char| c == '/' || c.is_control())
}

impl Secrets<'_> {
    fn carry_out(&mut self) -> Result<(), Failure> {
        let words: Vec<&str> = self.args.rest.iter().map(String::as_str).collect();
        let usage = |line: &str| Err(Failure::new(format!("Usage: {line}"), USAGE));
        let Some((&command, rest)) = words.split_first() else {
            let help = TOOL.help(None, false);
            return Err(Failure::new(format!("Must specify a command option\n\n{}", help.trim_end()), USAGE));
        };
        let (resource, parameter, value) = match (command, rest) {
            ("sync", []) => ("", "", ""),
            ("sync", _) => return usage("sync"),
            ("set", [resource, parameter, value]) => (*resource, *parameter, *value),
            ("set", _) => return usage("set <resource-id> <resource-parameter> <value>"),
            ("check" | "delete" | "get" | "stash" | "unstash", [resource, parameter]) => (*resource, *parameter, ""),
            ("check" | "delete" | "get" | "stash" | "unstash", _) => {
                return usage(&format!("{command} <resource-id> <resource-parameter>"));
            }
            _ => {
                let all = "check, delete, get, set, stash, sync, unstash";
                return Err(Failure::new(format!("Invalid subcommand given; valid subcommands: {all}"), USAGE));
            }
        };
        current::ensure_outside().map_err(|reason| Failure::new(reason.to_string(), FAILED))?;
        if !["pssh", "pdsh", "ssh"].iter().any(|program| self.has_program(program)) {
            return Err(Failure::new("Please install one of pssh, pdsh, or ssh", NOT_INSTALLED));
        }
        if self.alone() && matches!(command, "stash" | "unstash") {
            self.output.complain(&format!("No access to Pacemaker, {command} not supported"));
            return Err(Failure::silent(USAGE));
        }
        if command == "sync" {
            return self.sync();
        }
        if let Some(word) = [resource, parameter].into_iter().find(|word| !is_plain(word)) {
            return Err(Failure::new(format!("'{word}' cannot be the name of a resource or parameter"), BAD_DATA));
        }
        let secret = (resource, parameter);
        match command {
            "check" => self.check(secret).map(|_| ()),
            "get" => self.check(secret).map(|value| self.output.line(&value)),
            "set" => self.set(secret, value),
            "stash" => self.stash(secret),
            "unstash" => self.unstash(secret),
            _ => self.delete(secret),
        }
    }

    fn has_program(&self, name: &str) -> bool {
        let path = self.env.variable("PATH").unwrap_or_default();
        path.split(':').any(|folder| Path::new(folder).join(name).is_file())
    }

    /// Whether to leave the configuration alone.
    fn alone(&self) -> bool {
        self.args.has("no-cib")
    }

    fn resource(&self, words: &[&str]) -> Finished {
        let socket = self.args.value("socket").map(|path| format!("--socket={path}"));
        let words: Vec<String> = words.iter().map(|&word| word.to_owned()).chain(socket).collect();
        crm_resource::run(&words, self.env)
    }

    fn must_be_known(&self, resource: &str) -> Result<(), Failure> {
        if self.alone() {
            return Ok(());
        }
        let found = self.resource(&["-r", resource, "-W"]);
        let told = if found.code == NO_SUCH { String::new() } else { found.stderr.trim_end().to_owned() };
        if found.code == 0 { Ok(()) } else { Err(Failure::new(told, NO_SUCH)) }
    }

    /// The value in the configuration.
    fn configured(&self, (resource, parameter): (&str, &str)) -> Option<String> {
        if self.alone() {
            return Some(SECRET.to_owned());
        }
        let found = self.resource(&["-r", resource, "-g", parameter]).stdout;
        (!found.is_empty()).then(|| found.trim_end_matches('\n').to_owned())
    }

    fn configure(&self, (resource, parameter): (&str, &str), value: Option<&str>) -> Result<(), Failure> {
        if self.alone() {
            return Ok(());
        }
        let done = match value {
            Some(value) => self.resource(&["-r", resource, "-p", parameter, "-v", value, "-Q"]),
            None => self.resource(&["-r", resource, "-d", parameter, "-Q"]),
        };
        if done.code == 0 { Ok(()) } else { Err(Failure::new(done.stderr.trim_end(), done.code)) }
    }

    fn path(&self, (resource, parameter): (&str, &str)) -> PathBuf {
        self.folder.join(resource).join(parameter)
    }

    /// The content of a secret's file, without white space at its end.
    fn stored(&self, path: &Path) -> Option<String> {
        fs::read_to_string(path).ok().map(|text| text.trim_end().to_owned())
    }

    fn sign(path: &Path) -> PathBuf {
        path.with_added_extension("sign")
    }

    /// Returns the value, if it is a secret and its checksum is right.
    fn check(&self, secret @ (r, p): (&str, &str)) -> Result<String, Failure> {
        self.must_be_known(r)?;
        if self.configured(secret).as_deref() != Some(SECRET) {
            let text = format!("Resource {r} parameter {p} not set as secret, nothing to check");
            return Err(Failure::new(text, NOT_CONFIGURED));
        }
        let path = self.path(secret);
        let none = || Failure::new(format!("No checksum for resource {r} parameter {p}"), NO_SUCH);
        let sign = self.stored(&Self::sign(&path)).ok_or_else(none)?;
        let value = self.stored(&path).filter(|value| md5_hex(value).eq_ignore_ascii_case(&sign));
        value.ok_or_else(|| Failure::new(format!("Checksum mismatch for resource {r} parameter {p}"), MISMATCH))
    }

    fn set(&mut self, secret @ (r, p): (&str, &str), value: &str) -> Result<(), Failure> {
        self.must_be_known(r)?;
        let plain = self.configured(secret).filter(|known| known != SECRET);
        if let Some(other) = plain.as_ref().filter(|known| *known != value) {
            let text = format!("CIB value <{other}> different for {r} rsc parameter {p}; please delete it first");
            return Err(Failure::new(text, NOT_CONFIGURED));
        }
        let path = self.path(secret);
        let written = self.write(&path, value);
        written.map_err(|error| Failure::new(format!("{}: {error}", path.display()), NOT_WRITTEN))?;
        let peers = self.peers()?;
        self.copy(&peers, &[path.clone(), Self::sign(&path)])?;
        self.configure(secret, Some(SECRET))?;
        self.await_erasure(secret, value, plain.is_some())
    }

    /// Waits until no member has the value in a file. Those that are absent erase it when they return.
    fn await_erasure(&mut self, (r, p): (&str, &str), value: &str, was_plain: bool) -> Result<(), Failure> {
        let source = Source::of(self.env, self.args.value("socket"));
        let Some(live) = source.node().filter(|_| !self.alone()) else { return Ok(()) };
        let failure = |error: &dyn ToString| Failure::new(error.to_string(), FAILED);
        let cib = live.read().map_err(|error| failure(&error))?;
        let pairs = cib.select_or_empty("/cib/configuration/resources//instance_attributes/nvpair");
        let pairs = pairs.iter().filter_map(|it| it.element()).filter(|&pair| cib.attr(pair, "name") == Some(p));
        let (mut secrets, end) = (Vec::new(), Instant::now() + ERASING);
        for (pair, owner) in pairs.filter_map(|pair| Some((pair, cib.id(cib.parent(cib.parent(pair)?)?)?))) {
            match cib.attr(pair, "value") {
                Some(SECRET) => secrets.push(format!("{owner}/{p}")),
                Some(same) if same == value => self.output.info(&format!("{owner} still has this value as {p}")),
                _ => {}
            }
        }
        let mut problems = Vec::new();
        for node in live.status().map_err(|error| failure(&error))?.online {
            match erased_on(live, &node, &secrets, end) {
                Ok(problem) => problems.extend(problem.map(|problem| format!("{node}: {problem}"))),
                Err(error) if was_plain => {
                    problems.push(format!("{node}: {error}. It erases them once it runs this release"))
                }
                // The configuration did not have the value.
                Err(_) => {}
            }
        }
        if problems.is_empty() {
            return Ok(());
        }
        let text =
            format!("{p} of {r} is a secret now, but earlier copies of the configuration may still have its value");
        Err(failure(&format!("{text}:\n{}", problems.join("\n"))))
    }

    fn write(&self, path: &Path, value: &str) -> io::Result<()> {
        if let Some(folder) = path.parent() {
            DirBuilder::new().recursive(true).mode(0o700).create(folder)?;
        }
        let digest = md5_hex(value.trim_end());
        file::write_private(path, |file| writeln!(file, "{value}"))?;
        file::write_private(&Self::sign(path), |file| writeln!(file, "{digest}"))
    }

    /// Removes the files of a secret, here and on the other nodes.
    fn remove(&mut self, secret: (&str, &str)) -> Result<(), Failure> {
        let path = self.path(secret);
        for file in [path.clone(), Self::sign(&path)] {
            match fs::remove_file(&file) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    return Err(Failure::new(format!("{}: {error}", file.display()), NOT_WRITTEN));
                }
                _ => {}
            }
        }
        let peers = self.peers()?;
        if !peers.is_empty() {
            self.output.info(&format!("Deleting {} from {} ...", path.display(), peers.join(" ")));
        }
        let order = format!("rm -f {} {}", shell_path(&path), shell_path(&Self::sign(&path)));
        self.order(&peers, &order, None)
    }

    fn delete(&mut self, secret: (&str, &str)) -> Result<(), Failure> {
        self.must_be_known(secret.0)?;
        self.remove(secret)?;
        self.configure(secret, None)
    }

    fn stash(&mut self, secret @ (r, p): (&str, &str)) -> Result<(), Failure> {
        self.must_be_known(r)?;
        let nothing = || Failure::new(format!("Nothing to stash for resource {r} parameter {p}"), NO_SUCH);
        let value = self.configured(secret).ok_or_else(nothing)?;
        if value == SECRET {
            return Err(Failure::new(format!("Resource {r} parameter {p} already set as secret"), EXISTS));
        }
        self.set(secret, &value)
    }

    fn unstash(&mut self, secret @ (r, p): (&str, &str)) -> Result<(), Failure> {
        let nothing = || Failure::new(format!("Nothing to unstash for resource {r} parameter {p}"), NO_SUCH);
        let value = self.stored(&self.path(secret)).ok_or_else(nothing)?;
        self.must_be_known(r)?;
        if self.configured(secret).as_deref() != Some(SECRET) {
            self.output.info(&format!(
                "Resource {r} parameter {p} is not set as secret, but we have a local value so proceeding anyway"
            ));
        }
        // The value is written to the configuration first, so that it always exists somewhere.
        self.configure(secret, Some(&value))?;
        self.remove(secret)
    }

    fn sync(&mut self) -> Result<(), Failure> {
        let peers = self.peers()?;
        if peers.is_empty() {
            return Ok(());
        }
        // The peers keep their secrets unless all can be read here.
        let files = all_files(&self.folder)
            .map_err(|error| Failure::new(format!("{}: {error}", self.folder.display()), NO_SUCH))?;
        self.order(&peers, &format!("rm -rf {}", shell_path(&self.folder)), None)?;
        self.copy(&peers, &files)
    }

    fn copy(&mut self, peers: &[String], files: &[PathBuf]) -> Result<(), Failure> {
        if peers.is_empty() {
            return Ok(());
        }
        self.output.info(&format!("Syncing {} to {} ...", self.folder.display(), peers.join(" ")));
        for file in files {
            let content =
                fs::read(file).map_err(|error| Failure::new(format!("{}: {error}", file.display()), NO_SUCH))?;
            let folder = file.parent().unwrap_or(&self.folder);
            let order = format!("umask 077 && mkdir -p {} && cat >{}", shell_path(folder), shell_path(file));
            self.order(peers, &order, Some(&content))?;
        }
        Ok(())
    }

    /// The other nodes that are up. Reports those that are not.
    fn peers(&mut self) -> Result<Vec<String>, Failure> {
        let source = Source::of(self.env, self.args.value("socket"));
        let cib = match source.read() {
            Ok(cib) => cib,
            Err(_) if self.alone() => return Ok(Vec::new()),
            Err(error) => return Err(Failure::unavailable("Could not connect to the CIB", &error)),
        };
        let own = source.node().and_then(|node| node.status().ok()).map(|report| report.name);
        let others = configured(&cib).into_iter().map(|node| node.name).filter(|name| Some(name) != own.as_ref());
        let (up, down): (Vec<String>, Vec<String>) = others.partition(|node| answers(node));
        for node in down {
            let text = format!("Node {node} is down - you'll need to update it with `cibsecret sync` later");
            self.output.info(&text);
        }
        Ok(up)
    }

    /// Runs a shell line on other nodes by ssh, with the user's keys and settings.
    fn order(&mut self, nodes: &[String], line: &str, input: Option<&[u8]>) -> Result<(), Failure> {
        let fails = |node: &&str| !ssh(node, line, input).unwrap_or(false);
        let failed: Vec<&str> = nodes.iter().map(String::as_str).filter(fails).collect();
        if failed.is_empty() {
            return Ok(());
        }
        let text = format!(
            "{} has not accepted it: check that `ssh {}` works, and try again",
            failed.join(", "),
            cib_core::quoting::shell(failed[0])
        );
        Err(Failure::new(text, 1))
    }
}

/// Waits until a node has erased these secrets from its files. Returns why it has not.
fn erased_on(live: &NodeClient, node: &str, secrets: &[String], end: Instant) -> Result<Option<String>, HistoryError> {
    while Instant::now() < end {
        let report = String::from_utf8_lossy(&read_record(live, node, Eraser::RECORD, Period::default())?).into_owned();
        if let Some(reason) = report.strip_prefix(Eraser::FAILED) {
            return Ok(Some(format!("{}. It keeps trying", reason.trim_end())));
        }
        if secrets.iter().all(|secret| report.lines().any(|line| line == secret)) {
            return Ok(None);
        }
        std::thread::sleep(Duration::from_millis(200));
    }
    Ok(Some("it has not finished erasing it, and keeps trying".to_owned()))
}

/// The files of all secrets, each of which can be read.
fn all_files(folder: &Path) -> io::Result<Vec<PathBuf>> {
    let paths = |folder: &Path| fs::read_dir(folder)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<_>>>();
    let mut files = Vec::new();
    for resource in if folder.try_exists()? { paths(folder)? } else { Vec::new() } {
        if !fs::metadata(&resource)?.is_file() {
            files.extend(paths(&resource)?);
        }
    }
    files.sort();
    files.iter().try_for_each(|file| fs::read(file).map(drop)).map(|()| files)
}

fn answers(node: &str) -> bool {
    let ping =
        Command::new("ping").args(["-c", "2", "-q", "--", node]).stdout(Stdio::null()).stderr(Stdio::null()).status();
    ping.is_ok_and(|status| status.success())
}

fn ssh(node: &str, line: &str, input: Option<&[u8]>) -> io::Result<bool> {
    let stdin = if input.is_some() { Stdio::piped() } else { Stdio::null() };
    let mut child = Command::new("ssh").args(["--", node, line]).stdin(stdin).stdout(Stdio::null()).spawn()?;
    if let (Some(mut pipe), Some(input)) = (child.stdin.take(), input) {
        pipe.write_all(input)?;
    }
    Ok(child.wait()?.success())
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeMap;
    use std::os::unix::fs::PermissionsExt;

    /// A cluster without nodes, so that no ssh is needed.
    const CIB: &str = r#"<cib validate-with="pacemaker-4.0" admin_epoch="0" epoch="1" num_updates="0"><configuration><crm_config/><nodes/>
        <resources><primitive id="db" class="ocf" provider="pacemaker" type="Dummy"><instance_attributes id="i"><nvpair id="n" name="passwd" value="s3"/></instance_attributes></primitive></resources>
        <constraints/></configuration><status/></cib>"#;

    #[test]
    fn a_value_becomes_a_secret_and_comes_back() {
        let folder = tempfile::tempdir().unwrap();
        let at = folder.path();
        fs::write(at.join("cib"), CIB).unwrap();
        fs::create_dir(at.join("bin")).unwrap();
        fs::write(at.join("bin/ssh"), "").unwrap();
        let variables = [("CIB_file", "cib".to_owned()), ("PATH", at.join("bin").display().to_string())];
        let variables: BTreeMap<String, String> = variables.map(|(n, v)| (n.to_owned(), v)).into();
        let env = Environment { variables, directory: at.to_owned(), input: None };
        let call = |line: &str| {
            let words: Vec<String> = line.split(' ').map(str::to_owned).collect();
            let finished = run(&words, &env, at.join("secrets"));
            (finished.code, finished.stdout + &finished.stderr)
        };
        let cib = || fs::read_to_string(at.join("cib")).unwrap();
        assert_eq!(call("check db passwd").0, NOT_CONFIGURED);
        assert_eq!(call("stash db passwd"), (0, String::new()));
        assert!(cib().contains("lrm://") && !cib().contains("s3"));
        assert_eq!(call("get db passwd"), (0, "s3\n".to_owned()));
        assert_eq!(fs::metadata(at.join("secrets/db/passwd")).unwrap().permissions().mode() & 0o777, 0o600);
        assert_eq!(call("stash db passwd").0, EXISTS);
        fs::write(at.join("secrets/db/passwd"), "other\n").unwrap();
        assert_eq!(
            call("get db passwd"),
            (MISMATCH, "Checksum mismatch for resource db parameter passwd\n".to_owned())
        );
        assert_eq!(call("set db passwd new").0, 0);
        assert_eq!(call("unstash db passwd").0, 0);
        assert!(cib().contains(r#"value="new""#) && !at.join("secrets/db/passwd").exists());
        assert_eq!(call("set nobody passwd x").0, NO_SUCH);
        assert_eq!(call("-C stash db passwd").0, USAGE);
        assert_eq!(call("set ../x y z").0, BAD_DATA);
    }
}
