//! Reads what a CIB says about fencing, as it is stored and without the scheduler.

use agents::fencer::{Level, LevelTarget, check_hosts};
use cib_core::rules::Rules;
use cib_core::xml::{Document, XmlNode};
use policy_core::scheduler::config::expected_of_fence_parameter;
use std::collections::BTreeMap;

/// What decides which levels a node has.
pub(crate) struct Topology {
    pub(crate) levels: Vec<Level>,
    /// The members and remote hosts, with those of their attributes that a level selects.
    pub(crate) nodes: BTreeMap<String, BTreeMap<String, String>>,
}

impl Topology {
    pub(crate) fn of(cib: &Document) -> Topology {
        let mut levels: Vec<Level> = level_elements(cib).map(|element| level(cib, element)).collect();
        // A level without a target must not hide those of other entries.
        levels.sort_by_key(|level| level.devices.is_empty() && level.target == any_node());
        let rules = Rules::new(cib);
        let is_selected = |(name, value): &(String, String)| {
            let target = LevelTarget::Attribute { name: name.clone(), value: value.clone() };
            levels.iter().any(|level| level.target == target)
        };
        let hosts = primitives(cib).filter(|it| it.property(cib, "type") == Some("remote"));
        let mut nodes =
            BTreeMap::from_iter(hosts.filter_map(|it| Some((cib.id(it.element)?.to_owned(), BTreeMap::new()))));
        for node in section(cib, "nodes").flat_map(|all| cib.children_named(all, "node")) {
            let Some(name) = cib.attr(node, "uname") else { continue };
            nodes.insert(name.to_owned(), instance_attributes(&rules, node).filter(is_selected).collect());
        }
        Topology { levels, nodes }
    }
}

fn section(cib: &Document, name: &str) -> impl Iterator<Item = XmlNode> {
    cib.path(cib.root(), &["configuration", name]).into_iter()
}

pub(crate) fn level_elements(cib: &Document) -> impl Iterator<Item = XmlNode> {
    section(cib, "fencing-topology").flat_map(|all| cib.children_named(all, "fencing-level"))
}

/// A primitive, with its template.
#[derive(Clone, Copy)]
pub(crate) struct Primitive {
    pub(crate) element: XmlNode,
    pub(crate) template: Option<XmlNode>,
}

impl Primitive {
    /// Its class or type.
    pub(crate) fn property<'d>(self, cib: &'d Document, name: &str) -> Option<&'d str> {
        cib.attr(self.element, name).or_else(|| cib.attr(self.template?, name))
    }
}

pub(crate) fn primitives(cib: &Document) -> impl Iterator<Item = Primitive> {
    let templates = section(cib, "resources").flat_map(|all| cib.children_named(all, "template"));
    let templates: BTreeMap<&str, XmlNode> = templates.filter_map(|it| Some((cib.id(it)?, it))).collect();
    let elements =
        section(cib, "resources").flat_map(|all| cib.descendants(all)).filter(|&it| cib.name(it) == "primitive");
    elements.map(move |element| Primitive {
        element,
        template: cib.attr(element, "template").and_then(|id| templates.get(id).copied()),
    })
}

fn any_node() -> LevelTarget {
    LevelTarget::Pattern(String::new())
}

/// Reads a level. One that cannot be read gets no devices, which blocks the fencing of its target.
pub(crate) fn level(cib: &Document, element: XmlNode) -> Level {
    let text = |name| cib.attr(element, name).map(str::to_owned);
    let target = match (text("target"), text("target-pattern"), text("target-attribute").zip(text("target-value"))) {
        (Some(name), ..) => Some(LevelTarget::Name(name)),
        (_, Some(pattern), _) => Some(LevelTarget::Pattern(pattern)),
        (.., attribute) => attribute.map(|(name, value)| LevelTarget::Attribute { name, value }),
    };
    let index = text("index").and_then(|index| index.trim().parse().ok());
    let devices = text("devices").filter(|_| target.is_some() && index.is_some()).unwrap_or_default();
    let devices = devices.split(',').map(str::trim).filter(|id| !id.is_empty()).map(str::to_owned).collect();
    Level { index: index.unwrap_or(0), target: target.unwrap_or_else(any_node), devices }
}

/// Checks a parameter of a device. An error says what is wrong, and what to do.
pub(crate) fn check_parameter(name: &str, value: &str) -> Result<(), String> {
    check_hosts(name, value).map_err(|error| error.to_string())?;
    let expected = expected_of_fence_parameter(name, value);
    expected.map_or(Ok(()), |expected| Err(format!("'{value}' is not valid for {name}. Make it {expected}")))
}

/// The pairs in all sets of an element, whatever their rules say. References are followed.
pub(crate) fn instance_attributes(rules: &Rules<'_>, owner: XmlNode) -> impl Iterator<Item = (String, String)> {
    let cib = rules.document();
    let children = move |of, name| cib.children_named(of, name).filter_map(|it| rules.resolve(it).ok());
    let pairs = children(owner, "instance_attributes").flat_map(move |set| children(set, "nvpair"));
    pairs.filter_map(|pair| Some((cib.attr(pair, "name")?.to_owned(), cib.attr(pair, "value")?.to_owned())))
}
