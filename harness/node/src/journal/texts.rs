//! Message templates, kept apart from the code so that they can be translated.

use std::collections::BTreeMap;

/// The texts of one language by their keys. They are read from lines `KEY = TEXT`, in which `{name}` stands for a word.
#[derive(Clone, Debug, Default)]
pub struct Texts(BTreeMap<&'static str, &'static str>);

/// A piece of a text.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Piece<'t> {
    /// Literal text.
    Plain(&'t str),
    /// The placeholder with this name.
    Word(&'t str),
}

impl Texts {
    /// Reads the contents of files. Empty lines and those that begin with `#` are left out.
    pub fn read(files: &[&'static str]) -> Texts {
        let lines = files.iter().flat_map(|file| file.lines()).filter(|line| !line.starts_with('#'));
        Texts(lines.filter_map(|line| line.split_once(" = ")).collect())
    }

    /// The text with this key.
    pub fn get(&self, key: &str) -> Option<&'static str> {
        self.0.get(key).copied()
    }

    /// All keys with their texts.
    pub fn all(&self) -> impl Iterator<Item = (&'static str, &'static str)> {
        self.0.iter().map(|(key, text)| (*key, *text))
    }
}

/// The pieces of a text, in order.
pub fn pieces(text: &str) -> impl Iterator<Item = Piece<'_>> {
    let kinds = [Piece::Plain, Piece::Word].into_iter().cycle();
    text.split(['{', '}']).zip(kinds).map(|(piece, kind)| kind(piece))
}
