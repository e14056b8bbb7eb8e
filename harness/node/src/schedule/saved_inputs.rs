//! Keeps the inputs of the coordinator's decisions, so that each can be examined later [HC-1].
//!
//! Each document that the scheduler was given goes into one of three series of files, so that a thousand harmless ones
//! do not push out the one that led to a fencing. `crm history transition` computes the plan from it again.

use crate::Plan;
use cib_core::xml::Document;
use policy_core::PlanContext;
use policy_core::coordinator::controller::ControllerOptions;
use std::collections::BTreeMap;

/// A series of saved inputs.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[non_exhaustive]
pub enum Series {
    /// Nothing unusual.
    Plain,
    /// A node has to be fenced.
    Warned,
    /// The configuration is wrong somewhere.
    Wrong,
}

impl Series {
    /// All of them.
    pub const ALL: [Series; 3] = [Series::Plain, Series::Warned, Series::Wrong];

    /// The names of its files, up to the number.
    pub fn name(self) -> &'static str {
        match self {
            Series::Plain => "pe-input",
            Series::Warned => "pe-warn",
            Series::Wrong => "pe-error",
        }
    }

    /// The cluster option that says how many are kept.
    fn limit(self) -> &'static str {
        match self {
            Series::Plain => "pe-input-series-max",
            Series::Warned => "pe-warn-series-max",
            Series::Wrong => "pe-error-series-max",
        }
    }
}

/// An input of the scheduler that is to be kept.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct SavedInput {
    /// Which series the input belongs to.
    pub series: Series,
    /// The input's number in the series. An older file of that number is replaced.
    pub number: u32,
    /// The number that the next one gets.
    pub next: u32,
    /// The transition that was computed from it.
    pub transition: u32,
    document: Document,
}

/// The attributes of `status` in which an input records its context for tools. No node reads them.
const NEWCOMERS: &str = "newcomers";
const REQUIRED_FENCING: &str = "required-fencing";
const SWITCHOVERS: &str = "switchovers";

/// Records the parts of the context that change decisions. Unfinished actions only delay them.
pub(super) fn record_context(input: &mut Document, context: &PlanContext) {
    let Some(status) = input.child(input.root(), "status") else { return };
    let newcomers: Vec<String> = context.newcomers.iter().map(u32::to_string).collect();
    for (name, words) in [(NEWCOMERS, &newcomers), (REQUIRED_FENCING, &context.required_fencing)] {
        if !words.is_empty() {
            input.set_attr(status, name, &words.join(" "));
        }
    }
    if !context.switchovers.is_empty()
        && let Ok(text) = serde_json::to_string(&context.switchovers)
    {
        input.set_attr(status, SWITCHOVERS, &text);
    }
}

impl SavedInput {
    /// The context with which to plan again from a saved input; the default for any other CIB. The required fencing and
    /// the switchovers are removed from the document: they do not apply to the states that follow from this plan.
    pub fn take_context(input: &mut Document) -> PlanContext {
        let mut context = PlanContext::default();
        if let Some(status) = input.child(input.root(), "status") {
            let words = |name| input.attr(status, name).unwrap_or_default().split_whitespace();
            context.newcomers = words(NEWCOMERS).filter_map(|id| id.parse().ok()).collect();
            context.required_fencing = words(REQUIRED_FENCING).map(str::to_owned).collect();
            context.switchovers =
                input.attr(status, SWITCHOVERS).and_then(|it| serde_json::from_str(it).ok()).unwrap_or_default();
            input.remove_attr(status, REQUIRED_FENCING);
            input.remove_attr(status, SWITCHOVERS);
        }
        context
    }

    /// The name of its file, without what a compression adds.
    pub fn name(&self) -> String {
        format!("{}-{}", self.series.name(), self.number)
    }

    /// Where the input is found, without its document.
    pub fn place(&self) -> InputPlace {
        InputPlace { name: self.name(), transition: self.transition }
    }

    /// The input's text.
    pub fn text(&self) -> String {
        self.document.write()
    }
}

