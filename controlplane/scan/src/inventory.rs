//! Lists the installed packages of an image.
//!
//! Only the database of the image's own distribution is read: advisories say nothing about the others.

mod apk;
mod dpkg;
pub(crate) mod paths;
mod rpm;

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::ScanError;
use crate::release::{Format, Release};
use crate::tree::{self, Tree};

const MAX_PACKAGES: usize = 20_000;
/// Each version is matched against all advisories of its source package, which may be thousands.
const MAX_VERSIONS: usize = 64;
const MAX_FIELD_BYTES: usize = 256;
const DAMAGED: &str = "it is damaged";

/// The installed packages of an image.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub struct Inventory {
    /// Such as `Debian:12`, `Ubuntu:22.04`, `Alpine:v3.19`, `AlmaLinux:9`, `Rocky Linux:9` or `Red Hat:9`.
    pub release: String,
    pub packages: Vec<Package>,
}

/// A binary package, and the source package that it was built from.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub struct Package {
    pub name: String,
    pub version: String,
    pub source: String,
    pub source_version: String,
    /// The stream of an RPM's module: `18` for `nodejs:18`.
    #[serde(default)]
    pub stream: Option<String>,
}

/// Collects packages and enforces the limits.
#[derive(Default)]
struct Packages(Vec<Package>);

impl Packages {
    /// Adds a package. `binary` and `source` are `(name, version)` pairs.
    fn add(
        &mut self,
        binary: (&str, &str),
        source: (&str, &str),
        stream: Option<&str>,
    ) -> Result<(), &'static str> {
        let invalid = |field: &str| {
            field.is_empty() || field.len() > MAX_FIELD_BYTES || field.contains(char::is_control)
        };
        if [binary.0, binary.1, source.0, source.1]
            .into_iter()
            .chain(stream)
            .any(invalid)
        {
            return Err("a package has no valid name or version");
        }
        if self.0.len() == MAX_PACKAGES {
            return Err("it lists more than 20,000 packages");
        }
        self.0.push(Package {
            name: binary.0.to_owned(),
            version: binary.1.to_owned(),
            source: source.0.to_owned(),
            source_version: source.1.to_owned(),
            stream: stream.map(str::to_owned),
        });
        Ok(())
    }
}

pub(crate) fn read(tree: &Tree) -> Result<Option<Inventory>, ScanError> {
    let known = [Format::Dpkg, Format::Apk, Format::Rpm]
        .into_iter()
        .flat_map(|format| databases(tree, format));
    let Some(any) = known.chain(first(tree, paths::UNSUPPORTED)).next() else {
        return Ok(None);
    };
    let os_release = paths::OS_RELEASE
        .iter()
        .find_map(|path| str::from_utf8(tree.read(path)?).ok());
    let release = Release::from_os_release(os_release.ok_or_else(|| ScanError::Unsupported {
        distribution: "an image without a readable /etc/os-release".to_owned(),
    })?)?;

    let unreadable = |path: &str, reason| ScanError::Database {
        path: path.escape_debug().to_string(),
        reason,
    };
    let own = databases(tree, release.format);
    let main = own
        .first()
        .ok_or_else(|| unreadable(&any, "its format is not supported for this distribution"))?;
    let mut packages = Packages::default();
    let mut seen = BTreeSet::new();
    for path in own.iter().filter(|path| seen.insert(tree.resolve(path))) {
        read_database(tree, path, release.format, &mut packages)
            .map_err(|reason| unreadable(path, reason))?;
    }
    let Packages(mut packages) = packages;
    if packages.is_empty() {
        return Err(unreadable(main, "it lists no installed package"));
    }
    if most_versions(&packages) > MAX_VERSIONS {
        return Err(unreadable(
            main,
            "it lists more than 64 versions of one source package",
        ));
    }
    packages.sort();
    packages.dedup();
    Ok(Some(Inventory {
        release: release.name,
        packages,
    }))
}

fn most_versions(packages: &[Package]) -> usize {
    let mut versions = BTreeMap::<_, BTreeSet<_>>::new();
    for package in packages {
        versions
            .entry(&package.source)
            .or_default()
            .insert(&package.source_version);
    }
    versions.values().map(BTreeSet::len).max().unwrap_or(0)
}

fn read_database(
    tree: &Tree,
    path: &str,
    format: Format,
    packages: &mut Packages,
) -> Result<(), &'static str> {
    let content = tree
        .read(path)
        .ok_or("it is a special file, or a link to an unusual place")?;
    match format {
        Format::Dpkg => dpkg::read(content, packages),
        Format::Apk => apk::read(content, packages),
        Format::Rpm => {
            let log = tree
                .resolve(path)
                .and_then(|path| tree.read(&format!("{path}-wal")));
            rpm::read(content, log.unwrap_or_default(), packages)
        }
    }
}

fn databases(tree: &Tree, format: Format) -> Vec<String> {
    match format {
        Format::Dpkg => [paths::DPKG, &[paths::DISTROLESS]]
            .into_iter()
            .filter_map(|paths| first(tree, paths))
            .chain(tree.below(paths::DISTROLESS))
            .collect(),
        Format::Apk => Vec::from_iter(first(tree, paths::APK)),
        Format::Rpm => Vec::from_iter(first(tree, paths::RPM)),
    }
}

/// Returns the first readable path, or else one that exists but points to content that was not retained.
fn first(tree: &Tree, candidates: &[&str]) -> Option<String> {
    let is_remote_mount = |path: &str| match tree.resolve(path) {
        Some(resolved) if paths::is_needed(&resolved) => tree.get(&resolved).is_some(),
        _ => tree.get(path).or(tree.get(tree::split(path).0)).is_some(),
    };
    let readable = candidates.iter().find(|path| tree.read(path).is_some());
    readable
        .or_else(|| candidates.iter().find(|path| is_remote_mount(path)))
        .map(|&path| path.to_owned())
}

/// Visits each paragraph of `key:value` lines with the values of `keys`, which are empty where missing.
fn paragraphs<const N: usize>(
    content: &[u8],
    keys: [&str; N],
    mut visit: impl FnMut([&str; N]) -> Result<(), &'static str>,
) -> Result<(), &'static str> {
    let mut values = None;
    for line in content.split(|&byte| byte == b'\n').chain([&[][..]]) {
        if matches!(line, b"" | b"\r") {
            values.take().map(&mut visit).transpose()?;
            continue;
        }
        // Other lines, such as descriptions, need not be UTF-8.
        for (key, value) in keys.iter().zip(values.get_or_insert([""; N])) {
            if let Some(rest) = line.strip_prefix(key.as_bytes()) {
                *value = str::from_utf8(rest).map_err(|_| DAMAGED)?.trim();
            }
        }
    }
    Ok(())
}
