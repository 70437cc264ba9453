//! The parts of a revision that are not in its task definition: how its tasks get requests, and the terms of its deployment.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::{
    Deployment, DeploymentChange, Service, ServiceLoadBalancer, ServiceSpec, ServiceStatus,
};
use crate::id::{DeploymentId, ServiceName, TargetGroupName};
use crate::state::document::{project, stack};
use crate::state::keys::{ServiceKey, SitePart};
use crate::state::target_group::{TargetGroupSpec, TargetHealthCheck};
use crate::state::task::Task;
use crate::{ClusterState, Command, Timestamp};

/// How the tasks of one deployment are routed and checked. The primary deployment follows the service and its target groups instead.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Routing {
    pub load_balancers: Vec<ServiceLoadBalancer>,
    /// Empty without safe defaults: ECS applies a group's check to all its targets.
    pub checks: BTreeMap<TargetGroupName, GroupCheck>,
}

/// A target group's health check.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupCheck {
    pub check: TargetHealthCheck,
    pub port: Option<u16>,
}

impl GroupCheck {
    #[must_use]
    pub fn from_group(group: &TargetGroupSpec) -> Self {
        Self {
            check: group.health_check.clone(),
            port: group.declared.separate_health_check_port(),
        }
    }

    /// Returns whether a task that passes one check passes the other. Intervals and thresholds only change how soon that shows.
    #[must_use]
    pub fn is_equivalent(&self, other: &Self) -> bool {
        let (own, theirs) = (&self.check, &other.check);
        self.port == other.port
            && own.protocol == theirs.protocol
            && own.path == theirs.path
            && own.success_codes == theirs.success_codes
    }
}

/// What the request that started a deployment has said about it.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Terms {
    pub progress_timeout: Option<Duration>,
    /// The user has overruled the verdict: only tasks that never become ready fail the deployment.
    pub ignores_errors: bool,
    /// The services that declare a dependency on this one, directly or not.
    pub dependents: BTreeSet<ServiceName>,
    /// Pairs of target groups between which a route moves. Until the release ends, a task in one group serves the other too.
    pub moved_routes: Vec<[TargetGroupName; 2]>,
}

impl Terms {
    pub(crate) fn is_default(&self) -> bool {
        *self == Self::default()
    }
}

/// Why a deployment's tasks get no requests while the old ones can take them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Withheld {
    /// Another service of the same change is not ready yet. This concerns only load balancers, because that service may need this one.
    Dependencies,
    /// The site has errors, and may have them without the new tasks too.
    Control,
}

impl Service {
    pub(crate) fn deployment_of(&self, task: &Task) -> Option<&Deployment> {
        self.deployment(task.deployment()?)
    }

    pub(crate) fn deployment(&self, id: DeploymentId) -> Option<&Deployment> {
        self.deployments.iter().find(|other| other.id == id)
    }

    /// Returns the command that makes a change to one of the service's deployments.
    pub(crate) fn change_deployment(
        &self,
        deployment: DeploymentId,
        change: DeploymentChange,
        at: Timestamp,
    ) -> Command {
        Command::ChangeDeployment {
            service: self.id.clone(),
            deployment,
            change,
            at,
        }
    }

    /// Returns the target groups and ports of a task's own revision.
    #[must_use]
    pub fn balancers_of(&self, task: &Task) -> &[ServiceLoadBalancer] {
        let routing = self
            .deployment_of(task)
            .and_then(|own| own.routing.as_ref());
        routing.map_or(&self.spec.load_balancers, |routing| &routing.load_balancers)
    }

