//! ALB-style sticky sessions: cookies pin a client to its first target group and target.

use std::sync::Arc;
use std::time::Duration;

use http::header::{COOKIE, SET_COOKIE};
use http::{HeaderMap, HeaderValue};

use crate::table::{Shares, Stickiness, TargetGroup};
use crate::target::Target;

const GROUP: &str = "AWSALBTG";
const TARGET: &str = "AWSALB";
/// Used together with a cookie of the application.
const APPLICATION: &str = "AWSALBAPP-0";

/// The group and target to record in stickiness cookies.
#[derive(Debug)]
pub(super) struct Sticky {
    for_group: Option<Duration>,
    group: Arc<TargetGroup>,
    target: Arc<Target>,
}

/// Returns the group named by the client's cookie, if it still receives traffic.
pub(super) fn group<'a>(headers: &HeaderMap, shares: Shares<'a>) -> Option<&'a Arc<TargetGroup>> {
    shares.forward.stickiness?;
    let mark = cookie(headers, GROUP)?;
    let found = shares
        .groups()
        .find(|(group, weight)| *weight > 0 && group.mark == mark);
    found.map(|(group, _)| group)
}

/// Returns the group of the client's target, if the rule has several groups, the group has a weight and the target `is_available`.
/// A deployment splits a rule between two groups without turning on the rule's own stickiness.
pub(super) fn group_of_target<'a>(
    headers: &HeaderMap,
    shares: Shares<'a>,
    is_available: impl Fn(&Arc<Target>) -> bool,
) -> Option<&'a Arc<TargetGroup>> {
    if shares.forward.groups.len() < 2 {
        return None;
    }
    let choices = shares.groups().filter(|(_, weight)| *weight > 0);
    choices.map(|(group, _)| group).find(|group| {
        target(headers, group).is_some_and(|index| is_available(&group.targets[index]))
    })
}

/// Returns the index of the target named by the client's cookie. The caller checks its eligibility.
pub(super) fn target(headers: &HeaderMap, group: &TargetGroup) -> Option<usize> {
    let mark = match group.stickiness.as_ref()? {
        Stickiness::LoadBalancer(_) => cookie(headers, TARGET)?,
        // Without the application's own cookie its session is over.
        Stickiness::Application { name, .. } => {
            cookie(headers, name).and_then(|_| cookie(headers, APPLICATION))?
        }
    };
    let mut targets = group.targets.iter();
    targets.position(|target| target.mark() == mark)
}

impl Sticky {
    /// Returns the stickiness to record, or `None` if stickiness is disabled.
    pub(super) fn to(
        Shares { forward, .. }: Shares<'_>,
        group: &Arc<TargetGroup>,
        target: &Arc<Target>,
    ) -> Option<Self> {
        let sticky = forward.stickiness.is_some() || group.stickiness.is_some();
        sticky.then(|| Self {
            for_group: forward.stickiness,
            group: Arc::clone(group),
            target: Arc::clone(target),
        })
    }

    /// Adds the cookies to a response.
    pub(super) fn add_to(&self, headers: &mut HeaderMap) {
        if let Some(duration) = self.for_group {
            add(headers, GROUP, &self.group.mark, duration);
        }
        match &self.group.stickiness {
            Some(Stickiness::LoadBalancer(duration)) => {
                add(headers, TARGET, self.target.mark(), *duration);
            }
            Some(Stickiness::Application { name, duration }) if sets(headers, name) => {
                add(headers, APPLICATION, self.target.mark(), *duration);
            }
            Some(Stickiness::Application { .. }) | None => {}
        }
    }
}

/// Adds a cookie and its `CORS` variant for cross-site requests.
fn add(headers: &mut HeaderMap, name: &str, mark: &str, duration: Duration) {
    let seconds = duration.as_secs();
    let own = format!("{name}={mark}; Max-Age={seconds}; Path=/");
    // As in ALB, AWSALBAPP-0 has no `CORS` variant.
    let twin = (name != APPLICATION)
        .then(|| format!("{name}CORS={mark}; Max-Age={seconds}; Path=/; SameSite=None; Secure"));
    for cookie in std::iter::once(own).chain(twin) {
        let value = HeaderValue::try_from(cookie);
        headers.append(
            SET_COOKIE,
            value.expect("a mark is of hexadecimal digits, and the names are ours"),
        );
    }
}

/// Returns whether a response sets the cookie `name`.
pub(super) fn sets(headers: &HeaderMap, name: &str) -> bool {
    let lines = headers.get_all(SET_COOKIE).iter();
    let mut pairs = lines.filter_map(|line| str::from_utf8(line.as_bytes()).ok()?.split_once('='));
    pairs.any(|(key, _)| key.trim() == name)
}

/// Returns the value of a request cookie or its `CORS` variant.
fn cookie<'a>(headers: &'a HeaderMap, name: &str) -> Option<&'a str> {
    let lines = headers.get_all(COOKIE).iter();
    let pairs = lines.filter_map(|line| line.to_str().ok());
    let mut pairs = pairs.flat_map(|line| line.split(';'));
    pairs.find_map(|pair| {
        let (key, value) = pair.trim().split_once('=')?;
        let is_twin = key.strip_suffix("CORS") == Some(name);
        (key == name || is_twin).then_some(value)
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cookie_is_found_among_others_and_under_its_twin_s_name() {
        let mut headers = HeaderMap::new();
        headers.append(COOKIE, HeaderValue::from_static("a=b; AWSALBTGX=no"));
        assert_eq!(cookie(&headers, GROUP), None);
        assert_eq!(cookie(&headers, "a"), Some("b"));
        headers.append(COOKIE, HeaderValue::from_static("c=d;AWSALBTGCORS=7f"));
        assert_eq!(cookie(&headers, GROUP), Some("7f"));
        assert_eq!(cookie(&headers, TARGET), None);
    }

    #[test]
    fn an_answer_sets_a_cookie_by_its_exact_name() {
        let mut headers = HeaderMap::new();
        headers.append(SET_COOKIE, HeaderValue::from_static("session=1; Path=/"));
        assert!(sets(&headers, "session"));
        assert!(!sets(&headers, "sess"));
        assert!(!sets(&headers, "1; Path"));
    }
}