/// Where an input is found again.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct InputPlace {
    /// The name of its file, without what a compression adds.
    pub name: String,
    /// The transition that was computed from it.
    pub transition: u32,
}

impl InputPlace {
    /// The input of this transition, in a file with this name.
    pub fn new(name: impl Into<String>, transition: u32) -> InputPlace {
        InputPlace { name: name.into(), transition }
    }
}

/// Where inputs are kept.
#[derive(Clone, Debug)]
pub(crate) struct Inputs {
    /// The directory before and the ending after a file's name, for the log.
    around: (String, String),
    next: BTreeMap<Series, u32>,
}

impl Inputs {
    pub(crate) fn new(directory: &str, ending: &str, next: BTreeMap<Series, u32>) -> Self {
        Inputs { around: (directory.to_owned(), ending.to_owned()), next }
    }

    /// The input of a plan with its file name for the log; `None` if its series is not kept.
    pub(crate) fn save(&mut self, plan: &Plan) -> Option<(SavedInput, String)> {
        let (number, next) = self.place(plan.series, &plan.input, u64::try_from(plan.clock).unwrap_or(0))?;
        let mut document = plan.input.clone();
        document.set_attr(document.root(), "execution-date", &plan.clock.to_string());
        let saved = SavedInput { series: plan.series, number, next, transition: plan.number, document };
        let source = format!("{}{}{}", self.around.0, saved.name(), self.around.1);
        Some((saved, source))
    }

    /// The number of an input in its series, and the number after it; `None` if this series is not kept.
    fn place(&mut self, series: Series, document: &Document, epoch: u64) -> Option<(u32, u32)> {
        let limit = ControllerOptions::value(document, epoch, series.limit());
        let limit = cib_core::rules::parse_integer(&limit).unwrap_or(-1);
        if limit == 0 {
            return None;
        }
        let within = |number: u32| if limit > 0 && i64::from(number) >= limit { 0 } else { number };
        let next = self.next.entry(series).or_default();
        let number = within(*next);
        *next = within(number.wrapping_add(1));
        Some((number, *next))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_saved_input_keeps_its_context_and_stays_valid() {
        let empty = r#"<cib validate-with="pacemaker-3.9" admin_epoch="0" epoch="1" num_updates="0"><configuration>
            <crm_config/><nodes/><resources/><constraints/></configuration><status/></cib>"#;
        let (mut input, mut context) = (Document::parse(empty).unwrap(), PlanContext::default());
        context.newcomers = vec![2, 3];
        context.required_fencing = vec!["n4".to_owned(), "n5".to_owned()];
        record_context(&mut input, &context);
        let mut input = policy_core::prepare(Document::parse(&input.write()).unwrap()).unwrap();
        let (first, next) = (SavedInput::take_context(&mut input), SavedInput::take_context(&mut input));
        assert_eq!((&first.newcomers, first.required_fencing), (&context.newcomers, context.required_fencing));
        assert_eq!((next.newcomers, next.required_fencing.len()), (context.newcomers, 0));
    }

    #[test]
    fn series_begin_again_at_their_limit() {
        let configured = |limit: &str| {
            let option = format!(r#"<nvpair id="m" name="pe-input-series-max" value="{limit}"/>"#);
            let set = format!(r#"<cluster_property_set id="cib-bootstrap-options">{option}</cluster_property_set>"#);
            Document::parse(&format!("<cib><configuration><crm_config>{set}</crm_config></configuration></cib>"))
                .unwrap()
        };
        let mut inputs = Inputs { around: Default::default(), next: BTreeMap::from([(Series::Plain, 3)]) };
        let mut numbers = |limit: &str, series| {
            let document = configured(limit);
            (0..3).filter_map(|_| inputs.place(series, &document, 0)).map(|(number, _)| number).collect::<Vec<_>>()
        };
        assert_eq!(numbers("5", Series::Plain), [3, 4, 0]);
        assert_eq!(numbers("0", Series::Plain), [0; 0]);
        assert_eq!(numbers("-1", Series::Plain), [1, 2, 3]);
        // the others have limits of their own
        assert_eq!(numbers("0", Series::Wrong), [0, 1, 2]);
    }
}
