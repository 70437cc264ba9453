//! The URL of an S3-compatible bucket.
//!
//! Requests to a bucket use only the URL's origin and path. Version 0.3.0 also stored a user, password or query, so a stored URL must
//! pass through [`public`] before it is shown.

use crate::Rejection;

/// Rejects a URL that may contain credentials. The message does not repeat the URL.
pub fn check(url: &str) -> Result<(), Rejection> {
    if url.contains(['@', '?', '#']) {
        return Err(Rejection::invalid(
            "A bucket's URL must be https://HOST/BUCKET, without a user, password or query. Store the credentials in a secret, as JSON \
             with accessKeyId and secretAccessKey, and pass its name with --bucket-secret (--secret for `ctl volume bucket`).",
        ));
    }
    Ok(())
}

/// Returns a stored URL without its user, password, query and fragment.
#[must_use]
pub fn public(url: &str) -> String {
    let url = url.split(['?', '#']).next().unwrap_or(url);
    match (url.split_once(':'), url.rsplit_once('@')) {
        (Some((scheme, _)), Some((_, location))) => format!("{scheme}://{location}"),
        _ => url.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const CLEAN: &str = "https://s3.example:9000/logs";

    #[test]
    fn credentials_are_rejected_in_a_new_url_and_hidden_in_a_stored_one() {
        assert!(check(CLEAN).is_ok());
        assert_eq!(public(CLEAN), CLEAN);
        for url in [
            "https://me:hunter2@s3.example:9000/logs",
            "https://me:@hunter2@s3.example:9000/logs",
            "https://s3.example:9000/logs?key=hunter2",
        ] {
            let message = check(url).unwrap_err().message;
            assert!(message.contains("--bucket-secret") && !message.contains("hunter2"));
            assert_eq!(public(url), CLEAN);
        }
    }
}
