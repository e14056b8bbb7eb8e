//! A change before it is made: its commands and what it would do.

use super::parts::{self, MONTH, Mark, section};
use super::{Context, Page, task};
use crate::change::{self, Draft, Plan};
use crate::exchange::Reply;
use crate::forecast::{Forecast, Nodes, Shift, predict};
use crate::revisions;
use crate::snapshot::Snapshot;
use crate::tasks::Form;
use crate::texts::{self, t};
use crate::undo::{self, ApplyError, Description, UndoRecord};
use cib_core::quoting;
use cib_core::xml::Document;
use harness_client::history::day_and_time;
use harness_node::journal::Change;
use harness_node::journal::sentence::Sentence;
use maud::{Html, html};
use policy_core::display::report::printable;
use std::io::Write;
use std::sync::{Arc, OnceLock};
use std::time::SystemTime;

/// The maximum number of rows in a result.
const ROWS: usize = 200;

/// A requested change.
enum ChangeRequest {
    Commands(Plan),
    /// Undo an earlier change.
    Undo(Box<Earlier>),
}

/// A change that can be undone.
struct Earlier {
    what: Description,
    /// Whether it was itself an undo.
    undoes: bool,
    /// The configuration before and after it.
    configurations: (Document, Document),
    /// Resources that it has moved, as far as that is known.
    places: Vec<Shift>,
}

impl Earlier {
    /// One that was made here.
    fn made(record: &UndoRecord) -> Option<Earlier> {
        let places = record.foreseen.get().map(|foreseen| foreseen.places.clone()).unwrap_or_default();
        Some(Earlier {
            what: record.what.clone(),
            undoes: record.undoes,
            configurations: record.configurations.clone()?,
            places,
        })
    }

    /// The one that has led to a version of the CIB, from what the cluster keeps.
    fn kept(visit: &Context<'_>, version: &str) -> Option<Earlier> {
        let journal = visit.journal(visit.now() - MONTH);
        let (entries, is_it) = (journal.between(0, i64::MAX), |change: &Change| change.version == version);
        let at = entries.iter().rposition(|entry| entry.change.as_ref().is_some_and(is_it))?;
        let what = Description::Recorded(Sentence::change(entries[at].change.as_ref()?, &entries[at].node));
        let configurations = revisions::around(entries, at, visit.site.watch.source.live()?)?;
        Some(Earlier { what, undoes: false, configurations, places: Vec::new() })
    }
}

impl ChangeRequest {
    /// The word `undo` is the number of a change that was made here, or the version that any change has led to.
    ///
    /// # Errors
    /// What is wrong with the commands, or that the change is forgotten.
    fn of(visit: &Context<'_>) -> Result<ChangeRequest, Html> {
        let Some(name) = visit.asked.value("undo") else {
            return Plan::read(visit.word("do")).map(ChangeRequest::Commands);
        };
        let earlier = match visit.site.records.find(name) {
            Some(record) => Earlier::made(&record),
            None => Earlier::kept(visit, name),
        };
        earlier.map(|earlier| ChangeRequest::Undo(Box::new(earlier))).ok_or_else(|| t!("undo-forgotten"))
    }

    /// Applies it to a copy of a CIB.
    fn draft(&self, visit: &Context<'_>, cib: &Document) -> Draft {
        let here = visit.snapshot().and_then(|snapshot| snapshot.view.as_ref()).map(|view| view.name.as_str());
        let places = &visit.site.places;
        let mut draft = match self {
            ChangeRequest::Commands(plan) => change::draft(plan, cib, here, places),
            ChangeRequest::Undo(earlier) => {
                change::undo(&earlier.configurations.0, &earlier.configurations.1, cib, places)
            }
        };
        if let Some(Err(error)) = visit.site.watch.source.live().map(|live| live.check_resources(cib, &draft.after)) {
            draft.refused.get_or_insert_with(|| html! { span lang="en" { (error) } });
        }
        // These would be sent with the rights of the console, not with those of the visitor.
        if !draft.orders.is_empty() && visit.rules().is_some() {
            draft.refused = Some(t!("refused-orders"));
        }
        draft
    }

    /// Its description, and whether it is an undo.
    fn what(&self) -> (Description, bool) {
        match self {
            ChangeRequest::Commands(plan) => (Description::Commands(plan.without_secrets()), false),
            ChangeRequest::Undo(earlier) => (earlier.what.clone(), !earlier.undoes),
        }
    }

