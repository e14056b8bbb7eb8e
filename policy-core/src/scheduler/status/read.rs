//! Converts the elements of the status section into plain values.

use super::NodeState;
use crate::scheduler::model::caches::HistoryIndex;
use crate::scheduler::model::{
    Document, Element, Entry, EntryIx, History, HistoryIx, Model, Symbol, Task, TransitionKey, sym,
};
use cib_core::rules::parse_integer;
use rustc_hash::FxBuildHasher;

/// Binds variables to the values of attributes, in one pass over them.
macro_rules! let_attributes {
    ($attributes:expr; $($variable:ident = $name:literal,)*) => {
        $(let mut $variable = None;)*
        for (name, value) in $attributes {
            match name {
                $($name => $variable = Some(value),)*
                _ => {}
            }
        }
    };
}

/// Reads one `node_state` with its histories; `None` without an id.
pub(super) fn node_state(m: &mut Model, cib: &Document, element: Element) -> Option<NodeState> {
    let Some(id) = cib.id(element) else {
        m.config_error("Ignoring invalid node_state entry without id");
        return None;
    };
    let id = m.symbols.intern(id);
    let uname = cib.attr(element, "uname").map(|u| m.symbols.intern(u));
    let start = m.histories.len() as u32;
    let resources = cib.child(element, "lrm").and_then(|lrm| cib.child(lrm, "lrm_resources"));
    if let Some(resources) = resources {
        for child in cib.children_named(resources, "lrm_resource") {
            history(m, cib, uname, child);
        }
    }
    m.history_index.take();
    Some(NodeState { element, id, uname, histories: start..m.histories.len() as u32 })
}

/// Reads one `lrm_resource`.
fn history(m: &mut Model, cib: &Document, uname: Option<Symbol>, element: Element) {
    let_attributes! { cib.attrs(element);
        id = "id", class = "class", provider = "provider", agent = "type", container = "container",
        lock = "shutdown-lock",
    }
    let Some(id) = id else { return };
    let id = m.symbols.intern(id);
    let ix = HistoryIx::new(m.histories.len());
    let start = m.entries.len() as u32;
    for child in cib.children_named(element, "lrm_rsc_op") {
        entry(m, cib, ix, child);
    }
    let last = m.histories.last();
    let mut symbol = |text: Option<&str>, likely| Some(m.symbols.intern_with_hint(text?, likely));
    let new = History {
        uname,
        id,
        class: symbol(class, last.and_then(|h| h.class)),
        provider: symbol(provider, last.and_then(|h| h.provider)),
        agent: symbol(agent, last.and_then(|h| h.agent)),
        container: symbol(container, None),
        lock: lock.and_then(parse_integer).unwrap_or(0),
        element,
        entries: start..m.entries.len() as u32,
    };
    m.histories.push(new);
}

/// Reads one `lrm_rsc_op`.
fn entry(m: &mut Model, cib: &Document, history: HistoryIx, element: Element) {
    let_attributes! { cib.attrs(element);
        id = "id", key = "operation_key", operation = "operation", interval = "interval", on_node = "on_node",
        status = "op-status", rc = "rc-code", exit_reason = "exit-reason", call = "call-id", change = "last-rc-change",
        request = "transition-key", magic = "transition-magic", feature_set = "crm_feature_set",
        digest = "op-digest", restart_digest = "op-restart-digest", force_restart = "op-force-restart",
        secure_digest = "op-secure-digest", secure_params = "op-secure-params",
        source = "migrate_source", target = "migrate_target",
    }
    let in_magic = magic.and_then(key_in_magic);
    let parsed = in_magic.and_then(transition_key);
    let request = if request == in_magic { parsed } else { request.and_then(transition_key) };
    let small = |text: &str| i32::try_from(parse_integer(text)?).ok();
    let (last, symbols) = (m.entries.last(), &mut m.symbols);
    let id = id.map(|text| symbols.intern(text));
    let new = Entry {
        history,
        element,
        id,
        key: key.filter(|text| !text.is_empty()).map(|text| symbols.intern(text)).or(id),
        task: operation.map(|text| Task::of(symbols.intern_with_hint(text, Some(sym::MONITOR)))),
        digest: digest.map(|text| symbols.intern(text)),
        restart_digest: restart_digest.map(|text| symbols.intern(text)),
        force_restart: force_restart.map(|text| symbols.intern(text)),
        secure_digest: secure_digest.map(|text| symbols.intern(text)),
        secure_params: secure_params.map(|text| symbols.intern(text)),
        feature_set: feature_set.map(|text| symbols.intern_with_hint(text, last.and_then(|e| e.feature_set))),
        migrate_source: source.map(|text| symbols.intern(text)),
        migrate_target: target.map(|text| symbols.intern(text)),
        exit_reason: exit_reason.map(|text| if text.is_empty() { sym::EMPTY } else { symbols.intern(text) }),
        // Shown only if private parameters can be distinguished.
        magic_text: secure_digest.and(magic).map(|text| symbols.intern(text)),
        on_node: on_node.map(|text| symbols.intern_with_hint(text, last.and_then(|e| e.on_node))),
        interval_ms: interval.and_then(parse_integer).and_then(|v| u32::try_from(v).ok()).unwrap_or(0),
        status: status.and_then(small),
        rc: rc.and_then(small),
        expected: request.map_or(-1, |key| key.expected),
        call_id: call.and_then(parse_integer).unwrap_or(-1),
        last_change: change.and_then(parse_integer),
        magic: parsed.map(|Parsed { transition, expected, uuid }| TransitionKey {
            transition,
            expected,
            uuid: symbols.intern_with_hint(uuid, last.and_then(|e| e.magic).map(|key| key.uuid)),
        }),
    };
    m.entries.push(new);
}

