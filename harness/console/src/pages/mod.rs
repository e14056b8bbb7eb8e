//! The pages. Each renders state as HTML, and escapes every name that comes from the cluster [HC-10.2].

mod banner;
mod change;
mod constraints;
mod done;
mod history;
mod lanes;
mod login;
mod moment;
mod node;
mod options;
pub(super) mod parts;
mod picture;
mod playground;
mod rehearsal;
mod resource;
mod search;
mod setup;
mod status;
mod task;
mod transition;

use super::auth::{Admitted, Authenticator, Refusal};
use super::exchange::{HttpRequest, Reply, own_address};
use super::journal::{Excerpt, Journal};
use super::snapshot::Snapshot;
use super::source::Source;
use super::texts::{self, t};
use super::undo::UndoLog;
use super::watch::{View, Watch};
use super::{Button, locked};
use agents::process::Places;
use cib_core::acl::Acl;
use harness_client::playground::Controls;
use harness_drive::certificates::Summary;
use harness_drive::users::groups_of;
use maud::{DOCTYPE, Html, html};
use std::sync::{Arc, Mutex};
use std::time::{Instant, SystemTime};

const STYLE: &str = include_str!("console.css");
const SCRIPT: &str = include_str!("console.js");

/// The state that all requests share.
pub(super) struct Site {
    guard: Authenticator,
    watch: Watch,
    journal: Arc<Journal>,
    /// Where the agents are.
    places: Places,
    records: UndoLog,
    rehearsal: Arc<Mutex<rehearsal::State>>,
    buttons: Vec<Button>,
    /// The result and time of the last button press.
    pressed: Mutex<Option<(Result<String, String>, Instant)>>,
    playground: Option<playground::Playground>,
    /// The certificate of the console that expires first.
    pub(super) certificate: Mutex<Option<Summary>>,
}

/// The context of an authenticated request.
struct Context<'a> {
    site: &'a Site,
    view: View,
    asked: &'a HttpRequest,
    /// The name of a person who has logged in.
    who: Option<&'a str>,
    /// Whether that person has write access.
    may_change: bool,
}

/// A page without the common layout.
struct Page {
    title: Html,
    /// The URL of the menu's entry that it belongs to.
    menu: &'static str,
    /// Whether it refreshes itself. Pages with forms do not.
    live: bool,
    content: Html,
}

const MENU: [(&str, &str); 8] = [
    ("/", "status"),
    ("/picture", "picture"),
    ("/history", "history"),
    ("/constraints", "constraints"),
    ("/rehearsal", "rehearsal"),
    ("/set-up", "set-up"),
    ("/options", "options"),
    ("/changes", "changes"),
];

impl Site {
    pub(super) fn new(
        guard: Authenticator,
        source: Arc<dyn Source>,
        buttons: Vec<Button>,
        controls: Option<Controls>,
    ) -> Site {
        let journal = Arc::<Journal>::default();
        // Prefetches the longest period that the history page has a button for.
        let (ahead, asked) = (journal.clone(), source.clone());
        let fetch_ahead = move |snapshot: &Snapshot| {
            ahead.fetch(parts::milliseconds(SystemTime::now()) - parts::MONTH - parts::DAY, &*asked, Some(snapshot));
        };
        Site {
            guard,
            watch: Watch::begin(source, fetch_ahead),
            journal,
            places: controls.as_ref().and_then(Controls::agents).unwrap_or_default(),
            records: UndoLog::default(),
            rehearsal: Arc::default(),
            buttons,
            pressed: Mutex::default(),
            playground: controls.map(playground::Playground::new),
            certificate: Mutex::default(),
        }
    }

    /// Handles a request.
    pub(super) fn answer(&self, asked: &HttpRequest) -> Reply {
        texts::set_language(&asked.languages);
        if asked.changes && asked.path == "/login" && self.guard.has_passwords() {
            let next = own_address(asked.value("next").unwrap_or("/"));
            return match self.guard.login(asked) {
                Ok(cookie) => Reply { cookie: Some(cookie), ..Reply::to(next) },
                Err(refusal) => Reply { status: refusal.status(), ..Reply::page(login::page(Some(refusal), next)) },
            };
        }
        match self.guard.admits(asked) {
            Err(Refusal::Token) if self.guard.has_passwords() && !asked.changes => match asked.path.as_str() {
                "/console.css" => Reply::of("text/css; charset=utf-8", STYLE),
                _ => Reply { status: 403, ..Reply::page(login::page(None, &asked.address())) },
            },
            Err(refusal) => refuse(refusal.status(), refusal.key()),
            // A meta refresh, not an HTTP redirect: a browser that came from another site would omit the cookie from
            // that.
            Ok(Admitted::WithToken) if !asked.changes => {
                Reply { cookie: Some(self.guard.token_cookie()), ..Reply::page(token_redirect(&asked.address())) }
            }
            Ok(Admitted::WithToken) => refuse(403, Refusal::Token.key()),
            Ok(Admitted::WithCookie(who)) => self.admitted(asked, who.as_deref()),
        }
    }

