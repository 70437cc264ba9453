//! Operations on task definitions.

pub(in crate::api) mod deletion;
mod inheritance;

use std::num::NonZeroU32;
use std::sync::Arc;

use prost::Message;
use roadstead_core::id::{Family, TaskDefinitionId};
use roadstead_core::policy::Context;
use roadstead_core::retirement::Users;
use roadstead_core::state::document::user::OperatorRole::Operator;
use roadstead_core::state::keys::RevisionKey;
use roadstead_core::state::task_definition::NewTaskDefinition;
use roadstead_core::{Cause, ClusterState, Command, Rejection};
use roadstead_project::variables::sealed::mask_commands;
use roadstead_proto::ecs::{
    DeregisterTaskDefinitionRequest, DeregisterTaskDefinitionResponse,
    DescribeTaskDefinitionRequest, DescribeTaskDefinitionResponse,
    ListTaskDefinitionFamiliesRequest, ListTaskDefinitionFamiliesResponse,
    ListTaskDefinitionsRequest, ListTaskDefinitionsResponse, RegisterTaskDefinitionRequest,
    RegisterTaskDefinitionResponse,
};

use crate::access::grant::MinimumRole::WhereUsed;
use crate::access::permission::Permission;
use crate::api::Api;
use crate::api::page::{Item, PaginationParams, sorted_page};
use crate::clock;
use crate::convert::tag::Tags;
use crate::convert::{enum_value, name, task_definition as convert};
use crate::error::ApiError;

/// ECS limits a task definition to 64 KiB.
const MAX_DEFINITION_SIZE: usize = 64 << 10;

pub(super) async fn register(
    api: &Api,
    request: RegisterTaskDefinitionRequest,
) -> Result<RegisterTaskDefinitionResponse, ApiError> {
    let mut definition = parsed(request)?;
    inheritance::inherit(api, &*api.read().await?, &mut definition)?;
    definition.check()?;
    definition.check_labels()?;
    definition.resolve_file_systems(&api.newest())?;
    definition
        .empty_fields
        .clone_from(&api.context.empty_fields);
    let state = store(api, &definition).await?;

    let mut response = registered(&state, &definition);
    response.task_definition = response
        .task_definition
        .map(|definition| in_dialect(api, definition));
    Ok(response)
}

/// Registers a revision, and records the addresses under which its images name the cluster's registry.
pub(in crate::api) async fn store(
    api: &Api,
    content: &NewTaskDefinition,
) -> Result<Arc<ClusterState>, ApiError> {
    let command = Command::RegisterTaskDefinition {
        definition: content.clone(),
        at: clock::now(),
    };
    let state = api.write(command).await?;
    if !api.is_dry_run() {
        api.services.registry.learn_from(content).await?;
    }
    Ok(state)
}

/// Removes Roadstead's extensions from a response to an AWS client.
fn in_dialect(
    api: &Api,
    mut definition: roadstead_proto::ecs::TaskDefinition,
) -> roadstead_proto::ecs::TaskDefinition {
    if api.context.dialect.is_aws() {
        definition.roadstead = None;
        for container in &mut definition.container_definitions {
            container.roadstead = None;
        }
    }
    definition
}

/// Returns the response that `register` would give, using a copy of the state.
pub(crate) fn preview(
    state: &ClusterState,
    request: RegisterTaskDefinitionRequest,
) -> Result<RegisterTaskDefinitionResponse, Rejection> {
    let mut definition = checked(request)?;
    definition.resolve_file_systems(state)?;
    let content = definition.clone();
    let mut copy = state.clone();
    copy.apply(Command::RegisterTaskDefinition {
        definition,
        at: clock::now(),
    })?;
    Ok(registered(&copy, &content))
}

pub(in crate::api) fn checked(
    request: RegisterTaskDefinitionRequest,
) -> Result<NewTaskDefinition, Rejection> {
    let definition = parsed(request)?;
    definition.check()?;
    definition.check_labels()?;
    Ok(definition)
}

fn parsed(request: RegisterTaskDefinitionRequest) -> Result<NewTaskDefinition, Rejection> {
    if request.encoded_len() > MAX_DEFINITION_SIZE {
        return Err(Rejection::client(
            "A task definition may have at most 64 KiB.",
        ));
    }
    convert::from_request(request)
}

/// Describes the newest revision with that content: another client may have registered since.
fn registered(state: &ClusterState, content: &NewTaskDefinition) -> RegisterTaskDefinitionResponse {
    let mut revisions = state.revisions(&content.family).rev();
    let found = revisions.find(|definition| definition.content == *content);
    RegisterTaskDefinitionResponse {
        task_definition: found.map(|definition| convert::to_proto(&state.arns(), definition)),
        tags: found
            .map(|definition| Tags::print(&definition.content.tags))
            .unwrap_or_default(),
    }
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeTaskDefinitionRequest,
) -> Result<DescribeTaskDefinitionResponse, ApiError> {
    for field in &request.include {
        enum_value("include", [("TAGS", ())], Some(field))?;
    }
    let state = api.read().await?;
    let (family, revision) = name::revision(&state, request.task_definition.as_deref())?;
    let found = match revision {
        Some(revision) => state
            .task_definitions
            .get(&TaskDefinitionId { family, revision }),
        None => state
            .revisions(&family)
            .rev()
            .find(|definition| definition.active()),
    };
    let found = found.ok_or_else(|| {
        let named = request.task_definition.as_deref().unwrap_or_default();
        Rejection::client(format!(
            "Unable to describe task definition. '{named}' is not registered."
        ))
        .because(Cause::UnknownTaskDefinition)
    })?;

    let mut described = convert::to_proto(&state.arns(), found);
    if !may_change(api, &state, &found.id) {
        mask_commands(&mut described.container_definitions, &mut described.volumes);
    }
    Ok(DescribeTaskDefinitionResponse {
        task_definition: Some(in_dialect(api, described)),
        tags: if request.include.is_empty() {
            Vec::new()
        } else {
            Tags::print(&found.content.tags)
        },
    })
}

