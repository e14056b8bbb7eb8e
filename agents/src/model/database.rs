//! Databases with replication: mysql, mariadb, pgsql, redis, galera [RA-12.7], [RA-12.8], [RA-12.13].

use super::behaviour::{Behaviour, usual_duration};
use super::context::{Context, because, exit};
use super::heartbeat::{has, put, started, take};
use super::state::Role;
use crate::standard::Exit;
use core::time::Duration;

fn process(context: &Context<'_>) -> String {
    format!("process:{}", context.call.resource)
}

fn promotable(context: &Context<'_>) -> bool {
    let most = context.call.meta("master_max").or_else(|| context.call.meta("promoted_max"));
    context.call.meta("promotable") == Some("true") || most.is_some_and(|n| n.parse::<u32>().is_ok_and(|n| n > 0))
}

fn role_of(context: &Context<'_>) -> Option<Role> {
    let value = context.here().objects.get(&process(context))?;
    Some(if value == "promoted" { Role::Promoted } else { Role::Started })
}

/// The replication position stored on a node's disk.
fn position(context: &Context<'_>, node: &str) -> u64 {
    let key = format!("data:{}", context.call.resource);
    context.state.shared.disks.get(node).and_then(|d| d.get(&key)).and_then(|v| v.parse().ok()).unwrap_or(0)
}

fn set_position(context: &mut Context<'_>, node: &str, position: u64) {
    let key = format!("data:{}", context.call.resource);
    context.state.shared.disks.entry(node.to_owned()).or_default().insert(key, position.to_string());
}

/// The nodes besides this one where the instance runs and that can be reached.
fn others(context: &Context<'_>) -> Vec<String> {
    let process = process(context);
    let here = context.node;
    let runs = |name: &&String| context.state.nodes.get(*name).is_some_and(|n| n.objects.contains_key(&process));
    let names = context.state.nodes.keys().filter(|name| *name != here);
    names.filter(runs).filter(|name| context.state.is_up(name) && !context.state.is_cut(here, name)).cloned().collect()
}

/// The primary writes, and what it writes reaches every copy that is connected.
fn replicate(context: &mut Context<'_>) {
    let node = context.node.to_owned();
    let next = position(context, &node) + 1;
    for copy in others(context) {
        set_position(context, &copy, next);
    }
    set_position(context, &node, next);
}

/// The actions that all kinds of servers have in common; `None` for those that depend on replication.
fn plain(context: &mut Context<'_>) -> Option<Exit> {
    let running = has(context, &process(context));
    match context.call.action.as_str() {
        "meta-data" | "validate-all" => Some(exit(0)),
        "monitor" | "status" if !running => Some(exit(7)),
        _ => None,
    }
}

/// `mysql`: one writable primary with read-only replicas.
pub(super) struct Mysql;

impl Behaviour for Mysql {
    fn duration(&self, context: &Context<'_>) -> Duration {
        if context.call.action == "start" { Duration::from_secs(2) } else { usual_duration(&context.call.action) }
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        if let Some(end) = plain(context) {
            return end;
        }
        let process = process(context);
        let role = role_of(context);
        let roles = promotable(context);
        match (context.call.action.as_str(), role) {
            ("start", None) => {
                put(context, &process, "started");
                if roles {
                    context.score(Some(1));
                }
            }
            ("start", _) => {}
            ("stop", _) => {
                take(context, &process);
                if roles {
                    context.score(None);
                }
            }
            ("monitor" | "status", Some(Role::Promoted)) => {
                replicate(context);
                context.score(Some(2));
                return exit(8);
            }
            ("monitor" | "status", _) => {
                if roles {
                    context.score(Some(1));
                }
            }
            ("promote", Some(_)) if roles => {
                put(context, &process, "promoted");
                let most = context.number("max_slave_lag", 3600);
                let name = format!("{}_REPL_INFO", context.call.resource);
                let value = format!("{}|mysql-bin.000001|{}", context.node, position(context, context.node));
                context.effects.push(super::Effect::Property { name, value: Some(value) });
                context.score(Some(most + 1));
            }
            ("demote", Some(_)) if roles => {
                put(context, &process, "started");
                context.score(Some(1));
            }
            ("promote" | "demote", _) => return exit(1),
            ("notify" | "validate-all", _) => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        role_of(context)
    }
}

/// `mariadb`: the most advanced replica is promoted, once all have published their positions.
pub(super) struct Mariadb;

impl Mariadb {
    fn gtid(context: &Context<'_>) -> String {
        format!("{}-gtid", context.call.resource)
    }

