//! Gives `web` two target groups, and simulates user actions and load balancer reports during its deployments.

use roadstead_core::deployment::PassInputs;
use roadstead_core::id::{DeploymentId, TargetGroupName, TaskId};
use roadstead_core::state::service::comparison::{Comparison, Summary, Verdict};
use roadstead_core::state::service::{
    AdvancedConfiguration, Counts, Deployment, DeploymentChange, Failure, RolloutConfiguration,
    ServiceUpdate, TrafficAnalysis,
};
use roadstead_core::verdict::{BalancerReports, monitor};
use roadstead_core::weights::Weights;
use roadstead_core::{Command, Rejection};

use super::{Ids, World, group, service_id};

struct Seen<'a>(Ids<'a>, Verdict);

impl PassInputs for Seen<'_> {
    fn task_id(&mut self) -> TaskId {
        self.0.task_id()
    }

    fn deployment_id(&mut self) -> DeploymentId {
        self.0.deployment_id()
    }

    fn counts(&self, deployment: DeploymentId) -> Counts {
        self.0.counts(deployment)
    }
}

impl BalancerReports for Seen<'_> {
    fn compare(&self, _: &Deployment, _: TrafficAnalysis) -> Option<Comparison> {
        let [new, old] = [9, 0].map(|errors| Summary {
            requests: 100,
            errors,
            p95_microseconds: 1000,
        });
        Some(Comparison {
            new,
            old,
            verdict: self.1,
        })
    }

    fn is_routed(&self, _: u64) -> bool {
        false
    }
}

impl World {
    /// Returns a world in which `web` has two serving tasks and uses `rollout` for later deployments.
    pub(crate) fn deploying_by(rollout: RolloutConfiguration) -> Self {
        let mut world = Self::new(100, 200);
        let name = TargetGroupName::new("web-green");
        let spec = world.state.target_groups[&group()].spec.clone();
        world.must(&Command::CreateTargetGroup {
            name: name.clone(),
            spec,
        });
        let mut balancers = world.service(0).spec.load_balancers.clone();
        balancers[0].advanced = Some(AdvancedConfiguration {
            alternate_target_group: name,
            production_rule: None,
            test_rule: None,
            role_arn: None,
        });
        world.update(
            0,
            ServiceUpdate {
                load_balancers: Some(balancers),
                ..ServiceUpdate::default()
            },
        );
        world.settle();
        world.update(
            0,
            ServiceUpdate {
                rollout,
                ..ServiceUpdate::default()
            },
        );
        world
    }

    /// Returns the weights of `web` and `web-green` that load balancers get.
    pub(crate) fn weights(&self) -> Vec<u32> {
        let listener = self
            .state
            .listeners
            .values()
            .next()
            .expect("the world has one");
        let listener = Weights::from_state(&self.state).in_force(listener);
        listener
            .default
            .forwards()
            .iter()
            .map(|group| group.weight)
            .collect()
    }

    pub(crate) fn change_deployment(&mut self, change: DeploymentChange) -> Result<(), Rejection> {
        let web = self.state.services.get(&service_id(0));
        let deployment = web.map_or(DeploymentId(0), |web| web.primary().id);
        self.apply(&Command::ChangeDeployment {
            service: service_id(0),
            deployment,
            change,
            at: self.now,
        })
    }

    pub(crate) fn stop_deployment(&mut self, rolls_back: bool) -> Result<(), Rejection> {
        let rollback = rolls_back.then(|| self.deployment());
        self.change_deployment(DeploymentChange::Fail {
            failure: Failure::Stopped,
            rollback,
        })
    }

    /// Runs the deployment monitor for `web` with this load balancer verdict.
    pub(crate) fn monitor(&mut self, verdict: Verdict) {
        let mut seen = Seen(Ids(&mut self.next_id), verdict);
        for command in monitor(
            &self.state,
            &self.state.services[&service_id(0)],
            self.now,
            &mut seen,
        ) {
            self.must(&command);
        }
    }

    /// Counts the deployments of `web` that can be listed.
    pub(crate) fn listed_deployments(&self) -> usize {
        self.service(0).all_deployments(self.now).count()
    }
}
