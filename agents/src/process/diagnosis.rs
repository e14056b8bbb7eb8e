//! Finds out what the processes of a slow program are waiting for, and how busy the machine is.
//!
//! Of a process, only `stat`, `wchan` and `children` are read (proc(5)). `cmdline` and `environ` may hold secrets, and
//! reading them needs the memory of a process that may be stuck. Any read may still block, so this gets a thread.

use std::fs;

/// The most processes that are examined, and that are listed.
const MAX_EXAMINED: usize = 256;
const MAX_LISTED: usize = 20;

const FOR_CHILD: &str = "waiting for a child process";
const FOR_PIPE: &str = "waiting for a pipe";

/// Parts of the names of kernel functions, and what a process that sleeps there is doing; the first match counts.
/// These names are no stable interface, so the list of processes shows them, too.
const WAITS: [(&[&str], &str); 12] = [
    (&["do_wait", "vfork", "kernel_clone", "sigsuspend"], FOR_CHILD),
    (&["nfs", "rpc_", "cifs", "ceph"], "waiting for a network file system"),
    (&["fuse", "request_wait_answer"], "waiting for a FUSE file system"),
    (&["dlm_", "gfs2_glock", "ocfs2_cluster_lock"], "waiting for a cluster lock"),
    (&["io_schedule", "folio_wait", "on_page", "on_buffer", "blk", "_bio", "_dio", "rq_qos"], "waiting for the disk"),
    (&["jbd2", "xlog", "wb_wait", "balance_dirty", "drbd", "md_write"], "waiting for the disk"),
    (&["pipe", "fifo", "wait_for_partner"], FOR_PIPE),
    (&["locks_", "flock", "setlk"], "waiting for a file lock"),
    (&["futex", "semtimedop"], "waiting for a lock or another thread"),
    (&["nanosleep"], "sleeping"),
    (&["sk_wait", "inet_", "tcp_", "unix_", "skb_", "sock_"], "waiting for a socket"),
    (&["poll", "select", "wait_woken"], "waiting for the network or other input"),
];

/// The state of a program's processes at one moment.
#[derive(Debug)]
pub(super) struct Diagnosis {
    /// The process that most likely holds up the others, and what it does.
    pub(super) cause: Option<String>,
    pub(super) lines: Vec<String>,
}

#[derive(Debug, Default)]
struct Process {
    id: u32,
    parent: u32,
    group: u32,
    name: String,
    state: char,
    /// The kernel function in which it sleeps; empty if that is not known.
    wchan: String,
    depth: usize,
}

impl Process {
    /// Reads `/proc/ID/stat`. The name may contain blanks and parentheses.
    fn parse(stat: &str) -> Option<Process> {
        let (id, rest) = stat.split_once(" (")?;
        let (name, rest) = rest.rsplit_once(") ")?;
        let mut fields = rest.split(' ');
        let state = fields.next()?.chars().next()?;
        let (parent, group) = (fields.next()?.parse().ok()?, fields.next()?.parse().ok()?);
        Some(Process { id: id.parse().ok()?, parent, group, name: name.to_owned(), state, ..Process::default() })
    }

    fn activity(&self) -> &'static str {
        let known = WAITS.iter().find(|(parts, _)| parts.iter().any(|part| self.wchan.contains(part)));
        match (self.state, known) {
            ('R', _) => "running or waiting for a processor",
            ('T' | 't', _) => "stopped by a signal or a debugger",
            ('Z' | 'X', _) => "a zombie",
            (_, Some((_, activity))) => activity,
            ('D', _) => "in uninterruptible sleep, probably waiting for a disk or file system",
            _ => "waiting",
        }
    }

    /// Higher for a process that is more likely the cause.
    fn rank(&self) -> (u8, usize) {
        let class = match (self.state, self.activity()) {
            ('Z' | 'X', _) => 0,
            (_, FOR_CHILD) => 1,
            (_, FOR_PIPE) => 2,
            ('D' | 'T' | 't', _) => 5,
            ('R', _) => 4,
            _ => 3,
        };
        (class, self.depth)
    }

    fn line(&self) -> String {
        let Process { id, name, state, wchan, depth, .. } = self;
        let place = if wchan.is_empty() { String::new() } else { format!(" in {wchan}") };
        format!("{}{name} [{id}]: {} ({state}{place})", "  ".repeat(*depth), self.activity())
    }
}

fn read(file: &str) -> String {
    String::from_utf8_lossy(&fs::read(format!("/proc/{file}")).unwrap_or_default()).into_owned()
}

