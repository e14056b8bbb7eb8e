//! The form of a task, with what is wrong beside each field.

use super::{Context, Page, setup};
use crate::exchange::Reply;
use crate::snapshot::Snapshot;
use crate::tasks::{Field, Form, Input, SUBJECTS};
use crate::texts::t;
use maud::{Html, html};

/// Names of fields, each with what is wrong there. What is wrong with the whole has an empty name.
pub(super) type FieldErrors = [(String, Html)];

/// The form that is asked for, as it is before anybody types.
pub(super) fn page(visit: &Context<'_>, snapshot: &Snapshot) -> Option<Page> {
    match Form::find(visit.asked, snapshot, &visit.site.places) {
        Some(found) => Some(again(visit, &found, &[])),
        None if visit.word("task") == "create" => setup::page(visit, snapshot),
        None => None,
    }
}

/// A form with what was entered.
pub(super) fn again(visit: &Context<'_>, found: &Form<'_>, complaints: &FieldErrors) -> Page {
    let subjects: Vec<_> = SUBJECTS.into_iter().filter_map(|name| Some((name, visit.asked.value(name)?))).collect();
    form(visit, found, &subjects, complaints)
}

/// `subjects`: the words that say which form it is.
pub(super) fn form(visit: &Context<'_>, form: &Form<'_>, subjects: &[(&str, &str)], complaints: &FieldErrors) -> Page {
    let complaint = |name: &str| complaints.iter().find(|(known, _)| known == name).map(|(_, text)| text);
    let first_wrong = form.fields.iter().find(|field| complaint(&field.name).is_some()).map(|field| &field.name);
    let one = |it: &Field| field(it, it.answer(visit.asked), complaint(&it.name), first_wrong == Some(&it.name));
    let (rare, usual): (Vec<&Field>, Vec<&Field>) = form.fields.iter().partition(|field| field.rare);
    let content = html! {
        h1 { (form.title) }
        p.about { (form.about) }
        @if let Some(complaint) = complaint("") { pre.refused role="alert" { (complaint) } }
        section {
            form #task method="post" action="/task" novalidate {
                (visit.key())
                @for (name, value) in subjects { input type="hidden" name=(name) value=(value); }
                div.questions { @for field in &usual { (one(field)) } }
                @if !rare.is_empty() {
                    details open[rare.iter().any(|field| !field.answer(visit.asked).is_empty())] {
                        summary { (t!("more-parameters", count = rare.len())) }
                        div.questions { @for field in &rare { (one(field)) } }
                    }
                }
                p.choices { button.main { (t!("preview")) } a.button href=(form.back) { (t!("back")) } }
            }
        }
    };
    Page { title: form.title.clone(), menu: "", live: false, content }
}

fn field(field: &Field, value: &str, complaint: Option<&Html>, focus: bool) -> Html {
    let name = &field.name;
    let (described, invalid) = (format!("{name}-wrong {name}-help"), complaint.map(|_| "true"));
    let proposals = if let Input::Proposed(proposals) = &field.input { Some(proposals) } else { None };
    let is_secret = matches!(field.input, Input::Secret);
    html! {
        div {
            label for=(name) {
                (field.label)
                @if !field.required && !matches!(field.input, Input::Choice(_)) { " " small { (t!("optional")) } }
            }
            @if let Input::Choice(choices) = &field.input {
                select #(name) name=(name) aria-describedby=(described) aria-invalid=[invalid] autofocus[focus] {
                    @for (choice, label) in choices { option value=(choice) selected[choice == value] { (label) } }
                }
            } @else {
                input #(name) name=(name) value=(value) type=(if is_secret { "password" } else { "text" })
                    list=[proposals.map(|_| format!("{name}-list"))] required[field.required] autofocus[focus]
                    aria-describedby=(described) aria-invalid=[invalid]
                    autocomplete=(if is_secret {
                        "new-password"
                    } else {
                        "off"
                    }) spellcheck="false" autocapitalize="off";
            }
            @if let Some(proposals) = proposals {
                datalist #{ (name) "-list" } { @for it in proposals { option value=(it) {} } }
            }
            p.wrong #{ (name) "-wrong" } aria-live="polite" { @if let Some(complaint) = complaint { (complaint) } }
            p.note #{ (name) "-help" } { (field.help) }
        }
    }
}

/// Validates a form for the script while the user types. Returns a list of errors, labelled with their field names.
pub(super) fn check(visit: &Context<'_>) -> Reply {
    let lines = |snapshot| Some(Form::find(visit.asked, snapshot, &visit.site.places)?.lines(visit.asked, snapshot));
    let complaints = visit.snapshot().and_then(lines).and_then(Result::err).unwrap_or_default();
    Reply::page(html! { ul { @for (name, complaint) in complaints { li data-field=(name) { (complaint) } } } })
}
