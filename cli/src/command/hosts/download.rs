//! Downloads the Linux binaries of a release, and verifies them against its signed checksums.
//!
//! `packaging/release/sign.sh` writes these files. Their names contain the version, so a server cannot substitute another release.

use std::io::Read as _;
use std::time::Duration;

use anyhow::{Context as _, anyhow, bail, ensure};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use flate2::read::GzDecoder;
use ring::digest::{SHA256, digest};
use ring::signature::{ECDSA_P256_SHA256_ASN1, UnparsedPublicKey};
use roadstead_base::output::progress::byte_counter;
use roadstead_client::http::{self, Trust};

const MAX_CHECKSUMS_MIB: usize = 1;
const MAX_TARBALL_MIB: usize = 1024;
const TIMEOUT: Duration = Duration::from_secs(30);
/// The DER form of a P-256 public key has a header and a point.
const KEY_HEADER_BYTES: usize = 26;
const KEY_POINT_BYTES: usize = 65;

/// A download address, and the key that signs its releases.
#[derive(Debug)]
pub(super) struct Source {
    url: String,
    key: Vec<u8>,
}

impl Source {
    /// `make release` compiles both variables in, and the environment overrides them. Other builds have no source.
    pub(super) fn configured() -> anyhow::Result<Option<Self>> {
        let setting = |name, built_in: Option<&str>| {
            std::env::var(name)
                .ok()
                .filter(|value| !value.is_empty())
                .or(built_in.map(str::to_owned))
        };
        let Some(url) = setting(
            "ROADSTEAD_DOWNLOAD_URL",
            option_env!("ROADSTEAD_DOWNLOAD_URL"),
        ) else {
            return Ok(None);
        };
        let key = setting(
            "ROADSTEAD_RELEASE_KEY",
            option_env!("ROADSTEAD_RELEASE_KEY"),
        );
        let key = key.as_deref().and_then(public_key).context(
            "set ROADSTEAD_RELEASE_KEY to the text of release.pem, which is a P-256 public key",
        )?;
        Ok(Some(Self {
            url: url.trim_end_matches('/').to_owned(),
            key,
        }))
    }

    /// Returns the contents of `bin/ctl`. Nothing is unpacked before it is verified.
    pub(super) async fn binary(
        &self,
        version: &str,
        architecture: &str,
    ) -> anyhow::Result<Vec<u8>> {
        let name = format!("roadstead-{version}-{architecture}.tar.gz");
        eprintln!("downloading {name}");
        let checksums = self.get(version, "SHA256SUMS", MAX_CHECKSUMS_MIB).await?;
        let signature = self
            .get(version, "SHA256SUMS.sig", MAX_CHECKSUMS_MIB)
            .await?;
        UnparsedPublicKey::new(&ECDSA_P256_SHA256_ASN1, &self.key)
            .verify(&checksums, &signature)
            .map_err(|_| anyhow!("the checksums of version {version} do not have the release key's signature; do not use this download"))?;
        let mut lines = std::str::from_utf8(&checksums)?.lines();
        let expected = lines
            .find_map(|line| line.strip_suffix(&name)?.strip_suffix("  "))
            .with_context(|| format!("the signed checksums do not list {name}"))?;
        let tarball = self.get(version, &name, MAX_TARBALL_MIB).await?;
        ensure!(
            hex::encode(digest(&SHA256, &tarball)) == expected,
            "{name} does not match its signed checksum; do not use this download"
        );
        unpack(&tarball).with_context(|| format!("cannot unpack {name}"))
    }

    async fn get(&self, version: &str, name: &str, max_mib: usize) -> anyhow::Result<Vec<u8>> {
        let failed = || {
            format!(
                "cannot download {name} of version {version}; to use a local file, pass --binary"
            )
        };
        let client = http::builder(Trust::Host)
            .connect_timeout(TIMEOUT)
            .read_timeout(TIMEOUT)
            .build()?;
        let response = client
            .get(format!("{}/v{version}/{name}", self.url))
            .send()
            .await;
        let mut response = response
            .and_then(reqwest::Response::error_for_status)
            .with_context(failed)?;
        let progress = byte_counter("downloaded");
        let mut contents = Vec::new();
        while let Some(chunk) = response.chunk().await.with_context(failed)? {
            ensure!(
                contents.len() + chunk.len() <= max_mib << 20,
                "{name} is larger than the limit of {max_mib} MiB"
            );
            contents.extend_from_slice(&chunk);
            progress.inc(chunk.len() as u64);
        }
        Ok(contents)
    }
}

/// Parses a version that the user typed, with or without the `v` of its tag.
pub(super) fn version(text: &str) -> Result<String, String> {
    let version = text.strip_prefix(['v', 'V']).unwrap_or(text);
    let is_valid = version.len() <= 64
        && version.starts_with(|first: char| first.is_ascii_digit())
        && version
            .chars()
            .all(|next| next.is_ascii_alphanumeric() || ".-".contains(next));
    is_valid
        .then(|| version.to_owned())
        .ok_or_else(|| "expected a version, such as 0.6.0".to_owned())
}

/// Returns the point in a PEM file, or in its Base64 text alone.
fn public_key(text: &str) -> Option<Vec<u8>> {
    let encoded = text.split("-----").nth(2).unwrap_or(text);
    let der = STANDARD
        .decode(String::from_iter(encoded.split_whitespace()))
        .ok()?;
    (der.len() == KEY_HEADER_BYTES + KEY_POINT_BYTES).then(|| der[KEY_HEADER_BYTES..].to_vec())
}

fn unpack(tarball: &[u8]) -> anyhow::Result<Vec<u8>> {
    for entry in tar::Archive::new(GzDecoder::new(tarball)).entries()? {
        let mut entry = entry?;
        if entry.path()?.ends_with("bin/ctl") {
            let mut contents = Vec::new();
            entry.read_to_end(&mut contents)?;
            return Ok(contents);
        }
    }
    bail!("it has no bin/ctl")
}
