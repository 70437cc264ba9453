//! Has the control plane try a whole plan on a copy of its state, so that the real run does not stop halfway.

use roadstead_client::proto::console::{CheckChangesRequest, PlannedCall, projects_rpc};
use serde_json::{Value, json};

use super::plan::{Action, Change};
use crate::command::service::safety;
use crate::connection::Connection;
use crate::error::Error;

pub(super) async fn check(
    connection: &Connection,
    plan: &super::Plan,
    is_dry_run: bool,
) -> Result<(), Error> {
    let mut request = CheckChangesRequest::default();
    request
        .calls
        .extend(plan.record.iter().map(|project| PlannedCall {
            label: Some(format!("project {}", project.name())),
            action: Some("roadstead:PutProject".to_owned()),
            input: Some(json!({"cluster": connection.cluster, "project": project}).to_string()),
        }));
    for change in &plan.changes {
        request.calls.extend(
            calls(change, connection.cluster.as_deref())
                .into_iter()
                .map(|(action, input)| PlannedCall {
                    label: Some(format!("{} {}", change.kind, change.name)),
                    action: Some(action.to_owned()),
                    input: Some(input.to_string()),
                }),
        );
    }
    if request.calls.is_empty() {
        return Ok(());
    }
    let Err(error) = connection.call(projects_rpc::CheckChanges, &request).await else {
        return Ok(());
    };
    let is_about_a_change = request
        .calls
        .iter()
        .any(|call| error.to_string().starts_with(call.label()));
    // Viewers can see a plan that they may not apply.
    if super::record::is_unavailable(&error) && (is_dry_run || !is_about_a_change) {
        eprintln!("warning: the control plane has not checked all changes: {error}");
        return Ok(());
    }
    eprintln!("nothing was changed");
    Err(error)
}

fn calls(change: &Change, cluster: Option<&str>) -> Vec<(&'static str, Value)> {
    let name = &change.name;
    let with = |mut input: Value, field: &str, value: Value| {
        input[field] = value;
        input
    };
    let in_cluster = |input| with(input, "cluster", cluster.unwrap_or("default").into());
    vec![match &change.action {
        Action::Keep | Action::Impossible(_) => return Vec::new(),
        Action::CreateCluster => ("ecs:CreateCluster", json!({"clusterName": name})),
        Action::Register(request) => ("ecs:RegisterTaskDefinition", json!(request)),
        Action::CreateTargetGroup(request) => {
            ("elasticloadbalancing:CreateTargetGroup", json!(request))
        }
        Action::ModifyTargetGroup(request) => {
            ("elasticloadbalancing:ModifyTargetGroup", json!(request))
        }
        Action::SwitchProtocol(switch, modify) => {
            return vec![
                ("roadstead:SwitchProtocol", json!(switch)),
                ("elasticloadbalancing:ModifyTargetGroup", json!(modify)),
            ];
        }
        Action::CreateLoadBalancer(request) => (
            "elasticloadbalancing:CreateLoadBalancer",
            with(json!(request), "Name", json!(name)),
        ),
        Action::CreateListener(request) => ("elasticloadbalancing:CreateListener", json!(request)),
        Action::ModifyListener(request) => ("elasticloadbalancing:ModifyListener", json!(request)),
        Action::DeleteListener(arn) => (
            "elasticloadbalancing:DeleteListener",
            json!({"ListenerArn": arn}),
        ),
        Action::CreateRule(request) => ("elasticloadbalancing:CreateRule", json!(request)),
        Action::ModifyRule(request) => ("elasticloadbalancing:ModifyRule", json!(request)),
        Action::DeleteRule(arn) => ("elasticloadbalancing:DeleteRule", json!({"RuleArn": arn})),
        Action::CreateService(request) => {
            let mut request = request.clone();
            safety::add_defaults(&mut request);
            ("ecs:CreateService", in_cluster(json!(request)))
        }
        Action::UpdateService(request) => {
            // In JSON, an empty list would clear the setting.
            let mut input = in_cluster(json!(request));
            input
                .as_object_mut()
                .into_iter()
                .for_each(|fields| fields.retain(|_, value| *value != json!([])));
            ("ecs:UpdateService", input)
        }
        Action::DeleteService => (
            "ecs:DeleteService",
            in_cluster(json!({"service": name, "force": true})),
        ),
        Action::CreateScaling(put) | Action::ModifyScaling(put) => put.to_call(),
        Action::CreateSecret(_) => ("secretsmanager:CreateSecret", json!({"Name": name})),
        Action::RequestCertificate(request) => ("acm:RequestCertificate", json!(request)),
        Action::RunJob(job) => ("ecs:RunTask", in_cluster(json!(job.run))),
        Action::CreateSchedule(request) | Action::ModifySchedule(request) => (
            "roadstead:PutSchedule",
            with(
                json!(request),
                "runTask",
                in_cluster(json!(request.run_task)),
            ),
        ),
        Action::DeleteSchedule => (
            "roadstead:DeleteSchedule",
            in_cluster(json!({"name": name})),
        ),
    }]
}
