use super::*;
use proptest::collection::{btree_map, hash_map, hash_set, vec};
use proptest::prelude::*;
use serde::{Deserialize, Deserializer};
use std::collections::{BTreeMap, BinaryHeap, HashMap, HashSet};
use std::ffi::CString;
use std::fmt::Debug;
use std::net::{IpAddr, SocketAddr};
use std::sync::atomic::{AtomicU64, Ordering};

macro_rules! types {
    ($($item:item)*) => { $(#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)] $item)* };
}

types! {
    struct Unit;
    struct Newtype(Option<Box<Value>>);
    struct Pair(char, Box<Value>);
    #[serde(rename_all = "camelCase", deny_unknown_fields)]
    struct Fields {
        #[serde(alias = "old")]
        first_value: Box<Value>,
        #[serde(default, skip_serializing_if = "Option::is_none")]
        patch: Option<Option<u8>>,
    }
    struct Flattened { id: u8, #[serde(flatten)] rest: BTreeMap<String, Value> }
    #[serde(tag = "type")]
    enum Internal { Unit, Struct { value: Box<Value> } }
    #[serde(tag = "t", content = "c")]
    enum Adjacent { Newtype(Box<Value>) }
    #[serde(untagged)]
    enum Untagged { Number(i8), Struct { value: Box<Value> } }
    #[serde(transparent)]
    struct Transparent(Vec<Value>);
    enum Value {
        Plain,
        Units((), Unit, Option<()>),
        Unsigned(u8, u16, u32, u64),
        Signed(i8, i16, i32, i64),
        Floats(f32, f64),
        Strings { text: String, bytes: CString, flag: bool },
        Options(Option<Option<Option<bool>>>),
        Address(IpAddr),
        Set(HashSet<i16>),
        List(Transparent),
        Map(HashMap<(i8, Option<bool>), Value>),
        Newtype(Newtype),
        Pair(Pair),
        Fields(Fields),
        Flattened(Flattened),
        Internal(Internal),
        Adjacent(Adjacent),
        Untagged(Untagged),
    }
}

fn values() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Plain),
        Just(Value::Internal(Internal::Unit)),
        any::<i8>().prop_map(|number| Value::Untagged(Untagged::Number(number))),
        any::<Option<()>>().prop_map(|unit| Value::Units((), Unit, unit)),
        any::<(u8, u16, u32, u64)>().prop_map(|(a, b, c, d)| Value::Unsigned(a, b, c, d)),
        any::<(i8, i16, i32, i64)>().prop_map(|(a, b, c, d)| Value::Signed(a, b, c, d)),
        any::<(f32, f64)>().prop_map(|(a, b)| Value::Floats(a, b)),
        any::<(String, CString, bool)>().prop_map(|(text, bytes, flag)| Value::Strings { text, bytes, flag }),
        any::<Option<Option<Option<bool>>>>().prop_map(Value::Options),
        any::<IpAddr>().prop_map(Value::Address),
        hash_set(any::<i16>(), 0..6).prop_map(Value::Set),
    ];
    leaf.prop_recursive(4, 24, 3, |inner| {
        let boxed = || inner.clone().prop_map(Box::new);
        prop_oneof![
            vec(inner.clone(), 0..4).prop_map(|list| Value::List(Transparent(list))),
            hash_map(any::<(i8, Option<bool>)>(), inner.clone(), 0..4).prop_map(Value::Map),
            btree_map("[a-c]", inner.clone(), 0..3).prop_map(|rest| Value::Flattened(Flattened { id: 1, rest })),
            proptest::option::of(boxed()).prop_map(|value| Value::Newtype(Newtype(value))),
            (any::<char>(), boxed()).prop_map(|(letter, value)| Value::Pair(Pair(letter, value))),
            (boxed(), any::<Option<Option<u8>>>())
                .prop_map(|(first_value, patch)| Value::Fields(Fields { first_value, patch })),
            boxed().prop_map(|value| Value::Internal(Internal::Struct { value })),
            boxed().prop_map(|value| Value::Adjacent(Adjacent::Newtype(value))),
            boxed().prop_map(|value| Value::Untagged(Untagged::Struct { value })),
        ]
    })
}

fn saved<T: Serialize + DeserializeOwned>(value: &T) -> Result<Vec<u8>, CodecError> {
    let mut bytes = Vec::new();
    encode_any_format(value, &mut bytes).map(|_| bytes)
}

fn digest<T: Serialize>(value: &T) -> (u64, u64) {
    let digest = Schema::default().digest(value).unwrap();
    (digest.unordered, digest.ordered)
}

