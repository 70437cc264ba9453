//! Runs a rule's login, password and rewrites on a copy of the request head. Rules keep matching the original.

use http::header::{CACHE_CONTROL, HOST, SET_COOKIE};
use http::uri::{Authority, PathAndQuery};
use http::{HeaderMap, HeaderValue, request};
use tracing::warn;

use super::refusal::Refusal;
use super::{LocalResponse, headers, stickiness};
use crate::hop;
use crate::login::{CALLBACK_PATH, LoginError, is_identity_header};
use crate::routing::{self, Filters, RequestAttributes, Rewrite, Rule};

/// Returns the rule whose login a request completes. Its conditions need not match the callback's path.
pub(super) fn rule_of_callback<'r, G>(
    rules: &'r [Rule<G>],
    request: &RequestAttributes<'_>,
) -> Option<&'r Rule<G>> {
    if request.path != CALLBACK_PATH {
        return None;
    }
    rules.iter().find(|rule| {
        rule.filters
            .iter()
            .flat_map(|filters| &filters.login)
            .any(|login| login.started(request.query))
    })
}

pub(super) async fn run(
    filters: &Filters,
    priority: u32,
    original: &request::Parts,
    is_https: bool,
    new_cookies: &mut Vec<String>,
) -> Result<Box<request::Parts>, LocalResponse> {
    let mut head = Box::new(original.clone());
    if filters.removes_identity {
        if hop::private(&original.headers)
            .iter()
            .any(is_identity_header)
        {
            return Err(Refusal::BadRequest("Connection names an identity header").into());
        }
        for name in original
            .headers
            .keys()
            .filter(|name| is_identity_header(name))
        {
            head.headers.remove(name);
        }
    }
    if let Some(login) = &filters.login {
        match login.authenticate(&mut head, new_cookies).await {
            Ok(None) => {}
            Ok(Some(redirect)) => {
                return Err(LocalResponse::Rule(
                    priority,
                    "authenticate",
                    Box::new(redirect),
                ));
            }
            Err(LoginError::Unauthorized(why)) => return Err(Refusal::Unauthorized(why).into()),
            Err(LoginError::Provider(error)) => {
                warn!(rule = priority, error, "a login failed");
                return Err(Refusal::IdentityProvider.into());
            }
        }
    }

    let (host, passwords) = (headers::host(original), filters.passwords.iter());
    new_cookies.extend(
        passwords.filter_map(|password| password.new_cookie(host, &original.headers, is_https)),
    );

    if let Some(rewrite) = &filters.host_rewrite {
        rewrite_host(&mut head, rewrite).ok_or(Refusal::InvalidRewrite)?;
    }
    if let Some(rewrite) = &filters.url_rewrite {
        rewrite_url(&mut head, rewrite).ok_or(Refusal::InvalidRewrite)?;
    }
    Ok(head)
}

/// Returns the head for an application, which must not learn the listener's passwords.
#[cold]
pub(super) fn without_passwords(
    filters: &Filters,
    filtered: &request::Parts,
) -> Box<request::Parts> {
    let mut head = Box::new(filtered.clone());
    for password in &*filters.removed_passwords {
        password.remove(&mut head.headers);
    }
    head
}

/// Adds the cookies of a password or a refreshed session to a response, unless the application logs the user out with that response.
#[cold]
pub(super) fn set_session(headers: &mut HeaderMap, cookies: Vec<String>) {
    let mut pairs = cookies.iter().filter_map(|cookie| cookie.split_once('='));
    if pairs.any(|(name, _)| stickiness::sets(headers, name)) {
        return;
    }
    for cookie in cookies.into_iter().flat_map(HeaderValue::try_from) {
        headers.append(SET_COOKIE, cookie);
    }
    // A shared cache must not pass the session to another user.
    headers.append(CACHE_CONTROL, HeaderValue::from_static("no-store"));
}

/// The port stays as the client sent it, unless the replacement has one.
fn rewrite_host(head: &mut request::Parts, rewrite: &Rewrite) -> Option<()> {
    let authority = head.headers.get(HOST)?.to_str().ok()?;
    let host = routing::host_of(authority);
    let rewritten: Authority = rewrite.apply(host).parse().ok()?;
    let port = if rewritten.port().is_some() {
        ""
    } else {
        &authority[host.len()..]
    };
    let value = HeaderValue::try_from(format!("{rewritten}{port}")).ok()?;
    head.headers.insert(HOST, value);
    Some(())
}

fn rewrite_url(head: &mut request::Parts, rewrite: &Rewrite) -> Option<()> {
    let rewritten = rewrite.apply(head.uri.path_and_query()?.as_str());
    // Removing a prefix can leave nothing, or only a query.
    let slash = if rewritten.starts_with('/') { "" } else { "/" };
    let target = PathAndQuery::try_from(format!("{slash}{rewritten}")).ok()?;
    // A rewrite of `/files(.*)` to `/public/$1` must not turn `/files../secret` into a way out of `/public`.
    let path = routing::percent_decoded(target.path().as_bytes());
    if path
        .split(|byte| b"/\\;".contains(byte))
        .any(|segment| segment == b"..")
    {
        return None;
    }
    head.uri = target.into();
    Some(())
}
