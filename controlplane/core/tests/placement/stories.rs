//! Actions and queries shared by the placement scenarios.

use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::{ContainerInstanceId, TaskId};
use roadstead_core::plan::{Change, Move, Plan};
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::service::ServiceUpdate;
use roadstead_core::state::task::DesiredStatus;

use crate::fleet::{Fleet, service};

impl Fleet {
    /// Registers a host again, as its agent does after a restart.
    pub(crate) fn rejoin(&mut self, host: &str, change: impl FnOnce(&mut InstanceRegistration)) {
        let known = &self.state.container_instances[&ContainerInstanceId::new(host)];
        // An instance has all fields of its registration.
        let stored = serde_json::to_value(known).expect("it can be stored");
        let mut instance = serde_json::from_value(stored).expect("it is a registration");
        change(&mut instance);
        self.apply(Command::RegisterContainerInstance {
            instance,
            at: self.now,
        });
    }

    pub(crate) fn settle(&mut self) -> Plan {
        self.play(Change::default())
    }

    /// Advances the clock and runs one pass, without any agent reports.
    pub(crate) fn pass_after(&mut self, seconds: u64) {
        self.now = self.now.after(Duration::from_secs(seconds));
        for command in self.decide() {
            self.apply(command);
        }
    }

    pub(crate) fn update(&mut self, name: &str, change: impl FnOnce(&mut ServiceUpdate)) -> Plan {
        let mut update = ServiceUpdate::default();
        change(&mut update);
        self.play(Change {
            update: Some((service(name), update)),
            ..Change::default()
        })
    }

    pub(crate) fn drain(&mut self, host: &str) -> Plan {
        self.play(Change {
            drained: vec![ContainerInstanceId::new(host)],
            ..Change::default()
        })
    }

    pub(crate) fn lose(&mut self, host: &str) -> Plan {
        self.play(Change {
            lost: vec![ContainerInstanceId::new(host)],
            ..Change::default()
        })
    }

    /// Returns the hosts of a service's tasks whose desired status is RUNNING.
    pub(crate) fn hosts(&self, name: &str) -> String {
        let id = service(name);
        let wanted = self
            .state
            .live_tasks_of(&id)
            .filter(|task| task.desired_status == DesiredStatus::Running);
        let mut hosts: Vec<_> = wanted
            .map(|task| task.container_instance.as_str())
            .collect();
        hosts.sort_unstable();
        hosts.join(" ")
    }

    pub(crate) fn task_on(&self, name: &str, host: &str) -> TaskId {
        let id = service(name);
        let found = self
            .state
            .live_tasks_of(&id)
            .find(|task| task.container_instance.as_str() == host);
        found.expect("it has a task there").id.clone()
    }

    pub(crate) fn problem(&self, name: &str) -> &str {
        self.state.services[&service(name)]
            .problem
            .as_deref()
            .unwrap_or_default()
    }
}

/// Returns the steps of a plan, with `+web@a1` for a start and `-web@a1` for a stop.
pub(crate) fn steps(plan: &Plan) -> Vec<String> {
    let written = |task_move: &Move| {
        let task = &plan.state.tasks[&task_move.task];
        let sign = if task_move.to == DesiredStatus::Running {
            '+'
        } else {
            '-'
        };
        format!(
            "{sign}{}@{}",
            task.task_definition.family, task.container_instance
        )
    };
    let steps = plan
        .moves
        .chunk_by(|previous, next| previous.step == next.step);
    steps
        .map(|moves| moves.iter().map(written).collect::<Vec<_>>().join(" "))
        .collect()
}
