//! Interned element and attribute names.

use core::hash::Hasher;
use hashbrown::HashTable;
use rustc_hash::FxHasher;

use super::common;

/// An interned element or attribute name of one document; see [`Document::find_name`](super::Document::find_name).
///
/// Two `Name`s of the same document are equal if the names are. `Name`s of different documents cannot be compared,
/// except for the fixed ones.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
pub struct Name(pub(super) u32);

impl Name {
    /// The name `id`, the same in every document.
    pub const ID: Name = Name(0);
    /// The number of the name in its document, for small side tables.
    #[inline]
    pub(crate) fn index(self) -> usize {
        self.0 as usize
    }

    /// Whether it has the same number in every document.
    #[inline]
    pub(crate) fn is_common(self) -> bool {
        self.0 < OWN
    }

    /// Marks comments in the node table.
    pub(super) const COMMENT: Name = Name(u32::MAX);
    /// Marks CDATA sections in the node table.
    pub(super) const CDATA: Name = Name(u32::MAX - 1);
    /// Marks text in the node table.
    pub(super) const TEXT: Name = Name(u32::MAX - 2);
    /// Marks free slots in the node table.
    pub(super) const FREE: Name = Name(u32::MAX - 3);

    /// Whether this names an element (or attribute), not one of the markers.
    #[inline]
    pub(super) const fn is_element(self) -> bool {
        self.0 < Name::FREE.0
    }
}

/// The number of the first name that is not a [common] one.
const OWN: u32 = common::NAMES.len() as u32;

/// The table of names of one document.
#[derive(Clone)]
pub(super) struct Names {
    /// The [common] names that it has, a bit for each.
    common: [u8; common::NAMES.len().div_ceil(8)],
    /// All other names, one after the other.
    text: String,
    /// Where each of them ends.
    ends: Vec<u32>,
    table: HashTable<u32>,
    /// Whether some name may be the encoded form of an invalid one.
    encoded: bool,
}

/// The name of that number.
fn part<'a>(text: &'a str, ends: &[u32], i: u32) -> &'a str {
    let start = i.checked_sub(1).map_or(0, |before| ends[before as usize]);
    &text[start as usize..ends[i as usize] as usize]
}

fn hash(name: &str) -> u64 {
    let mut hasher = FxHasher::default();
    hasher.write(name.as_bytes());
    hasher.finish()
}

impl Names {
    pub(super) fn new() -> Self {
        let mut names = Names {
            common: Default::default(),
            text: String::new(),
            ends: Vec::new(),
            table: HashTable::new(),
            encoded: false,
        };
        names.adopt(Name::ID);
        names
    }

    #[inline]
    pub(super) fn find(&self, name: &str) -> Option<Name> {
        match common::number(name) {
            Some(number) => (self.common[number as usize / 8] >> (number % 8) & 1 == 1).then_some(Name(number)),
            None => self.find_own(name),
        }
    }

    fn find_own(&self, name: &str) -> Option<Name> {
        self.table.find(hash(name), |&i| part(&self.text, &self.ends, i) == name).map(|&i| Name(OWN + i))
    }

    /// Takes a name of any document, if it is a common one.
    #[inline]
    pub(super) fn adopt(&mut self, name: Name) -> Option<Name> {
        name.is_common().then(|| {
            self.common[name.index() / 8] |= 1 << (name.0 % 8);
            name
        })
    }

    /// The name, if it is a common one or known already.
    #[inline]
    pub(super) fn known(&mut self, name: &str) -> Option<Name> {
        match common::number(name) {
            Some(number) => self.adopt(Name(number)),
            None => self.find_own(name),
        }
    }

    pub(super) fn intern(&mut self, name: &str) -> Name {
        if let Some(known) = self.known(name) {
            return known;
        }
        if self.ends.is_empty() {
            (self.text, self.ends, self.table) =
                (String::with_capacity(512), Vec::with_capacity(56), HashTable::with_capacity(56));
        }
        self.encoded |= name == "_" || name.contains("_x");
        let i = self.ends.len() as u32;
        self.text.push_str(name);
        self.ends.push(u32::try_from(self.text.len()).expect("less than 4 GiB of names"));
        self.table.insert_unique(hash(name), i, |&i| hash(part(&self.text, &self.ends, i)));
        Name(OWN + i)
    }

