//! Reads format 2, from the [writer](super::writer). The caller checks the depth first.

use super::Error;
use super::tokens::Tokens;
use super::writer::{NONE, SOME, UNIT};
use ciborium_ll::{Header, simple, tag};
use serde::de::value::MapAccessDeserializer;
use serde::de::{self, DeserializeSeed, Error as _, IntoDeserializer, Visitor};

impl<'de> Tokens<'de> {
    fn big_integer(&mut self) -> Result<u128, Error> {
        match self.pull()? {
            (Header::Bytes(Some(..=16)), bytes) => Ok(bytes.iter().fold(0, |high, &low| high << 8 | u128::from(low))),
            _ => Err(Error::custom("an integer is malformed or too large")),
        }
    }

    fn items<T>(
        &mut self,
        left: Option<usize>,
        visit: impl FnOnce(&mut Items<'_, 'de>) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let mut items = Items { tokens: self, left };
        let value = visit(&mut items)?;
        if items.tokens.has_item(&mut items.left)? { Err(Error::custom("it has too many items")) } else { Ok(value) }
    }
}

fn text(bytes: &[u8]) -> Result<&str, Error> {
    str::from_utf8(bytes).map_err(Error::custom)
}

impl<'de> de::Deserializer<'de> for &mut Tokens<'de> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let (header, bytes) = self.pull()?;
        match header {
            NONE => visitor.visit_none(),
            SOME => visitor.visit_some(self),
            UNIT => visitor.visit_unit(),
            Header::Simple(value @ (simple::FALSE | simple::TRUE)) => visitor.visit_bool(value == simple::TRUE),
            Header::Positive(number) => visitor.visit_u64(number),
            Header::Negative(inverted) => match i64::try_from(inverted) {
                Ok(inverted) => visitor.visit_i64(!inverted),
                Err(_) => visitor.visit_i128(!i128::from(inverted)),
            },
            Header::Tag(tag::BIGPOS) => visitor.visit_u128(self.big_integer()?),
            Header::Tag(tag::BIGNEG) => {
                visitor.visit_i128(!i128::try_from(self.big_integer()?).map_err(Error::custom)?)
            }
            Header::Float(number) => visitor.visit_f64(number),
            Header::Bytes(_) => visitor.visit_borrowed_bytes(bytes),
            Header::Text(_) => visitor.visit_borrowed_str(text(bytes)?),
            Header::Array(len) => self.items(len, |items| visitor.visit_seq(items)),
            Header::Map(len) => self.items(len, |items| visitor.visit_map(items)),
            other => Err(Error::custom(format_args!("unexpected {other:?}"))),
        }
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.skip(NONE)? {
            return visitor.visit_none();
        }
        self.skip(SOME)?;
        visitor.visit_some(self)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_enum<V: Visitor<'de>>(self, _: &str, _: &[&str], visitor: V) -> Result<V::Value, Error> {
        match self.pull()? {
            (Header::Text(_), variant) => visitor.visit_enum(text(variant)?.into_deserializer()),
            (Header::Map(len), _) => self.items(len, |items| visitor.visit_enum(MapAccessDeserializer::new(items))),
            (other, _) => Err(Error::custom(format_args!("expected an enum, found {other:?}"))),
        }
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 i128 u8 u16 u32 u64 u128 f32 f64 char str string bytes byte_buf unit unit_struct seq tuple
        tuple_struct map struct identifier ignored_any
    }
}

struct Items<'a, 'de> {
    tokens: &'a mut Tokens<'de>,
    left: Option<usize>,
}

impl<'de> de::SeqAccess<'de> for Items<'_, 'de> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        if self.tokens.has_item(&mut self.left)? { seed.deserialize(&mut *self.tokens).map(Some) } else { Ok(None) }
    }
}

impl<'de> de::MapAccess<'de> for Items<'_, 'de> {
    type Error = Error;

    fn next_key_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        de::SeqAccess::next_element_seed(self, seed)
    }

    fn next_value_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<T::Value, Error> {
        seed.deserialize(&mut *self.tokens)
    }
}
