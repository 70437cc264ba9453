//! Wildcard patterns: `*` matches any number of characters, and `?` exactly one.

use wildcard::{Wildcard, WildcardBuilder};

/// A compiled pattern. Matching allocates nothing, and takes O(pattern × text) at worst, because only the last `*` is ever tried again.
#[derive(Debug, Clone)]
pub(crate) struct Pattern(Wildcard<'static>);

impl Pattern {
    /// Returns a pattern that ignores case.
    pub(crate) fn folding(text: &str) -> Self {
        Self::new(text.as_bytes(), true)
    }

    /// Returns a case-sensitive pattern.
    pub(crate) fn heeding(text: &[u8]) -> Self {
        Self::new(text, false)
    }

    fn new(text: &[u8], ignores_case: bool) -> Self {
        let wildcard = WildcardBuilder::from_owned(text.to_vec())
            .without_escape()
            .case_insensitive(ignores_case)
            .build();
        Self(wildcard.expect("only an escape can be invalid"))
    }

    pub(crate) fn matches(&self, text: &[u8]) -> bool {
        self.0.is_match(text)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_star_takes_any_number_of_characters_and_a_question_mark_exactly_one() {
        for (pattern, text, expected) in [
            ("*", "", true),
            ("*", "x", true),
            ("/img/*.?pg", "/img/a/b.jpg", true),
            ("/img/*.?pg", "/img/a.pg", false),
            ("/img/*", "/img/", true),
            ("/img/*", "/img", false),
            ("*.example.com", "a.b.example.com", true),
            ("*.example.com", "example.com", false),
            ("a*b*c", "a-b-b-c", true),
            ("a*b*c", "a-c-b", false),
            ("", "x", false),
            ("", "", true),
            ("a\\*", "a\\b", true),
        ] {
            let matched = Pattern::heeding(pattern.as_bytes()).matches(text.as_bytes());
            assert_eq!(matched, expected, "{pattern} on {text}");
        }
    }

    #[test]
    fn case_counts_only_where_it_shall() {
        for (pattern, text) in [("Ab", "aB"), ("A*", "aB"), ("*B", "Ab"), ("A?c*", "aBCd")] {
            assert!(
                Pattern::folding(pattern).matches(text.as_bytes()),
                "{pattern}"
            );
            assert!(
                !Pattern::heeding(pattern.as_bytes()).matches(text.as_bytes()),
                "{pattern}"
            );
        }
    }
}
