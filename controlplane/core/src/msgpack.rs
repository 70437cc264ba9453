//! MessagePack with field names: the encoding of the raft log, of snapshots and of messages between servers.
//!
//! Use these functions in place of `rmp-serde`'s own, so that every caller has the same settings and shares the compiled decoders.

pub use rmp_serde::decode::Error as DecodeError;
pub use rmp_serde::encode::Error as EncodeError;
use serde::{Deserialize, Serialize};

/// Far more than any stored type has, and little enough for the stack.
const MAX_DEPTH: usize = 256;

/// Encodes with field names, so that a later version can add fields.
///
/// # Errors
/// Fails if the value's own `Serialize` fails.
pub fn encode<T: Serialize + ?Sized>(value: &T) -> Result<Vec<u8>, EncodeError> {
    rmp_serde::to_vec_named(value)
}

/// Decodes the value at the start of `input`.
///
/// `imbl` allocates a collection for the length that the input declares, so decode a snapshot with
/// [`decode_state`](crate::state::encoding::decode_state), which checks the lengths first.
///
/// # Errors
/// Fails if the input is damaged or does not match the type.
pub fn decode<'a, T: Deserialize<'a>>(input: &'a [u8]) -> Result<T, DecodeError> {
    let mut deserializer = rmp_serde::Deserializer::from_read_ref(input);
    deserializer.set_max_depth(MAX_DEPTH);
    T::deserialize(&mut deserializer)
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Value {
        Address { address: IpAddr },
        List(Vec<Value>),
    }

    #[test]
    fn the_stored_form_has_names_and_binary_addresses() {
        let stored = b"\x81\xa7Address\x81\xa7address\x81\xa2V4\x94\x0a\x00\x00\x01";
        let address = IpAddr::from([10, 0, 0, 1]);
        let value = Value::Address { address };
        assert_eq!(encode(&value).unwrap(), stored);
        assert_eq!(decode::<Value>(stored).unwrap(), value);
    }

    #[test]
    fn an_unknown_field_is_skipped() {
        #[derive(Deserialize)]
        struct Older {
            known: u8,
        }
        let newer = serde_json::json!({"added": {"list": [1.5, null, "text"]}, "known": 7});
        assert_eq!(decode::<Older>(&encode(&newer).unwrap()).unwrap().known, 7);
    }

    #[test]
    fn errors_name_the_cause() {
        let error = |input: &[u8]| decode::<Value>(input).unwrap_err().to_string();
        assert_eq!(error(b"\x81\xa7Address\x80"), "missing field `address`");
        assert!(error(b"\xa5Later").starts_with("unknown variant `Later`"));
        assert_eq!(
            error(&b"\x81\xa4List\x91".repeat(MAX_DEPTH + 1)),
            "depth limit exceeded"
        );
    }
}
