//! Assumes roles in real AWS on behalf of tasks.
//!
//! The servers do this, not the agents, so a compromised host gets only the roles of the tasks that were placed on it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use roadstead_aws::{Cache, Client, Credentials, Error, Expiring, Proof};
use roadstead_core::id::TaskId;
use roadstead_core::state::document::role_failure::RoleFailure;
use roadstead_core::state::task::{LastStatus, Task};
use roadstead_core::{ClusterState, Timestamp};
use tracing::warn;

use super::task_role::aws_role_of;
use super::web_identity;
use crate::clock;
use crate::error::ApiError;
use crate::sealing::Sealing;
use crate::store::{Store, document};

const PRUNE_INTERVAL: Duration = Duration::from_mins(1);
/// A failure that repeats is written to the raft log only this often.
const RECORD_INTERVAL: Duration = Duration::from_mins(1);
const MAX_REPORTED_FAILURES: usize = 5;

#[derive(Debug)]
pub(crate) struct AwsRoles {
    client: Client,
    sealing: Arc<Sealing>,
    sessions: Mutex<Sessions>,
}

#[derive(Debug, Default)]
struct Sessions {
    by_task: BTreeMap<TaskId, Arc<Cache<Credentials>>>,
    pruned_at: Timestamp,
}

impl Sessions {
    fn prune(&mut self, state: &ClusterState, now: Timestamp) {
        if now.since(self.pruned_at) >= PRUNE_INTERVAL {
            self.by_task.retain(|id, _| {
                state
                    .tasks
                    .get(id)
                    .is_some_and(|task| task.last_status != LastStatus::Stopped)
            });
            self.pruned_at = now;
        }
    }
}

impl AwsRoles {
    pub(crate) fn new(client: &Client, sealing: &Arc<Sealing>) -> Self {
        Self {
            client: client.clone(),
            sealing: Arc::clone(sealing),
            sessions: Mutex::default(),
        }
    }

    /// Returns the credentials of a task's task role.
    pub(crate) async fn credentials(
        &self,
        store: &Store,
        state: &ClusterState,
        task: &Task,
        role: &str,
    ) -> Result<Expiring<Credentials>, Error> {
        let cache = {
            let mut sessions = self.sessions.lock();
            sessions.prune(state, clock::now());
            Arc::clone(sessions.by_task.entry(task.id.clone()).or_default())
        };
        let fetch = async {
            let result = self.assume(state, task, role).await;
            if let Err(error) = record(store, task, role, result.as_ref().err()).await {
                warn!(
                    role,
                    error = error.into_message(),
                    "cannot record the status of a task role"
                );
            }
            result
        };
        cache.get(clock::system_time(), Box::pin(fetch)).await
    }

    /// Starts to assume the role of a task that is about to start. Some SDKs wait only a second for their credentials.
    pub(crate) fn prefetch(
        self: &Arc<Self>,
        store: &Store,
        state: &Arc<ClusterState>,
        id: &TaskId,
    ) {
        let Some(task) = state.tasks.get(id) else {
            return;
        };
        let definition = state.task_definitions.get(&task.task_definition);
        let Some(role) = definition.and_then(|definition| aws_role_of(state, task, definition))
        else {
            return;
        };
        if self.sessions.lock().by_task.contains_key(id) {
            return;
        }

        let (roles, store, state) = (Arc::clone(self), store.clone(), Arc::clone(state));
        let (task, role) = (Arc::clone(task), role.to_owned());
        roadstead_client::spawn(async move {
            // A failure is recorded as a problem, and the container's own request tries again.
            let _recorded = roles.credentials(&store, &state, &task, &role).await;
        });
    }

    /// Returns a client that acts as a task's execution role.
    pub(crate) async fn client(
        &self,
        state: &ClusterState,
        task: &Task,
        role: &str,
    ) -> Result<Client, Error> {
        let credentials = self.assume(state, task, role).await?.value;
        Ok(self
            .client
            .in_region(state.aws_region())
            .with_credentials(credentials))
    }

    async fn assume(
        &self,
        state: &ClusterState,
        task: &Task,
        role: &str,
    ) -> Result<Expiring<Credentials>, Error> {
        let proof = match &state.settings.aws.issuer {
            Some(issuer) => {
                let token = web_identity::token(issuer, &subject(task), &self.sealing).await;
                Proof::WebIdentity(token.map_err(|error| Error::Unreachable(error.into_message()))?)
            }
            None => Proof::ExternalId(subject(task)),
        };
        self.client
            .in_region(state.aws_region())
            .assume_role(role, task.id.as_str(), proof)
            .await
    }
}

/// Describes the task roles that have recently failed.
pub(crate) fn problems(state: &ClusterState) -> Vec<String> {
    let failures = document::readable::<RoleFailure>(state)
        .into_iter()
        .filter(|failure| !failure.is_expired(clock::now()));
    let describe =
        |RoleFailure {
             subject,
             role,
             error,
             ..
         }| format!("Tasks of {subject} cannot assume {role}: {error}.");
    failures.take(MAX_REPORTED_FAILURES).map(describe).collect()
}

/// Stores or clears the failure of a task's family, and deletes expired ones.
async fn record(
    store: &Store,
    task: &Task,
    role: &str,
    error: Option<&Error>,
) -> Result<(), ApiError> {
    let (state, subject, now) = (store.newest(), subject(task), clock::now());
    let command = match (error, document::find::<RoleFailure>(&state, &subject)?) {
        (None, None) => return Ok(()),
        (None, Some(_)) => document::removal::<RoleFailure>(&state, &subject),
        (Some(_), Some(last)) if now.since(last.at) < RECORD_INTERVAL => return Ok(()),
        (Some(error), _) => {
            warn!(task = %task.id, role, %error, "cannot assume a task role in AWS");
            let error = error.to_string().trim_end_matches('.').to_owned();
            let failure = RoleFailure {
                subject,
                role: role.to_owned(),
                error,
                at: now,
            };
            document::replacement(&state, &failure.subject, &failure)?
        }
    };
    let expired = document::readable::<RoleFailure>(&state)
        .into_iter()
        .filter(|failure| failure.is_expired(now));
    let removals =
        expired.map(|failure| document::removal::<RoleFailure>(&state, &failure.subject));
    let commands = Vec::from_iter([command].into_iter().chain(removals));
    // A command is rejected if its document has changed since, which is harmless here.
    store.write_each(commands).await.map(drop)
}

/// Names a task for the conditions of trust policies.
fn subject(task: &Task) -> String {
    format!(
        "cluster:{}:family:{}",
        task.cluster, task.task_definition.family
    )
}
