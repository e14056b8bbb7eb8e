//! Resources of rgmanager, and today's agents for them [OS-7.3].

use cib_core::xml::{Document, XmlNode};

use super::super::agents::{self, Address, parse_bool, seconds};
use super::super::model::{Notes, Pairs, Primitive, pair};
use super::service::definitions;

/// A resource of a service, with the definition that it refers to.
pub(super) struct Element<'d> {
    doc: &'d Document,
    node: XmlNode,
    pub(super) definition: Option<XmlNode>,
}

/// Properties that a resource gets from the elements around it.
#[derive(Clone, Debug, Default)]
pub(super) struct Inherited<'d> {
    /// Where the file system is mounted.
    mount: Option<&'d str>,
    fsid: Option<&'d str>,
    /// Whether a failure stops only this part of the service.
    optional: bool,
}

impl<'d> Element<'d> {
    /// A resource with its definition; `None` if it refers to one that does not exist.
    pub(super) fn find(doc: &'d Document, node: XmlNode) -> Option<Element<'d>> {
        let definition = match doc.attr(node, "ref") {
            Some(key) => Some(*definitions(doc).get(&(doc.name(node), key))?),
            None => None,
        };
        Some(Element { doc, node, definition })
    }

    pub(super) fn tag(&self) -> &'d str {
        self.doc.name(self.node)
    }

    /// An attribute of the reference, or else of the definition. An empty one does not count.
    fn attr(&self, name: &str) -> Option<&'d str> {
        let own = self.doc.attr(self.node, name);
        let value = own.or_else(|| self.doc.attr(self.definition?, name))?;
        Some(value.trim()).filter(|value| !value.is_empty())
    }

    fn name(&self) -> &'d str {
        self.attr("name").unwrap_or(self.tag())
    }

    /// Parameters made from attributes with other names, in this order. Missing ones are left out.
    fn params(&self, names: &[(&str, &str)]) -> Pairs {
        names.iter().filter_map(|(old, new)| Some(pair(new, self.attr(old)?))).collect()
    }

    /// The surroundings of its children.
    pub(super) fn inherited(&self, around: &Inherited<'d>) -> Inherited<'d> {
        let mut inside = around.clone();
        if matches!(self.tag(), "fs" | "clusterfs" | "netfs" | "bind-mount") {
            (inside.mount, inside.fsid) = (self.attr("mountpoint"), self.attr("fsid"));
        }
        if matches!(self.tag(), "nfsexport" | "nfsserver") {
            (inside.mount, inside.fsid) = (self.attr("path").or(inside.mount), self.attr("fsid").or(inside.fsid));
        }
        inside.optional |= self.attr("__independent_subtree") == Some("2");
        inside
    }

    /// Adds intervals and timeouts of the old configuration.
    pub(super) fn operations(&self, primitive: &mut Primitive) {
        let all = std::iter::once(self.node).chain(self.definition);
        let actions = all.flat_map(|element| self.doc.children_named(element, "action"));
        for action in actions {
            let attr = |name: &str| self.doc.attr(action, name).filter(|value| !value.trim().is_empty()).map(seconds);
            let name = match attr("name").as_deref() {
                Some("status" | "monitor") => "monitor",
                Some(other) => other,
                None => continue,
            }
            .to_owned();
            let timeout = attr("timeout").map(|timeout| pair("timeout", timeout));
            let known = primitive.operations.iter_mut().find(|(operation, _)| *operation == name);
            match (known, attr("interval")) {
                (Some((_, attributes)), interval) => {
                    if let Some(interval) = interval {
                        attributes[0].1 = interval;
                    }
                    let has_timeout = attributes.iter().any(|(name, _)| name == "timeout");
                    attributes.extend(timeout.filter(|_| !has_timeout));
                }
                (None, _) => {
                    if let Some(timeout) = timeout {
                        primitive.operations.push((name, vec![pair("interval", "0"), timeout]));
                    }
                }
            }
        }
        if self.attr("self_fence").is_some_and(parse_bool) {
            match primitive.operations.iter_mut().find(|(operation, _)| operation == "stop") {
                Some((_, attributes)) => attributes.push(pair("on-fail", "fence")),
                None => primitive
                    .operations
                    .push(("stop".to_owned(), vec![pair("interval", "0"), pair("on-fail", "fence")])),
            }
        }
    }
}

