//! Encodes and decodes snapshots and commands. These functions are not generic, so the large decoders are compiled only once.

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
