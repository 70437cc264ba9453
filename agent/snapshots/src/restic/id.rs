//! The SHA-256 that names a file or a blob.

use std::str::FromStr;
use std::{fmt, io};

use hex::FromHex;
use serde::{Deserialize, Serialize};

#[derive(
    Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Id(#[serde(with = "hex")] pub(super) [u8; 32]);

impl Id {
    pub fn hash(data: &[u8]) -> Self {
        Self(
            ring::digest::digest(&ring::digest::SHA256, data)
                .as_ref()
                .try_into()
                .expect("SHA-256 has 32 bytes"),
        )
    }
}

impl fmt::Display for Id {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.pad(&hex::encode(self.0))
    }
}

impl FromStr for Id {
    type Err = io::Error;

    fn from_str(text: &str) -> io::Result<Self> {
        FromHex::from_hex(text)
            .map(Self)
            .map_err(|_| io::Error::other("an ID must have 64 hex digits"))
    }
}
