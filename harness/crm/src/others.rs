//! The commands that every level has, and small levels [SH-14, SH-15, SH-16.3].

use agents::standard::AgentName;
use cib_core::crmsh::Keyword;

use super::error::{Error, Result, fail};
use super::levels::level;
use super::session::Session;
use super::{configure, verbs};
use harness_shell::resource_agents;

/// Answers a command of crmsh that does not exist here. `instead` names another way.
pub(super) fn absent(instead: &str) -> Result {
    fail(format!("not part of this program: {instead}"))
}

/// Commands of crmsh that do not exist here: level, names, and another way.
const ELSEWHERE: &[(&str, &[&str], &str)] = &[
    (
        "cluster",
        &["rename"],
        "run `crm configure property cluster-name=NEW`, stop all nodes, and change cluster_name in corosync.conf",
    ),
    ("cluster", &["geo_init", "geo_join", "geo_init_arbitrator"], "set up `booth` with its own tools"),
    ("cluster", &["crash_test"], "`crm cluster test-fencing` tests a node, `metronome rehearse` all failures"),
    ("options", &["colorscheme"], "it prints no colours, so leave this command out"),
    (
        "script",
        &["show", "verify", "run", "json"],
        "a text for `crm configure load update` does what such a script configures",
    ),
    (
        "template",
        &["new", "load", "edit", "delete", "show", "apply"],
        "`crm configure rsc_template` makes what several resources have in common, `crm configure load update` reads a \
         text",
    ),
];

/// The answer for a word that is a command in crmsh and does not exist here.
pub(super) fn elsewhere(level: &str, word: &str) -> Option<String> {
    let found = ELSEWHERE.iter().find(|(own, names, _)| *own == level && names.contains(&word))?;
    Some(format!("not part of this program: {}", found.2))
}

pub(super) fn test_resources(_session: &mut Session, _arguments: &[String]) -> Result {
    absent(
        "`crm configure validate-all RESOURCE` lets an agent check its parameters, `crm maintenance action` runs its \
         actions",
    )
}

/// Prints an empty list.
pub(super) fn nothing(_session: &mut Session, _arguments: &[String]) -> Result {
    Ok(())
}

pub(super) fn up(session: &mut Session, _arguments: &[String]) -> Result {
    let depth = session.levels.len().saturating_sub(1);
    session.leave_to(depth)
}

pub(super) fn quit(session: &mut Session, _arguments: &[String]) -> Result {
    session.end();
    session.leave_to(0)
}

pub(super) fn cd(session: &mut Session, arguments: &[String]) -> Result {
    let path = arguments.first().map_or("..", String::as_str);
    let mut result = Ok(());
    for part in path.split('/') {
        let step = match part {
            "" | "." => continue,
            ".." => up(session, &[]),
            name => {
                let here = level(session.levels.last().copied().unwrap_or_default());
                let place = if here.name.is_empty() { "root" } else { here.name };
                let found = here.levels.iter().find(|known| **known == name);
                session.enter(found.ok_or_else(|| format!("{path} not found in {place}"))?)
            }
        };
        result = session.report(step).and(result);
    }
    result
}

/// Prints the names of commands and levels in three columns, filled from top to bottom.
pub(super) fn ls(session: &mut Session, _arguments: &[String]) -> Result {
    let here = level(session.levels.last().copied().unwrap_or_default());
    let mut names: Vec<&str> = here.commands().map(|command| command.name).chain(here.levels.iter().copied()).collect();
    // crmsh knows the first one without listing it. The others exist only in its older releases.
    let unlisted = [("configure", "acl_group"), ("configure", "meta"), ("node", "status")];
    names.retain(|name| !unlisted.contains(&(here.name, *name)));
    names.sort();
    if !here.name.is_empty() {
        names.insert(0, "..");
    }
    let width = names.iter().map(|name| name.len()).max().unwrap_or(0).max(16) + 2;
    let rows = (names.len() / 3).max(1);
    for row in 0..rows {
        let line: Vec<String> = names.iter().skip(row).step_by(rows).map(|name| format!("{name:width$} ")).collect();
        println!("{}", line.concat());
    }
    Ok(())
}

/// `verify [scores]`.
pub(super) fn verify(session: &mut Session, arguments: &[String]) -> Result {
    let shown =
        if arguments.iter().any(|word| word == "scores") { super::status::scores(session, &[]) } else { Ok(()) };
    let shown = session.report(shown);
    session.open_copy()?;
    configure::verify(session, &[]).and(shown)
}

pub(super) fn ra_classes(_session: &mut Session, _arguments: &[String]) -> Result {
    print!("{}", resource_agents::classes(&harness_client::resource_agents::places()));
    Ok(())
}

