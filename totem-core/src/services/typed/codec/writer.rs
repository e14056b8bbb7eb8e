//! Writes format 2: CBOR with serde's human-readable forms, which keeps `None`, `Some(None)` and `()` apart. [SV-22.1]

use super::Error;
use super::tokens::Tokens;
use ciborium_ll::{Encoder, Header, simple};
use serde::ser::{self, Error as _, Serialize};

/// Precedes the content of a `Some` that would be read as `None`.
pub(super) const SOME: Header = Header::Tag(122);
pub(super) const NONE: Header = Header::Simple(simple::NULL);
pub(super) const UNIT: Header = Header::Simple(simple::UNDEFINED);

pub(super) struct Writer<'a> {
    pub(super) out: &'a mut Vec<u8>,
    /// Unset for types that read a null as `Some(None)` themselves, as is usual for JSON.
    pub(super) marks_some: bool,
}

impl Writer<'_> {
    fn header(&mut self, header: Header) -> Result<(), Error> {
        Encoder::from(&mut *self.out).push(header).map_err(Error::custom)
    }

    fn element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        value.serialize(Writer { out: self.out, marks_some: self.marks_some })
    }

    fn begin(mut self, header: Header) -> Result<Self, Error> {
        self.header(header).map(|()| self)
    }

    fn variant(mut self, variant: &str) -> Result<Self, Error> {
        self.header(Header::Map(Some(1)))?;
        self.element(variant).map(|()| self)
    }

    fn finish(mut self) -> Result<(), Error> {
        self.header(Header::Break)
    }
}

macro_rules! scalars {
    ($($method:ident($type:ty)),*) => {$(
        fn $method(self, value: $type) -> Result<(), Error> {
            ciborium::into_writer(&value, self.out).map_err(Error::custom)
        }
    )*};
}

impl ser::Serializer for Writer<'_> {
    type Ok = ();
    type Error = Error;
    type SerializeSeq = Self;
    type SerializeTuple = Self;
    type SerializeTupleStruct = Self;
    type SerializeTupleVariant = Self;
    type SerializeMap = Self;
    type SerializeStruct = Self;
    type SerializeStructVariant = Self;

    scalars! {
        serialize_i8(i8), serialize_i16(i16), serialize_i32(i32), serialize_i64(i64), serialize_i128(i128),
        serialize_u8(u8), serialize_u16(u16), serialize_u32(u32), serialize_u64(u64), serialize_u128(u128),
        serialize_bool(bool), serialize_f32(f32), serialize_f64(f64), serialize_char(char), serialize_str(&str)
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Result<(), Error> {
        Encoder::from(self.out).bytes(bytes, None).map_err(Error::custom)
    }

    fn serialize_none(mut self) -> Result<(), Error> {
        self.header(NONE)
    }

    fn serialize_some<T: Serialize + ?Sized>(mut self, value: &T) -> Result<(), Error> {
        let start = self.out.len();
        self.element(value)?;
        if self.marks_some && matches!(Tokens(&self.out[start..]).peek()?, NONE | UNIT | SOME) {
            let content = self.out.split_off(start);
            self.header(SOME)?;
            self.out.extend(content);
        }
        Ok(())
    }

    fn serialize_unit(mut self) -> Result<(), Error> {
        self.header(UNIT)
    }

    fn serialize_unit_struct(self, _: &str) -> Result<(), Error> {
        self.serialize_unit()
    }

    fn serialize_unit_variant(self, _: &str, _: u32, variant: &str) -> Result<(), Error> {
        self.serialize_str(variant)
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(self, _: &str, value: &T) -> Result<(), Error> {
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        _: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> Result<(), Error> {
        value.serialize(self.variant(variant)?)
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Self, Error> {
        self.begin(Header::Array(None))
    }

    fn serialize_tuple(self, _: usize) -> Result<Self, Error> {
        self.serialize_seq(None)
    }

    fn serialize_tuple_struct(self, _: &str, _: usize) -> Result<Self, Error> {
        self.serialize_seq(None)
    }

    fn serialize_tuple_variant(self, _: &str, _: u32, variant: &str, _: usize) -> Result<Self, Error> {
        self.variant(variant)?.serialize_seq(None)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Self, Error> {
        self.begin(Header::Map(None))
    }

    fn serialize_struct(self, _: &str, _: usize) -> Result<Self, Error> {
        self.serialize_map(None)
    }

    fn serialize_struct_variant(self, _: &str, _: u32, variant: &str, _: usize) -> Result<Self, Error> {
        self.variant(variant)?.serialize_map(None)
    }
}

serialize_elements!(Writer, ());

macro_rules! structs {
    ($($trait:ident),*) => {$(
        impl ser::$trait for Writer<'_> {
            type Ok = ();
            type Error = Error;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) -> Result<(), Error> {
                self.element(name)?;
                self.element(value)
            }

            fn end(self) -> Result<(), Error> {
                self.finish()
            }
        }
    )*};
}
structs!(SerializeStruct, SerializeStructVariant);

impl ser::SerializeMap for Writer<'_> {
    type Ok = ();
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        self.element(key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        self.element(value)
    }

    fn end(self) -> Result<(), Error> {
        self.finish()
    }
}