/// A state or reply comes back unchanged. A request is accepted exactly if `ciborium` reads it back unchanged.
fn assert_round_trip<T: Serialize + DeserializeOwned + PartialEq + Debug>(value: T) {
    let bytes = saved(&value).unwrap();
    for back in [decode_lossless::<T>(&bytes).unwrap(), decode_reply(&bytes).unwrap()] {
        assert_eq!((&back, digest(&back)), (&value, digest(&value)));
    }
    let mut released = vec![1];
    ciborium::into_writer(&value, &mut released).unwrap();
    let survives = ciborium::from_reader::<T, _>(&released[1..]).is_ok_and(|back| back == value);
    assert_eq!(bytes == released, survives);
    let back = from_reader_with_buffer::<T, _>(&released[1..], &mut vec![0; released.len().max(SCRATCH)]);
    let survives = back.is_ok_and(|back| back == value);
    assert_eq!(encode(&value).ok(), survives.then(|| released.into()));
}

/// Reads a value as another type, alone and wherever serde buffers it, in both formats.
fn opens<Old: Serialize + DeserializeOwned + Clone, New: Serialize + DeserializeOwned>(old: Old) -> bool {
    types! {
        #[serde(tag = "type")]
        enum Tagged<T, U> { Changed { it: T }, Same { it: U } }
        #[serde(untagged)]
        enum Bare<T> { One(T) }
        struct Flat<T> { #[serde(flatten)] all: HashMap<String, T> }
    }
    fn read<Old: Serialize + DeserializeOwned, New: Serialize + DeserializeOwned>(old: Old) -> bool {
        decode_lossless::<New>(&saved(&old).unwrap()).is_ok()
    }
    let same = Tagged::Same { it: old.clone() };
    let results = [
        read::<_, (New, Option<()>)>((old.clone(), Some(()))),
        read::<_, (New, Old)>((old.clone(), old.clone())),
        read::<_, Vec<Tagged<New, Old>>>(vec![same.clone(), Tagged::Changed { it: old.clone() }, same]),
        read::<_, Bare<New>>(Bare::One(old.clone())),
        read::<_, Flat<New>>(Flat { all: (0..5).map(|key| (key.to_string(), old.clone())).collect() }),
        read::<_, New>(old),
    ];
    assert_eq!(results, [results[0]; 6]);
    results[0]
}

fn euro() -> String {
    "EUR".into()
}

types! {
    struct Account<T> { balance: T }
    struct Renamed { #[serde(default)] cents: u64, #[serde(default = "euro")] currency: String }
    struct Aliased<T> { #[serde(alias = "balance")] cents: T, #[serde(default = "euro")] currency: String }
}

proptest! {
    #![proptest_config(testkit::seeded_cases!(256))]

    #[test]
    fn the_whole_data_model_survives(value in values(), wide: (u128, i128), shift in 0..128) {
        assert_round_trip((value, wide.0 >> shift, wide.1 >> shift));
    }

    #[test]
    fn different_values_have_different_digests(first in values(), second in values()) {
        prop_assume!(first != second);
        let map = |a, b| digest(&HashMap::from([(1, a), (2, b)]));
        assert_ne!(map(&first, &second).0, map(&second, &first).0);
        let (list, reversed) = (digest(&vec![&first, &second]), digest(&vec![&second, &first]));
        assert!(list.0 == reversed.0 && list.1 != reversed.1);
    }

    #[test]
    fn a_renamed_field_needs_an_alias(value in values()) {
        let old = saved(&Account { balance: (1, value.clone()) }).unwrap();
        assert!(decode_lossless::<Renamed>(&old).is_err());
        assert_eq!(decode_lossless::<Aliased<(u8, Value)>>(&old).unwrap().cents, (1, value));
    }

    #[test]
    fn damaged_bytes_cause_no_panic(value in values(), at: prop::sample::Index, byte: u8) {
        let mut bytes = saved(&value).unwrap();
        assert!(decode_lossless::<Value>(&bytes[..at.index(bytes.len())]).is_err());
        *at.get_mut(&mut bytes) = byte;
        _ = decode_lossless::<Value>(&bytes);
    }
}

#[test]
fn a_changed_type_opens_unless_it_ignores_data() {
    types! {
        enum Currency { #[serde(alias = "Eur")] Euro, #[serde(other)] Other }
        struct Older {}
        struct Stamped { #[serde(default = "unique")] created: u64 }
        #[serde(from = "f64")]
        struct Cents(u64);
    }
    fn unique() -> u64 {
        static NEXT: AtomicU64 = AtomicU64::new(0);
        NEXT.fetch_add(1, Ordering::Relaxed)
    }
    impl From<f64> for Cents {
        fn from(euros: f64) -> Self {
            assert_eq!(euros, 0.1, "a conversion sees only what was stored");
            Cents((euros * 100.0).round() as u64)
        }
    }
    assert!(!opens::<_, Renamed>(Account { balance: 1000 }));
    assert!(!opens::<_, Renamed>(Account { balance: euro() }));
    assert!(!opens::<_, Account<Currency>>(Account { balance: "Yen".to_owned() }));
    assert!(!opens::<_, Account<Vec<Currency>>>(Account { balance: ["Eur", "Yen", "Eur"].map(String::from) }));
    assert!(!opens::<_, Stamped>(Account { balance: 1000 }));
    assert!(!opens::<_, Account<HashSet<u8>>>(Account { balance: vec![50, 50, 20] }));
    let elsewhere = (Account { balance: 0 }, Account { balance: Aliased { cents: 1, currency: euro() } });
    assert!(!opens::<_, (Renamed, Account<Renamed>)>(elsewhere));
    let empty = Account { balance: (0, false, String::new(), None::<u8>) };
    assert!(opens::<_, Older>(empty.clone()) && !opens::<_, Older>(Account { balance: 1 }));
    assert!(!opens::<_, Renamed>(empty));
    assert!(opens::<_, Renamed>(Account { balance: None::<u8> }));
    assert!(!opens::<_, Renamed>(Account { balance: BTreeMap::from([(euro(), Vec::<u8>::new())]) }));
    let all = (0..9).map(|n| (n.to_string(), [Currency::Euro, Currency::Other][n % 2].clone()));
    let all = Account { balance: all.collect::<HashMap<_, _>>() };
    assert!(opens::<_, Account<HashMap<String, Currency>>>(all.clone()));
    assert!(opens::<_, Aliased<HashMap<String, Currency>>>(all));
    assert!(opens::<_, Aliased<Option<u64>>>(Account { balance: 1000 }));
    assert!(opens::<_, Account<Cents>>(Account { balance: 0.1 }));
}

#[test]
fn unusual_values_survive() {
    fn present<'de, D: Deserializer<'de>>(from: D) -> Result<Option<Option<u8>>, D::Error> {
        Option::deserialize(from).map(Some)
    }
    types! {
        #[serde(tag = "type")]
        struct Patch { #[serde(deserialize_with = "present")] field: Option<Option<u8>> }
    }
    let scoped: SocketAddr = "[fe80::1%3]:80".parse().unwrap();
    assert_round_trip(Patch { field: Some(None) });
    assert_round_trip((Patch { field: Some(None) }, scoped));
    assert_round_trip(Flattened { id: 0, rest: [("k".repeat(5000), Value::Plain)].into() });
    assert_round_trip(BTreeMap::from([(None, u128::MAX), (Some(None), 1), (Some(Some(i128::MIN)), 2)]));
    for unit in [None, Some(())] {
        let floats = [f64::NAN, -f64::NAN, -0.0, f64::INFINITY];
        let (back, _): ([f64; 4], Option<()>) = decode_lossless(&saved(&(floats, unit)).unwrap()).unwrap();
        assert_eq!(back.map(f64::to_bits), floats.map(f64::to_bits));
    }
}

#[test]
fn a_value_may_be_written_differently_each_time() {
    types! {
        #[serde(into = "(u64, u64)", from = "(u64, u64)")]
        struct Sealed(u64);
    }
    impl From<Sealed> for (u64, u64) {
        fn from(Sealed(plain): Sealed) -> Self {
            static NONCE: AtomicU64 = AtomicU64::new(1);
            let nonce = NONCE.fetch_add(1, Ordering::Relaxed);
            (nonce, plain ^ nonce)
        }
    }
    impl From<(u64, u64)> for Sealed {
        fn from((nonce, sealed): (u64, u64)) -> Self {
            Sealed(sealed ^ nonce)
        }
    }
    let value = Account { balance: Sealed(1000) };
    assert_eq!(decode(&encode(&value).unwrap()), Ok(value.clone()));
    assert_eq!(decode_lossless(&saved(&value).unwrap()), Ok(value));
    let nested = (Sealed(1000), Some(None::<u8>));
    assert!(encode(&nested).is_err());
    assert_eq!(decode_lossless(&saved(&nested).unwrap()), Ok(nested));
    // Some of these are written as zero, which counts as no value.
    for plain in (0..50).map(|_| Sealed(<(u64, u64)>::from(Sealed(0)).0 + 4)) {
        assert_eq!(decode_lossless(&saved(&plain).unwrap()), Ok(plain));
    }
}

#[test]
fn types_with_the_same_encoding_have_equal_digests() {
    types! { enum Status { Open } }
    assert_eq!(digest(&Account { balance: 0_u32 }), digest(&Account { balance: Some(0_u64) }));
    assert_eq!(digest(&Account { balance: Status::Open }), digest(&Account { balance: "Open".to_owned() }));
    assert_eq!(digest(&Account { balance: 'a' }), digest(&Account { balance: "a".to_owned() }));
}

#[test]
fn what_serde_cannot_read_back_is_refused() {
    types! {
        #[serde(untagged)]
        enum Number { Small(u8), Large(u64), Huge(u128) }
        struct Required { #[serde(skip_serializing_if = "Vec::is_empty")] list: Vec<u8> }
        struct Defaulted { #[serde(default = "euro", skip_serializing_if = "String::is_empty")] text: String }
    }
    assert!(saved(&Number::Large(1)).is_err() && saved(&Number::Huge(u128::MAX)).is_err());
    assert!(saved(&Required { list: Vec::new() }).is_err() && saved(&Defaulted { text: String::new() }).is_err());
}

#[test]
fn depth_never_overflows_the_stack() {
    let list = |value, _| Value::List(Transparent(vec![value]));
    let tagged = |value| Value::Internal(Internal::Struct { value: Box::new(value) });
    for (levels, fits) in [(140, true), (MAX_DEPTH / 2 - 2, true), (MAX_DEPTH / 2, false)] {
        let value = tagged((0..levels).fold(Value::Plain, list));
        assert!(encode(&value).is_err());
        let back = saved(&value).ok().map(|bytes| decode_lossless::<Value>(&bytes).unwrap());
        with_stack(MAX_DEPTH, move || assert!(back == fits.then_some(value)));
    }
    assert!(decode_lossless::<Value>(&[&[2][..], &[0x81; 100_000]].concat()).is_err());
}

#[test]
fn collections_without_an_order_have_equal_digests() {
    #[derive(Clone, Serialize)]
    #[serde(into = "Vec<u8>")]
    struct Listed(HashSet<u8>);
    impl From<Listed> for Vec<u8> {
        fn from(set: Listed) -> Self {
            set.0.into_iter().collect()
        }
    }
    let set = || (0..50).collect::<HashSet<u8>>();
    let all = || digest(&(set(), Listed(set()), BinaryHeap::from_iter(set())));
    assert_eq!(all(), all());
    let joined = || digest(&format!("{:?}", set())).0;
    assert_eq!(joined(), joined());
    assert_ne!(digest(&"ab".to_owned()).1, digest(&"ba".to_owned()).1);
}

#[test]
fn format_2_and_the_digests_are_stable() {
    let value = Account { balance: (Some(None::<u8>), (), IpAddr::from([1, 2, 3, 4]), vec![Ok(-1), Err(euro())]) };
    let bytes = b"\x02\xbfgbalance\x9f\xd8\x7a\xf6\xf7g1.2.3.4\x9f\xa1bOk\x20\xa1cErrcEUR\xff\xff\xff";
    assert_eq!(saved(&value).unwrap(), bytes);
    assert_eq!(digest(&value), (18_321_637_195_922_895_581, 15_781_739_739_056_005_266));
}

/// Read with `deserialize_str`, `deserialize_bytes` or `deserialize_identifier`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Debug)]
struct Parsed<const METHOD: u8>(String);

impl<const METHOD: u8> Serialize for Parsed<METHOD> {
    fn serialize<S: serde::Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if METHOD == 1 { to.serialize_bytes(self.0.as_bytes()) } else { to.serialize_str(&self.0) }
    }
}

impl<const METHOD: u8> serde::de::Visitor<'_> for Parsed<METHOD> {
    type Value = Self;

    fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str("a text")
    }

    fn visit_str<E>(self, text: &str) -> Result<Self, E> {
        Ok(Self(text.into()))
    }

    fn visit_bytes<E>(self, bytes: &[u8]) -> Result<Self, E> {
        Ok(Self(String::from_utf8_lossy(bytes).into()))
    }
}

impl<'de, const METHOD: u8> Deserialize<'de> for Parsed<METHOD> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        let methods = [D::deserialize_str, D::deserialize_bytes, D::deserialize_identifier];
        methods[usize::from(METHOD)](from, Self(String::new()))
    }
}

#[test]
fn long_strings_are_read_by_every_method() {
    fn check<T: Serialize + DeserializeOwned + PartialEq>(value: T, format: u8) {
        assert!(decode::<T>(&encode(&value).unwrap()).unwrap() == value);
        let mut state = Vec::new();
        encode_any_format(&value, &mut state).unwrap();
        for (bytes, format) in [(state.into(), format), (encode(&value).unwrap(), 1)] {
            assert_eq!(bytes[0], format);
            assert!(decode_lossless::<T>(&bytes).unwrap() == value && decode_reply::<T>(&bytes).unwrap() == value);
        }
    }
    for (len, format) in [(4096, 1), (4097, 2), (70_000, 2)] {
        let text = || "a".repeat(len);
        check(text(), 1);
        check(Parsed::<0>(text()), format);
        check(Parsed::<1>(text()), format);
        check(Parsed::<2>(text()), format);
        check(BTreeMap::from([(Parsed::<0>(text()), 1)]), format);
        check(Flattened { id: 1, rest: [(text(), Value::Plain)].into() }, format);
    }
}
