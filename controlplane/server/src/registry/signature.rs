//! Verifies key-based cosign signatures: version 2's simple signing payload and version 3's Sigstore bundle.
//!
//! No transparency log is consulted.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::signature::{
    ECDSA_P256_SHA256_ASN1, RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey, VerificationAlgorithm,
};
use roadstead_core::Rejection;
use roadstead_core::state::registry::Digest;
use serde_json::Value;
use x509_parser::prelude::{FromDer as _, SubjectPublicKeyInfo};
use x509_parser::public_key::PublicKey;

use super::manifest::Descriptor;

const PAYLOAD: &str = "application/vnd.dev.cosign.simplesigning.v1+json";
const SIGNATURE: &str = "dev.cosignproject.cosign/signature";
const BUNDLE: &str = "application/vnd.dev.sigstore.bundle";
/// Other attestations by the same key, such as an SBOM, do not authorize running the image.
const PREDICATE: &str = "https://sigstore.dev/cosign/sign/v1";
const MAX_SIGNATURE_BYTES: u64 = 64 << 10;
const MAX_KEYS: usize = 10;

/// Trusted public keys. A signature by any one of them is enough.
#[derive(Debug)]
pub(crate) struct Keys(Vec<UnparsedPublicKey<Vec<u8>>>);

impl Keys {
    /// Reads public keys in PEM.
    pub(crate) fn parse(text: &str) -> Result<Self, Rejection> {
        let keys: Option<Vec<_>> = pem::parse_many(text)
            .ok()
            .and_then(|all| all.iter().map(key).collect());
        keys.filter(|keys| (1..=MAX_KEYS).contains(&keys.len())).map(Self).ok_or_else(|| {
            Rejection::invalid(format!("Signing keys must be 1 to {MAX_KEYS} public keys in PEM, such as cosign.pub: ECDSA P-256, or RSA of 2048 bits or more."))
        })
    }

    /// Returns whether the content of a layer is a signature of this image by one of the keys.
    pub(super) fn have_signed(&self, image: &Digest, layer: &Descriptor, content: &[u8]) -> bool {
        let verdict = if layer.media_type == PAYLOAD {
            self.by_payload(image, layer, content)
        } else {
            self.by_bundle(image, content)
        };
        verdict == Some(true)
    }

    fn by_payload(&self, image: &Digest, layer: &Descriptor, content: &[u8]) -> Option<bool> {
        let payload: Value = serde_json::from_slice(content).ok()?;
        let is_about = payload["critical"]["image"]["docker-manifest-digest"] == image.to_string();
        Some(is_about && self.verify(content, layer.annotations.as_ref()?.get(SIGNATURE)?))
    }

    fn by_bundle(&self, image: &Digest, content: &[u8]) -> Option<bool> {
        let envelope = &serde_json::from_slice::<Value>(content).ok()?["dsseEnvelope"];
        let kind = envelope["payloadType"].as_str()?;
        let payload = STANDARD.decode(envelope["payload"].as_str()?).ok()?;
        let statement: Value = serde_json::from_slice(&payload).ok()?;
        let is_about = statement["subject"]
            .as_array()?
            .iter()
            .any(|subject| subject["digest"]["sha256"] == image.hex());
        let signed = [
            format!("DSSEv1 {} {kind} {} ", kind.len(), payload.len()).into_bytes(),
            payload,
        ]
        .concat();
        // A bundle has exactly one signature.
        Some(
            is_about
                && statement["predicateType"] == PREDICATE
                && self.verify(&signed, envelope["signatures"][0]["sig"].as_str()?),
        )
    }

    fn verify(&self, message: &[u8], signature: &str) -> bool {
        STANDARD.decode(signature).is_ok_and(|signature| {
            self.0
                .iter()
                .any(|key| key.verify(message, &signature).is_ok())
        })
    }
}

/// Returns whether a layer can be a signature.
pub(super) fn is_candidate(layer: &Descriptor) -> bool {
    layer.size <= MAX_SIGNATURE_BYTES
        && (layer.media_type == PAYLOAD || layer.media_type.starts_with(BUNDLE))
}

fn key(pem: &pem::Pem) -> Option<UnparsedPublicKey<Vec<u8>>> {
    let (_, key) = SubjectPublicKeyInfo::from_der(pem.contents()).ok()?;
    let algorithm: &'static dyn VerificationAlgorithm = match key.parsed().ok()? {
        PublicKey::EC(point) if point.key_size() == 256 => &ECDSA_P256_SHA256_ASN1,
        PublicKey::RSA(key) if key.key_size() >= 2048 => &RSA_PKCS1_2048_8192_SHA256,
        _ => return None,
    };
    Some(UnparsedPublicKey::new(
        algorithm,
        key.subject_public_key.data.to_vec(),
    ))
}
