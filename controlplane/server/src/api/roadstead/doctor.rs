//! The `ctl doctor` checks. This module collects the facts, and `findings` evaluates them.

mod aws;
mod findings;
mod permissions;
mod unused;

use std::cmp::Reverse;

use roadstead_core::no_effect;
use roadstead_proto::console::hosts_client::HostsClient;
use roadstead_proto::console::{
    ControlPlaneMember, DescribeControlPlaneRequest, DiagnoseRequest, DiagnoseResponse, Finding,
    InspectHostsRequest, RoleReport,
};
use tonic::Status;

use super::metrics::strain;
use super::{control_plane, hosts, problems};
use crate::api::{Api, operations};
use crate::blocking::blocking;
use crate::clock;
use crate::convert::seconds;
use crate::leader::forward;

operations! {
    [grpc(console::hosts_rpc)] {
        Diagnose: diagnose, same_as("roadstead:InspectHosts");
    }
}

async fn diagnose(api: &Api, _request: DiagnoseRequest) -> Result<DiagnoseResponse, Status> {
    let status = control_plane::describe(api, DescribeControlPlaneRequest {}).await?;
    // Only a leader reaches the hosts.
    let has_leader = status.members.iter().any(ControlPlaneMember::leader);
    let roles = if has_leader {
        inspect(api).await?
    } else {
        Vec::new()
    };
    let has_listeners = !roles.is_empty() && !api.read().await?.listeners.is_empty();
    let mut findings = findings::of(&status, &roles, has_listeners, seconds(clock::now()));
    findings.extend(
        problems::current(api)
            .await
            .into_iter()
            .filter_map(findings::from_health),
    );
    let state = api.newest();
    let about_state = blocking(move || {
        let notes = no_effect::notes(&state)
            .into_iter()
            .map(from_note)
            .collect();
        [
            notes,
            permissions::findings(&state),
            aws::findings(&state),
            unused::findings(&state),
        ]
    });
    findings.extend(about_state.await.into_iter().flatten());
    findings.extend(sizes(api).await);
    let conflicts = api.services.config.conflicts(&api.node.newest().identity);
    findings.extend(conflicts.into_iter().map(|found| findings::Finding {
        severity: findings::Severity::Warning,
        check: "settings",
        about: format!("server {}", api.node.id()),
        found,
        advice: "Remove the setting, and restart that server.".to_owned(),
    }));
    findings.sort_by_key(|finding| Reverse(finding.severity));
    let to_proto = |finding: findings::Finding| Finding {
        severity: Some(finding.severity.name().to_owned()),
        check: Some(finding.check.to_owned()),
        about: Some(finding.about),
        found: Some(finding.found),
        advice: Some(finding.advice),
    };
    Ok(DiagnoseResponse {
        checks: findings::CHECKS.map(str::to_owned).into(),
        findings: findings.into_iter().map(to_proto).collect(),
        roles,
    })
}

async fn sizes(api: &Api) -> Vec<findings::Finding> {
    let note = |about, found, advice: &str| findings::Finding {
        severity: findings::Severity::Note,
        check: "sizes",
        about,
        found,
        advice: advice.to_owned(),
    };
    let state = api.newest();
    let services = state.services.keys().cloned().collect();

    match strain::of(api, state, services).await {
        Ok(all) => Vec::from_iter(all.into_iter().map(|strain| {
            note(
                format!("service {}", strain.service),
                format!("its tasks {}", strain.finding),
                strain.advice,
            )
        })),
        Err(error) => vec![note(
            "control plane".to_owned(),
            format!("cannot read the metrics: {error}"),
            "Check the server's disk and journal.",
        )],
    }
}

fn shortened(mut names: Vec<String>) -> Vec<String> {
    const MAX_NAMES: usize = 10;
    if names.len() > MAX_NAMES {
        let more = names.drain(MAX_NAMES..).count();
        names.push(format!("and {more} more"));
    }
    names
}

fn from_note(note: no_effect::Note) -> findings::Finding {
    findings::Finding {
        severity: findings::Severity::Note,
        check: "settings",
        about: note.difference.subject.to_owned(),
        found: format!(
            "stored without effect: {}",
            shortened(note.resources).join(", ")
        ),
        advice: note.difference.explanation(),
    }
}

async fn inspect(api: &Api) -> Result<Vec<RoleReport>, Status> {
    let request = InspectHostsRequest {
        network: Some(true),
        ..InspectHostsRequest::default()
    };
    let Some(leader) = forward::channel(&api.node).await else {
        return Ok(hosts::inspect(api, request).await?.roles);
    };
    let mut leader = HostsClient::new(leader).max_decoding_message_size(forward::MAX_RESPONSE);
    let response = leader.inspect_hosts(forward::passed_on(request)).await?;
    Ok(response.into_inner().roles)
}
