//! `metronome playground` as its users have it: real nodes in processes of their own, which are killed.

use std::fs;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Child, Command, Output, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// Generous, for a heavily loaded machine.
const TIMEOUT: Duration = Duration::from_secs(90);

fn metronome(folder: &Path, words: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_metronome"));
    command.args(words).env("TMPDIR", folder).env_remove("METRONOME_SOCKET").stdin(Stdio::null());
    command
}

/// A playground, and the lines that it prints.
struct Playground<'f> {
    folder: &'f Path,
    front: Child,
    lines: Receiver<String>,
    printed: Vec<String>,
}

impl Playground<'_> {
    fn start(folder: &Path) -> Playground<'_> {
        let mut front = metronome(folder, &["playground", "--for", "300"]).stdout(Stdio::piped()).spawn().unwrap();
        let (told, lines) = channel();
        let stdout = BufReader::new(front.stdout.take().unwrap());
        std::thread::spawn(move || stdout.lines().map_while(Result::ok).try_for_each(|line| told.send(line)));
        Playground { folder, front, lines, printed: Vec::new() }
    }

    /// Waits for a line with all these words.
    fn expect_line(&mut self, words: &[&str]) -> String {
        let begin = Instant::now();
        while let Ok(line) = self.lines.recv_timeout(TIMEOUT.saturating_sub(begin.elapsed())) {
            self.printed.push(line.clone());
            if words.iter().all(|word| line.contains(word)) {
                return line;
            }
        }
        panic!("nothing with {words:?} was said within {TIMEOUT:?}, only:\n{}", self.printed.join("\n"))
    }

    fn send_line(&self, words: &[&str]) -> Output {
        let words: Vec<&str> = std::iter::once("playground").chain(words.iter().copied()).collect();
        metronome(self.folder, &words).output().unwrap()
    }
}

impl Drop for Playground<'_> {
    fn drop(&mut self) {
        let _ = self.front.kill().and_then(|()| self.front.wait());
    }
}

/// Processes that were started with a path in this folder.
fn processes(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir("/proc")
        .unwrap()
        .flatten()
        .filter(|entry| entry.file_name().to_string_lossy().parse::<u32>().is_ok());
    let words = entries.filter_map(|entry| fs::read(entry.path().join("cmdline")).ok());
    let words = words.map(|words| String::from_utf8_lossy(&words).replace('\0', " "));
    words.filter(|words| words.contains(folder.to_str().unwrap())).collect()
}

/// Checks that the playground leaves nothing behind, however it was ended.
fn nothing_is_left(folder: &Path) {
    let begin = Instant::now();
    let left = || (processes(folder), fs::read_dir(folder).unwrap().count());
    while left() != (Vec::new(), 0) {
        assert!(begin.elapsed() < TIMEOUT, "still there: {:?}", left());
        std::thread::sleep(Duration::from_millis(50));
    }
}

#[test]
fn a_killed_machine_is_replaced_and_comes_back_and_nothing_is_left_in_the_end() {
    let folder = tempfile::tempdir().unwrap();
    let mut playground = Playground::start(folder.path());
    playground.expect_line(&["Ready after"]);
    let place = playground.expect_line(&["web runs on"]);
    let machine = place.rsplit(' ').next().unwrap().to_owned();

    assert!(playground.send_line(&["kill", &machine]).status.success());
    playground.expect_line(&["web no longer runs on", &machine]);
    playground.expect_line(&["the cluster switches", &machine]);
    let moved = playground.expect_line(&["web runs on", "s later"]);
    assert!(!moved.contains(&format!("on {machine}")), "{moved}");
    playground.expect_line(&["the cluster has n1, n2, n3"]);

    let refused = playground.send_line(&["kill", "nobody"]);
    assert!(!refused.status.success() && String::from_utf8_lossy(&refused.stderr).contains("nobody"));

    // Without a chance to tidy up.
    playground.front.kill().unwrap();
    nothing_is_left(folder.path());
}
