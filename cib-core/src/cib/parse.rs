//! Reads a CIB from a text, and refuses other XML.

use super::Cib;
use crate::schema::{self, Invalid};
use crate::xml::{Document, Limits, XmlError};

/// Why a text is not a [`Cib`].
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum ParseError {
    /// It is not XML.
    #[error(transparent)]
    Xml(#[from] XmlError),
    /// Its root is this element.
    #[error("not a CIB: the root element is '{0}' instead of 'cib'")]
    Root(String),
    /// Its root has no element `configuration`.
    #[error("not a CIB: the element 'configuration' is missing")]
    NoConfiguration,
    /// It does not follow the schema that it names.
    #[error(transparent)]
    Invalid(Invalid),
}

impl Cib {
    /// Parses a CIB. Text between its elements is dropped. Linear in the text.
    ///
    /// # Errors
    /// If it is other XML, or names a known schema and does not follow it. To repair such a CIB, parse it as a
    /// [`Document`], and use [`from_document`](Self::from_document).
    pub fn parse(text: &str) -> Result<Cib, ParseError> {
        let cib = Cib::parse_without_schema(text)?;
        match schema::validate(&cib) {
            Err(invalid @ Invalid::Violations(_)) => Err(ParseError::Invalid(invalid)),
            _ if cib.child(cib.root(), "configuration").is_none() => Err(ParseError::NoConfiguration),
            _ => Ok(cib),
        }
    }

    /// As [`parse`](Self::parse), checking only the root.
    pub(crate) fn parse_without_schema(text: &str) -> Result<Cib, ParseError> {
        let doc = Document::parse_with(text, &Limits::file())?;
        match doc.name(doc.root()) {
            "cib" => Ok(Cib::of(doc)),
            other => Err(ParseError::Root(other.to_owned())),
        }
    }
}

/// As [`Cib::parse`].
impl core::str::FromStr for Cib {
    type Err = ParseError;

    fn from_str(text: &str) -> Result<Cib, ParseError> {
        Cib::parse(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::assert_matches;

    #[test]
    fn only_a_cib_is_parsed() {
        let valid = Cib::empty().write();
        assert_eq!(valid.parse::<Cib>().unwrap().write(), valid);
        assert!(Cib::parse("<cib validate-with='pacemaker-99.0'><configuration/></cib>").is_ok());
        assert_eq!(Cib::parse("<html/>").unwrap_err(), ParseError::Root("html".into()));
        assert_eq!(Cib::parse("<cib><html/></cib>").unwrap_err(), ParseError::NoConfiguration);
        assert_matches!(Cib::parse(&valid.replace("<nodes/>", "<ndoes/>")), Err(ParseError::Invalid(_)));
        assert_matches!(Cib::parse("<cib>"), Err(ParseError::Xml(_)));
    }
}
