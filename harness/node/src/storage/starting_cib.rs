//! Chooses the CIB with which a node starts: its own, one that an administrator has restored, or Pacemaker's.

use super::cluster_identity::ANY_NAME;
use cib_core::cib::peer::Release;
use cib_core::replica::Label;
use cib_core::replica::store::{Stored, first_files};
use cib_core::xml::{Document, Limits};

/// The two files that a node can start with.
#[derive(Debug, Default)]
pub struct Candidates {
    /// `cib.xml` in the state directory.
    pub own: Option<Vec<u8>>,
    /// `cib.xml` in Pacemaker's directory, where the node also keeps a copy of its own.
    pub found: Vec<u8>,
    /// Whether `found` has a signature file.
    pub is_signed: bool,
    /// Whether the node has written `found`; `None` if it has never written a copy.
    pub has_written: Option<bool>,
}

/// A node that may take over from Pacemaker.
#[derive(Debug)]
pub struct Member<'a> {
    /// The cluster's name.
    pub cluster: Option<&'a str>,
    /// The node's id.
    pub node: u32,
    /// Whether to take over from an [untried](Release::is_untried) release.
    pub allows_untried: bool,
}

/// The CIB with which a node starts.
#[derive(Debug)]
pub enum Choice {
    /// Whatever the state directory has.
    Own,
    /// The found file, which an administrator has restored or edited.
    Restored,
    /// The found file, with Pacemaker's protocol.
    Pacemaker(Box<Document>),
    /// None: Pacemaker's file has this untried feature set.
    Untried(String),
}

fn parse(file: &[u8]) -> Option<Document> {
    Document::parse_bytes(file, &Limits::file()).ok()
}

fn cluster_name(doc: &Document) -> Option<&str> {
    let pairs = doc.select_or_empty("/cib/configuration/crm_config//nvpair[@name='cluster-name']");
    pairs.into_iter().find_map(|pair| doc.attr(pair.element()?, "value"))
}

/// Whether Pacemaker has written a file. A node's copy has a label, and a restored file has no signature.
pub fn is_pacemakers(file: &[u8], is_signed: bool) -> bool {
    is_signed && Label::of_file(file).is_none()
}

/// Whether a node's own file is more than what it writes while it waits for the others.
pub fn is_in_use(file: &[u8]) -> bool {
    Label::of_file(file).is_some_and(|label| label.id.is_some())
        || parse(file).is_none_or(|doc| !doc.select_or_empty("/cib/configuration/resources/*").is_empty())
}

impl Candidates {
    /// Chooses a file. Without a `member`, nothing is taken over from Pacemaker.
    ///
    /// What an earlier cluster has left on this machine does not count as restored: its version may be higher than
    /// that of the cluster which the node joins. It has a signature, which a restored file has not.
    pub fn choose(&self, member: Option<Member<'_>>) -> Choice {
        if self.has_written == Some(false) || (self.own.is_none() && !self.is_signed) {
            return Choice::Restored;
        }
        member.and_then(|member| self.takeover(member)).unwrap_or(Choice::Own)
    }

    fn takeover(&self, Member { cluster, node, allows_untried }: Member<'_>) -> Option<Choice> {
        let doc = is_pacemakers(&self.found, self.is_signed).then(|| parse(&self.found))??;
        let name = cluster_name(&doc);
        let is_listed = !doc.select_or_empty(&format!("/cib/configuration/nodes/node[@id='{node}']")).is_empty();
        if name != cluster || !is_listed || self.has_written.is_some() || self.own.as_deref().is_some_and(is_in_use) {
            return None;
        }
        let feature_set = doc.attr(doc.root(), "crm_feature_set").unwrap_or_default();
        let is_refused = Release::is_untried(feature_set) && !allows_untried;
        Some(if is_refused { Choice::Untried(feature_set.to_owned()) } else { Choice::Pacemaker(Box::new(doc)) })
    }

    /// The files of the state directory when the found file replaces the node's own. Fails if that is no valid CIB.
    pub fn files(&self) -> Result<Vec<Stored>, Box<dyn std::error::Error + Send + Sync>> {
        let doc = Document::parse_with(&cib_core::encoding::xml(&self.found)?, &Limits::file())?;
        let mut text = doc.write();
        // The directory stays that of its cluster, wherever the file comes from.
        if let Some(mut label) = self.own.as_deref().and_then(Label::of_file) {
            if cluster_name(&doc).is_none()
                && self.own.as_deref().and_then(parse).is_some_and(|own| cluster_name(&own).is_some())
            {
                ANY_NAME.clone_into(&mut label.name);
            }
            text += &label.to_string();
        }
        Ok(first_files(&text)?)
    }

    /// Whether the found file is Pacemaker's and must not be overwritten yet, because the node has not joined.
    pub fn must_keep_found(&self, uses_pacemaker_protocol: bool) -> bool {
        let epochs = |file| {
            parse(file).map(|doc| ["admin_epoch", "epoch"].map(|name| doc.attr(doc.root(), name).map(str::to_owned)))
        };
        let has_not_joined = |own| match uses_pacemaker_protocol {
            true => epochs(&self.found) == epochs(own),
            false => !is_in_use(own) && self.has_written != Some(true),
        };
        is_pacemakers(&self.found, self.is_signed) && self.own.as_deref().is_none_or(has_not_joined)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_choice_depends_on_who_wrote_the_found_file() {
        let mut doc = crate::empty_cib();
        let waiting = doc.write().into_bytes();
        cib_core::crmsh::configure(&mut doc, "node 2: n2\nprimitive db Dummy\n").unwrap();
        doc.set_attr(doc.root(), "crm_feature_set", "3.19.0");
        let used = doc.write().into_bytes();
        let choose = |own: Option<&Vec<u8>>, is_signed, has_written, member| {
            Candidates { own: own.cloned(), found: used.clone(), is_signed, has_written }.choose(Some(member))
        };
        let us = || Member { cluster: None, node: 2, allows_untried: true };
        std::assert_matches!(choose(None, false, None, us()), Choice::Restored);
        std::assert_matches!(choose(Some(&used), true, Some(false), us()), Choice::Restored);
        std::assert_matches!(choose(Some(&used), true, None, us()), Choice::Own);
        std::assert_matches!(choose(Some(&waiting), true, Some(true), us()), Choice::Own);
        std::assert_matches!(choose(Some(&waiting), true, None, us()), Choice::Pacemaker(_));
        std::assert_matches!(choose(None, true, None, Member { node: 3, ..us() }), Choice::Own);
        std::assert_matches!(choose(None, true, None, Member { cluster: Some("other"), ..us() }), Choice::Own);
        std::assert_matches!(choose(None, true, None, Member { allows_untried: false, ..us() }), Choice::Untried(_));
    }

    #[test]
    fn deleting_the_option_releases_the_name_but_not_the_identity() {
        let (nameless, mut named) = (crate::empty_cib(), crate::empty_cib());
        cib_core::crmsh::configure(&mut named, "property cluster-name=lab").unwrap();
        let label = |found: &Document| {
            let own = Some(format!("{}<!-- cluster lab 00000000000000ab -->\n", named.write()).into_bytes());
            let files = Candidates { own, found: found.write().into_bytes(), ..Candidates::default() }.files().unwrap();
            Label::of_file(&files[0].content).unwrap()
        };
        let (kept, released) = (label(&named), label(&nameless));
        assert_eq!((&*kept.name, &*released.name), ("lab", ANY_NAME));
        assert!(kept.id.is_some() && kept.id == released.id);
    }
}
