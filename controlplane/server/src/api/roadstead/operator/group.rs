//! Roles for the groups of the login provider.

use roadstead_core::state::document::login_provider::{Membership, NAME, Provider};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::console as wire;

use super::{describe_grant, login, set_role};
use crate::api::Api;
use crate::api::aws::iam::user::{self, User};
use crate::clock;
use crate::error::ApiError;
use crate::store::document;

const MAX_GROUPS: usize = 100;
const MAX_NAME_BYTES: usize = 256;

pub(super) async fn put(
    api: &Api,
    group: &str,
    request: &wire::PutOperatorRequest,
) -> Result<wire::PutOperatorResponse, ApiError> {
    if request.name.is_some() || request.token_valid_seconds.is_some() {
        return Err(Rejection::invalid("A group cannot have a user name or a join token.").into());
    }
    if !(1..=MAX_NAME_BYTES).contains(&group.len()) || group.contains(char::is_control) {
        return Err(Rejection::invalid(format!(
            "A group name must have 1 to {MAX_NAME_BYTES} bytes, and no control characters."
        ))
        .into());
    }
    let state = document::change(api, NAME, |state, provider: Option<Provider>| {
        let mut provider = provider.ok_or_else(|| {
            Rejection::client(
                "Groups need an identity provider. Set one with `ctl operator provider`.",
            )
        })?;
        set_role(
            state,
            provider.groups.entry(group.to_owned()).or_default(),
            request,
        )?;
        provider.groups.retain(|_, grants| !grants.is_empty());
        if provider.groups.len() > MAX_GROUPS {
            return Err(
                Rejection::client(format!("At most {MAX_GROUPS} groups can have a role.")).into(),
            );
        }
        Ok(Some(provider))
    });
    Ok(wire::PutOperatorResponse {
        operator: list(&*state.await?)?
            .into_iter()
            .find(|listed| listed.name() == group),
        token: None,
    })
}

pub(super) fn list(state: &ClusterState) -> Result<Vec<wire::Operator>, ApiError> {
    let groups = document::find::<Provider>(state, NAME)?
        .into_iter()
        .flat_map(|provider| provider.groups);
    let groups = groups.map(|(name, grants)| wire::Operator {
        name: Some(name),
        grants: grants.into_iter().map(describe_grant).collect(),
        is_group: Some(true),
    });
    Ok(groups.collect())
}

/// Stores the groups that the provider has reported at a login. Creates the user if one of them has a role.
pub(super) async fn record(
    api: &Api,
    provider: &Provider,
    name: &str,
    reported: &[String],
) -> Result<(), ApiError> {
    let groups = Vec::from_iter(
        provider
            .groups
            .keys()
            .filter(|group| reported.contains(group))
            .cloned(),
    );
    let stored = document::find::<User>(&*api.read().await?, name)?;
    if groups.is_empty() && stored.is_none_or(|user| user.membership.is_none()) {
        return Ok(());
    }
    let membership = Membership {
        issuer: provider.issuer.clone(),
        groups,
        expires_at: clock::now().after(login::LIFETIME),
    };
    let change = document::change(api, name, |state, stored: Option<User>| {
        let mut user = match stored {
            // This may be a program's user, whose policies a person of the same name must not get.
            Some(user) if user.grants.is_empty() && user.membership.is_none() => {
                return Ok(Some(user));
            }
            Some(user) => user,
            None => user::new_user(state, name)?,
        };
        user.membership = Some(membership.clone());
        Ok(Some(user))
    });
    change.await.map(drop)
}
