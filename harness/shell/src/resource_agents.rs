//! Resource agents: classes, lists, meta-data [RA-9.3].

use agents::process::{Found, Listing, Places};
use agents::standard::{AgentName, Metadata, Standard, info};
use harness_client::resource_agents::{MetadataError, metadata, places};
use std::collections::BTreeSet;
use std::process::ExitCode;

/// Why agents cannot be listed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum ListError {
    #[error("ra.list: class {class} does not exist")]
    UnknownClass { class: String },
    #[error("ra.list: there is no provider {provider} for class {class}")]
    UnknownProvider { provider: String, class: String },
}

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
        ["list", class, rest @ ..] if rest.len() <= 1 => {
            list(&places, class, rest.first().copied()).map_err(|error| error.to_string())
        }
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

/// The names of the standards. `ocf` is followed by its providers, and is left out if there are none.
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
        let providers = sorted(listing.providers());
        if !providers.is_empty() {
            text.push_str(&format!("ocf / {}\n", providers.join(" ")));
        }
    }
    text
}

/// The providers that have an agent of this type, as one line.
pub fn providers(places: &Places, type_name: &str, class: &str) -> String {
    if class != "ocf" {
        return "\n".to_owned();
    }
    let providers = sorted(Listing::new(places).providers_of(type_name));
    providers.join(" ") + "\n"
}

/// The agents of a class or provider, in columns.
pub fn list(places: &Places, class: &str, provider: Option<&str>) -> Result<String, ListError> {
    let listing = Listing::new(places);
    if !listing.standards().contains(&class) {
        return Err(ListError::UnknownClass { class: class.to_owned() });
    }
    if let Some(provider) = provider
        && !(class == "ocf" && listing.providers().iter().any(|p| p == provider))
    {
        return Err(ListError::UnknownProvider { provider: provider.to_owned(), class: class.to_owned() });
    }
    let names = sorted(listing.agents(&Standard::parse(class), provider));
    Ok(info::columns(&names, screen_width()))
}

/// All OCF agents by provider, and the fence agents. Init scripts and units are too many, and only mentioned.
fn all(places: &Places) -> String {
    let providers = sorted(Listing::new(places).providers());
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

/// Sorts names, and removes duplicates.
fn sorted(names: Vec<String>) -> Vec<String> {
    BTreeSet::from_iter(names).into_iter().collect()
}

fn screen_width() -> usize {
    std::env::var("COLUMNS").ok().and_then(|c| c.parse().ok()).filter(|w| *w > 0).unwrap_or(80)
}

/// Completes the name of an agent. A type alone means an OCF agent: of the provider heartbeat if it has one or no
/// provider does, else of pacemaker, else of the first provider.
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

/// The description of an agent and its parameters.
pub fn describe(places: &Places, agent: &AgentName) -> Result<String, MetadataError> {
    // The names of Pacemaker's daemons stand for the options that they read [SH-14].
    let (text, shown) = match (metadata(places, agent), crate::daemons::metadata(&agent.type_name)) {
        (Err(_), Some(options)) => (options, AgentName::new("cluster", None, &agent.type_name)),
        (text, _) => (text?, agent.clone()),
    };
    let metadata = Metadata::parse(&text).map_err(|error| MetadataError::Broken(agent.clone(), error.to_string()))?;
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
        assert_eq!(list(&places, "foo", None).unwrap_err().to_string(), "ra.list: class foo does not exist");
        assert_eq!(
            list(&places, "ocf", Some("x")).unwrap_err().to_string(),
            "ra.list: there is no provider x for class ocf"
        );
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
