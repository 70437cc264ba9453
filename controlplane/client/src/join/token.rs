//! Join tokens and their text encoding.

use std::fmt;
use std::str::FromStr;

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD as BASE64;

const PREFIX: &str = "rsj1";

/// A credential for joining, with the digest of the issuing control plane's CA.
#[derive(Clone, PartialEq, Eq)]
pub struct Token {
    pub id: String,
    pub secret: String,
    /// SHA-256 of the authority's certificate (DER).
    pub authority_digest: [u8; 32],
}

/// An error parsing a join token.
#[derive(Debug, Clone, Copy, thiserror::Error, PartialEq, Eq)]
#[error("this is not a join token; run `ctl token create` on a server to create one")]
pub struct TokenError;

impl fmt::Display for Token {
    /// Writes the full token, including its secret.
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let digest = encode_digest(self.authority_digest);
        write!(formatter, "{PREFIX}.{}.{}.{digest}", self.id, self.secret)
    }
}

impl fmt::Debug for Token {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter
            .debug_struct("Token")
            .field("id", &self.id)
            .finish_non_exhaustive()
    }
}

impl FromStr for Token {
    type Err = TokenError;

    fn from_str(text: &str) -> Result<Self, TokenError> {
        let mut parts = text.trim().split('.');
        let mut next = || parts.next().filter(|part| !part.is_empty());
        let (Some(PREFIX), Some(id), Some(secret), Some(digest)) = (next(), next(), next(), next())
        else {
            return Err(TokenError);
        };
        let digest = decode_digest(digest).ok_or(TokenError)?;
        if parts.next().is_some() {
            return Err(TokenError);
        }
        Ok(Self {
            id: id.to_owned(),
            secret: secret.to_owned(),
            authority_digest: digest,
        })
    }
}

/// Encodes a CA digest as base64.
#[must_use]
pub fn encode_digest(digest: [u8; 32]) -> String {
    BASE64.encode(digest)
}

/// Decodes the output of [`encode_digest`].
#[must_use]
pub fn decode_digest(text: &str) -> Option<[u8; 32]> {
    BASE64.decode(text).ok()?.try_into().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_reads_back_as_it_is_written_and_its_secret_is_not_shown() {
        let token = Token {
            id: "0123".into(),
            secret: "hidden".into(),
            authority_digest: [200; 32],
        };
        assert_eq!(token.to_string().parse(), Ok(token.clone()));
        assert!(!format!("{token:?}").contains("hidden"));
    }

    #[test]
    fn other_texts_are_refused() {
        for text in [
            "",
            "rsj1",
            "rsj1.a.b",
            "rsj1.a.b.c",
            "rsj2.a.b.c",
            "rsj1....",
        ] {
            assert_eq!(text.parse::<Token>(), Err(TokenError), "{text}");
        }
    }
}
