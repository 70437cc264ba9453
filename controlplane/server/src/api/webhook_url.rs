//! Seals the URLs of hooks and alarms in requests, and opens them for responses.

use std::collections::BTreeMap;

use roadstead_core::sealed_url::SealedUrl;

use super::Api;
use crate::error::ApiError;
use crate::sealed_url;

/// Replaces each URL of a request with the text to store. `stored` has the current URLs of the resource.
///
/// An unchanged or redacted URL keeps its stored text, so that repeating a request changes nothing.
pub(super) async fn seal(
    api: &Api,
    urls: Vec<&mut String>,
    stored: &[String],
) -> Result<(), ApiError> {
    if urls.is_empty() {
        return Ok(());
    }
    let sealing = &api.services.sealing;
    // Sealing may create the key, which a dry run must not do.
    let may_seal = !api.is_dry_run();
    let key = api.newest().sealing_key.clone();
    let mut sealed_by_url: BTreeMap<String, String> = BTreeMap::new();
    for text in stored {
        if SealedUrl::parse(text).is_some_and(|url| Some(url.value.with) == key) {
            let opened = sealed_url::open(sealing, text).await;
            sealed_by_url.extend(opened.ok().map(|url| (url, text.clone())));
        }
    }
    for url in urls {
        if let Some(current) = sealed_url::find_redacted(url, stored)? {
            url.clone_from(current);
        }
        if let Some(sealed) = sealed_by_url.get(url.as_str()) {
            url.clone_from(sealed);
        } else if may_seal && SealedUrl::parse(url).is_none() {
            let sealed = sealed_url::seal(sealing, url).await?;
            sealed_by_url.insert(url.clone(), sealed.clone());
            *url = sealed;
        }
    }
    Ok(())
}

/// Returns the full URL. If its key is lost, returns the redacted URL, so that the resource can still be read and repaired.
pub(super) async fn reveal(api: &Api, stored: &str) -> String {
    let opened = sealed_url::open(&api.services.sealing, stored).await;
    opened.unwrap_or_else(|_| sealed_url::redact(stored))
}