    /// Gives the promotion score to the most advanced node, if enough have published their positions.
    fn choose(context: &mut Context<'_>) {
        let attribute = Self::gtid(context);
        let (here, all) = (context.node.to_owned(), context.param("node_list").unwrap_or_default().to_owned());
        let held: Vec<(u64, &str)> = all
            .split_whitespace()
            .filter_map(|n| Some((context.state.attribute(n, &attribute)?.rsplit('-').next()?.parse().ok()?, n)))
            .collect();
        let instances =
            context.call.meta("clone_max").and_then(|n| n.parse().ok()).unwrap_or(all.split_whitespace().count());
        if held.len() + 1 < instances.max(1) {
            return;
        }
        // Among equals the first of the list.
        let most = held.iter().map(|(p, _)| *p).max();
        let best = held.iter().find(|(p, _)| Some(*p) == most).map(|(_, n)| *n);
        if best == Some(&*here) {
            context.score(Some(100));
        }
    }
}

impl Behaviour for Mariadb {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        if let Some(end) = plain(context) {
            return end;
        }
        let process = process(context);
        let role = role_of(context);
        match (context.call.action.as_str(), role) {
            ("start", None) => {
                if !promotable(context) || context.param("node_list").is_none() {
                    return exit(1);
                }
                put(context, &process, "started");
                let (name, held) = (Self::gtid(context), position(context, context.node));
                context.publish(&name, Some(format!("0-1-{held}")), None);
                Self::choose(context);
            }
            ("stop", _) => {
                take(context, &process);
                let name = Self::gtid(context);
                context.publish(&name, None, None);
                context.score(None);
            }
            ("monitor" | "status", Some(Role::Promoted)) => {
                replicate(context);
                return exit(8);
            }
            ("monitor" | "status", _) => Self::choose(context),
            ("promote", Some(_)) => {
                put(context, &process, "promoted");
                let name = Self::gtid(context);
                let nodes: Vec<String> = context.state.nodes.keys().cloned().collect();
                for node in nodes {
                    context.publish_for(&node, &name, None, None, false);
                }
                context.score(Some(100));
            }
            ("demote", Some(_)) => {
                put(context, &process, "started");
                context.score(None);
            }
            ("promote" | "demote", None) => return exit(1),
            ("start" | "notify" | "validate-all", _) => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        role_of(context)
    }
}

/// `pgsql`, with streaming replication if `rep_mode` says so.
pub(super) struct Pgsql;

const CANNOT: i64 = -1_000_000;

impl Pgsql {
    fn lock(context: &Context<'_>) -> String {
        format!("{}/PGSQL.lock", context.param("tmpdir").unwrap_or("/var/lib/pgsql/tmp"))
    }

    fn status(context: &mut Context<'_>, node: &str, value: &str) {
        let name = format!("{}-status", context.call.resource);
        context.publish_for(node, &name, Some(value.to_owned()), None, false);
    }

    fn data(context: &mut Context<'_>, node: &str, value: &str) {
        let name = format!("{}-data-status", context.call.resource);
        context.publish_for(node, &name, Some(value.to_owned()), None, true);
    }

    fn score(context: &mut Context<'_>, node: &str, score: i64) {
        let name = format!("master-{}", context.call.resource);
        context.publish_for(node, &name, Some(super::context::score_text(score)), None, false);
    }

    /// The primary scores each standby by its connection.
    fn primary(context: &mut Context<'_>) {
        let node = context.node.to_owned();
        replicate(context);
        Self::data(context, &node, "LATEST");
        Self::status(context, &node, "PRI");
        let connected = others(context);
        let list = context.param("node_list").unwrap_or_default().to_owned();
        let sync = context.param("rep_mode") == Some("sync");
        let mut first = true;
        for standby in list.split_whitespace().filter(|n| *n != node) {
            if !connected.iter().any(|n| n == standby) {
                Self::data(context, standby, "DISCONNECT");
                Self::score(context, standby, CANNOT);
                continue;
            }
            let (data, status, score) = match (sync, std::mem::take(&mut first)) {
                (true, true) => ("STREAMING|SYNC", "HS:sync", 100),
                (true, false) => ("STREAMING|POTENTIAL", "HS:potential", CANNOT),
                (false, _) if list.split_whitespace().count() <= 2 => ("STREAMING|ASYNC", "HS:async", 100),
                (false, _) => ("STREAMING|ASYNC", "HS:async", CANNOT),
            };
            Self::data(context, standby, data);
            Self::status(context, standby, status);
            Self::score(context, standby, score);
        }
    }

    /// A standby without a primary: the one with the newest log may be promoted after three consistent monitors.
    fn standby(context: &mut Context<'_>) {
        let node = context.node.to_owned();
        let process = process(context);
        let has_primary =
            context.state.nodes.values().any(|n| !n.down && n.objects.get(&process).is_some_and(|v| v == "promoted"));
        if has_primary {
            return;
        }
        Self::status(context, &node, "HS:alone");
        let name = format!("{}-data-status", context.call.resource);
        let data = context.state.attribute(&node, &name).unwrap_or_default().to_owned();
        let sync = context.param("rep_mode") == Some("sync");
        let right = match data.as_str() {
            "" | "LATEST" | "STREAMING|SYNC" => true,
            "STREAMING|ASYNC" => !sync,
            _ => false,
        };
        let mine = position(context, &node);
        let newest = others(context).iter().all(|other| position(context, other) <= mine);
        let checks_key = format!("checks:{}", context.call.resource);
        if !right || !newest {
            take(context, &checks_key);
            return;
        }
        let checks = context.here().objects.get(&checks_key).and_then(|v| v.parse::<i64>().ok()).unwrap_or(0) + 1;
        put(context, &checks_key, &checks.to_string());
        if checks >= context.number("xlog_check_count", 3) {
            Self::score(context, &node, 1000);
        }
    }

