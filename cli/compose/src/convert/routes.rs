//! The keys of a service's `x-roadstead` that describe its host names, its paths and who may reach them.

use roadstead_client::proto::elb::AuthenticateOidcActionConfig;
use roadstead_core::state::document::project::variables_prefix;
use roadstead_project::variables::container::only_secret;

use super::fields::Fields;
use super::{Scope, amount, secret_variables};
use crate::project::route::{Access, Canary, Route};

pub(super) const KEYS: [&str; 14] = [
    "host",
    "path",
    "port",
    "redirect_from",
    "health_path",
    "sticky",
    "canary",
    "allow",
    "rate_limit",
    "burst",
    "trusted_proxies",
    "require_header",
    "password",
    "login",
];
pub(super) const LOGIN_KEYS: [&str; 7] = [
    "issuer",
    "authorization_endpoint",
    "token_endpoint",
    "user_info_endpoint",
    "client_id",
    "client_secret",
    "scope",
];
const MAX_NAMES: usize = 20;
const MAX_PATH_SEGMENTS: usize = 9;
const STICKY_SECONDS: i32 = 86_400;

/// Returns `None` if the service has none of the keys.
pub(super) fn read(scope: &Scope<'_>, service: &str, fields: &mut Fields<'_>) -> Option<Route> {
    let mut route = Route {
        hosts: names(fields, "host", "a host name such as shop.example", host),
        paths: names(
            fields,
            "path",
            "a path such as /api, without wildcards",
            path,
        ),
        redirects: names(
            fields,
            "redirect_from",
            "a host name such as www.shop.example",
            host,
        ),
        port: fields.count("port"),
        health_path: fields.parsed("health_path", "a path such as /health", |text| {
            text.starts_with('/').then(|| text.to_owned())
        }),
        sticky_seconds: fields
            .parsed(
                "sticky",
                "true, or a duration such as 1h",
                |text| match text {
                    "true" => Some(Some(STICKY_SECONDS)),
                    "false" => Some(None),
                    _ => amount::seconds(text).map(Some),
                },
            )
            .flatten(),
        canary: fields.parsed("canary", "a share and a duration, such as 10%:5m", canary),
        access: access(scope, fields),
        service: String::new(),
    };
    if route.paths == [""] {
        route.paths.clear();
    }

    (route != Route::default()).then(|| Route {
        service: service.to_owned(),
        ..route
    })
}

/// An empty name counts as absent, because an unset variable leaves one.
fn names(
    fields: &mut Fields<'_>,
    key: &str,
    expected: &str,
    parse: fn(&str) -> Option<String>,
) -> Vec<String> {
    let mut names = Vec::new();
    for text in fields.texts(key).iter().filter(|text| !text.is_empty()) {
        match parse(text) {
            _ if names.len() == MAX_NAMES => {
                fields.reject(key, format!("a service can have at most {MAX_NAMES}"));
            }
            Some(name) if names.contains(&name) => {}
            Some(name) => names.push(name),
            None => fields.reject(key, format!("expected {expected}, found {text:.100}")),
        }
    }
    names
}

pub(super) fn host(text: &str) -> Option<String> {
    let name = text.trim_end_matches('.').to_ascii_lowercase();
    let is_valid = name
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-.*_".contains(&byte));
    is_valid.then_some(name)
}

/// Returns a prefix without a trailing slash, so that `/` is empty.
fn path(text: &str) -> Option<String> {
    let prefix = text.trim_end_matches("/*").trim_end_matches('/');
    let is_valid = text.starts_with('/')
        && !prefix.contains(['*', '?', ' '])
        && prefix.matches('/').count() <= MAX_PATH_SEGMENTS;
    is_valid.then(|| prefix.to_owned())
}

fn canary(text: &str) -> Option<Canary> {
    let (share, duration) = text.split_once("%:")?;
    Some(Canary {
        percent: share
            .trim()
            .parse()
            .ok()
            .filter(|percent| (0.1..100.0).contains(percent))?,
        seconds: amount::seconds(duration)?,
    })
}

