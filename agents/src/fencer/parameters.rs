//! The `pcmk_*` parameters of a device [CT-9.2]. An invalid number or time counts as unset, so that the device can
//! still fence. A node that a faulty list or map does not clearly name is not a target.

use crate::standard::interval::{leading_integer, parse_timeout_ms, rounded_seconds};
use crate::standard::{Parameters, parse_interval_ms};

/// How a device tells which nodes it can fence.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum HostCheck {
    None,
    StaticList,
    DynamicList,
    Status,
    /// An unknown value: the device fences no node.
    Invalid,
}

/// What is wrong with a list or map of targets.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
#[doc(hidden)]
pub enum HostsError {
    /// An entry of the list.
    #[error("'{0}' in pcmk_host_list is not the name of a node. Write a list such as node1,node2")]
    Name(String),
    /// An entry of the map.
    #[error("'{0}' in pcmk_host_map is not a node with its port. Write pairs such as node1:1;node2:2,3")]
    Pair(String),
    /// A node of the map.
    #[error("pcmk_host_map has {0} twice. Give it all of its ports in one pair, such as {0}:1,2")]
    Twice(String),
}

/// Checks a parameter of a device, if it is `pcmk_host_list` or `pcmk_host_map`.
///
/// # Errors
/// See [`HostsError`].
#[doc(hidden)]
pub fn check_hosts(name: &str, value: &str) -> Result<(), HostsError> {
    let error = match name {
        "pcmk_host_list" => entries(value).find(|it| host(it).is_empty()).map(|it| HostsError::Name(it.to_owned())),
        "pcmk_host_map" => {
            let twice = || mapped_twice(&host_map(value)).pop().map(HostsError::Twice);
            pairs(value).find_map(Result::err).map(HostsError::Pair).or_else(twice)
        }
        _ => None,
    };
    error.map_or(Ok(()), Err)
}

/// Whether a list or map of targets is set.
pub(super) fn names_hosts(parameters: &Parameters) -> bool {
    ["pcmk_host_list", "pcmk_host_map"].iter().any(|name| parameters.get(*name).is_some_and(|it| !it.trim().is_empty()))
}

/// The valid pairs of a `pcmk_host_map`: each node with its ports, which commas separate.
pub fn host_map(text: &str) -> Vec<(String, String)> {
    pairs(text).flatten().collect()
}

/// The nodes to which a map gives different ports.
pub(super) fn mapped_twice(map: &[(String, String)]) -> Vec<String> {
    let differs =
        |(node, port): &&(String, String)| map.iter().any(|it| it.0.eq_ignore_ascii_case(node) && it.1 != *port);
    map.iter().filter(differs).map(|(node, _)| node.clone()).collect()
}

/// Parses `node:port` pairs; an error is the text of an incomplete one. As in Pacemaker, a backslash escapes a
/// separator, and all backslashes are dropped: `n1:rack\ 1` is the port `rack 1`.
fn pairs(text: &str) -> impl Iterator<Item = Result<(String, String), String>> {
    let mut pairs = vec![(String::new(), None::<String>)];
    let mut escaped = false;
    for c in text.chars() {
        if c == '\\' {
            escaped = true;
            continue;
        }
        let Some((node, port)) = pairs.last_mut() else { break };
        match (c, escaped, &port) {
            (';' | ' ' | '\t' | '\n', false, _) => pairs.push((String::new(), None)),
            (':' | '=', false, None) => *port = Some(String::new()),
            _ => port.as_mut().unwrap_or(node).push(c),
        }
        escaped = false;
    }
    pairs.into_iter().filter_map(|(node, port)| match port {
        None => (!node.is_empty()).then_some(Err(node)),
        Some(port) if node.is_empty() || port.is_empty() => Some(Err(format!("{node}:{port}"))),
        Some(port) => Some(Ok((node, port))),
    })
}

fn entries(list: &str) -> impl Iterator<Item = &str> {
    let words = list.split("\\n").flat_map(|line| line.split(|c: char| c.is_whitespace() || c == ',' || c == ';'));
    words.filter(|word| !word.is_empty())
}

/// The name with which an entry of a list begins.
fn host(entry: &str) -> &str {
    &entry[..entry.find(|c: char| !(c.is_ascii_alphanumeric() || "_-.".contains(c))).unwrap_or(entry.len())]
}

/// The targets of a configured list.
pub(super) fn host_list(text: &str) -> Vec<String> {
    entries(text).map(host).filter(|host| !host.is_empty()).map(str::to_owned).collect()
}

