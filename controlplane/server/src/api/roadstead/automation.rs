//! Lists the automations that their authors may not run, and gives automations another author.

use std::collections::BTreeSet;
use std::sync::Arc;

use roadstead_core::state::author::Automation;
use roadstead_core::state::document::user;
use roadstead_core::state::document::user::{is_same_name, stored_name};
use roadstead_core::state::principal::Principal;
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::console as wire;

use super::project::removal;
use crate::access::permission;
use crate::api::{Api, operations};
use crate::effects;
use crate::error::ApiError;

operations! {
    [grpc(console::operators_rpc)] {
        TakeOver: take_over, write(Global(Admin));
    }
}

fn authorize(api: &Api, state: &ClusterState, automation: &Automation) -> Result<(), String> {
    match automation {
        Automation::PreviewExpiry(key) => removal::authorize_author(api, state, key),
        other => effects::automation::authorize(state, other),
    }
}

/// Returns the enabled automations that would be refused if they acted now, each with the reason.
pub(super) async fn refused(api: &Api) -> Vec<(Automation, String)> {
    let own = api.clone();
    let report = move |state: &ClusterState| {
        let can_be_refused = |automation: &Automation| {
            let author = state.authors.get(automation);
            // `enableExecuteCommand` applies to full access too.
            author.is_none_or(|author| !author.has_full_access())
                || matches!(automation, Automation::SnapshotCommand(..))
        };
        let checked = Automation::all(state)
            .into_iter()
            .filter(|automation| can_be_refused(automation) && automation.is_enabled(state));
        let refusal = |automation| {
            let reason = authorize(&own, state, &automation).err()?;
            Some((automation, reason))
        };
        checked.filter_map(refusal).collect()
    };
    let state = api.node.newest();
    api.services
        .reports
        .refused
        .get(Arc::clone(&state), state.version, report)
        .await
}

/// Returns the automations of a user or of `role/NAME`, or those without an author.
pub(super) fn of_author(state: &ClusterState, identity: Option<&str>) -> Vec<Automation> {
    let mut all = Automation::all(state);
    all.retain(
        |automation| match (state.authors.get(automation), identity) {
            (Some(author), Some(identity)) => is_same_name(&author.identity(), identity),
            (author, identity) => author.is_none() && identity.is_none(),
        },
    );
    all
}

pub(super) fn describe(
    api: &Api,
    state: &ClusterState,
    automation: &Automation,
) -> wire::Automation {
    wire::Automation {
        name: Some(automation.to_string()),
        author: state
            .authors
            .get(automation)
            .map(|author| author.identity()),
        problem: authorize(api, state, automation).err(),
    }
}

async fn take_over(
    api: &Api,
    request: wire::TakeOverRequest,
) -> Result<wire::TakeOverResponse, ApiError> {
    let state = api.read().await?;
    let author = match request.to.as_deref().map(|name| stored_name(&state, name)) {
        None => api.context.to_author(&state),
        Some(name) if user::exists(&state, name) => permission::author(
            &state,
            &Principal::User(name.to_owned()),
            api.context.origin,
        ),
        Some(name) => {
            let message =
                format!("There is no user {name:.64}. `ctl operator list` shows the users.");
            return Err(Rejection::client(message).into());
        }
    };
    let mut automations = BTreeSet::from_iter(of_author(&state, request.name.as_deref()));
    automations.retain(|automation| automation.to_string().contains(request.only()));
    let state = if automations.is_empty() || request.dry_run() {
        state
    } else {
        api.write(Command::SetAuthor {
            author: Box::new(author),
            automations: automations.iter().cloned().collect(),
        })
        .await?
    };
    let described = automations
        .iter()
        .map(|automation| describe(api, &state, automation));
    Ok(wire::TakeOverResponse {
        automations: described.collect(),
    })
}
