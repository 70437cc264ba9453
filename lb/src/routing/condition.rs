//! Rule conditions.

use http::HeaderName;
use ipnet::IpNet;
use regex_lite::Regex;

use super::RequestAttributes;
use super::path::{PathPattern, Reading};
use super::pattern::Pattern;
use super::secret::{Password, has_digest};

/// A condition, which matches if any of its values does.
#[derive(Debug, Clone)]
pub(crate) enum Condition {
    Host(Vec<Pattern>),
    Path(Vec<PathPattern>),
    Header(HeaderName, Vec<Pattern>),
    /// With the SHA-256 digest of the value.
    SecretHeader(HeaderName, Vec<u8>),
    Password(Password),
    Method(Vec<String>),
    Query(Vec<QueryParameter>),
    Source(Vec<IpNet>),
    HostRegex(Vec<Regex>),
    PathRegex(Vec<Regex>),
    HeaderRegex(HeaderName, Vec<Regex>),
}

/// A parameter of the query; without a key, any parameter may match.
#[derive(Debug, Clone)]
pub(crate) struct QueryParameter {
    pub(crate) key: Option<Pattern>,
    pub(crate) value: Pattern,
}

impl Condition {
    /// Returns whether the condition matches under this path interpretation. `absent` caches the last missing header.
    pub(super) fn holds<'a>(
        &'a self,
        request: &RequestAttributes<'_>,
        path: Reading<'_>,
        absent: &mut Option<&'a HeaderName>,
    ) -> bool {
        match self {
            Self::Host(patterns) => any(patterns, request.host.as_bytes()),
            Self::Path(patterns) => patterns.iter().any(|pattern| pattern.matches(path)),
            Self::Header(name, _) if *absent == Some(name) => false,
            Self::Header(name, patterns) => {
                let mut values = request.headers.get_all(name).iter().peekable();
                if values.peek().is_none() {
                    *absent = Some(name);
                }
                values.any(|value| any(patterns, value.as_bytes()))
            }
            Self::SecretHeader(name, digest) => request
                .headers
                .get_all(name)
                .iter()
                .any(|value| has_digest(value.as_bytes(), digest)),
            Self::Password(password) => password.admits(request.host, request.headers),
            Self::Method(methods) => methods.iter().any(|method| method == request.method),
            Self::Query(wanted) => {
                let query = request.query.unwrap_or_default();
                let given = query.split('&').filter(|parameter| !parameter.is_empty());
                given.map(split).any(|parameter| {
                    let fits = |expected: &QueryParameter| expected.fits(parameter);
                    wanted.iter().any(fits)
                })
            }
            Self::Source(ranges) => ranges.iter().any(|range| range.contains(&request.source)),
            Self::HostRegex(regexes) => any_regex(regexes, request.host.as_bytes()),
            Self::PathRegex(regexes) => {
                let (Reading::Strict(path) | Reading::Lenient(path)) = path;
                any_regex(regexes, path)
            }
            Self::HeaderRegex(name, regexes) => request
                .headers
                .get_all(name)
                .iter()
                .any(|value| any_regex(regexes, value.as_bytes())),
        }
    }
}

fn any(patterns: &[Pattern], text: &[u8]) -> bool {
    patterns.iter().any(|pattern| pattern.matches(text))
}

#[inline(never)]
fn any_regex(regexes: &[Regex], text: &[u8]) -> bool {
    let text = String::from_utf8_lossy(text);
    regexes.iter().any(|regex| regex.is_match(&text))
}

/// A parameter may have no value.
fn split(parameter: &str) -> (&str, &str) {
    parameter.split_once('=').unwrap_or((parameter, ""))
}

impl QueryParameter {
    fn fits(&self, (key, value): (&str, &str)) -> bool {
        let own_key = self.key.as_ref();
        own_key.is_none_or(|own| own.matches(key.as_bytes()))
            && self.value.matches(value.as_bytes())
    }
}