/// The targets in an agent's `list` output, which also has messages and states [RA-6.4].
pub(super) fn listed_hosts(text: &str) -> Vec<String> {
    let lines = text.split('\n').flat_map(|line| line.split("\\n"));
    let hosts = lines.filter(|line| !line.contains("invalid") && !line.contains("variable")).flat_map(host_list);
    hosts.filter(|host| !host.eq_ignore_ascii_case("on") && !host.eq_ignore_ascii_case("off")).collect()
}

/// `pcmk_delay_base` for a target, milliseconds.
pub(super) fn delay_base_ms(parameters: &Parameters, target: &str) -> u64 {
    let Some(text) = parameters.get("pcmk_delay_base") else { return 0 };
    if !text.contains(':') {
        return parse_interval_ms(text).unwrap_or(0);
    }
    let mut words = text.split([';', ' ', '\t']).filter(|word| !word.is_empty());
    let mut pairs = words.clone().filter_map(|pair| pair.split_once(':'));
    let own = pairs.find(|(node, _)| node.eq_ignore_ascii_case(target)).map(|(_, value)| value);
    // A first word without a node is the delay of all others.
    own.or_else(|| words.next().filter(|word| !word.contains(':'))).and_then(parse_interval_ms).unwrap_or(0)
}

/// `pcmk_delay_max`, milliseconds.
pub(super) fn delay_max_ms(parameters: &Parameters) -> u64 {
    parameters.get("pcmk_delay_max").and_then(|v| parse_interval_ms(v)).unwrap_or(0)
}

/// The effective base and maximum delay. The base is capped at the maximum; a maximum of 0 means the base [CT-9.5].
pub(super) fn delay_bounds(base: u64, max: u64) -> (u64, u64) {
    if max == 0 { (base, base) } else { (base.min(max), max) }
}

/// How many jobs of a device may run at once; `None` = any number.
pub(super) fn action_limit(parameters: &Parameters) -> Option<usize> {
    match parameters.get("pcmk_action_limit").and_then(|v| leading_integer(v)).map(|(limit, _)| limit) {
        Some(limit) if limit < 0 => None,
        Some(limit) if limit > 0 => Some(usize::try_from(limit).unwrap_or(usize::MAX)),
        _ => Some(1),
    }
}

/// `pcmk_ACTION_timeout`, milliseconds in whole seconds.
pub(super) fn action_timeout_ms(parameters: &Parameters, action: &str) -> Option<u64> {
    let value = parameters.get(&format!("pcmk_{action}_timeout"))?;
    parse_timeout_ms(value).filter(|&ms| ms > 0).map(|ms| rounded_seconds(ms).saturating_mul(1000))
}

/// How often an action is tried in total.
pub(super) fn action_tries(parameters: &Parameters, action: &str) -> u64 {
    let value = parameters.get(&format!("pcmk_{action}_retries"));
    value.and_then(|v| u64::try_from(leading_integer(v)?.0).ok()).unwrap_or(2)
}

/// What the agent is told to do for an action.
pub(super) fn action_name<'a>(parameters: &'a Parameters, action: &'a str) -> &'a str {
    parameters.get(&format!("pcmk_{action}_action")).filter(|name| !name.is_empty()).map_or(action, String::as_str)
}

/// Is this parameter for the cluster only, not for the agent?
pub(super) fn is_own(name: &str) -> bool {
    let listed = matches!(
        name,
        "provides"
            | "stonith-timeout"
            | "crm_feature_set"
            | "pcmk_action_limit"
            | "pcmk_delay_base"
            | "pcmk_delay_max"
            | "pcmk_host_argument"
            | "pcmk_host_check"
            | "pcmk_host_list"
            | "pcmk_host_map"
    );
    let by_action = name.strip_prefix("pcmk_").is_some_and(|rest| {
        ["_action", "_timeout", "_retries"].iter().any(|end| rest.len() > end.len() && rest.ends_with(end))
    });
    listed || by_action || name.starts_with("CRM_meta_") || name.eq_ignore_ascii_case("action")
}

