//! Cluster identity, and the handling of members whose copies belong to different clusters [CB-14.9].

use core::fmt;

use std::collections::BTreeMap;

use super::MemberId;
use super::message::Offer;

/// The random identity of a cluster.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct ClusterId(pub(super) u64);

impl ClusterId {
    fn parse(text: &str) -> Option<ClusterId> {
        u64::from_str_radix(text, 16).ok().map(ClusterId)
    }
}

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:016x}", self.0)
    }
}

const LABEL_START: &str = "<!-- cluster ";
const LABEL_END: &str = " -->";

/// The cluster that has stored a document. It is displayed as the last line of the file: a comment outside of the root
/// element, which is written atomically with the document, and is in no digest.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Label {
    /// The cluster's name, with `_` for what a comment cannot hold.
    pub name: String,
    /// The cluster's identity, once it has one.
    pub id: Option<ClusterId>,
}

impl Label {
    /// The label of a cluster that has no identity yet.
    pub fn named(name: &str) -> Label {
        let name = name.replace(|c: char| !c.is_alphanumeric() && !c.is_ascii_graphic(), "_");
        Label { name: name.replace("--", "-_"), id: None }
    }

    /// The label of a stored file, if it has one.
    pub fn of_file(content: &[u8]) -> Option<Label> {
        let line = content.trim_ascii_end().rsplit(|&byte| byte == b'\n').next()?;
        let text = core::str::from_utf8(line).ok()?.strip_prefix(LABEL_START)?.strip_suffix(LABEL_END)?;
        let (name, id) = text.split_once(' ').unwrap_or((text, ""));
        Some(Label { id: ClusterId::parse(id), ..Label::named(name) })
    }
}

impl fmt::Display for Label {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let id = self.id.map(|id| format!(" {id}")).unwrap_or_default();
        writeln!(f, "{LABEL_START}{}{id}{LABEL_END}", self.name)
    }
}

/// The members hold copies of different clusters. No copy is taken and no request is applied in this membership.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
#[cfg_attr(feature = "serde", derive(serde::Serialize, serde::Deserialize))]
pub struct Conflict {
    /// The clusters, each with the members that hold its copies. `None` stands for copies without an identity.
    pub clusters: Vec<(Option<ClusterId>, Vec<MemberId>)>,
    /// The members that must leave. Empty if it is not known which cluster is the right one.
    pub refused: Vec<MemberId>,
}

/// The cluster identity that a member sends with its offer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Claim {
    /// The identity of its copy, or the one that it proposes.
    pub(super) id: ClusterId,
    pub(super) state: IdentityState,
    /// The number of nodes that it lists; 0 without a list.
    pub(super) nodes: usize,
}

/// Whether a copy is bound to a cluster. The values are those of the wire format.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum IdentityState {
    /// It has no identity.
    New = 0,
    /// It has none, but a client has changed its configuration since the member started.
    Configured = 1,
    /// It has an identity.
    Identified = 2,
}

impl Claim {
    pub(super) fn encode(self) -> String {
        format!("{} {} {}", self.id, self.state as u8, self.nodes)
    }

    pub(super) fn decode(text: &str) -> Option<Claim> {
        let mut words = text.split(' ');
        let id = ClusterId::parse(words.next()?)?;
        let mut number = || words.next()?.parse::<usize>().ok();
        let state = *[IdentityState::New, IdentityState::Configured, IdentityState::Identified].get(number()?)?;
        Some(Claim { id, state, nodes: number()? })
    }

    pub(super) fn identity(self) -> Option<ClusterId> {
        (self.state == IdentityState::Identified).then_some(self.id)
    }
}

/// The members whose copies have one identity, or none.
#[derive(Default)]
struct Side {
    members: Vec<MemberId>,
    /// The highest `admin_epoch` and `epoch`.
    newest: (i32, i32),
    /// One of the copies has changed with quorum since it was read from disk.
    running: bool,
    configured: bool,
}

