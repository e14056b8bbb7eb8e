//! The accounts of this machine, for people who log in with them [HC-10.1].

use super::error::AccessError;
use nix::unistd::{Group, Uid, User, getgrouplist};
use std::ffi::CString;
use std::io::Write;
use std::path::Path;
use std::process::{Command, Stdio};

/// Members of this group may use the cluster.
const GROUP: &str = "haclient";
/// The program with which `pam_unix` checks passwords, where distributions have it: unix_chkpwd(8).
const CHECKERS: [&str; 2] = ["/usr/sbin/unix_chkpwd", "/sbin/unix_chkpwd"];

fn checker() -> Option<&'static str> {
    CHECKERS.into_iter().find(|path| Path::new(path).exists())
}

/// Checks that this process can tell whether a password is right.
///
/// # Errors
/// Why it cannot.
pub(super) fn usable() -> Result<(), AccessError> {
    match checker() {
        _ if !Uid::effective().is_root() => Err(AccessError::NotRoot),
        None => Err(AccessError::NoChecker { program: CHECKERS[0] }),
        Some(_) => Ok(()),
    }
}

/// Whether this machine has a user of this name, or for `@GROUP` the group.
pub(super) fn exists(name: &str) -> bool {
    match name.strip_prefix('@') {
        Some(group) => matches!(Group::from_name(group), Ok(Some(_))),
        None => matches!(User::from_name(name), Ok(Some(_))),
    }
}

/// Whether this machine has the user, and has it in the group.
pub(super) fn is_in(user: &str, group: &str) -> bool {
    let found = || {
        let (user, group) = (User::from_name(user).ok()??, Group::from_name(group).ok()??);
        Some(getgrouplist(&CString::new(user.name).ok()?, user.gid).ok()?.contains(&group.gid))
    };
    found() == Some(true)
}

/// Whether the user may use the cluster.
pub(super) fn is_client(user: &str) -> bool {
    is_in(user, GROUP)
}

/// Whether the user may use the cluster and has this password, and neither it nor the account has expired [HC-10.2].
pub(super) fn accepts(user: &str, password: &str) -> bool {
    let ask = |question: &str, input: &str| {
        let mut command = Command::new(checker()?);
        command.args([user, question]).env_clear().stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null());
        let mut child = command.spawn().ok()?;
        // It may have ended without reading: its status tells.
        let _ = child.stdin.take()?.write_all(input.as_bytes());
        Some(child.wait().ok()?.success())
    };
    // A password ends with the byte 0 there.
    let is_whole = !password.is_empty() && !password.contains('\0');
    is_whole
        && is_client(user)
        && ask("nonull", &format!("{password}\0")) == Some(true)
        && ask("chkexpiry", "") == Some(true)
}