/// Returns whether the caller could replace this revision where it is used.
fn may_change(api: &Api, state: &ClusterState, id: &TaskDefinitionId) -> bool {
    let arn = state.arns().task_definition(id);
    let need = Permission::new("ecs:RegisterTaskDefinition", arn, WhereUsed(Operator));
    let author = api.context.to_author(state);
    api.context
        .actor(&author)
        .check(state, &[need], Context::new())
        .is_ok()
}

pub(super) async fn deregister(
    api: &Api,
    request: DeregisterTaskDefinitionRequest,
) -> Result<DeregisterTaskDefinitionResponse, ApiError> {
    let (family, revision) = name::task_definition(request.task_definition.as_deref())?;
    let revision = revision
        .ok_or_else(|| Rejection::client("Revision is missing.").because(Cause::MissingRevision))?;
    let id = TaskDefinitionId { family, revision };
    let state = api
        .write(Command::DeregisterTaskDefinition {
            id: id.clone(),
            at: clock::now(),
        })
        .await?;
    let described = state
        .task_definitions
        .get(&id)
        .map(|definition| convert::to_proto(&state.arns(), definition));
    Ok(DeregisterTaskDefinitionResponse {
        task_definition: described.map(|definition| in_dialect(api, definition)),
    })
}

pub(super) async fn list(
    api: &Api,
    request: ListTaskDefinitionsRequest,
) -> Result<ListTaskDefinitionsResponse, ApiError> {
    let wants_unused = request.status() == "UNUSED" && !api.context.dialect.is_aws();
    let statuses = [
        ("ACTIVE", RevisionKey::Active),
        ("INACTIVE", RevisionKey::Inactive),
        ("DELETE_IN_PROGRESS", RevisionKey::Deleted),
    ];
    let status = request.status.as_deref().filter(|_| !wants_unused);
    let status = enum_value("status", statuses, status)?.unwrap_or(RevisionKey::Active);
    let descending = is_descending(request.sort.as_deref())?;
    let state = api.read().await?;
    let arns = state.arns();
    let wanted = PaginationParams {
        token: request.next_token.as_deref(),
        most: request.max_results,
        default: 100,
        descending,
    };

    // The prefix is an exact family here, unlike in ListTaskDefinitionFamilies.
    let family = request.family_prefix.map(Family::new);
    let bound = |revision| {
        Some(TaskDefinitionId {
            family: family.clone()?,
            revision,
        })
    };
    let (mut first, mut last) = (bound(NonZeroU32::MIN), bound(NonZeroU32::MAX));
    match wanted.after()?.and_then(from_sort_key) {
        Some(id) if descending => last = last.into_iter().chain([id]).min(),
        Some(id) => first = first.max(Some(id)),
        None => {}
    }

    let found = state.task_definitions.find_ids(status, first, last);
    let users = Users::new(&state);
    let mut all = found
        .filter(|definition| {
            !definition.content.for_daemons && (!wants_unused || users.is_unused(definition))
        })
        .map(|definition| Item {
            key: sort_key(&definition.id),
            text: arns.task_definition(&definition.id),
        });
    let (task_definition_arns, next_token) = if descending {
        sorted_page(&mut all.rev(), &wanted)?
    } else {
        sorted_page(&mut all, &wanted)?
    };
    Ok(ListTaskDefinitionsResponse {
        task_definition_arns,
        next_token,
    })
}

/// Sorts by family, then numerically: `web:10` comes after `web:9`. A space sorts before every character allowed in a name.
pub(in crate::api) fn sort_key(id: &TaskDefinitionId) -> String {
    format!("{} {:010}", id.family, id.revision)
}

fn from_sort_key(key: &str) -> Option<TaskDefinitionId> {
    let (family, revision) = key.split_once(' ')?;
    Some(TaskDefinitionId {
        family: Family::new(family),
        revision: revision.parse().ok()?,
    })
}

pub(super) async fn families(
    api: &Api,
    request: ListTaskDefinitionFamiliesRequest,
) -> Result<ListTaskDefinitionFamiliesResponse, ApiError> {
    let state = api.read().await?;
    let statuses = [
        ("ACTIVE", Some(true)),
        ("INACTIVE", Some(false)),
        ("ALL", None),
    ];
    let wants_active = enum_value("status", statuses, request.status.as_deref())?.flatten();
    let prefix = request.family_prefix.unwrap_or_default();
    let pages = PaginationParams::hundred(request.next_token.as_deref(), request.max_results);
    let first = Family::new(pages.after()?.unwrap_or_default().max(&prefix));

    let is_listed = |family: &&Family| {
        // Of a family whose revisions are all deleted, only the counter remains.
        let newest = state.revisions(family).next_back();
        let is_active = || state.revisions(family).rev().any(|other| other.active());
        newest.is_some_and(|newest| !newest.content.for_daemons)
            && wants_active.is_none_or(|wanted| wanted == is_active())
    };
    let all = state.families.range(first..).map(|(family, _)| family);
    let found = all
        .take_while(|family| family.as_str().starts_with(&prefix))
        .filter(is_listed);
    let (families, next_token) =
        sorted_page(&mut found.map(|family| family.to_string().into()), &pages)?;
    Ok(ListTaskDefinitionFamiliesResponse {
        families,
        next_token,
    })
}

pub(in crate::api) fn is_descending(sort: Option<&str>) -> Result<bool, Rejection> {
    Ok(enum_value("sort", [("ASC", false), ("DESC", true)], sort)?.unwrap_or(false))
}