/// A transition key in its parts.
#[derive(Clone, Copy)]
struct Parsed<'a> {
    transition: i32,
    expected: i32,
    uuid: &'a str,
}

/// The number before an ASCII separator, and the text after it.
#[inline]
fn number_before(text: &str, separator: u8) -> Option<(i32, &str)> {
    let at = text.bytes().position(|b| b == separator)?;
    let number = &text[..at];
    Some((number.parse().or_else(|_| number.trim_start().parse()).ok()?, &text[at + 1..]))
}

/// `<action id>:<transition id>:<expected exit status>:<uuid>` [ST-1.3]
fn transition_key(text: &str) -> Option<Parsed<'_>> {
    let (_action, rest) = number_before(text, b':')?;
    let (transition, rest) = number_before(rest, b':')?;
    let (expected, rest) = number_before(rest, b':')?;
    // 36 characters, or up to the first white space. Unlike `all`, the fold is vectorised.
    let is_plain = |uuid: &[u8; 36]| uuid.iter().fold(true, |plain, b| plain & b.is_ascii_graphic());
    let end = if rest.as_bytes().first_chunk().is_some_and(is_plain) {
        36
    } else {
        rest.chars().take(36).take_while(|c| !c.is_ascii_whitespace()).map(char::len_utf8).sum()
    };
    (end > 0).then(|| Parsed { transition, expected, uuid: &rest[..end] })
}

/// The key in `<op-status>:<rc-code>;<transition key>`.
fn key_in_magic(text: &str) -> Option<&str> {
    let (_status, rest) = number_before(text, b':')?;
    number_before(rest, b';').map(|(_rc, key)| key)
}

impl Model {
    /// The histories with these names of a node and a resource.
    pub(crate) fn histories_of(&self, node: Symbol, resource: Symbol) -> &[HistoryIx] {
        let index = self.history_index.get_or_init(|| {
            let mut index = HistoryIndex::with_capacity_and_hasher(self.histories.len(), FxBuildHasher);
            for (at, history) in self.histories.iter().enumerate() {
                index.entry((history.uname, history.id)).or_default().push(HistoryIx::new(at));
            }
            index
        });
        index.get(&(Some(node), resource)).map_or(&[], |all| all)
    }

    /// An attribute of a history entry in `cib`, the document that was read.
    #[must_use]
    pub(crate) fn entry_attribute<'d>(&self, cib: &'d Document, entry: EntryIx, name: &str) -> Option<&'d str> {
        cib.attr(self[entry].element, name)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn transition_keys() {
        let key = transition_key("12:3:7:e9b3f8e0-0000-4000-8000-0123456789ab").unwrap();
        assert_eq!((key.transition, key.expected, key.uuid.len()), (3, 7, 36));
        assert!(transition_key("12:3:x:y").is_none());
        assert_eq!(key_in_magic("0:0;5: -1:0:xxxx").and_then(transition_key).unwrap().transition, -1);
        assert!(key_in_magic("0;5:1:0:xxxx").is_none());
        for (text, uuid) in
            [("u v", "u"), ("u\u{1}v", "u\u{1}v"), ("ü v", "ü"), (&*"ü".repeat(40), &*"ü".repeat(36)), (" u", "")]
        {
            assert_eq!(transition_key(&format!("1:2:3:{text}")).map_or("", |key| key.uuid), uuid, "{text}");
        }
    }
}
