//! Releases of projects: docs/design/0038-releases.md.
//!
//! `submit` plans and stores a release, and `runner` applies its steps on the leader. Both read the cluster with `survey` and change it
//! with `execute`. These use a `client`, which calls the API's own handlers with the submitter's permissions.

mod describe;
mod execute;
mod files;
mod intent;
mod outside_clients;
mod planning;
mod promotion;
pub(crate) mod runner;
pub(in crate::api) mod site;
mod spec;
pub(in crate::api) mod submit;
mod survey;
mod variable_changes;

use roadstead_core::state::release::{ReleaseId, Status};
use roadstead_core::{Exception, Rejection};
use roadstead_proto::console as wire;

use super::configuration::require;
use crate::api::Api;
use crate::api::table::operations;
use crate::convert::{given, name};
use crate::error::ApiError;
pub(super) use describe::source as describe_source;
pub(super) use planning::stored_record;

// Policies that were written for `ctl apply` have no action for releases, so each read and change is checked as the call that it is.
operations! {
    [grpc(console::releases_rpc), console] {
        PlanRelease: submit::plan, read(Anyone).large();
        SubmitRelease: submit::submit, write(Anyone).large();
        GetRelease: get, read(Anyone);
        ListReleases: list, same_as("roadstead:GetProject");
    }
}

async fn get(api: &Api, request: wire::GetReleaseRequest) -> Result<wire::Release, ApiError> {
    let id = ReleaseId {
        cluster: name::cluster(request.cluster.as_deref()),
        project: request.project().to_owned(),
        number: request.number(),
    };
    let state = api.read().await?;
    let release = state.releases.get(&id);
    if !release.is_some_and(|release| {
        release.author.principal == api.context.caller && !release.author.is_deleted(&state)
    }) {
        require(api, "roadstead:GetProject", &id.cluster)?;
    }
    let missing = || {
        Rejection::new(
            Exception::ResourceNotFoundException,
            "The release does not exist. Its project may have been deleted.",
        )
    };
    let release = release.ok_or_else(missing)?;
    let mut described = describe::with_current_services(&state, release);
    if release.status == Status::Succeeded && require(api, "ecs:ListServices", &id.cluster).is_ok()
    {
        described.displaced = describe::displaced(&state, release);
    }
    Ok(described)
}

async fn list(
    api: &Api,
    request: wire::ListReleasesRequest,
) -> Result<wire::ListReleasesResponse, ApiError> {
    let state = api.read().await?;
    let releases = state.releases_of(
        &name::cluster(request.cluster.as_deref()),
        given(request.project.as_deref(), "project")?,
    );
    Ok(wire::ListReleasesResponse {
        releases: releases
            .into_iter()
            .rev()
            .map(|release| describe::release(&state, release))
            .collect(),
    })
}
