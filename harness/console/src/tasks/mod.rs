//! Everyday tasks as forms: their fields, a check of each, and the shell's lines that the answers make.

mod agent;
mod check;
mod constraint;
mod option;
mod resource;

pub(super) use agent::installed;
pub(super) use check::Check;
pub(super) use option::{about as about_option, complaint as option_complaint};

use super::exchange::HttpRequest;
use super::setups;
use super::snapshot::Snapshot;
use agents::process::Places;
use maud::Html;

/// How a field is filled in.
pub(super) enum Input {
    Text,
    /// Text that is not shown.
    Secret,
    /// Text, with proposals.
    Proposed(Vec<String>),
    /// One of these values, each with its label.
    Choice(Vec<(String, Html)>),
}

/// A field of a form.
pub(super) struct Field {
    pub(super) name: String,
    pub(super) label: Html,
    pub(super) help: Html,
    /// Its initial value.
    pub(super) value: String,
    pub(super) input: Input,
    pub(super) check: Check,
    pub(super) required: bool,
    /// Few need it: it is folded away.
    pub(super) rare: bool,
}

impl Field {
    /// A field for text that has to be filled in.
    pub(super) fn new(name: &str, label: Html, check: Check) -> Field {
        let (name, help, value) = (name.to_owned(), Html::default(), String::new());
        Field { name, label, help, value, input: Input::Text, check, required: true, rare: false }
    }

    /// A choice, of which the first is preset.
    fn choice(name: &str, label: Html, choices: Vec<(String, Html)>) -> Field {
        let value = choices.first().map(|(value, _)| value.clone()).unwrap_or_default();
        let required = !value.is_empty() || choices.is_empty();
        Field { value, required, input: Input::Choice(choices), ..Field::new(name, label, Check::Any) }
    }

    /// What was entered. A secret is taken as it is, with its spaces.
    pub(super) fn answer<'a>(&'a self, asked: &'a HttpRequest) -> &'a str {
        let given = asked.value(&self.name).unwrap_or(&self.value);
        if matches!(self.input, Input::Secret) { given } else { given.trim() }
    }
}

/// The result of a form whose fields are each valid: `crm` commands, or the name of a field and its error.
type Lines<'s> = Box<dyn Fn(&dyn Fn(&str) -> String) -> Result<String, (&'static str, Html)> + 's>;

/// A form.
pub(super) struct Form<'s> {
    pub(super) title: Html,
    pub(super) about: Html,
    pub(super) fields: Vec<Field>,
    /// The page from which people come.
    pub(super) back: String,
    pub(super) lines: Lines<'s>,
}

/// The query parameters that select a form and its subject.
pub(super) const SUBJECTS: [&str; 5] = ["task", "setup", "option", "of", "agent"];

impl<'s> Form<'s> {
    /// The form that is asked for, if there is one.
    pub(super) fn find(asked: &HttpRequest, snapshot: &'s Snapshot, places: &Places) -> Option<Form<'s>> {
        if let Some(name) = asked.value("setup") {
            return Some(setups::find(name)?.form());
        }
        if let Some(name) = asked.value("option") {
            return option::form(&snapshot.state, name);
        }
        let (state, of) = (&*snapshot.state, asked.value("of").unwrap_or_default());
        match asked.value("task")? {
            "move" => resource::place(state, state.resource(of)?, false),
            "ban" => resource::place(state, state.resource(of)?, true),
            "delete" => resource::delete(state.resource(of)?),
            "group" => Some(resource::group(state, of)),
            "clone" => Some(resource::clone(state.resource(of)?)),
            "create" => agent::create(places, asked.value("agent")?),
            "parameters" => agent::edit(places, snapshot, of),
            "constraint" => constraint::form(snapshot, of),
            _ => None,
        }
    }

    /// The shell's lines for what was entered.
    ///
    /// # Errors
    /// The names of the fields that are wrong, each with what is wrong.
    pub(super) fn lines(&self, asked: &HttpRequest, snapshot: &Snapshot) -> Result<String, Vec<(String, Html)>> {
        let wrong = |field: &Field| Some((field.name.clone(), field.complaint(field.answer(asked), snapshot)?));
        let complaints: Vec<_> = self.fields.iter().filter_map(wrong).collect();
        if !complaints.is_empty() {
            return Err(complaints);
        }
        let answer = |name: &str| {
            let field = self.fields.iter().find(|field| field.name == name);
            field.map(|field| field.answer(asked).to_owned()).unwrap_or_default()
        };
        (self.lines)(&answer).map_err(|(name, complaint)| vec![(name.to_owned(), complaint)])
    }
}
