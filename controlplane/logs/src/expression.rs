//! Compiles regular expressions, within limits of size and nesting.

use regex::bytes::{Regex, RegexBuilder};

use crate::scanner::{Parsed, SyntaxError};

const MAX_REGEX_BYTES: usize = 4 << 20;

const MAX_REGEX_DEPTH: u32 = 40;

pub(crate) fn compile(expression: &str) -> Parsed<Regex> {
    let build = |max_bytes| {
        RegexBuilder::new(expression)
            .multi_line(true)
            .size_limit(max_bytes)
            .nest_limit(MAX_REGEX_DEPTH)
            .build()
    };
    // Matching needs memory for each group in each state.
    let regex = build(MAX_REGEX_BYTES).and_then(|regex| match regex.captures_len().div_ceil(8) {
        1 => Ok(regex),
        factor => build(MAX_REGEX_BYTES / factor),
    });
    regex.map_err(|error| {
        let error = error.to_string();
        let reason = error
            .rsplit("error: ")
            .next()
            .unwrap_or(&error)
            .trim_end_matches('.');
        SyntaxError(format!(
            "the regular expression '{expression:.100}' is not valid: {reason}"
        ))
    })
}
