//! `metronome bench rehearse`: how long a rehearsal takes.

use clap::Parser;
use harness_sim::rehearsal::Rehearsal;
use std::process::ExitCode;
use std::time::Instant;

/// All single failures of a generated cluster: monitored resources in groups of three, and one fence device
#[derive(Parser)]
#[command(name = "metronome bench rehearse")]
pub(super) struct Arguments {
    /// How many nodes it has
    #[arg(long, default_value = "3", value_name = "N")]
    nodes: u8,
    /// How many resources
    #[arg(long, default_value = "30", value_name = "N")]
    resources: u16,
    /// Only this many failures
    #[arg(long, value_name = "N")]
    sample: Option<usize>,
}

pub(super) fn rehearse(args: &[String]) -> ExitCode {
    let Arguments { nodes, resources, sample } = match harness_tool::options::read(args) {
        Ok(arguments) => arguments,
        Err(code) => return code,
    };
    let names: Vec<String> = (1..=nodes).map(|number| format!("n{number}")).collect();
    let ids: Vec<String> = (0..resources).map(|number| format!("r{number}")).collect();
    let mut text = "primitive power stonith:fence_apc\nrsc_defaults resource-stickiness=100\n".to_owned();
    text.extend(ids.iter().map(|id| format!("primitive {id} ocf:heartbeat:Dummy op monitor interval=10s\n")));
    text.extend(ids.chunks(3).map(|members| format!("group g{} {}\n", members[0], members.join(" "))));
    let began = Instant::now();
    match Rehearsal::new(&text).nodes(&names).sample(sample.unwrap_or(usize::MAX)).run() {
        Ok(report) => {
            // proc_pid_status(5)
            let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
            let memory = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).map_or("unknown", str::trim);
            println!("{}: {:.1} s, peak memory {memory}", report.summary(), began.elapsed().as_secs_f64());
            ExitCode::SUCCESS
        }
        Err(error) => {
            eprintln!("bench rehearse: {error}");
            ExitCode::FAILURE
        }
    }
}
