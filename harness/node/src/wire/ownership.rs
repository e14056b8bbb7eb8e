//! The messages between ownership records.

use harness_ownership::Name;
use policy_core::coordinator::controller::NodeId;
use policy_core::scheduler::graph::Primitive;
use policy_core::scheduler::holdings::{Holding, Identifier};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// A message about ownership.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Message(pub(crate) Content, #[serde(skip)] pub(crate) Holdings);

/// A machine and a resource.
pub(crate) type Instance = (Name, Name);

/// What instances hold ([OW-12.1]). This is the second field of the body, unless it is empty.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub(crate) struct Holdings {
    /// On the sender's machine, and those that it is connected to. Each replaces what was known.
    pub(crate) own: BTreeMap<Instance, Holding>,
    /// On other machines. Each is added to what was known.
    pub(crate) relayed: BTreeMap<Instance, Holding>,
    /// These, too, are added to what was known.
    pub(crate) sharers: Sharers,
}

/// The primitives that use a value side by side ([OW-12.2]).
pub(crate) type Sharers = BTreeMap<Identifier, BTreeSet<String>>;

impl Holdings {
    pub(crate) fn is_empty(&self) -> bool {
        self.own.is_empty() && self.relayed.is_empty() && self.sharers.is_empty()
    }
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) enum Content {
    Record(harness_ownership::Message),
    Refused(Box<Dispute>),
    /// Release 0.6.0 names the members that send no introduction. This release ignores it.
    WithoutIntroduction(BTreeSet<NodeId>),
}

/// A machine, with the resource that it has a claim on; without one if it is not accounted for.
pub(crate) type Obstacle = (Name, Option<Name>);

/// Tells all members what is in the way of an operation.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub(crate) struct Dispute {
    pub(crate) agent: Primitive,
    pub(crate) obstacles: Vec<Obstacle>,
}

/// A message of each kind, for the test that pins their bytes.
#[cfg(test)]
pub(crate) fn samples() -> Vec<Message> {
    use harness_ownership::{Limit, Operation, Outcome, Output, Record, Task, View};
    let named = |id: NodeId| Name::from(format!("#{id}"));
    let agent = Primitive { id: "db".into(), agent: Some("Dummy".into()), ..Primitive::default() };
    let dispute = Dispute { agent, obstacles: vec![(named(2), Some("db".into())), (named(3), None)] };
    let mut record = Record::new(named(1), 7);
    let mut contents = vec![Content::WithoutIntroduction([2].into()), Content::Refused(Box::new(dispute))];
    let (task, guests) = (Task::MigrateTo("guest".into()), vec![("vm".into(), "guest".into())]);
    let migration = Operation { call: 1, machine: named(1), resource: "db".into(), task, guests };
    let view = |id| View { id, sequence: 4, members: [named(1)].into(), stayed: [named(1)].into() };
    let steps: [&dyn Fn(&mut Record); 10] = [
        &|record| record.handle_view(view(1)),
        &Record::enter,
        &|record| record.request(migration.clone(), Some(Limit::ONE)),
        &|record| record.handle_result(&migration, Outcome::Migrated),
        &|record| record.handle_fencing_began("f".into(), named(2)),
        &|record| record.handle_view(view(2)),
        &|record| record.handle_result(&migration, Outcome::Stopped),
        &|record| record.handle_connected("far".into()),
        &Record::leave,
        &|record| record.declare_down(named(2)),
    ];
    record.handle_quorum(true);
    for step in steps {
        step(&mut record);
        while let Some(output) = record.poll_output() {
            if let Output::Broadcast(message) = output {
                record.handle_message(&named(1), message.clone());
                contents.push(Content::Record(message));
            }
        }
    }
    contents.into_iter().map(|content| Message(content, Holdings::default())).collect()
}

/// The same for a message with holdings.
#[cfg(test)]
pub(crate) fn sample_with_holdings() -> Message {
    let agent = Primitive { class: Some("ocf".into()), agent: Some("A".into()), ..Primitive::default() };
    let holding = Holding::taken_by(&agent, &[("disk".into(), "b".into())]);
    let on = |machine: &str, holding| [((machine.into(), "fs".into()), holding)].into();
    let holdings = Holdings { own: on("#1", Holding::default()), relayed: on("#2", holding), sharers: Sharers::new() };
    Message(samples().pop().unwrap().0, holdings)
}
