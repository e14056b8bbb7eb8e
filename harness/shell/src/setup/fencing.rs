//! Sets up the usual kinds of fencing: asks for what a device needs, tries it, and only then relies on it.

use super::cluster::{Cluster, crm, within};
use super::delay::DELAY;
use super::fence_test::TESTED;
use super::prompts::{ask, ask_password};
use super::{Problem, cib, hosts};
use agents::process::run_once;
use agents::standard::{AgentName, Call, Exit, Parameters, RunId, Standard};
use cib_core::xml::{Document, XmlNode};
use harness_client::NodeClient;
use harness_client::resource_agents::places;
use std::process::Command;
use std::time::Duration;

/// How long a device may take to say whether a machine is on.
const STATUS_TIMEOUT: Duration = Duration::from_secs(60);

/// How machines are switched off.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(super) enum Kind {
    /// By their management boards, such as iLO or iDRAC.
    Ipmi,
    /// Virtual machines: by their hosts, over ssh.
    Libvirt,
    /// By a message on a shared disk.
    Sbd,
}

/// The device for one machine.
struct Device {
    machine: String,
    agent: &'static str,
    parameters: Parameters,
}

impl Device {
    fn new(machine: &str, agent: &'static str, parameters: &[(&str, &str)]) -> Device {
        let all = parameters.iter().copied().chain([("pcmk_host_list", machine)]);
        Device {
            machine: machine.to_owned(),
            agent,
            parameters: all.map(|(name, value)| (name.to_owned(), value.to_owned())).collect(),
        }
    }

    /// Asks whether the machine is on, which switches nothing.
    fn try_out(&self) -> Result<(), Problem> {
        let mut parameters = self.parameters.clone();
        parameters.retain(|name, _| !name.starts_with("pcmk_"));
        let call = Call {
            run: RunId(0),
            resource: self.machine.clone(),
            agent: AgentName::plain(Standard::Stonith, self.agent),
            action: "status".to_owned(),
            interval_ms: 0,
            timeout_ms: STATUS_TIMEOUT.as_secs() * 1000,
            parameters: parameters.into(),
        };
        let why = match crate::runtime()?.block_on(run_once(&call, &places(), STATUS_TIMEOUT)) {
            Exit::Exited { code: 0, .. } => return Ok(()),
            Exit::Exited { code: 2, .. } => {
                "says that the machine is off: does it belong to another machine?".to_owned()
            }
            Exit::Exited { stderr, .. } => {
                let last = |word| stderr.lines().rfind(|line| !line.trim().is_empty() && line.contains(word));
                let line = last("Failed").or(last("")).unwrap_or("no reason given");
                format!(
                    "fails: {}. Check your answers, and the firewalls",
                    line.rsplit("Failed: ").next().unwrap_or(line)
                )
            }
            Exit::NotStarted(_) => "is missing: install the package fence-agents on all nodes".to_owned(),
            _ => format!("gets no answer within {} s", STATUS_TIMEOUT.as_secs()),
        };
        Err(format!("{}: {} {why}", self.machine, self.agent).into())
    }

    /// Puts it into a CIB, in place of an earlier one for this machine.
    fn write(&self, cib: &mut Document) -> Result<(), Problem> {
        let id = format!("fence-{}", self.machine);
        let away = format!("{id}-elsewhere");
        let section = |name| cib.path(cib.root(), &["configuration", name]).ok_or("the configuration is incomplete");
        let (resources, constraints) = (section("resources")?, section("constraints")?);
        let old = cib.find_id(resources, &id);
        if old.is_some_and(|old| cib.attr(old, "class") != Some("stonith")) {
            return Err(format!("there is a resource {id} that is not a fence device").into());
        }
        let node = cib::entry(cib, "node", &self.machine);
        let tested = node.and_then(|node| cib.descendants(node).find(|&pair| cib.attr(pair, "name") == Some(TESTED)));
        [old, cib.find_id(constraints, &away), tested].into_iter().flatten().for_each(|old| cib.remove(old));
        let mut add = |parent, kind, attributes: &[(&str, &str)]| -> Result<XmlNode, Problem> {
            let element = cib.append(parent, kind);
            attributes.iter().try_for_each(|(name, value)| cib.try_set_attr(element, name, value))?;
            Ok(element)
        };
        let device = add(resources, "primitive", &[("id", &id), ("class", "stonith"), ("type", self.agent)])?;
        let set = format!("{id}-instance_attributes");
        let parameters = add(device, "instance_attributes", &[("id", &set)])?;
        for (name, value) in &self.parameters {
            add(parameters, "nvpair", &[("id", &format!("{set}-{name}")), ("name", name), ("value", value)])?;
        }
        let operations = add(device, "operations", &[])?;
        add(
            operations,
            "op",
            &[("id", &format!("{id}-monitor-10min")), ("name", "monitor"), ("interval", "10min"), ("timeout", "60s")],
        )?;
        // The other nodes use the device, so one of them monitors it.
        add(
            constraints,
            "rsc_location",
            &[("id", &away), ("rsc", &id), ("node", &self.machine), ("score", "-INFINITY")],
        )
        .map(drop)
    }
}

fn boards(machines: &[String]) -> Result<Vec<Device>, Problem> {
    let (user, password) = (ask("User of the boards", "")?, ask_password("Password")?);
    let board = |machine: &String| {
        let address = ask(&format!("Address of the board of {machine}"), "")?;
        Ok(Device::new(
            machine,
            "fence_ipmilan",
            &[("ip", &address), ("username", &user), ("password", &password), ("lanplus", "1")],
        ))
    };
    machines.iter().map(board).collect()
}