    /// The hidden fields of a form that asks for it again, and waits for all of its preview.
    fn fields(&self, visit: &Context<'_>) -> Html {
        html! {
            (visit.key())
            input type="hidden" name="whole" value="yes";
            @match self {
                ChangeRequest::Commands(plan) => { input type="hidden" name="do" value=(plan.lines.join("\n")); }
                ChangeRequest::Undo(_) => { input type="hidden" name="undo" value=(visit.word("undo")); }
            }
        }
    }
}

/// Renders the description of a change.
pub(super) fn subject(what: &Description) -> Html {
    html! {
        @match what {
            Description::Commands(lines) => pre.command { @for line in lines { (line) "\n" } },
            Description::Recorded(sentence) => p.command { (texts::with_links(sentence)) "." },
        }
    }
}

fn titled(content: Html) -> Page {
    Page { title: t!("change"), menu: "/changes", live: false, content }
}

/// The preview of what is asked for: by a form, by commands, or as the opposite of an earlier change. A form that is
/// wrong comes back.
pub(super) fn page(visit: &Context<'_>) -> Option<Page> {
    let snapshot = visit.snapshot()?;
    let Some(form) = Form::find(visit.asked, snapshot, &visit.site.places) else {
        return Some(typed(visit, snapshot, None));
    };
    let whole = |complaint| vec![(String::new(), complaint)];
    let plan = form.lines(visit.asked, snapshot).and_then(|lines| Plan::read(&lines).map_err(whole));
    let shown = plan.and_then(|plan| preview(visit, snapshot, &ChangeRequest::Commands(plan), None).map_err(whole));
    Some(shown.unwrap_or_else(|complaints| task::again(visit, &form, &complaints)))
}

/// The preview of a change that has no form. `notice` says why it was not applied.
fn typed(visit: &Context<'_>, snapshot: &Snapshot, notice: Option<Html>) -> Page {
    ChangeRequest::of(visit).and_then(|request| preview(visit, snapshot, &request, notice)).unwrap_or_else(|refused| {
        titled(html! {
            h1 { (t!("cannot-be-done")) }
            pre.refused role="alert" { (refused) }
            // A change that came from a button needs no editor.
            @if visit.asked.path == "/preview" { (entry(visit, visit.word("do"))) }
            @else { p.choices { a.button href="/" { (t!("to-status")) } } }
        })
    })
}

/// # Errors
/// Why it cannot be made.
fn preview(
    visit: &Context<'_>,
    snapshot: &Snapshot,
    request: &ChangeRequest,
    notice: Option<Html>,
) -> Result<Page, Html> {
    let mut draft = request.draft(visit, &snapshot.cib);
    draft.refused.take().map_or(Ok(()), Err)?;
    let (what, undoes) = request.what();
    Ok(titled(html! {
        h1 { (t!(if undoes { "undo-title" } else { "change" })) }
        @if let Some(notice) = notice { p.old role="alert" { (notice) } }
        (subject(&what))
        div #result aria-live="polite" {
            @if snapshot.is_large() && visit.asked.value("whole").is_none() {
                // The script sends this form at once, and puts the answer in its place.
                (section("would-do", html! {
                    form #slow method="post" action="/preview" {
                        (request.fields(visit))
                        p.choices { (Mark::Busy.with(t!("takes-a-while"))) button { (t!("preview")) } }
                    }
                }))
            } @else {
                (section("would-do", result(snapshot, request, &draft)))
                (configuration(&snapshot.cib, &draft.after))
                (confirmation(visit, snapshot, request, &draft))
            }
        }
        @if let ChangeRequest::Commands(plan) = request {
            details {
                summary { (t!("edit-commands")) }
                @for said in &draft.said { p.note lang="en" { (said) } }
                (entry(visit, &plan.lines.join("\n")))
            }
        }
    }))
}

