//! Reads the machines on the command line, and finds the addresses at which they reach each other.

use super::SetupError;
use std::fmt;
use std::net::{IpAddr, SocketAddr, UdpSocket};
use std::str::FromStr;
use totem_core::config::Host;

/// The maximum number of links of a ring.
pub(super) const LINKS: usize = 8;

/// A machine on the command line: `NAME` or `NAME=ADDRESS[,ADDRESS...]`, with an address or host name for each link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Machine {
    pub(super) name: String,
    pub(super) given: Vec<String>,
}

/// Whether a word can be the name of a machine or a cluster. It has to be valid in `corosync.conf`, in the CIB and on a
/// command line.
pub(super) fn is_name(word: &str) -> bool {
    let plain = |c: char| c.is_ascii_alphanumeric() || matches!(c, '.' | '_' | '-');
    (1..=64).contains(&word.len()) && word.chars().all(plain) && word.starts_with(|c: char| c.is_ascii_alphanumeric())
}

impl FromStr for Machine {
    type Err = SetupError;

    fn from_str(word: &str) -> Result<Machine, SetupError> {
        let (name, addresses) = word.split_once('=').map_or((word, None), |(name, rest)| (name, Some(rest)));
        if !is_name(name) {
            return Err(SetupError::InvalidName);
        }
        let given: Vec<String> = addresses.into_iter().flat_map(|all| all.split(',')).map(str::to_owned).collect();
        let wrong = |address: &String| address.parse::<IpAddr>().is_err() && !is_name(address);
        match given.iter().find(|address| wrong(address)) {
            Some(wrong) => Err(SetupError::InvalidAddress { wrong: wrong.to_owned() }),
            None if given.len() > LINKS => Err(SetupError::TooManyLinks),
            None => Ok(Machine { name: name.to_owned(), given }),
        }
    }
}

/// A machine with its address on each link.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Located {
    pub(super) name: String,
    pub(super) addresses: Vec<IpAddr>,
}

impl From<&Located> for Machine {
    fn from(located: &Located) -> Machine {
        Machine { name: located.name.clone(), given: located.addresses.iter().map(ToString::to_string).collect() }
    }
}

impl fmt::Display for Located {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let addresses: Vec<String> = self.addresses.iter().map(ToString::to_string).collect();
        write!(f, "{} is {}", self.name, addresses.join(" and "))
    }
}

/// Whether this is the name of the host, in full or up to its first dot.
pub(super) fn is_called(host: &Host, name: &str) -> bool {
    let short = |name: &str| name.split('.').next().unwrap_or_default().to_ascii_lowercase();
    !host.name.is_empty() && short(&host.name) == short(name)
}

/// Finds the addresses of all machines. `look_up` returns all addresses of a name. On each link all machines get
/// addresses of the same family, IPv4 if there is a choice.
///
/// # Errors
/// Which address is missing.
pub(super) fn locate(
    machines: &[Machine],
    host: &Host,
    look_up: &dyn Fn(&str) -> Vec<IpAddr>,
) -> Result<Vec<Located>, SetupError> {
    let links = machines.iter().map(|machine| machine.given.len().max(1)).max().unwrap_or(1);
    let mut found: Vec<Located> =
        machines.iter().map(|machine| Located { name: machine.name.clone(), addresses: Vec::new() }).collect();
    for link in 0..links {
        let mut choices = Vec::new();
        for machine in machines {
            choices.push(choice(machine, link, host, look_up)?);
        }
        // This machine's own name may resolve to a loopback address, as installers write it. So the address it uses
        // towards the others counts.
        let other = choices.iter().flatten().copied().find(|address| !address.is_loopback());
        for (choice, machine) in choices.iter_mut().zip(machines).filter(|(choice, _)| choice.is_empty()) {
            let own = other.map_or_else(|| first_of(host), own_address_towards);
            choice.push(own.ok_or_else(|| SetupError::OwnAddressUnknown { name: machine.name.clone() })?);
        }
        let of_family = |v4: bool| -> Option<Vec<IpAddr>> {
            choices.iter().map(|all| all.iter().copied().find(|address| address.is_ipv4() == v4)).collect()
        };
        let chosen = of_family(true).or_else(|| of_family(false)).ok_or_else(|| {
            let all: Vec<String> = choices.iter().flatten().map(ToString::to_string).collect();
            SetupError::MixedFamilies { addresses: all.join(", ") }
        })?;
        found.iter_mut().zip(chosen).for_each(|(machine, address)| machine.addresses.push(address));
    }
    for (at, machine) in found.iter().enumerate() {
        if let Some(twin) =
            found[..at].iter().find(|other| other.addresses.iter().any(|a| machine.addresses.contains(a)))
        {
            return Err(SetupError::DuplicateAddress {
                first: twin.name.clone(),
                second: machine.name.clone(),
                machine: machine.to_string(),
            });
        }
    }
    Ok(found)
}

