//! Chooses each role's new binary by its CPU architecture.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _};
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use roadstead_base::checksum::digest_of;
use roadstead_client::proto::console::{RoleFacts, RoleReport};
use tempfile::{NamedTempFile, TempPath};

use crate::command::hosts::download::Source;
use crate::command::hosts::host::binary::machine;
use crate::command::hosts::role_reports::name;

#[derive(Debug)]
pub(super) struct Binary {
    pub(super) path: PathBuf,
    pub(super) digest: String,
    pub(super) architecture: Option<&'static str>,
    /// Deletes a downloaded file.
    pub(super) _download: Option<TempPath>,
}

impl Binary {
    pub(super) fn read(path: &Path) -> io::Result<Self> {
        let mut header = Vec::new();
        File::open(path)?.take(20).read_to_end(&mut header)?;
        Ok(Self {
            path: path.to_owned(),
            digest: digest_of(path)?,
            architecture: machine(&header),
            _download: None,
        })
    }
}

/// Downloads a release for each architecture that the roles report.
pub(super) async fn download(roles: &[RoleReport], version: &str) -> anyhow::Result<Vec<Binary>> {
    let source = Source::configured()?.context("this `ctl` was built without a download address; pass --binary, or set ROADSTEAD_DOWNLOAD_URL and ROADSTEAD_RELEASE_KEY")?;
    let mut binaries = Vec::new();
    for architecture in BTreeSet::from_iter(
        roles
            .iter()
            .filter_map(|role| role.facts.as_ref()?.architecture.as_deref()),
    ) {
        let contents = source.binary(version, architecture).await?;
        let path = NamedTempFile::new()?.into_temp_path();
        std::fs::write(&path, contents)
            .with_context(|| format!("cannot write {}", path.display()))?;
        let binary = Binary::read(&path)?;
        binaries.push(Binary {
            _download: Some(path),
            ..binary
        });
    }
    Ok(binaries)
}

/// A binary of unknown architecture matches every role. The role still checks that the binary runs before it switches.
pub(super) fn choose<'a>(binaries: &'a [Binary], role: &RoleReport) -> Result<&'a Binary, String> {
    let needed = role.facts.as_ref().map_or("", RoleFacts::architecture);
    let matching = binaries
        .iter()
        .filter(|binary| binary.architecture.is_none_or(|built| built == needed));
    match Vec::from_iter(matching).as_slice() {
        [binary] => Ok(binary),
        [] => Err(format!(
            "{} runs on {needed}; add a --binary for that architecture",
            name(role)
        )),
        _ => Err(format!(
            "--binary names several files for {needed}; pass one for each architecture"
        )),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(built: &[&'static str], needed: &str) -> Result<String, String> {
        let binaries = Vec::from_iter(built.iter().map(|name| Binary {
            path: PathBuf::new(),
            digest: (*name).to_owned(),
            architecture: Some(name),
            _download: None,
        }));
        let facts = RoleFacts {
            architecture: Some(needed.to_owned()),
            ..RoleFacts::default()
        };
        let role = RoleReport {
            facts: Some(facts),
            ..RoleReport::default()
        };
        choose(&binaries, &role).map(|binary| binary.digest.clone())
    }

    #[test]
    fn each_role_needs_exactly_one_binary() {
        let both = ["x86_64", "aarch64"];
        for name in both {
            assert_eq!(chosen(&both, name).unwrap(), name);
        }
        for (built, needed, message) in [
            (&both[..1], "aarch64", "runs on aarch64"),
            (&["x86_64"; 2], "x86_64", "several files"),
        ] {
            let error = chosen(built, needed).unwrap_err();
            assert!(error.contains(message), "{error}");
        }
    }
}
