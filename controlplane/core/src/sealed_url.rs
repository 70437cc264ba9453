//! The encrypted URL of a deployment hook or an alarm action.
//!
//! It is stored as `sealed:FINGERPRINT:CIPHERTEXT:ORIGIN`, in the same text field as a clear URL. A clear URL was stored by version 0.3.0
//! or earlier, or while such a server was a member. Clients cannot submit the sealed form, because it is not an HTTP URL.

use imbl::OrdMap;
use std::fmt;
use std::sync::Arc;

use crate::ClusterState;
use crate::scaling::alarm_rule::ROADSTEAD_ACTION_PREFIX;
use crate::state::document::DocumentKind;
use crate::state::document::alarm::Alarm;
use crate::state::sealed::Sealed;
use crate::state::service::{Deployment, Hook, ServiceSpec};

const PREFIX: &str = "sealed:";

/// Returns the replacement of a value, or `None` to leave it unchanged.
type Replace<'a> = dyn FnMut(&Sealed) -> Option<Sealed> + 'a;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SealedUrl {
    pub value: Sealed,
    /// The URL's scheme, host and port, which are not secret.
    pub origin: String,
}

impl SealedUrl {
    /// Returns `None` for a clear URL.
    #[must_use]
    pub fn parse(stored: &str) -> Option<Self> {
        let (fingerprint, rest) = stored.strip_prefix(PREFIX)?.split_once(':')?;
        let (hex, origin) = rest.split_once(':')?;
        Some(Self {
            value: Sealed {
                bytes: hex::decode(hex).ok()?,
                with: fingerprint.to_owned(),
                kms_key: None,
            },
            origin: origin.to_owned(),
        })
    }
}

impl fmt::Display for SealedUrl {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (key, bytes) = (&self.value.with, hex::encode(&self.value.bytes));
        write!(formatter, "{PREFIX}{key}:{bytes}:{}", self.origin)
    }
}

impl ClusterState {
    /// Visits every sealed URL, for a rotation of the sealing key.
    pub fn replace_sealed_urls(&mut self, replace: &mut Replace<'_>) {
        for (id, mut stored) in OrdMap::clone(&self.services) {
            let service = Arc::make_mut(&mut stored);
            replace_in_spec(&mut service.spec, replace);
            for deployment in &mut service.deployments {
                replace_in_deployment(deployment, replace);
            }
            for past in service.history.iter_mut().map(Arc::make_mut) {
                replace_in_spec(&mut past.spec, replace);
                replace_in_deployment(&mut past.deployment, replace);
            }
            self.services.insert(id, stored);
        }
        for (name, mut status) in self.alarms.clone() {
            for call in &mut Arc::make_mut(&mut status).calls {
                replace_in_text(&mut call.url, replace);
            }
            self.alarms.insert(name, status);
        }
        for (id, text) in self.documents.clone() {
            if id.kind == DocumentKind::MetricAlarm
                && let Some(changed) = replace_in_alarm(&text, replace)
            {
                self.documents.insert(id, Arc::from(changed));
            }
        }
    }
}

/// Returns whether the text has changed. It is a URL, or an alarm's action in the form of an ARN.
fn replace_in_text(text: &mut String, replace: &mut Replace<'_>) -> bool {
    let call = text
        .strip_prefix(ROADSTEAD_ACTION_PREFIX)
        .and_then(|own| own.strip_prefix("call/"));
    let start = call.map_or(0, |url| text.len() - url.len());
    let Some(mut url) = SealedUrl::parse(&text[start..]) else {
        return false;
    };
    let Some(value) = replace(&url.value) else {
        return false;
    };
    url.value = value;
    text.replace_range(start.., &url.to_string());
    true
}

fn replace_in_hooks(hooks: &mut [Hook], replace: &mut Replace<'_>) {
    for url in hooks.iter_mut().filter_map(|hook| hook.url.as_mut()) {
        replace_in_text(url, replace);
    }
}

fn replace_in_spec(spec: &mut ServiceSpec, replace: &mut Replace<'_>) {
    replace_in_hooks(
        spec.rollout.hooks.as_deref_mut().unwrap_or_default(),
        replace,
    );
}

fn replace_in_deployment(deployment: &mut Deployment, replace: &mut Replace<'_>) {
    let mut hooks = deployment.progress.hooks.to_vec();
    replace_in_hooks(&mut hooks, replace);
    deployment.progress.hooks = hooks.into();
}

/// Returns `None` if nothing was replaced.
fn replace_in_alarm(text: &str, replace: &mut Replace<'_>) -> Option<String> {
    let mut alarm: Alarm = serde_json::from_str(text).ok()?;
    let mut has_changed = false;
    for action in alarm.definition.actions_mut() {
        has_changed |= replace_in_text(action, replace);
    }
    serde_json::to_string(&alarm).ok().filter(|_| has_changed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_text_form_is_parsed_and_other_text_is_not() {
        let text = "sealed:0a1b:00ff10:https://ci.example:8443";
        let url = SealedUrl::parse(text).unwrap();
        assert_eq!(url.value.bytes, [0, 255, 16]);
        assert_eq!(url.origin, "https://ci.example:8443");
        assert_eq!(url.to_string(), text);
        for text in [
            "https://ci.example/a",
            "sealed:0a1b:0:origin",
            "sealed:0a1b",
        ] {
            assert_eq!(SealedUrl::parse(text), None);
        }
    }
}
