//! Encodes and decodes snapshots and commands. These functions are not generic, so the large decoders are compiled only once.

use serde::de::IgnoredAny;

use crate::msgpack::{DecodeError, EncodeError, decode, encode};
use crate::{ClusterState, Command};

/// Encodes a snapshot of the state.
///
/// # Errors
/// As [`encode`].
pub fn encode_state(state: &ClusterState) -> Result<Vec<u8>, EncodeError> {
    encode(state)
}

/// Decodes a snapshot of the state. Its indices are empty until they are rebuilt.
///
/// # Errors
/// As [`decode`].
pub fn decode_state(input: &[u8]) -> Result<ClusterState, DecodeError> {
    // `imbl` allocates a collection for its declared length, and a failed allocation aborts the process. Skipping the value first
    // proves that every declared item exists.
    decode::<IgnoredAny>(input)?;
    decode(input)
}

/// Encodes the commands of one write.
///
/// # Errors
/// As [`encode`].
pub fn encode_commands(commands: &[Command]) -> Result<Vec<u8>, EncodeError> {
    encode(commands)
}

/// Decodes the commands of one write.
///
/// # Errors
/// As [`decode`].
pub fn decode_commands(input: &[u8]) -> Result<Vec<Command>, DecodeError> {
    decode(input)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_collection_that_is_longer_than_the_snapshot_is_an_error() {
        // `tasks` declares 2^32 - 1 entries, and has none.
        assert!(decode_state(b"\x81\xa5tasks\xdf\xff\xff\xff\xff").is_err());
    }
}
