//! Parses digests, tags and repository names per the OCI distribution specification, and recognizes image names that
//! refer to this registry.

use std::fmt;
use std::str::FromStr;
use std::sync::{Arc, LazyLock};

use regex_lite::Regex;
use serde::{Deserialize, Serialize};

use crate::Rejection;
use crate::state::registry::RegistrySettings;

const SHA512_DIGITS: usize = 128;
const DOCKER_HUB: &str = "docker.io";

/// `sha256:` and 64 hex digits, or `sha512:` and 128.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Digest(Arc<str>);

/// Names an image within its repository.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Reference {
    Tag(String),
    Digest(Digest),
}

/// An image of this registry.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ImageName {
    pub repository: String,
    pub reference: Reference,
}

impl Digest {
    /// Builds a digest from its hex digits.
    ///
    /// # Errors
    /// Fails unless there are 64 or 128 hex digits.
    pub fn of_hex(hex: &str) -> Result<Self, Rejection> {
        format!("sha{}:{hex}", hex.len() * 4).parse()
    }

    /// Returns the image that a cosign tag, such as `sha256-DIGITS.sig`, refers to.
    pub(crate) fn of_attachment(tag: &str) -> Option<Self> {
        Self::of_hex(tag.strip_prefix("sha256-")?.split('.').next()?).ok()
    }

    /// Returns the hex digits without the algorithm prefix.
    #[must_use]
    pub fn hex(&self) -> &str {
        self.0.split_once(':').map_or(&self.0, |(_, hex)| hex)
    }

    #[must_use]
    pub fn is_sha512(&self) -> bool {
        self.hex().len() == SHA512_DIGITS
    }
}

impl FromStr for Digest {
    type Err = Rejection;

    fn from_str(text: &str) -> Result<Self, Rejection> {
        if let Some((algorithm, hex)) = text.split_once(':')
            && matches!(
                (algorithm, hex.len()),
                ("sha256", 64) | ("sha512", SHA512_DIGITS)
            )
            && hex
                .bytes()
                .all(|byte| matches!(byte, b'0'..=b'9' | b'a'..=b'f'))
        {
            return Ok(Self(text.into()));
        }
        Err(Rejection::invalid(format!(
            "'{text:.140}' is no digest: it must be sha256: and 64 hex digits in lower case, or sha512: and 128."
        )))
    }
}

impl fmt::Display for Digest {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl Reference {
    /// Parses a tag.
    ///
    /// # Errors
    /// Fails if the tag's length or characters are invalid.
    pub fn tag(text: &str) -> Result<Self, Rejection> {
        let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"_.-".contains(&byte);
        if (1..=128).contains(&text.len())
            && text.bytes().all(is_allowed)
            && !text.starts_with(['.', '-'])
        {
            return Ok(Self::Tag(text.to_owned()));
        }
        Err(Rejection::invalid(format!(
            "'{text:.140}' is not a valid tag: it must have 1 to 128 letters, digits and _.-, and not begin with a dot or hyphen."
        )))
    }
}

impl FromStr for Reference {
    type Err = Rejection;

    fn from_str(text: &str) -> Result<Self, Rejection> {
        if text.contains(':') {
            text.parse().map(Self::Digest)
        } else {
            Self::tag(text)
        }
    }
}

impl From<Digest> for Reference {
    fn from(digest: Digest) -> Self {
        Self::Digest(digest)
    }
}

impl fmt::Display for Reference {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tag(tag) => tag.fmt(formatter),
            Self::Digest(digest) => digest.fmt(formatter),
        }
    }
}

impl FromStr for ImageName {
    type Err = Rejection;

    /// Parses `REPOSITORY[:TAG][@DIGEST]`. A digest takes precedence over a tag.
    fn from_str(text: &str) -> Result<Self, Rejection> {
        let (tagged, digest) = text
            .split_once('@')
            .map_or((text, None), |(tagged, digest)| (tagged, Some(digest)));
        let (repository, tag) = tagged.rsplit_once(':').unwrap_or((tagged, "latest"));
        let reference = match digest {
            Some(digest) => Reference::Digest(digest.parse()?),
            None => Reference::tag(tag)?,
        };
        Ok(Self {
            repository: repository.to_owned(),
            reference,
        })
    }
}

impl RegistrySettings {
    /// Parses an image name, if it starts with one of this registry's addresses.
    #[must_use]
    pub fn own_image(&self, name: &str) -> Option<ImageName> {
        let (address, path) = name.split_once('/')?;
        self.addresses
            .contains(&address.to_ascii_lowercase())
            .then(|| path.parse().ok())?
    }

