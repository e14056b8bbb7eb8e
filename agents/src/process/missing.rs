//! Says where a missing agent was looked for, and which one may have been meant.

use super::{Found, Listing, Places};
use crate::standard::{AgentName, Standard};
use std::path::PathBuf;

/// How many similar names are offered.
const OFFERED: usize = 3;

impl Places {
    /// Describes where a missing agent was searched for, and suggests similar ones, also among the `known` agents that
    /// are not files. `None` if the agent exists.
    pub(crate) fn why_missing_among(&self, agent: &AgentName, mut known: Vec<AgentName>) -> Option<String> {
        let is_there = match self.find(agent) {
            Found::Missing(_) => known.contains(agent),
            Found::Unit => cfg!(feature = "systemd") && self.has_unit(&agent.type_name),
            Found::Program(_) | Found::Plugin(_) => true,
        };
        if is_there {
            return None;
        }
        known.extend(self.installed());
        let similar = similar(agent, &known).join(" or ");
        let hint = if similar.is_empty() { similar } else { format!("; did you mean {similar}?") };
        Some(format!("{}{hint}", self.searched(agent)))
    }

    fn searched(&self, agent: &AgentName) -> String {
        let directories: Vec<PathBuf> = match &agent.standard {
            Standard::Ocf => {
                self.ocf_path.iter().map(|dir| dir.join(agent.provider.as_deref().unwrap_or_default())).collect()
            }
            Standard::Lsb => self.init_dir.join(&agent.type_name).parent().map(PathBuf::from).into_iter().collect(),
            Standard::Service => [&self.init_dir].into_iter().chain(&self.unit_dirs).cloned().collect(),
            Standard::Systemd if !cfg!(feature = "systemd") => return "units need the feature `systemd`".into(),
            Standard::Systemd if self.unit_dirs.is_empty() => return "systemd is not running".into(),
            Standard::Systemd => self.unit_dirs.clone(),
            Standard::Stonith => vec![self.fence_dir.clone(), self.plugin_dir.clone()],
            other => return format!("'{other}' is not one of ocf, lsb, service, systemd or stonith"),
        };
        let shown =
            |dir: &PathBuf| format!("{}{}", dir.display(), if dir.is_dir() { "" } else { ", which does not exist" });
        format!("looked in {}", directories.iter().map(shown).collect::<Vec<_>>().join(" and "))
    }

    fn installed(&self) -> Vec<AgentName> {
        let listing = Listing::new(self);
        let providers = listing.providers().into_iter().map(|provider| (Standard::Ocf, Some(provider)));
        let others = [Standard::Lsb, Standard::Systemd, Standard::Stonith].map(|standard| (standard, None));
        let of_kind = |(standard, provider): (Standard, Option<String>)| {
            let names = listing.agents(&standard, provider.as_deref()).into_iter();
            names.map(move |name| AgentName::new(standard.as_str(), provider.as_deref(), &name))
        };
        providers.chain(others).flat_map(of_kind).collect()
    }
}

/// The agents whose type differs in at most one letter of three, the nearest first.
fn similar(wanted: &AgentName, known: &[AgentName]) -> Vec<String> {
    let distance = |a: &str, b: &str| strsim::osa_distance(&a.to_lowercase(), &b.to_lowercase());
    let is_near = |other: &&AgentName| {
        *other != wanted && distance(&other.type_name, &wanted.type_name) * 3 <= wanted.type_name.len()
    };
    let mut names: Vec<String> = known.iter().filter(is_near).map(AgentName::to_string).collect();
    names.sort_by_cached_key(|name| (distance(name, &wanted.to_string()), name.clone()));
    names.dedup();
    names.truncate(OFFERED);
    names
}
