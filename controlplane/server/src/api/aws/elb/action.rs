//! Reads the actions of a request, where that needs the current state or the sealing key.

use roadstead_core::id::LoadBalancerName;
use roadstead_core::network::vpc::Subnets;
use roadstead_core::state::load_balancer::{Action, Login};
use roadstead_core::state::sealed::Sealed;
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::elb::{self, AuthenticateOidcActionConfig};

use crate::api::Api;
use crate::convert::{action, login};
use crate::error::ApiError;
use crate::sealing;

const MAX_SECRET_BYTES: usize = 1024;

/// `current` is the action that these replace.
pub(super) async fn read(
    api: &Api,
    balancer: &LoadBalancerName,
    actions: &[elb::Action],
    current: Option<&Action>,
) -> Result<Action, ApiError> {
    let current = current.and_then(Action::login);
    let (logins, others): (Vec<_>, Vec<_>) = actions
        .iter()
        .cloned()
        .partition(|action| action.r#type() == login::ACTION_TYPE);
    let then = action::from_proto(&others)?;
    check_vpc(&api.newest(), balancer, &then)?;
    let requested = match logins.as_slice() {
        // `ctl rule update --target-group` replaces all actions, and its user does not expect to open the site.
        [] if current.is_some() && !api.context.dialect.is_aws() && !api.context.is_planned => {
            return Err(login::invalid("this change would remove the login. Make it with the AWS API, or delete the rule or listener first").into());
        }
        [] => return Ok(then),
        [requested] => requested,
        _ => return Err(login::invalid("a rule can have only one login").into()),
    };
    action::check_alone(requested)?;
    let first = requested.order.unwrap_or(1);
    let orders = [first, others[0].order.unwrap_or(first.saturating_add(1))];
    if !(1..orders[1]).contains(&first) {
        return Err(login::invalid(
            "its Order must be at least 1, and lower than that of the other action",
        )
        .into());
    }
    let config = requested
        .authenticate_oidc_config
        .clone()
        .ok_or_else(|| login::invalid("AuthenticateOidcConfig is required"))?;
    let secret = client_secret(api, &config, current).await?;
    let action = Action::Authenticate {
        login: Box::new(login::from_proto(config, secret, orders)?),
        then: Box::new(then),
    };
    action.check()?;
    Ok(action)
}

async fn client_secret(
    api: &Api,
    config: &AuthenticateOidcActionConfig,
    current: Option<&Login>,
) -> Result<Sealed, ApiError> {
    match (config.client_secret(), config.use_existing_client_secret(), current) {
        (secret, false, _) if (1..=MAX_SECRET_BYTES).contains(&secret.len()) => Ok(api.services.sealing.seal(sealing::LOGIN_SECRET, secret.as_bytes()).await?),
        // Another endpoint would receive a secret that the caller may not know.
        ("", true, Some(login)) if login.token_endpoint == config.token_endpoint() => Ok(login.client_secret.clone()),
        _ => Err(login::invalid(&format!("set a ClientSecret of up to {MAX_SECRET_BYTES} bytes, or UseExistingClientSecret with an unchanged TokenEndpoint")).into()),
    }
}

/// Version 0.2.0 stored any VPC and subnet IDs, so only a load balancer in a created VPC is checked.
fn check_vpc(
    state: &ClusterState,
    name: &LoadBalancerName,
    action: &Action,
) -> Result<(), Rejection> {
    let Some(balancer) = state.load_balancers.get(name) else {
        return Ok(());
    };
    let subnets = Subnets::from_state(state);
    let vpc = subnets.vpc(&balancer.settings.subnets);
    for group in action
        .forwards()
        .iter()
        .filter_map(|forward| state.target_groups.get(&forward.target_group))
    {
        if let Some(other) = group
            .spec
            .declared
            .vpc
            .as_ref()
            .filter(|other| *other != vpc && vpc != subnets.default_vpc)
        {
            return Err(Rejection::validation(format!(
                "Target group '{}' is in {other}, but load balancer '{name}' is in {vpc}. They must be in the same VPC.",
                group.name
            )));
        }
    }
    Ok(())
}
