//! `ctl doctor`

mod findings;

use std::time::{SystemTime, UNIX_EPOCH};

use roadstead_client::proto::console::{
    ControlPlaneMember, DescribeControlPlaneRequest, InspectHostsRequest,
};
use roadstead_client::proto::elb::DescribeLoadBalancersRequest;
use serde_json::json;

use super::{hosts, name};
use crate::connection::Connection;
use crate::error::Error;
use crate::output::grid::grid;
use findings::{Finding, Severity};

pub(super) async fn run(connection: &Connection) -> Result<(), Error> {
    let status = connection
        .console(async |mut console| {
            console
                .describe_control_plane(DescribeControlPlaneRequest {})
                .await
        })
        .await?;
    // Only a leader reaches the hosts.
    let roles = if status.members.iter().any(ControlPlaneMember::leader) {
        hosts::inspect(
            connection,
            InspectHostsRequest {
                network: Some(true),
                ..Default::default()
            },
        )
        .await?
    } else {
        Vec::new()
    };
    let has_listeners = !roles.is_empty() && has_listeners(connection).await?;
    let now = SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap_or_default();
    let findings = findings::of(&status, &roles, has_listeners, now.as_secs_f64());
    connection.show(&json!({"findings": findings, "roles": roles}), |_| {
        page(&findings, roles.len())
    })?;
    if findings
        .iter()
        .any(|finding| finding.severity == Severity::Problem)
    {
        return Err(Error::Ended {
            code: 1,
            failure: None,
        });
    }
    Ok(())
}

async fn has_listeners(connection: &Connection) -> Result<bool, Error> {
    let request = DescribeLoadBalancersRequest::default;
    let described = connection.elb(async |mut elb| elb.describe_load_balancers(request()).await);
    for one in described.await?.load_balancers {
        let described = name::listeners(connection, one.load_balancer_arn().to_owned()).await?;
        if !described.listeners.is_empty() {
            return Ok(true);
        }
    }
    Ok(false)
}

fn page(findings: &[Finding], roles: usize) -> String {
    let checks = findings::CHECKS.map(|check| {
        let worst = findings
            .iter()
            .filter(|finding| finding.check == check)
            .map(|finding| finding.severity)
            .max();
        let clean = if roles == 0 { "not checked" } else { "ok" };
        [
            check.to_owned(),
            worst.map_or(clean, Severity::name).to_owned(),
        ]
    });
    let told = findings.iter().map(|one| {
        format!(
            "\n\n{}: {}: {}\n  {}",
            one.severity.name(),
            one.about,
            one.found,
            one.advice
        )
    });
    format!(
        "{}\n\nRoles looked at: {roles}{}",
        grid(["CHECK", "RESULT"], checks),
        String::from_iter(told)
    )
}
