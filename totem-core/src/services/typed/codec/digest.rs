//! Hashes a value by its structure in serde's data model, without encoding it. [SV-22.1]

use super::{Error, MAX_DEPTH, with_stack};
use serde::ser::{self, Error as _, Serialize};
use std::any::type_name;
use std::collections::BTreeSet;
use twox_hash::XxHash3_128;

/// Sequences whose order is part of their value. Any other may come from a hash table or a heap.
const ORDERED: [&str; 4] =
    ["alloc::vec::", "[", "alloc::collections::vec_deque::", "alloc::collections::linked_list::"];
const POINTERS: [&str; 4] = ["&", "alloc::boxed::Box<", "alloc::sync::Arc<", "alloc::rc::Rc<"];

pub(crate) fn hash(bytes: impl AsRef<[u8]>) -> u64 {
    XxHash3_128::oneshot(bytes.as_ref()) as u64
}

/// Combines two hashes in order, with the finalizer of SplitMix64.
pub(crate) fn mix(first: u64, second: u64) -> u64 {
    let x = first.wrapping_add(1).wrapping_mul(0x9e37_79b9_7f4a_7c15) ^ second;
    let x = (x ^ (x >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
    let x = (x ^ (x >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
    x ^ (x >> 31)
}

/// The hashes of one value. Members exchange `unordered` and `ordered`, so their definition is part of the protocol.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Digest {
    /// Ignores the order of all collections, empty fields, the names of types and the widths of numbers.
    pub(crate) unordered: u64,
    /// The same with the order of lists, and of the bytes of all strings.
    pub(crate) ordered: u64,
    /// Ignores only order.
    pub(super) exact: u64,
    /// It is `None`, zero, `false` or empty, or `Some`, a struct or a tuple of such values.
    is_empty: bool,
    /// It is `None` or `()`, inside any number of `Some`.
    is_null: bool,
}

#[derive(Clone, Copy)]
enum Kind {
    Null,
    Some,
    Bool,
    Positive,
    Negative,
    Float,
    String,
    Variant,
    Set,
    List,
    Tuple,
    Map,
}

impl Digest {
    fn scalar(kind: Kind, bits: u64) -> Self {
        let hash = mix(kind as u64, bits);
        Self { unordered: hash, ordered: hash, exact: hash, is_empty: bits == 0, is_null: matches!(kind, Kind::Null) }
    }

    fn integer(kind: Kind, magnitude: u128) -> Self {
        Self::scalar(kind, u64::try_from(magnitude).unwrap_or_else(|_| hash(magnitude.to_le_bytes())))
    }

    /// The bits of a NaN depend on the processor.
    fn float(number: f64) -> Self {
        Self::scalar(Kind::Float, if number.is_nan() { u64::MAX } else { number.to_bits() })
    }

    /// Any text other than the name of a field may have been joined from a hash table. A character or a variant is
    /// encoded like a string, so a program may change one into another.
    fn text(bytes: &[u8]) -> Self {
        let sum = bytes.iter().fold(0, |sum, &byte| mix(0, byte.into()).wrapping_add(sum));
        Self { ordered: Self::scalar(Kind::String, hash(bytes)).ordered, ..Self::scalar(Kind::String, sum) }
    }

    fn of_type(self, id: u64) -> Self {
        Self { exact: mix(id, self.exact), ..self }
    }

    fn then(self, next: Self) -> Self {
        let (unordered, ordered) = (mix(self.unordered, next.unordered), mix(self.ordered, next.ordered));
        Self { unordered, ordered, exact: mix(self.exact, next.exact), is_empty: false, is_null: false }
    }

    fn plus(self, other: Self) -> Self {
        Self {
            unordered: self.unordered.wrapping_add(other.unordered),
            ordered: self.ordered.wrapping_add(other.ordered),
            exact: self.exact.wrapping_add(other.exact),
            is_empty: false,
            is_null: false,
        }
    }
}

/// What the values that were hashed show of their types.
#[derive(Debug, Default)]
pub(crate) struct Schema {
    /// For each struct, hashes of the field or variant that holds it, and of the names of its own fields.
    pub(crate) layouts: BTreeSet<(u64, u64)>,
    /// If set, collects hashes of the names of fields and variants.
    pub(super) names: Option<BTreeSet<u64>>,
    pub(super) depth: usize,
    /// There is a `Some(None)` or `Some(())`, which format 1 turns into `None`.
    pub(super) has_some_null: bool,
}

impl Schema {
    pub(crate) fn digest<T: Serialize>(&mut self, value: &T) -> Result<Digest, Error> {
        Hasher { schema: self, depth: 0, holder: 0, declared: "" }.child(0, value)
    }

    fn name(&mut self, name: &str) -> u64 {
        let name = hash(name);
        if let Some(names) = &mut self.names {
            names.insert(name);
        }
        name
    }
}

struct Hasher<'a> {
    schema: &'a mut Schema,
    depth: usize,
    /// The nearest field or variant around the value.
    holder: u64,
    /// The Rust type of the value: serde writes a `Vec` and a `HashSet` alike. A type that is not recognized only makes
    /// the digest less sensitive.
    declared: &'static str,
}

impl<'a> Hasher<'a> {
    fn child<T: Serialize + ?Sized>(&mut self, holder: u64, value: &T) -> Result<Digest, Error> {
        let depth = self.depth + 1;
        if depth > MAX_DEPTH {
            return Err(Error::custom(format_args!("it is nested more than {MAX_DEPTH} levels deep")));
        }
        self.schema.depth = self.schema.depth.max(depth);
        let hasher = Hasher { schema: self.schema, depth, holder, declared: type_name::<T>() };
        if depth.is_multiple_of(16) { with_stack(16, || value.serialize(hasher)) } else { value.serialize(hasher) }
    }

    fn is_ordered(&self) -> bool {
        let mut name = self.declared;
        while let Some(target) = POINTERS.iter().find_map(|pointer| name.strip_prefix(pointer)) {
            name = target;
        }
        ORDERED.iter().any(|prefix| name.starts_with(prefix))
    }

    fn compound(self, kind: Kind, name: &str) -> Result<Compound<'a>, Error> {
        let (items, key) = (Digest::scalar(Kind::Null, 0).of_type(hash(name)), Default::default());
        Ok(Compound { hasher: self, kind, items, key, fields: None, is_variant: false })
    }

    fn variant(mut self, kind: Kind, name: &str, variant: &str) -> Result<Compound<'a>, Error> {
        self.holder = self.schema.name(variant);
        Ok(Compound { is_variant: true, fields: Some(0), ..self.compound(kind, name)? })
    }
}

