//! `crm_attribute`: attributes of nodes, promotion scores and options of the cluster, in a file, a shadow copy or the
//! running cluster [TD-7]. Administrators use it by hand, and agents to report their state [RA-2.10].

use std::process::ExitCode;

use cib_core::cib::{Code, Request as CibRequest, expand_score, settings};
use cib_core::options::cluster_option;
use cib_core::xml::check_text;
use harness_pattern::{Case, Pattern};

use super::option_list;
use super::places::{LookupError, Node, Pair, Place, node};
use crate::cib_tools::tool::{Arguments, Environment, Finished};
use crate::command_line::{Group, Opt, Takes, Tool, USAGE, flag, valued};
use crate::failure::{BAD_DATA, Failure, MULTIPLE, NO_SUCH};
use crate::output::Output;
use crate::resources::state::change;
use crate::source::Source;
use harness_client::{ClientError, NodeClient};
use harness_node::agent_writes;
use policy_core::coordinator::attributes::{SyncPoint, Update};

const SELECTIONS: &[Opt] = &[
    valued('n', "name", "NAME", "the attribute or option"),
    valued('P', "pattern", "REGEX", "all attributes whose names match"),
    valued('i', "id", "ID", "select by id, if several attributes have the same name"),
    valued('s', "set-name", "ID", "the id of the attribute set"),
    Opt(
        'p',
        "promotion",
        Takes::Optional,
        "RESOURCE",
        "the promotion score of a resource (default: $OCF_RESOURCE_INSTANCE)",
    ),
];

const COMMANDS: &[Opt] = &[
    flag('G', "query", "show the value (default)"),
    valued('v', "update", "VALUE", "set the value; value++ and value+=2 increment it"),
    flag('D', "delete", "delete the attribute"),
    valued('L', "list-options", "TYPE", "list the options; the only type is cluster"),
    flag('a', "all", "with --list-options: include advanced and deprecated options"),
];

const ADDITIONAL: &[Opt] = &[
    valued('d', "default", "VALUE", "the value to show if the attribute is not set"),
    valued('l', "lifetime", "LIFETIME", "reboot: until the node leaves; forever: part of the configuration"),
    valued('t', "type", "SECTION", "crm_config, nodes, status, rsc_defaults, op_defaults or tickets"),
    valued('N', "node", "NODE", "the node (default: the local node)"),
    flag('z', "utilization", "use the node's utilization attributes"),
    valued('W', "wait", "HOW", "wait until a change of the status has propagated: no, local or cluster"),
    flag('q', "quiet", "print only the value"),
    flag(' ', "score", ""),
    flag('!', "inhibit-policy-engine", ""),
];

/// The tool's options and help.
pub const TOOL: Tool = Tool {
    name: "crm_attribute",
    about: "Shows, sets and deletes attributes of nodes, promotion scores and options of the cluster",
    groups: &[
        Group { key: "selections", title: "Selecting Attributes", options: SELECTIONS },
        Group { key: "commands", title: "Commands", options: COMMANDS },
        Group { key: "additional", title: "Additional Options", options: ADDITIONAL },
    ],
    synonyms: &[
        ('U', "node-uname", "node"),
        (' ', "uname", "node"),
        ('Q', "quiet", "quiet"),
        (' ', "get-value", "query"),
        (' ', "attr-name", "name"),
        (' ', "attr-value", "update"),
        (' ', "attr-id", "id"),
        (' ', "delete-attr", "delete"),
    ],
    examples: "\nExamples:\n\n  crm_attribute --name=cluster-delay --query              an option of the cluster\n  \
               crm_attribute --node=n1 --name=site --update=north      an attribute of a node\n",
    ..Tool::EMPTY
};

/// `crm_attribute`.
pub fn crm_attribute(args: &[String]) -> ExitCode {
    run(args, &Environment::of_process()).exit()
}

fn failure<T>(text: impl ToString, code: u8) -> Result<T, Failure> {
    Err(Failure::new(text, code))
}

