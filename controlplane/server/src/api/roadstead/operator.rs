//! Operators and their roles. Each operator is an IAM user, so the same policies apply to `ctl`, the console and AWS
//! tools.

mod group;
pub(in crate::api) mod login;
mod provider;

use roadstead_core::id::ClusterName;
use roadstead_core::state::document::login_provider::group_grants;
use roadstead_core::state::document::user::{
    Grant, OperatorRole, is_same_name, spellings, stored_name,
};
use roadstead_core::state::join::Role;
use roadstead_core::state::trust::TrustChange;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::console as wire;

use crate::api::aws::iam::user::{self, User};
use crate::api::roadstead::{authority, automation, membership};
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::{count, given};
use crate::error::ApiError;
use crate::pki::{self, Holder};
use crate::store::document;

operations! {
    [grpc(console::operators_rpc)] {
        PutLoginProvider: provider::put, write(Global(Admin));
        DescribeLoginProvider: provider::describe, read(Global(Admin));
    }
    [grpc(console::operators_rpc), console] {
        PutOperator: put, write(Global(Admin));
        ListOperators: list, read(Global(Admin));
        DeleteOperator: delete, write(Global(Admin));
    }
}

const MAX_GRANTS: usize = 100;

async fn put(
    api: &Api,
    request: wire::PutOperatorRequest,
) -> Result<wire::PutOperatorResponse, ApiError> {
    if let Some(group) = &request.group {
        return group::put(api, group, &request).await;
    }
    let state = api.read().await?;
    let name = stored_name(&state, given(request.name.as_deref(), "name")?);
    let valid = request
        .token_valid_seconds
        .map(|seconds| membership::validity(Some(seconds)))
        .transpose()?;
    let changed = document::change(api, name, |state, known: Option<User>| {
        let mut user = known.map_or_else(|| user::new_user(state, name), Ok)?;
        set_role(state, &mut user.grants, &request)?;
        Ok(Some(user))
    });
    let state = changed.await?;
    let user = user::found(&state, name)?;
    let token = match valid {
        Some(valid) => {
            let of_user = Some((user.name.clone(), user.id.clone()));
            membership::make_token(api, Role::User, of_user, None, valid)
                .await?
                .token
        }
        None => None,
    };
    Ok(wire::PutOperatorResponse {
        operator: Some(describe_user(&state, user)),
        token,
    })
}

/// Replaces the role in the request's cluster, or the global role.
fn set_role(
    state: &ClusterState,
    grants: &mut Vec<Grant>,
    request: &wire::PutOperatorRequest,
) -> Result<(), Rejection> {
    let cluster = request.cluster.as_deref().map(ClusterName::new);
    grants.retain(|grant| grant.cluster != cluster);
    if request.role().eq_ignore_ascii_case("none") {
        return Ok(());
    }
    let role = OperatorRole::ALL
        .into_iter()
        .find(|role| role.name().eq_ignore_ascii_case(request.role()))
        .ok_or_else(|| Rejection::invalid("The role must be admin, operator, viewer or none."))?;
    if let Some(cluster) = &cluster {
        state.active_cluster(cluster)?;
    }
    if grants.len() >= MAX_GRANTS {
        return Err(Rejection::client(format!(
            "An operator may have roles in at most {MAX_GRANTS} clusters."
        )));
    }
    grants.push(Grant { role, cluster });
    Ok(())
}

async fn list(
    api: &Api,
    _: wire::ListOperatorsRequest,
) -> Result<wire::ListOperatorsResponse, ApiError> {
    let state = api.read().await?;
    let users = document::readable::<User>(&state).into_iter();
    Ok(wire::ListOperatorsResponse {
        operators: users
            .map(|user| describe_user(&state, user))
            .filter(|user| !user.grants.is_empty())
            .chain(group::list(&state)?)
            .collect(),
    })
}

/// Deletes an operator. One that joined with a full-access token has no IAM user and is identified by name only.
async fn delete(
    api: &Api,
    request: wire::DeleteOperatorRequest,
) -> Result<wire::DeleteOperatorResponse, ApiError> {
    let state = api.read().await?;
    let name = given(request.name.as_deref(), "name")?;
    let revoke = |holder| authority::command(TrustChange::Revoke { holder });
    let mut commands =
        Vec::from_iter(pki::is_label(name).then(|| revoke(Role::Operator.holder(name))));

    let keys = state
        .access_keys
        .iter()
        .filter(|(_, key)| is_same_name(&key.user, name));
    let keys = Vec::from_iter(keys.map(|(id, _)| Command::DeleteAccessKey { id: id.clone() }));
    let access_keys = Some(count(keys.len()));
    commands.extend(keys);

    // A login would match any spelling that remains.
    let mut had_user = false;
    for spelling in spellings(&state, name) {
        let user = user::found(&state, spelling)?;
        commands.push(revoke(Holder::of_user(&state, spelling, &user.id).name()));
        commands.push(document::removal::<User>(&state, spelling));
        had_user = true;
    }
    if commands.is_empty() {
        return Err(Rejection::client(format!(
            "There is no operator {name:.64}; see `ctl operator list`."
        ))
        .into());
    }

    commands.extend(super::console_session::removals(
        &state,
        &Role::Operator.holder(name),
    ));
    let state = api.write_all(commands).await?;
    let own = automation::of_author(&state, Some(name));
    let own = own.iter().map(|own| automation::describe(api, &state, own));
    let (stopped, continuing) = own.partition(|own| own.problem.is_some());
    Ok(wire::DeleteOperatorResponse {
        stopped,
        continuing,
        had_user: Some(had_user),
        access_keys,
    })
}

fn describe_user(state: &ClusterState, user: User) -> wire::Operator {
    let inherited = group_grants(state, &user, clock::now())
        .into_iter()
        .map(|(group, grant)| wire::Grant {
            group: Some(group),
            ..describe_grant(grant)
        });
    wire::Operator {
        name: Some(user.name),
        grants: user
            .grants
            .into_iter()
            .map(describe_grant)
            .chain(inherited)
            .collect(),
        is_group: None,
    }
}

fn describe_grant(grant: Grant) -> wire::Grant {
    wire::Grant {
        role: Some(grant.role.name().to_owned()),
        cluster: grant.cluster.map(|name| name.to_string()),
        group: None,
    }
}
