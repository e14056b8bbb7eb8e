//! Reading scenario files.

use super::coverage::CoverageMark;
use super::event::action;
use super::words::Words;
use super::{Action, At, Condition, Invariant, NetworkSetting, Recovery, Remote, Scenario, ScenarioError, Script};
use crate::Bug;
use crate::world::network::MAX_LINKS;

const STATEMENTS: &str = "'title', 'seed', 'nodes', 'remote', 'guest', 'links', 'link', 'totem', 'quorum', 'votes', \
    'nat', 'sequence', 'network', 'pacemaker', 'guardian', 'watchdog', 'sbd', 'configure', 'settles', 'mutation', \
    'agents', 'duration', 'until', 'at', 'by', 'reaches', 'during', 'always' or 'never'";

pub(super) type Lines<'l> = dyn Iterator<Item = (usize, &'l str)> + 'l;

impl Script {
    /// Reads a scenario file.
    ///
    /// # Errors
    /// The first error, with line, column and what was expected there.
    pub fn read(text: &str) -> Result<Script, ScenarioError> {
        let mut script = Script::default();
        let mut lines = text.lines().enumerate().map(|(i, l)| (i + 1, l));
        while let Some((number, line)) = lines.next() {
            let mut words = Words::new(number, line);
            if words.is_done() {
                continue;
            }
            script.statement(&mut words, &mut lines)?;
            words.end()?;
        }
        if script.scenario.nodes.is_empty() {
            let line = text.lines().count().max(1);
            return Err(ScenarioError { line, column: 1, what: "expected a statement 'nodes NAME...'".to_owned() });
        }
        Ok(script)
    }

    fn statement(&mut self, words: &mut Words<'_>, lines: &mut Lines<'_>) -> Result<(), ScenarioError> {
        let (s, line) = (&mut self.scenario, words.line());
        match words.next(STATEMENTS)? {
            "title" => s.title = words.rest().to_owned(),
            "seed" => s.seed = Some(words.number("a number")?),
            "until" => s.until = Some(words.duration()?),
            "configure" => {
                s.configuration_line = line + 1;
                s.configuration.push_str(&block(words, lines)?);
            }
            "at" => match (words.duration()?, action(s, words, lines)?) {
                (time, Action::Event(what)) => s.events.push(At { time, what, line }),
                (time, Action::Step(what)) => self.steps.push(At { time, what, line }),
            },
            "mutation" => self.bug = Some(words.parsed(&format!("one of {}", Bug::names().join(", ")), Bug::of_name)?),
            "agents" => self.ideal_agents = words.expect("ideal").map(|()| true)?,
            "model" => self.detailed = words.expect("detailed").map(|()| true)?,
            "refusals" => self.refusals_fail = words.expect("fail").map(|()| true)?,
            "oracles" => self.with_oracles = words.expect("on").map(|()| true)?,
            "disruptions" => self.disruptions_fail = words.expect("fail").map(|()| true)?,
            "outages" => self.outages_fail = words.expect("fail").map(|()| true)?,
            "ownership" => self.without_record = words.expect("off").map(|()| true)?,
            "marks" => self.without_marks = words.expect("off").map(|()| true)?,
            "reaches" => self.coverage.push(CoverageMark::read(words)?),
            "duration" => {
                let key = (words.next("a resource")?.to_owned(), words.next("an action")?.to_owned());
                self.durations.insert(key, words.duration()?);
            }
            keyword @ ("settles" | "spared" | "by" | "during" | "always" | "never") => {
                self.expectation(keyword, words)?
            }
            keyword => self.cluster_statement(keyword, words)?,
        }
        Ok(())
    }

    /// Reads the rest of a statement about machines, their software or the network.
    fn cluster_statement(&mut self, keyword: &str, words: &mut Words<'_>) -> Result<(), ScenarioError> {
        let s = &mut self.scenario;
        match keyword {
            "nodes" => declare(s, words, "the name of a node", |s, name| s.nodes.push(name))?,
            "remote" => declare(s, words, "the name of a remote host", |s, name| {
                s.remotes.push(Remote { name, container: None });
            })?,
            "guest" => {
                let name = unused(s, words, "the name of a guest")?;
                let container = Some(words.after("in")?.next("the resource that contains it")?.to_owned());
                s.remotes.push(Remote { name, container });
            }
            "links" => s.links = words.number_up_to(MAX_LINKS as u8, "a number of links from 1 to 8")?,
            "link" => {
                let link = link(s, words)?;
                let (key, value) = key_value(words)?;
                s.interfaces.push((link, key, value));
            }
            "totem" => s.totem.push(key_value(words)?),
            "quorum" => s.quorum.push(key_value(words)?),
            "network" => s.network.push(network(s, words)?),
            "votes" => self.votes.push((node(s, words)?, words.number("a number of votes")?)),
            "nat" => self.nat.extend(nodes(s, words)?),
            "sequence" => self.sequence = words.number("a number up to 4294967295")?,
            "format" => return Err(words.unsupported("'ownership off', or 'pacemaker NODE...'")),
            "pacemaker" => self.pacemakers.extend(nodes(s, words)?),
            "guardian" => self.supervision.supervisors.extend(nodes(s, words)?),
            "sbd" => self.supervision.sbd.extend(nodes(s, words)?),
            "watchdog" if words.accept("pauses") => self.supervision.pausing_watchdogs.extend(nodes(s, words)?),
            "watchdog" => {
                let timeout = words.duration()?;
                self.supervision.watchdogs.extend(nodes(s, words)?.into_iter().map(|name| (name, timeout)));
            }
            _ => return Err(words.reject(STATEMENTS)),
        }
        Ok(())
    }