fn access(scope: &Scope<'_>, fields: &mut Fields<'_>) -> Access {
    let has = |fields: &Fields<'_>, key: &str| fields.remaining().contains_key(key);
    let secret = |variable| format!("{}{variable}", variables_prefix(&scope.context.prefix));
    let mut access = Access {
        allowed: ranges(fields, "allow"),
        trusted_proxies: ranges(fields, "trusted_proxies"),
        rate_limit: fields.parsed(
            "rate_limit",
            "requests per second for each client, such as 100",
            |text| text.parse().ok().filter(|rate| *rate > 0),
        ),
        burst: fields.parsed("burst", "a number of requests, such as 200", |text| {
            text.parse().ok().filter(|burst| *burst > 0)
        }),
        ..Access::default()
    };
    if access.burst.is_some() && access.rate_limit.is_none() {
        fields.reject("burst", "it needs `rate_limit`");
    }

    // The author of a preview must not get the project's credentials, and the login's provider does not know its address.
    if scope.context.is_preview {
        access.needs_own_password = ["require_header", "password", "login"]
            .iter()
            .any(|key| has(fields, key));
        fields.skip(&["require_header", "password", "login"]);
        return access;
    }

    if has(fields, "require_header") {
        let mut header = fields.child("require_header");
        access.header = required(&mut header, "name")
            .zip(secret_variable(scope, &mut header, "value").map(secret));
        header.reject_rest(&["name", "value"]);
    }
    if has(fields, "password") {
        access.password = secret_variable(scope, fields, "password").map(secret);
    }
    if has(fields, "login") {
        let mut login = fields.child("login");
        access.login = Some(AuthenticateOidcActionConfig {
            issuer: required(&mut login, "issuer"),
            authorization_endpoint: required(&mut login, "authorization_endpoint"),
            token_endpoint: required(&mut login, "token_endpoint"),
            user_info_endpoint: required(&mut login, "user_info_endpoint"),
            client_id: required(&mut login, "client_id"),
            client_secret: secret_variable(scope, &mut login, "client_secret")
                .map(|name| secret_variables::placeholder(&name)),
            scope: login.text("scope"),
            ..Default::default()
        });
        login.reject_rest(&LOGIN_KEYS);
    }
    access
}

/// Accepts a list or comma-separated text. A single address is a range too.
fn ranges(fields: &mut Fields<'_>, key: &str) -> Vec<String> {
    let is_written = fields.remaining().contains_key(key);
    let texts = fields.texts(key);
    let ranges = texts
        .iter()
        .flat_map(|text| text.split(','))
        .map(str::trim)
        .filter(|text| !text.is_empty());
    let ranges = Vec::from_iter(ranges.map(|text| match text.parse::<std::net::IpAddr>() {
        Ok(address) => format!("{address}/{}", if address.is_ipv4() { 32 } else { 128 }),
        Err(_) => text.to_owned(),
    }));

    // An unset variable must not open a restricted service to everyone.
    if is_written && ranges.is_empty() && key == "allow" {
        fields.reject(
            key,
            "it is empty; to admit everyone, remove it or write 0.0.0.0/0 and ::/0",
        );
    }
    ranges
}

fn required(fields: &mut Fields<'_>, key: &str) -> Option<String> {
    let text = fields.text(key);
    if text.is_none() {
        fields.reject(key, "is missing");
    }
    text
}

/// Every role can read a rule, so the file must name a secret variable.
fn secret_variable(scope: &Scope<'_>, fields: &mut Fields<'_>, key: &str) -> Option<String> {
    let text = fields.text(key).unwrap_or_default();
    let variable = only_secret(&text)
        .filter(|name| secret_variables::stored_name(scope.context, name).is_some());
    if variable.is_none() {
        fields.reject(
            key,
            "it must be a secret variable; write ${NAME} here, set NAME in your shell, and pass `--secret NAME`",
        );
    }
    variable.map(str::to_owned)
}
