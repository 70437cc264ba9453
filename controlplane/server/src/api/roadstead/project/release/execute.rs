//! Applies one action of a plan. A dry run uses the same code on a copy of the state.

use bytes::Bytes;
use roadstead_core::ClusterState;
use roadstead_core::id::{LoadBalancerName, SecretName, ServiceId, ServiceName, TargetGroupName};
use roadstead_core::state::document::project::JOB_STARTED_BY;
use roadstead_project::Action;
use roadstead_proto::acm::acm_rpc;
use roadstead_proto::console::{DeleteScheduleRequest, projects_rpc, schedules_rpc};
use roadstead_proto::ecs::{self, ecs_rpc};
use roadstead_proto::elb::{self, elb_rpc};
use roadstead_proto::rpc::{Message, Unary};
use roadstead_proto::secretsmanager::{
    PutSecretValueRequest, RestoreSecretRequest, secrets_manager_rpc,
};
use tonic::Status;

use super::super::inventory;
use crate::api::roadstead::client::Client;

/// A method's path, and its encoded request.
type Call = (&'static str, Bytes);

/// `name` is that of the action's resource. Returns the encoded response of the last call.
pub(super) async fn action(
    client: &Client,
    name: &str,
    mut action: Action,
) -> Result<Bytes, Status> {
    // Tags come first, so that the tasks of a new deployment inherit them.
    if let Action::WithTags(inner, tags) = action {
        for (operation, input) in tags.calls() {
            client.call_json(operation, &input).await?;
        }
        action = *inner;
    }
    if let Action::CreateScaling(put) | Action::ModifyScaling(put) = &mut action {
        if let Some(policy) = put.policy_query() {
            let (policy, alarm) = (client.find(policy).await?, client.find(put.query()).await?);
            put.invoke(&policy, &alarm);
        }
        let (operation, input) = put.call();
        client.call_json(operation, &input).await?;
    }
    // A secret would create the sealing key, and a job may fit on a host only later.
    let only_authorizes =
        client.api.is_dry_run() && (action.writes_secret() || matches!(action, Action::RunJob(_)));
    resolve_names(&client.api.newest(), &mut action);
    let mut response = Bytes::new();
    for (path, request) in calls(client, name, action) {
        if only_authorizes {
            client.authorize(path, &request)?;
        } else {
            response = client.send(path, request).await?;
        }
    }
    Ok(response)
}

fn calls(client: &Client, name: &str, action: Action) -> Vec<Call> {
    fn call<Req: Message + Default, Resp: Message + Default>(
        method: &Unary<Req, Resp>,
        request: &Req,
    ) -> Call {
        (method.0.path, method.encode_request(request))
    }
    let (cluster, name) = (client.cluster(), Some(name.to_owned()));
    let is_deleted = |name: &str| {
        let state = client.api.newest();
        state
            .secrets
            .get(&SecretName::new(name))
            .is_some_and(|secret| secret.delete_at.is_some())
    };
    vec![match action {
        Action::Keep
        | Action::Impossible(_)
        | Action::ModifyLoadBalancer
        | Action::WithTags(..)
        | Action::CreateScaling(_)
        | Action::ModifyScaling(_) => return Vec::new(),
        Action::SwitchProtocol(switch, modify) => {
            return vec![
                call(&projects_rpc::SwitchProtocol, &switch),
                call(&elb_rpc::ModifyTargetGroup, &modify),
            ];
        }
        Action::CreateCluster => call(
            &ecs_rpc::CreateCluster,
            &ecs::CreateClusterRequest {
                cluster_name: name,
                ..Default::default()
            },
        ),
        // The deleted value stays available as the previous version.
        Action::CreateSecret(request) if is_deleted(request.name()) => {
            let restore = RestoreSecretRequest {
                secret_id: name.clone(),
            };
            let put = PutSecretValueRequest {
                secret_id: name,
                client_request_token: request.client_request_token,
                secret_binary: request.secret_binary,
                secret_string: request.secret_string,
                version_stages: Vec::new(),
            };
            return vec![
                call(&secrets_manager_rpc::RestoreSecret, &restore),
                call(&secrets_manager_rpc::PutSecretValue, &put),
            ];
        }
        Action::CreateSecret(request) => call(&secrets_manager_rpc::CreateSecret, &request),
        Action::PutSecret(request) => call(&secrets_manager_rpc::PutSecretValue, &request),
        Action::RestoreSecret(request) => {
            call(&secrets_manager_rpc::UpdateSecretVersionStage, &request)
        }
        Action::RequestCertificate(request) => call(&acm_rpc::RequestCertificate, &request),
        Action::Register(request) => call(&ecs_rpc::RegisterTaskDefinition, &request),
        Action::CreateTargetGroup(request) => call(&elb_rpc::CreateTargetGroup, &request),
        Action::ModifyTargetGroup(request) => call(&elb_rpc::ModifyTargetGroup, &request),
        Action::CreateLoadBalancer(request) => call(
            &elb_rpc::CreateLoadBalancer,
            &elb::CreateLoadBalancerRequest { name, ..*request },
        ),
        Action::CreateListener(request) => call(&elb_rpc::CreateListener, &request),
        Action::ModifyListener(request) => call(&elb_rpc::ModifyListener, &request),
        Action::DeleteListener(arn) => call(
            &elb_rpc::DeleteListener,
            &elb::DeleteListenerRequest {
                listener_arn: Some(arn),
            },
        ),
        Action::CreateRule(request) => call(&elb_rpc::CreateRule, &request),
        Action::ModifyRule(request) => call(&elb_rpc::ModifyRule, &request),
        Action::DeleteRule(arn) => call(
            &elb_rpc::DeleteRule,
            &elb::DeleteRuleRequest {
                rule_arn: Some(arn),
            },
        ),
        Action::CreateService(request) => call(
            &ecs_rpc::CreateService,
            &ecs::CreateServiceRequest {
                cluster,
                ..*request
            },
        ),
        Action::UpdateService(mut request) => {
            // A rollback to the current revision would ask for that revision's earlier images.
            let id = ServiceId::new(&client.cluster, ServiceName::new(request.service()));
            let current = client
                .api
                .newest()
                .services
                .get(&id)
                .map(|service| service.spec.task_definition.to_string());
            request
                .rollback
                .take_if(|_| current == request.task_definition);
            call(
                &ecs_rpc::UpdateService,
                &ecs::UpdateServiceRequest {
                    cluster,
                    ..*request
                },
            )
        }
        Action::DeleteService => call(
            &ecs_rpc::DeleteService,
            &ecs::DeleteServiceRequest {
                cluster,
                service: name,
                force: Some(true),
            },
        ),
        Action::RunJob(job) => {
            let started_by = Some(JOB_STARTED_BY.to_owned());
            call(
                &ecs_rpc::RunTask,
                &ecs::RunTaskRequest {
                    cluster,
                    started_by,
                    ..job.run
                },
            )
        }
        Action::CreateSchedule(mut request) | Action::ModifySchedule(mut request) => {
            request.run_task.get_or_insert_default().cluster = cluster;
            call(&schedules_rpc::PutSchedule, &request)
        }
        Action::DeleteSchedule => call(
            &schedules_rpc::DeleteSchedule,
            &DeleteScheduleRequest { cluster, name },
        ),
    }]
}

/// Replaces names with ARNs. A name without a resource is left for the handler to reject.
fn resolve_names(state: &ClusterState, action: &mut Action) {
    let resolve = |field: &mut Option<String>, arn: &dyn Fn(&str) -> Option<String>| {
        if let Some(arn) = field
            .as_deref()
            .filter(|name| !name.starts_with("arn:"))
            .and_then(arn)
        {
            *field = Some(arn);
        }
    };
    let group = |field: &mut Option<String>| {
        resolve(field, &|name| {
            Some(state.arns().target_group(&TargetGroupName::new(name)))
        });
    };
    let route = |actions: &mut [elb::Action], certificates: &mut [elb::Certificate]| {
        for action in actions {
            group(&mut action.target_group_arn);
            for weighted in action
                .forward_config
                .iter_mut()
                .flat_map(|config| &mut config.target_groups)
            {
                group(&mut weighted.target_group_arn);
            }
        }
        for certificate in certificates {
            resolve(&mut certificate.certificate_arn, &|domain| {
                inventory::ordered_certificate(state, domain)
            });
        }
    };
    let register = |targets: &mut [ecs::LoadBalancer]| {
        for target in targets {
            group(&mut target.target_group_arn);
            if let Some(advanced) = &mut target.advanced_configuration {
                group(&mut advanced.alternate_target_group_arn);
            }
        }
    };
    match action {
        Action::CreateListener(request) => {
            resolve(&mut request.load_balancer_arn, &|name| {
                Some(state.arns().load_balancer(&LoadBalancerName::new(name)))
            });
            route(&mut request.default_actions, &mut request.certificates);
        }
        Action::ModifyListener(request) => {
            route(&mut request.default_actions, &mut request.certificates);
        }
        Action::CreateRule(request) => {
            resolve(&mut request.listener_arn, &|name| {
                Some(state.arns().listener(&inventory::listener(state, name)?.id))
            });
            route(&mut request.actions, &mut []);
        }
        Action::ModifyRule(request) => route(&mut request.actions, &mut []),
        Action::CreateService(request) => register(&mut request.load_balancers),
        Action::UpdateService(request) => register(&mut request.load_balancers),
        _ => {}
    }
}
