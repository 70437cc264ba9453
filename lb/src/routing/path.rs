//! Computes the ways in which servers may interpret a request path.
//!
//! All servers decode percent escapes (RFC 3986 2.1), but only some treat `//admin`, `/x/../admin` and
//! `/x%2F..%2Fadmin` as `/admin`. A rule that blocks or routes `/admin` must not depend on that difference.

use super::pattern::Pattern;

/// The interpretations of a path on which servers may disagree.
#[derive(Debug, Clone)]
pub(crate) struct Readings {
    /// Percent-decoded, except for separators.
    pub(super) strict: Vec<u8>,
    /// Fully decoded, without parameters, empty segments or dot segments. `None` if equal to `strict`.
    pub(super) lenient: Option<Vec<u8>>,
    /// Further interpretations exist, because `..` removes text that only some servers treat as a segment.
    pub(super) are_more: bool,
}

impl Readings {
    /// Returns a path's interpretations, or `None` if all servers take it literally.
    pub(crate) fn from_path(path: &str) -> Option<Box<Self>> {
        if is_plain(path.as_bytes()) {
            return None;
        }
        let strict = decoded(path, |byte| !is_separator(byte));
        let resolved = decoded(path, |_| true);
        let lenient = without_dots(&resolved);
        let mut segments = resolved.split(|byte| is_separator(*byte));
        let goes_up = segments.any(|segment| without_parameters(segment) == b"..");
        let separators = |bytes: &[u8]| bytes.iter().filter(|byte| is_separator(**byte)).count();
        let is_doubtful = resolved.contains(&b'\\')
            || separators(&resolved) > separators(&strict)
            || resolved.windows(2).any(|two| two == b"//");
        Some(Box::new(Self {
            are_more: goes_up && is_doubtful,
            lenient: (lenient != strict).then_some(lenient),
            strict,
        }))
    }
}

/// A path pattern, compiled for each interpretation.
#[derive(Debug, Clone)]
pub(crate) struct PathPattern {
    strict: Pattern,
    /// `None` if equal to `strict`.
    lenient: Option<Pattern>,
}

impl PathPattern {
    /// Returns a case-sensitive pattern. Its escapes are resolved, except those of wildcards.
    pub(crate) fn new(text: &str) -> Self {
        let is_wildcard = |byte| matches!(byte, b'*' | b'?');
        let strict = decoded(text, |byte| !is_wildcard(byte) && !is_separator(byte));
        let lenient = decoded(text, |byte| !is_wildcard(byte));
        Self {
            lenient: (lenient != strict).then(|| Pattern::heeding(&lenient)),
            strict: Pattern::heeding(&strict),
        }
    }

    pub(super) fn matches(&self, reading: Reading<'_>) -> bool {
        match reading {
            Reading::Strict(path) => self.strict.matches(path),
            Reading::Lenient(path) => self.lenient.as_ref().unwrap_or(&self.strict).matches(path),
        }
    }
}

