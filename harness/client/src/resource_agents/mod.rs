//! The resource agents that are installed on this machine, and their meta-data.

mod system;

use agents::process::{Found, Places};
use agents::standard::document::Element;
use agents::standard::{AgentName, Standard, templates};
use std::process::Stdio;
use std::time::Instant;

pub use system::SystemAgents;

/// Where the agents are that the node here runs. Those below `$OCF_ROOT` come first.
pub fn places() -> Places {
    crate::playground::current::agents().unwrap_or_else(|| {
        let mut places = Places::default();
        if let Some(root) = std::env::var_os("OCF_ROOT").filter(|root| !root.is_empty() && places.ocf_root != *root) {
            places.ocf_root = root.into();
            places.ocf_path.insert(0, places.ocf_root.join("resource.d"));
        }
        places
    })
}

/// Why there is no meta-data of an agent.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum MetadataError {
    /// The agent is not there, or failed.
    #[error("{0}: got no meta-data, does this RA exist?")]
    Missing(AgentName),
    /// The agent did not answer in time.
    #[error("{0}: the agent gave no meta-data within {1} s")]
    Timeout(AgentName, u64),
    /// The agent's answer cannot be read.
    #[error("{0}: {1}")]
    Broken(AgentName, String),
}

/// The meta-data of an agent. Waits as long as an agent may take for that.
pub fn metadata(places: &Places, agent: &AgentName) -> Result<String, MetadataError> {
    let (start, missing) = (Instant::now(), || MetadataError::Missing(agent.clone()));
    // The service manager answers for every name, so check that the unit exists.
    if agent.standard == Standard::Systemd && !places.has_unit(&agent.type_name) {
        return Err(missing());
    }
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(|_| missing())?;
    let text = runtime.block_on(async {
        match places.metadata(agent).await {
            Ok(text) => Some(text),
            Err(_) if agent.standard == Standard::Stonith && !matches!(places.find(agent), Found::Program(_)) => {
                plugin(places, &agent.type_name).await
            }
            Err(_) => None,
        }
    });
    text.ok_or_else(|| {
        let silent = start.elapsed() >= places.metadata_timeout;
        if silent { MetadataError::Timeout(agent.clone(), places.metadata_timeout.as_secs()) } else { missing() }
    })
}

/// Older fence plugins are asked through their own tool, because that also finds them in other directories.
async fn plugin(places: &Places, name: &str) -> Option<String> {
    let mut tool = tokio::process::Command::new(places.fence_dir.join("stonith"));
    let running = tool.args(["-m", "-t", name]).stdin(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true).output();
    let output = tokio::time::timeout(places.metadata_timeout, running).await.ok()?.ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let said = Element::parse(text.get(text.find("<resource-agent")?..)?).ok()?;
    Some(templates::plugin_metadata(name, &said))
}
