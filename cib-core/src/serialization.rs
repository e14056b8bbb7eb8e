//! `serde` for the types that are XML. They are written as text and read by the parser, with its checks and limits.

use serde::de::Error;
use serde::{Deserialize, Deserializer, Serialize, Serializer};

use crate::patch::Patch;
use crate::{Cib, Diff, Document, XmlError};

macro_rules! as_text {
    ($($name:ty: $write:expr, $parse:expr;)*) => {$(
        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&$write(self))
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                $parse(&String::deserialize(deserializer)?).map_err(D::Error::custom)
            }
        }
    )*};
}

as_text! {
    Document: Document::write, Document::parse;
    Cib: Cib::write, Cib::parse_without_schema;
    Diff: Diff::to_string, str::parse::<Diff>;
    Patch: Patch::write, parse_patch;
}

fn parse_patch(text: &str) -> Result<Patch, XmlError> {
    Document::parse(text).map(Patch::from_document)
}