/// One interpretation of a path.
#[derive(Debug, Clone, Copy)]
pub(super) enum Reading<'a> {
    Strict(&'a [u8]),
    Lenient(&'a [u8]),
}

fn is_separator(byte: u8) -> bool {
    matches!(byte, b'/' | b'\\')
}

fn is_plain(path: &[u8]) -> bool {
    let mut after_slash = false;
    !path.iter().any(|byte| {
        let is_unusual =
            matches!(byte, b'%' | b'\\' | b';') || (after_slash && matches!(byte, b'/' | b'.'));
        after_slash = *byte == b'/';
        is_unusual
    })
}

/// Decodes all percent escapes.
pub(crate) fn percent_decoded(text: &[u8]) -> Vec<u8> {
    decoded(text, |_| true)
}

/// Decodes the escapes of bytes for which `wanted` returns true, and uppercases the other escapes (RFC 3986 6.2.2.1).
fn decoded(text: impl AsRef<[u8]>, wanted: impl Fn(u8) -> bool) -> Vec<u8> {
    let mut rest = text.as_ref();
    let mut bytes = Vec::with_capacity(rest.len());
    while let Some((first, behind)) = rest.split_first() {
        match escaped(rest) {
            Some(byte) if wanted(byte) => bytes.push(byte),
            Some(_) => bytes.extend(rest[..3].iter().map(u8::to_ascii_uppercase)),
            None => {
                bytes.push(*first);
                rest = behind;
                continue;
            }
        }
        rest = &rest[3..];
    }
    bytes
}

/// Decodes the percent escape at the start of `text`, if any (RFC 3986 2.1).
fn escaped(text: &[u8]) -> Option<u8> {
    let [b'%', high, low, ..] = text else {
        return None;
    };
    let digit = |byte: u8| char::from(byte).to_digit(16);
    u8::try_from(digit(*high)? * 16 + digit(*low)?).ok()
}

/// Strips text after a semicolon, which some servers treat as segment parameters (RFC 3986 3.3).
fn without_parameters(segment: &[u8]) -> &[u8] {
    let name = segment.split(|byte| *byte == b';').next();
    name.unwrap_or_default()
}

/// Removes dot segments (RFC 3986 5.2.4), parameters, and empty segments except the last.
pub(crate) fn without_dots(path: &[u8]) -> Vec<u8> {
    let mut kept: Vec<&[u8]> = Vec::new();
    let mut ends_open = false;
    for segment in path.split(|byte| is_separator(*byte)) {
        let segment = without_parameters(segment);
        ends_open = matches!(segment, b"" | b"." | b"..");
        match segment {
            b"" | b"." => {}
            b".." => {
                kept.pop();
            }
            other => kept.push(other),
        }
    }
    let mut plain = vec![b'/'];
    plain.extend_from_slice(&kept.join(&b'/'));
    if ends_open && !kept.is_empty() {
        plain.push(b'/');
    }
    plain
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn text(bytes: &[u8]) -> String {
        String::from_utf8_lossy(bytes).into_owned()
    }

    #[test]
    fn a_path_is_read_in_one_way_or_in_two() {
        for (path, strict, lenient) in [
            ("/", "/", None),
            ("*", "*", None),
            ("", "", None),
            ("/admin/users", "/admin/users", None),
            ("/a.b/.../c~", "/a.b/.../c~", None),
            ("/.hidden", "/.hidden", None),
            ("/%61dmin/users", "/admin/users", None),
            ("/caf%C3%A9", "/café", None),
            ("/50%", "/50%", None),
            ("/%zz/%4", "/%zz/%4", None),
            ("/%2561", "/%61", None),
            ("//admin///users", "//admin///users", Some("/admin/users")),
            (
                "/x/../admin/./users",
                "/x/../admin/./users",
                Some("/admin/users"),
            ),
            ("/a%2Eb", "/a.b", None),
            ("/x/%2e%2E/admin", "/x/../admin", Some("/admin")),
            ("/x%2F..%2fadmin", "/x%2F..%2Fadmin", Some("/admin")),
            ("/x%5c..%5Cadmin", "/x%5C..%5Cadmin", Some("/admin")),
            ("/x/..;a=b/admin;c", "/x/..;a=b/admin;c", Some("/admin")),
            ("/x\\..\\admin", "/x\\..\\admin", Some("/admin")),
            ("/../../admin", "/../../admin", Some("/admin")),
            ("/admin/..", "/admin/..", Some("/")),
            ("/a/b/..", "/a/b/..", Some("/a/")),
            ("/a//", "/a//", Some("/a/")),
            ("/a/.", "/a/.", Some("/a/")),
        ] {
            let Some(readings) = Readings::from_path(path) else {
                assert_eq!((path, None), (strict, lenient));
                continue;
            };
            assert_eq!(text(&readings.strict), strict, "{path}");
            let other = readings.lenient.map(|other| text(&other));
            assert_eq!(other.as_deref(), lenient, "{path}");
        }
    }

    #[test]
    fn an_ordinary_path_has_one_reading() {
        assert!(Readings::from_path("/a/b.c/d").is_none());
    }

    #[test]
    fn escaped_wildcard_characters_in_a_pattern_are_literal() {
        let pattern = PathPattern::new("/caf%c3%a9/*%2a");
        assert!(pattern.matches(Reading::Strict("/café/x%2A".as_bytes())));
        assert!(!pattern.matches(Reading::Strict("/café/x*".as_bytes())));
    }

    #[test]
    fn a_pattern_may_have_an_escaped_separator() {
        let pattern = PathPattern::new("/projects/a%2fb");
        let readings = Readings::from_path("/projects/a%2Fb").unwrap();
        assert!(pattern.matches(Reading::Strict(&readings.strict)));
        assert!(pattern.matches(Reading::Lenient(&readings.lenient.unwrap())));
        assert!(!pattern.matches(Reading::Strict(b"/projects/a/b")));
    }

    #[test]
    fn dot_dot_after_an_ambiguous_segment_has_more_than_two_readings() {
        for (path, are_more) in [
            ("/x//../admin/u", true),
            ("/x%2Fy/../admin/u", true),
            ("/x\\y/../admin", true),
            ("/x%5Cy/..;/admin", true),
            ("/x/../admin/u", false),
            ("/x//y", false),
            ("/x%2Fy", false),
            ("/x/../", false),
        ] {
            assert_eq!(
                Readings::from_path(path).unwrap().are_more,
                are_more,
                "{path}"
            );
        }
    }

    proptest! {
        #[test]
        fn the_lenient_reading_has_no_segment_that_leads_elsewhere(path in "/([a-c./]|%2[eEfF]|%61){0,24}") {
            let readings = Readings::from_path(&path);
            let plain = readings.map_or(path, |readings| text(&readings.lenient.unwrap_or(readings.strict)));
            prop_assert!(plain.starts_with('/'));
            prop_assert!(!plain.contains("//"), "{plain}");
            let mut segments = plain.split('/');
            prop_assert!(!segments.any(|segment| [".", ".."].contains(&segment)), "{plain}");
        }
    }
}
