//! Questions to the administrator. A script gives the answers as lines of standard input.

use std::io::{self, BufRead, IsTerminal, Write};
use std::process::{Command, Stdio};

fn line(question: &str) -> io::Result<String> {
    print!("{question}: ");
    io::stdout().flush()?;
    let line = io::stdin().lock().lines().next();
    line.unwrap_or_else(|| Err(io::Error::other(format!("no answer to \"{question}\"; nothing has changed"))))
}

/// Asks until there is an answer. An empty line means the usual one, unless that is empty, too.
pub(super) fn ask(question: &str, usual: &str) -> io::Result<String> {
    loop {
        let typed = if usual.is_empty() { line(question) } else { line(&format!("{question} [{usual}]")) }?;
        if !io::stdin().is_terminal() {
            println!("{typed}");
        }
        if let Some(answer) = [typed.trim(), usual].into_iter().find(|answer| !answer.is_empty()) {
            return Ok(answer.to_owned());
        }
    }
}

/// Asks without showing what is typed. Blanks count.
pub(super) fn ask_password(question: &str) -> io::Result<String> {
    let terminal = |setting| match io::stdin().is_terminal() {
        true => Command::new("stty").arg(setting).stdin(Stdio::inherit()).status().map(drop),
        false => Ok(()),
    };
    terminal("-echo")?;
    let typed = line(question);
    terminal("echo")?;
    println!();
    typed
}