/// The result for an element.
pub(super) enum Converted {
    Member(Box<Primitive>),
    /// A DRBD resource: its id and name.
    Drbd(String, String),
    Nothing,
}

/// Converts a resource of a service.
pub(super) fn make(element: &Element<'_>, around: &Inherited<'_>, notes: &mut Notes) -> Converted {
    let name = element.name();
    let (id, agent, params) = match element.tag() {
        "drbd" => return Converted::Drbd(name.to_owned(), element.attr("resource").unwrap_or(name).to_owned()),
        "vm" => return Converted::Member(Box::new(virtual_machine(element.doc, element.node, name, notes))),
        // This does nothing by itself. Its clients are converted.
        "nfsexport" => return Converted::Nothing,
        "ip" => address(element),
        "fs" | "clusterfs" | "netfs" | "bind-mount" => {
            (name.to_owned(), "ocf:heartbeat:Filesystem".to_owned(), file_system(element))
        }
        "script" => (name.to_owned(), agents::script(element.attr("file").unwrap_or(name), notes), Pairs::new()),
        "samba" | "smb" => (name.to_owned(), "systemd:smb".to_owned(), Pairs::new()),
        tag => match other(element, tag, around) {
            Some((agent, params)) => (name.to_owned(), format!("ocf:heartbeat:{agent}"), params),
            None => {
                lost(tag, name, notes);
                return Converted::Nothing;
            }
        },
    };
    let interval = match element.tag() {
        "ip" => 20,
        "fs" | "clusterfs" | "netfs" | "bind-mount" => 60,
        _ => 30,
    };
    let mut primitive = Primitive::new(&id, &agent, params, interval);
    if around.optional {
        primitive.meta.push(pair("critical", "false"));
    }
    Converted::Member(Box::new(primitive))
}

fn address(element: &Element<'_>) -> (String, String, Pairs) {
    let mut address = Address::read(element.attr("address").unwrap_or_default());
    address.device = element.attr("prefer_interface").map(str::to_owned).or(address.device);
    (format!("ip-{}", address.ip), "ocf:heartbeat:IPaddr2".to_owned(), address.params())
}

fn file_system(element: &Element<'_>) -> Pairs {
    let (host, export) = (element.attr("host").unwrap_or_default(), element.attr("export").unwrap_or_default());
    let is_cifs = matches!(element.attr("fstype"), Some("cifs" | "smbfs"));
    let (device, fstype) = match element.tag() {
        "netfs" if is_cifs => (format!("//{host}/{}", export.trim_start_matches('/')), "cifs"),
        "netfs" => (format!("{host}:{export}"), "nfs"),
        "bind-mount" => (element.attr("source").unwrap_or_default().to_owned(), "none"),
        "clusterfs" => (element.attr("device").unwrap_or_default().to_owned(), "gfs2"),
        _ => (element.attr("device").unwrap_or_default().to_owned(), "auto"),
    };
    let is_bind = element.tag() == "bind-mount";
    let fstype = element.attr("fstype").filter(|_| !is_bind).unwrap_or(fstype);
    let mut params = vec![pair("device", device)];
    params.extend(element.params(&[("mountpoint", "directory")]));
    params.push(pair("fstype", fstype));
    let options = if is_bind { Some("bind") } else { element.attr("options") };
    params.extend(options.map(|options| pair("options", options)));
    if element.attr("force_fsck").is_some_and(parse_bool) {
        params.push(pair("run_fsck", "force"));
    }
    params
}