    /// Whether some names are stored only in their encoded form.
    pub(super) fn has_encoded(&self) -> bool {
        self.encoded
    }

    #[inline]
    pub(super) fn text(&self, name: Name) -> &str {
        common::NAMES.get(name.index()).copied().unwrap_or_else(|| part(&self.text, &self.ends, name.0 - OWN))
    }

    pub(super) fn len(&self) -> usize {
        self.common.iter().map(|bits| bits.count_ones() as usize).sum::<usize>() + self.ends.len()
    }
}

/// Whether `c` may begin an XML name.
pub fn is_name_start(c: char) -> bool {
    matches!(c, ':' | '_' | 'A'..='Z' | 'a'..='z' | '\u{C0}'..='\u{D6}' | '\u{D8}'..='\u{F6}' | '\u{F8}'..='\u{2FF}'
        | '\u{370}'..='\u{37D}' | '\u{37F}'..='\u{1FFF}' | '\u{200C}'..='\u{200D}' | '\u{2070}'..='\u{218F}'
        | '\u{2C00}'..='\u{2FEF}' | '\u{3001}'..='\u{D7FF}' | '\u{F900}'..='\u{FDCF}' | '\u{FDF0}'..='\u{FFFD}'
        | '\u{10000}'..='\u{EFFFF}')
}

/// Whether `c` is allowed in an XML name after its first character.
pub fn is_name_char(c: char) -> bool {
    is_name_start(c) || matches!(c, '-' | '.' | '0'..='9' | '\u{B7}' | '\u{300}'..='\u{36F}' | '\u{203F}'..='\u{2040}')
}

/// Turns a text into an id that the schema accepts. Each byte of an invalid character, such as a colon, becomes a dot,
/// and the very first one an underscore [CT-8.6].
///
/// ```
/// assert_eq!(cib_core::xml::sanitize_id("nodes-1-master-app:0"), "nodes-1-master-app.0");
/// assert_eq!(cib_core::xml::sanitize_id("#x y"), "_x.y");
/// ```
#[must_use]
pub fn sanitize_id(text: &str) -> String {
    let mut id = String::with_capacity(text.len());
    for (at, c) in text.char_indices() {
        if c != ':' && if at == 0 { is_name_start(c) } else { is_name_char(c) } {
            id.push(c);
        } else {
            id.push(if at == 0 { '_' } else { '.' });
            id.extend(core::iter::repeat_n('.', c.len_utf8() - 1));
        }
    }
    id
}

/// The ASCII characters that are allowed in a name. Nearly all names consist only of these.
const PLAIN: [bool; 128] = {
    let mut plain = [false; 128];
    let mut c = 0;
    while c < 128 {
        let byte = c as u8;
        plain[c] = byte.is_ascii_alphanumeric() || matches!(byte, b':' | b'_' | b'-' | b'.');
        c += 1;
    }
    plain
};

/// Whether `name` is an XML name.
pub(crate) fn is_name(name: &str) -> bool {
    if let [first, rest @ ..] = name.as_bytes()
        && (first.is_ascii_alphabetic() || matches!(first, b':' | b'_'))
        && rest.iter().all(|&b| PLAIN.get(usize::from(b)) == Some(&true))
    {
        return true;
    }
    let mut chars = name.chars();
    chars.next().is_some_and(is_name_start) && chars.all(is_name_char)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fast_path_and_slow_path_agree() {
        for c in (0..0x800).filter_map(char::from_u32) {
            assert_eq!(is_name(&c.to_string()), is_name_start(c), "{c:?}");
            assert_eq!(is_name(&format!("a{c}")), is_name_char(c), "{c:?}");
        }
        assert!(!is_name(""));
    }
}
