//! The commands that every level has [SH-16.3].

use super::error::Result;
use super::levels::level;
use super::session::Session;

pub(super) fn up(session: &mut Session, _arguments: &[String]) -> Result {
    let depth = session.levels.len().saturating_sub(1);
    session.leave_to(depth)
}

pub(super) fn quit(session: &mut Session, _arguments: &[String]) -> Result {
    session.over = true;
    session.leave_to(0)
}

pub(super) fn cd(session: &mut Session, arguments: &[String]) -> Result {
    let path = arguments.first().map_or("..", String::as_str);
    let mut result = Ok(());
    for part in path.split('/') {
        let step = match part {
            "" | "." => continue,
            ".." => up(session, &[]),
            name => {
                let here = level(session.levels.last().copied().unwrap_or_default());
                let place = if here.name.is_empty() { "root" } else { here.name };
                let found = here.levels.iter().find(|known| **known == name);
                session.enter(found.ok_or_else(|| format!("{path} not found in {place}"))?)
            }
        };
        result = session.report(step).and(result);
    }
    result
}

/// Prints the names of commands and levels in three columns, filled from top to bottom.
pub(super) fn ls(session: &mut Session, _arguments: &[String]) -> Result {
    let here = level(session.levels.last().copied().unwrap_or_default());
    let mut names: Vec<&str> = here.commands().map(|command| command.name).chain(here.levels.iter().copied()).collect();
    // crmsh knows the first one without listing it. The others exist only in its older releases.
    let unlisted = [("configure", "acl_group"), ("configure", "meta"), ("node", "status")];
    names.retain(|name| !unlisted.contains(&(here.name, *name)));
    names.sort();
    if !here.name.is_empty() {
        names.insert(0, "..");
    }
    let width = names.iter().map(|name| name.len()).max().unwrap_or(0).max(16) + 2;
    let rows = (names.len() / 3).max(1);
    for row in 0..rows {
        let line: Vec<String> = names.iter().skip(row).step_by(rows).map(|name| format!("{name:width$} ")).collect();
        println!("{}", line.concat());
    }
    Ok(())
}