/// The lines for an agent besides `action` [RA-6.3].
pub(super) fn lines(
    parameters: &Parameters,
    agent: &str,
    host_argument: Option<&str>,
    target: Option<&str>,
    alias: Option<&str>,
) -> Parameters {
    let mut lines = Parameters::new();
    if let Some(target) = target {
        lines.insert("nodename".to_owned(), target.to_owned());
        let argument =
            parameters.get("pcmk_host_argument").map(String::as_str).filter(|it| !it.is_empty()).or(host_argument);
        let argument = argument.filter(|a| !a.eq_ignore_ascii_case("none") && agent != "fence_legacy");
        if let Some(argument) = argument {
            lines.insert(argument.to_owned(), alias.unwrap_or(target).to_owned());
        }
    }
    for (name, value) in parameters.iter().filter(|(name, _)| !is_own(name)) {
        // `dynamic`, or no value, stands for the target's alias, which is already set.
        if !((value.is_empty() || value.eq_ignore_ascii_case("dynamic")) && lines.contains_key(name)) {
            lines.insert(name.clone(), value.clone());
        }
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of(pairs: &[(&str, &str)]) -> Parameters {
        pairs.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned())).collect()
    }

    fn strings(it: &[&str]) -> Vec<String> {
        it.iter().map(|s| (*s).to_owned()).collect()
    }

    #[test]
    fn maps_and_lists() {
        assert_eq!(host_map("n1:7;n2=8 bad n3:"), [("n1".into(), "7".into()), ("n2".into(), "8".into())]);
        let pairs = |text: &str| host_map(text).into_iter().map(|(n, p)| format!("{n}|{p}")).collect::<Vec<_>>();
        // As recorded with Pacemaker's fencer.
        assert_eq!(pairs("n1:rack\\ 1;n2:a\\b;n3:x\\;y;n4:w\\:v"), ["n1|rack 1", "n2|ab", "n3|x;y", "n4|w:v"]);
        assert_eq!(pairs("n6:a\\\\b;n7:p q;n8:x:y"), ["n6|ab", "n7|p", "n8|x:y"]);
        assert_eq!(host_list("variable-1,on"), strings(&["variable-1", "on"]));
        assert_eq!(listed_hosts("n1, n2;n3\\ninvalid n4\nn5+x on OFF"), strings(&["n1", "n2", "n3", "n5"]));
    }

    #[test]
    fn delays_by_node_or_for_all() {
        let p = of(&[("pcmk_delay_base", "n1:3;n2:5s")]);
        assert_eq!((delay_base_ms(&p, "N2"), delay_base_ms(&p, "n9")), (5000, 0));
        assert_eq!(delay_base_ms(&of(&[("pcmk_delay_base", "4")]), "n1"), 4000);
        assert_eq!((delay_bounds(2, 1), delay_bounds(2, 0), delay_bounds(1, 2)), ((1, 1), (2, 2), (1, 2)));
    }

    #[test]
    fn the_specified_argument_lists() {
        let p = of(&[("ipaddr", "x"), ("pcmk_host_map", "n1:7"), ("pcmk_off_action", "reboot")]);
        let expected = of(&[("nodename", "n1"), ("plug", "7"), ("ipaddr", "x")]);
        assert_eq!(lines(&p, "fence_x", Some("plug"), Some("n1"), Some("7")), expected);
        assert_eq!(action_name(&p, "off"), "reboot");
        let mut fixed = p.clone();
        fixed.insert("plug".into(), "3".into());
        assert_eq!(lines(&fixed, "fence_x", Some("plug"), Some("n1"), Some("7"))["plug"], "3");
        let mut dynamic = p.clone();
        dynamic.insert("plug".into(), "Dynamic".into());
        assert_eq!(lines(&dynamic, "fence_x", Some("plug"), Some("n1"), Some("7"))["plug"], "7");
        let mut none = p.clone();
        none.insert("pcmk_host_argument".into(), "none".into());
        assert!(!lines(&none, "fence_x", Some("plug"), Some("n1"), Some("7")).contains_key("plug"));
        assert!(!lines(&p, "fence_legacy", Some("plug"), Some("n1"), Some("7")).contains_key("plug"));
    }

    #[test]
    fn delays_are_read_as_by_pacemakers_fencer() {
        let delay = |text| delay_base_ms(&of(&[("pcmk_delay_base", text)]), "n1");
        for text in ["PT3S", "3S", "3.5s", "3 s", "3seconds", "n1:PT3S", "a:1;n1:3S", "3;a:1"] {
            assert_eq!(delay(text), 3000, "{text}");
        }
        for text in ["3x", "n1=3", "a:1,n1:3", "1host:5"] {
            assert_eq!(delay(text), 0, "{text}");
        }
        assert_eq!(delay_max_ms(&of(&[("pcmk_delay_max", "PT3S")])), 3000);
    }

    #[test]
    fn timeouts_and_counts_are_read_as_by_pacemakers_fencer() {
        let timeout = |text| action_timeout_ms(&of(&[("pcmk_off_timeout", text)]), "off");
        assert_eq!(["3S", "3.5", "0", "x", "PT3S"].map(timeout), [Some(3000), Some(3000), None, None, None]);
        assert_eq!(action_limit(&of(&[("pcmk_action_limit", "3x")])), Some(3));
        assert_eq!(action_tries(&of(&[("pcmk_off_retries", "5.0")]), "off"), 5);
    }
}
