//! Names in `corosync.conf` that the system has to look up: hosts, users, groups.
//!
//! A name service may take its time, so nothing here may be called from the ring's loop.

use std::collections::BTreeSet;
use std::net::{IpAddr, ToSocketAddrs};
use std::thread;
use totem_core::config::{
    Accounts, Cmap, Config, Host, Invalid, Mode, ParseError, ParseErrorKind, Parsed, Problem, Value, names_to_resolve,
};

/// How many names are looked up at the same time.
const MAX_CONCURRENT: usize = 16;

/// Looks up host names, several at a time, and adds them to `host`, each with all its addresses in the system's order.
fn look_up(host: &mut Host, names: &[String]) {
    for some in names.chunks(MAX_CONCURRENT) {
        let addresses = |name: &str| -> Vec<IpAddr> {
            // An unknown name gets no address. Code that needs one reports it.
            (name, 0).to_socket_addrs().map_or_else(|_| Vec::new(), |found| found.map(|found| found.ip()).collect())
        };
        let found: Vec<Vec<IpAddr>> = thread::scope(|scope| {
            let ask = |name| thread::Builder::new().spawn_scoped(scope, move || addresses(name)).map_err(|_| name);
            let asked: Vec<_> = some.iter().map(String::as_str).map(ask).collect();
            // Names for which no thread could be created are looked up here.
            asked.into_iter().map(|asked| asked.map_or_else(addresses, |it| it.join().unwrap_or_default())).collect()
        });
        host.resolved.extend(some.iter().cloned().zip(found));
    }
}

/// Checks a parsed configuration, with host names replaced by addresses. Waits for the name service.
///
/// # Errors
/// As [`Config::resolve`].
pub fn resolve(parsed: Parsed, mode: Mode, host: &Host) -> Result<Config, Invalid> {
    let mut host = host.clone();
    let names = names_to_resolve(&parsed.map);
    let (addresses, others): (Vec<String>, Vec<String>) =
        names.into_iter().partition(|name| is_address(&parsed.map, name));
    look_up(&mut host, &addresses);
    if !others.is_empty()
        && let Err(Invalid { problem: Problem::NoLocalNode, .. }) = Config::resolve(parsed.clone(), mode, &host)
    {
        // No entry has the name or an address of this host. But the name of one may lead to one of its addresses.
        look_up(&mut host, &others);
    }
    Config::resolve(parsed, mode, &host)
}

/// Whether a key of the configuration has this name instead of an address.
fn is_address(map: &Cmap, name: &str) -> bool {
    let stands =
        |(key, value): (&str, &Value)| key.ends_with("_addr") && matches!(value, Value::Str(text) if text == name);
    map.prefixed("nodelist.node.").any(stands)
}

/// Reads something that may name users and groups, and looks them up.
///
/// # Errors
/// Those of `read`, and accounts that the system does not know.
pub fn with_accounts<T>(
    accounts: &mut Accounts,
    mut read: impl FnMut(&Accounts) -> Result<T, ParseError>,
) -> Result<T, ParseError> {
    let mut asked = BTreeSet::new();
    loop {
        let error = match read(accounts) {
            Err(error) => error,
            Ok(read) => return Ok(read),
        };
        let ParseErrorKind::NoAccount { name, what, .. } = &error.kind else { return Err(error) };
        let name = name.clone();
        if !asked.insert((*what, name.clone())) {
            return Err(error);
        }
        if *what == "user" {
            let user = nix::unistd::User::from_name(&name).ok().flatten();
            accounts.users.extend(user.map(|user| (name, user.uid.as_raw())));
        } else {
            let group = nix::unistd::Group::from_name(&name).ok().flatten();
            accounts.groups.extend(group.map(|group| (name, group.gid.as_raw())));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use totem_core::config::parse;

    fn host() -> Host {
        Host::new("here", ["127.0.0.1".parse().unwrap()])
    }

    fn read(first: &str, second: &str) -> Result<Config, Invalid> {
        let text = format!(
            "totem {{\nversion: 2\ntransport: udpu\n\
             ip_version: ipv4\n}}\nnodelist {{\n\
             node {{\nnodeid: 1\nring0_addr: {first}\n\
             }}\nnode {{\nnodeid: 2\nring0_addr: {second}\n\
             }}\n}}\n"
        );
        resolve(parse(&text, Mode::Legacy, &Accounts::default()).unwrap(), Mode::Legacy, &host())
    }

    #[test]
    fn host_names_stand_for_addresses() {
        let config = read("localhost", "192.0.2.2").unwrap();
        assert_eq!(config.local_node().addresses[&0].to_string(), "127.0.0.1");
        // RFC 6761: no host ever has this name.
        let error = read("localhost", "nobody.invalid").unwrap_err();
        assert_eq!(error.to_string(), "failed to parse node address 'nobody.invalid'");
    }

    #[test]
    fn accounts_have_names() {
        let text = "uidgid {\nuid: root\ngid: root\n}\n";
        let read = |text: &str| with_accounts(&mut Accounts::default(), |accounts| parse(text, Mode::Legacy, accounts));
        let map = read(text).unwrap().map;
        assert!(map.get("uidgid.config.uid.0").is_some() && map.get("uidgid.config.gid.0").is_some());
        let error = read("uidgid {\nuid: nobody-has-this-name\n}\n").unwrap_err();
        assert!(error.to_string().contains("'nobody-has-this-name' user is not found"), "{error}");
    }
}
