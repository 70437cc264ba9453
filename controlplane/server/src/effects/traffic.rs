//! Keeps a service from taking the traffic of another.
//!
//! A service receives traffic through target groups, a Cloud Map service, and aliases in Service Connect or a named network.
//! Joining one that is in use needs permission to update the services that use it, or to register targets there directly.

use roadstead_core::id::{ClusterName, ServiceId, TargetGroupName, TaskDefinitionId};
use roadstead_core::policy::Context;
use roadstead_core::state::document;
use roadstead_core::state::document::code_deploy::DeploymentGroup;
use roadstead_core::state::document::user::OperatorRole::Operator;
use roadstead_core::state::service::{
    ServiceConnect, ServiceLoadBalancer, ServiceRegistry, ServiceSpec, ServiceStatus, ServiceUpdate,
};
use roadstead_core::{ClusterState, arn};

use super::to_update;
use crate::access::grant::MinimumRole::Owner;
use crate::access::permission::{Actor, Denial, Permission};

#[derive(Debug, Clone, PartialEq, Eq)]
enum Route {
    TargetGroup(TargetGroupName),
    /// A Cloud Map service, by its ID.
    Registry(String),
    /// A name or virtual address by which the tasks of a scope reach the service. `None` if the service only looks up names there.
    Name {
        scope: Scope,
        name: Option<String>,
    },
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Scope {
    ServiceConnect(String),
    Network(ClusterName, String),
}

impl Scope {
    fn routes(self, names: impl Iterator<Item = String>) -> impl Iterator<Item = Route> {
        names.map(Some).chain([None]).map(move |name| Route::Name {
            scope: self.clone(),
            name,
        })
    }
}

#[derive(Debug)]
pub(super) struct Routes(Vec<Route>);

impl Routes {
    pub(super) fn from_spec(
        state: &ClusterState,
        cluster: &ClusterName,
        spec: &ServiceSpec,
    ) -> Self {
        let settings = &spec.settings;
        Self::new(
            &spec.load_balancers,
            &settings.registries,
            settings.service_connect.as_ref(),
        )
        .with_networks(state, cluster, Some(&spec.task_definition))
    }

    pub(super) fn from_update(
        state: &ClusterState,
        cluster: &ClusterName,
        update: &ServiceUpdate,
    ) -> Self {
        Self::new(
            update.load_balancers.as_deref().unwrap_or_default(),
            update.settings.registries.as_deref().unwrap_or_default(),
            update.settings.service_connect.as_ref(),
        )
        .with_networks(state, cluster, update.task_definition.as_ref())
    }

    fn with_networks(
        mut self,
        state: &ClusterState,
        cluster: &ClusterName,
        revision: Option<&TaskDefinitionId>,
    ) -> Self {
        let definition = revision.and_then(|revision| state.task_definitions.get(revision));
        for network in definition
            .iter()
            .flat_map(|definition| definition.content.networks())
        {
            let addresses = network.virtual_address.iter().map(ToString::to_string);
            let names = network
                .aliases
                .iter()
                .map(|alias| alias.to_ascii_lowercase());
            let scope = Scope::Network(cluster.clone(), network.name.clone());
            self.0.extend(scope.routes(names.chain(addresses)));
        }
        self
    }

    pub(super) fn from_group(group: &DeploymentGroup) -> Self {
        Self(
            group
                .target_groups()
                .into_iter()
                .map(Route::TargetGroup)
                .collect(),
        )
    }

