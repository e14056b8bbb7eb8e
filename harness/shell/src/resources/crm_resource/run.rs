//! Runs an agent on this machine without the cluster [TR-10].

use super::agents::wait as run_to_end;
use super::cleanup::history_name;
use super::manual_start::ManualStart;
use super::wait::timeout;
use super::{Call, Subject};
use crate::failure::{Failure, UNSAFE};
use agents::process::{Found, Places, run_once};
use agents::standard::outcome::{outcome, timed_out};
use agents::standard::{AgentName, Answer, Call as Run, ExecutionStatus, Exit, ExitStatus, Outcome, RunId, Standard};
use cib_core::cib::exit_text;
use cib_core::xml::Document;
use policy_core::scheduler::actions::{find_op, op_meta};
use policy_core::scheduler::config::{FEATURE_SET, parameters};
use policy_core::scheduler::model::{Kind, Model, NodeIx, ResourceFlags, ResourceIx, Task, base_name, sym};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, Instant};

const UNSUPPORTED: u8 = 3;
/// The default timeout of an agent.
const DEFAULT_TIMEOUT: Duration = Duration::from_secs(20);
/// The timeout of an action that only an administrator runs, such as a backup, unless it has an `op`.
const MANUAL_TIMEOUT: Duration = Duration::from_secs(24 * 3600);

/// The agent's action for a command.
fn task(command: &str) -> &str {
    match command {
        "validate" => "validate-all",
        "force-check" => "monitor",
        _ => command.strip_prefix("force-").unwrap_or(command),
    }
}

/// Runs an agent from the options, with their parameters.
pub(super) fn by_options(call: &mut Call<'_>, command: &str) -> Result<(), Failure> {
    let args = call.args;
    let (class, provider, agent) = (args.value("class"), args.value("provider"), args.value("agent"));
    let ocf = class == Some("ocf");
    let refuse = |text: &str| Err(Failure::usage(text));
    if args.has("resource") {
        return refuse("--class, --agent, and --provider cannot be used with -r/--resource");
    }
    if command != "validate" && !command.starts_with("force-") {
        return refuse("--class, --agent, and --provider can only be used with --validate and --force-*");
    }
    if ocf && (provider.is_none() || agent.is_none()) {
        return refuse("--provider and --agent are required with --class=ocf");
    }
    if !ocf && provider.is_some() {
        return refuse("--provider is supported only with --class=ocf");
    }
    let Some(agent) = agent else { return refuse("--agent is required with --class") };
    let Some(class) = class else { return refuse("--class is required with --agent") };
    let name = AgentName::new(class, provider, agent);
    if let Found::Missing(_) = harness_client::resource_agents::places().find(&name) {
        return Err(Failure::usage(if class == "stonith" {
            format!("{agent} is not a known fencing agent")
        } else {
            format!("{name} is not a known resource agent")
        }));
    }
    let options = args.options.iter().filter(|(name, _)| *name == "option").filter_map(|(_, value)| value.as_deref());
    let parameters = options.filter_map(|option| option.split_once('=')).map(|(n, v)| (n.to_owned(), v.to_owned()));
    let subject =
        Called { agent: name, resource: None, id: "test".to_owned(), parameters: parameters.collect(), timeout: None };
    execute(call, command, subject, args.value(command).unwrap_or_default())
}

/// A call of an agent.
struct Called {
    agent: AgentName,
    /// The configured resource, if it is one.
    resource: Option<String>,
    /// The resource's name for the agent.
    id: String,
    parameters: BTreeMap<String, String>,
    /// The configured timeout.
    timeout: Option<Duration>,
}

