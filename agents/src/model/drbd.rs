//! `ocf:linbit:drbd` [RA-13].

use super::behaviour::Behaviour;
use super::context::{Context, because, exit};
use super::replicas::Disk;
use super::state::Role;
use crate::standard::Exit;
use core::time::Duration;

/// A promotion that fails takes at least so long, or recovery would spin.
const FAILED_PROMOTE: Duration = Duration::from_secs(15);

/// The promotion score; `None` = none [RA-13.5].
pub(super) fn score_of(context: &Context<'_>, resource: &str, [a, b, c, d]: [i64; 4]) -> Option<i64> {
    let _ = a;
    let replicas = &context.state.shared.drbd;
    let side = replicas.side(resource, context.node).filter(|side| side.up)?;
    let peers = replicas.peers(resource, context.node);
    let peer_good = peers.iter().any(|p| replicas.side(resource, p).is_some_and(|s| s.disk == Disk::UpToDate));
    let known = replicas.sides.get(resource).is_none_or(|sides| sides.len() <= 1 + peers.len());
    let score = match side.disk {
        Disk::UpToDate if side.primary || (known && !peers.is_empty()) => d,
        Disk::UpToDate => c,
        _ if peer_good => b,
        _ => 0,
    };
    (score > 0).then_some(score)
}

/// `ocf:linbit:drbd`.
pub(super) struct Drbd;

impl Drbd {
    fn resource<'a>(context: &Context<'a>) -> &'a str {
        context.param("drbd_resource").unwrap_or_default()
    }

    fn steps(context: &Context<'_>) -> [i64; 4] {
        let numbers = context.param("adjust_master_score").map(|text| {
            text.split_whitespace().map(str::parse::<i64>).collect::<Result<Vec<_>, _>>().unwrap_or_default()
        });
        match numbers.as_deref() {
            Some([a, b, c, d]) if a <= b && b <= c && c <= d => [*a, *b, *c, *d],
            _ => [0, 10, 1000, 10000],
        }
    }

    /// The checks before every action [RA-13.3].
    fn misconfigured(context: &Context<'_>) -> Option<Exit> {
        let action = context.call.action.as_str();
        if Self::resource(context).is_empty() {
            return Some(exit(if action == "stop" { 0 } else { 6 }));
        }
        if action == "stop" {
            return None;
        }
        let meta = |new: &str, old: &str| {
            context.call.meta(new).or_else(|| context.call.meta(old)).and_then(|v| v.parse::<i64>().ok())
        };
        for (what, value, op, limit) in [
            ("clone-node-max", meta("clone_node_max", "clone_node_max"), "-eq", 1),
            ("master-node-max", meta("promoted_node_max", "master_node_max"), "-eq", 1),
            ("master-max", meta("promoted_max", "master_max"), "-le", 2),
        ] {
            let bad = value.is_some_and(|v| if op == "-eq" { v != limit } else { v > limit });
            if bad {
                let found = value.unwrap_or(0);
                return Some(because(
                    6,
                    format!("meta parameter misconfigured, expected {what} {op} {limit}, but found {found}."),
                ));
            }
        }
        let needs_notify = matches!(action, "start" | "promote" | "demote" | "notify" | "reload");
        let notifies =
            context.call.meta("notify") == Some("true") || context.flag("ignore_missing_notifications", false);
        (needs_notify && !notifies).then(|| {
            because(6, "you really should enable notify when using this RA (or set ignore_missing_notifications=true)")
        })
    }

    fn update_score(context: &mut Context<'_>) {
        let score = score_of(context, Self::resource(context), Self::steps(context));
        context.score(score);
    }

    fn status(context: &Context<'_>) -> u8 {
        match context.state.shared.drbd.side(Self::resource(context), context.node) {
            Some(side) if side.up && side.primary => 8,
            Some(side) if side.up => 0,
            _ => 7,
        }
    }

    /// With `stop_outdates_secondary`: while another node stays Primary, this one's data will be old.
    fn maybe_outdate(context: &mut Context<'_>) {
        let meta = |name: &str| {
            context.call.meta(name).unwrap_or_default().split_whitespace().map(str::to_owned).collect::<Vec<_>>()
        };
        let stopping = meta("notify_stop_uname");
        let other = meta("notify_master_uname").into_iter().any(|n| n != context.node && !stopping.contains(&n));
        if context.flag("stop_outdates_secondary", false) && other {
            let (resource, node) = (Self::resource(context).to_owned(), context.node.to_owned());
            context.state.shared.drbd.side_mut(&resource, &node).disk = Disk::Outdated;
        }
    }
}

impl Behaviour for Drbd {
    fn duration(&self, context: &Context<'_>) -> Duration {
        let resource = Self::resource(context);
        match context.call.action.as_str() {
            "start" => Duration::from_millis(500),
            "promote" if !context.state.shared.drbd.may_promote(resource, context.node) => FAILED_PROMOTE.mul_f64(1.2),
            "promote" | "demote" | "stop" => Duration::from_millis(200),
            _ => Duration::from_millis(50),
        }
    }

    fn act(&self, context: &mut Context<'_>) -> Exit {
        let action = context.call.action.as_str();
        if action == "meta-data" {
            return exit(0);
        }
        if let Some(bad) = Self::misconfigured(context) {
            return bad;
        }
        let (resource, node) = (Self::resource(context).to_owned(), context.node.to_owned());
        context.state.settle_replicas(context.now);
        let status = Self::status(context);
        let replicas = &mut context.state.shared.drbd;
        let result = match (action, status) {
            ("monitor" | "status", 7) if context.call.interval_ms == 0 => return exit(7),
            ("monitor" | "status", status) => exit(status),
            ("start", _) => {
                let allowed_two =
                    context.call.meta("master_max").or_else(|| context.call.meta("promoted_max")) == Some("2");
                if allowed_two {
                    replicas.two_primaries.insert(resource.clone());
                }
                let side = replicas.side_mut(&resource, &node);
                (side.up, side.primary) = (true, false);
                exit(0)
            }
            ("promote" | "demote", 7) if action == "promote" => {
                because(1, "cannot promote a resource that was not started")
            }
            ("promote" | "demote", 7) => exit(1),
            ("promote", 8) | ("demote", 0) => exit(0),
            ("promote", _) if replicas.may_promote(&resource, &node) => {
                replicas.promote(&resource, &node);
                exit(0)
            }
            ("promote", _) => because(1, "Refusing to be promoted to Primary without access to UpToDate data"),
            ("demote", _) => {
                replicas.side_mut(&resource, &node).primary = false;
                exit(0)
            }
            ("stop", _) => {
                let side = replicas.side_mut(&resource, &node);
                (side.up, side.primary, side.stand_alone) = (false, false, false);
                context.state.settle_replicas(context.now);
                Self::maybe_outdate(context);
                context.score(None);
                return exit(0);
            }
            ("notify", _) => {
                let post = context.call.meta("notify_type") == Some("post");
                if post && status != 7 {
                    Self::update_score(context);
                }
                return exit(0);
            }
            ("reload", 7) => exit(1),
            ("reload" | "validate-all", _) => exit(0),
            _ => return exit(3),
        };
        context.state.settle_replicas(context.now);
        if action != "validate-all" {
            Self::update_score(context);
        }
        result
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        match Self::status(context) {
            8 => Some(Role::Promoted),
            0 => Some(Role::Started),
            _ => None,
        }
    }
}
