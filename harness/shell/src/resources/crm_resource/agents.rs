//! Lists the agents of this machine [TR-5.6, RA-9].

use super::Call;
use crate::failure::{Failure, NO_SUCH};
use agents::process::{Listing, Places};
use agents::standard::{AgentName, Standard};
use std::future::Future;

/// Waits for an asynchronous function.
pub(super) fn wait<T>(future: impl Future<Output = T>) -> Result<T, Failure> {
    Ok(crate::runtime().map_err(|error| Failure::new(error, 71))?.block_on(future))
}

pub(super) fn list(call: &mut Call<'_>, command: &str, value: &str) -> Result<(), Failure> {
    let places = harness_client::resource_agents::places();
    let listing = Listing::new(&places);
    match command {
        "list-standards" => {
            let standards = listing.standards();
            let count = standards.len().to_string();
            names(call, ("list", &[("name", "standards"), ("count", &count)]), "item", &standards);
            some(!standards.is_empty(), "No standards found", NO_SUCH)
        }
        "list-ocf-providers" => {
            let providers = listing.providers();
            names(call, ("providers", &[("standard", "ocf")]), "provider", &providers);
            some(!providers.is_empty(), "No OCF providers found", NO_SUCH)
        }
        "list-ocf-alternatives" => {
            let providers = listing.providers_of(value);
            names(call, ("providers", &[("for", value)]), "provider", &providers);
            some(!providers.is_empty(), &format!("No OCF providers found for {value}"), NO_SUCH)
        }
        "list-agents" => {
            let (standard, provider) = value.split_once(':').map_or((value, None), |(s, p)| (s, Some(p)));
            let agents = listing.agents(&Standard::parse(standard), provider);
            let mut attributes = vec![("standard", standard)];
            attributes.extend(provider.map(|provider| ("provider", provider)));
            names(call, ("agents", &attributes), "agent", &agents);
            let of = provider.map(|provider| format!(" and provider '{provider}'")).unwrap_or_default();
            some(!agents.is_empty(), &format!("No agents found for standard '{standard}'{of}"), 1)
        }
        _ => metadata(call, &places, value),
    }
}

fn some(any: bool, text: &str, code: u8) -> Result<(), Failure> {
    if any { Ok(()) } else { Err(Failure::new(text, code)) }
}

fn names(call: &mut Call<'_>, (list, attributes): (&str, &[(&str, &str)]), item: &str, names: &[impl AsRef<str>]) {
    let list = call.output.element(list, attributes);
    for name in names.iter().map(AsRef::as_ref) {
        call.output.line(name);
        call.output.text_in(Some(list), item, &[], name);
    }
}

/// Reads an agent from the command line. Only standards that have providers name one; for others, the name may have
/// colons.
fn parse(text: &str) -> Option<AgentName> {
    let (standard, rest) = text.split_once(':')?;
    let standard = Standard::parse(standard);
    let (provider, name) = if standard.has_provider() {
        let (provider, name) = rest.split_once(':')?;
        (Some(provider), name)
    } else {
        (None, rest)
    };
    let whole = !name.is_empty() && provider.is_none_or(|provider| !provider.is_empty());
    whole.then(|| AgentName { standard, provider: provider.map(str::to_owned), type_name: name.to_owned() })
}

fn metadata(call: &mut Call<'_>, places: &Places, text: &str) -> Result<(), Failure> {
    let agent =
        parse(text).ok_or_else(|| Failure::new(format!("'{text}' is not a valid agent specification"), NO_SUCH))?;
    let document = wait(places.metadata(&agent))?.map_err(|error| {
        let text = format!("Metadata query for {text} failed: No such device or address ({error})");
        Failure::new(text, NO_SUCH)
    })?;
    call.output.line(document.trim_end_matches('\n'));
    call.output.document_in(None, "metadata", &document);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn agents_are_named_as_their_standard_has_it() {
        let shown = |text| parse(text).map(|agent| (agent.provider, agent.type_name));
        assert_eq!(shown("ocf:heartbeat:IPaddr2"), Some((Some("heartbeat".into()), "IPaddr2".into())));
        assert_eq!(shown("systemd:getty@tty1:x"), Some((None, "getty@tty1:x".into())));
        assert!(["ocf:heartbeat:", "ocf:x", "lsb:", "x"].into_iter().all(|text| parse(text).is_none()));
    }
}