/// Agents for which there is another one today, with other parameters.
fn other(element: &Element<'_>, tag: &str, around: &Inherited<'_>) -> Option<(&'static str, Pairs)> {
    Some(match tag {
        "lvm" => {
            let mut params = element.params(&[("vg_name", "vgname"), ("lv_name", "lvname")]);
            params.push(pair("vg_access_mode", "tagging"));
            ("LVM-activate", params)
        }
        "nfsclient" => {
            let mut params = element.params(&[("target", "clientspec"), ("options", "options")]);
            let directory = element.attr("path").or(around.mount).unwrap_or_default();
            params.push(pair("directory", directory));
            params.extend(element.attr("fsid").or(around.fsid).map(|fsid| pair("fsid", fsid)));
            ("exportfs", params)
        }
        "nfsserver" => {
            let mount = around.mount.unwrap_or_default().trim_end_matches('/');
            let folder = element.attr("nfspath").unwrap_or(".clumanager/nfs").trim_matches('/');
            ("nfsserver", vec![pair("nfs_shared_infodir", format!("{mount}/{folder}"))])
        }
        "apache" => {
            let root = element.attr("server_root").unwrap_or("/etc/httpd").trim_end_matches('/');
            let file = element.attr("config_file").unwrap_or("conf/httpd.conf");
            let file = if file.starts_with('/') { file.to_owned() } else { format!("{root}/{file}") };
            let mut params = vec![pair("configfile", file)];
            params.extend(element.params(&[("httpd_options", "options"), ("httpd", "httpd")]));
            ("apache", params)
        }
        "mysql" => ("mysql", element.params(&[("config_file", "config"), ("mysqld_options", "additional_parameters")])),
        "postgres-8" => (
            "pgsql",
            element.params(&[
                ("config_file", "config"),
                ("postmaster_user", "pgdba"),
                ("postmaster_options", "start_opt"),
            ]),
        ),
        "named" => ("named", element.params(&[("config_file", "named_config"), ("named_options", "named_options")])),
        "SAPInstance" | "SAPDatabase" => {
            let mut params = Pairs::new();
            for part in std::iter::once(element.node).chain(element.definition) {
                for (name, value) in super::attributes(element.doc, part, &["name", "ref"]) {
                    if !name.starts_with("__") && params.iter().all(|(other, _)| *other != name) {
                        params.push((name, value));
                    }
                }
            }
            (if tag == "SAPInstance" { "SAPInstance" } else { "SAPDatabase" }, params)
        }
        _ => return None,
    })
}

/// Adds a note about an agent that cannot be converted.
fn lost(tag: &str, name: &str, notes: &mut Notes) {
    let agent = match tag {
        "oracledb" | "orainstance" | "oralistener" => "ocf:heartbeat:oracle and ocf:heartbeat:oralsnr",
        "tomcat-6" | "tomcat-5" => "ocf:heartbeat:tomcat",
        "openldap" => "ocf:heartbeat:slapd",
        "ASEHAagent" => "ocf:heartbeat:sybaseASE",
        "db2" => "ocf:heartbeat:db2",
        _ => {
            notes.lost(tag, format!("{name}: no agent is known for it; write a resource for it"));
            return;
        }
    };
    notes.lost(tag, format!("{name}: its parameters are different today; write it with {agent}"));
}

/// `vm` [OS-7.3].
pub(super) fn virtual_machine(doc: &Document, element: XmlNode, name: &str, notes: &mut Notes) -> Primitive {
    let attr = |name: &str| doc.attr(element, name).filter(|value| !value.is_empty());
    let folder =
        attr("path").and_then(|path| path.split(':').next()).unwrap_or("/etc/libvirt/qemu").trim_end_matches('/');
    let config = attr("xmlfile").map_or_else(|| format!("{folder}/{name}.xml"), str::to_owned);
    notes.check("vm", format!("{name}: {config} must exist on every node"));
    let hypervisor = match (attr("hypervisor_uri"), attr("hypervisor")) {
        (Some(uri), _) if uri != "auto" => uri,
        (_, Some("xen")) => "xen:///",
        _ => "qemu:///system",
    };
    let params = vec![pair("config", config), pair("hypervisor", hypervisor), pair("migration_transport", "ssh")];
    let mut machine = Primitive::new(name, "ocf:heartbeat:VirtualDomain", params, 30);
    machine.meta.push(pair("allow-migrate", "true"));
    machine
}