    /// Reads the rest of a statement about what must hold.
    fn expectation(&mut self, keyword: &str, words: &mut Words<'_>) -> Result<(), ScenarioError> {
        let (s, line) = (&mut self.scenario, words.line());
        match (keyword, words.peek_at(1)) {
            ("settles", _) => s.settles = true,
            ("spared", _) => {
                self.spared = Some(At { what: nodes_before("from", s, words)?, time: words.duration()?, line })
            }
            ("by", Some("format")) => {
                let time = words.duration()?;
                let what = words.after("format")?.number_up_to(u8::MAX, "a message format, such as 2")?.into();
                words.expect("confirmed")?;
                self.confirmed.push(At { time, what, line });
            }
            ("by", _) => s.expectations.push(At { time: words.duration()?, what: condition(s, words)?, line }),
            ("always", Some("back")) => {
                let resource = words.next("a resource")?.to_owned();
                s.recoveries.push(Recovery {
                    resource,
                    within: words.after("back")?.after("within")?.duration()?,
                    line,
                });
            }
            ("during", _) => {
                let (during, never) = (Some(words.range()?), words.accept("never"));
                if !never && !words.accept("always") {
                    return Err(words.expected("'always' or 'never'"));
                }
                s.invariants.push(Invariant { condition: condition(s, words)?, never, during, line });
            }
            _ => {
                let never = keyword == "never";
                s.invariants.push(Invariant { condition: condition(s, words)?, never, during: None, line });
            }
        }
        Ok(())
    }
}

/// Reads one or more new names.
fn declare(
    s: &mut Scenario,
    words: &mut Words<'_>,
    what: &str,
    add: fn(&mut Scenario, String),
) -> Result<(), ScenarioError> {
    loop {
        let name = unused(s, words, what)?;
        add(s, name);
        if words.is_done() {
            return Ok(());
        }
    }
}

/// A name that neither a node nor a remote host has.
fn unused(s: &Scenario, words: &mut Words<'_>, what: &str) -> Result<String, ScenarioError> {
    match words.peek() {
        Some(name) if places(s).any(|n| n == name) => Err(words.expected("a name that is not used yet")),
        _ => words.next(what).map(str::to_owned),
    }
}

/// Where resources may run: nodes and remote hosts.
fn places(s: &Scenario) -> impl Iterator<Item = &str> {
    s.nodes.iter().chain(s.remotes.iter().map(|r| &r.name)).map(String::as_str)
}

/// A node or a remote host.
pub(super) fn place(s: &Scenario, words: &mut Words<'_>) -> Result<String, ScenarioError> {
    one_of(places(s).collect(), words)
}

fn one_of(names: Vec<&str>, words: &mut Words<'_>) -> Result<String, ScenarioError> {
    words.parsed(&format!("a node ({})", names.join(", ")), |word| names.contains(&word).then(|| word.to_owned()))
}

fn key_value(words: &mut Words<'_>) -> Result<(String, String), ScenarioError> {
    let key = words.next("a key of corosync.conf")?.trim_end_matches(':').to_owned();
    let is_quoted = words.peek().is_some_and(|word| word.starts_with('"'));
    Ok((key, if is_quoted { words.quoted()? } else { words.next("its value")?.to_owned() }))
}

pub(super) fn network(s: &Scenario, words: &mut Words<'_>) -> Result<(NetworkSetting, Option<u8>), ScenarioError> {
    const WORDS: &str = "'loss', 'delay', 'duplicate' or 'spikes'";
    let setting = match words.next(WORDS)? {
        "loss" => NetworkSetting::Loss(words.share()?),
        "duplicate" => NetworkSetting::Duplicate(words.share()?),
        "delay" => words.range().map(|(from, to)| NetworkSetting::Delay(from, to))?,
        "spikes" => NetworkSetting::Spikes(words.share()?, words.duration()?),
        _ => return Err(words.reject(WORDS)),
    };
    Ok((setting, on_link(s, words)?))
}

/// The number of a link.
fn link(s: &Scenario, words: &mut Words<'_>) -> Result<u8, ScenarioError> {
    let last = s.links.max(1) - 1;
    let what = format!("a link from 0 to {last} (after a statement 'links N')");
    words.parsed(&what, |word| word.parse().ok().filter(|link| *link <= last))
}