/// Runs the agent of a resource with its configuration.
pub(super) fn of_resource(
    call: &mut Call<'_>,
    subject: &mut Subject,
    command: &str,
    level: &str,
) -> Result<(), Failure> {
    let mut r = subject.resource()?;
    let m = &mut subject.reading.model;
    if m[r].kind() == Kind::Clone {
        let starts = matches!(command, "force-start" | "force-promote" | "force-demote");
        if starts && !call.force() && !m.locations_of(r, true, false, false).is_empty() {
            call.output.complain(&format!(
                "It is not safe to {command} {} here: the cluster claims it is already active\n\
                 Try setting target-role=Stopped first or specifying the force option",
                m.id(r)
            ));
            return Err(Failure::silent(UNSAFE));
        }
        r = m[r].children.first().copied().unwrap_or(r);
    }
    let sorry =
        |what: &str| Failure::new(format!("Sorry, the {command} option doesn't support {what} resources"), UNSUPPORTED);
    if m[r].kind() == Kind::Group {
        return Err(sorry("group"));
    }
    if m[r].kind() == Kind::Bundle || (m.in_bundle(r) && call.action.is_none()) {
        return Err(sorry("bundled"));
    }
    let mut called = configured(m, r, subject.node, call.name(), task(command));
    if let Some(action) = call.action.filter(|action| *action != "validate-all") {
        let task = Task::of(m.symbols.intern(action));
        if find_op(m, r, task, 0).is_none() {
            called.timeout = Some(MANUAL_TIMEOUT);
        }
    }
    let start = ManualStart::admit(call, history_name(m, r), task(command))?;
    let result = execute(call, command, called, level);
    // A start that has failed may have left something running, too.
    if let Some(start) = start {
        start.record(call);
    }
    result
}

/// The call as the cluster would make it.
fn configured(m: &mut Model, r: ResourceIx, node: Option<NodeIx>, given: &str, action: &str) -> Called {
    let own = parameters(m, r, node);
    let mut all: BTreeMap<String, String> =
        own.iter().map(|(name, value)| (m.text(name).to_owned(), m.text(value).to_owned())).collect();
    for (name, value) in m[r].meta.iter() {
        all.insert(format!("CRM_meta_{}", m.text(name).replace('-', "_")), m.text(value).to_owned());
    }
    let task = Task::of(m.symbols.intern(action));
    let op = find_op(m, r, task, 0);
    let ms = op_meta(m, r, task, 0, op, None).get(sym::TIMEOUT).and_then(|ms| m.text(ms).parse().ok());
    let text = |symbol: Option<policy_core::scheduler::model::Symbol>| symbol.map(|symbol| m.text(symbol));
    let agent = AgentName {
        standard: Standard::parse(text(m[r].class).unwrap_or_default()),
        provider: text(m[r].provider).map(str::to_owned),
        type_name: text(m[r].agent).unwrap_or_default().to_owned(),
    };
    let instance = m[r].instance.is_some() && !m[r].is(ResourceFlags::UNIQUE);
    // Agents find their service by this name, so it is that of the primitive even if its clone was given.
    let [resource, id] = if instance { [given, m.id(r)].map(base_name) } else { [m.id(r); 2] }.map(str::to_owned);
    Called { agent, resource: Some(resource), id, parameters: all, timeout: ms.map(Duration::from_millis) }
}

fn execute(call: &mut Call<'_>, command: &str, mut called: Called, level: &str) -> Result<(), Failure> {
    let timeout = timeout(call).or(called.timeout).unwrap_or(DEFAULT_TIMEOUT);
    let ms = u64::try_from(timeout.as_millis()).unwrap_or(u64::MAX);
    called.parameters.insert("CRM_meta_timeout".to_owned(), ms.to_string());
    called.parameters.insert("crm_feature_set".to_owned(), FEATURE_SET.to_owned());
    let of = called.resource.as_ref().map(|id| format!(" for '{id}'")).unwrap_or_default();
    for (name, value) in &call.overrides {
        call.output.info(&format!("Overriding the cluster configuration{of} with '{name}' = '{value}'"));
        called.parameters.insert(name.clone(), value.clone());
    }
    let run = Run {
        run: RunId(1),
        resource: called.id.clone(),
        agent: called.agent.clone(),
        action: task(command).to_owned(),
        interval_ms: 0,
        timeout_ms: ms,
        parameters: Arc::new(called.parameters),
    };
    let places = agent_environment(call, level);
    let is_program = matches!(places.find(&called.agent), Found::Program(_));
    let (outcome, stdout, stderr) = match called.agent.standard {
        Standard::Ocf | Standard::Lsb => ended(&run, &places, timeout)?,
        Standard::Service if is_program => ended(&run, &places, timeout)?,
        Standard::Stonith if call.action.is_some() => ended(&run, &places, timeout)?,
        _ => {
            let standard = called.agent.standard.as_str();
            let reason = format!("Manual execution of the {standard} standard is unsupported");
            let answer = Answer::failed(ExitStatus(UNSUPPORTED), ExecutionStatus::Error, reason);
            (outcome(&run, Exit::Answered(answer)), String::new(), String::new())
        }
    };
    tell(call, command, (&called.agent, called.resource.as_deref()), &outcome, (&stdout, &stderr));
    match outcome.rc.0 {
        0 => Ok(()),
        code => Err(Failure::silent(code)),
    }
}

