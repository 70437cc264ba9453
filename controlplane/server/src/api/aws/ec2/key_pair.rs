//! SSH public keys. They are stored, and never installed on a host.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use roadstead_core::state::document::compute::KeyPair;
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};

use super::filter::{Filter, FilterPaths};
use super::resource::{self, Context, Resource};
use super::tag::{self, TagSpecification};
use super::{not_found, required};
use crate::api::Api;
use crate::convert::date;
use crate::error::{ApiError, fault};
use crate::store::document;
use crate::{clock, id};

impl Resource for KeyPair {
    const NOT_FOUND: (&str, &str) = ("InvalidKeyPair.NotFound", "key pair");
    const FILTERS: FilterPaths = &[
        ("key-name", "keyName"),
        ("key-pair-id", "keyPairId"),
        ("fingerprint", "keyFingerprint"),
    ];

    fn fields(&self, _: &Context<'_>) -> Value {
        json!({
            "keyPairId": self.id,
            "keyName": self.name,
            "keyFingerprint": self.fingerprint,
            "keyType": if self.public_key.starts_with("ssh-rsa") { "rsa" } else { "ed25519" },
            "publicKey": self.public_key,
            "createTime": date(self.created_at),
        })
    }
}

fn id_for(name: &str) -> String {
    id::ec2("key", Some(name))
}

/// Returns the key and its SHA-256 fingerprint.
fn parse(material: &str) -> Option<(String, String)> {
    let text = roadstead_wire::text::decode(&BASE64_STANDARD.decode(material).ok()?).ok()?;
    let text = text.trim();
    let mut words = text.split_whitespace();
    words
        .next()
        .filter(|kind| ["ssh-rsa", "ssh-ed25519"].contains(kind))?;
    let digest = Sha256::digest(BASE64_STANDARD.decode(words.next()?).ok()?);
    Some((text.to_owned(), BASE64_STANDARD.encode(digest)))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct ImportKeyPairRequest {
    key_name: String,
    public_key_material: String,
    tag_specification: Vec<TagSpecification>,
}

pub(super) async fn import(api: &Api, request: ImportKeyPairRequest) -> Result<Value, ApiError> {
    required(&request.key_name, "KeyName")?;
    let parsed = parse(&request.public_key_material);
    let (public_key, fingerprint) = parsed.ok_or_else(|| {
        fault(
            "InvalidKey.Format",
            "The key must be an RSA or Ed25519 public key in OpenSSH format",
        )
    })?;
    let key = KeyPair {
        id: id_for(&request.key_name),
        tags: tag::initial(request.tag_specification)?,
        name: request.key_name,
        public_key,
        fingerprint,
        created_at: clock::now(),
    };
    let text = format!("The key pair '{}' already exists", key.name);
    document::create(api, &key.id, &key, "InvalidKeyPair.Duplicate", &text).await?;
    Ok(json!({"keyPairId": key.id, "keyName": key.name, "keyFingerprint": key.fingerprint}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeKeyPairsRequest {
    key_name: Vec<String>,
    key_pair_id: Vec<String>,
    filter: Vec<Filter>,
    include_public_key: bool,
}

pub(super) async fn describe(
    api: &Api,
    mut request: DescribeKeyPairsRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    for name in &request.key_name {
        let key = document::find::<KeyPair>(&state, &id_for(name))?;
        request.key_pair_id.push(
            key.ok_or_else(|| not_found(KeyPair::NOT_FOUND.0, "key pair", name))?
                .id,
        );
    }
    let mut keys = resource::describe::<KeyPair>(&state, &request.key_pair_id, &request.filter)?;
    for key in keys.iter_mut().filter(|_| !request.include_public_key) {
        key["publicKey"].take();
    }
    Ok(json!({"keySet": keys}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeleteKeyPairRequest {
    key_name: String,
}

pub(super) async fn delete(api: &Api, request: DeleteKeyPairRequest) -> Result<Value, ApiError> {
    required(&request.key_name, "KeyName")?;
    document::change::<KeyPair>(api, &id_for(&request.key_name), |_, _| Ok(None)).await?;
    Ok(resource::done())
}
