//! Lists and kills process trees.

use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// How long to keep trying. A process in uninterruptible sleep cannot be killed.
const KILL_TIMEOUT: Duration = Duration::from_secs(5);

/// Fields of `/proc/PID/stat`.
#[derive(Clone, Copy)]
struct Stat {
    parent: i32,
    /// Whether it is a zombie.
    ended: bool,
}

fn all() -> BTreeMap<i32, Stat> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let numbers = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    numbers.filter_map(|pid| Some((pid, stat(pid)?))).collect()
}

fn stat(pid: i32) -> Option<Stat> {
    let text = std::fs::read(format!("/proc/{pid}/stat")).ok()?;
    // The name is in parentheses, and may contain some.
    let end = text.iter().rposition(|&byte| byte == b')')?;
    let mut words = text[end + 1..].split(|&byte| byte == b' ').filter(|word| !word.is_empty());
    let state = words.next()?;
    let parent = std::str::from_utf8(words.next()?).ok()?.parse().ok()?;
    Some(Stat { parent, ended: state == b"Z" || state == b"X" })
}

/// The living descendants of a process.
pub(super) fn descendants(root: i32) -> Vec<i32> {
    let all = all();
    let mut found = vec![root];
    let mut next = 0;
    while let Some(&above) = found.get(next) {
        let children = all.iter().filter(|(_, stat)| stat.parent == above && !stat.ended).map(|(pid, _)| *pid);
        found.extend(children);
        next += 1;
    }
    found.split_off(1)
}

/// The children of this process, including adopted ones and zombies.
pub(super) fn children() -> Vec<i32> {
    let own = own();
    all().into_iter().filter(|(_, stat)| stat.parent == own).map(|(pid, _)| pid).collect()
}

pub(super) fn own() -> i32 {
    rustix::process::getpid().as_raw_pid()
}

pub(super) fn signal(pid: i32, signal: Signal) {
    if let Some(pid) = Pid::from_raw(pid).filter(|_| pid > 1) {
        // It may have exited meanwhile.
        let _ = kill_process(pid, signal);
    }
}

pub(super) fn is_alive(pid: i32) -> bool {
    stat(pid).is_some_and(|stat| !stat.ended)
}

/// The command line of a process.
pub(super) fn words(pid: i32) -> Vec<String> {
    let text = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    text.split(|&byte| byte == 0).map(|word| String::from_utf8_lossy(word).into_owned()).collect()
}

/// Kills all descendants of a process. It must be a subreaper, or orphans would escape.
pub(super) fn kill_descendants(root: i32) {
    let begin = Instant::now();
    loop {
        let left = descendants(root);
        if left.is_empty() || begin.elapsed() > KILL_TIMEOUT {
            return;
        }
        left.iter().for_each(|&pid| signal(pid, Signal::KILL));
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Reaps a child that has exited.
pub(super) fn reap(pid: i32) {
    let _ = waitpid(Pid::from_raw(pid), WaitOptions::NOHANG);
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn all_that_a_process_has_started_ends_with_it() {
        let mut shell = Command::new("sh").args(["-c", "sleep 60 & (sleep 60 & wait) & wait"]).spawn().unwrap();
        let root = i32::try_from(shell.id()).unwrap();
        let begin = Instant::now();
        while descendants(root).len() < 3 && begin.elapsed() < Duration::from_secs(10) {
            std::thread::sleep(Duration::from_millis(5));
        }
        let all = descendants(root);
        assert!(all.len() >= 3, "{all:?}");
        assert!(children().contains(&root));
        assert_eq!(words(root)[0], "sh");
        all.iter().for_each(|&pid| signal(pid, Signal::KILL));
        signal(root, Signal::KILL);
        shell.wait().unwrap();
        assert!(!is_alive(root));
        assert!(descendants(root).is_empty());
    }
}
