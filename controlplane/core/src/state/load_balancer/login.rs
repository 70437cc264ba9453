//! The settings of an `authenticate-oidc` action.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

use crate::Rejection;
use crate::state::sealed::Sealed;
use crate::state::token::is_token;

pub const MAX_SESSION_SECONDS: u32 = 604_800;
const MAX_TEXT_BYTES: usize = 1024;
const MAX_EXTRA_PARAMETERS: usize = 10;
const RESERVED_PARAMETERS: [&str; 8] = [
    "client_id",
    "code_challenge",
    "code_challenge_method",
    "redirect_uri",
    "response_mode",
    "response_type",
    "scope",
    "state",
];

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Login {
    pub issuer: String,
    pub authorization_endpoint: String,
    pub token_endpoint: String,
    pub user_info_endpoint: String,
    pub client_id: String,
    pub client_secret: Sealed,
    pub cookie_name: String,
    pub scope: String,
    pub session_seconds: u32,
    pub extra_parameters: BTreeMap<String, String>,
    pub on_unauthenticated: OnUnauthenticated,
    /// The `Order` of this action and of the next, which Terraform reads back.
    pub orders: [i32; 2],
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
#[strum(serialize_all = "lowercase")]
pub enum OnUnauthenticated {
    Authenticate,
    Allow,
    Deny,
}

impl OnUnauthenticated {
    pub const ALL: [Self; 3] = [Self::Authenticate, Self::Allow, Self::Deny];

    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

impl Login {
    pub(super) fn check(&self) -> Result<(), Rejection> {
        let parameters = &self.extra_parameters;
        let texts = [
            &self.issuer,
            &self.authorization_endpoint,
            &self.token_endpoint,
            &self.user_info_endpoint,
            &self.client_id,
            &self.scope,
        ];
        let problem = if texts
            .into_iter()
            .chain(parameters.keys())
            .chain(parameters.values())
            .any(|text| text.len() > MAX_TEXT_BYTES)
        {
            format!("each setting can have up to {MAX_TEXT_BYTES} bytes")
        } else if !is_token(&self.cookie_name) || self.cookie_name.len() > 128 {
            "SessionCookieName must be a cookie name of up to 128 characters".to_owned()
        } else if !(1..=MAX_SESSION_SECONDS).contains(&self.session_seconds) {
            format!("SessionTimeout must be 1 to {MAX_SESSION_SECONDS} seconds")
        } else if !self.scope.split(' ').any(|scope| scope == "openid") {
            "Scope must include openid".to_owned()
        } else if parameters.len() > MAX_EXTRA_PARAMETERS {
            format!(
                "AuthenticationRequestExtraParams can have up to {MAX_EXTRA_PARAMETERS} entries"
            )
        } else if let Some(name) = RESERVED_PARAMETERS
            .iter()
            .find(|name| parameters.contains_key(**name))
        {
            format!("AuthenticationRequestExtraParams cannot set {name}")
        } else {
            return Ok(());
        };
        Err(Rejection::validation(format!(
            "authenticate-oidc: {problem}"
        )))
    }
}
