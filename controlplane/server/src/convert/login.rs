//! The configuration of an `authenticate-oidc` action.

use reqwest::Url;
use roadstead_core::Rejection;
use roadstead_core::state::load_balancer::{Login, MAX_SESSION_SECONDS, OnUnauthenticated};
use roadstead_core::state::sealed::Sealed;
use roadstead_proto::elb::{self, AuthenticateOidcActionConfig};

pub(crate) const ACTION_TYPE: &str = "authenticate-oidc";

pub(super) fn to_proto(login: &Login) -> elb::Action {
    let login = login.clone();
    elb::Action {
        r#type: Some(ACTION_TYPE.to_owned()),
        order: Some(login.orders[0]),
        authenticate_oidc_config: Some(AuthenticateOidcActionConfig {
            issuer: Some(login.issuer),
            authorization_endpoint: Some(login.authorization_endpoint),
            token_endpoint: Some(login.token_endpoint),
            user_info_endpoint: Some(login.user_info_endpoint),
            client_id: Some(login.client_id),
            client_secret: None,
            session_cookie_name: Some(login.cookie_name),
            scope: Some(login.scope),
            session_timeout: Some(login.session_seconds.into()),
            authentication_request_extra_params: login.extra_parameters,
            on_unauthenticated_request: Some(login.on_unauthenticated.name().to_owned()),
            use_existing_client_secret: None,
        }),
        ..elb::Action::default()
    }
}

pub(crate) fn from_proto(
    config: AuthenticateOidcActionConfig,
    client_secret: Sealed,
    orders: [i32; 2],
) -> Result<Login, Rejection> {
    let behaviour = config
        .on_unauthenticated_request
        .as_deref()
        .unwrap_or("authenticate");
    let behaviour = OnUnauthenticated::ALL
        .into_iter()
        .find(|known| known.name() == behaviour);
    Ok(Login {
        issuer: https_url("Issuer", config.issuer)?,
        authorization_endpoint: https_url("AuthorizationEndpoint", config.authorization_endpoint)?,
        token_endpoint: https_url("TokenEndpoint", config.token_endpoint)?,
        user_info_endpoint: https_url("UserInfoEndpoint", config.user_info_endpoint)?,
        client_id: config
            .client_id
            .ok_or_else(|| invalid("ClientId is required"))?,
        client_secret,
        cookie_name: config
            .session_cookie_name
            .unwrap_or_else(|| "AWSELBAuthSessionCookie".to_owned()),
        scope: config.scope.unwrap_or_else(|| "openid".to_owned()),
        session_seconds: config
            .session_timeout
            .map_or(MAX_SESSION_SECONDS, |seconds| {
                seconds.try_into().unwrap_or(u32::MAX)
            }),
        extra_parameters: config.authentication_request_extra_params,
        on_unauthenticated: behaviour.ok_or_else(|| {
            invalid("OnUnauthenticatedRequest must be authenticate, allow or deny")
        })?,
        orders,
    })
}

fn https_url(field: &str, text: Option<String>) -> Result<String, Rejection> {
    text.filter(|text| Url::parse(text).is_ok_and(|url| url.scheme() == "https"))
        .ok_or_else(|| invalid(&format!("{field} must be an https:// URL")))
}

pub(crate) fn invalid(problem: &str) -> Rejection {
    Rejection::validation(format!("{ACTION_TYPE}: {problem}"))
}