/// `on link L`, if the words say so.
pub(super) fn on_link(s: &Scenario, words: &mut Words<'_>) -> Result<Option<u8>, ScenarioError> {
    if !words.accept("on") {
        return Ok(None);
    }
    words.expect("link")?;
    link(s, words).map(Some)
}

/// Reads `{`, and the lines up to one that is only `}`.
pub(super) fn block(words: &mut Words<'_>, lines: &mut Lines<'_>) -> Result<String, ScenarioError> {
    let line = words.after("{")?.line();
    let mut text = String::new();
    for (_, l) in lines {
        if l.trim() == "}" {
            return Ok(text);
        }
        text.push_str(l);
        text.push('\n');
    }
    Err(ScenarioError { line, column: 1, what: "expected a line '}' that ends this block".to_owned() })
}

pub(super) fn node(s: &Scenario, words: &mut Words<'_>) -> Result<String, ScenarioError> {
    one_of(s.nodes.iter().map(String::as_str).collect(), words)
}

/// Reads one or more nodes.
pub(super) fn nodes(s: &Scenario, words: &mut Words<'_>) -> Result<Vec<String>, ScenarioError> {
    let mut names = vec![node(s, words)?];
    while !words.is_done() {
        names.push(node(s, words)?);
    }
    Ok(names)
}

/// Reads one or more nodes, and the word that ends them.
pub(super) fn nodes_before(end: &str, s: &Scenario, words: &mut Words<'_>) -> Result<Vec<String>, ScenarioError> {
    let mut names = vec![node(s, words)?];
    while !words.accept(end) {
        names.push(node(s, words)?);
    }
    Ok(names)
}

/// Reads `RESOURCE on NODE is N`.
pub(super) fn fail_count<T>(
    s: &Scenario,
    words: &mut Words<'_>,
    make: fn(String, String, String) -> T,
) -> Result<T, ScenarioError> {
    let (resource, node) = (words.next("a resource")?.to_owned(), place(s, words.after("on")?)?);
    Ok(make(resource, node, words.after("is")?.next("a number or INFINITY")?.to_owned()))
}

fn condition(s: &Scenario, words: &mut Words<'_>) -> Result<Condition, ScenarioError> {
    let subject = match words.next("a condition")? {
        "not" => return Ok(Condition::Not(Box::new(condition(s, words)?))),
        "stable" => return Ok(Condition::Stable),
        "one" => return words.expect("dc").map(|()| Condition::OneDc),
        "new" => return words.expect("ring").map(|()| Condition::NewRing),
        "at" => {
            let promoted = words.after("most")?.after("one")?.accept("promoted");
            let resource = words.next("a resource")?.to_owned();
            return Ok(if promoted { Condition::AtMostOnePromoted(resource) } else { Condition::AtMostOne(resource) });
        }
        "failcount" => return fail_count(s, words, Condition::FailCount),
        subject => subject.to_owned(),
    };
    // A remote node has the same name as the resource that connects to it. Other conditions refer to that resource.
    let is_about_host = matches!(words.peek(), Some("online" | "offline" | "fenced"));
    if s.nodes.contains(&subject) || (is_about_host && s.remotes.iter().any(|r| r.name == subject)) {
        node_condition(s, subject, words)
    } else {
        resource_condition(s, subject, words)
    }
}

fn node_condition(s: &Scenario, name: String, words: &mut Words<'_>) -> Result<Condition, ScenarioError> {
    const WORDS: &str =
        "'is dc', 'online', 'offline', 'quorate', 'inquorate', 'fenced', 'reaches NODE' or 'sends to NODE'";
    Ok(match words.next(WORDS)? {
        "reaches" => Condition::Reaches(name, node(s, words)?, on_link(s, words)?),
        "sends" => {
            let other = node(s, words.after("to")?)?;
            Condition::SendsOn(name, other, on_link(s, words)?.ok_or_else(|| words.expected("'on link L'"))?)
        }
        "is" => words.expect("dc").map(|()| Condition::Dc(name))?,
        "online" => Condition::NodeOnline(name),
        "offline" => Condition::NodeOffline(name),
        "quorate" => Condition::Quorate(name),
        "inquorate" => Condition::Inquorate(name),
        "fenced" => Condition::Fenced(name),
        _ => return Err(words.reject(WORDS)),
    })
}

fn resource_condition(s: &Scenario, name: String, words: &mut Words<'_>) -> Result<Condition, ScenarioError> {
    const WORDS: &str = "'started', 'promoted', 'stopped' or 'on N nodes'";
    let make = match words.next(WORDS)? {
        "on" => {
            let count = words.number("a number of nodes")?;
            return words.expect("nodes").map(|()| Condition::Instances(name, count));
        }
        "started" => Condition::Started,
        "promoted" => Condition::Promoted,
        "stopped" => Condition::Stopped,
        _ => return Err(words.reject(WORDS)),
    };
    Ok(make(name, if words.accept("on") { Some(place(s, words)?) } else { None }))
}
