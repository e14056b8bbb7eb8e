//! Level `ra` [SH-14].

use super::error::{Error, Result};
use super::session::Session;
use agents::standard::AgentName;
use harness_shell::resource_agents;

pub(super) fn classes(_session: &mut Session, _arguments: &[String]) -> Result {
    print!("{}", resource_agents::classes(&harness_client::resource_agents::places()));
    Ok(())
}

pub(super) fn list(_session: &mut Session, arguments: &[String]) -> Result {
    let places = harness_client::resource_agents::places();
    let text = resource_agents::list(&places, &arguments[0], arguments.get(1).map(String::as_str));
    print!("{}", text.map_err(Error::general)?);
    Ok(())
}

pub(super) fn providers(_session: &mut Session, arguments: &[String]) -> Result {
    if let Some(class) = arguments.get(1).filter(|class| *class != "ocf") {
        return Err(Error::General(format!("no providers for class {class}")));
    }
    print!("{}", resource_agents::providers(&harness_client::resource_agents::places(), &arguments[0], "ocf"));
    Ok(())
}

/// `info [CLASS:[PROVIDER:]]AGENT`, or the old form `info AGENT CLASS [PROVIDER]`.
pub(super) fn info(_session: &mut Session, arguments: &[String]) -> Result {
    let places = harness_client::resource_agents::places();
    let agent = match arguments {
        [name, class, rest @ ..] => AgentName::new(class, rest.first().map(String::as_str), name),
        _ => resource_agents::resolve(&places, &arguments[0]),
    };
    println!("{}", resource_agents::describe(&places, &agent).map_err(Error::general)?.trim_end_matches('\n'));
    Ok(())
}
