//! Reads the rules of a listener.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderName, HeaderValue, StatusCode};
use ipnet::IpNet;
use roadstead_proto::lb;

use super::TableError;
use crate::login::Login;
use crate::protocol::Transport;
use crate::routing::{
    Action, Case, Condition, Filters, FixedResponse, Forward, Password, PathPattern, Pattern,
    QueryParameter, Redirect, Rewrite, Rule, Weighted, regex, without_root,
};

/// Reads the rules of a listener. The target groups that they name must be among `groups`.
pub(super) fn read_all(
    listener: &lb::Listener,
    groups: &BTreeMap<&str, Transport>,
) -> Result<Vec<Rule<String>>, TableError> {
    let name = &listener.listener_arn;
    let rules = if listener.extended_rules.is_empty() {
        &listener.rules
    } else {
        &listener.extended_rules
    };
    let has_login = rules.iter().any(|rule| rule.login.is_some());
    let mut all_passwords = Vec::new();
    for password in rules.iter().flat_map(passwords) {
        if !all_passwords.contains(&password) {
            all_passwords.push(password);
        }
    }
    let all_passwords = Arc::<[Password]>::from(all_passwords);

    let read = |rule: &lb::Rule| {
        let filters = Filters {
            removes_identity: has_login,
            passwords: passwords(rule).collect(),
            removed_passwords: Arc::clone(&all_passwords),
            login: rule
                .login
                .as_ref()
                .map(Login::new)
                .transpose()
                .map_err(|what| unfit(name, what, "its login"))?,
            host_rewrite: read_rewrite(name, rule.host_rewrite.as_ref(), Case::Insensitive)?,
            url_rewrite: read_rewrite(name, rule.url_rewrite.as_ref(), Case::Sensitive)?,
        };
        let has_filters = has_login
            || !all_passwords.is_empty()
            || rule.host_rewrite.is_some()
            || rule.url_rewrite.is_some();
        Ok(Rule {
            priority: rule.priority,
            conditions: read_conditions(name, rule)?,
            filters: has_filters.then(|| Arc::new(filters)),
            action: read_action(name, rule, groups)?,
        })
    };
    rules.iter().map(read).collect()
}

/// `read_conditions` rejects an invalid header name. A password without a digest admits no request.
fn passwords(rule: &lb::Rule) -> impl Iterator<Item = Password> {
    let headers = rule.http_headers.iter();
    let headers = headers.filter(|header| header.is_password && !header.secret_digest.is_empty());
    headers.filter_map(|header| {
        Some(Password {
            header: header.name.parse().ok()?,
            digest: header.secret_digest.clone(),
        })
    })
}

fn read_rewrite(
    listener: &str,
    rewrite: Option<&lb::Rewrite>,
    case: Case,
) -> Result<Option<Rewrite>, TableError> {
    rewrite
        .map(|rewrite| {
            Rewrite::new(rewrite, case)
                .map_err(|_| unfit(listener, "a regular expression", &rewrite.regex))
        })
        .transpose()
}

fn read_regex_condition(
    listener: &str,
    condition: &lb::RegexCondition,
) -> Result<Condition, TableError> {
    let regexes = |case| -> Result<Vec<_>, TableError> {
        condition
            .patterns
            .iter()
            .map(|pattern| {
                regex(pattern, case).map_err(|_| unfit(listener, "a regular expression", pattern))
            })
            .collect()
    };
    Ok(match condition.subject.as_str() {
        ":host" => Condition::HostRegex(regexes(Case::Insensitive)?),
        ":path" => Condition::PathRegex(regexes(Case::Sensitive)?),
        name => Condition::HeaderRegex(
            name.parse()
                .map_err(|_| unfit(listener, "the name of a header", name))?,
            regexes(Case::Insensitive)?,
        ),
    })
}

/// Reads addresses in CIDR form.
pub(super) fn source(listener: &str, text: &str) -> Result<IpNet, TableError> {
    let range = text.parse();
    range.map_err(|_| unfit(listener, "an address range like 10.0.0.0/8", text))
}

pub(super) fn unfit(
    listener: &str,
    what: &'static str,
    value: &(impl ToString + ?Sized),
) -> TableError {
    TableError::Rule {
        listener: listener.to_owned(),
        what,
        value: value.to_string(),
    }
}