    /// Returns the target groups in which a task is a target, each with the entry of its revision that has the port.
    pub fn routes_to<'a>(
        &'a self,
        task: &Task,
    ) -> impl Iterator<Item = (&'a TargetGroupName, &'a ServiceLoadBalancer)> + use<'a> {
        let (balancers, is_alternate) = (self.balancers_of(task), task.is_alternate());
        let own = balancers
            .iter()
            .map(move |balancer| (balancer.group(is_alternate), balancer));

        let directions = self
            .moved_routes()
            .iter()
            .flat_map(|[one, other]| [(one, other), (other, one)]);
        own.chain(directions.filter_map(move |(from, to)| {
            let find = |group: &TargetGroupName| {
                balancers
                    .iter()
                    .find(|balancer| balancer.target_group == *group)
            };
            Some((to, find(from).filter(|_| find(to).is_none())?))
        }))
    }

    /// A rollback can complete before its release has moved the route back.
    fn moved_routes(&self) -> &[[TargetGroupName; 2]] {
        match self.deployments.front() {
            Some(primary) if self.deployments.len() > 1 || primary.rolls_back => {
                &primary.terms.moved_routes
            }
            Some(_) | None => &[],
        }
    }

    pub fn target_groups_of<'a>(
        &'a self,
        task: &Task,
    ) -> impl Iterator<Item = &'a TargetGroupName> + use<'a> {
        self.routes_to(task).map(|(group, _)| group)
    }

    /// Returns the target groups of all its deployments.
    #[must_use]
    pub fn all_target_groups(&self) -> BTreeSet<&TargetGroupName> {
        let routings = self
            .deployments
            .iter()
            .flat_map(|deployment| &deployment.routing);
        let older = routings
            .flat_map(|routing| &routing.load_balancers)
            .flat_map(ServiceLoadBalancer::target_groups);
        self.spec
            .target_groups()
            .chain(older)
            .chain(self.moved_routes().iter().flatten())
            .collect()
    }

    /// Returns the routing with which a revision has last completed a deployment.
    #[must_use]
    pub fn last_routing_of(&self, revision: &crate::id::TaskDefinitionId) -> Option<&Routing> {
        let mut past = self.history.iter().map(|past| &past.deployment);
        past.find(|deployment| {
            deployment.task_definition == *revision
                && deployment.rollout_state == super::RolloutState::Completed
                && deployment.id != self.primary().id
        })?
        .routing
        .as_deref()
    }

    /// Returns the tag of its project or stack.
    pub(crate) fn site(&self) -> Option<&(String, String)> {
        let find = |name| self.spec.settings.tags.iter().find(|(key, _)| key == name);
        find(project::TAG).or_else(|| find(stack::TAG))
    }
}

impl ClusterState {
    /// Returns the routing that tasks get from `spec` now.
    pub(crate) fn routing_of(&self, spec: &ServiceSpec) -> Routing {
        let groups = spec.target_groups().filter(|_| spec.has_safe_defaults());
        let checks = groups.filter_map(|name| {
            Some((
                name.clone(),
                GroupCheck::from_group(&self.target_groups.get(name)?.spec),
            ))
        });
        Routing {
            load_balancers: spec.load_balancers.clone(),
            checks: checks.collect(),
        }
    }

    /// Returns the settings that give target groups their earlier health checks back. A group that another service uses keeps its check.
    #[must_use]
    pub fn groups_with_checks_of(
        &self,
        routing: &Routing,
    ) -> Vec<(TargetGroupName, TargetGroupSpec)> {
        let unshared = routing
            .checks
            .iter()
            .filter(|(name, _)| self.services_of_group(name).nth(1).is_none());
        Vec::from_iter(unshared.filter_map(|(name, earlier)| {
            let mut spec = self.target_groups.get(name)?.spec.clone();
            let has_changed = !earlier.is_equivalent(&GroupCheck::from_group(&spec));
            spec.health_check = earlier.check.clone();
            spec.declared.health_check_port = earlier.port;
            has_changed.then(|| (name.clone(), spec))
        }))
    }

    /// Returns the other services of the same project or stack that have this part in it.
    pub(crate) fn siblings<'a>(
        &'a self,
        service: &'a Service,
        part: SitePart,
    ) -> impl Iterator<Item = &'a Service> {
        let key = service
            .site()
            .map(|site| ServiceKey::Site(site.clone(), part));
        let all = key.into_iter().flat_map(|key| self.services.find(key));
        all.map(AsRef::as_ref).filter(|other: &&Service| {
            other.id.cluster == service.id.cluster
                && other.id != service.id
                && other.status == ServiceStatus::Active
        })
    }

    /// Returns the siblings that have routes.
    pub(crate) fn fronts_of<'a>(
        &'a self,
        service: &'a Service,
    ) -> impl Iterator<Item = &'a Service> {
        self.siblings(service, SitePart::Front)
    }

    #[must_use]
    pub fn serves_http(&self, service: &Service) -> bool {
        service
            .spec
            .target_groups()
            .any(|group| self.is_http_group(group))
    }

    #[must_use]
    pub fn is_http_group(&self, name: &TargetGroupName) -> bool {
        self.target_groups
            .get(name)
            .is_some_and(|group| group.spec.protocol.is_http())
    }
}
