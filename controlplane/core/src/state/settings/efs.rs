//! The settings of EFS file systems.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::Rejection;

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct EfsSettings {
    /// The NFS export in which new file systems get a directory.
    pub export: Option<String>,
    pub assumptions: BTreeSet<Assumption>,
}

/// An admin's statement about a protection that Roadstead does not provide itself.
#[derive(
    Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, IntoStaticStr,
)]
#[strum(serialize_all = "kebab-case")]
pub enum Assumption {
    EncryptedStorage,
    EncryptedNetwork,
    BackedUp,
    /// Containers may use an access point as their own user, instead of its POSIX user.
    TrustedUsers,
}

impl Assumption {
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    pub fn parse(name: &str) -> Result<Self, Rejection> {
        let all = [
            Self::EncryptedStorage,
            Self::EncryptedNetwork,
            Self::BackedUp,
            Self::TrustedUsers,
        ];
        all.into_iter()
            .find(|known| known.name() == name)
            .ok_or_else(|| {
                let names = all.map(Self::name).join(", ");
                Rejection::invalid(format!("efs-assume accepts {names}, not '{name:.100}'."))
            })
    }
}

/// Checks the form `HOST:/PATH`. Agents pass it to `mount.nfs` as an argument.
pub fn check_export(export: &str) -> Result<(), Rejection> {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-_.:/[]@+".contains(&byte);
    let has_host = export.split_once(":/").is_some_and(|(host, path)| {
        !host.is_empty() && !host.starts_with('-') && !host.contains('/') && !path.starts_with('/')
    });
    if has_host && export.len() <= 256 && export.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "'{export:.256}' is not an NFS export, such as nas.example.com:/srv/roadstead."
    )))
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_export_is_a_host_and_a_path() {
        for valid in ["nas:/", "10.0.0.5:/srv/a", "[fd00::1]:/a"] {
            super::check_export(valid).unwrap();
        }
        for invalid in ["/srv", ":/srv", "-o:/a", "nas:/a,ro", "nfs://nas/a"] {
            super::check_export(invalid).unwrap_err();
        }
    }
}
