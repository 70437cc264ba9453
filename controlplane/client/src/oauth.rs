//! Authenticates a client to an OAuth 2 provider (RFC 6749 2.3.1).
//!
//! Many providers accept only the method that the client was registered with, and do not publish which one that is. Callers send the
//! secret in the form first, as ALB does, and try HTTP Basic after the error [`INVALID_CLIENT`].

use reqwest::RequestBuilder;

/// The provider's error for failed client authentication.
pub const INVALID_CLIENT: &str = "invalid_client";

/// Adds a form with the client's ID and secret (`client_secret_post`). A public client has no secret.
pub fn with_secret_in_form(
    request: RequestBuilder,
    form: &[(&str, &str)],
    id: &str,
    secret: Option<&str>,
) -> RequestBuilder {
    let mut form = form.to_vec();
    form.push(("client_id", id));
    form.extend(secret.map(|secret| ("client_secret", secret)));
    request.form(&form)
}

/// Adds a form, and the client's secret as HTTP Basic authentication (`client_secret_basic`).
pub fn with_secret_in_header(
    request: RequestBuilder,
    form: &[(&str, &str)],
    id: &str,
    secret: &str,
) -> RequestBuilder {
    let encode = |text: &str| String::from_iter(form_urlencoded::byte_serialize(text.as_bytes()));
    request
        .basic_auth(encode(id), Some(encode(secret)))
        .form(form)
}