/// The identity that all members have once their copies are equal. All see the same offers, and so decide alike.
pub(super) fn agree(
    offers: &BTreeMap<MemberId, Offer>,
    claims: &BTreeMap<MemberId, Claim>,
) -> Result<Option<ClusterId>, Conflict> {
    let nodes = claims.values().map(|claim| claim.nodes).max().unwrap_or(0);
    let mut sides: BTreeMap<Option<ClusterId>, Side> = BTreeMap::new();
    for (&member, offer) in offers {
        let Some(claim) = claims.get(&member) else { continue };
        let side = sides.entry(claim.identity()).or_default();
        side.members.push(member);
        side.newest = side.newest.max((offer.version.admin_epoch, offer.version.epoch));
        side.running |= offer.authority > 0;
        side.configured |= claim.state == IdentityState::Configured;
    }
    // Versions of different clusters are not comparable. A majority of all nodes wins, then a running cluster.
    let rank = |side: &Side| (side.members.len() * 2 > nodes.max(offers.len()), side.running);
    let unidentified = sides.remove(&None);
    let Some(best) = sides.values().max_by_key(|side| rank(side)) else {
        // With a node absent, that one could have an identity already, and the cluster would get two.
        let complete = nodes > 0 && claims.len() >= nodes.max(offers.len());
        return Ok(claims.values().next().filter(|_| complete).map(|claim| claim.id));
    };
    // Copies without an identity are usually this cluster's: of a new node, or of one that stored none.
    let competes = |side: &Side| {
        let ((is_majority, running), (is_outvoted, _)) = (rank(side), rank(best));
        if side.newest > best.newest {
            is_outvoted || !(is_majority || running)
        } else {
            side.newest < best.newest && is_majority && side.configured
        }
    };
    if let Some(side) = unidentified.filter(competes) {
        sides.insert(None, side);
    }
    if sides.len() == 1 {
        return Ok(sides.keys().next().copied().flatten());
    }
    let highest = sides.values().map(rank).max();
    // Strictly lower: in a tie neither side is refused, since a wrong guess would evict the real cluster.
    let refused = sides.values().filter(|side| Some(rank(side)) < highest).flat_map(|side| side.members.clone());
    let clusters = sides.iter().map(|(&id, side)| (id, side.members.clone())).collect();
    Err(Conflict { clusters, refused: refused.collect() })
}

/// The identity that ends a conflict if the copies that nobody has configured give theirs up. A side that ranks highest
/// alone keeps its identity: an empty cluster does not take the services of a foreign node.
pub(super) fn without_blank(
    offers: &BTreeMap<MemberId, Offer>,
    claims: &BTreeMap<MemberId, Claim>,
    conflict: &Conflict,
    is_blank: impl Fn(&MemberId) -> bool,
) -> Option<ClusterId> {
    let stays = |members: &[MemberId]| members.iter().any(|member| !conflict.refused.contains(member));
    let is_tie = conflict.clusters.iter().filter(|(_, members)| stays(members)).count() > 1;
    let mut claims = claims.clone();
    for (_, claim) in
        claims.iter_mut().filter(|(member, _)| is_blank(member) && (is_tie || conflict.refused.contains(member)))
    {
        claim.state = IdentityState::New;
    }
    // If none is left, they need one at once: each would otherwise keep its own.
    agree(offers, &claims).ok()?.or(claims.values().next().map(|claim| claim.id))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cib::Version;
    use crate::replica::Progress;

    /// The identity, or the refused members, in a cluster of three. Each word is a member: its cluster (`a`, `b`, `-`
    /// for none), its epoch, and `*` if it is running.
    fn verdict(members: &str) -> Result<Option<u64>, Vec<u32>> {
        let (mut offers, mut claims) = (BTreeMap::new(), BTreeMap::new());
        for (member, word) in (1..).map(MemberId).zip(members.split(' ')) {
            let (version, authority) = (Version::new(0, word[1..2].parse().unwrap(), 0), word.ends_with('*').into());
            let (digest, applied) = (String::new(), Progress::default());
            offers.insert(member, Offer { round: 1, version, digest, authority, applied });
            let claim = if word.starts_with('-') { format!("{member} 0 3") } else { format!("{} 2 3", &word[..1]) };
            claims.insert(member, Claim::decode(&claim).unwrap());
        }
        let refused = |conflict: Conflict| conflict.refused.iter().map(|member| member.0).collect();
        agree(&offers, &claims).map(|id| id.map(|id| id.0)).map_err(refused)
    }

    #[test]
    fn an_identity_is_chosen_only_by_all_nodes() {
        assert_eq!(["-1 -1 -1", "-1 -1"].map(verdict), [Ok(Some(1)), Ok(None)]);
    }

    #[test]
    fn own_copies_are_accepted() {
        for members in ["a9 a5* a5*", "-0 a5", "a5 -9*", "a5 -9 -9"] {
            assert_eq!(verdict(members), Ok(Some(0xa)), "{members}");
        }
    }

    #[test]
    fn a_majority_stays_or_else_running_members() {
        for members in ["b9* a5 a5", "b1 a5 a5", "b9 a5*", "-9* a5 a5", "-9 a5*"] {
            assert_eq!(verdict(members), Err(vec![1]), "{members}");
        }
        for members in ["b9 a5", "b9* a5*", "-9 a5", "b9 a5 -0"] {
            assert_eq!(verdict(members), Err(vec![]), "{members}");
        }
    }

    #[test]
    fn any_name_gives_a_label_that_can_be_read() {
        for name in ["", "a b\n", "--->", "ä-", "\0\u{ffff}"] {
            for label in [None, Some(ClusterId(7))].map(|id| Label { id, ..Label::named(name) }) {
                let file = format!("<cib/>\n{label}");
                assert!(crate::xml::Document::parse(&file).is_ok(), "{file}");
                assert_eq!(Label::of_file(file.as_bytes()), Some(label));
            }
        }
    }
}
