use std::collections::BTreeMap;
use std::net::IpAddr;
use std::time::Duration;

use proptest::collection::{btree_map, vec};
use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use super::{decode, decode_prefix, encode};

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Empty;

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
struct Name(String);

#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(untagged)]
enum OneOrMany {
    One(String),
    Many(Vec<String>),
}

/// Has every kind of value in serde's data model that stored types use.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
enum Value {
    Unit,
    Empty(Empty, ()),
    Newtype(Name),
    Numbers(u64, i64, u8, i32, f32, f64),
    Struct {
        flag: bool,
        optional: Option<u16>,
        address: IpAddr,
        duration: Duration,
    },
    Untagged(OneOrMany),
    List(Vec<Value>),
    Map(BTreeMap<i16, Result<Value, char>>),
}

fn value() -> impl Strategy<Value = Value> {
    let text = || prop_oneof![".{0,40}", "a{250,260}"];
    let numbers = (
        any::<(u64, i64, u8, i32)>(),
        0..64_u32,
        -1e9_f32..1e9,
        -1e99..1e99,
    );
    let leaf = prop_oneof![
        Just(Value::Unit),
        Just(Value::Empty(Empty, ())),
        text().prop_map(|text| Value::Newtype(Name(text))),
        numbers.prop_map(|((a, b, c, d), shift, e, f)| {
            Value::Numbers(a >> shift, b >> shift, c, d, e, f)
        }),
        any::<(bool, Option<u16>, IpAddr, Duration)>().prop_map(
            |(flag, optional, address, duration)| Value::Struct {
                flag,
                optional,
                address,
                duration,
            }
        ),
        text().prop_map(|text| Value::Untagged(OneOrMany::One(text))),
        vec(text(), 0..3).prop_map(|texts| Value::Untagged(OneOrMany::Many(texts))),
    ];
    leaf.prop_recursive(2, 40, 20, |inner| {
        let entry = prop::result::maybe_ok(inner.clone(), any::<char>());
        prop_oneof![
            vec(inner, 0..20).prop_map(Value::List),
            btree_map(any::<i16>(), entry, 0..20).prop_map(Value::Map),
        ]
    })
}

proptest! {
    #[test]
    fn a_value_is_read_as_it_was_written(value in value()) {
        let mut encoded = encode(&value).unwrap();
        let length = encoded.len();
        encoded.push(0xc1);
        prop_assert_eq!(decode_prefix(&encoded), Ok((value, length)));
    }

    #[test]
    fn an_unknown_field_is_skipped(value in value()) {
        #[derive(Serialize)]
        struct Newer {
            added: Value,
            known: u8,
        }
        #[derive(Deserialize)]
        struct Older {
            known: u8,
        }
        let encoded = encode(&Newer { added: value, known: 7 }).unwrap();
        prop_assert_eq!(decode::<Older>(&encoded).unwrap().known, 7);
    }

    #[test]
    fn truncated_input_is_an_error(value in value(), end: prop::sample::Index) {
        let encoded = encode(&value).unwrap();
        prop_assert!(decode::<Value>(&encoded[..end.index(encoded.len())]).is_err());
    }

    #[test]
    fn damaged_input_is_an_error_or_what_rmp_serde_reads(
        value in value(),
        position: prop::sample::Index,
        byte: u8,
    ) {
        let mut encoded = encode(&value).unwrap();
        *position.get_mut(&mut encoded) = byte;
        if let Ok(ours) = decode::<Value>(&encoded) {
            let theirs: Value = rmp_serde::from_slice(&encoded).unwrap();
            // NaN is not equal to itself.
            prop_assert_eq!(format!("{ours:?}"), format!("{theirs:?}"));
        }
    }
}

#[test]
fn lengths_of_32_bits_are_read() {
    let long = (
        "a".repeat(70_000),
        vec![(); 70_000],
        BTreeMap::from_iter((0..70_000).map(|key| (key, ()))),
    );
    assert_eq!(decode(&encode(&long).unwrap()), Ok(long));
}

#[test]
fn byte_arrays_are_borrowed() {
    for header in [&[0xc4, 2][..], &[0xc5, 0, 2], &[0xc6, 0, 0, 0, 2]] {
        assert_eq!(decode(&[header, b"ab"].concat()), Ok(&b"ab"[..]));
    }
}

#[test]
fn errors_name_the_cause() {
    let error = |input: &[u8]| decode::<Value>(input).unwrap_err().to_string();
    assert_eq!(
        error(b"\x81\xa4List\xdd\xff\xff\xff\xff"),
        "the data ends in the middle of a value"
    );
    assert_eq!(
        error(&b"\x81\xa4List\x91".repeat(1000)),
        "values are nested more than 256 levels deep"
    );
    assert_eq!(
        error(b"\x81\xa5Empty\x93\x90\xc0\xc0"),
        "1 more items than expected"
    );
    assert_eq!(
        error(b"\x81\xa4List\xa6secret"),
        "invalid type: string, expected an array"
    );
    assert_eq!(error(b"\xc1"), "unsupported MessagePack marker 0xc1");
    assert!(error(b"\xa5Later").starts_with("unknown variant `Later`"));
}
