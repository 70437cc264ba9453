//! Parses TOML configuration files and individual values. Each error names its file or key.
//!
//! All roles and the context file use this module, so invalid values are reported consistently, with exit code 64,
//! before any socket is bound.

use std::error::Error;
use std::fmt::Display;
use std::io;
use std::path::{Path, PathBuf};
use std::str::FromStr;
use std::time::Duration;

use bytesize::{ParseOptions, UnitSystem};
use roadstead_client::durable;
use roadstead_wire::text;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

/// Why a configuration cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum ConfigError {
    #[error("cannot read {}", .path.display())]
    Read {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("cannot write {}", .path.display())]
    Write {
        path: PathBuf,
        #[source]
        cause: io::Error,
    },
    #[error("{} is not a valid configuration file", .path.display())]
    Syntax {
        path: PathBuf,
        #[source]
        cause: Box<toml::de::Error>,
    },
    #[error("cannot write {} as TOML", .path.display())]
    Encode {
        path: PathBuf,
        #[source]
        cause: toml::ser::Error,
    },
    #[error("cannot merge the flags with the configuration file")]
    Layers {
        #[source]
        cause: Box<dyn Error + Send + Sync>,
    },
    /// A setting that a role has rejected.
    #[error(transparent)]
    Role(Box<dyn Error + Send + Sync>),
    /// A well-formed value that cannot be used on this host.
    #[error(transparent)]
    Host(anyhow::Error),
    #[error(transparent)]
    Credentials(#[from] roadstead_client::CredentialsError),
    #[error("{key}: `{value}` is not valid")]
    Value {
        key: &'static str,
        value: String,
        #[source]
        cause: Box<dyn Error + Send + Sync>,
    },
    #[error("{key} is missing: set it with {by}")]
    Missing { key: &'static str, by: &'static str },
}

/// Returns the error for a setting's invalid value.
pub fn invalid(
    key: &'static str,
    value: impl Display,
    cause: impl Into<Box<dyn Error + Send + Sync>>,
) -> ConfigError {
    ConfigError::Value {
        key,
        value: value.to_string(),
        cause: cause.into(),
    }
}

/// Reads a TOML file.
///
/// # Errors
/// Fails when the file cannot be read, or has a key that `T` does not know.
pub fn read_file<T: DeserializeOwned>(path: &Path) -> Result<T, ConfigError> {
    let text = std::fs::read(path).and_then(|bytes| text::decode(&bytes).map_err(io::Error::other));
    let text = text.map_err(|cause| ConfigError::Read {
        path: path.to_owned(),
        cause,
    })?;
    toml::from_str(&text).map_err(|cause| ConfigError::Syntax {
        path: path.to_owned(),
        cause: Box::new(cause),
    })
}

/// Reads a TOML file, or returns the defaults if it does not exist.
///
/// # Errors
/// As [`read_file`], except for a missing file.
pub fn read_file_if_any<T: DeserializeOwned + Default>(path: &Path) -> Result<T, ConfigError> {
    match read_file(path) {
        Err(ConfigError::Read { cause, .. }) if cause.kind() == io::ErrorKind::NotFound => {
            Ok(T::default())
        }
        outcome => outcome,
    }
}

/// Returns a role's settings: the optional file, overridden key by key by the environment and flags in `over`.
///
/// # Errors
/// As [`read_file`].
pub fn layered<T>(file: Option<&Path>, over: T) -> Result<T, ConfigError>
where
    T: Serialize + DeserializeOwned,
{
    // Merge as TOML tables, so that new keys are covered automatically.
    let layers = |cause: Box<dyn Error + Send + Sync>| ConfigError::Layers { cause };
    let mut keys = match file {
        Some(path) => toml::Table::try_from(read_file::<T>(path)?).map_err(|e| layers(e.into()))?,
        None => toml::Table::new(),
    };
    keys.extend(toml::Table::try_from(over).map_err(|e| layers(e.into()))?);
    keys.try_into()
        .map_err(|e: toml::de::Error| layers(e.into()))
}