    fn replicated(context: &mut Context<'_>, role: Option<Role>) -> Exit {
        let (process, node, lock) = (process(context), context.node.to_owned(), Self::lock(context));
        match (context.call.action.as_str(), role) {
            ("start", Some(_)) => return exit(1),
            ("start", None) => {
                Self::status(context, &node, "STOP");
                Self::score(context, &node, CANNOT);
                if context.disk_mut().contains_key(&lock) {
                    let reason = format!("My data may be inconsistent. You have to remove {lock} file to force start.");
                    return because(1, reason);
                }
                put(context, &process, "started");
                Self::status(context, &node, "HS:alone");
            }
            ("monitor" | "status", Some(Role::Promoted)) => {
                Self::primary(context);
                return exit(8);
            }
            ("monitor" | "status", _) => Self::standby(context),
            ("promote", Some(_)) => {
                let list = context.param("node_list").unwrap_or_default().to_owned();
                for other in list.split_whitespace().filter(|n| *n != node) {
                    Self::data(context, other, "DISCONNECT");
                    Self::score(context, other, CANNOT);
                }
                context.disk_mut().insert(lock, String::new());
                put(context, &process, "promoted");
                Self::data(context, &node, "LATEST");
                Self::score(context, &node, 1000);
                Self::status(context, &node, "PRI");
            }
            ("promote", None) => return exit(1),
            ("demote" | "stop", _) => {
                let alone = context.call.meta("notify_slave_uname").is_none_or(|names| names.trim().is_empty());
                if role == Some(Role::Promoted) && alone {
                    context.disk_mut().remove(&lock);
                }
                Self::score(context, &node, CANNOT);
                // A primary cannot become a standby again without being stopped.
                take(context, &process);
                Self::status(context, &node, "STOP");
            }
            ("notify" | "validate-all", _) => {}
            _ => return exit(3),
        }
        exit(0)
    }
}

impl Behaviour for Pgsql {
    fn duration(&self, context: &Context<'_>) -> Duration {
        Duration::from_millis(match context.call.action.as_str() {
            "start" | "promote" | "stop" | "demote" => 1000,
            _ => 50,
        })
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        if let Some(end) = plain(context) {
            return end;
        }
        let role = role_of(context);
        if matches!(context.param("rep_mode"), Some("async" | "sync")) {
            return Self::replicated(context, role);
        }
        let process = process(context);
        match (context.call.action.as_str(), role) {
            ("start", _) => put(context, &process, "started"),
            ("stop", _) => take(context, &process),
            ("monitor" | "status" | "notify" | "validate-all", _) => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn crash(&self, context: &mut Context<'_>) {
        let process = process(context);
        take(context, &process);
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        role_of(context)
    }
}

/// `redis` and `galera`: two roles, with a higher score for the node with the newest data.
pub(super) struct Scored {
    /// For the last known primary (or the node to bootstrap from), and for others.
    pub(super) scores: (i64, i64),
}

impl Scored {
    fn update_score(&self, context: &Context<'_>) -> i64 {
        let key = format!("primary:{}", context.call.resource);
        let last = context.state.shared.last_primary.get(&key);
        if last.is_none_or(|node| node == context.node) { self.scores.0 } else { self.scores.1 }
    }
}

impl Behaviour for Scored {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        if let Some(end) = plain(context) {
            return end;
        }
        let process = process(context);
        let role = role_of(context);
        match (context.call.action.as_str(), role) {
            ("start", None) => {
                put(context, &process, "started");
                let update_score = self.update_score(context);
                context.score(Some(update_score));
            }
            ("stop", _) => {
                take(context, &process);
                context.score(None);
            }
            ("monitor" | "status", Some(Role::Promoted)) => return exit(8),
            ("monitor" | "status", _) => {
                let update_score = self.update_score(context);
                context.score(Some(update_score));
            }
            ("promote", Some(_)) => {
                put(context, &process, "promoted");
                let (key, node) = (format!("primary:{}", context.call.resource), context.node.to_owned());
                context.state.shared.last_primary.insert(key, node);
                context.score(Some(self.scores.0));
            }
            ("demote", Some(_)) => put(context, &process, "started"),
            ("promote" | "demote", None) => return exit(7),
            ("start" | "notify" | "validate-all", _) => {}
            _ => return exit(3),
        }
        exit(0)
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        match role_of(context) {
            Some(Role::Promoted) => Some(Role::Promoted),
            other => started(other.is_some()),
        }
    }
}
