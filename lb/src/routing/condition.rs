//! Rule conditions.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use http::HeaderName;
use ipnet::IpNet;
use regex_lite::Regex;
use ring::digest::{SHA256, digest};

use super::RequestAttributes;
use super::path::{PathPattern, Reading};
use super::pattern::Pattern;

/// A condition, which matches if any of its values does.
#[derive(Debug, Clone)]
pub(crate) enum Condition {
    Host(Vec<Pattern>),
    Path(Vec<PathPattern>),
    Header(HeaderName, Vec<Pattern>),
    SecretHeader(HeaderName, SecretDigest),
    Method(Vec<String>),
    Query(Vec<QueryParameter>),
    Source(Vec<IpNet>),
    HostRegex(Vec<Regex>),
    PathRegex(Vec<Regex>),
    HeaderRegex(HeaderName, Vec<Regex>),
}

/// The SHA-256 digest of a secret. Comparing digests reveals nothing about the secret through timing.
#[derive(Debug, Clone)]
pub(crate) struct SecretDigest {
    pub(crate) digest: Vec<u8>,
    /// The secret is the password in HTTP Basic credentials, with any user name.
    pub(crate) is_password: bool,
}

impl SecretDigest {
    fn matches(&self, value: &[u8]) -> bool {
        let has_digest = |secret: &[u8]| digest(&SHA256, secret).as_ref() == self.digest;
        if !self.is_password {
            return has_digest(value);
        }

        let credentials = value
            .split_at_checked("Basic ".len())
            .filter(|(scheme, _)| scheme.eq_ignore_ascii_case(b"Basic "))
            .and_then(|(_, encoded)| STANDARD.decode(encoded.trim_ascii()).ok());
        credentials.is_some_and(|text| {
            text.splitn(2, |byte| *byte == b':')
                .nth(1)
                .is_some_and(has_digest)
        })
    }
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
        asked: &RequestAttributes<'_>,
        path: Reading<'_>,
        absent: &mut Option<&'a HeaderName>,
    ) -> bool {
        match self {
            Self::Host(patterns) => any(patterns, asked.host.as_bytes()),
            Self::Path(patterns) => patterns.iter().any(|pattern| pattern.matches(path)),
            Self::Header(name, _) if *absent == Some(name) => false,
            Self::Header(name, patterns) => {
                let mut values = asked.headers.get_all(name).iter().peekable();
                if values.peek().is_none() {
                    *absent = Some(name);
                }
                values.any(|value| any(patterns, value.as_bytes()))
            }
            Self::SecretHeader(name, secret) => asked
                .headers
                .get_all(name)
                .iter()
                .any(|value| secret.matches(value.as_bytes())),
            Self::Method(methods) => methods.iter().any(|method| method == asked.method),
            Self::Query(wanted) => {
                let query = asked.query.unwrap_or_default();
                let given = query.split('&').filter(|parameter| !parameter.is_empty());
                given.map(split).any(|parameter| {
                    let fits = |expected: &QueryParameter| expected.fits(parameter);
                    wanted.iter().any(fits)
                })
            }
            Self::Source(ranges) => ranges.iter().any(|range| range.contains(&asked.source)),
            Self::HostRegex(regexes) => any_regex(regexes, asked.host.as_bytes()),
            Self::PathRegex(regexes) => {
                let (Reading::Strict(path) | Reading::Lenient(path)) = path;
                any_regex(regexes, path)
            }
            Self::HeaderRegex(name, regexes) => asked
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
