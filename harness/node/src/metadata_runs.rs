//! Agent runs that fetch meta-data. They are not resource operations.

use crate::translate;
use agents::executor::OUTPUT_LIMIT;
use agents::standard::{AgentName, Call, Exit, Metadata, RunId, Standard};
use policy_core::coordinator::controller::{AgentKey, AgentMeta};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// These runs are numbered from here on; the executor's from 1, the fencer's from 2^63 + 1.
const FIRST: u64 = 1 << 62;

/// How long an agent may take to describe itself.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(30);

/// All such runs on one machine.
#[derive(Clone, Debug, Default)]
pub(crate) struct MetadataRuns {
    count: u64,
    /// The agents that run, and when each must have ended.
    going: BTreeMap<RunId, (AgentKey, Duration)>,
}

impl MetadataRuns {
    /// Whether a run asks for meta-data.
    pub(crate) fn owns(run: RunId) -> bool {
        (FIRST + 1..=1 << 63).contains(&run.0)
    }

    /// Starts a run that asks an agent for its meta-data.
    pub(crate) fn describe(&mut self, now: Duration, agent: &AgentKey) -> Call {
        let (class, provider, kind) = agent;
        let name = AgentName::new(class, Some(provider.as_str()).filter(|p| !p.is_empty()), kind);
        let action = if name.standard == Standard::Stonith { "metadata" } else { "meta-data" };
        self.count += 1;
        let run = RunId(FIRST + self.count);
        self.going.insert(run, (agent.clone(), now + TIMEOUT));
        Call {
            run,
            resource: kind.clone(),
            agent: name,
            action: action.to_owned(),
            interval_ms: 0,
            timeout_ms: u64::try_from(TIMEOUT.as_millis()).unwrap_or(u64::MAX),
            parameters: Arc::default(),
        }
    }

    /// A run has ended: gives the agent and its meta-data, if that could be read.
    pub(crate) fn finish(&mut self, run: RunId, exit: &Exit) -> Option<(AgentKey, Option<AgentMeta>)> {
        let (agent, _) = self.going.remove(&run)?;
        let text = match exit {
            Exit::Exited { code: 0, stdout, .. } => stdout.as_str(),
            Exit::Answered(answer) => answer.output.as_str(),
            _ => "",
        };
        // Replacing invalid bytes can make it longer than a remote host's message may be.
        let metadata = Metadata::parse(text).ok().filter(|_| text.len() <= OUTPUT_LIMIT);
        Some((agent, metadata.as_ref().map(translate::agent_meta)))
    }

    pub(crate) fn poll_timeout(&self) -> Option<Duration> {
        self.going.values().map(|(_, until)| *until).min()
    }

    /// Runs that have taken too long and are to be killed. Their agents count as having no meta-data.
    pub(crate) fn late(&mut self, now: Duration) -> Vec<(RunId, AgentKey)> {
        let late =
            |(run, (agent, until)): (&RunId, &(AgentKey, Duration))| (*until <= now).then(|| (*run, agent.clone()));
        let late: Vec<(RunId, AgentKey)> = self.going.iter().filter_map(late).collect();
        for (run, _) in &late {
            self.going.remove(run);
        }
        late
    }
}