    /// Like `own_image`, but also maps upstream images to their name in the cache.
    #[must_use]
    pub fn served_image(&self, name: &str) -> Option<ImageName> {
        self.own_image(name).or_else(|| {
            let (address, path) = name
                .split_once('/')
                .filter(|(first, _)| looks_like_address(first))
                .unwrap_or((DOCKER_HUB, name));
            let address = canonical_address(address);
            let (prefix, _) = self
                .cache_rules
                .iter()
                .find(|(_, rule)| rule.address() == address)?;
            let library = if address == DOCKER_HUB && !path.contains('/') {
                "library/"
            } else {
                ""
            };
            format!("{prefix}/{library}{path}").parse().ok()
        })
    }
}

/// Returns whether the name of an image is `ACCOUNT.dkr.ecr.REGION.amazonaws.com/NAME`.
#[must_use]
pub fn is_at_ecr(name: &str) -> bool {
    name.split_once('/').is_some_and(|(address, _)| {
        address.contains(".dkr.ecr.") && address.contains(".amazonaws.com")
    })
}

/// Returns whether Amazon ECR could have an image. AWS has no account with the default ID, which stacks put in image names.
#[must_use]
pub fn may_be_in_aws(name: &str) -> bool {
    is_at_ecr(name) && !name.starts_with("000000000000.")
}

/// Normalizes Docker Hub's three hostnames to one.
pub(crate) fn canonical_address(address: &str) -> &str {
    if ["registry-1.docker.io", "index.docker.io"].contains(&address) {
        DOCKER_HUB
    } else {
        address
    }
}

/// Docker treats any other first component of an image name as a Docker Hub user.
fn looks_like_address(text: &str) -> bool {
    text.contains(['.', ':']) || text == "localhost"
}

/// Validates a registry address.
///
/// # Errors
/// Fails with a message that describes the valid syntax.
pub fn check_address(address: &str) -> Result<(), Rejection> {
    let is_allowed =
        |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b".-:[]".contains(&byte);
    if address.len() <= 260 && looks_like_address(address) && address.bytes().all(is_allowed) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "'{address:.260}' is not a valid registry address: it must be HOST:PORT or a host with a dot, in lower case."
    )))
}

/// Validates a repository name.
///
/// # Errors
/// Fails with a message that describes the valid syntax.
pub fn check_repository_name(name: &str) -> Result<(), Rejection> {
    static NAME: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new("^[a-z0-9]+(([./]|__?|-+)[a-z0-9]+)*$").expect("it is a pattern")
    });
    if (2..=256).contains(&name.len()) && NAME.is_match(name) {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "'{name:.260}' is not a valid repository name: it must have 2 to 256 lowercase letters and digits, with ._/- between them."
    )))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Timestamp;
    use crate::state::registry::CacheRule;

    #[test]
    fn an_image_of_the_default_account_is_never_looked_for_in_aws() {
        let image = |account: &str| format!("{account}.dkr.ecr.us-east-1.amazonaws.com/web:7");
        assert!(may_be_in_aws(&image("123456789012")));
        assert!(!may_be_in_aws(&image("000000000000")));
    }

    #[test]
    fn names_mean_this_registry_by_its_addresses_and_its_caches() {
        let hub = CacheRule {
            upstream: "registry-1.docker.io".to_owned(),
            secret: None,
            created_at: Timestamp(0),
        };
        let settings = RegistrySettings {
            addresses: ["s1:7480".to_owned()].into(),
            cache_rules: [("hub".to_owned(), hub)].into(),
            ..RegistrySettings::default()
        };
        let digest = format!("sha256:{:064}", 1);
        for (name, expected) in [
            ("S1:7480/shop/web", Some("shop/web:latest")),
            (
                &format!("s1:7480/web:1@{digest}"),
                Some(&format!("web@{digest}")),
            ),
            ("nginx:1.27", Some("hub/library/nginx:1.27")),
            ("index.docker.io/nginx", Some("hub/library/nginx")),
            ("grafana/loki", Some("hub/grafana/loki")),
            ("s1:5000/web", None),
            ("quay.io/nginx", None),
        ] {
            assert_eq!(
                settings.served_image(name),
                expected.map(|name| name.parse().unwrap()),
                "{name}"
            );
        }
    }
}