pub(super) fn ra_list(_session: &mut Session, arguments: &[String]) -> Result {
    let places = harness_client::resource_agents::places();
    let text = resource_agents::list(&places, &arguments[0], arguments.get(1).map(String::as_str));
    print!("{}", text.map_err(Error::general)?);
    Ok(())
}

pub(super) fn ra_providers(_session: &mut Session, arguments: &[String]) -> Result {
    if let Some(class) = arguments.get(1).filter(|class| *class != "ocf") {
        return Err(Error::General(format!("no providers for class {class}")));
    }
    print!("{}", resource_agents::providers(&harness_client::resource_agents::places(), &arguments[0], "ocf"));
    Ok(())
}

/// `info [CLASS:[PROVIDER:]]AGENT`, or the old form `info AGENT CLASS [PROVIDER]`.
pub(super) fn ra_info(_session: &mut Session, arguments: &[String]) -> Result {
    let places = harness_client::resource_agents::places();
    let agent = match arguments {
        [name, class, rest @ ..] => AgentName::new(class, rest.first().map(String::as_str), name),
        _ => resource_agents::resolve(&places, &arguments[0]),
    };
    println!("{}", resource_agents::describe(&places, &agent).map_err(Error::general)?.trim_end_matches('\n'));
    Ok(())
}

pub(super) fn maintenance_on(session: &mut Session, arguments: &[String]) -> Result {
    set_maintenance(session, arguments, "true")
}

pub(super) fn maintenance_off(session: &mut Session, arguments: &[String]) -> Result {
    set_maintenance(session, arguments, "false")
}

fn set_maintenance(session: &mut Session, arguments: &[String], value: &str) -> Result {
    if let Some(resource) = arguments.first() {
        let words = [resource, "set", "maintenance", value].map(str::to_owned);
        return verbs::run(session, "resource", "meta", &words);
    }
    session.open_copy()?;
    session.change_copy(|copy| copy.execute_words(&["property".to_owned(), format!("maintenance-mode={value}")]))?;
    session.write_copy()
}

/// The first of `NAME-1`, `NAME-2`, … that is not used yet.
fn numbered(session: &mut Session, name: &str) -> String {
    let copy = session.copy();
    (1..).map(|n| format!("{name}-{n}")).find(|id| copy.find(id).is_none()).unwrap_or_default()
}

pub(super) fn assist_template(session: &mut Session, arguments: &[String]) -> Result {
    let copy = session.copy();
    let mut primitives = Vec::new();
    for id in arguments {
        match copy.find(id) {
            Some(object) if object.keyword == Keyword::Primitive => primitives.push(object),
            _ => return fail(format!("Primitive not found: {id}")),
        }
    }
    let Some(first) = primitives.first() else { return fail("Expected primitive") };
    let doc = copy.document();
    let agent_of = |node| ["class", "provider", "type"].map(|name| doc.attr(node, name));
    if primitives.iter().any(|it| doc.attr(it.node, "template").is_some() || agent_of(it.node) != agent_of(first.node))
    {
        return fail("the primitives must have the same agent, and no template yet");
    }
    let attr = |name: &str| doc.attr(first.node, name).unwrap_or_default().to_owned();
    let (class, provider, kind) = (attr("class"), attr("provider"), attr("type"));
    let id = numbered(session, &format!("template-{}", kind.to_lowercase()));
    let agent = [class, provider, kind].into_iter().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(":");
    session.change_copy(|copy| {
        let made = copy.execute_words(&["rsc_template".to_owned(), id.clone(), agent]);
        copy.with_document(|doc| {
            for object in &primitives {
                for name in ["class", "provider", "type"] {
                    doc.remove_attr(object.node, name);
                }
                doc.set_attr(object.node, "template", &id);
            }
        });
        made
    })?;
    session.inform_with_path(&format!("Template created: {id}"));
    Ok(())
}

pub(super) fn weak_bond(session: &mut Session, arguments: &[String]) -> Result {
    if arguments.len() < 2 {
        return fail("Need at least two arguments");
    }
    if let Some(missing) = arguments.iter().find(|id| session.copy().find_resource(id).is_none()) {
        return fail(format!("Object not found: {missing}"));
    }
    let constraint = numbered(session, "place-constraint");
    let dummy = numbered(session, "place-dummy");
    println!("Create weak bond / independent colocation");
    println!("The following elements will be created:");
    println!("   * Colocation constraint, ID: {constraint}");
    println!("   * Dummy resource, ID: {dummy}");
    let words = |text: String| text.split(' ').map(str::to_owned).collect::<Vec<_>>();
    session.change_copy(|copy| {
        copy.execute_words(&words(format!("primitive {dummy} ocf:heartbeat:Dummy")))
            && copy.execute_words(&words(format!("colocation {constraint} inf: ( {} ) {dummy}", arguments.join(" "))))
    })
}
