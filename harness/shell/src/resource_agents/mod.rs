//! Resource agents: classes, lists, meta-data [RA-9.3].

mod system;

use agents::process::{Found, Listing, Places};
use agents::standard::document::Element;
use agents::standard::{AgentName, Metadata, Standard, info, templates};
use std::process::{ExitCode, Stdio};
use std::time::Instant;

#[doc(hidden)]
pub use system::SystemAgents;

const USAGE: &str = "Usage: ra [list]      all agents of this machine
       ra classes
       ra list CLASS [PROVIDER]
       ra providers TYPE [CLASS]
       ra info [CLASS:[PROVIDER:]]TYPE
";

/// `ra`: list and describe resource agents.
pub fn ra(args: &[String]) -> ExitCode {
    let args: Vec<&str> = args.iter().map(String::as_str).collect();
    let places = places();
    let result = match args.as_slice() {
        [] | ["list"] => Ok(all(&places)),
        [.., "--help" | "-h"] | ["help"] => Ok(USAGE.to_owned()),
        ["classes"] => Ok(classes(&places)),
        ["list", class, rest @ ..] if rest.len() <= 1 => list(&places, class, rest.first().copied()),
        ["providers", type_name, rest @ ..] if rest.len() <= 1 => {
            let class = rest.first().copied().unwrap_or("ocf");
            Ok(providers(&places, type_name, class))
        }
        ["info" | "meta", name] => describe(&places, &resolve(&places, name)).map_err(|error| error.to_string()),
        ["info" | "meta", name, class, rest @ ..] if rest.len() <= 1 => {
            describe(&places, &AgentName::new(class, rest.first().copied(), name)).map_err(|error| error.to_string())
        }
        _ => {
            eprint!("{USAGE}");
            return ExitCode::from(2);
        }
    };
    match result {
        Ok(text) => {
            print!("{text}");
            ExitCode::SUCCESS
        }
        Err(text) => {
            eprintln!("ERROR: {text}");
            ExitCode::FAILURE
        }
    }
}

