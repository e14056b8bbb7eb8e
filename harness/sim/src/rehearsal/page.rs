//! A report as one web page: the findings, and a matrix of failures by services whose cells open the timelines.

use super::{Report, Run, runner, text};
use crate::report::{self, Data, StateChange};
use serde_json::{Value, json};

/// In a cluster with more services, a timeline shows only those that its failure affects.
const FEW_SERVICES: usize = 20;

impl Report {
    /// The report as a self-contained HTML file.
    pub fn page(&self) -> String {
        let findings = |is_note: bool| {
            let all = self.findings.iter().filter(|it| it.is_expected == is_note);
            all.map(
                |it| json!({ "text": it.to_string(), "fix": it.fix, "commands": it.commands, "runs": it.failures() }),
            )
            .collect::<Vec<_>>()
        };
        let data = json!({
            "summary": self.summary(),
            "input": self.input,
            "unchecked": self.unchecked,
            "ok": self.is_ok(),
            "assumptions": self.assumptions,
            "services": self.runs[0].services.keys().collect::<Vec<_>>(),
            "findings": [(text::ERRORS, findings(false)), (text::NOTES, findings(true))],
            "runs": self.runs.iter().map(|run| self.row(run)).collect::<Vec<_>>(),
            "template": report::PAGE,
        });
        report::fill(include_str!("page.html"), &data)
    }

    fn row(&self, run: &Run) -> Value {
        let start = &self.runs[0];
        let is_shown = |change: &&StateChange| {
            let resource = change.name.split(':').next().unwrap_or_default();
            start.services.len() <= FEW_SERVICES
                || !start.services.contains_key(resource)
                || run.services.contains_key(resource)
        };
        let before = start.states.iter().filter(is_shown).filter(|_| !std::ptr::eq(run, start));
        let findings: Vec<String> = run.findings.iter().map(|finding| format!("{finding}.")).collect();
        let timeline = Data {
            title: &run.failure,
            seed: runner::SEED,
            end: run.end.as_secs_f64(),
            verdict: findings.join(" "),
            ok: !run.needs_attention(),
            broken: run.timeline.first().map_or(0.0, |line| line.time.as_secs_f64()),
            nodes: &self.script.scenario.nodes,
            marks: run.timeline.iter().map(report::mark).collect(),
            bars: report::bars(before.chain(&run.states), run.end.as_secs_f64()),
        };
        let cells: Vec<_> = run.services.iter().map(|(id, it)| (id, (it.to_string(), it.problem))).collect();
        json!({ "failure": run.failure, "ok": timeline.ok, "fenced": run.fenced, "cells": cells, "timeline": report::script_literal(&timeline) })
    }
}
