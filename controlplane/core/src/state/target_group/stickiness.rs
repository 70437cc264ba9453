//! Sticky sessions.

use serde::{Deserialize, Serialize};

use crate::Rejection;
use crate::state::token::is_token;

/// ALB: a week, in seconds.
pub(crate) const MAX_STICKINESS: u32 = 604_800;
const MAX_COOKIE_NAME_LENGTH: usize = 128;

/// Settings that pin a client to its first target.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Stickiness {
    pub enabled: bool,
    /// Seconds that the load balancer's own cookie lasts.
    pub duration: u32,
    /// The application cookie that stickiness follows, for up to `application_duration`. Empty if there is none.
    pub application_cookie: String,
    pub application_duration: u32,
    /// Whether stickiness is based on the application's cookie.
    pub by_application: bool,
}

impl Default for Stickiness {
    /// ELB's defaults.
    fn default() -> Self {
        Self {
            enabled: false,
            duration: 86_400,
            application_cookie: String::new(),
            application_duration: 86_400,
            by_application: false,
        }
    }
}

impl Stickiness {
    pub(super) fn check(&self) -> Result<(), Rejection> {
        for (key, seconds) in [
            ("stickiness.lb_cookie.duration_seconds", self.duration),
            (
                "stickiness.app_cookie.duration_seconds",
                self.application_duration,
            ),
        ] {
            if !(1..=MAX_STICKINESS).contains(&seconds) {
                return Err(Rejection::validation(format!(
                    "{key} must be 1 to {MAX_STICKINESS}, not {seconds}"
                )));
            }
        }
        let name = &self.application_cookie;
        if self.by_application && name.is_empty() {
            return Err(Rejection::validation(
                "stickiness.type app_cookie needs stickiness.app_cookie.cookie_name",
            ));
        }
        // The name must be a token (RFC 6265 4.1.1). It is empty when the load balancer's own cookie is used.
        if name.len() > MAX_COOKIE_NAME_LENGTH || !(name.is_empty() || is_token(name)) {
            return Err(Rejection::validation(format!(
                "stickiness.app_cookie.cookie_name '{name}' is not a valid cookie name of at most {MAX_COOKIE_NAME_LENGTH} characters"
            )));
        }
        if name.starts_with("AWSALB") {
            return Err(Rejection::validation(format!(
                "stickiness.app_cookie.cookie_name '{name}' begins with AWSALB, which is reserved for the load balancer"
            )));
        }
        Ok(())
    }
}