macro_rules! integers {
    ($($signed:ident($int:ty), $unsigned:ident($uint:ty);)*) => {$(
        fn $signed(self, number: $int) -> Result<Digest, Error> {
            let kind = if number < 0 { Kind::Negative } else { Kind::Positive };
            Ok(Digest::integer(kind, number.unsigned_abs().into()).of_type(u64::from(<$int>::BITS) - 1))
        }

        fn $unsigned(self, number: $uint) -> Result<Digest, Error> {
            Ok(Digest::integer(Kind::Positive, number.into()).of_type(<$uint>::BITS.into()))
        }
    )*};
}

impl<'a> ser::Serializer for Hasher<'a> {
    type Ok = Digest;
    type Error = Error;
    type SerializeSeq = Compound<'a>;
    type SerializeTuple = Compound<'a>;
    type SerializeTupleStruct = Compound<'a>;
    type SerializeTupleVariant = Compound<'a>;
    type SerializeMap = Compound<'a>;
    type SerializeStruct = Compound<'a>;
    type SerializeStructVariant = Compound<'a>;

    integers! {
        serialize_i8(i8), serialize_u8(u8);
        serialize_i16(i16), serialize_u16(u16);
        serialize_i32(i32), serialize_u32(u32);
        serialize_i64(i64), serialize_u64(u64);
        serialize_i128(i128), serialize_u128(u128);
    }

    fn serialize_bool(self, value: bool) -> Result<Digest, Error> {
        Ok(Digest::scalar(Kind::Bool, value.into()))
    }

    fn serialize_f32(self, number: f32) -> Result<Digest, Error> {
        Ok(Digest::float(number.into()).of_type(32))
    }

    fn serialize_f64(self, number: f64) -> Result<Digest, Error> {
        Ok(Digest::float(number))
    }

    fn serialize_char(self, letter: char) -> Result<Digest, Error> {
        Ok(Digest::text(letter.encode_utf8(&mut [0; 4]).as_bytes()).of_type(1))
    }

    fn serialize_str(self, text: &str) -> Result<Digest, Error> {
        // Derived code passes the names of flattened fields and of tagged variants as `str`.
        if self.declared == "str" {
            self.schema.name(text);
        }
        Ok(self.serialize_bytes(text.as_bytes())?.of_type(0))
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Result<Digest, Error> {
        Ok(match self.declared {
            "str" => Digest { is_empty: bytes.is_empty(), ..Digest::scalar(Kind::String, hash(bytes)) },
            _ => Digest::text(bytes),
        })
    }

    fn serialize_none(self) -> Result<Digest, Error> {
        Ok(Digest::scalar(Kind::Null, 0))
    }

    fn serialize_some<T: Serialize + ?Sized>(mut self, value: &T) -> Result<Digest, Error> {
        let inner = self.child(self.holder, value)?;
        self.schema.has_some_null |= inner.is_null;
        Ok(match inner.is_null {
            true => Digest { is_null: true, ..Digest::scalar(Kind::Some, 0).then(inner) },
            false => inner.of_type(Kind::Some as u64),
        })
    }

    fn serialize_unit(self) -> Result<Digest, Error> {
        self.serialize_unit_struct("")
    }

    fn serialize_unit_struct(self, name: &str) -> Result<Digest, Error> {
        Ok(Digest::scalar(Kind::Null, 0).of_type(hash(name)))
    }

    fn serialize_unit_variant(self, name: &str, _: u32, variant: &str) -> Result<Digest, Error> {
        Ok(Digest::text(variant.as_bytes()).of_type(self.schema.name(variant)).of_type(hash(name)))
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(mut self, name: &str, value: &T) -> Result<Digest, Error> {
        Ok(self.child(self.holder, value)?.of_type(hash(name)))
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        mut self,
        name: &str,
        _: u32,
        variant: &str,
        value: &T,
    ) -> Result<Digest, Error> {
        let variant = self.schema.name(variant);
        Ok(Digest::scalar(Kind::Variant, variant).then(self.child(variant, value)?).of_type(hash(name)))
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Compound<'a>, Error> {
        let kind = if self.is_ordered() { Kind::List } else { Kind::Set };
        self.compound(kind, "")
    }

    fn serialize_tuple(self, _: usize) -> Result<Compound<'a>, Error> {
        self.compound(Kind::Tuple, "")
    }

    fn serialize_tuple_struct(self, name: &str, len: usize) -> Result<Compound<'a>, Error> {
        Ok(Compound { fields: Some(len as u64), ..self.compound(Kind::Tuple, name)? })
    }

