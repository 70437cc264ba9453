//! Places the tasks of StartTask on the container instances that the request names.

use roadstead_core::ClusterState;
use roadstead_core::scheduler::{Demand, Scratch};
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::task::NewTask;
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_proto::ecs::Failure;

use super::{TaskLaunchRequest, failures};

impl TaskLaunchRequest {
    /// Places a task on each requested instance that has room, ignoring strategies, constraints and capacity providers.
    pub(super) fn place_where_chosen(
        &self,
        state: &ClusterState,
        definition: &TaskDefinition,
        demand: &Demand<'_>,
    ) -> (Vec<NewTask>, Vec<Failure>) {
        let mut scratch = Scratch::new(state);
        let (mut tasks, mut refused) = (Vec::new(), Vec::new());
        for instance in &self.instances {
            let known = state.container_instances.get(instance);
            let known =
                known.filter(|instance| instance.cluster == *state.host_cluster(&self.cluster));
            let reason = match known.map(|instance| instance.status) {
                None => "MISSING",
                Some(InstanceStatus::Inactive) => "INACTIVE",
                Some(InstanceStatus::Active | InstanceStatus::Draining) => {
                    let demand = Demand {
                        instance: Some(instance),
                        capacity: Vec::new(),
                        constraints: Vec::new(),
                        ..demand.clone()
                    };
                    match scratch.places(&demand).take() {
                        Ok(on) => tasks.push(self.new_task(state, definition, on)),
                        Err(nowhere) => refused.extend(failures(state, &self.cluster, nowhere)),
                    }
                    continue;
                }
            };
            refused.push(Failure {
                arn: Some(state.arns().container_instance(&self.cluster, instance)),
                reason: Some(reason.to_owned()),
                detail: None,
            });
        }
        (tasks, refused)
    }
}
