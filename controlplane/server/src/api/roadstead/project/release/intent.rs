//! Turns each kind of request into a specification: files, a rollback, or a change of variables.

use std::collections::BTreeMap;

use roadstead_core::id::Family;
use roadstead_core::release::{rollback, variables};
use roadstead_core::state::document::project::{self, express};
use roadstead_core::state::release::configuration::Configuration;
use roadstead_core::state::release::{Exemption, ProjectId, Release};
use roadstead_core::{ClusterState, Rejection};
use roadstead_project::{Policy, Spec};
use roadstead_proto::console::{
    ImageCopy, ProjectSite, ProjectSpec, ReleaseRequest, ReleaseRollback,
};
use tonic::Status;

use super::super::configuration::require;
use super::planning::stored_record;
use super::{files, site, spec, variable_changes};
use crate::api::roadstead::client::{Client, invalid};
use crate::convert::given;
use crate::error::ApiError;

/// The parts of a request that the planner does not see.
#[derive(Default)]
pub(super) struct Intent {
    /// The release that a rollback returns to, and the services that it leaves as they are.
    pub(super) rollback: Option<(u32, BTreeMap<String, Exemption>)>,
    pub(super) kept_secrets: Vec<String>,
    pub(super) needs_secrets: bool,
    pub(super) concerns: Vec<String>,
    pub(super) problems: Vec<String>,
    pub(super) remarks: Vec<String>,
    pub(super) image_copies: Vec<ImageCopy>,
    pub(super) site: Option<ProjectSite>,
    pub(super) definitions: Option<ProjectSpec>,
    /// A change of variables is a release even if no container has them.
    pub(super) needs_release: bool,
    /// Only `ctl up` can complete the project's failed release, so no other release may follow it.
    pub(super) only_stores: bool,
}

/// `policy` replaces the one that the request's flags choose.
pub(super) async fn read(
    client: &Client,
    request: &mut ReleaseRequest,
    policy: Option<Policy>,
) -> Result<(Spec, Intent), Status> {
    let (state, cluster, mut intent) = (client.api.newest(), &client.cluster, Intent::default());
    let mut spec = match (
        request.spec.take(),
        &request.rollback,
        request.variables.take(),
    ) {
        (Some(mut message), None, None) => {
            let configuration = message.configuration.take();
            let routes = message.site.take();
            intent.image_copies = std::mem::take(&mut message.image_copies);
            let mut spec = spec::from_file(&state, cluster, message, request.skip_waits())
                .map_err(ApiError::from)?;
            keep_image_names(&state, &mut spec);
            if policy.is_none() {
                reject_express(&state, client, &spec)?;
                let id = ProjectId::new(cluster, &spec.record.name);
                let site = site::plan(&state, &id, &mut spec, routes.as_deref());
                if let Some(site) = site.map_err(ApiError::from)? {
                    intent.site = Some(site.main);
                    intent.remarks.extend(site.remarks);
                }
                intent.definitions = request
                    .include_definitions()
                    .then(|| site::definitions(&spec));
                files::configure(
                    client,
                    &mut spec,
                    configuration.as_deref(),
                    request,
                    &mut intent,
                )
                .await?;
            }
            spec
        }
        (None, Some(wanted), None) => {
            require(&client.api, "roadstead:GetProject", cluster)?;
            roll_back(&state, client, wanted, &mut intent).map_err(ApiError::from)?
        }
        (None, None, Some(changes)) => {
            // The plan would otherwise tell a viewer whether a value differs from the stored one.
            require(&client.api, "roadstead:PutProject", cluster)?;
            let spec = variable_changes::spec(client, changes, &mut intent).await?;
            reject_express(&state, client, &spec)?;
            spec
        }
        _ => return Err(invalid("Set one of spec, rollback and variables.")),
    };

    spec.policy = policy.unwrap_or(spec.policy);
    Ok((spec, intent))
}

/// A built image is named after the server that received it. Through another server, the same image must not be a change.
fn keep_image_names(state: &ClusterState, spec: &mut Spec) {
    let registry = &state.registry.settings;
    let built = |image: &str| {
        let is_by_server = registry.address.is_none() && image.contains('@');
        registry.own_image(image).filter(|_| is_by_server)
    };

    for definition in &mut spec.task_definitions {
        let family = Family::new(definition.family());
        let Some(newest) = state.revisions(&family).next_back() else {
            continue;
        };
        for container in &mut definition.container_definitions {
            let mut earlier = newest.content.containers.iter().map(|own| &own.image);
            if let Some(image) = built(container.image())
                && let Some(name) = earlier.find(|name| built(name).as_ref() == Some(&image))
            {
                container.image = Some(name.clone());
            }
        }
    }
}

