//! Service events, worded as in "Service event messages" in the ECS guide.

use serde::{Deserialize, Serialize};

use crate::Timestamp;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ServiceEvent {
    pub id: String,
    pub at: Timestamp,
    pub message: String,
}

/// Makes a UUID-shaped id that is the same on every replica: nothing here may be random.
pub(crate) fn event_id(version: u64, ordinal: u16) -> String {
    let low = version & 0xffff_ffff_ffff;
    format!("{:08x}-{ordinal:04x}-4000-8000-{low:012x}", version >> 48)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn event_ids_differ_within_one_version() {
        assert_ne!(event_id(7, 0), event_id(7, 1));
        assert_eq!(event_id(7, 1), "00000000-0001-4000-8000-000000000007");
    }
}
