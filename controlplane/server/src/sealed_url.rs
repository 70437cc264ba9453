//! Encrypts, decrypts and redacts the URLs of deployment hooks and alarms, which often contain a token.
//!
//! A stored URL is the text of a [`SealedUrl`], or a clear URL that an older version stored.

use std::collections::BTreeSet;
use std::sync::Arc;

use roadstead_core::Rejection;
use roadstead_core::sealed_url::SealedUrl;
use serde_json::Value;

use crate::sealing::{Sealing, SealingError};
use crate::webhook;

/// The name under which every URL is sealed. Deployments and queued calls copy the stored text.
const NAME: &str = "webhook-url";
const MASK: &str = "/****";

/// Returns the text to store for a URL.
pub(crate) async fn seal(sealing: &Sealing, url: &str) -> Result<String, SealingError> {
    let value = Box::pin(sealing.seal(NAME, url.as_bytes())).await?;
    let origin = webhook::public_part(url);
    Ok(SealedUrl { value, origin }.to_string())
}

/// Returns the full URL.
pub(crate) async fn open(sealing: &Sealing, stored: &str) -> Result<String, SealingError> {
    let Some(sealed) = SealedUrl::parse(stored) else {
        return Ok(stored.to_owned());
    };
    Box::pin(sealing.open_text(NAME, &sealed.value)).await
}

/// Returns the scheme, host and port of a stored URL.
pub(crate) fn origin(stored: &str) -> String {
    SealedUrl::parse(stored).map_or_else(|| webhook::public_part(stored), |sealed| sealed.origin)
}

/// Returns a stored URL as viewers see it.
pub(crate) fn redact(stored: &str) -> String {
    origin(stored) + MASK
}

/// Returns the stored URL that a redacted one stands for, or `None` if `given` is not redacted.
pub(crate) fn find_redacted<'a>(
    given: &str,
    stored: &'a [String],
) -> Result<Option<&'a String>, Rejection> {
    if given != redact(given) {
        return Ok(None);
    }
    let matches = BTreeSet::from_iter(stored.iter().filter(|url| redact(url) == given));
    if matches.len() != 1 {
        return Err(Rejection::invalid(format!(
            "{given} is a masked URL that matches {} of the current URLs. Specify the full URL.",
            matches.len()
        )));
    }
    Ok(matches.first().copied())
}

/// Calls stored URLs for the leader's loops. The default, for the simulation, has no key.
#[derive(Debug, Clone, Default)]
pub(crate) struct Client(Option<Arc<Sealing>>);

impl Client {
    pub(crate) fn new(sealing: &Arc<Sealing>) -> Self {
        Self(Some(Arc::clone(sealing)))
    }

    /// Like [`webhook::post`].
    pub(crate) async fn post(&self, stored: &str, body: &Value) -> Result<Vec<u8>, String> {
        let url = match &self.0 {
            Some(sealing) => open(sealing, stored)
                .await
                .map_err(|error| format!("cannot decrypt the URL: {error}"))?,
            None => stored.to_owned(),
        };
        webhook::post(&url, body).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SEALED: &str = "sealed:0a1b:00ff:https://ci.example:8443";

    #[test]
    fn clear_and_sealed_urls_are_redacted_alike() {
        for stored in [SEALED, "https://me:token@ci.example:8443/token?token#token"] {
            assert_eq!(redact(stored), "https://ci.example:8443/****");
        }
    }

    #[test]
    fn a_client_cannot_submit_a_sealed_url() {
        assert!(webhook::check(SEALED).is_err());
    }

    #[test]
    fn a_redacted_url_must_match_exactly_one_stored_url() {
        let stored = [SEALED, SEALED, "http://chat/a", "http://chat/b"].map(str::to_owned);
        let find = |given| find_redacted(given, &stored).map_err(|error| error.message);
        assert_eq!(find("https://ci.example:8443/****"), Ok(Some(&stored[0])));
        assert_eq!(find("http://chat/c"), Ok(None));
        assert!(find("http://chat/****").unwrap_err().contains("matches 2"));
        assert!(find("http://new/****").unwrap_err().contains("matches 0"));
    }
}