/// Where the agents are that the node here runs. Those below `$OCF_ROOT` come first.
#[doc(hidden)]
pub fn places() -> Places {
    crate::playground::inside::agents().unwrap_or_else(|| {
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
#[doc(hidden)]
pub enum Lacking {
    /// It is not there, or failed.
    #[error("{0}: got no meta-data, does this RA exist?")]
    Missing(AgentName),
    /// It did not answer in time.
    #[error("{0}: the agent gave no meta-data within {1} s")]
    Silent(AgentName, u64),
    /// Its answer cannot be read.
    #[error("{0}: {1}")]
    Broken(AgentName, String),
}

/// The meta-data of an agent. Waits as long as an agent may take for that.
#[doc(hidden)]
pub fn metadata(places: &Places, agent: &AgentName) -> Result<String, Lacking> {
    let (start, missing) = (Instant::now(), || Lacking::Missing(agent.clone()));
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
        if silent { Lacking::Silent(agent.clone(), places.metadata_timeout.as_secs()) } else { missing() }
    })
}

/// Older fence plugins are asked through their own tool, because that also finds them in other folders.
async fn plugin(places: &Places, name: &str) -> Option<String> {
    let mut tool = tokio::process::Command::new(places.fence_dir.join("stonith"));
    let running = tool.args(["-m", "-t", name]).stdin(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true).output();
    let output = tokio::time::timeout(places.metadata_timeout, running).await.ok()?.ok()?;
    let text = String::from_utf8_lossy(&output.stdout);
    let said = Element::parse(text.get(text.find("<resource-agent")?..)?).ok()?;
    Some(templates::plugin_metadata(name, &said))
}

/// The names of the standards. `ocf` is followed by its providers, and is left out if there are none.
#[doc(hidden)]
pub fn classes(places: &Places) -> String {
    let listing = Listing::new(places);
    let mut standards = listing.standards();
    standards.sort();
    let mut text = String::new();
    for standard in standards {
        if standard != "ocf" {
            text.push_str(&format!("{standard}\n"));
            continue;
        }
        let mut providers = listing.providers();
        providers.sort();
        providers.dedup();
        if !providers.is_empty() {
            text.push_str(&format!("ocf / {}\n", providers.join(" ")));
        }
    }
    text
}

#[doc(hidden)]
pub fn providers(places: &Places, type_name: &str, class: &str) -> String {
    if class != "ocf" {
        return "\n".to_owned();
    }
    let mut providers = Listing::new(places).providers_of(type_name);
    providers.sort();
    providers.dedup();
    providers.join(" ") + "\n"
}

#[doc(hidden)]
pub fn list(places: &Places, class: &str, provider: Option<&str>) -> Result<String, String> {
    let listing = Listing::new(places);
    if !listing.standards().contains(&class) {
        return Err(format!("ra.list: class {class} does not exist"));
    }
    if let Some(provider) = provider
        && !(class == "ocf" && listing.providers().iter().any(|p| p == provider))
    {
        return Err(format!("ra.list: there is no provider {provider} for class {class}"));
    }
    let mut names = listing.agents(&Standard::parse(class), provider);
    names.sort();
    names.dedup();
    Ok(info::columns(&names, screen_width()))
}

/// All OCF agents by provider, and the fence agents. Init scripts and units are too many, and only mentioned.
fn all(places: &Places) -> String {
    let mut providers = Listing::new(places).providers();
    providers.sort();
    providers.dedup();
    let mut text = String::new();
    for (class, provider) in
        providers.iter().map(|provider| ("ocf", Some(provider.as_str()))).chain([("stonith", None)])
    {
        let title = provider.map_or("stonith (fence agents)".to_owned(), |provider| format!("ocf:{provider}"));
        let names = list(places, class, provider).ok().filter(|names| !names.trim().is_empty());
        text += &format!("{title}\n{}\n\n", names.as_deref().unwrap_or("none is installed").trim_end());
    }
    text + "'metronome ra info NAME' describes an agent. 'metronome ra list systemd' and 'list lsb' show the \
        services.\n"
}

fn screen_width() -> usize {
    std::env::var("COLUMNS").ok().and_then(|c| c.parse().ok()).filter(|w| *w > 0).unwrap_or(80)
}

/// Completes the name of an agent. A type alone means an OCF agent: of the provider heartbeat if it has one or no
/// provider does, else of pacemaker, else of the first provider.
#[doc(hidden)]
pub fn resolve(places: &Places, name: &str) -> AgentName {
    match name.split(':').collect::<Vec<_>>().as_slice() {
        [type_name] => {
            let has = |provider: &str| matches!(places.find(&AgentName::ocf(provider, type_name)), Found::Program(_));
            let others = Listing::new(places).providers_of(type_name);
            let provider = match others.first() {
                _ if has("heartbeat") => "heartbeat",
                _ if has("pacemaker") => "pacemaker",
                Some(first) => first,
                None => "heartbeat",
            };
            AgentName::ocf(provider, type_name)
        }
        ["ocf", type_name] => resolve(places, type_name),
        _ => AgentName::parse(name).unwrap_or_else(|_| AgentName::ocf("heartbeat", name)),
    }
}

#[doc(hidden)]
pub fn describe(places: &Places, agent: &AgentName) -> Result<String, Lacking> {
    // The names of Pacemaker's daemons stand for the options that they read [SH-14].
    let (text, shown) = match (metadata(places, agent), crate::daemons::metadata(&agent.type_name)) {
        (Err(_), Some(options)) => (options, AgentName::new("cluster", None, &agent.type_name)),
        (text, _) => (text?, agent.clone()),
    };
    let metadata = Metadata::parse(&text).map_err(|error| Lacking::Broken(agent.clone(), error.to_string()))?;
    Ok(info::info(&shown, &metadata))
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::fs;
    use std::os::unix::fs::PermissionsExt;

    fn places(dir: &std::path::Path) -> Places {
        let text = "#!/bin/sh\n[ \"$1\" = meta-data ] || exit 3\n\
            cat <<X\n<resource-agent name='Thing'><shortdesc>A thing</shortdesc><parameters/><actions><action \
            name='start' timeout='9'/></actions></resource-agent>\n\
            X\n";
        for provider in ["one", "two"] {
            fs::create_dir_all(dir.join(provider)).unwrap();
            let file = dir.join(provider).join("Thing");
            fs::write(&file, text).unwrap();
            fs::set_permissions(&file, fs::Permissions::from_mode(0o755)).unwrap();
        }
        let none = dir.join("none");
        Places {
            ocf_path: vec![dir.to_owned()],
            init_dir: none.clone(),
            fence_dir: none.clone(),
            plugin_dir: none,
            unit_dirs: Vec::new(),
            ..Places::default()
        }
    }

    #[test]
    fn lists_and_descriptions() {
        let dir = tempfile::TempDir::new().unwrap();
        let places = places(dir.path());
        assert_eq!(classes(&places), "lsb\nocf / one two\nservice\n");
        assert_eq!(list(&places, "ocf", Some("one")).unwrap(), format!("{:<10}\n", "Thing"));
        assert_eq!(list(&places, "foo", None).unwrap_err(), "ra.list: class foo does not exist");
        assert_eq!(list(&places, "ocf", Some("x")).unwrap_err(), "ra.list: there is no provider x for class ocf");
        assert!(all(&places).starts_with("ocf:one\nThing\n\nocf:two\nThing\n\nstonith (fence agents)\nnone"));
        assert_eq!(providers(&places, "thing", "ocf"), "one two\n");
        assert_eq!(resolve(&places, "Thing").to_string(), "ocf:one:Thing");
        assert_eq!(resolve(&places, "Nope").to_string(), "ocf:heartbeat:Nope");
        let text = describe(&places, &resolve(&places, "Thing")).unwrap();
        let expected =
            "A thing (ocf:one:Thing)\n\nOperations' defaults (advisory minimum):\n\n    start         timeout=9\n";
        assert_eq!(text, expected);
        let missing = describe(&places, &resolve(&places, "Nope")).unwrap_err();
        assert_eq!(missing.to_string(), "ocf:heartbeat:Nope: got no meta-data, does this RA exist?");
    }
}
