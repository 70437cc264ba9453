//! EC2's instance identity document, and the verification of its RSA-2048 signature.

use std::time::SystemTime;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use ring::digest::{SHA256, digest};
use ring::signature::{RSA_PKCS1_2048_8192_SHA256, UnparsedPublicKey};
use serde::Deserialize;
use x509_parser::asn1_rs::{Any, FromBer as _};
use x509_parser::public_key::PublicKey;

use crate::Error;
use crate::credentials::parse_time;

/// A document has about 500 bytes, and its signature about 1,700.
const MAX_BYTES: usize = 8 << 10;
/// The object identifier 1.2.840.113549.1.9.4.
const MESSAGE_DIGEST: &[u8] = b"\x2a\x86\x48\x86\xf7\x0d\x01\x09\x04";
const SET_TAG: u8 = 0x31;

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct InstanceIdentity {
    pub account_id: String,
    pub region: String,
    pub availability_zone: String,
    pub instance_id: String,
    pub instance_type: String,
    pub image_id: String,
    pending_time: String,
}

impl InstanceIdentity {
    pub(crate) fn parse(document: &str) -> Result<Self, Error> {
        serde_json::from_str(document)
            .map_err(|error| Error::Invalid(format!("invalid instance identity document: {error}")))
    }

    /// Returns when the instance was last started.
    ///
    /// # Errors
    /// Fails if the document's time is invalid.
    pub fn started_at(&self) -> Result<SystemTime, Error> {
        parse_time(&self.pending_time)
    }
}

#[derive(Debug, Clone)]
pub struct SignedIdentity {
    pub document: String,
    /// PKCS #7 in base64.
    pub signature: String,
}

/// The public keys with which AWS signs identity documents. Each region has its own.
#[derive(Debug)]
pub struct IdentityCertificates {
    keys: Vec<Vec<u8>>,
}

impl IdentityCertificates {
    /// # Errors
    /// Fails unless the text has one or more PEM certificates, all with RSA keys of at least 2048 bits.
    pub fn parse(text: &str) -> Result<Self, Error> {
        let key = |block: &pem::Pem| {
            let (_, certificate) = x509_parser::parse_x509_certificate(block.contents()).ok()?;
            let key = certificate.public_key();
            let is_strong =
                matches!(key.parsed().ok()?, PublicKey::RSA(rsa) if rsa.key_size() >= 2048);
            is_strong.then(|| key.subject_public_key.data.to_vec())
        };
        let blocks = pem::parse_many(text).ok();
        let keys: Option<Vec<_>> = blocks.and_then(|blocks| blocks.iter().map(key).collect());
        keys.filter(|keys| !keys.is_empty()).map(|keys| Self { keys }).ok_or_else(|| {
            Error::invalid("expected the region's RSA-2048 certificate in PEM form, not its DSA or RSA certificate")
        })
    }

    /// # Errors
    /// Fails unless one of the keys signed exactly this document.
    pub fn verify(&self, identity: &SignedIdentity) -> Result<InstanceIdentity, Error> {
        if identity.document.len().max(identity.signature.len()) > MAX_BYTES {
            return Err(Error::invalid(
                "the identity document or its signature is larger than 8 KiB",
            ));
        }
        if self.is_signed(identity) != Some(true) {
            return Err(Error::invalid(
                "the identity document does not have a valid signature",
            ));
        }
        InstanceIdentity::parse(&identity.document)
    }

    /// Returns `None` if the signature is malformed. The algorithms are fixed: those named in the message are ignored.
    fn is_signed(&self, identity: &SignedIdentity) -> Option<bool> {
        let message = STANDARD
            .decode(String::from_iter(identity.signature.split_whitespace()))
            .ok()?;
        // RFC 2315: ContentInfo, its content, SignedData, signerInfos and SignerInfo are each the last element of their parent.
        let signer = (0..5).try_fold(message.as_slice(), |parent, _| {
            Some(elements(parent)?.pop()?.content)
        })?;
        let [_version, _issuer, _, attributes, _, signature, ..] = elements(signer)?[..] else {
            return None;
        };
        let signed_digest = elements(attributes.content)?
            .into_iter()
            .find_map(|attribute| match elements(attribute.content)?[..] {
                [name, values] if name.content == MESSAGE_DIGEST => elements(values.content)?.pop(),
                _ => None,
            })?;
        // The signature covers the attributes as a SET, not with the tag that they have in the message.
        let signed = [&[SET_TAG], attributes.encoding.get(1..)?].concat();
        let verifies = |key| {
            UnparsedPublicKey::new(&RSA_PKCS1_2048_8192_SHA256, key)
                .verify(&signed, signature.content)
                .is_ok()
        };
        Some(
            signed_digest.content == digest(&SHA256, identity.document.as_bytes()).as_ref()
                && self.keys.iter().any(verifies),
        )
    }
}

#[derive(Clone, Copy)]
struct Element<'a> {
    encoding: &'a [u8],
    content: &'a [u8],
}

/// Splits BER into its top-level elements. AWS uses indefinite lengths, which DER parsers reject.
fn elements(mut input: &[u8]) -> Option<Vec<Element<'_>>> {
    let mut elements = Vec::new();
    while !input.is_empty() {
        let (rest, element) = Any::from_ber(input).ok()?;
        elements.push(Element {
            encoding: &input[..input.len() - rest.len()],
            content: element.data,
        });
        input = rest;
    }
    Some(elements)
}
