//! Listener rule conditions. Each tests one part of a request against a list of alternatives.

use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::Rejection;
use crate::state::token::is_token;

/// ALB: at most five values and five wildcards over the conditions of a rule.
const MAX_VALUES: usize = 5;
const MAX_WILDCARDS: usize = 5;
const MAX_VALUE_LENGTH: usize = 128;
const MAX_NAME_LENGTH: usize = 40;

/// A query string parameter. Without a key, the value may match any parameter.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct QueryParameter {
    pub key: Option<String>,
    pub value: String,
}

/// Matches if any of its values does. `*` matches any number of characters and `?` exactly one, except in methods and
/// addresses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Condition {
    /// Case-insensitive.
    HostHeader(Vec<String>),
    /// Case-sensitive. Excludes the query string.
    PathPattern(Vec<String>),
    /// Case-insensitive.
    HttpHeader { name: String, values: Vec<String> },
    /// Case-sensitive (RFC 9110 9.1).
    HttpRequestMethod(Vec<String>),
    /// Case-insensitive.
    QueryString(Vec<QueryParameter>),
    /// CIDR ranges, matched against the connection's address. X-Forwarded-For is ignored.
    SourceIp(Vec<String>),
    /// The values are regular expressions.
    Regex {
        subject: RegexSubject,
        values: Vec<String>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum RegexSubject {
    Host,
    Path,
    Header(String),
}

/// A header's value that a secret supplies. The rule has `{{secret:NAME}}`, or `{{password:NAME}}` for HTTP Basic credentials.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HeaderSecret<'a> {
    pub name: &'a str,
    pub is_password: bool,
}

impl<'a> HeaderSecret<'a> {
    #[must_use]
    pub fn parse(value: &'a str) -> Option<Self> {
        let (kind, name) = value
            .strip_prefix("{{")?
            .strip_suffix("}}")?
            .split_once(':')?;
        let is_password = kind == "password";
        (is_password || kind == "secret").then_some(Self { name, is_password })
    }
}

impl std::fmt::Display for HeaderSecret<'_> {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let kind = if self.is_password {
            "password"
        } else {
            "secret"
        };
        write!(formatter, "{{{{{kind}:{}}}}}", self.name)
    }
}

impl Condition {
    #[must_use]
    pub fn secret(&self) -> Option<HeaderSecret<'_>> {
        let Self::HttpHeader { values, .. } = self else {
            return None;
        };
        values.iter().find_map(|value| HeaderSecret::parse(value))
    }

    /// Returns ELB's field name for this condition.
    #[must_use]
    pub fn field(&self) -> &'static str {
        match self {
            Self::HostHeader(_) => "host-header",
            Self::PathPattern(_) => "path-pattern",
            Self::HttpHeader { .. } => "http-header",
            Self::HttpRequestMethod(_) => "http-request-method",
            Self::QueryString(_) => "query-string",
            Self::SourceIp(_) => "source-ip",
            Self::Regex { subject, .. } => match subject {
                RegexSubject::Host => "host-header",
                RegexSubject::Path => "path-pattern",
                RegexSubject::Header(_) => "http-header",
            },
        }
    }

    /// Returns whether a rule may have several of this kind, all of which must hold.
    fn may_repeat(&self) -> bool {
        match self {
            Self::HttpHeader { .. } | Self::QueryString(_) => true,
            Self::Regex { subject, .. } => matches!(subject, RegexSubject::Header(_)),
            Self::HostHeader(_)
            | Self::PathPattern(_)
            | Self::HttpRequestMethod(_)
            | Self::SourceIp(_) => false,
        }
    }

    fn texts(&self) -> Vec<&str> {
        match self {
            Self::HostHeader(values)
            | Self::PathPattern(values)
            | Self::HttpHeader { values, .. }
            | Self::HttpRequestMethod(values)
            | Self::Regex { values, .. }
            | Self::SourceIp(values) => values.iter().map(String::as_str).collect(),
            Self::QueryString(parameters) => parameters
                .iter()
                .flat_map(|parameter| {
                    parameter
                        .key
                        .as_deref()
                        .into_iter()
                        .chain([parameter.value.as_str()])
                })
                .collect(),
        }
    }

    fn values(&self) -> usize {
        if let Self::QueryString(parameters) = self {
            parameters.len()
        } else {
            self.texts().len()
        }
    }

    fn has_wildcards(&self) -> bool {
        match self {
            Self::HttpRequestMethod(_) | Self::SourceIp(_) | Self::Regex { .. } => false,
            Self::HostHeader(_)
            | Self::PathPattern(_)
            | Self::HttpHeader { .. }
            | Self::QueryString(_) => true,
        }
    }

    fn check(&self) -> Result<(), Rejection> {
        let field = self.field();
        let texts = self.texts();
        let unfit = |text: &&str| text.is_empty() || text.len() > MAX_VALUE_LENGTH;
        if texts.is_empty() || texts.iter().any(unfit) {
            return Err(Rejection::validation(format!(
                "a {field} condition must have values of 1 to {MAX_VALUE_LENGTH} characters"
            )));
        }
        if texts.len() > 1 && self.secret().is_some() {
            return Err(Rejection::validation(
                "an http-header condition with a secret can have only that value",
            ));
        }
        match self {
            Self::HttpHeader { name, .. }
            | Self::Regex {
                subject: RegexSubject::Header(name),
                ..
            } => check_header(name),
            Self::HttpRequestMethod(methods) => each(methods, is_method, |method| {
                format!("http-request-method '{method}' must have 1 to 40 capital letters, - and _")
            }),
            Self::SourceIp(ranges) => each(ranges, is_range, |range| {
                format!(
                    "source-ip '{range}' is not an address range like 10.0.0.0/8 or 2001:db8::/32"
                )
            }),
            Self::HostHeader(_)
            | Self::PathPattern(_)
            | Self::QueryString(_)
            | Self::Regex { .. } => Ok(()),
        }
    }
}

