//! Removes expired records: stopped tasks, deleted services and task definitions, unused revisions of releases,
//! deregistered instances, and secrets and volumes past their recovery period.

use std::collections::BTreeSet;
use std::time::Duration;

use roadstead_core::id::{ContainerInstanceId, TaskId};
use roadstead_core::retirement::Retirement;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::keys::{SecretKey, ServiceKey};
use roadstead_core::{ClusterState, Command, Timestamp};
use tokio::time::Instant;

use crate::clock;
use crate::leader::LeaderTerm;

/// Full task scans per retention period. Limited because there may be a million tasks.
const TASK_SCANS_PER_RETENTION: u32 = 60;

/// State kept between passes during one leader term.
#[derive(Debug, Default)]
pub(super) struct Reaper {
    looked_at_tasks: Option<Instant>,
    looked_at_uploads: Option<Instant>,
    retirement: Retirement,
}

impl Reaper {
    pub(super) fn decide(
        &mut self,
        state: &ClusterState,
        leader_term: &LeaderTerm,
        retention: Duration,
    ) -> Vec<Command> {
        let (now, expiry) = (clock::now(), clock::now_for_expiry());
        let (mut tasks, mut unused) = (Vec::new(), Vec::new());
        if is_due(
            &mut self.looked_at_tasks,
            retention / TASK_SCANS_PER_RETENTION,
        ) {
            tasks = long_stopped(state, now, retention);
            unused.extend(self.retirement.decide(state, now));
        }
        if is_due(&mut self.looked_at_uploads, retention) {
            unused.extend(roadstead_core::state::document::project::unused_uploads(
                state, expiry,
            ));
        }

        let silent = |id: &ContainerInstanceId| leader_term.presence.agent_silence(id) > retention;
        let mut commands = forget(state, tasks, now, retention, silent);
        commands.extend(unused);
        commands.extend(destroy_expired(state, expiry));
        commands
    }
}

fn is_due(last: &mut Option<Instant>, interval: Duration) -> bool {
    let is_due = last.is_none_or(|at| at.elapsed() >= interval);
    if is_due {
        *last = Some(Instant::now());
    }
    is_due
}

/// Destroys the secrets, keys and volumes whose recovery period is over.
fn destroy_expired(state: &ClusterState, now: Timestamp) -> Vec<Command> {
    let [first, last] = [Timestamp(i64::MIN), now].map(SecretKey::DeleteAt);
    let deleted = state.secrets.find_between(first, last);
    let mut commands: Vec<_> = deleted
        .map(|secret| Command::DeleteSecret {
            name: secret.name.clone(),
            due: secret.delete_at,
        })
        .collect();
    commands.extend(roadstead_core::state::document::kms::due_deletions(
        state, now,
    ));
    commands.extend(state.purge_expired_volumes(now));
    commands
}

fn long_stopped(state: &ClusterState, now: Timestamp, retention: Duration) -> Vec<TaskId> {
    let is_over = |at: Timestamp| now.since(at) > retention;
    let holders = roadstead_core::scheduler::room_holders(state);
    state
        .tasks
        .values()
        .filter(|task| task.stopped() && task.times.stopped.is_some_and(is_over))
        .filter(|task| !holders.contains(&task.id))
        .map(|task| task.id.clone())
        .collect()
}

fn forget(
    state: &ClusterState,
    tasks: Vec<TaskId>,
    now: Timestamp,
    retention: Duration,
    silent: impl Fn(&ContainerInstanceId) -> bool,
) -> Vec<Command> {
    let is_over = |at: Timestamp| now.since(at) > retention;
    let services: Vec<_> = state
        .services
        .find(ServiceKey::Inactive)
        .filter(|service| is_over(service.primary().updated_at))
        .map(|service| service.id.clone())
        .collect();
    // Keep a deregistered instance while its agent still connects. Otherwise the agent would register as a new
    // instance.
    let container_instances: Vec<_> = state
        .container_instances
        .values()
        .filter(|instance| instance.status == InstanceStatus::Inactive)
        .filter(|instance| is_over(instance.connection_changed_at))
        .filter(|instance| silent(&instance.id))
        .map(|instance| instance.id.clone())
        .collect();
    let task_definitions = state.unused_task_definitions();
    // Their log groups outlive them.
    let runs = tasks.iter().map(|id| &state.tasks[id]);
    let runs = runs.map(|task| (&task.task_definition, task.created_at));
    let groups: BTreeSet<_> = task_definitions
        .iter()
        .map(|id| (id, state.task_definitions[id].registered_at))
        .chain(runs)
        .flat_map(|(id, at)| state.log_groups_created_by(id, at))
        .collect();
    let creation = |name| state.log_group_creation(name, now);
    let mut commands = Vec::from_iter(groups.into_iter().filter_map(creation));
    if !tasks.is_empty()
        || !services.is_empty()
        || !container_instances.is_empty()
        || !task_definitions.is_empty()
    {
        commands.push(Command::Forget {
            tasks,
            services,
            container_instances,
            task_definitions,
        });
    }
    commands
}

#[cfg(test)]
mod tests {
    use roadstead_core::id::ClusterName;
    use roadstead_core::resources::Resources;
    use roadstead_core::state::container_instance::InstanceRegistration;

    use super::*;

    const RETENTION: Duration = Duration::from_secs(60);
    const BEGIN: Timestamp = Timestamp(1_000_000);

    /// A state with one instance, deregistered at `BEGIN`.
    fn state() -> ClusterState {
        let cluster = ClusterName::new("default");
        let id = ContainerInstanceId::new("one");
        let instance = InstanceRegistration {
            id: id.clone(),
            cluster: cluster.clone(),
            host_name: "host".into(),
            network_namespace: String::new(),
            address: "10.0.0.1".into(),
            agent_version: "1".into(),
            registered: Resources::default(),
            attributes: std::collections::BTreeMap::new(),
        };
        let mut state = ClusterState::default();
        for command in [
            Command::CreateCluster { cluster },
            Command::RegisterContainerInstance {
                instance,
                at: BEGIN,
            },
            Command::DeregisterContainerInstance {
                id,
                force: false,
                at: BEGIN,
            },
        ] {
            state.apply(command).unwrap();
        }
        state
    }

    #[test]
    fn a_deregistered_instance_is_forgotten_when_its_agent_has_gone_silent() {
        let mut state = state();
        let late = BEGIN.after(RETENTION + Duration::from_secs(1));
        assert_eq!(forget(&state, vec![], BEGIN, RETENTION, |_| true), []);
        assert_eq!(forget(&state, vec![], late, RETENTION, |_| false), []);
        let commands = forget(&state, vec![], late, RETENTION, |_| true);
        for command in commands {
            state.apply(command).unwrap();
        }
        assert!(state.container_instances.is_empty());
        assert_eq!(forget(&state, vec![], late, RETENTION, |_| true), []);
    }
}
