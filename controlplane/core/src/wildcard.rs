//! Wildcard patterns, as used in AWS policies and filters.

use ::wildcard::WildcardBuilder;

/// Returns whether `text` matches `pattern`, where `*` matches any number of characters and `?` matches one.
#[must_use]
pub fn matches(pattern: &str, text: &str) -> bool {
    let wildcard = WildcardBuilder::from_owned(pattern.chars().collect())
        .without_escape()
        .build();
    let wildcard = wildcard.expect("only an escape can be invalid");
    wildcard.is_match(&Vec::from_iter(text.chars()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stars_take_as_much_as_they_need() {
        for (pattern, text, fits) in [
            ("*", "", true),
            ("ecs:*", "ecs:RunTask", true),
            ("ecs:Describe*s", "ecs:DescribeTasks", true),
            ("a*b*c", "a-b-b-c", true),
            ("a*b*c", "a-b-b", false),
            ("a?c", "abc", true),
            ("a?c", "ac", false),
            ("ü*", "über", true),
            ("", "a", false),
            ("a\\*", "a\\b", true),
            ("*a*a*a*a*a*a*a*a*b", &"a".repeat(2000), false),
        ] {
            assert_eq!(matches(pattern, text), fits, "{pattern} {text}");
        }
    }
}
