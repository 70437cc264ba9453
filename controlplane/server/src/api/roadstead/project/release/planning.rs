//! Makes a plan, and stores its steps and its record. Submissions and automatic rollbacks share this.

use std::sync::Arc;

use roadstead_core::id::ClusterName;
use roadstead_core::state::document::project::{self, Project};
use roadstead_core::state::release::{Payload, Step};
use roadstead_core::volumes::writers;
use roadstead_core::{ClusterState, Rejection};
use roadstead_project::{Action, Change, Current, Spec, plan, record, steps};
use roadstead_proto::console::{PutProjectRequest, projects_rpc};
use serde_json::json;
use tonic::Status;

use super::client::{Client, invalid};
use super::survey;
use crate::api::Api;
use crate::convert::mirror;
use crate::error::ApiError;
use crate::store::document;

/// The name under which an action is sealed.
const SEALED_NAME: &str = "release-action";

pub(super) struct Plan {
    pub(super) spec: Spec,
    pub(super) current: Current,
    pub(super) changes: Vec<Change>,
}

/// Returns a project's record with its current groups of writers, or an empty one.
pub(super) fn stored_record(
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
    pub(super) async fn new(client: &Client, spec: Spec) -> Result<Self, Status> {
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

    pub(super) fn steps(&self) -> Vec<(Step, Action)> {
        steps::from_plan(&self.spec, &self.current, &self.changes)
    }

    pub(super) async fn stored_steps(&self, api: &Api) -> Result<Vec<Arc<Step>>, Status> {
        let mut stored = Vec::new();
        for (mut step, action) in self.steps() {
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