    fn admitted(&self, asked: &HttpRequest, who: Option<&str>) -> Reply {
        match (asked.changes, asked.path.as_str()) {
            (false, "/console.css") => return Reply::of("text/css; charset=utf-8", STYLE),
            (false, "/console.js") => return Reply::of("text/javascript; charset=utf-8", SCRIPT),
            (true, "/logout") => return Reply { cookie: Some(self.guard.logout(asked)), ..Reply::to("/") },
            _ => {}
        }
        // A preview must include the change that has just been made.
        let fresh = matches!(asked.path.as_str(), "/change" | "/preview" | "/task");
        let visit =
            Context { site: self, view: self.watch.view(fresh), asked, who, may_change: self.guard.may_change(who) };
        match (asked.changes, asked.path.as_str()) {
            _ if !visit.may_see_all() => refuse(403, "refused-partly"),
            // A new resource may be missing from the cached snapshot.
            (false, _) => visit.reply(visit.page().or_else(|| visit.afresh().filter(Context::may_see_all)?.page())),
            // These change nothing. They are posted, because a browser would remember an address with a password in it.
            (true, "/preview" | "/task") => visit.reply(change::page(&visit)),
            (true, "/check") => task::check(&visit),
            _ if !visit.may_change => refuse(403, "read-only"),
            (true, "/change") => change::make(&visit),
            (true, "/rehearsal") => rehearsal::start(&visit),
            (true, "/play") => playground::play(&visit),
            (true, "/button") => {
                let button = asked.value("number").and_then(|number| self.buttons.get(number.parse::<usize>().ok()?));
                let Some(button) = button else { return visit.reply(None) };
                let said = (button.act)();
                *locked(&self.pressed) = Some((said, Instant::now()));
                Reply::to("/")
            }
            _ => visit.reply(None),
        }
    }
}

fn refuse(status: u16, key: &str) -> Reply {
    Reply::text(status, format!("{}\n", texts::find(key).unwrap_or(key)))
}