fn guests(machines: &[String]) -> Result<Vec<Device>, Problem> {
    let (user, key) = (ask("User on the hosts", "root")?, ask("Its ssh key, on all nodes", "/root/.ssh/id_ed25519")?);
    let mut host = String::new();
    let guest = |machine: &String| {
        host = ask(&format!("Host of {machine}"), &host)?;
        let domain = ask("Its name in `virsh list` there", machine)?;
        Ok(Device::new(
            machine,
            "fence_virsh",
            &[("ip", &host), ("username", &user), ("identity_file", &key), ("plug", &domain)],
        ))
    };
    machines.iter().map(guest).collect()
}

fn slots(machines: &[String]) -> Result<Vec<Device>, Problem> {
    let disk = ask("The shared disk", "")?;
    let sbd = |words: &[&str]| match Command::new("sbd").args(["-d", &disk]).args(words).output() {
        Ok(done) if done.status.success() => Ok(String::from_utf8_lossy(&done.stdout).into_owned()),
        Ok(done) => {
            Err(format!("`sbd -d {disk} {}`: {}", words.join(" "), String::from_utf8_lossy(&done.stderr).trim()))
        }
        Err(error) => Err(format!("sbd: {error}")),
    };
    // A message counts as delivered after `msgwait` seconds (sbd(8)), so everybody has to wait longer.
    let seconds = |line: &str| {
        line.strip_prefix("Timeout (msgwait)")?.trim_start_matches([' ', '\t', ':']).trim().parse::<u64>().ok()
    };
    let wait = sbd(&["dump"])?.lines().find_map(seconds).ok_or_else(|| format!("{disk} has no sbd header"))?;
    let (agent, cluster) = ((wait + 10).to_string(), format!("{}s", wait + 30));
    let slot = |machine: &String| {
        // Fencing would succeed although nobody reads the message.
        let clear = || {
            sbd(&["list"]).is_ok_and(|list| {
                list.lines().any(|line| line.split_whitespace().skip(1).take(2).eq([machine, "clear"]))
            })
        };
        if !(clear() && sbd(&["message", machine, "test"]).is_ok() && within(Duration::from_secs(wait + 10), clear)) {
            return Err(format!(
                "{machine} does not read its messages on {disk}: does sbd run there? See `sbd -d {} list`",
                cib_core::quoting::shell(&disk)
            )
            .into());
        }
        let timeouts =
            [("power_timeout", agent.as_str()), ("pcmk_reboot_timeout", &cluster), ("pcmk_off_timeout", &cluster)];
        Ok(Device::new(
            machine,
            "fence_sbd",
            &[&[("devices", disk.as_str()), ("plug", machine)], &timeouts[..]].concat(),
        ))
    };
    machines.iter().map(slot).collect()
}

/// Sets fencing up for the named machines, or for all nodes and remote hosts, and turns it on.
pub(super) fn set_up(cluster: &Cluster, kind: Kind, named: &[String]) -> Result<(), Problem> {
    cluster.all_online()?;
    let cib = NodeClient::at(None).read()?;
    let remote = hosts::all(&cib).into_iter().filter(|host| hosts::connection(&cib, &host.name).is_some());
    let mut all: Vec<String> = cluster.nodes.iter().cloned().chain(remote).map(|machine| machine.name).collect();
    all.sort();
    if let Some(unknown) = named.iter().find(|name| !all.contains(name)) {
        return Err(format!("{unknown} is not a machine of this cluster").into());
    }
    let machines = &if named.is_empty() { all.clone() } else { named.to_vec() };
    let mut devices = match kind {
        Kind::Ipmi => boards(machines),
        Kind::Libvirt => guests(machines),
        Kind::Sbd => slots(machines),
    }?;
    for device in &mut devices {
        match device.try_out() {
            Ok(()) => println!("{}: {} says that it is on", device.machine, device.agent),
            Err(error) if kind == Kind::Ipmi && machines.len() > 1 && device.machine == cluster.nodes[0].name => {
                println!("{error}. Many machines cannot reach their own board: test it from another node");
            }
            Err(error) => return Err(format!("{error}. Nothing has changed").into()),
        }
        // After a partition, two nodes would fence each other at the same moment.
        if cluster.config.quorum.two_node
            && all.iter().find(|name| cluster.node(name).is_some()) == Some(&device.machine)
        {
            device.parameters.insert(DELAY.0.to_owned(), DELAY.1.to_owned());
        }
    }
    cib::edit(|cib| devices.iter().try_for_each(|device| device.write(cib)))?;
    all.retain(|name| {
        !machines.contains(name) && *name != cluster.nodes[0].name && !super::fence_test::has_device(name)
    });
    if !all.is_empty() {
        println!("No device can fence {} yet, so fencing is not turned on or off.", all.join(" "));
        return Ok(());
    }
    crm("configure property stonith-enabled=true")?;
    println!("Fencing is on. `crm cluster test-fencing NODE` shows whether it works.");
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_device_replaces_the_old_one_and_is_untested() {
        let mut cib = Document::parse(
            "<cib><configuration><nodes><node id='1' uname='a'><instance_attributes><nvpair name='fencing-tested' \
             value='x'/></instance_attributes></node></nodes><resources/><constraints/></configuration></cib>",
        )
        .unwrap();
        for password in ["old", "a \"b\" <c>"] {
            Device::new("a", "fence_ipmilan", &[("password", password)]).write(&mut cib).unwrap();
        }
        let cib = Document::parse(&cib.write()).unwrap();
        assert_eq!(["primitive", "rsc_location"].map(|kind| cib::all(&cib, kind).count()), [1, 1]);
        assert_eq!(["password", TESTED].map(|name| cib::value(&cib, cib.root(), name)), [Some("a \"b\" <c>"), None]);
    }
}
