//! The part of `stonith_admin` about fence devices and their agents. Agents are run on this machine, even if no node
//! runs here.

use super::fencing::NO_DEVICE;
use crate::cib_tools::tool::{Arguments, Report as Output, escape};
use crate::failure::{Failure, TOO_LATE};
use agents::process::{Listing, run_once};
use agents::standard::{AgentName, Call, Exit, Metadata, RunId, Standard};
use harness_client::resource_agents::places;
use harness_node::FencingReply;
use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

/// Prints the devices that a node knows.
pub(super) fn list(reply: FencingReply, output: &mut Output) {
    if let FencingReply::Devices(devices) = reply {
        tell(&devices, "registered fence devices", Some("device"), "fence device", output);
    }
}

/// Prints the fence agents of this machine.
pub(super) fn installed(output: &mut Output) {
    let agents = Listing::new(&places()).agents(&Standard::Stonith, None);
    tell(&agents, "installed fence devices", Some("device"), "fence device", output);
}

/// Prints the nodes that a device can fence. Agents list one on each line, perhaps with its port before or after it.
pub(super) fn targets(listed: &str, output: &mut Output) {
    let name = |line: &str| line.split([',', ' ', '\t']).find(|word| !word.is_empty()).map(str::to_owned);
    let names: Vec<String> = listed.lines().filter_map(name).collect();
    tell(&names, "fence targets", None, "fence target", output);
}

fn tell(names: &[String], list: &str, item: Option<&str>, what: &str, output: &mut Output) {
    if output.is_xml() {
        let item = item.map_or(String::new(), |name| format!(" name=\"{name}\""));
        let items: String = names.iter().map(|name| format!("    <item{item}>{}</item>\n", escape(name))).collect();
        let count = names.len();
        let end = if items.is_empty() { "/>\n".to_owned() } else { format!(">\n{items}  </list>\n") };
        return output.raw(&format!("  <list name=\"{list}\" count=\"{count}\"{end}"));
    }
    names.iter().for_each(|name| output.document("", &format!("{name}\n")));
    let plural = if names.len() == 1 { "" } else { "s" };
    output.document("", &format!("{} {what}{plural} found\n", names.len()));
}

/// The agent that `--agent` names.
pub(super) fn agent(args: &Arguments) -> Result<&str, Failure> {
    args.value("agent").ok_or_else(|| Failure::usage("no agent given: use -a, --agent"))
}

/// The parameters from `--option NAME=VALUE` and `--env-option NAME`.
pub(super) fn parameters(args: &Arguments) -> Result<BTreeMap<String, String>, Failure> {
    let mut parameters = BTreeMap::new();
    for (option, value) in &args.options {
        let value = value.as_deref().unwrap_or_default();
        match *option {
            "option" => {
                let (name, value) = value
                    .split_once('=')
                    .filter(|(name, _)| !name.is_empty())
                    .ok_or_else(|| Failure::usage(format!("--option needs NAME=VALUE, not '{value}'")))?;
                parameters.insert(name.to_owned(), value.to_owned());
            }
            "env-option" => {
                let variable = format!("OCF_RESKEY_{value}");
                let found = std::env::var(&variable)
                    .map_err(|_| Failure::usage(format!("--env-option {value}: ${variable} is not set")))?;
                parameters.insert(value.to_owned(), found);
            }
            _ => {}
        }
    }
    Ok(parameters)
}

/// Prints the meta-data of an agent.
pub(super) fn metadata(args: &Arguments, timeout_s: u64, output: &mut Output) -> Result<(), Failure> {
    let agent = AgentName::plain(Standard::Stonith, agent(args)?);
    let mut places = places();
    if args.has("timeout") && timeout_s > 0 {
        places.metadata_timeout = Duration::from_secs(timeout_s);
    }
    let text = wait(places.metadata(&agent))?;
    let text = text.map_err(|error| Failure::new(format!("Can't get fence agent meta-data: {error}"), NO_DEVICE))?;
    output.document("metadata", &format!("{}\n", text.trim_end()));
    Ok(())
}

