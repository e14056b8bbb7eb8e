//! Processes and what they have started.

use rustix::process::{Pid, Signal, WaitOptions, kill_process, waitpid};
use std::collections::BTreeMap;
use std::time::{Duration, Instant};

/// One that waits for a disk cannot be ended before that answers.
const PATIENCE: Duration = Duration::from_secs(5);

/// A process as others see it.
#[derive(Clone, Copy)]
struct Stat {
    parent: i32,
    /// It has ended, and waits for its parent to hear that.
    ended: bool,
}

fn all() -> BTreeMap<i32, Stat> {
    let entries = std::fs::read_dir("/proc").into_iter().flatten().flatten();
    let numbers = entries.filter_map(|entry| entry.file_name().to_str()?.parse::<i32>().ok());
    numbers.filter_map(|pid| Some((pid, stat(pid)?))).collect()
}

fn stat(pid: i32) -> Option<Stat> {
    let text = std::fs::read(format!("/proc/{pid}/stat")).ok()?;
    // The name is in brackets, and may hold some.
    let end = text.iter().rposition(|&byte| byte == b')')?;
    let mut words = text[end + 1..].split(|&byte| byte == b' ').filter(|word| !word.is_empty());
    let state = words.next()?;
    let parent = std::str::from_utf8(words.next()?).ok()?.parse().ok()?;
    Some(Stat { parent, ended: state == b"Z" || state == b"X" })
}

/// What a process has started, and what that has started, as long as it runs.
pub(super) fn below(root: i32) -> Vec<i32> {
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

/// Those that this process has started itself, or has been given; also those that have ended, until somebody asks how.
pub(super) fn children() -> Vec<i32> {
    let own = own();
    all().into_iter().filter(|(_, stat)| stat.parent == own).map(|(pid, _)| pid).collect()
}

pub(super) fn own() -> i32 {
    rustix::process::getpid().as_raw_pid()
}

pub(super) fn signal(pid: i32, signal: Signal) {
    if let Some(pid) = Pid::from_raw(pid).filter(|_| pid > 1) {
        // It has ended meanwhile, then.
        let _ = kill_process(pid, signal);
    }
}

pub(super) fn is_alive(pid: i32) -> bool {
    stat(pid).is_some_and(|stat| !stat.ended)
}

/// The words that a process was started with.
pub(super) fn words(pid: i32) -> Vec<String> {
    let text = std::fs::read(format!("/proc/{pid}/cmdline")).unwrap_or_default();
    text.split(|&byte| byte == 0).map(|word| String::from_utf8_lossy(word).into_owned()).collect()
}

/// Ends everything below a process at once. That one has to be where orphans go, or some would get away.
pub(super) fn end_below(root: i32) {
    let begin = Instant::now();
    loop {
        let left = below(root);
        if left.is_empty() || begin.elapsed() > PATIENCE {
            return;
        }
        left.iter().for_each(|&pid| signal(pid, Signal::KILL));
        std::thread::sleep(Duration::from_millis(5));
    }
}

/// Lets go of a child that has ended.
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
        while below(root).len() < 3 && begin.elapsed() < Duration::from_secs(10) {
            std::thread::sleep(Duration::from_millis(5));
        }
        let all = below(root);
        assert!(all.len() >= 3, "{all:?}");
        assert!(children().contains(&root));
        assert_eq!(words(root)[0], "sh");
        all.iter().for_each(|&pid| signal(pid, Signal::KILL));
        signal(root, Signal::KILL);
        shell.wait().unwrap();
        assert!(!is_alive(root));
        assert!(below(root).is_empty());
    }
}