/// Examines the process group of this leader, and all descendants. An overloaded machine may not get to the end in
/// time, so the cheap steps come first, and each reports all that is known.
pub(super) fn examine(leader: u32, report: impl Fn(Diagnosis)) {
    let machine = machine();
    report(Diagnosis { cause: None, lines: machine.to_vec() });
    let (diagnosis, is_conclusive) = diagnose(descendants(leader), leader, &machine);
    report(diagnosis);
    if !is_conclusive {
        let entries = fs::read_dir("/proc").into_iter().flatten().flatten();
        let all = entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
        report(diagnose(all.collect(), leader, &machine).0);
    }
}

/// A process and the descendants of its main thread. Kernels without `CONFIG_PROC_CHILDREN` list none.
fn descendants(leader: u32) -> Vec<u32> {
    let (mut found, mut next) = (vec![leader], 0);
    while let Some(&id) = found.get(next).filter(|_| found.len() < MAX_EXAMINED) {
        found.extend(read(&format!("{id}/task/{id}/children")).split(' ').filter_map(|id| id.parse::<u32>().ok()));
        next += 1;
    }
    found
}

/// Examines those of these processes that belong to the leader. It is conclusive unless all wait for other processes.
fn diagnose(ids: Vec<u32>, leader: u32, machine: &[String]) -> (Diagnosis, bool) {
    let all = ids.into_iter().filter_map(|id| Process::parse(&read(&format!("{id}/stat"))));
    let mut tree = tree(all.collect(), leader);
    for process in &mut tree {
        process.wchan = Some(read(&format!("{}/wchan", process.id))).filter(|name| name != "0").unwrap_or_default();
    }
    let suspect = tree.iter().max_by_key(|it| it.rank());
    let cause = suspect.map(|it| format!("{} was {}", it.name, it.activity()));
    let more = (tree.len() > MAX_LISTED).then(|| "(more processes left out)".to_owned());
    let lines = tree.iter().take(MAX_LISTED).map(Process::line).chain(more).chain(machine.iter().cloned()).collect();
    (Diagnosis { cause, lines }, suspect.is_some_and(|it| ![FOR_CHILD, FOR_PIPE].contains(&it.activity())))
}

/// The leader with its descendants, depth first; then the members of its group that have lost their parents.
fn tree(mut all: Vec<Process>, leader: u32) -> Vec<Process> {
    let mut stack: Vec<Process> = all.extract_if(.., |process| process.id == leader).collect();
    let mut tree = Vec::new();
    while tree.len() < MAX_EXAMINED
        && let Some(next) = stack.pop().or_else(|| all.extract_if(.., |process| process.group == leader).next())
    {
        let children: Vec<Process> = all.extract_if(.., |process| process.parent == next.id).collect();
        stack.extend(children.into_iter().rev().map(|child| Process { depth: next.depth + 1, ..child }));
        tree.push(next);
    }
    tree
}

/// Load and memory, and the share of time in which tasks have stalled (the kernel's `accounting/psi.rst`).
fn machine() -> [String; 2] {
    let field = |file: &str, label: &str| Some(read(file).split_once(label)?.1.split_whitespace().next()?.to_owned());
    let unknown = || "unknown".to_owned();
    let load = field("loadavg", "").unwrap_or_else(unknown);
    let memory = field("meminfo", "MemAvailable:").and_then(|kib| kib.parse::<u64>().ok());
    let memory = memory.map_or_else(unknown, |kib| format!("{} MiB", kib / 1024));
    let pressure = |of| field(&format!("pressure/{of}"), "some avg10=").map_or_else(unknown, |share| share + " %");
    [
        format!("load average {load}, available memory {memory}"),
        format!("pressure over 10 s: CPU {}, memory {}, I/O {}", pressure("cpu"), pressure("memory"), pressure("io")),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_process_that_waits_for_the_disk_is_the_cause() {
        let all = [
            ("9 (other) D 1 9", "io_schedule"),
            ("10 (pgsql) S 2 10", "do_wait"),
            ("11 (su) S 10 10", "do_wait"),
            ("12 (a) (b) S 10 10", "pipe_read"),
            ("13 (psql) D 11 13", "folio_wait_bit_common"),
            ("14 (orphan) R 1 10", ""),
        ];
        let all = all.map(|(stat, wchan)| Process { wchan: wchan.to_owned(), ..Process::parse(stat).unwrap() });
        let tree = tree(all.into(), 10);
        assert_eq!(Vec::from_iter(tree.iter().map(|it| &it.name)), ["pgsql", "su", "psql", "a) (b", "orphan"]);
        let cause = tree.iter().max_by_key(|it| it.rank()).unwrap();
        assert_eq!(cause.line(), "    psql [13]: waiting for the disk (D in folio_wait_bit_common)");
    }
}
