//! The advisories of one release, and their stored format.
//!
//! The format is a line with its version, then `Content` as JSON in gzip. Fields are added with a
//! default and never renamed; any other change needs a new version.

mod matching;
pub(crate) mod range;

use std::{
    collections::BTreeMap,
    io::{self, BufReader, Read, Write},
    sync::Arc,
};

use flate2::{Compression, bufread::GzDecoder, write::GzEncoder};
use serde::{Deserialize, Serialize};

use crate::{Finding, Inventory, ScanError, Severity, release::Release};
use range::Range;

const HEADER: &[u8] = b"roadstead advisories 1\n";
const MAX_DECODED_BYTES: u64 = 128 << 20;

/// The known vulnerabilities of one release of a distribution.
#[derive(Debug)]
pub struct Advisories(Content);

#[derive(Debug, Serialize, Deserialize)]
struct Content {
    release: Release,
    advisories: Vec<Advisory>,
    /// Sorted by package. Each entry has the indexes of the advisories that share it.
    affected: Vec<(Arc<Affected>, Vec<usize>)>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Advisory {
    pub id: String,
    pub cves: Vec<String>,
    pub summary: Arc<str>,
}

/// A package's affected versions and severity. Thousands of advisories may share one entry.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Affected {
    pub package: String,
    pub severity: Severity,
    pub ranges: Vec<Range>,
}

/// An advisory and its affected packages in one release.
pub(crate) type Entry = (Advisory, Vec<Arc<Affected>>);

impl Advisories {
    pub(crate) fn new(release: Release, entries: Vec<Entry>) -> Self {
        let mut advisories = Vec::new();
        let mut indexes = BTreeMap::<_, Vec<_>>::new();
        for (advisory, packages) in entries {
            for affected in packages {
                indexes.entry(affected).or_default().push(advisories.len());
            }
            advisories.push(advisory);
        }
        Self(Content {
            release,
            advisories,
            affected: indexes.into_iter().collect(),
        })
    }

    /// Names the release as [`Inventory::release`] does.
    pub fn release(&self) -> &str {
        &self.0.release.name
    }

    /// Counts the OSV records.
    pub fn count(&self) -> usize {
        self.0.advisories.len()
    }

    /// Encodes the stored format. The output is deterministic, regardless of the order in which records were read.
    pub fn encode(&self) -> Vec<u8> {
        let json = serde_json::to_vec(&self.0).expect("lists and texts always serialise");
        let mut encoder = GzEncoder::new(HEADER.to_vec(), Compression::default());
        encoder
            .write_all(&json)
            .and_then(|()| encoder.finish())
            .expect("writing to memory cannot fail")
    }

    /// Decodes the stored format, up to 128 MiB uncompressed.
    pub fn decode(bytes: &[u8]) -> Result<Self, ScanError> {
        let invalid = |reason: &str| ScanError::Stored(io::Error::other(reason));
        let packed = bytes
            .strip_prefix(HEADER)
            .ok_or_else(|| invalid("their format is unknown to this version"))?;
        let mut json = GzDecoder::new(packed).take(MAX_DECODED_BYTES + 1);
        let content = serde_json::from_reader(BufReader::new(&mut json));
        if json.limit() == 0 {
            return Err(invalid("they unpack to more than 128 MiB"));
        }
        let content: Content = content.map_err(|error| ScanError::Stored(error.into()))?;
        let mut indexes = content.affected.iter().flat_map(|(_, indexes)| indexes);
        if indexes.any(|&index| index >= content.advisories.len()) || !content.affected.is_sorted()
        {
            return Err(invalid("their index is damaged"));
        }
        Ok(Self(content))
    }

    /// Lists the vulnerabilities of an image, the most severe first. An inventory of another release has none.
    pub fn findings(&self, inventory: &Inventory) -> Vec<Finding> {
        if inventory.release != self.release() {
            return Vec::new();
        }
        matching::findings(&self.0, &inventory.packages)
    }
}
