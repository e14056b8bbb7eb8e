//! Reads and sets owner, mode and ACL. Users and groups go by name, because their numbers differ between machines.

use harness_node::admin::{Access, AclEntry};
use nix::unistd::{Group, User};
use rustix::fs::{XattrFlags, fremovexattr, fsetxattr, getxattr};
use rustix::io::Errno;
use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::Path;

/// Holds [`VERSION`], then tag, permissions and id of each entry, little-endian (`linux/posix_acl_xattr.h`).
const ATTRIBUTE: &str = "system.posix_acl_access";
const VERSION: [u8; 4] = 2_u32.to_le_bytes();
/// The largest value of an extended attribute, see xattr(7).
const LARGEST_VALUE: usize = 64 << 10;
// Tags of entries (`linux/posix_acl.h`).
const NAMED_USER: u16 = 2;
const OWNING_GROUP: u16 = 4;
const NAMED_GROUP: u16 = 8;

pub(super) fn read(path: &Path) -> io::Result<Access> {
    let (found, acl) = (fs::metadata(path)?, read_acl(path)?);
    // A directory keeps its sticky and set-group-ID bits.
    let mode = mode_without(&acl, found.mode() & if found.is_dir() { 0o3777 } else { 0o777 });
    Ok(Access { mode, user: user_name(found.uid()), group: group_name(found.gid()), acl })
}

/// Gives these permissions to a file or directory that only its owner can use so far.
pub(super) fn apply(access: &Access, file: &fs::File) -> io::Result<()> {
    // It may have inherited the default ACL of its directory.
    match fremovexattr(file, ATTRIBUTE) {
        Ok(()) | Err(Errno::NODATA | Errno::NOTSUP) => {}
        Err(error) => return Err(error.into()),
    }
    fchown(file, Some(user_id(&access.user)?), Some(group_id(&access.group)?))?;
    file.set_permissions(Permissions::from_mode(access.mode & 0o3777))?;
    if access.acl.is_empty() {
        return Ok(());
    }
    fsetxattr(file, ATTRIBUTE, &encode(&access.acl)?, XattrFlags::empty())
        .map_err(|error| io::Error::other(format!("cannot set the ACL: {error}")))
}

/// A mode that allows nobody more than the ACL does. The group bits of `mode` are the ACL's mask, see acl(5).
fn mode_without(acl: &[AclEntry], mode: u32) -> u32 {
    acl.iter().fold(mode, |safe, entry| {
        let denied = !(u32::from(entry.permissions) & (mode >> 3)) & 0o7;
        match entry.tag {
            OWNING_GROUP => safe & !(denied << 3),
            NAMED_USER | NAMED_GROUP => safe & !((denied << 3) | denied),
            _ => safe,
        }
    })
}

fn read_acl(path: &Path) -> io::Result<Vec<AclEntry>> {
    let mut value = vec![0; LARGEST_VALUE];
    let length = match getxattr(path, ATTRIBUTE, &mut value[..]) {
        Err(Errno::NODATA | Errno::NOTSUP) => return Ok(Vec::new()),
        length => length?,
    };
    let entries = value[..length].strip_prefix(&VERSION).ok_or_else(|| io::Error::other("unknown ACL format"))?;
    let entry = |bytes: &[u8; 8]| {
        let bits = u64::from_le_bytes(*bytes);
        let (tag, permissions, id) = (bits as u16, (bits >> 16) as u16, (bits >> 32) as u32);
        let name = match tag {
            NAMED_USER => Some(user_name(id)),
            NAMED_GROUP => Some(group_name(id)),
            _ => None,
        };
        AclEntry { tag, permissions, name }
    };
    Ok(entries.as_chunks().0.iter().map(entry).collect())
}

fn encode(acl: &[AclEntry]) -> io::Result<Vec<u8>> {
    let mut value = VERSION.to_vec();
    for AclEntry { tag, permissions, name } in acl {
        let id = match name {
            Some(name) if *tag == NAMED_USER => user_id(name)?,
            Some(name) => group_id(name)?,
            None => u32::MAX,
        };
        value.extend(tag.to_le_bytes().into_iter().chain(permissions.to_le_bytes()).chain(id.to_le_bytes()));
    }
    Ok(value)
}

fn user_name(id: u32) -> String {
    User::from_uid(id.into()).ok().flatten().map_or_else(|| id.to_string(), |user| user.name)
}

fn group_name(id: u32) -> String {
    Group::from_gid(id.into()).ok().flatten().map_or_else(|| id.to_string(), |group| group.name)
}

fn user_id(name: &str) -> io::Result<u32> {
    number(User::from_name(name).ok().flatten().map(|user| user.uid.as_raw()), "user", name)
}

fn group_id(name: &str) -> io::Result<u32> {
    number(Group::from_name(name).ok().flatten().map(|group| group.gid.as_raw()), "group", name)
}

fn number(found: Option<u32>, what: &str, name: &str) -> io::Result<u32> {
    found.or_else(|| name.parse().ok()).ok_or_else(|| io::Error::other(format!("there is no {what} {name}")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::node::admin::files::{permissions, read_file, write};
    use harness_node::admin::Permissions;

    /// An ACL with these permissions for one more user, the owning group and others.
    fn acl(user: u16, group: u16, others: u16) -> Vec<AclEntry> {
        let entry =
            |(tag, permissions)| AclEntry { tag, permissions, name: (tag == NAMED_USER).then(|| user_name(5001)) };
        [(1, 6), (NAMED_USER, user), (OWNING_GROUP, group), (16, 4), (32, others)].map(entry).to_vec()
    }

    #[test]
    fn the_mode_without_the_acl_allows_nobody_more() {
        assert_eq!(mode_without(&acl(4, 0, 0), 0o640), 0o600);
        assert_eq!(mode_without(&acl(0, 4, 4), 0o644), 0o600);
        assert_eq!(mode_without(&acl(4, 4, 4), 0o644), 0o644);
    }

    #[test]
    fn a_copy_has_the_acl_of_the_original_and_not_that_of_its_folder() {
        let folder = tempfile::tempdir().unwrap();
        let [from, to] = ["a", "b"].map(|name| folder.path().join(name));
        fs::write(&from, "x").unwrap();
        let inherited = encode(&acl(6, 4, 4)).unwrap();
        rustix::fs::setxattr(folder.path(), "system.posix_acl_default", &inherited, XattrFlags::empty()).unwrap();
        for acl in [Vec::new(), acl(4, 0, 0)] {
            let original = permissions(&read_file(&from).unwrap()).unwrap().clone();
            write(&to, b"x", &Permissions { acl: acl.clone(), ..original }).unwrap();
            assert_eq!(read_acl(&to).unwrap(), acl);
        }
    }
}
