//! A control plane that was created without a region appears to be in whichever region a client asks for.
//!
//! There is only one set of resources. The client's region changes how they are named: their ARNs and availability zones.

use std::borrow::Cow;
use std::sync::Arc;

use regex_lite::Regex;
use serde_json::Value;

use super::ClusterState;
use crate::arn::{self, Arns};

const REQUESTED_REGION: &str = "aws:requestedregion";

impl ClusterState {
    /// Returns the state as a client in `region` sees it. The result is for reading only.
    #[must_use]
    pub fn seen_from(self: Arc<Self>, region: &str) -> Arc<Self> {
        if !self.identity.any_region || self.identity.region == region || !is_aws_region(region) {
            return self;
        }
        let mut view = Self::clone(&self);
        let home = std::mem::replace(&mut view.identity.region, region.to_owned());
        view.identity.home_region.get_or_insert(home);
        Arc::new(view)
    }

    /// Returns the region that agents, load balancers and `ctl` see.
    #[must_use]
    pub fn home_region(&self) -> &str {
        let identity = &self.identity;
        identity.home_region.as_ref().unwrap_or(&identity.region)
    }

    /// Returns the ARNs that agents and load balancers use.
    #[must_use]
    pub fn home_arns(&self) -> Arns {
        Arns::new(self.home_region(), &self.identity.account)
    }

    /// Returns a service event with its target group in the client's region. Other ARNs in it may be in real AWS, so they stay.
    #[must_use]
    pub fn localise_event(&self, message: &str) -> String {
        let prefix = |region: &str| format!("(target-group arn:aws:elasticloadbalancing:{region}:");
        message.replace(&prefix(self.home_region()), &prefix(&self.identity.region))
    }

    /// Prepares the text of a policy for evaluation. Every region names the same resources, so a policy must apply in all of
    /// them: a client could otherwise evade a denial by signing for another region.
    #[must_use]
    pub fn localise_policy<'t>(&self, text: &'t str) -> Cow<'t, str> {
        if !self.identity.any_region {
            return text.into();
        }
        let region = &self.identity.region;
        let mut text = arn::replace_regions(text, region);
        if text.to_ascii_lowercase().contains("kms:viaservice") {
            let endpoint = Regex::new(r"\.[a-z]{2}(-[a-z]+)+-[0-9]\.amazonaws\.com")
                .expect("the pattern is valid");
            text = endpoint
                .replace_all(&text, format!(".{region}.amazonaws.com"))
                .into_owned();
        }
        if text.to_ascii_lowercase().contains(REQUESTED_REGION)
            && let Ok(mut policy) = serde_json::from_str(&text)
        {
            replace_requested_regions(&mut policy, region);
            return policy.to_string().into();
        }
        text.into()
    }
}

fn replace_requested_regions(value: &mut Value, region: &str) {
    match value {
        Value::Array(values) => values
            .iter_mut()
            .for_each(|item| replace_requested_regions(item, region)),
        Value::Object(fields) => {
            // The values of `Null` are booleans.
            for (name, value) in fields.iter_mut().filter(|(name, _)| *name != "Null") {
                if name.eq_ignore_ascii_case(REQUESTED_REGION) {
                    *value = region.into();
                } else {
                    replace_requested_regions(value, region);
                }
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_) => {}
    }
}

/// Returns whether a name has the form of AWS's regions, such as `eu-west-1` or `us-gov-west-1`.
fn is_aws_region(name: &str) -> bool {
    let is_word = |part: &&str| {
        (2..=12).contains(&part.len()) && part.bytes().all(|byte| byte.is_ascii_lowercase())
    };
    let parts = Vec::from_iter(name.split('-').take(5));
    let Some((number, words)) = parts.split_last() else {
        return false;
    };
    (2..=3).contains(&words.len())
        && words.iter().all(is_word)
        && (1..=2).contains(&number.len())
        && number.bytes().all(|byte| byte.is_ascii_digit())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::id::TargetGroupName;

    #[test]
    fn an_event_names_its_target_group_in_the_region_of_the_client() {
        let event = |state: &ClusterState| {
            let group = state.arns().target_group(&TargetGroupName::new("web"));
            format!("(target-group {group}) due to (reason arn:aws:ssm:us-east-1:1:parameter/a)")
        };
        let mut state = ClusterState::default();
        state.identity.region = "us-east-1".to_owned();
        state.identity.any_region = true;
        let stored = event(&state);

        let view = Arc::new(state).seen_from("eu-west-1");
        assert_ne!(event(&view), stored);
        assert_eq!(view.localise_event(&stored), event(&view));
    }

    #[test]
    fn only_a_control_plane_without_a_region_follows_a_real_region() {
        let seen = |any_region, region| {
            let mut state = ClusterState::default();
            state.identity.region = "us-east-1".to_owned();
            state.identity.any_region = any_region;
            let view = Arc::new(state).seen_from(region);
            assert_eq!(view.home_region(), "us-east-1");
            view.identity.region.clone()
        };
        assert_eq!(seen(true, "eu-west-1"), "eu-west-1");
        assert_eq!(seen(true, "us-gov-west-1"), "us-gov-west-1");
        assert_eq!(seen(false, "eu-west-1"), "us-east-1");
        for other in ["", "aws-global", "eu-west-1:1", "eu-*-1", "eu-west-1-x-1"] {
            assert_eq!(seen(true, other), "us-east-1", "{other}");
        }
    }
}
