//! Runs a fleet second by second.

use roadstead_core::Command;
use roadstead_core::deployment::PassInputs as _;
use roadstead_core::id::TaskId;
use roadstead_core::state::service::ServiceUpdate;
use roadstead_core::state::task::{DesiredStatus, HealthStatus, LastStatus, StopCode, Task};
use serde_json::{from_value, json};

use crate::fleet::{Fleet, service};

impl Fleet {
    /// Lets time pass, and makes a pass every second.
    pub(crate) fn run_for(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.now = self.now.after(std::time::Duration::from_secs(1));
            for command in self.decide() {
                self.apply(command);
            }
        }
    }

    /// Runs like [`Fleet::run_for`], while agents start and stop tasks at once and every check passes.
    pub(crate) fn run_healthy_for(&mut self, seconds: u32) {
        for _ in 0..seconds {
            self.run_for(1);
            let hosts = &self.state.container_instances;
            let tasks = self.state.tasks.values();
            let reached = tasks.filter(|task| {
                !task.stopped()
                    && !task.is_provisioning()
                    && hosts[&task.container_instance].agent_connected
            });
            for (task, desired) in
                Vec::from_iter(reached.map(|task| (task.id.clone(), task.desired_status)))
            {
                let status = match desired {
                    DesiredStatus::Running => LastStatus::Running,
                    DesiredStatus::Stopped => LastStatus::Stopped,
                };
                self.report(&task, status, HealthStatus::Healthy);
            }
        }
    }

    pub(crate) fn report_exit(&mut self, task: &TaskId, code: i32, reason: &str) {
        let container = json!({"name": "app", "last_status": "Stopped", "exit_code": code, "health": "Unknown", "port_bindings": []});
        self.report_with(task, LastStatus::Stopped, |change| {
            change.containers = vec![from_value(container).expect("the fixture is valid")];
            change.stop_code = Some(StopCode::EssentialContainerExited);
            change.stopped_reason = Some(reason.to_owned());
        });
    }

    /// Returns the tasks of a service that are meant to run.
    pub(crate) fn wanted(&self, name: &str) -> Vec<Task> {
        let id = service(name);
        let tasks = self.state.live_tasks_of(&id);
        let wanted = tasks.filter(|task| task.desired_status == DesiredStatus::Running);
        wanted.map(|task| Task::clone(task)).collect()
    }

    pub(crate) fn begin_update(&mut self, name: &str, update: ServiceUpdate) {
        let deployment = self.ids.deployment_id();
        self.apply(Command::UpdateService {
            id: service(name),
            update,
            deployment,
            at: self.now,
        });
    }
}