    fn serialize_tuple_variant(self, name: &str, _: u32, variant: &str, len: usize) -> Result<Compound<'a>, Error> {
        Ok(Compound { fields: Some(len as u64), ..self.variant(Kind::Tuple, name, variant)? })
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Compound<'a>, Error> {
        self.compound(Kind::Map, "")
    }

    fn serialize_struct(self, name: &str, _: usize) -> Result<Compound<'a>, Error> {
        Ok(Compound { fields: Some(0), ..self.compound(Kind::Map, name)? })
    }

    fn serialize_struct_variant(self, name: &str, _: u32, variant: &str, _: usize) -> Result<Compound<'a>, Error> {
        self.variant(Kind::Map, name, variant)
    }
}

struct Compound<'a> {
    hasher: Hasher<'a>,
    kind: Kind,
    items: Digest,
    /// The last key of a map, and whether it names a field of a struct with `flatten`.
    key: (Digest, bool),
    /// The names of the fields, if it is a struct.
    fields: Option<u64>,
    is_variant: bool,
}

impl Compound<'_> {
    fn element<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        let (items, item) = (self.items, self.hasher.child(self.hasher.holder, value)?);
        self.items = match self.kind {
            Kind::Tuple => Digest { is_empty: items.is_empty && item.is_empty, ..items.then(item) },
            Kind::List => Digest { ordered: mix(items.ordered, item.ordered), ..items.plus(item) },
            _ => items.plus(item),
        };
        Ok(())
    }

    fn declare(&mut self, name: Digest) {
        self.fields = Some(self.fields.unwrap_or_default().wrapping_add(name.unordered));
    }

    fn field<T: Serialize + ?Sized>(&mut self, name: Digest, value: &T) -> Result<(), Error> {
        self.declare(name);
        let value = self.hasher.child(name.unordered, value)?;
        // The tag of an enum: each variant has its own layout.
        if (type_name::<T>() == "str" || type_name::<T>().ends_with("::AdjacentlyTaggedEnumVariant"))
            && !self.is_variant
        {
            self.hasher.holder = mix(self.hasher.holder, value.ordered);
        }
        let all = self.items.plus(name.then(value));
        self.items = if value.is_empty { Digest { exact: all.exact, ..self.items } } else { all };
        Ok(())
    }

    fn finish(self) -> Result<Digest, Error> {
        let Hasher { schema, holder, .. } = self.hasher;
        if let Some(fields) = self.fields {
            schema.layouts.insert((holder, fields));
        }
        let start = match self.kind {
            _ if self.is_variant => Digest::scalar(Kind::Variant, holder),
            Kind::List => Digest::scalar(Kind::Set, 0),
            kind => Digest::scalar(kind, 0),
        };
        Ok(Digest { is_empty: self.items.is_empty && !self.is_variant, ..start.then(self.items) })
    }
}

serialize_elements!(Compound, Digest);

macro_rules! structs {
    ($($trait:ident),*) => {$(
        impl ser::$trait for Compound<'_> {
            type Ok = Digest;
            type Error = Error;

            fn serialize_field<T: Serialize + ?Sized>(&mut self, name: &str, value: &T) -> Result<(), Error> {
                let name = self.hasher.schema.name(name);
                self.field(Digest::scalar(Kind::String, name), value)
            }

            fn skip_field(&mut self, name: &str) -> Result<(), Error> {
                self.declare(Digest::scalar(Kind::String, hash(name)));
                Ok(())
            }

            fn end(self) -> Result<Digest, Error> {
                self.finish()
            }
        }
    )*};
}
structs!(SerializeStruct, SerializeStructVariant);

impl ser::SerializeMap for Compound<'_> {
    type Ok = Digest;
    type Error = Error;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Result<(), Error> {
        self.key = (self.hasher.child(self.hasher.holder, key)?, type_name::<T>() == "str");
        Ok(())
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Result<(), Error> {
        let (key, is_field) = self.key;
        if is_field {
            return self.field(key, value);
        }
        self.items = self.items.plus(key.then(self.hasher.child(self.hasher.holder, value)?));
        Ok(())
    }

    fn end(self) -> Result<Digest, Error> {
        self.finish()
    }
}