/// What the scheduler would do.
fn result(snapshot: &Snapshot, request: &ChangeRequest, draft: &Draft) -> Html {
    let foreseen = predict(&snapshot.state, &draft.after);
    let meanwhile = (!draft.halts.is_empty()).then(|| predict(&snapshot.state, &draft.halted(&snapshot.cib)));
    let stops = |(_, was, is): &&Shift| is.as_ref().map(Vec::len) < was.as_ref().map(Vec::len);
    html! {
        @if let Some(Ok(meanwhile)) = &meanwhile {
            @let stopped = meanwhile.places.iter().filter(stops).take(ROWS).map(|(id, ..)| parts::resource(id));
            p { (t!("stops-first", resources = parts::list(stopped))) }
        }
        @match &foreseen {
            Err(error) => p { (Mark::Bad.with(error.to_string())) },
            Ok(foreseen) if meanwhile.is_some() && foreseen.places.is_empty() => p { (t!("starts-again")) },
            Ok(foreseen) => (forecast_section(foreseen)),
        }
        @if let (ChangeRequest::Undo(earlier), Ok(foreseen)) = (request, &foreseen) {
            (stays(&earlier.places, foreseen, snapshot))
        }
    }
}

/// Because of stickiness, resources that a change has moved may not return when it is undone.
fn stays(moved: &[Shift], foreseen: &Forecast, snapshot: &Snapshot) -> Html {
    let state = &snapshot.state;
    let is_left = |id: &str| foreseen.places.iter().all(|(moves, ..)| moves != id);
    let mut away: Vec<(&str, &str)> = Vec::new();
    for (id, was, _) in moved.iter().filter(|(id, ..)| is_left(id)) {
        if let (Some([(home, _)]), [now], Some(&whole)) =
            (was.as_deref(), &state.places(id)[..], state.family(id).first())
            && now != home
            && !away.iter().any(|(known, _)| *known == whole)
        {
            away.push((whole, home));
        }
    }
    html! {
        @for (id, home) in away.into_iter().take(ROWS) {
            p {
                (t!("stays-away", resource = parts::resource(id), node = parts::node(home))) " "
                (parts::command(t!("move-to", node = home), &format!("resource move {} {}", quoting::crm(id), quoting::crm(home))))
            }
        }
    }
}

