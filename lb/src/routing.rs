//! Matches requests against listener rules. Performs no I/O.
//!
//! As in ALB, rules are tried in order and the last one matches everything. A rule matches if all its conditions do,
//! and a condition matches if any of its values does.

mod condition;
mod filters;
#[cfg(test)]
mod fuzz;
mod path;
mod pattern;
mod redirect;
mod secret;

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use http::{HeaderMap, HeaderValue, StatusCode};

use crate::balance::drawn;

pub(crate) use condition::{Condition, QueryParameter};
pub(crate) use filters::{Case, Filters, Rewrite, regex};
use path::Reading;
pub(crate) use path::{PathPattern, Readings, percent_decoded, without_dots};
pub(crate) use pattern::Pattern;
pub(crate) use redirect::Redirect;
pub(crate) use secret::Password;

/// The request attributes that rules match on.
#[derive(Debug, Clone)]
pub(crate) struct RequestAttributes<'a> {
    pub(crate) method: &'a str,
    /// Without its port.
    pub(crate) host: &'a str,
    /// As it was sent, without the query.
    pub(crate) path: &'a str,
    /// The path's interpretations, if servers may disagree on it.
    pub(crate) readings: Option<Box<Readings>>,
    pub(crate) query: Option<&'a str>,
    pub(crate) headers: &'a HeaderMap,
    /// The client's address.
    pub(crate) source: IpAddr,
}

/// A listener rule. `G` identifies a target group.
#[derive(Debug, Clone)]
pub(crate) struct Rule<G> {
    /// The priority shown in the access log, or 0 for the default rule.
    pub(crate) priority: u32,
    pub(crate) conditions: Vec<Condition>,
    pub(crate) filters: Option<Arc<Filters>>,
    pub(crate) action: Action<G>,
}

/// A rule's action.
#[derive(Debug, Clone)]
pub(crate) enum Action<G> {
    Forward(Forward<G>),
    Redirect(Redirect),
    Fixed(FixedResponse),
}

/// Target groups that share a rule's requests.
#[derive(Debug, Clone)]
pub(crate) struct Forward<G> {
    pub(crate) groups: Vec<Weighted<G>>,
    /// How long a client stays pinned to its first group.
    pub(crate) stickiness: Option<Duration>,
}

/// A target group and its share of a rule's requests.
#[derive(Debug, Clone)]
pub(crate) struct Weighted<G> {
    pub(crate) weight: u32,
    pub(crate) group: G,
}

/// A static response configured in a rule.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct FixedResponse {
    pub(crate) status: StatusCode,
    pub(crate) content_type: Option<HeaderValue>,
    pub(crate) body: Bytes,
    pub(crate) asks_for_password: bool,
}

/// Which rule matches depends on how a server reads the path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Ambiguous;

/// Returns the first rule that matches.
///
/// # Errors
/// Fails when it depends on how a server reads the path.
pub(crate) fn route<'a, G>(
    rules: &'a [Rule<G>],
    request: &RequestAttributes<'_>,
) -> Result<Option<&'a Rule<G>>, Ambiguous> {
    match &request.readings {
        None => Ok(first(
            rules,
            request,
            Reading::Strict(request.path.as_bytes()),
        )),
        Some(readings) => of_both(rules, request, readings),
    }
}

/// Returns the rule that both path interpretations select.
#[cold]
fn of_both<'a, G>(
    rules: &'a [Rule<G>],
    request: &RequestAttributes<'_>,
    readings: &Readings,
) -> Result<Option<&'a Rule<G>>, Ambiguous> {
    if readings.are_more {
        return Err(Ambiguous);
    }
    let rule = first(rules, request, Reading::Strict(&readings.strict));
    let Some(lenient) = &readings.lenient else {
        return Ok(rule);
    };
    let other = first(rules, request, Reading::Lenient(lenient));
    let is_same = rule.map(std::ptr::from_ref) == other.map(std::ptr::from_ref);
    if is_same { Ok(rule) } else { Err(Ambiguous) }
}

#[inline]
fn first<'a, G>(
    rules: &'a [Rule<G>],
    request: &RequestAttributes<'_>,
    path: Reading<'_>,
) -> Option<&'a Rule<G>> {
    // Cache the last missing header. Rules for the same header are usually adjacent, and most requests lack it.
    let mut absent = None;
    rules.iter().find(|rule| {
        let mut conditions = rule.conditions.iter();
        conditions.all(|condition| condition.holds(request, path, &mut absent))
    })
}

impl<G> Forward<G> {
    /// Chooses a group by weight with the random number `draw`. Returns `None` if all weights are 0.
    pub(crate) fn choose(&self, draw: u32) -> Option<&G> {
        let groups = self.groups.iter();
        drawn(draw, groups.map(|choice| (&choice.group, choice.weight)))
    }
}

/// Returns the host of a `Host` header's value, without its port.
pub(crate) fn host_of(authority: &str) -> &str {
    let last_non_digit = authority.bytes().rposition(|byte| !byte.is_ascii_digit());
    let colon = last_non_digit.filter(|index| authority.as_bytes()[*index] == b':');
    without_root(colon.map_or(authority, |colon| &authority[..colon]))
}

/// Returns a name without its final dot, which does not change its meaning (RFC 3986 3.2.2).
pub(crate) fn without_root(name: &str) -> &str {
    name.strip_suffix('.').unwrap_or(name)
}

#[cfg(test)]
mod tests;
