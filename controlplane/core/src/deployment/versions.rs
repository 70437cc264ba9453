//! How load balancers divide a service's clients between its old and its new version. See docs/design/0044.

use crate::fitness::passes_checks;
use crate::id::TargetGroupName;
use crate::state::keys::ServiceKey;
use crate::state::service::{ALL_TRAFFIC, RolloutState, Service};
use crate::stopping::DRAIN_CAPABILITY;
use crate::{ClusterState, weights};

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Split<'a> {
    /// The share of clients that get the new version.
    pub new_permille: u32,
    /// If false, only browsers keep to one version.
    pub steers_all_clients: bool,
    pub checks_errors: bool,
    /// The group that has the other version, if they are side by side.
    pub other_group: Option<&'a TargetGroupName>,
}

/// Logs from before format 14 must replay with the same routing versions. No agent in them has the capability.
fn is_split(state: &ClusterState, service: &Service) -> bool {
    service.deployments.len() > 1
        && !service.spec.load_balancers.is_empty()
        && state
            .container_instances
            .values()
            .any(|host| host.attribute(DRAIN_CAPABILITY).is_some())
}

/// Returns whether the progress of a service's deployment changes its own target groups, or those of its site.
pub(crate) fn affects_routes(state: &ClusterState, service: &Service) -> bool {
    let has_site = || {
        service.all_target_groups().first().is_some() || state.fronts_of(service).next().is_some()
    };
    is_split(state, service)
        || state.settings.has_safe_defaults && service.deployments.len() > 1 && has_site()
}

/// Returns the split of every HTTP target group whose service is between two versions.
pub fn splits(state: &ClusterState) -> impl Iterator<Item = (&TargetGroupName, Split<'_>)> {
    let changing = state
        .services
        .find(ServiceKey::Unsettled)
        .filter(|service| is_split(state, service));
    changing.flat_map(move |service| {
        service
            .all_target_groups()
            .into_iter()
            .filter_map(move |group| Some((group, split(state, service, group)?)))
    })
}

/// Returns whether the load balancers send every client that has no open page to the new version.
pub(super) fn steers_all_clients(state: &ClusterState, service: &Service) -> bool {
    let mut groups = service.all_target_groups().into_iter();
    groups.all(|group| split(state, service, group).is_some_and(|split| split.steers_all_clients))
}

fn split<'a>(
    state: &ClusterState,
    service: &'a Service,
    name: &TargetGroupName,
) -> Option<Split<'a>> {
    let group = state
        .target_groups
        .get(name)
        .filter(|group| group.spec.protocol.is_http())?;
    if service.primary().progress.side_by_side {
        let balancer = service
            .spec
            .load_balancers
            .iter()
            .find(|balancer| balancer.target_groups().any(|own| own == name))?;
        return Some(Split {
            new_permille: weights::shares(state, service).production,
            steers_all_clients: false,
            checks_errors: service.fails_on_errors(),
            other_group: balancer.target_groups().find(|other| *other != name),
        });
    }

    // A slow start must be able to hold requests back.
    let has_slow_start = group.spec.slow_start > 0;
    (!has_slow_start && group.spec.elsewhere.registered.is_empty()).then(|| Split {
        new_permille: rolling_share(state, service),
        steers_all_clients: service.spec.has_safe_defaults(),
        checks_errors: service.fails_on_errors(),
        other_group: None,
    })
}

/// Each new task takes as many clients as it will have in the end.
fn rolling_share(state: &ClusterState, service: &Service) -> u32 {
    if service.primary().rollout_state == RolloutState::Failed
        || service.primary().withheld.is_some()
    {
        return 0;
    }
    let (mut new, mut all) = (0, 0);
    for task in state
        .live_tasks_of(&service.id)
        .filter(|task| passes_checks(state, service, task))
    {
        new += u32::from(service.is_primary(task));
        all += 1;
    }
    ALL_TRAFFIC.min(ALL_TRAFFIC * new / service.spec.desired_count.min(all).max(1))
}
