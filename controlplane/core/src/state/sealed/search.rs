//! Finds and replaces every [`Sealed`] in the state.
//!
//! The search reads the encoded state and the text of each document, so a new field of type `Sealed` needs no code here. Certificates
//! and topic messages store the parts of a `Sealed` in fields of their own, and webhook URLs in their text. Do not add another such type.

use std::sync::Arc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use super::Sealed;
use crate::state::certificate::Certificate;
use crate::state::document::DocumentKind;
use crate::state::document::sns::TopicMessage;
use crate::state::encoding;
use crate::{ClusterState, Rejection, msgpack};

/// Returns the replacement of a value, or `None` to leave it unchanged.
type Replace<'a> = dyn FnMut(&Sealed) -> Option<Sealed> + 'a;

/// An encoding in which a value can be replaced by one of another length.
#[derive(Clone, Copy)]
enum Encoding {
    MessagePack,
    Json,
}

impl Encoding {
    /// Returns the first bytes of a `Sealed` that has no KMS key.
    ///
    /// A user's text cannot imitate one. JSON escapes its quotes, and the MessagePack header of a fingerprint is not valid UTF-8.
    fn prefix(self) -> &'static [u8] {
        match self {
            Self::MessagePack => b"\x82\xa5bytes",
            Self::Json => br#"{"bytes":["#,
        }
    }

    /// Returns the value at the start of `input`, and its length.
    fn decode(self, input: &[u8]) -> Option<(Sealed, usize)> {
        match self {
            Self::MessagePack => {
                let mut rest = input;
                let value = rmp_serde::from_read(&mut rest).ok()?;
                Some((value, input.len() - rest.len()))
            }
            Self::Json => {
                let mut values = serde_json::Deserializer::from_slice(input).into_iter::<Sealed>();
                let value = values.next()?.ok()?;
                Some((value, values.byte_offset()))
            }
        }
    }

    fn encode(self, value: &Sealed) -> Vec<u8> {
        let encoded = match self {
            Self::MessagePack => msgpack::encode(value).ok(),
            Self::Json => serde_json::to_vec(value).ok(),
        };
        encoded.expect("a sealed value is bytes and strings")
    }

    /// Returns `None` if nothing was replaced.
    fn replace_all(self, input: &[u8], replace: &mut Replace<'_>) -> Option<Vec<u8>> {
        let (prefix, mut output) = (self.prefix(), Vec::new());
        let (mut copied, mut position) = (0, 0);
        while let Some(offset) = input[position..]
            .windows(prefix.len())
            .position(|window| window[0] == prefix[0] && window == prefix)
        {
            let start = position + offset;
            let Some((value, length)) = self.decode(&input[start..]) else {
                position = start + 1;
                continue;
            };
            position = start + length;
            if let Some(replacement) = replace(&value) {
                output.extend_from_slice(&input[copied..start]);
                output.extend(self.encode(&replacement));
                copied = position;
            }
        }
        (copied > 0).then(|| [output.as_slice(), &input[copied..]].concat())
    }
}

impl ClusterState {
    /// Returns a copy of the state in which `replace` has visited every value that a sealing key encrypts.
    pub(crate) fn with_sealed_replaced(
        &self,
        replace: &mut Replace<'_>,
    ) -> Result<Self, Rejection> {
        let encoded = encoding::encode_state(self).map_err(|error| unreadable(&error))?;
        let mut state = self.clone();
        if let Some(changed) = Encoding::MessagePack.replace_all(&encoded, replace) {
            state = encoding::decode_state(&changed).map_err(|error| unreadable(&error))?;
            state.rebuild_indices();
        }
        for (id, text) in &self.documents {
            let changed = if id.kind == DocumentKind::TopicMessage {
                replace_in_message(text, replace)
            } else {
                let changed = Encoding::Json.replace_all(text.as_bytes(), replace);
                changed.and_then(|bytes| String::from_utf8(bytes).ok())
            };
            if let Some(changed) = changed {
                state.documents.insert(id.clone(), Arc::from(changed));
            }
        }
        for (id, certificate) in &self.certificates {
            let key = Sealed {
                bytes: certificate.sealed_key.clone(),
                with: certificate.sealed_with.clone(),
                kms_key: None,
            };
            if let Some(key) = replace(&key) {
                let changed = Certificate {
                    sealed_key: key.bytes,
                    sealed_with: key.with,
                    ..Certificate::clone(certificate)
                };
                state.certificates.insert(id.clone(), Arc::new(changed));
            }
        }
        state.replace_sealed_urls(replace);
        Ok(state)
    }
}

fn replace_in_message(text: &str, replace: &mut Replace<'_>) -> Option<String> {
    let mut message: TopicMessage = serde_json::from_str(text).ok()?;
    let content = replace(&Sealed {
        bytes: STANDARD.decode(&message.content).ok()?,
        with: message.sealed_with.clone(),
        kms_key: message.kms_key.clone(),
    })?;
    (message.content, message.sealed_with) = (STANDARD.encode(content.bytes), content.with);
    serde_json::to_string(&message).ok()
}

fn unreadable(error: &dyn std::error::Error) -> Rejection {
    Rejection::client(format!("The state cannot be re-encrypted: {error}."))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use serde::{Deserialize, Serialize};

    use super::*;

    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum NewType {
        Text(String),
        Nested(BTreeMap<String, Vec<Option<Sealed>>>),
    }

    #[test]
    fn a_sealed_value_is_replaced_in_any_type_and_text_is_left_alone() {
        let sealed = |with: &str, length: usize| Sealed {
            bytes: vec![200; length],
            with: with.to_owned(),
            kms_key: None,
        };
        let example = |value: Sealed| {
            let values = vec![
                Some(value.clone()),
                None,
                Some(sealed("other", 30)),
                Some(value),
            ];
            vec![
                NewType::Text(serde_json::to_string(&sealed("old", 30)).unwrap()),
                // In UTF-8, this character ends with the first two bytes of the MessagePack prefix.
                NewType::Text("\u{20a5}bytes".to_owned()),
                NewType::Nested(BTreeMap::from([("urls".to_owned(), values)])),
            ]
        };
        let (before, after) = (example(sealed("old", 30)), example(sealed("new", 300)));
        let mut replace = |value: &Sealed| (value.with == "old").then(|| sealed("new", 300));
        let packed = msgpack::encode(&before).unwrap();
        assert_eq!(
            Encoding::MessagePack.replace_all(&packed, &mut replace),
            msgpack::encode(&after).ok()
        );
        let json = serde_json::to_vec(&before).unwrap();
        let replaced = Encoding::Json.replace_all(&json, &mut replace).unwrap();
        assert_eq!(replaced, serde_json::to_vec(&after).unwrap());
        assert_eq!(Encoding::Json.replace_all(&replaced, &mut replace), None);
    }
}