/// The possible addresses of a machine on a link; none for this machine if its name does not resolve to a usable one.
fn choice(
    machine: &Machine,
    link: usize,
    host: &Host,
    look_up: &dyn Fn(&str) -> Vec<IpAddr>,
) -> Result<Vec<IpAddr>, SetupError> {
    let name = &machine.name;
    let word = match machine.given.get(link) {
        Some(word) => word,
        None if link == 0 => name,
        None => return Err(SetupError::MissingLink { name: name.to_owned(), link }),
    };
    if let Ok(address) = word.parse() {
        return Ok(vec![address]);
    }
    let all = look_up(word);
    let outside: Vec<IpAddr> = all.iter().copied().filter(|address| !address.is_loopback()).collect();
    match all.first() {
        _ if !outside.is_empty() || is_called(host, name) => Ok(outside),
        Some(loopback) => {
            Err(SetupError::Loopback { word: word.to_owned(), loopback: *loopback, name: name.to_owned() })
        }
        None => Err(SetupError::Unresolved { word: word.to_owned(), name: name.to_owned() }),
    }
}

/// The address from which this machine would send to another one. Sends nothing.
pub(super) fn own_address_towards(other: IpAddr) -> Option<IpAddr> {
    const DISCARD: u16 = 9;
    let any: IpAddr = if other.is_ipv4() { [0; 4].into() } else { [0; 16].into() };
    let socket = UdpSocket::bind(SocketAddr::new(any, 0)).ok()?;
    socket.connect(SocketAddr::new(other, DISCARD)).ok()?;
    Some(socket.local_addr().ok()?.ip())
}

/// An address at which others can probably reach this machine, or else any of its addresses.
fn first_of(host: &Host) -> Option<IpAddr> {
    let all = || host.addresses.iter().map(|own| own.address);
    let link_local = |address: &IpAddr| match address {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    };
    let outside = |address: &IpAddr| !address.is_loopback() && !link_local(address);
    let v4 = all().find(|address| outside(address) && address.is_ipv4());
    v4.or_else(|| all().find(outside)).or_else(|| all().next())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machines(words: &[&str]) -> Vec<Machine> {
        words.iter().map(|word| word.parse().unwrap()).collect()
    }

    fn known(name: &str) -> Vec<IpAddr> {
        let text: &[&str] = match name {
            "n1" => &["127.0.1.1"],
            "n2" => &["fd00::2", "192.0.2.2"],
            "n3" => &["fd00::3"],
            "n4" => &["127.0.0.1"],
            _ => &[],
        };
        text.iter().map(|address| address.parse().unwrap()).collect()
    }

    fn found(words: &[&str]) -> Result<Vec<String>, SetupError> {
        let host = Host::new("n1.example", ["127.0.0.1".parse().unwrap(), "192.0.2.1".parse().unwrap()]);
        locate(&machines(words), &host, &known).map(|all| all.iter().map(ToString::to_string).collect())
    }

    #[test]
    fn addresses_are_given_or_looked_up() {
        assert_eq!(found(&["a=10.0.0.1,10.1.0.1", "b=10.0.0.2,10.1.0.2"]).unwrap()[1], "b is 10.0.0.2 and 10.1.0.2");
        assert_eq!(found(&["a=192.0.2.7", "n2"]).unwrap(), ["a is 192.0.2.7", "n2 is 192.0.2.2"]);
        assert_eq!(found(&["a=fd00::7", "n2", "n3"]).unwrap(), ["a is fd00::7", "n2 is fd00::2", "n3 is fd00::3"]);
        assert_eq!(found(&["n1"]).unwrap(), ["n1 is 192.0.2.1"], "its own name means itself alone");
    }

    #[test]
    fn what_cannot_be_found_is_named() {
        for (words, says) in [
            (&["a=10.0.0.1", "nobody"][..], "nobody=ADDRESS"),
            (&["a=10.0.0.1", "n4"], "n4 resolves to 127.0.0.1"),
            (&["a=10.0.0.1", "n3"], "10.0.0.1, fd00::3"),
            (&["a=10.0.0.1,10.1.0.1", "b=10.0.0.2"], "b has no address for link 1"),
            (&["a=10.0.0.1", "b=10.0.0.1"], "a and b have the same address"),
        ] {
            let error = found(words).unwrap_err().to_string();
            assert!(error.contains(says), "{error}");
        }
        for word in ["", "-x", "a b", "a=1 2", "a=", "a{", "ä"] {
            assert!(word.parse::<Machine>().is_err(), "{word}");
        }
    }
}
