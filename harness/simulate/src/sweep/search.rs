//! `metronome sweep --search`: tries every fault at every step.

use super::{Args, shrink_script};
use crate::{USAGE_ERROR, record};
use harness_sim::scenario::Script;
use harness_sim::search::{Finding, Search};
use std::collections::BTreeMap;
use std::path::Path;
use std::process::ExitCode;
use std::time::Instant;

pub(super) fn run(args: &Args, script: Option<&Script>, seeds: &[u64]) -> ExitCode {
    let search = Search::new().jobs(args.jobs()).runs(args.runs.unwrap_or(usize::MAX));
    let mut search = search.depth_two(args.depth_two.unwrap_or(0));
    let (begin, mut failed, mut first) = (Instant::now(), 0, None);
    let directory = args.record.as_deref().filter(|path| Path::new(path).is_dir());
    for &seed in seeds {
        let findings = match script.map(|script| search.scenario(script, seed)) {
            None => search.base(seed),
            Some(Ok(findings)) => findings,
            Some(Err(error)) => {
                eprintln!("sweep: {error}");
                return ExitCode::from(USAGE_ERROR);
            }
        };
        search.take_refusals().iter().for_each(|refusal| println!("Refused in seed {seed}: {refusal}"));
        report(seed, &findings, directory);
        failed += findings.len();
        first = first.or(findings.into_iter().next().map(|finding| (seed, finding.script)));
        if !args.quiet {
            eprintln!("after seed {seed}: {} runs, {failed} failed", search.total_runs());
        }
        if args.first && first.is_some() {
            break;
        }
    }
    print_unreached(&search);
    println!("{} runs in {:.1}s: {failed} failed", search.total_runs(), begin.elapsed().as_secs_f64());
    let Some((seed, whole)) = first else { return ExitCode::SUCCESS };
    let small = std::panic::catch_unwind(|| shrink_script(&whole, seed, args.shrink)).ok().flatten().unwrap_or(whole);
    if let (Some(file), None) = (&args.record, directory)
        && record("sweep", file, &small).is_ok()
    {
        println!("The shrunk scenario: metronome replay {}", cib_core::quoting::shell(file));
    }
    ExitCode::FAILURE
}

/// Prints one of each group of findings that fail alike, and saves it if there is a directory.
fn report(seed: u64, findings: &[Finding], directory: Option<&str>) {
    let mut alike = BTreeMap::new();
    for finding in findings {
        alike.entry((finding.broken.invariant, finding.broken.signature())).or_insert((finding, 0)).1 += 1;
    }
    for (number, (Finding { script, broken, .. }, count)) in (1..).zip(alike.into_values()) {
        let what = broken.what.lines().next().unwrap_or_default();
        println!("Failure {seed}-{number}, in {count} runs: {what}\n  {}", script.scenario.title);
        if let Some(directory) = directory {
            // It has printed its error, and the search has failed anyway.
            let _ = record("sweep", &format!("{directory}/{seed}-{number}.scenario"), script);
        }
    }
}

fn print_unreached(search: &Search) {
    let at_first = Search::new().unreached();
    for entry @ (action, kinds) in &search.unreached() {
        let kinds = if at_first.contains(entry) { "any fault".to_owned() } else { kinds.join(", ") };
        println!("Never injected during {action}: {kinds}");
    }
}