/// Validates the conditions of one rule.
///
/// # Errors
/// Describes the first violation.
pub fn check(conditions: &[Condition]) -> Result<(), Rejection> {
    let values: usize = conditions.iter().map(Condition::values).sum();
    if !(1..=MAX_VALUES).contains(&values) {
        return Err(Rejection::validation(
            "a rule must have 1 to 5 condition values",
        ));
    }
    let patterns = conditions
        .iter()
        .filter(|condition| condition.has_wildcards());
    let wildcards = patterns.flat_map(Condition::texts).flat_map(str::bytes);
    if wildcards.filter(|byte| b"*?".contains(byte)).count() > MAX_WILDCARDS {
        return Err(Rejection::validation(
            "a rule must have at most 5 wildcards (* and ?)",
        ));
    }
    for (at, condition) in conditions.iter().enumerate() {
        condition.check()?;
        let before = &conditions[..at];
        if !condition.may_repeat()
            && before
                .iter()
                .any(|other| other.field() == condition.field())
        {
            return Err(Rejection::validation(format!(
                "a rule must have at most one {} condition",
                condition.field()
            )));
        }
    }
    Ok(())
}

fn each(
    values: &[String],
    fits: fn(&str) -> bool,
    complaint: impl Fn(&str) -> String,
) -> Result<(), Rejection> {
    match values.iter().find(|value| !fits(value)) {
        Some(value) => Err(Rejection::validation(complaint(value))),
        None => Ok(()),
    }
}

/// Checks that a header name is a token (RFC 9110 5.1). `Host` is rejected because it has its own condition.
fn check_header(name: &str) -> Result<(), Rejection> {
    if name.len() > MAX_NAME_LENGTH || !is_token(name) {
        return Err(Rejection::validation(format!(
            "http-header '{name}' is not a valid header name of 1 to {MAX_NAME_LENGTH} characters"
        )));
    }
    if name.eq_ignore_ascii_case("host") {
        return Err(Rejection::validation(
            "http-header cannot be Host; use a host-header condition",
        ));
    }
    Ok(())
}

fn is_method(text: &str) -> bool {
    let fits = |byte: u8| byte.is_ascii_uppercase() || b"-_".contains(&byte);
    text.len() <= MAX_NAME_LENGTH && text.bytes().all(fits)
}

/// Returns whether `text` is a CIDR range.
pub(super) fn is_range(text: &str) -> bool {
    let Some((address, length)) = text.split_once('/') else {
        return false;
    };
    let max = match address.parse() {
        Ok(IpAddr::V4(_)) => 32,
        Ok(IpAddr::V6(_)) => 128,
        Err(_) => return false,
    };
    // Require the canonical form, not `+8` or `008`, because load balancers parse it with a different library.
    length
        .parse::<u8>()
        .is_ok_and(|number| number <= max && number.to_string() == length)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn texts(values: &[&str]) -> Vec<String> {
        values.iter().map(|value| (*value).to_owned()).collect()
    }

    fn header(name: &str, values: &[&str]) -> Condition {
        Condition::HttpHeader {
            name: name.to_owned(),
            values: texts(values),
        }
    }

    fn refused(conditions: &[Condition]) -> String {
        check(conditions).unwrap_err().message
    }

    #[test]
    fn values_and_wildcards_are_counted_over_the_whole_rule() {
        let hosts = Condition::HostHeader(texts(&["*.a", "*.b", "*.c"]));
        let two = header("x-version", &["1*", "2*"]);
        assert!(check(&[hosts.clone(), two.clone()]).is_ok());
        let path = Condition::PathPattern(texts(&["/"]));
        assert!(refused(&[hosts.clone(), two, path]).contains("1 to 5"));
        let stars = Condition::PathPattern(texts(&["/*/*/?"]));
        assert!(refused(&[hosts, stars]).contains("wildcards"));
        assert!(refused(&[]).contains("1 to 5"));
    }

    #[test]
    fn only_header_and_query_conditions_may_repeat() {
        assert!(check(&[header("a", &["1"]), header("b", &["1"])]).is_ok());
        let path = || Condition::PathPattern(texts(&["/a"]));
        assert!(refused(&[path(), path()]).contains("path-pattern"));
    }

    #[test]
    fn each_condition_type_explains_its_invalid_values() {
        for (condition, names) in [
            (header("", &["x"]), "header name"),
            (header("x y", &["x"]), "x y"),
            (header("Host", &["x"]), "host-header"),
            (header("x", &[""]), "1 to 128"),
            (Condition::HttpRequestMethod(texts(&["get"])), "get"),
            (Condition::SourceIp(texts(&["10.0.0.1"])), "10.0.0.1"),
            (Condition::SourceIp(texts(&["10.0.0.0/33"])), "/33"),
            (Condition::SourceIp(texts(&["10.0.0.0/+8"])), "/+8"),
            (Condition::SourceIp(texts(&["10.0.0.0/008"])), "/008"),
        ] {
            let message = refused(std::slice::from_ref(&condition));
            assert!(message.contains(names), "{message}");
        }
        let ranges = Condition::SourceIp(texts(&["10.0.0.0/8", "2001:db8::/32"]));
        assert!(check(&[ranges]).is_ok());
    }
}
