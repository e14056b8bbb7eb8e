//! Finds out from the kernel which user is at the other end of a control socket, and what that user may ask for.

use cib_core::acl::UNKNOWN_GROUPS;
use harness_node::Caller;
use nix::unistd::{Gid, Group, Uid, User, getgrouplist};
use std::collections::BTreeSet;
use std::ffi::CString;
use std::io;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use tokio::net::UnixStream;
use totem_core::config::Config;

/// Members of this group may use the cluster, as with Pacemaker.
const GROUP: &str = "haclient";

/// Opens a socket to everybody. [`permissions`] then decides who may ask for what.
pub(crate) fn admit_all(socket: &Path) -> io::Result<()> {
    std::fs::set_permissions(socket, std::fs::Permissions::from_mode(0o666))
}

/// Opens a socket to the members of the cluster's group. If the machine has no such group, only its owner can use it.
pub(crate) fn admit_group(socket: &Path) -> io::Result<()> {
    let Some(group) = Group::from_name(GROUP)? else { return Ok(()) };
    // Only root and members of the group can give it to the group.
    match std::os::unix::fs::chown(socket, None, Some(group.gid.as_raw())) {
        Ok(()) => std::fs::set_permissions(socket, std::fs::Permissions::from_mode(0o660)),
        Err(_) => Ok(()),
    }
}

/// Whether a tool runs as root, or as the user that the node itself runs as.
pub(crate) fn is_owner(tool: &UnixStream) -> bool {
    tool.peer_cred().is_ok_and(|peer| peer.uid() == 0 || peer.uid() == Uid::effective().as_raw())
}

/// Users and groups that may use the ring, from the `uidgid` sections of `corosync.conf`.
#[derive(Clone, Debug, Default)]
pub(crate) struct RingUsers {
    users: BTreeSet<u32>,
    groups: BTreeSet<u32>,
    /// Whether the socket was opened to everybody for them. It stays open, and these rules alone decide who may ask for
    /// what.
    open: bool,
}

impl RingUsers {
    pub(crate) fn of(config: &Config) -> RingUsers {
        let map = config.view();
        let numbers =
            |prefix: &str| map.prefixed(prefix).filter_map(|(key, _)| key[prefix.len()..].parse().ok()).collect();
        let (users, groups): (BTreeSet<u32>, BTreeSet<u32>) =
            (numbers("uidgid.config.uid."), numbers("uidgid.config.gid."));
        RingUsers { open: !users.is_empty() || !groups.is_empty(), users, groups }
    }

    /// For a socket that everybody can connect to, and that does not lead to the ring.
    pub(crate) fn without_permissions() -> RingUsers {
        RingUsers { open: true, ..RingUsers::default() }
    }

    /// Whether the socket is open to everybody.
    pub(crate) fn is_open(&self) -> bool {
        self.open
    }

    /// Replaces them. If the socket was opened for them, it stays open.
    pub(crate) fn replace(&mut self, by: RingUsers) {
        *self = RingUsers { open: self.open || by.open, ..by };
    }
}

/// What a connected user may ask for.
#[derive(Debug)]
pub(crate) struct Permissions {
    /// The user, for the access rules of the cluster.
    pub(crate) caller: Caller,
    /// May use everything of the ring.
    pub(crate) ring: bool,
    /// May use the cluster, as far as its access rules allow.
    pub(crate) cluster: bool,
}

/// Finds the user of a tool and what that user may ask for. Looking up users may be slow, so this runs in a thread of
/// its own.
pub(crate) async fn permissions(tool: &UnixStream, ring: &RingUsers) -> io::Result<Permissions> {
    if is_owner(tool) {
        // The name of root needs no look-up.
        let user = tool.peer_cred().is_ok_and(|peer| peer.uid() == 0).then(|| "root".to_owned());
        return Ok(Permissions { caller: Caller { user, groups: Vec::new() }, ring: true, cluster: true });
    }
    let peer = tool.peer_cred()?;
    let (uid, gid) = (Uid::from_raw(peer.uid()), Gid::from_raw(peer.gid()));
    let ring = ring.clone();
    crate::threads::blocking("user look-up", move || known(uid, gid, &ring)).await
}

fn known(uid: Uid, gid: Gid, ring: &RingUsers) -> Permissions {
    let user = User::from_uid(uid).ok().flatten();
    let all = user.as_ref().map_or_else(|| vec![gid], |user| all_groups(user, gid).unwrap_or(vec![gid]));
    // Without `uidgid` sections, the permissions of the socket have already decided.
    let is_member = || Group::from_name(GROUP).ok().flatten().is_some_and(|group| all.contains(&group.gid));
    let caller = match &user {
        Some(user) => Caller { user: Some(user.name.clone()), groups: groups_that_list(user) },
        // A user without a name is called by its number.
        None => Caller { user: Some(uid.to_string()), groups: unknown_groups() },
    };
    let named = ring.users.contains(&uid.as_raw()) || all.iter().any(|gid| ring.groups.contains(&gid.as_raw()));
    Permissions { ring: named || caller.is_privileged(), cluster: !ring.open || is_member(), caller }
}

fn all_groups(user: &User, gid: Gid) -> Option<Vec<Gid>> {
    getgrouplist(&CString::new(user.name.as_str()).ok()?, gid).ok()
}

fn unknown_groups() -> Vec<String> {
    vec![UNKNOWN_GROUPS.to_owned()]
}

/// The groups that count for access control: those that list the user as a member. The primary group does not count by
/// itself [CB-13.2]. A failed look-up must not lift a group's denials.
fn groups_that_list(user: &User) -> Vec<String> {
    let name = |gid| match Group::from_gid(gid) {
        Ok(Some(group)) => (gid != user.gid || group.mem.contains(&user.name)).then_some(group.name),
        Ok(None) if gid == user.gid => None,
        Ok(None) | Err(_) => Some(UNKNOWN_GROUPS.to_owned()),
    };
    all_groups(user, user.gid).map_or_else(unknown_groups, |all| all.into_iter().filter_map(name).collect())
}

/// The groups of a user. They are unknown if this machine does not know the user.
pub fn groups_of(name: &str) -> Vec<String> {
    User::from_name(name).ok().flatten().map_or_else(unknown_groups, |user| groups_that_list(&user))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unknown_users_are_named_by_number() {
        let mut ring = RingUsers { users: [3_999_999_998].into(), groups: BTreeSet::new(), open: true };
        let permissions = |uid| known(Uid::from_raw(uid), Gid::from_raw(3_999_999_990), &ring);
        let root = permissions(0);
        assert_eq!(root.caller.user.as_deref(), Some("root"));
        assert!(root.ring && root.caller.is_privileged());
        let stranger = permissions(3_999_999_999);
        assert_eq!(stranger.caller, Caller { user: Some("3999999999".to_owned()), groups: unknown_groups() });
        assert!(!stranger.ring && !stranger.cluster);
        let named = permissions(3_999_999_998);
        assert!(named.ring && !named.cluster, "uidgid opens the ring alone");
        ring.replace(RingUsers::default());
        let late = known(Uid::from_raw(3_999_999_998), Gid::from_raw(3_999_999_990), &ring);
        assert!(!late.ring && !late.cluster, "the socket is open still, and lets in nobody");
        assert_eq!(groups_of("nobody here"), unknown_groups());
    }
}
