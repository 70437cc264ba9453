//! Rewrites of a request's host or URL.

use regex_lite::{Regex, RegexBuilder};
use serde::{Deserialize, Serialize};

use crate::Rejection;

const MAX_BYTES: usize = 1024;
/// Matching takes time in proportion to the compiled size.
const MAX_COMPILED_BYTES: usize = 64 * 1024;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Transform {
    pub kind: TransformKind,
    pub regex: String,
    pub replace: String,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum TransformKind {
    HostHeader,
    Url,
}

/// Handlers call this, and `apply` does not: a library upgrade must not change which commands of the log are valid.
pub fn check_regex(pattern: &str) -> Result<Regex, Rejection> {
    if !(1..=MAX_BYTES).contains(&pattern.len()) {
        return Err(Rejection::validation(format!(
            "a regular expression must have 1 to {MAX_BYTES} bytes"
        )));
    }
    RegexBuilder::new(pattern)
        .size_limit(MAX_COMPILED_BYTES)
        .build()
        .map_err(|error| {
            Rejection::validation(format!(
                "regular expression '{pattern}' is invalid: {error}"
            ))
        })
}

impl Transform {
    pub fn check(&self) -> Result<(), Rejection> {
        let (groups, replace) = (check_regex(&self.regex)?.captures_len(), &self.replace);
        if replace.len() > MAX_BYTES || !replace.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(Rejection::validation(format!(
                "a rewrite's Replace can have up to {MAX_BYTES} visible ASCII characters"
            )));
        }
        let names_group = |reference: &str| {
            let number = match reference.strip_prefix('{') {
                Some(rest) => rest.split_once('}').map(|(number, _)| number),
                None => reference
                    .split(|letter: char| !letter.is_ascii_digit())
                    .next(),
            };
            number
                .and_then(|number| number.parse().ok())
                .is_some_and(|number: usize| number < groups)
        };
        if !replace.split('$').skip(1).all(names_group) {
            return Err(Rejection::validation(format!(
                "each $ in '{replace}' must be followed by the number of a group in '{}'",
                self.regex
            )));
        }
        Ok(())
    }
}