fn reject_express(state: &ClusterState, client: &Client, spec: &Spec) -> Result<(), Status> {
    if project::services(state, &client.cluster, &spec.record.name).any(express::is_express) {
        return Err(invalid(
            "This project is an Express service. Change it with UpdateExpressGatewayService, or choose another name with --project.",
        ));
    }
    Ok(())
}

fn roll_back(
    state: &ClusterState,
    client: &Client,
    wanted: &ReleaseRollback,
    intent: &mut Intent,
) -> Result<Spec, Rejection> {
    let project = given(wanted.project.as_deref(), "project")?;
    let releases = state.releases_of(&client.cluster, project);
    let plan = |number| {
        let (number, undo) = rollback::on_request(state, &releases, number)?;
        let variables = variables::undo(state, &undo.releases, wanted.restore_secrets());
        Ok::<_, Rejection>((number, undo, variables))
    };
    let (mut number, mut undo, mut variables) = plan(wanted.number)?;

    // Version 0.4.0 made no release for a secret, so its scripts expect the code to change.
    let skips_secrets = wanted.restore_secrets.is_none() && wanted.number.is_none();
    while skips_secrets && undoes_only_secrets(&undo.releases, variables.as_ref()) {
        let earlier = &releases[..releases.partition_point(|release| release.id.number <= number)];
        (number, undo, variables) = plan(Some(rollback::on_request(state, earlier, None)?.0))?;
    }

    intent.needs_secrets = undoes_only_secrets(&undo.releases, variables.as_ref());
    if let Some(variables) = &variables {
        let current = state.configuration(&ProjectId::new(&client.cluster, project));
        let exposed = Vec::from_iter(
            return_to_plain(variables, current.map(AsRef::as_ref))
                .filter(|_| !wanted.restore_secrets()),
        );
        intent.needs_secrets |= !exposed.is_empty();
        intent.kept_secrets = [variables.kept_secrets.clone(), exposed].concat();
        intent.needs_release = !variables.changes.is_empty();
    }

    let names = intent.kept_secrets.join(", ");
    if intent.needs_secrets {
        intent.problems.push(format!(
            "this rollback would undo a change to the secret {names}; if the earlier value is still safe to use, run `ctl rollback --restore-secrets`"
        ));
    } else if !names.is_empty() {
        intent.remarks.push(format!(
            "note: the secret {names} keeps its current value; --restore-secrets would undo its change too"
        ));
    }

    let notes = undo
        .exemptions
        .iter()
        .map(|(service, exemption)| format!("note: {service} is not rolled back: {exemption}"));
    intent.remarks.extend(notes);
    intent.rollback = Some((number, undo.exemptions.clone()));
    roadstead_project::rollback::spec(
        &undo,
        variables,
        stored_record(state, &client.cluster, project)?,
    )
}

fn undoes_only_secrets(releases: &[&Release], variables: Option<&variables::Undo>) -> bool {
    let kept = variables.map_or(&[][..], |variables| &variables.kept_secrets);
    let changes_one = |release: &&Release| {
        release.rollback_start.is_some()
            || release
                .variables
                .iter()
                .any(|change| kept.contains(&change.name))
    };
    !kept.is_empty() && releases.iter().all(changes_one)
}

/// Returns the secrets that were plain variables before. The earlier revisions still contain those values, which may have leaked.
fn return_to_plain(
    variables: &variables::Undo,
    current: Option<&Configuration>,
) -> impl Iterator<Item = String> {
    let earlier = &variables.configuration;
    let had_value = move |name: &String| match &earlier.source {
        _ if earlier.variables.contains_key(name) => true,
        Some(source) => earlier.mentioned.contains(name) && !source.unset.contains(name),
        None => current.is_some_and(|current| current.mentioned.contains(name)),
    };

    let removed = variables
        .changes
        .iter()
        .filter(|change| change.secret.iter().any(|secret| secret.after.is_none()));
    removed.map(|change| change.name.clone()).filter(had_value)
}