/// The environment of the agent: that of the user, with additions from the options [TR-10.3].
fn agent_environment(call: &Call<'_>, level: &str) -> Places {
    let mut places = harness_client::resource_agents::places();
    let verbose = call.args.count("verbose");
    let debug = if verbose > 0 { "1" } else { "0" };
    let form = call.args.value("output-as").unwrap_or("text");
    places.environment.extend(call.env.variables.clone());
    let mut add = |name: &str, value: &str| places.environment.insert(name.to_owned(), value.to_owned());
    add("PCMK_debug", debug);
    add("HA_debug", debug);
    add("OCF_OUTPUT_FORMAT", form);
    if verbose > 1 {
        add("OCF_TRACE_RA", "1");
    }
    if !level.is_empty() {
        add("OCF_CHECK_LEVEL", level);
    }
    places.environment.entry("OCF_TRACE_FILE".to_owned()).or_insert_with(|| "/dev/stderr".to_owned());
    places
}

fn ended(run: &Run, places: &Places, timeout: Duration) -> Result<(Outcome, String, String), Failure> {
    let begun = Instant::now();
    let exit = run_to_end(run_once(run, places, timeout))?;
    let (stdout, stderr) = match &exit {
        Exit::Exited { stdout, stderr, .. } | Exit::Signalled { stdout, stderr, .. } => {
            (stdout.clone(), stderr.clone())
        }
        _ => (String::new(), String::new()),
    };
    let late = matches!(exit, Exit::Signalled { .. }) && begun.elapsed() >= timeout;
    Ok((if late { timed_out(run) } else { outcome(run, exit) }, stdout, stderr))
}

fn tell(
    call: &mut Call<'_>,
    command: &str,
    (agent, resource): (&AgentName, Option<&str>),
    outcome: &Outcome,
    (stdout, stderr): (&str, &str),
) {
    let code = outcome.rc.0;
    let reason = outcome.reason.as_deref();
    let because = reason.map(|reason| format!(": {reason}")).unwrap_or_default();
    let of = resource.map(|id| format!(" for {id}")).unwrap_or_default();
    let status = policy_core::display::report::execution_status_text(outcome.status as i32);
    let output = &mut call.output;
    if outcome.status == ExecutionStatus::Done {
        output.info(&format!("Operation {command}{of} ({agent}) returned {code} ({}{because})", exit_text(code)));
    } else if !output.is_xml() {
        output.complain(&format!("Operation {command}{of} ({agent}) could not be executed ({status}{because})"));
    }
    let document = Document::parse(stdout.trim()).is_ok();
    let said: &[(&str, &str)] =
        if document { &[("stdout", stdout)] } else { &[("stdout", stdout), ("stderr", stderr)] };
    let said: Vec<&(&str, &str)> = said.iter().filter(|(_, text)| !text.is_empty()).collect();
    said.iter().for_each(|(_, text)| output.line(text.trim_end_matches('\n')));
    let mut attributes = vec![("action", command), ("class", agent.standard.as_str()), ("type", &agent.type_name)];
    attributes.extend(resource.map(|id| ("rsc", id)));
    attributes.extend(agent.provider.as_deref().map(|provider| ("provider", provider)));
    let element = output.element("resource-agent-action", &attributes);
    let overrides = output.element_in(element, "overrides", &[]);
    for (name, value) in &call.overrides {
        let mut attributes = vec![("name", name.as_str()), ("value", value.as_str())];
        attributes.extend(resource.map(|id| ("rsc", id)));
        output.element_in(overrides, "override", &attributes);
    }
    let (code, execution) = (code.to_string(), (outcome.status as i32).to_string());
    let mut attributes = vec![
        ("code", code.as_str()),
        ("message", exit_text(outcome.rc.0)),
        ("execution_code", &execution),
        ("execution_message", status),
    ];
    attributes.extend(reason.map(|reason| ("reason", reason)));
    output.element_in(element, "agent-status", &attributes);
    if document {
        return output.document_in(Some(element), "command", stdout);
    }
    if !said.is_empty() {
        let command = output.element_in(element, "command", &[("code", &code)]);
        said.iter().for_each(|(source, text)| output.text_in(Some(command), "output", &[("source", source)], text));
    }
}
