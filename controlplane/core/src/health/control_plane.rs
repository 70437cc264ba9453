//! Health of shared resources: servers, load balancers, certificates, alarms, the task network and the registry.

use super::cause::{Cause, fingerprint};
use super::{Health, HealthObservations, Kind, Row, sentence};
use crate::advice::Step;
use crate::host_scaling::report;
use crate::network::nodes;
use crate::state::alarm::AlarmState;
use crate::state::certificate::Certificate;
use crate::state::document;
use crate::state::document::acme::Order;
use crate::state::document::host_group::HostGroup;
use crate::{ClusterState, Timestamp};

/// Days before expiry at which a certificate is reported, unless its renewal is on schedule.
const EXPIRY_WARNING_DAYS: u64 = 14;

pub(super) fn rows(state: &ClusterState, observed: &HealthObservations) -> Vec<Row> {
    let problems = observed
        .problems
        .iter()
        .filter(|(_, problems)| !problems.is_empty());
    let problems = problems.map(|(part, problems)| {
        let causes = problems
            .iter()
            .map(|text| (Cause::Report(fingerprint(text)), text.clone()));
        Row {
            causes: causes.collect(),
            ..Row::healthy(Kind::ControlPlane, None, part, String::new())
        }
        .unless(Health::Degraded, Some(problems.join(" ")))
    });
    servers(observed)
        .chain(load_balancers(state, observed))
        .chain(observed.alarms.iter().map(|name| alarm(state, name)))
        .chain(problems)
        .chain(observed.lacks_recovery_key.then(missing_recovery_key))
        .chain(
            document::readable(state)
                .iter()
                .filter_map(capacity_provider),
        )
        .collect()
}

fn missing_recovery_key() -> Row {
    let remedy = Step::CreateRecoveryKey;
    let reason = format!(
        "There is none, so losing the servers loses the state, the secrets and the key to every volume snapshot. Run {remedy}."
    );
    Row::healthy(Kind::ControlPlane, None, "recovery key", String::new())
        .with_cause(
            Cause::Report(fingerprint(&reason)),
            Health::Degraded,
            Some(reason),
        )
        .with_remedy(Some(remedy))
}

fn capacity_provider(group: &HostGroup) -> Option<Row> {
    let name = format!("capacity provider {}", group.provider);
    let row = Row::healthy(Kind::ControlPlane, None, &name, report::counts(group));
    Some(row.unless(Health::Degraded, Some(report::problems(group)?)))
}

fn servers(observed: &HealthObservations) -> impl Iterator<Item = Row> {
    let voters = observed.servers.iter().filter(|server| server.votes);
    let (all, present) = (
        voters.clone().count(),
        voters.filter(|voter| voter.trouble.is_none()).count(),
    );
    observed.servers.iter().map(move |server| {
        let (role, health) = match (server.leads, server.votes) {
            (true, _) => ("leader", Health::Healthy),
            (false, true) => ("follower", Health::Healthy),
            (false, false) => ("learner", Health::Changing),
        };
        let is_needed = server.votes && server.trouble.is_none() && present == all / 2 + 1;
        let row = Row {
            health,
            risk: is_needed.then(|| "The control plane has no majority without it.".to_owned()),
            // Without a majority, no server can be deleted.
            remedy: (server.trouble.is_some() && present > all / 2)
                .then_some(Step::DeleteServer(server.id)),
            ..Row::healthy(Kind::Server, None, &server.name(), role.to_owned())
        };
        let disk = server.disk_pressure.then(|| {
            "Its disk is nearly full. A server with a full disk leaves the control plane."
                .to_owned()
        });
        row.with_cause(Cause::Disk, Health::Degraded, disk)
            .with_cause(
                Cause::Disconnected,
                Health::Down,
                server
                    .trouble
                    .as_deref()
                    .map(|why| format!("It cannot be reached: {}", sentence(why))),
            )
    })
}

fn load_balancers(
    state: &ClusterState,
    observed: &HealthObservations,
) -> impl Iterator<Item = Row> {
    let is_needed = state.load_balancer_nodes.len() == 1 && !state.listeners.is_empty();
    state.load_balancer_nodes.values().map(move |node| {
        let address = nodes::client_address(state, node);
        let row = Row {
            name: format!("{:.8}", node.id.as_str()),
            risk: is_needed.then(|| "No other load balancer is accepting requests.".to_owned()),
            ..Row::healthy(
                Kind::LoadBalancer,
                None,
                node.id.as_str(),
                address.map_or_else(String::new, |address| address.to_string()),
            )
        };
        match observed.load_balancers.get(node.id.as_str()) {
            Some(Some(trouble)) => row.with_cause(
                Cause::Report(fingerprint(trouble)),
                Health::Degraded,
                Some(trouble.clone()),
            ),
            Some(None) => row,
            None => row.unless(
                Health::Changing,
                Some("No report has been received for it yet.".to_owned()),
            ),
        }
    })
}

pub(super) fn certificate(state: &ClusterState, certificate: &Certificate, now: Timestamp) -> Row {
    let days = certificate.not_after.since(now).as_secs() / 86_400;
    let row = Row {
        name: certificate
            .domains
            .first()
            .unwrap_or(&certificate.subject)
            .clone(),
        ..Row::healthy(
            Kind::Certificate,
            None,
            &state.arns().certificate(&certificate.id),
            format!("{days} days left"),
        )
    };
    let order = document::find::<Order>(state, certificate.id.as_str())
        .ok()
        .flatten();
    let (health, reason) = if state.listeners_with(&certificate.id).next().is_none() {
        (Health::Idle, "No listener uses it.")
    } else if certificate.not_after <= now {
        (
            Health::Down,
            "It has expired; `ctl certificate` imports or requests a new one.",
        )
    } else if days < EXPIRY_WARNING_DAYS && !order.as_ref().is_some_and(Order::awaits_acme_renewal)
    {
        (
            Health::Degraded,
            "It expires soon; `ctl certificate` imports or requests a new one.",
        )
    } else if order
        .as_ref()
        .is_some_and(|order| order.cluster_authority().is_some())
    {
        (
            Health::Degraded,
            "The cluster's own authority issued it, so browsers do not trust it. Run `ctl certificate register` to get a public certificate.",
        )
    } else {
        return row;
    };
    row.unless(health, Some(reason.to_owned()))
}

fn alarm(state: &ClusterState, name: &str) -> Row {
    let now = state.alarm_state(name);
    let health = match now {
        AlarmState::Ok => Health::Healthy,
        AlarmState::Alarm => Health::Degraded,
        AlarmState::InsufficientData => Health::Idle,
    };
    let status = state.alarms.get(name).filter(|_| now != AlarmState::Ok);
    Row {
        health,
        reason: status.map(|status| status.last.reason.clone()),
        ..Row::healthy(Kind::Alarm, None, name, now.name().to_owned())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::health::Server;

    #[test]
    fn a_server_is_a_risk_when_the_majority_has_none_to_spare() {
        let risks = |(all, lost)| {
            let server = |id| Server {
                id,
                leads: false,
                votes: true,
                trouble: (id < lost).then(String::new),
                ..Server::default()
            };
            let observed = HealthObservations {
                servers: (0..all).map(server).collect(),
                ..HealthObservations::default()
            };
            servers(&observed).filter(|row| row.risk.is_some()).count()
        };
        assert_eq!(
            [(1, 0), (2, 0), (3, 0), (3, 1), (5, 1)].map(risks),
            [1, 2, 0, 2, 0]
        );
    }
}