impl From<LookupError> for Failure {
    fn from(error: LookupError) -> Failure {
        match error {
            LookupError::Code(code) => code.into(),
            LookupError::NoCib(error) => Failure::unavailable("Could not connect to the CIB", &error),
        }
    }
}

/// Runs the tool in this environment.
pub(super) fn run(words: &[String], env: &Environment) -> Finished {
    TOOL.run(words, env, |args, mut output| {
        if args.has("quiet") {
            output.set_quiet();
        }
        let source = Source::of(env, args.value("socket"));
        let mut call = Call { args, env, source, output: &mut output };
        let result = call.carry_out();
        output.end(result)
    })
}

struct Call<'a> {
    args: &'a Arguments,
    env: &'a Environment,
    source: Source,
    output: &'a mut Output,
}

/// Which attributes are meant.
enum Wanted {
    Named { name: Option<String>, id: Option<String> },
    Matching(Pattern),
}

impl Wanted {
    fn is(&self, pair: &Pair) -> bool {
        match self {
            Wanted::Named { name, id } => {
                name.as_ref().is_none_or(|name| *name == pair.name) && id.as_ref().is_none_or(|id| *id == pair.id)
            }
            Wanted::Matching(pattern) => pattern.is_match(&pair.name),
        }
    }
}

impl Call<'_> {
    fn carry_out(&mut self) -> Result<(), Failure> {
        for (option, value) in &self.args.options {
            if let Err(error) = check_text(&format!("--{option}"), value.as_deref().unwrap_or_default()) {
                return failure(error.to_string(), BAD_DATA);
            }
        }
        if self.args.value("wait").is_some_and(|how| !matches!(how, "no" | "local" | "cluster")) {
            return failure("--wait= must be one of 'no', 'local', 'cluster'", USAGE);
        }
        let command = self
            .args
            .last(|name| matches!(name, "query" | "update" | "delete" | "list-options"))
            .unwrap_or(("query", None));
        if let ("list-options", kind) = command {
            return match kind.unwrap_or_default() {
                "cluster" => {
                    option_list::list(self.args.has("all"), self.output);
                    Ok(())
                }
                kind => failure(format!("Invalid --list-options value '{kind}'. Allowed values: cluster"), USAGE),
            };
        }
        let name = self.name()?;
        let place = self.place()?;
        let (is_delete, value) = (command.0 == "delete", command.1);
        let pattern = self.args.value("pattern").filter(|pattern| !pattern.is_empty());
        if name.is_none() && pattern.is_none() && command.0 != "query" {
            // A missing CIB is reported before other errors.
            place.pairs(&self.source, None)?;
            let act = if is_delete { "delete" } else { "update" };
            return failure(format!("Error: must specify attribute name or pattern to {act}"), USAGE);
        }
        let wanted = match (name, pattern) {
            (Some(_), Some(_)) => return failure("Error: --name and --pattern cannot be used at the same time", USAGE),
            (_, Some(pattern)) => {
                let wrong = |error| Failure::new(format!("Error: '{pattern}' is not a valid pattern: {error}"), USAGE);
                Wanted::Matching(Pattern::new(pattern, Case::Sensitive).map_err(wrong)?)
            }
            (name, None) => Wanted::Named { name, id: self.args.value("id").map(str::to_owned) },
        };
        match value {
            Some(value) => self.update(&place, &wanted, value),
            None if is_delete => self.delete(&place, &wanted),
            None => self.query(&place, &wanted),
        }
    }

    /// The name of the attribute. For a promotion score it is made from the name of the resource.
    fn name(&self) -> Result<Option<String>, Failure> {
        match self.args.last(|name| matches!(name, "name" | "promotion")) {
            Some(("promotion", resource)) => {
                let given = resource.filter(|resource| !resource.is_empty());
                let resource = given.or(self.env.variable("OCF_RESOURCE_INSTANCE")).ok_or_else(|| {
                    let text =
                        "-p/--promotion must be called from an OCF resource agent or with a resource ID specified";
                    Failure::usage(text)
                })?;
                let is_number = |number: &str| !number.is_empty() && number.bytes().all(|b| b.is_ascii_digit());
                let resource = resource.rsplit_once(':').filter(|(_, n)| is_number(n)).map_or(resource, |(id, _)| id);
                Ok(Some(format!("master-{resource}")))
            }
            Some((_, name)) => Ok(name.filter(|name| !name.is_empty()).map(str::to_owned)),
            None => Ok(None),
        }
    }

    /// Where the attribute is kept.
    fn place(&self) -> Result<Place, Failure> {
        let promotion = self.args.has("promotion");
        let section = match self.args.last(|name| matches!(name, "type" | "lifetime")).and_then(|(_, value)| value) {
            Some(section) => section,
            None if self.args.has("utilization") => "nodes",
            None if promotion => "status",
            None if self.args.has("node") => "nodes",
            None => "crm_config",
        };
        Ok(match section {
            "crm_config" => Place::Cluster,
            "tickets" => Place::Tickets,
            "rsc_defaults" => Place::Defaults("rsc_defaults"),
            "op_defaults" => Place::Defaults("op_defaults"),
            "status" | "reboot" if self.args.has("utilization") => Place::Capacity(self.node()?),
            "status" | "reboot" => Place::Transient(self.node()?),
            "nodes" | "forever" => Place::Permanent { node: self.node()?, utilization: self.args.has("utilization") },
            _ => {
                let text = format!("there is no section '{section}': crm_attribute --help-additional lists them");
                return failure(text, USAGE);
            }
        })
    }

    /// The node that is meant: from the command line, else from the agent's environment, else the one that runs here.
    fn node(&self) -> Result<Node, Failure> {
        let given = self.args.value("node").filter(|name| !matches!(*name, "" | "auto" | "localhost"));
        let name = match (given.or(self.env.node_of_agent()), self.source.node()) {
            (Some(name), _) => name.to_owned(),
            (None, Some(live)) => {
                let answer = live.status().map_err(|error| Failure::new(error.to_string(), error.code().exit()))?;
                answer.name
            }
            (None, None) => nix::unistd::gethostname().unwrap_or_default().to_string_lossy().into_owned(),
        };
        node(&self.source, &name)?.ok_or_else(|| Failure::new(format!("Could not map name={name} to a UUID"), NO_SUCH))
    }

    /// The attributes that are meant, and whether there are any at all.
    fn found(&self, place: &Place, wanted: &Wanted) -> Result<(Vec<Pair>, bool), Failure> {
        let mut pairs = place.pairs(&self.source, self.args.value("set-name"))?;
        let any = !pairs.is_empty();
        pairs.retain(|pair| wanted.is(pair));
        Ok((pairs, any))
    }

    fn query(&mut self, place: &Place, wanted: &Wanted) -> Result<(), Failure> {
        let (mut found, any) = self.found(place, wanted)?;
        let namesakes = self.namesakes(place, wanted)?;
        let counts_first = |pair: &Pair| cluster_option(&pair.name).is_some_and(|option| option.name == pair.name);
        if found.is_empty() || namesakes.iter().any(counts_first) {
            found = namesakes;
        }
        if found.is_empty() {
            if any && matches!(wanted, Wanted::Matching(_)) {
                return Ok(());
            }
            let Some(default) = self.args.value("default") else { return Err(Code::Enxio.into()) };
            let name = match wanted {
                Wanted::Named { name: Some(name), .. } => name.clone(),
                _ => String::new(),
            };
            found.push(Pair { id: String::new(), name, value: default.to_owned() });
        }
        let scope = place.name();
        for Pair { id, name, value } in &found {
            let id = self.args.has("id").then_some(id);
            let mut attributes = vec![("name", name.as_str()), ("value", value.as_str()), ("scope", scope)];
            attributes.extend(id.map(|id| ("id", id.as_str())));
            self.output.element("attribute", &attributes);
            if self.output.is_quiet() {
                self.output.line(value);
            } else {
                let id = id.map(|id| format!("id={id} ")).unwrap_or_default();
                self.output.line(&format!("scope={scope}  {id}name={name} value={value}"));
            }
        }
        Ok(())
    }

    /// The one attribute that is meant, if there is one. If there are several, the user has to choose.
    fn one(&mut self, wanted: &Wanted, mut found: Vec<Pair>) -> Result<Option<Pair>, Failure> {
        if found.len() < 2 {
            return Ok(found.pop());
        }
        let Wanted::Named { name, .. } = wanted else { return Ok(None) };
        self.output.info(&format!("Multiple attributes match name={}", name.as_deref().unwrap_or_default()));
        for pair in found {
            self.output.info(&format!("  Value: {} \t(id={})", pair.value, pair.id));
        }
        failure("Please choose from one of the matches below and supply the 'id' with --attr-id", MULTIPLE)
    }

    fn update(&mut self, place: &Place, wanted: &Wanted, value: &str) -> Result<(), Failure> {
        let (found, any) = self.found(place, wanted)?;
        if matches!(wanted, Wanted::Matching(_)) {
            if !any {
                return Err(Code::Enxio.into());
            }
            return found.into_iter().try_for_each(|pair| self.set(place, pair, value));
        }
        let Wanted::Named { name: Some(name), .. } = wanted else { return Ok(()) };
        match self.one(wanted, found)? {
            Some(pair) => self.set(place, pair, value),
            None => self.create(place, name, value),
        }
    }

    fn create(&mut self, place: &Place, name: &str, value: &str) -> Result<(), Failure> {
        let block = self.args.value("set-name").map_or_else(|| place.block_id(), str::to_owned);
        let id = match self.args.value("id") {
            Some(id) => id.to_owned(),
            None => {
                let others = place.pairs(&self.source, None)?;
                cib_core::cib::pairs::new_id(&block, name, |id| others.iter().any(|pair| pair.id == id))
            }
        };
        let pair = Pair { id, name: name.to_owned(), value: value.to_owned() };
        if let Some((live, node)) = self.manager(place) {
            return self.tell_manager(&live, place, &node, &pair, Some(value));
        }
        self.perform(place.create(&block, &pair), place, &pair, &block)
    }

    /// Changes an attribute that is there.
    fn set(&mut self, place: &Place, mut pair: Pair, value: &str) -> Result<(), Failure> {
        let before = std::mem::replace(&mut pair.value, value.to_owned());
        if let Some((live, node)) = self.manager(place) {
            // Computed in the same way as the CIB would.
            let counted = expand_score("value", value, Some(&before));
            return self.tell_manager(&live, place, &node, &pair, Some(counted.as_deref().unwrap_or(value)));
        }
        let set = self.args.value("set-name").unwrap_or("<null>").to_owned();
        self.perform(place.change(&pair), place, &pair, &set)
    }

    fn perform(&mut self, request: CibRequest, place: &Place, pair: &Pair, set: &str) -> Result<(), Failure> {
        change(&self.source, request, self.client(place)).map_err(|code| {
            let (name, value, section) = (&pair.name, &pair.value, place.name());
            let text = code.text();
            self.output.complain(&format!("Error setting {name}={value} (section={section}, set={set}): {text}"));
            Failure::from(code)
        })?;
        let said = self.source.enforce(TOOL.name, &pair.id, &pair.name).map_err(|error| {
            Failure::new(
                format!("{} is set, but another value may overrule it: {error}", pair.name),
                error.code().exit(),
            )
        })?;
        said.iter().for_each(|text| self.output.info(text));
        // Other attributes may have both lifetimes on purpose: the permanent value applies until an agent reports a
        // transient one.
        if let (Place::Permanent { node, utilization: false }, true) = (place, self.source.is_live()) {
            let mut transient =
                Place::Transient(node.clone()).pairs(&self.source, None).unwrap_or_default().into_iter();
            if let Some(Pair { name, value, .. }) =
                transient.find(|other| other.name == pair.name && other.value != pair.value)
            {
                self.output.note(&format!(
                    "warning: {} has {name}={value} until its reboot, which takes precedence\n",
                    node.name
                ));
            }
        }
        Ok(())
    }

    /// The same setting under its other name, unless one pair is asked for by its id.
    fn namesakes(&self, place: &Place, wanted: &Wanted) -> Result<Vec<Pair>, Failure> {
        let Wanted::Named { name: Some(name), id: None } = wanted else { return Ok(Vec::new()) };
        let Some(other) = settings::other_name(place.block(), name) else { return Ok(Vec::new()) };
        Ok(self.found(place, &Wanted::Named { name: Some(other.to_owned()), id: None })?.0)
    }

    /// The name under which a change is sent. Agents may write node attributes without quorum [CB-14.10].
    fn client(&self, place: &Place) -> &'static str {
        let by_agent = self.env.variable("OCF_RESOURCE_INSTANCE").is_some();
        if !(by_agent && self.source.is_live() && matches!(place, Place::Permanent { .. })) {
            return TOOL.name;
        }
        match self.env.variable("OCF_RESKEY_CRM_meta_role").map(str::to_ascii_lowercase).as_deref() {
            Some("promoted" | "master") => agent_writes::PROMOTED_AGENT,
            _ => agent_writes::AGENT,
        }
    }

    /// The running node that takes changes of the status, and the node that the attribute belongs to.
    fn manager(&self, place: &Place) -> Option<(NodeClient, Node)> {
        match (self.source.node(), place) {
            (Some(live), Place::Transient(node) | Place::Capacity(node)) => Some((live.clone(), node.clone())),
            _ => None,
        }
    }

    fn tell_manager(
        &self,
        live: &NodeClient,
        place: &Place,
        node: &Node,
        pair: &Pair,
        value: Option<&str>,
    ) -> Result<(), Failure> {
        let failed =
            |error: ClientError| Failure::new(format!("Error performing operation: {error}"), error.code().exit());
        let (set, wait) = (self.args.value("set-name").map(str::to_owned), self.args.value("wait"));
        let update = Update {
            set,
            utilization: matches!(place, Place::Capacity(_)),
            ..Update::new(&pair.name, value, &node.name)
        };
        live.update(update, (wait == Some("cluster")).then_some(SyncPoint::Cluster)).map_err(failed)?;
        if wait == Some("no") { Ok(()) } else { live.await_transient(&node.name, &pair.name, value).map_err(failed) }
    }

    fn delete(&mut self, place: &Place, wanted: &Wanted) -> Result<(), Failure> {
        let (found, any) = self.found(place, wanted)?;
        let doomed = match wanted {
            Wanted::Matching(_) if !any => return Err(Code::Enxio.into()),
            Wanted::Matching(_) => found,
            Wanted::Named { .. } => {
                self.one(wanted, found)?.into_iter().chain(self.namesakes(place, wanted)?).collect()
            }
        };
        // A value that is delayed or private is not in the CIB.
        if let ([], Wanted::Named { name: Some(name), id: None }, Some((live, node))) =
            (&doomed[..], wanted, self.manager(place))
            && !self.args.has("set-name")
        {
            let pair = Pair { id: String::new(), name: name.clone(), value: String::new() };
            return self.tell_manager(&live, place, &node, &pair, None);
        }
        if doomed.is_empty() && !matches!(place, Place::Transient(_) | Place::Capacity(_) | Place::Tickets) {
            self.source.confirm_stored(TOOL.name).map_err(|error| error.code())?;
        }
        for pair in doomed {
            if let Some((live, node)) = self.manager(place) {
                // Silently, because agents do not discard the output [TD-7.3].
                self.tell_manager(&live, place, &node, &pair, None)?;
                continue;
            }
            change(&self.source, place.delete(&pair.id), self.client(place))?;
            let kind = if matches!(place, Place::Permanent { .. } | Place::Transient(_) | Place::Capacity(_)) {
                "attribute"
            } else {
                "option"
            };
            // An id from the command line is not looked up, and not printed.
            let id = if self.args.has("id") { "(null)" } else { &pair.id };
            let set = self.args.value("set-name").map(|set| format!("set={set} ")).unwrap_or_default();
            self.output.info(&format!("Deleted {} {kind}: id={id} {set}name={}", place.name(), pair.name));
        }
        Ok(())
    }
}