    fn new(
        balancers: &[ServiceLoadBalancer],
        registries: &[ServiceRegistry],
        connect: Option<&ServiceConnect>,
    ) -> Self {
        let groups = balancers
            .iter()
            .flat_map(ServiceLoadBalancer::target_groups);
        let mut routes = Vec::from_iter(groups.cloned().map(Route::TargetGroup));
        let ids = registries
            .iter()
            .map(|registry| arn::short_name(&registry.arn));
        routes.extend(ids.map(|id| Route::Registry(id.to_owned())));
        if let Some(ServiceConnect {
            namespace: Some(namespace),
            aliases,
            ..
        }) = connect
        {
            let names = aliases
                .iter()
                .map(|alias| alias.dns_name.trim_end_matches('.').to_ascii_lowercase());
            routes.extend(Scope::ServiceConnect(namespace.clone()).routes(names));
        }
        Self(routes)
    }
}

/// Checks the routes that a service does not have yet.
pub(super) fn check(
    state: &ClusterState,
    actor: Actor<'_>,
    id: &ServiceId,
    routes: &Routes,
) -> Result<(), Denial> {
    let service = state
        .services
        .get(id)
        .filter(|service| service.status == ServiceStatus::Active);
    let own = service.map_or_else(Vec::new, |service| {
        Routes::from_spec(state, &id.cluster, &service.spec).0
    });
    let mut new = routes
        .0
        .iter()
        .filter(|route| !own.contains(route) && !matches!(route, Route::Name { name: None, .. }))
        .peekable();
    if new.peek().is_none() {
        return Ok(());
    }
    let groups = document::readable::<DeploymentGroup>(state);
    // A deleted service counts for as long as it is stored, because it may be about to be created again.
    let of_services = state.services.values().map(|other| {
        (
            &other.id,
            Routes::from_spec(state, &other.id.cluster, &other.spec),
        )
    });
    let of_groups = groups
        .iter()
        .map(|group| (&group.service, Routes::from_group(group)));
    let claims = Vec::from_iter(of_services.chain(of_groups));
    for route in new {
        let users = claims
            .iter()
            .filter(|(_, routes)| routes.0.iter().any(|other| route.competes_with(other)));
        let (own, others): (Vec<&ServiceId>, _) =
            users.map(|(user, _)| *user).partition(|user| *user == id);
        let allows = |needs: &[Permission]| actor.check(state, needs, Context::new());
        let direct = [route.to_register(state)];
        if !others.is_empty() {
            let reason = format!("that service uses {route}");
            let updates = others
                .iter()
                .map(|other| to_update(state, other).because(&reason));
            allows(&direct).or_else(|_| allows(&Vec::from_iter(updates)))?;
        } else if own.is_empty() && route.is_reserved(state) {
            allows(&direct)?;
        }
    }
    Ok(())
}

impl Route {
    /// A name overrides any other DNS record for the tasks of its scope, so it concerns every service there.
    fn competes_with(&self, other: &Self) -> bool {
        match (self, other) {
            (Self::Name { scope, .. }, Self::Name { scope: other, .. }) => scope == other,
            _ => self == other,
        }
    }

    fn to_register(&self, state: &ClusterState) -> Permission {
        let (action, resource) = match self {
            Self::TargetGroup(name) => (
                "elasticloadbalancing:RegisterTargets",
                state.arns().target_group(name),
            ),
            Self::Registry(id) => (
                "servicediscovery:RegisterInstance",
                state
                    .arns()
                    .of("servicediscovery", &format!("service/{id}")),
            ),
            Self::Name { .. } => ("servicediscovery:RegisterInstance", "*".to_owned()),
        };
        Permission::new(action, resource, Owner(Operator))
            .because(&format!("it is needed to add a service to {self}"))
    }

    /// Returns whether a route that no service uses needs a permission all the same.
    fn is_reserved(&self, state: &ClusterState) -> bool {
        match self {
            Self::TargetGroup(name) => state.target_groups.values().any(|group| {
                group.name == *name || group.spec.elsewhere.failover.as_ref() == Some(name)
            }),
            Self::Registry(_) => true,
            Self::Name { .. } => false,
        }
    }
}

impl std::fmt::Display for Route {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Self::TargetGroup(name) => write!(formatter, "target group {name}"),
            Self::Registry(id) => write!(formatter, "Cloud Map service {id}"),
            Self::Name {
                scope: Scope::ServiceConnect(namespace),
                ..
            } => write!(formatter, "namespace {namespace}"),
            Self::Name {
                scope: Scope::Network(_, network),
                ..
            } => write!(formatter, "network {network}"),
        }
    }
}
