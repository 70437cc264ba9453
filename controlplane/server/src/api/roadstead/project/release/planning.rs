//! Makes a plan, and stores its steps and its record. Submissions and automatic rollbacks share this.

use std::sync::Arc;

use roadstead_core::id::ClusterName;
use roadstead_core::state::document::project::{self, Project};
use roadstead_core::state::release::{Declarations, Kind, Payload, ProjectId, ReleaseChange, Step};
use roadstead_core::volumes::writers;
use roadstead_core::{ClusterState, Rejection};
use roadstead_project::{Action, Change, Current, Spec, plan, record, steps};
use roadstead_proto::console::{PutProjectRequest, projects_rpc};
use serde_json::json;
use tonic::Status;

use super::{execute, survey};
use crate::api::Api;
use crate::api::roadstead::client::{Client, about, invalid};
use crate::clock;
use crate::convert::mirror;
use crate::error::ApiError;
use crate::launch::resolve;
use crate::store::document;

/// The name under which an action is sealed.
const SEALED_NAME: &str = "release-action";

pub(super) struct Plan {
    pub(super) spec: Spec,
    pub(super) current: Current,
    pub(super) changes: Vec<Change>,
}

/// A change that the API has rejected.
pub(super) struct Rejected {
    pub(super) kind: Kind,
    pub(super) name: String,
    pub(super) status: Status,
}

impl Rejected {
    pub(super) fn new(kind: Kind, name: &str, status: Status) -> Box<Self> {
        let name = name.to_owned();
        Box::new(Self { kind, name, status })
    }

    pub(super) fn to_status(&self) -> Status {
        about(&format!("{} {}", self.kind, self.name), &self.status)
    }
}

impl From<Box<Rejected>> for Status {
    fn from(rejected: Box<Rejected>) -> Self {
        rejected.to_status()
    }
}

/// Returns a project's record with its current groups of writers, or an empty one.
pub(in crate::api::roadstead::project) fn stored_record(
    state: &ClusterState,
    cluster: &ClusterName,
    name: &str,
) -> Result<Project, Rejection> {
    let stored = document::find(state, &project::key(cluster, name))?;
    let mut record = stored.unwrap_or_else(|| Project {
        name: name.to_owned(),
        ..Project::default()
    });
    record.known_writers = writers::known(state, cluster, &record);
    Ok(record)
}

impl Plan {
    pub(super) async fn new(client: &Client, mut spec: Spec) -> Result<Self, Status> {
        if spec.rollback.is_some() {
            // Only the revisions of a Compose file, which have Roadstead's extensions, allow this order.
            let state = client.api.newest();
            spec.policy.deploys_before_routing = spec.services.iter().all(|service| {
                resolve(&state, service.task_definition.as_deref())
                    .is_ok_and(|id| state.task_definitions[&id].content.has_extensions())
            });
        }

        let current = Box::pin(survey::current(client, &spec)).await?;
        let mut plan = crate::blocking::blocking(move || Self {
            changes: plan::plan(&spec, &current),
            spec,
            current,
        })
        .await;

        if plan.spec.record.is_delegated() {
            for change in &mut plan.changes {
                change.action.delegate_to(client.cluster.as_str());
            }
        }
        Ok(plan)
    }

    /// Applies the changes of these kinds, which are written together with the release.
    pub(super) async fn apply(&self, client: &Client, kinds: &[Kind]) -> Result<(), Box<Rejected>> {
        for change in self
            .changes
            .iter()
            .filter(|change| kinds.contains(&change.kind))
        {
            let result = execute::action(client, &change.name, change.action.clone()).await;
            result.map_err(|status| Rejected::new(change.kind, &change.name, status))?;
        }
        Ok(())
    }

    /// Records the resources before they exist, so that `ctl down` also finds those of a release that has not finished.
    pub(super) async fn write_record(&self, client: &Client) -> Result<(), Status> {
        let (project, released) = record::planned(&self.spec, &self.changes);
        let request = PutProjectRequest {
            cluster: client.cluster(),
            project: Some(mirror::to_proto(&project).map_err(ApiError::from)?),
            released: mirror::to_proto(&released).map_err(ApiError::from)?,
        };
        client
            .call(projects_rpc::PutProject, &request)
            .await
            .map(drop)
    }

    /// The first write also makes the project's steps record their fields.
    pub(super) async fn write_declarations(&self, client: &Client) -> Result<(), ApiError> {
        let project = ProjectId::new(&client.cluster, &self.spec.record.name);
        let declarations = record::declarations(&self.spec, &self.current, &self.changes);

        let is_current = declarations == Declarations::default()
            && client.api.newest().declarations.contains_key(&project);
        if is_current {
            return Ok(());
        }
        client
            .api
            .command(
                ReleaseChange::Declare {
                    project,
                    declarations,
                }
                .at(clock::now()),
            )
            .await
    }

    pub(super) fn steps(&self) -> Vec<(Step, Action)> {
        steps::from_plan(&self.spec, &self.current, &self.changes)
    }

    pub(super) async fn stored_steps(&self, api: &Api) -> Result<Vec<Arc<Step>>, Status> {
        let mut stored = Vec::new();
        for (mut step, action) in self.steps() {
            // A server of the last release would drop it.
            step.deployment
                .take_if(|_| !api.newest().settings.has_safe_defaults);
            let text = json!(action).to_string();
            step.action = Some(if action.has_secret() {
                Payload::Sealed(
                    api.services
                        .sealing
                        .seal(SEALED_NAME, text.as_bytes())
                        .await?,
                )
            } else {
                Payload::Plain(text)
            });
            stored.push(Arc::new(step));
        }
        Ok(stored)
    }
}

pub(super) async fn stored_action(api: &Api, step: &Step) -> Result<Action, Status> {
    let text = match &step.action {
        Some(Payload::Plain(text)) => text.clone().into_bytes(),
        Some(Payload::Sealed(sealed)) => api.services.sealing.open(SEALED_NAME, sealed).await?,
        None => Vec::new(),
    };
    let action = serde_json::from_slice(&text).and_then(serde_json::from_value);
    action.map_err(|error| invalid(format!("The stored step cannot be read: {error}.")))
}