impl Context<'_> {
    fn snapshot(&self) -> Option<&Snapshot> {
        self.view.snapshot.as_deref()
    }

    /// The same request with a fresh snapshot, if it is about a resource.
    fn afresh(&self) -> Option<Self> {
        (self.asked.path == "/resource").then(|| Context { view: self.site.watch.view(true), ..*self })
    }

    /// A query or form parameter; empty if it is missing.
    fn word(&self, name: &str) -> &str {
        self.asked.value(name).unwrap_or_default()
    }

    /// Whether pages have buttons that lead to changes.
    fn has_buttons(&self) -> bool {
        self.may_change && self.site.watch.source.past().is_none()
    }

    /// The name of the visitor, if that is an account of this machine.
    fn account(&self) -> Option<&str> {
        self.who.filter(|name| self.site.guard.is_account(name))
    }

    /// The cluster's access rules for the visitor, if there are any.
    fn rules(&self) -> Option<Acl> {
        let name = self.account()?;
        Acl::for_user(&self.snapshot()?.cib, Some(name), &groups_of(name))
    }

    /// All users share one snapshot, so a user whose ACLs hide any of it must be refused.
    fn may_see_all(&self) -> bool {
        let (Some(rules), Some(snapshot)) = (self.rules(), self.snapshot()) else { return true };
        let sees_all = || {
            let seen = rules.filter(&snapshot.cib).map(|seen| seen.write());
            (seen == Some(snapshot.cib.write())).to_string()
        };
        let name = self.who.unwrap_or_default();
        snapshot.answer(format!("sees all {name} {:?}", groups_of(name)), sees_all) == "true"
    }

    /// How far the history goes, in milliseconds since 1970.
    fn now(&self) -> i64 {
        self.site.watch.source.past().map_or_else(|| parts::milliseconds(SystemTime::now()), |(_, end)| end)
    }

    /// The journals from a time on.
    fn journal(&self, from: i64) -> Excerpt {
        self.site.journal.since(from, &*self.site.watch.source, self.snapshot())
    }

    /// The CSRF token that every form has to send.
    fn key(&self) -> Html {
        html! { input type="hidden" name="key" value=(self.site.guard.form_key()); }
    }

    fn page(&self) -> Option<Page> {
        let page: fn(&Context<'_>, &Snapshot) -> Option<Page> = match self.asked.path.as_str() {
            "/" => |visit, snapshot| Some(status::page(visit, snapshot)),
            "/resource" => resource::page,
            "/node" => node::page,
            "/picture" => |visit, snapshot| Some(picture::page(visit, &snapshot.state)),
            "/history" => |visit, snapshot| Some(history::page(visit, snapshot)),
            "/moment" => moment::page,
            "/transition" => |visit, _| transition::page(visit),
            "/constraints" => |visit, snapshot| Some(constraints::page(visit, &snapshot.state)),
            "/rehearsal" => |visit, _| rehearsal::page(visit),
            "/set-up" => setup::page,
            "/options" => |visit, snapshot| Some(options::page(visit, &snapshot.state)),
            "/task" => task::page,
            "/changes" => |visit, _| Some(done::list(visit)),
            "/change" => |visit, _| change::page(visit),
            "/done" => done::page,
            _ => return None,
        };
        let Some(snapshot) = self.snapshot() else {
            let content = html! { h1 { (t!("waiting")) } (playground::panel(self)) };
            return Some(Page { title: t!("status"), menu: "/", live: true, content });
        };
        page(self, snapshot)
    }

    fn reply(&self, page: Option<Page>) -> Reply {
        let status = if page.is_some() { 200 } else { 404 };
        Reply { status, ..Reply::page(self.whole(page.unwrap_or_else(nothing))) }
    }

    /// Wraps a page in the common layout.
    fn whole(&self, page: Page) -> Html {
        let cluster = self.snapshot().map_or("", |snapshot| snapshot.state.cluster.as_str());
        let name = if cluster.is_empty() { "Metronome" } else { cluster };
        let certificate = locked(&self.site.certificate).clone();
        let ending = certificate.filter(|summary| summary.warning(jiff::Timestamp::now()).is_some());
        let body = html! {
            body data-live[page.live] data-silent=(t!("silent", time = "#")) data-ended=(t!("ended")) {
                header {
                    a.skip href="#main" { (t!("skip")) }
                    nav aria-label=(t!("pages")) {
                        strong.brand { (name) }
                        @for (address, key) in MENU {
                            a href=(address) aria-current=[(address == page.menu).then_some("page")] { (t!(key)) }
                        }
                    }
                    @if let Some(summary) = ending {
                        @let key =
                            if summary.end < jiff::Timestamp::now() { "certificate-ended" } else { "certificate-ends" };
                        p.warning #certificate { (t!(key, name = summary.name, day = summary.last_day().to_string())) }
                    }
                    (parts::view_line(&self.view))
                }
                main #main { (page.content) }
                footer {
                    p { (t!("times-in", zone = html! { span #zone { (parts::zone()) } })) }
                    @if let Some(who) = self.who {
                        form method="post" action="/logout" {
                            (self.key())
                            (t!(if self.may_change { "logged-in" } else { "logged-in-to-read" }, name = who))
                            " " button { (t!("log-out")) }
                        }
                    }
                }
            }
        };
        document(&html! { (page.title) " – " (name) }, &html! { script src="/console.js" defer {} }, &body)
    }
}

/// A whole document. `head` is what only this one has there.
fn document(title: &Html, head: &Html, body: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang=(texts::language()) {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) }
                link rel="stylesheet" href="/console.css";
                (head)
            }
            (body)
        }
    }
}

/// The page for a URL with the token, which forwards to the same URL without it.
fn token_redirect(address: &str) -> Html {
    let head = html! { meta http-equiv="refresh" content={ "0; url=" (address) }; };
    document(&html! { "Metronome" }, &head, &html! { body { main { p { a href=(address) { (t!("to-console")) } } } } })
}

fn nothing() -> Page {
    let content = html! { h1 { (t!("no-page")) } p { a href="/" { (t!("to-status")) } } };
    Page { title: t!("no-page"), menu: "", live: false, content }
}

#[cfg(test)]
mod tests;