/// The parameters without those of the fencer, and with an invented target, because agents need one.
fn for_validation(
    mut parameters: BTreeMap<String, String>,
    is_known: impl Fn(&str) -> bool,
) -> BTreeMap<String, String> {
    let ports = ["port", "plug"];
    let has_port = ports.iter().any(|name| parameters.contains_key(*name));
    let usual = ports.into_iter().find(|name| !has_port && is_known(name)).map(str::to_owned);
    let port = parameters.remove("pcmk_host_argument").or(usual).filter(|name| !name.eq_ignore_ascii_case("none"));
    parameters
        .retain(|name, _| !name.starts_with("pcmk_") && !matches!(&**name, "provides" | "stonith-timeout" | "action"));
    for name in port.into_iter().chain(["nodename".to_owned()]) {
        parameters.entry(name).or_insert_with(|| "node1".to_owned());
    }
    parameters
}

/// Runs an agent to check parameters.
pub(super) fn validate(args: &Arguments, timeout_s: u64, output: &mut Output) -> Result<(), Failure> {
    let name = agent(args)?;
    let agent = AgentName::plain(Standard::Stonith, name);
    let metadata = wait(places().metadata(&agent))?.ok().and_then(|text| Metadata::parse(&text).ok());
    let is_known = |name: &str| metadata.as_ref().is_some_and(|metadata| metadata.parameter(name).is_some());
    let parameters = for_validation(parameters(args)?, is_known);
    let call = Call {
        run: RunId(0),
        resource: args.value("device").unwrap_or(name).to_owned(),
        agent,
        action: "validate-all".to_owned(),
        interval_ms: 0,
        timeout_ms: timeout_s.saturating_mul(1000),
        parameters: Arc::new(parameters),
    };
    let exit = wait(run_once(&call, &places(), Duration::from_secs(timeout_s)))?;
    let (code, stdout, stderr) = match exit {
        Exit::Exited { code, stdout, stderr } => (code, stdout, stderr),
        Exit::NotStarted(_) => (NO_DEVICE, String::new(), format!("Agent {name} not found\n")),
        _ => (TOO_LATE, String::new(), "the agent did not finish in time\n".to_owned()),
    };
    let valid = code == 0;
    if output.is_xml() {
        let said = |source: &str, text: &str| match text {
            "" => String::new(),
            text => format!("      <output source=\"{source}\">{}</output>\n", escape(text)),
        };
        let said = said("stdout", &stdout) + &said("stderr", &stderr);
        output.raw(&format!(
            "  <validate agent=\"{}\" valid=\"{valid}\">\n    <command code=\"{code}\">\n\
             {said}    </command>\n  </validate>\n",
            escape(name)
        ));
    } else if !args.has("quiet") {
        let verdict = if valid { "succeeded" } else { "failed" };
        output.document("", &format!("Validation of {name} {verdict}\n{stdout}{stderr}"));
    }
    if valid { Ok(()) } else { Err(Failure::silent(code)) }
}

fn wait<T>(future: impl Future<Output = T>) -> Result<T, Failure> {
    Ok(crate::runtime().map_err(|error| Failure::new(error, 1))?.block_on(future))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_agent_validates_only_parameters_that_are_meant_for_it() {
        for (name, value, known, expected) in [
            ("pcmk_host_list", "n1", "", "nodename"),
            ("provides", "unfencing", "port", "nodename port"),
            ("ip", "a", "plug", "ip nodename plug"),
            ("pcmk_host_argument", "vm", "port", "nodename vm"),
            ("pcmk_host_argument", "none", "port", "nodename"),
        ] {
            let passed = for_validation([(name.to_owned(), value.to_owned())].into(), |name| name == known);
            assert_eq!(passed.into_keys().collect::<Vec<_>>().join(" "), expected);
        }
    }
}
