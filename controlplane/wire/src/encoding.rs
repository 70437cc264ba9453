//! Percent-encoding.

use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};

const RESERVED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~');

/// Encodes everything but letters, digits and `-_.~`.
pub(crate) fn encoded(bytes: &[u8]) -> String {
    percent_encode(bytes, RESERVED).to_string()
}

/// Undoes percent-encoding. In a form, a plus is a space too. Returns `None` if the result is not UTF-8.
pub(crate) fn decoded(text: &str, is_form: bool) -> Option<String> {
    let text = text.replace('+', if is_form { " " } else { "+" });
    Some(percent_decode_str(&text).decode_utf8().ok()?.into_owned())
}
