//! Ways to a new service: the usual set-ups, and any agent.

use super::parts::{Mark, address};
use super::{Context, Page, task};
use crate::setups;
use crate::snapshot::Snapshot;
use crate::tasks::installed;
use crate::texts::t;
use maud::html;

/// The list of them, or the form of one.
pub(super) fn page(visit: &Context<'_>, snapshot: &Snapshot) -> Option<Page> {
    if let Some(name) = visit.asked.value("name") {
        return Some(task::form(visit, &setups::find(name)?.form(), &[("setup", name)], &[]));
    }
    let agent = visit.word("agent");
    let agents = snapshot.answer("agents".to_owned(), || installed(&visit.site.places).join("\n"));
    let content = html! {
        h1 { (t!("set-up-title")) }
        p.note { (t!("set-up-about")) }
        section {
            h2.large { label for="agent" { (t!("any-agent")) } }
            p #agent-help { (t!("any-agent-about")) }
            @if !agent.is_empty() { p role="alert" { (Mark::Bad.with(t!("wrong-agent", value = agent))) } }
            form.filter method="get" action="/task" {
                input type="hidden" name="task" value="create";
                input #agent name="agent" value=(agent) list="agents" size="36"
                    placeholder="ocf:heartbeat:IPaddr2" required
                    aria-describedby="agent-help" spellcheck="false" autocapitalize="off";
                datalist #agents { @for agent in agents.lines() { option value=(agent) {} } }
                button { (t!("to-parameters")) }
            }
        }
        @for setup in setups::ALL {
            section {
                h2.large {
                    a href=(address("/set-up", &[("name", setup.name)])) { (t!(&format!("setup.{}", setup.name))) }
                }
                p { (t!(&format!("setup.{}.about", setup.name))) }
            }
        }
    };
    Some(Page { title: t!("set-up"), menu: "/set-up", live: false, content })
}
