//! Keeps two nodes that both have quorum in a partition from fencing each other at the same moment.

use super::{Problem, cib};
use cib_core::xml::{Document, XmlNode};

/// The parameter of a device that delays it, and the time by which one of the two nodes is fenced later.
pub(super) const DELAY: (&str, &str) = ("pcmk_delay_base", "10s");

/// Delays the fencing of `node`, unless that of it or the `other` one has a delay already. Returns the devices that it
/// has changed.
pub(super) fn add(cib: &mut Document, [node, other]: [&str; 2]) -> Result<Vec<String>, Problem> {
    let devices = || ["primitive", "template"].into_iter().flat_map(|kind| cib::all(cib, kind));
    let devices = || devices().filter(|&device| cib.attr(device, "class") == Some("stonith"));
    if devices().any(|device| [node, other].iter().any(|node| is_delayed(cib, device, node))) {
        return Ok(Vec::new());
    }
    let devices: Vec<XmlNode> = devices().filter(|&device| switches_off(cib, device, node)).collect();
    devices.into_iter().map(|device| delay(cib, device, node)).collect()
}

fn is_delayed(cib: &Document, device: XmlNode, node: &str) -> bool {
    let is_delay = |entry: &str| {
        let (target, time) = entry.split_once(':').unwrap_or((node, entry));
        target.eq_ignore_ascii_case(node) && time.trim_end_matches(char::is_alphabetic).parse() != Ok(0)
    };
    let values = [DELAY.0, "pcmk_delay_max", "delay"].into_iter().filter_map(|name| cib::value(cib, device, name));
    switches_off(cib, device, node)
        && values.flat_map(|it| it.split([';', ' '])).filter(|it| !it.is_empty()).any(is_delay)
}

/// Whether a device may switch `node` off. Storage fencing lets only one side win, and restarts services if it changes.
fn switches_off(cib: &Document, device: XmlNode, node: &str) -> bool {
    let mut lists =
        ["pcmk_host_list", "pcmk_host_map"].into_iter().filter_map(|it| cib::value(cib, device, it)).peekable();
    let names = |list: &str| list.split([' ', '\t', ',', ';', ':', '=']).any(|it| it.eq_ignore_ascii_case(node));
    cib::value(cib, device, "provides") != Some("unfencing") && (lists.peek().is_none() || lists.any(names))
}

fn delay(cib: &mut Document, device: XmlNode, node: &str) -> Result<String, Problem> {
    let id = cib.id(device).unwrap_or_default().to_owned();
    let existing = cib.descendants(device).find(|&pair| cib.attr(pair, "name") == Some(DELAY.0));
    let pair = match existing {
        Some(pair) => pair,
        None => {
            let set = cib.append(device, "instance_attributes");
            let pair = cib.append(set, "nvpair");
            cib.try_set_attr(set, "id", &format!("{id}-two-node"))?;
            cib.try_set_attr(pair, "id", &format!("{id}-two-node-{}", DELAY.0))?;
            cib.try_set_attr(pair, "name", DELAY.0)?;
            pair
        }
    };
    cib.try_set_attr(pair, "value", &format!("{node}:{}", DELAY.1))?;
    Ok(id)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_devices_of_one_node_are_delayed_once() {
        let of = |name: &str, more: &str| format!("primitive {name} stonith:fence_x params {more}\n");
        let own = of("a", "pcmk_host_list=n1") + &of("b", "pcmk_host_list=n2");
        for (devices, expected) in [
            (own.clone(), &["a"][..]),
            (of("all", "pcmk_host_map='n1:1;n2:2' pcmk_delay_base=0s") + &of("any", "ip=x"), &["all", "any"]),
            (own.clone() + &of("gone", "pcmk_host_list=n3 pcmk_delay_base=10s"), &["a"]),
            (of("all", "pcmk_delay_base=n3:10s"), &["all"]),
            (own + &of("c", "pcmk_delay_max=5"), &[]),
            (of("scsi", "devices=x meta provides=unfencing"), &[]),
        ] {
            let mut cib = harness_node::empty_cib();
            cib_core::crmsh::configure(&mut cib, &devices).unwrap();
            assert_eq!(add(&mut cib, ["n1", "n2"]).unwrap(), expected);
            for id in expected {
                assert_eq!(cib::value(&cib, cib.find_id(cib.root(), id).unwrap(), DELAY.0), Some("n1:10s"));
            }
            assert!(cib_core::schema::validate(&cib).is_ok() && add(&mut cib, ["n1", "n2"]).unwrap().is_empty());
        }
    }
}
