//! Storage: `Filesystem`, volumes, exports, targets [RA-12.4], [RA-12.10].

use super::behaviour::Behaviour;
use super::context::{Context, because, exit};
use super::heartbeat::{has, put, simple, started, take};
use super::replicas::Replicas;
use super::state::{Mount, Role};
use crate::standard::Exit;

/// Types that several nodes may mount at once.
const CLUSTER_AWARE: [&str; 14] = [
    "nfs",
    "nfs4",
    "smbfs",
    "cifs",
    "none",
    "gfs2",
    "glusterfs",
    "ceph",
    "ocfs2",
    "overlay",
    "overlayfs",
    "tmpfs",
    "cvfs",
    "lustre",
];

/// `Filesystem`: mounts of this node on devices that all see.
pub(super) struct Filesystem;

impl Filesystem {
    fn directory<'a>(context: &Context<'a>) -> Option<&'a str> {
        context.param("directory").map(|d| if d.len() > 1 { d.trim_end_matches('/') } else { d })
    }

    fn mounted(context: &Context<'_>) -> bool {
        Self::directory(context).is_some_and(|d| context.here().mounts.contains_key(d))
    }

    fn start(context: &mut Context<'_>, device: &str, directory: &str) -> Exit {
        let below = format!("{}/", directory.trim_end_matches('/'));
        if context.here().mounts.keys().any(|mount| mount.starts_with(&below)) {
            return exit(6);
        }
        if Self::mounted(context) {
            return exit(0);
        }
        let fstype = context.param("fstype").unwrap_or("ext4");
        let read_only = context.param("options").is_some_and(|o| o.split(',').any(|o| o == "ro"));
        let shared = CLUSTER_AWARE.contains(&fstype) || read_only;
        if context.is_clone() && !shared && !context.flag("force_clones", false) {
            return because(6, format!("DANGER! {fstype} on {device} is NOT cluster-aware!"));
        }
        // A replicated device can be opened only where it is Primary; the first mount shows this.
        if Replicas::is_device(device) && !context.state.shared.drbd.is_primary(device, context.node) {
            return because(1, format!("Couldn't mount device [{device}] as {directory}"));
        }
        context.here_mut().mounts.insert(directory.to_owned(), Mount { device: device.to_owned(), shared });
        exit(0)
    }
}

impl Behaviour for Filesystem {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        let action = context.call.action.as_str();
        if action == "meta-data" {
            return exit(0);
        }
        let Some(device) = context.param("device") else {
            return because(6, "Please set OCF_RESKEY_device to the device to be managed");
        };
        let directory = Self::directory(context);
        match (action, directory) {
            ("start", None) => exit(6),
            ("start", Some(directory)) => Self::start(context, device, directory),
            ("stop", Some(directory)) => {
                let below = format!("{}/", directory.trim_end_matches('/'));
                context.here_mut().mounts.retain(|mount, _| mount != directory && !mount.starts_with(&below));
                exit(0)
            }
            ("monitor", _) if !matches!(context.check_level(), 0 | 10 | 20) => exit(6),
            ("monitor" | "status", _) => exit(if Self::mounted(context) { 0 } else { 7 }),
            ("stop" | "validate-all" | "notify", _) => exit(0),
            _ => exit(3),
        }
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(Self::mounted(context))
    }
}

/// `LVM-activate` and the older `LVM`: a volume group that is active here, and whose system id is taken over.
pub(super) struct Volume;

impl Volume {
    fn group<'a>(context: &Context<'a>) -> Option<&'a str> {
        context.param("vgname").or_else(|| context.param("volgrpname"))
    }

    fn object(group: &str, context: &Context<'_>) -> String {
        format!("volume:{group}/{}", context.param("lvname").unwrap_or("*"))
    }
}

impl Behaviour for Volume {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        let probe = context.call.is_probe();
        let Some(group) = Self::group(context) else { return exit(if probe { 7 } else { 6 }) };
        let object = Self::object(group, context);
        match context.call.action.as_str() {
            "start" => {
                if context.call.agent.type_name == "LVM-activate" && context.param("vg_access_mode").is_none() {
                    return exit(6);
                }
                let node = context.node.to_owned();
                context.state.shared.volume_owner.insert(group.to_owned(), node);
                put(context, &object, "");
                exit(0)
            }
            "monitor" if has(context, &object) => exit(if matches!(context.check_level(), 0 | 10) { 0 } else { 6 }),
            // A volume that should be active, but is not, has failed.
            "monitor" => exit(if probe { 7 } else { 1 }),
            _ => simple(context, &object).unwrap_or_else(|| exit(3)),
        }
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(Self::group(context).is_some_and(|group| has(context, &Self::object(group, context))))
    }
}

/// `exportfs`: an entry of the export list for each directory.
pub(super) struct Export;

impl Behaviour for Export {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        let action = context.call.action.as_str();
        if action == "meta-data" {
            return exit(0);
        }
        for name in ["directory", "clientspec", "fsid"] {
            if context.param(name).is_none() {
                return because(6, format!("{name}: required parameter not set"));
            }
        }
        let fsid = context.param("fsid").unwrap_or_default();
        let several = context.param("directory").is_some_and(|d| d.split_whitespace().count() > 1);
        if matches!(action, "start" | "validate-all") && (fsid.contains(',') || several && fsid.parse::<u32>().is_err())
        {
            return exit(6);
        }
        let object = format!("export:{}", context.call.resource);
        simple(context, &object).unwrap_or_else(|| exit(3))
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, &format!("export:{}", context.call.resource)))
    }
}

/// `nfsserver`: the one NFS server of a node.
pub(super) struct NfsServer;

impl Behaviour for NfsServer {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        if context.is_clone() && context.param("nfs_shared_infodir").is_some() && context.call.action != "meta-data" {
            return exit(6);
        }
        simple(context, "nfsserver").unwrap_or_else(|| exit(3))
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(has(context, "nfsserver"))
    }
}

/// `iSCSITarget` and `iSCSILogicalUnit`.
pub(super) struct Iscsi;

impl Iscsi {
    fn object(context: &Context<'_>) -> Option<String> {
        if context.call.agent.type_name == "iSCSITarget" {
            return context.param("iqn").map(|iqn| format!("target:{iqn}"));
        }
        let (iqn, lun) = (context.param("target_iqn")?, context.param("lun")?);
        context.param("path").map(|_| format!("lun:{iqn}/{lun}"))
    }
}

impl Behaviour for Iscsi {
    fn act(&self, context: &mut Context<'_>) -> Exit {
        if context.call.action == "meta-data" {
            return exit(0);
        }
        let Some(object) = Self::object(context) else { return exit(6) };
        if let (Some((_, rest)), "start") = (object.split_once("lun:"), context.call.action.as_str()) {
            let iqn = rest.rsplit_once('/').map_or(rest, |(iqn, _)| iqn);
            if !has(context, &format!("target:{iqn}")) {
                return exit(1);
            }
        }
        let stopped = context.call.action == "stop" && object.starts_with("target:");
        let result = simple(context, &object).unwrap_or_else(|| exit(3));
        if stopped {
            let prefix = object.replacen("target:", "lun:", 1) + "/";
            let units: Vec<String> =
                context.here().objects.keys().filter(|t| t.starts_with(&prefix)).cloned().collect();
            for unit in units {
                take(context, &unit);
            }
        }
        result
    }

    fn role(&self, context: &Context<'_>) -> Option<Role> {
        started(Self::object(context).is_some_and(|object| has(context, &object)))
    }
}
