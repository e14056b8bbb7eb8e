//! The `crm` shell and the status display.
//!
//! The shell works on a CIB in a file, given by `-c FILE`, `--cib FILE` or the environment variable `CIB_file`. Without
//! one, it works on the node that runs here (`metronome node`), at the socket from `--socket PATH` or the environment
//! variable `METRONOME_SOCKET`. Its commands, messages and exit statuses are those of the `crm` that administrators
//! know.
//!
//! This crate is a part of the program `metronome`. To embed the engine, use `harness`.

mod assist;
mod cibstatus;
mod cluster;
mod commit;
mod complete;
mod configure;
mod corosync;
mod error;
mod external_agent;
mod failcount;
mod fence;
mod graph;
mod help;
mod history;
mod invocation;
mod levels;
mod live;
mod load;
mod maintenance;
mod monitor;
mod navigation;
mod node;
mod options;
mod ra;
mod report;
mod resource;
mod roles;
mod run_agent;
mod session;
mod shadow;
mod status;
mod store;
mod ticket;
mod trace;
mod unsupported;
mod verbs;

use harness_tool::reading;
use std::io::{BufRead, IsTerminal};
use std::path::Path;
use std::process::ExitCode;

use error::Error;
pub use help::TEXTS;
use invocation::Invocation;
pub use invocation::described;
pub use monitor::{TOOL as CRM_MON, crm_mon};
use session::Session;
use store::Store;

/// The words that may come next in a command, for completion in other shells. Commands have a description.
pub fn next(words: &[String], begun: &str) -> Vec<(String, String)> {
    let mut session = Session::new(Store::new(None, None), false, false);
    session.store.use_shadow(reading::variable("CIB_shadow"), None);
    session.completion().next(words, begun)
}

/// `crm`: the cluster shell.
pub fn crm(args: &[String]) -> ExitCode {
    let invocation = match Invocation::parse(args) {
        Ok(invocation) => invocation,
        Err(text) => {
            eprintln!("{text}");
            return ExitCode::from(2);
        }
    };
    if let Some(answer) = &invocation.answer {
        print!("{answer}");
        return ExitCode::SUCCESS;
    }
    if help::answer_option(&invocation.words) {
        return ExitCode::SUCCESS;
    }
    // `-c` names a shadow or, if there is none with this name, a file.
    let is_live = |name: &String| name == "live" && !Path::new(name).exists();
    let named = invocation.cib.clone().filter(|name| !is_live(name));
    let shadow = named.clone().filter(|name| !name.contains('/') && shadow::file(name).is_file());
    let path = named.filter(|_| shadow.is_none());
    if let Some(name) =
        path.as_ref().filter(|name| !name.contains(['/', '.']) && *name != "-" && !Path::new(name).exists())
    {
        eprintln!("WARNING: there is no shadow CIB {name}, so this works on a new file of that name");
    }
    let store = Store::new(path, invocation.socket.as_deref());
    let mut session = Session::new(store, invocation.force, invocation.no);
    let shadow = shadow.or_else(|| reading::variable("CIB_shadow").filter(|_| !invocation.cib.iter().any(is_live)));
    session.store.use_shadow(shadow, None);
    session.at_terminal = invocation.file.is_none() && std::io::stdin().is_terminal();
    session.socket.clone_from(&invocation.socket);
    if let Some(source) = &invocation.history {
        history::choose(&mut session, source).unwrap_or_else(|error| session.print_error(error));
    }
    if invocation.wait {
        session.set_option("core.wait", "yes");
    }
    for (name, value) in &invocation.options {
        session.set_option(name, value);
    }
    if let Some(line) = &invocation.complete {
        session.completion().complete(line).1.iter().for_each(|word| println!("{word}"));
        return ExitCode::SUCCESS;
    }
    if !invocation.words.is_empty() {
        session.run_one_shot(&cib_core::quoting::crm_line(&invocation.words));
        if session.levels.is_empty() {
            return session.finish();
        }
    }
    match invocation.file.as_deref() {
        Some(path) => match reading::text(path) {
            Ok(text) => session.run_batch(&text),
            Err(error) => {
                session.print_error(Error::General(format!("could not open {path}: {error}")));
                return ExitCode::from(2);
            }
        },
        None if std::io::stdin().is_terminal() => return interactive(session),
        None => batch_from_stdin(&mut session),
    }
    session.finish()
}

fn batch_from_stdin(session: &mut Session) {
    match reading::text("-") {
        Ok(text) => session.run_batch(&text),
        Err(error) => {
            session.print_error(Error::Command(format!("standard input: {error}")));
            session.failed = true;
        }
    }
}

/// Runs a session at a terminal.
fn interactive(mut session: Session) -> ExitCode {
    session.interactive = true;
    let Ok(config) = rustyline::Config::builder().max_history_size(100) else { return ExitCode::FAILURE };
    let config = config.completion_type(rustyline::CompletionType::List).build();
    let Ok(mut editor) = rustyline::Editor::with_config(config) else { return ExitCode::FAILURE };
    let mut line = String::new();
    while !session.over {
        editor.set_helper(Some(session.completion()));
        let prompt = if line.is_empty() { session.prompt() } else { "   > ".to_owned() };
        match editor.readline(&prompt) {
            Ok(text) => {
                let text = text.trim();
                let kept = text.trim_end_matches('\\');
                line.push_str(kept);
                if kept.len() == text.len() {
                    let _ = editor.add_history_entry(&line);
                    session.run_line(&core::mem::take(&mut line));
                }
            }
            Err(rustyline::error::ReadlineError::Interrupted) => {
                println!("Ctrl-C, leaving");
                return ExitCode::FAILURE;
            }
            Err(_) => break,
        }
    }
    session.leave_all();
    println!("bye");
    ExitCode::SUCCESS
}

/// Reads an answer to a question from the terminal.
fn read_answer(question: &str) -> bool {
    loop {
        eprint!("{question} (y/n)? ");
        let mut answer = String::new();
        match std::io::stdin().lock().read_line(&mut answer) {
            Ok(0) | Err(_) => return false,
            Ok(_) => match answer.trim_start().chars().next() {
                Some('y' | 'Y') => return true,
                Some('n' | 'N') => return false,
                _ => {}
            },
        }
    }
}