/// The form that makes a change, with the questions that have to be answered for it.
fn confirmation(visit: &Context<'_>, snapshot: &Snapshot, request: &ChangeRequest, draft: &Draft) -> Html {
    let is_possible = visit.view.is_fresh() && visit.site.watch.source.live().is_some();
    html! {
        form method="post" action="/change" {
            (request.fields(visit))
            input type="hidden" name="version" value=(change::version(&snapshot.cib));
            @if !draft.doubts.is_empty() {
                div.doubts {
                    @for doubt in &draft.doubts { p { (Mark::Care.with("")) (doubt) } }
                    label { input #sure type="checkbox" name="sure" value="yes" required; " " (t!("all-the-same")) }
                }
            }
            @if !draft.fenced.is_empty() {
                div.doubts {
                    p { (Mark::Care.with("")) (t!("fence-warning", node = draft.fenced.join(" "))) }
                    label for="victim" { (t!("fence-question")) } " "
                    input #victim name="victim" required autocomplete="off" spellcheck="false" autocapitalize="off";
                }
            }
            p.choices {
                @if !visit.may_change { (t!("read-only")) }
                @else if is_possible { button.main { (t!("make")) } }
                @else { (t!("no-node-takes")) }
                a.button href="/" { (t!("leave-it")) }
            }
        }
    }
}

pub(super) fn forecast_section(foreseen: &Forecast) -> Html {
    html! {
        @if foreseen.places.is_empty() && foreseen.actions.is_empty() { p { (t!("nothing-moves")) } }
        @if !foreseen.places.is_empty() { (table(&foreseen.places, t!("afterwards"))) }
        @if !foreseen.actions.is_empty() {
            details open[foreseen.places.is_empty()] {
                summary { (t!("actions", count = foreseen.actions.len())) }
                ul lang="en" { @for action in foreseen.actions.iter().take(ROWS) { li { (action) } } }
            }
        }
    }
}

/// Where resources were, and where they are under the heading `after`. Those that end up nowhere come first: they must
/// not be left off.
pub(super) fn table(shifts: &[Shift], after: Html) -> Html {
    let node = |(name, promoted): &(String, bool)| html! { (name) @if *promoted { " (" (t!("role.promoted")) ")" } };
    let place = |nodes: &Nodes| match nodes.as_deref() {
        None => t!("not-there"),
        Some([]) => t!("role.stopped"),
        Some(nodes) => parts::list(nodes.iter().map(node)),
    };
    let mut shifts = Vec::from_iter(shifts);
    shifts.sort_by_key(|(_, _, is)| is.as_ref().is_some_and(|nodes| !nodes.is_empty()));
    html! {
        table {
            thead {
                tr {
                    th scope="col" { (t!("field-resource")) }
                    th scope="col" { (t!("before")) } th scope="col" { (after) }
                }
            }
            tbody {
                @for (id, was, is) in shifts.iter().take(ROWS) {
                    tr { th scope="row" { (id) } td { (place(was)) } td { strong { (place(is)) } } }
                }
            }
        }
        @if shifts.len() > ROWS { p.note { (t!("and-more", count = shifts.len() - ROWS)) } }
    }
}

/// What differs between two configurations.
pub(super) fn configuration(before: &Document, after: &Document) -> Html {
    let rows = change::difference(before, after);
    let content = html! {
        @for (was, is) in &rows {
            pre.difference {
                @for line in was.iter().flat_map(|text| text.lines()) { del { "− " (line) } "\n" }
                @for line in is.iter().flat_map(|text| text.lines()) { ins { "+ " (line) } "\n" }
            }
        }
    };
    html! { @if !rows.is_empty() { (section("difference", content)) } }
}

/// A field for commands.
pub(super) fn entry(visit: &Context<'_>, text: &str) -> Html {
    html! {
        form method="post" action="/preview" {
            (visit.key())
            label for="do" { (t!("a-command", example = html! { code { "resource move web n2" } })) }
            textarea #do name="do" rows="3" spellcheck="false" autocapitalize="off" { (text) }
            p.choices { button { (t!("preview")) } }
        }
    }
}

/// Applies the previewed change, and redirects to its progress page.
pub(super) fn make(visit: &Context<'_>) -> Reply {
    let Some(snapshot) = visit.snapshot() else { return visit.reply(visit.page()) };
    match carry_out(visit, snapshot) {
        Ok(number) => Reply::to(format!("/done?number={number}")),
        Err(reason) => visit.reply(Some(typed(visit, snapshot, Some(t!("not-made", reason = reason))))),
    }
}

/// Returns the number of the change.
fn carry_out(visit: &Context<'_>, snapshot: &Snapshot) -> Result<usize, Html> {
    let (request, live) =
        (ChangeRequest::of(visit)?, visit.site.watch.source.live().ok_or_else(|| t!("no-node-takes"))?);
    let before = live.read().map_err(|error| html! { (error) })?;
    if change::version(&before) != visit.word("version") {
        return Err(t!("outdated"));
    }
    let mut draft = request.draft(visit, &before);
    draft.refused.take().map_or(Ok(()), Err)?;
    if !draft.doubts.is_empty() && visit.asked.value("sure").is_none() {
        return Err(t!("confirm-below"));
    }
    if visit.word("victim").trim() != draft.fenced.join(" ") {
        return Err(t!("fence-other-name"));
    }
    let (old, new) = (change::configuration(&before), change::configuration(&draft.after));
    let (what, undoes) = request.what();
    let record = Arc::new(UndoRecord {
        what,
        undoes,
        who: visit.who.map(str::to_owned),
        foreseen: OnceLock::new(),
        before: snapshot.state.clone(),
        begun: SystemTime::now(),
        configurations: (!cib_core::diff(&old, &new).is_empty()).then_some((old, new)),
        fenced: draft.fenced.clone(),
        sent: OnceLock::new(),
        end: OnceLock::new(),
    });
    undo::make(&record, draft, before, live.with_rights_of(visit.account())).map_err(|error| not_made(&error))?;
    if let Some(who) = visit.who {
        let time = day_and_time(parts::milliseconds(record.begun));
        let what = match &record.what {
            Description::Commands(lines) => lines.join("; "),
            Description::Recorded(sentence) => sentence.english(&day_and_time),
        };
        let undo = if record.undoes { "takes back " } else { "" };
        // The terminal may be gone.
        let _ = writeln!(std::io::stdout(), "{time} {}: {undo}{}", printable(who), printable(&what));
    }
    Ok(visit.site.records.add(record))
}

pub(super) fn not_made(error: &ApplyError) -> Html {
    match error {
        ApplyError::Runs => t!("did-not-stop"),
        ApplyError::Unstored => t!("unstored"),
        ApplyError::Refused(reason) => html! { span lang="en" { (reason) } },
    }
}