/// Writes a TOML file atomically and durably.
///
/// # Errors
/// Fails if the directory or the file cannot be written.
pub fn write_file<T: Serialize>(path: &Path, value: &T) -> Result<(), ConfigError> {
    let text = toml::to_string(value).map_err(|cause| ConfigError::Encode {
        path: path.to_owned(),
        cause,
    })?;
    durable::replace(path, text.as_bytes()).map_err(|cause| ConfigError::Write {
        path: path.to_owned(),
        cause,
    })
}

/// Parses a single value.
///
/// # Errors
/// Returns an error that names the key and the value.
pub fn parse<T>(key: &'static str, text: &str) -> Result<T, ConfigError>
where
    T: FromStr,
    T::Err: Into<Box<dyn Error + Send + Sync>>,
{
    text.parse()
        .map_err(|cause: T::Err| invalid(key, text, cause))
}

/// Parses a duration such as `30s`. A bare number is seconds.
///
/// # Errors
/// As [`parse`].
pub fn duration(key: &'static str, text: &str) -> Result<Duration, ConfigError> {
    if let Ok(seconds) = text.parse() {
        return Ok(Duration::from_secs(seconds));
    }
    humantime::parse_duration(text)
        .map_err(|_| invalid(key, text, "expected a duration, such as 30s or 5m"))
}

/// Parses a percentage such as `25%` or `25`.
///
/// # Errors
/// As [`parse`].
pub fn percent(key: &'static str, text: &str) -> Result<u8, ConfigError> {
    let number = text.trim_end_matches('%').trim().parse().ok();
    number
        .filter(|number| (1..=100).contains(number))
        .ok_or_else(|| invalid(key, text, "expected 1% to 100%"))
}

/// Parses a flag in seconds: `30`, or a duration such as `30s`.
///
/// # Errors
/// Returns a description of the expected format.
pub fn seconds(text: &str) -> Result<i32, String> {
    let plain = text.parse().ok();
    let seconds = plain.or_else(|| whole_seconds("seconds", text).ok());
    seconds.ok_or_else(|| "expected whole seconds, such as 30 or 5m".to_owned())
}

/// Reads a duration of whole seconds.
///
/// # Errors
/// As [`parse`].
pub fn whole_seconds(key: &'static str, text: &str) -> Result<i32, ConfigError> {
    let duration = duration(key, text)?;
    let seconds = i32::try_from(duration.as_secs()).ok();
    let seconds = seconds.filter(|_| duration.subsec_nanos() == 0);
    seconds.ok_or_else(|| {
        invalid(
            key,
            text,
            "expected whole seconds, such as 10s, up to 2147483647s",
        )
    })
}

/// Parses a number of bytes, such as `64KiB` or `1.5GiB`. `4G` is 4 GiB, as for Docker and systemd, and `4GB` is decimal.
///
/// # Errors
/// As [`parse`].
pub fn bytes(key: &'static str, text: &str) -> Result<u64, ConfigError> {
    let size = ParseOptions::default()
        .short_units(UnitSystem::Iec)
        .parse(text);
    size.map(|size| size.as_u64())
        .map_err(|cause| invalid(key, text, cause))
}

/// The setting `account` of each command that can create a control plane.
#[derive(Debug, Default, clap::Args, Serialize, Deserialize)]
#[serde(transparent)]
pub struct AccountFlag {
    /// Twelve-digit account ID to use in ARNs [default: 000000000000].
    ///
    /// It cannot be changed after the control plane is created.
    #[arg(long, env = "ROADSTEAD_ACCOUNT")]
    pub account: Option<String>,
}

impl AccountFlag {
    /// Returns the account, if one is set.
    ///
    /// # Errors
    /// Fails unless it has twelve digits.
    pub fn twelve_digits(&self) -> Result<Option<String>, ConfigError> {
        match &self.account {
            Some(id) if id.len() != 12 || !id.bytes().all(|byte| byte.is_ascii_digit()) => Err(
                invalid("account", id, "an account ID must have twelve digits"),
            ),
            account => Ok(account.clone()),
        }
    }
}

/// Parses the setting `ec2_metadata`.
///
/// # Errors
/// Fails unless it is an IP address and a port.
pub fn ec2_metadata(text: Option<&str>) -> Result<Option<roadstead_aws::Metadata>, ConfigError> {
    let parse = |text: &str| {
        text.parse().map(roadstead_aws::Metadata).map_err(|_| {
            invalid(
                "ec2_metadata",
                text,
                "expected an IP address and a port, such as 169.254.169.254:80",
            )
        })
    };
    text.map(parse).transpose()
}

#[cfg(test)]
mod tests {
    use std::net::IpAddr;

    use serde::Deserialize;

    use super::*;

    #[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
    #[serde(default, deny_unknown_fields)]
    struct Example {
        name: Option<String>,
    }

    #[test]
    fn a_bad_value_names_its_key() {
        let error = parse::<IpAddr>("address", "here").unwrap_err();
        assert_eq!(error.to_string(), "address: `here` is not valid");
        let error = duration("agent_timeout", "5 apples").unwrap_err();
        assert_eq!(error.to_string(), "agent_timeout: `5 apples` is not valid");
        assert_eq!(
            duration("agent_timeout", "1m 30s").unwrap(),
            Duration::from_secs(90)
        );
    }

    #[test]
    fn a_file_reads_back_as_it_was_written_and_may_be_absent() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("deep/example.toml");
        assert_eq!(
            read_file_if_any::<Example>(&path).unwrap(),
            Example::default()
        );
        let example = Example {
            name: Some("web".into()),
        };
        write_file(&path, &example).unwrap();
        assert_eq!(read_file::<Example>(&path).unwrap(), example);
    }

    #[test]
    fn a_file_may_be_saved_as_utf_16() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("example.toml");
        let units = "\u{feff}name = \"web\"\r\n".encode_utf16();
        std::fs::write(&path, Vec::from_iter(units.flat_map(u16::to_le_bytes))).unwrap();
        assert_eq!(read_file::<Example>(&path).unwrap().name.unwrap(), "web");
    }

    #[test]
    fn flags_lie_over_the_file_key_by_key() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("example.toml");
        std::fs::write(&path, "name = \"file\"\n").unwrap();
        let none = layered(Some(&path), Example { name: None }).unwrap();
        assert_eq!(none.name.as_deref(), Some("file"));
        for file in [Some(path.as_path()), None] {
            let flag = Example {
                name: Some("flag".into()),
            };
            assert_eq!(layered(file, flag).unwrap().name.as_deref(), Some("flag"));
        }
    }

    #[test]
    fn sizes_are_read_with_their_unit() {
        assert_eq!(bytes("memory", "4GiB").unwrap(), 4 << 30);
        assert_eq!(bytes("memory", "64 KiB").unwrap(), 64 << 10);
        assert_eq!(bytes("memory", "10").unwrap(), 10);
        assert_eq!(bytes("memory", "1.5G").unwrap(), 3 << 29);
        assert_eq!(bytes("memory", "4GB").unwrap(), 4_000_000_000);
        for text in ["4 apples", "-1", ""] {
            let error = bytes("memory", text).unwrap_err();
            assert_eq!(error.to_string(), format!("memory: `{text}` is not valid"));
        }
    }

    #[test]
    fn an_unknown_key_is_refused_by_name() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("example.toml");
        std::fs::write(&path, "nmae = \"web\"\n").unwrap();
        let error = read_file::<Example>(&path).unwrap_err();
        let cause = error.source().unwrap().to_string();
        assert!(cause.contains("unknown field `nmae`"), "{cause}");
    }
}