fn read_conditions(listener: &str, rule: &lb::Rule) -> Result<Vec<Condition>, TableError> {
    let folding = |texts: &[String]| texts.iter().map(|text| Pattern::folding(text)).collect();
    let mut conditions = Vec::new();
    // All conditions must match, so put the cheapest first.
    if !rule.http_request_methods.is_empty() {
        conditions.push(Condition::Method(rule.http_request_methods.clone()));
    }
    if !rule.host_patterns.is_empty() {
        let patterns = rule.host_patterns.iter();
        let patterns = patterns.map(|text| Pattern::folding(without_root(text)));
        conditions.push(Condition::Host(patterns.collect()));
    }
    if !rule.path_patterns.is_empty() {
        let patterns = rule.path_patterns.iter();
        conditions.push(Condition::Path(
            patterns.map(|text| PathPattern::new(text)).collect(),
        ));
    }
    if !rule.source_ips.is_empty() {
        let ranges = rule.source_ips.iter().map(|text| source(listener, text));
        conditions.push(Condition::Source(ranges.collect::<Result<_, _>>()?));
    }
    for header in &rule.http_headers {
        let name = HeaderName::from_bytes(header.name.as_bytes());
        let name = name.map_err(|_| unfit(listener, "the name of a header", &header.name))?;
        conditions.push(if header.secret_digest.is_empty() {
            Condition::Header(name, folding(&header.patterns))
        } else if header.is_password {
            Condition::Password(Password {
                header: name,
                digest: header.secret_digest.clone(),
            })
        } else {
            Condition::SecretHeader(name, header.secret_digest.clone())
        });
    }
    for query in &rule.query_strings {
        let parameters = query.parameters.iter().map(|parameter| QueryParameter {
            key: parameter.key.as_deref().map(Pattern::folding),
            value: Pattern::folding(&parameter.value),
        });
        conditions.push(Condition::Query(parameters.collect()));
    }
    for condition in &rule.regex_conditions {
        conditions.push(read_regex_condition(listener, condition)?);
    }
    Ok(conditions)
}

fn read_action(
    listener: &str,
    rule: &lb::Rule,
    groups: &BTreeMap<&str, Transport>,
) -> Result<Action<String>, TableError> {
    if let Some(redirect) = &rule.redirect {
        return Ok(Action::Redirect(read_redirect(listener, redirect)?));
    }
    if let Some(response) = &rule.fixed_response {
        return Ok(Action::Fixed(read_response(listener, response)?));
    }
    let mut forward = Vec::with_capacity(rule.forward.len());
    for choice in &rule.forward {
        let group = choice.target_group_arn.clone();
        if !groups.contains_key(group.as_str()) {
            let listener = listener.to_owned();
            return Err(TableError::UnknownTargetGroup { listener, group });
        }
        let weight = choice.weight;
        forward.push(Weighted { weight, group });
    }
    let seconds = u64::from(rule.stickiness_seconds);
    Ok(Action::Forward(Forward {
        groups: forward,
        stickiness: (seconds > 0).then(|| Duration::from_secs(seconds)),
    }))
}

/// Rejects only values that would send clients to a wrong URL. The control plane validates the rest.
fn read_redirect(listener: &str, redirect: &lb::Redirect) -> Result<Redirect, TableError> {
    let protocol = match redirect.protocol.as_str() {
        "#{protocol}" => None,
        text if text.eq_ignore_ascii_case("http") => Some("http"),
        text if text.eq_ignore_ascii_case("https") => Some("https"),
        text => return Err(unfit(listener, "the protocol of a redirect", text)),
    };
    if redirect.port != "#{port}" && !matches!(redirect.port.parse::<u16>(), Ok(1..)) {
        return Err(unfit(listener, "the port of a redirect", &redirect.port));
    }
    if !redirect.path.starts_with('/') {
        return Err(unfit(listener, "a path that begins with /", &redirect.path));
    }
    Ok(Redirect {
        status: read_status(listener, redirect.status_code, StatusCode::is_redirection)?,
        protocol,
        host: redirect.host.clone(),
        port: redirect.port.clone(),
        path: redirect.path.clone(),
        query: redirect.query.clone(),
    })
}

fn read_response(
    listener: &str,
    response: &lb::FixedResponse,
) -> Result<FixedResponse, TableError> {
    let content_type = match response.content_type.as_str() {
        "" => None,
        text => Some(
            HeaderValue::from_bytes(text.as_bytes())
                .map_err(|_| unfit(listener, "a content type", &text))?,
        ),
    };
    let answers = |status: &StatusCode| !status.is_informational() && !status.is_redirection();
    Ok(FixedResponse {
        status: read_status(listener, response.status_code, answers)?,
        content_type,
        body: Bytes::from(response.body.clone()),
        asks_for_password: response.asks_for_password,
    })
}

fn read_status(
    listener: &str,
    code: u32,
    fits: impl Fn(&StatusCode) -> bool,
) -> Result<StatusCode, TableError> {
    let status = u16::try_from(code).ok();
    let status = status.and_then(|code| StatusCode::from_u16(code).ok());
    let status = status.filter(fits);
    status.ok_or_else(|| unfit(listener, "a status code of that action", &code))
}
