//! The cluster that this machine is a node of, and how changes reach its members.

use super::files::{Bundle, Paths, check};
use super::machines::Located;
use super::secrets::Secrets;
use super::transport::{self, Transport};
use super::{Problem, SetupError, cib, delay, machines_of, service, watchdog};
use crate::ring::{DistributionError, Members};
use harness_client::NodeClient;
use harness_drive::control::socket_path;
use harness_drive::transport::host;
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};
use totem_core::config::Config;

pub(super) struct Cluster {
    /// Its `corosync.conf`.
    pub(super) text: String,
    pub(super) config: Config,
    /// This one first.
    pub(super) nodes: Vec<Located>,
    /// How machines outside its ring are reached.
    pub(super) transport: Transport,
}

impl Cluster {
    pub(super) fn here(by_code: bool) -> Result<Cluster, SetupError> {
        let text = Paths::default().text()?;
        let text = text.ok_or(SetupError::NoCluster)?;
        let config = check(&text, &host())?;
        let nodes = machines_of(&config);
        let transport = Transport::from(nodes.first().ok_or(SetupError::NoNodes)?, by_code);
        Ok(Cluster { text, config, nodes, transport })
    }

    pub(super) fn node(&self, name: &str) -> Option<&Located> {
        self.nodes.iter().find(|node| node.name.eq_ignore_ascii_case(name))
    }

    /// Refuses a change that a node would miss.
    pub(super) fn all_online(&self) -> Result<(), Problem> {
        let online = NodeClient::at(None).status()?.online;
        if online.len() >= self.nodes.len() {
            return Ok(());
        }
        Err(format!("this needs all nodes, and only {} run: start the others, or --remove them", online.join(" "))
            .into())
    }

    /// The files of a node.
    pub(super) fn bundle(&self) -> Result<Bundle, Problem> {
        let key = Paths::default().key(&self.config)?;
        Ok(Bundle { configuration: self.text.clone(), key, secrets: Secrets::here()?, ..Bundle::default() })
    }

    /// Gives the members a new `corosync.conf` over the ring, and makes them read it. `force` accepts a loss of quorum.
    /// A node that it adds or removes must not be running.
    pub(super) fn change(&mut self, text: String, force: bool) -> Result<(), Problem> {
        let config = check(&text, &host())?;
        if let Some(warning) = watchdog::warning_for_change(&self.config, &config, || NodeClient::at(None).read().ok())
        {
            eprintln!("WARNING: after this change, {warning}");
        }
        let nodes = machines_of(&config);
        self.prepare_for(&config)?;
        let stay: Vec<Located> =
            self.nodes.iter().filter(|old| nodes.iter().any(|new| new.name == old.name)).cloned().collect();
        match Members::reach(&socket_path())
            .and_then(|mut members| members.push_with_stopped_nodes(text.as_bytes(), force))
        {
            Ok(spread) => {
                for node @ Located { name, .. } in stay.iter().rev() {
                    match spread.absent.contains(name) {
                        // One that moves gets its files next.
                        true if !nodes.contains(node) => {}
                        true => println!(
                            "{name} does not run and keeps its old corosync.conf: `metronome setup --add --replace \
                             {name}` when it is back"
                        ),
                        false => println!("{name}: corosync.conf was updated"),
                    }
                }
                spread.remarks.iter().for_each(|remark| println!("{remark}"));
            }
            Err(DistributionError::Unsupported(_) | DistributionError::NoNode(_)) => {
                self.change_one_by_one(&stay, &text)?
            }
            Err(error) => return Err(error.into()),
        }
        (self.text, self.config, self.nodes) = (text, config, nodes);
        Ok(())
    }

    /// Adds the delay of fencing that two nodes need, if the cluster is to get `two_node`.
    pub(super) fn prepare_for(&self, config: &Config) -> Result<(), Problem> {
        let mut names = Vec::from_iter(machines_of(config).into_iter().map(|node| node.name));
        names.sort();
        let ([first, second], true) = (&names[..], config.quorum.two_node && !self.config.quorum.two_node) else {
            return Ok(());
        };
        let mut devices = Vec::new();
        if service::runs() {
            cib::edit(|cib| delay::add(cib, [first, second]).map(|changed| devices = changed))?;
        }
        for device in devices {
            let time = delay::DELAY.1;
            println!("{device} now waits {time} before it fences {first}, so that two nodes cannot fence each other.");
        }
        Ok(())
    }

    /// The same without the ring, this machine last. Nothing changes in the cluster before that.
    fn change_one_by_one(&self, members: &[Located], text: &str) -> Result<(), Problem> {
        let (own, others) = members.split_first().ok_or(SetupError::NoNodes)?;
        let bundle = Bundle { configuration: text.to_owned(), before: Some(self.text.clone()), ..self.bundle()? };
        if !self.transport.deliver_all(others, &bundle) {
            return Err("the cluster has not changed. After you have fixed that, run the same command again".into());
        }
        println!("{}: {}", own.name, transport::take(&Paths::default(), &bundle)?);
        Ok(service::reload()?)
    }

    /// Installs keys or certificates on all nodes. They go over the ring if that is encrypted.
    pub(super) fn share(&self, secrets: &Secrets) -> Result<(), Problem> {
        secrets.install()?;
        if !self.config.totem.is_protected() {
            let all = self.transport.deliver_all(&self.nodes[1..], &self.bundle()?);
            return if all { Ok(()) } else { Err("not all nodes have received the files".into()) };
        }
        let mut members = Members::reach(&socket_path())?;
        for (path, _) in secrets.files() {
            let absent = members.copy(&path, &[], false)?.absent;
            if !absent.is_empty() {
                return Err(format!("{} did not get {}", absent.join(" "), path.display()).into());
            }
        }
        Ok(())
    }
}

/// Runs a line of the cluster shell on the running cluster. Its words have no blanks.
pub(super) fn crm(line: &str) -> Result<(), Problem> {
    let mut command = Command::new(harness_tool::program::path()?);
    command.arg0("crm").args(line.split(' ')).env_remove("CIB_file").env_remove("CIB_shadow");
    let done = command.stdin(Stdio::null()).output()?;
    if done.status.success() {
        return Ok(());
    }
    Err(format!("`crm {line}`: {}", String::from_utf8_lossy(&[done.stdout, done.stderr].concat()).trim()).into())
}

/// Waits for a condition, and returns whether it came true in time.
pub(super) fn within(time: Duration, mut holds: impl FnMut() -> bool) -> bool {
    let begin = Instant::now();
    while !holds() {
        if begin.elapsed() > time {
            return false;
        }
        std::thread::sleep(Duration::from_millis(200));
    }
    true
}
