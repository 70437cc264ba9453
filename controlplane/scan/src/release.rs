//! Normalizes distribution release names from images and OSV records.

use serde::{Deserialize, Serialize};

use crate::ScanError;

/// A package format, which decides the database and the order of versions.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum Format {
    Dpkg,
    Apk,
    Rpm,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Release {
    pub name: String,
    pub format: Format,
}

impl Release {
    pub(crate) fn from_os_release(text: &str) -> Result<Self, ScanError> {
        let value = |key| {
            let found = text
                .lines()
                .rev()
                .find_map(|line| line.trim().strip_prefix(key));
            found.map(|value| value.trim_matches(['"', '\'']))
        };
        let id = value("ID=").unwrap_or("an unnamed distribution");
        let version = value("VERSION_ID=").unwrap_or("without a release number");
        Self::new(id, version).ok_or_else(|| ScanError::Unsupported {
            distribution: format!("{id:.40} {version:.40}").replace(char::is_control, " "),
        })
    }

    /// Leaves out products with builds of their own, such as Ubuntu's FIPS and Red Hat's EUS.
    pub(crate) fn from_ecosystem(ecosystem: &str) -> Option<Self> {
        match ecosystem.split(':').collect::<Vec<_>>()[..] {
            ["Debian", version] => Self::new("debian", version),
            // Old releases and much of universe are listed under Pro alone.
            ["Ubuntu", version]
            | ["Ubuntu", version, "LTS"]
            | ["Ubuntu", "Pro", version, "LTS"] => Self::new("ubuntu", version),
            ["Alpine", version] => Self::new("alpine", version.strip_prefix('v')?),
            ["AlmaLinux", version] => Self::new("almalinux", version),
            ["Rocky Linux", version] => Self::new("rocky", version),
            ["Red Hat", "enterprise_linux", version]
            | [
                "Red Hat",
                "enterprise_linux",
                version,
                "",
                "baseos" | "appstream" | "crb" | "server",
            ] => Self::new("rhel", version),
            _ => None,
        }
    }

    fn new(id: &str, version: &str) -> Option<Self> {
        let (prefix, significant, format) = match id {
            "debian" => ("Debian:", 1, Format::Dpkg),
            "ubuntu" => ("Ubuntu:", 2, Format::Dpkg),
            "alpine" => ("Alpine:v", 2, Format::Apk),
            "almalinux" => ("AlmaLinux:", 1, Format::Rpm),
            "rocky" => ("Rocky Linux:", 1, Format::Rpm),
            "rhel" => ("Red Hat:", 1, Format::Rpm),
            _ => return None,
        };
        if version.len() > 16
            || version
                .split('.')
                .any(|number| number.parse::<u16>().is_err())
        {
            return None;
        }
        let numbers: Vec<_> = version.split('.').collect();
        let name = format!("{prefix}{}", numbers.get(..significant)?.join("."));
        Some(Self { name, format })
    }
}
