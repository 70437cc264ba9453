//! Carries out one change after the other.

use roadstead_client::proto::acm::acm_rpc;
use roadstead_client::proto::console::{DeleteScheduleRequest, projects_rpc, schedules_rpc};
use roadstead_client::proto::ecs::{CreateClusterRequest, DeleteServiceRequest, Service, ecs_rpc};
use roadstead_client::proto::elb::{
    self, CreateLoadBalancerRequest, DeleteListenerRequest, DeleteRuleRequest, elb_rpc,
};

use super::plan::{Action, Change};
use super::revisions::Revisions;
use crate::command::service::safety;
use crate::command::{name, secret, task_definition};
use crate::connection::Connection;
use crate::error::Error;

/// A service whose rollout may have begun: as it is, and as it was if it was there.
pub(super) type Begun = (Service, Option<Service>);

/// Carries out a change, and returns the service that it was about.
pub(super) async fn carry_out(
    connection: &Connection,
    change: Change,
    before: Option<Service>,
    revisions: &mut Revisions,
) -> Result<Option<Begun>, Error> {
    let cluster = connection.cluster.clone();
    match change.action {
        // `execute` runs jobs.
        Action::Keep | Action::Impossible(_) | Action::RunJob(_) => {}
        Action::SwitchProtocol(switch, modify) => {
            connection
                .call(projects_rpc::SwitchProtocol, &switch)
                .await?;
            connection.call(elb_rpc::ModifyTargetGroup, &modify).await?;
        }
        Action::CreateSecret(value) => {
            secret::create(connection, change.name, value.0, None).await?;
        }
        Action::RequestCertificate(request) => {
            connection
                .call(acm_rpc::RequestCertificate, &request)
                .await?;
        }
        Action::CreateSchedule(mut request) | Action::ModifySchedule(mut request) => {
            request.run_task.get_or_insert_default().cluster = cluster;
            connection
                .call(schedules_rpc::PutSchedule, &request)
                .await?;
        }
        Action::DeleteSchedule => {
            let request = DeleteScheduleRequest {
                cluster,
                name: Some(change.name),
            };
            connection
                .call(schedules_rpc::DeleteSchedule, &request)
                .await?;
        }
        Action::CreateCluster => {
            let request = CreateClusterRequest {
                cluster_name: Some(change.name),
                ..Default::default()
            };
            connection.call(ecs_rpc::CreateCluster, &request).await?;
        }
        Action::Register(request) => {
            let response = task_definition::register(connection, *request).await?;
            let registered = response.task_definition.ok_or_else(|| {
                Error::Unfit(format!(
                    "the control plane did not return the new revision of {}",
                    change.name
                ))
            })?;
            revisions.add_registered(&change.name, registered.task_definition_arn());
        }
        Action::CreateTargetGroup(request) => {
            connection
                .call(elb_rpc::CreateTargetGroup, &request)
                .await?;
        }
        Action::ModifyTargetGroup(request) => {
            connection
                .call(elb_rpc::ModifyTargetGroup, &request)
                .await?;
        }
        Action::CreateLoadBalancer(settings) => {
            let request = CreateLoadBalancerRequest {
                name: Some(change.name),
                ..*settings
            };
            connection
                .call(elb_rpc::CreateLoadBalancer, &request)
                .await?;
        }
        Action::CreateListener(mut request) => {
            resolve_new_certificate(connection, &mut request.certificates).await?;
            let balancer = request.load_balancer_arn.take().unwrap_or_default();
            request.load_balancer_arn = Some(name::load_balancer(connection, &balancer).await?);
            to_arns(connection, &mut request.default_actions).await?;
            connection.call(elb_rpc::CreateListener, &request).await?;
        }
        Action::ModifyListener(mut request) => {
            resolve_new_certificate(connection, &mut request.certificates).await?;
            to_arns(connection, &mut request.default_actions).await?;
            connection.call(elb_rpc::ModifyListener, &request).await?;
        }
        Action::CreateRule(mut request) => {
            let listener = request.listener_arn.take().unwrap_or_default();
            request.listener_arn = Some(name::listener(connection, &listener).await?);
            to_arns(connection, &mut request.actions).await?;
            connection.call(elb_rpc::CreateRule, &request).await?;
        }
        Action::ModifyRule(mut request) => {
            to_arns(connection, &mut request.actions).await?;
            connection.call(elb_rpc::ModifyRule, &request).await?;
        }
        Action::DeleteListener(arn) => {
            let request = DeleteListenerRequest {
                listener_arn: Some(arn),
            };
            connection.call(elb_rpc::DeleteListener, &request).await?;
        }
        Action::DeleteRule(arn) => {
            let request = DeleteRuleRequest {
                rule_arn: Some(arn),
            };
            connection.call(elb_rpc::DeleteRule, &request).await?;
        }
        Action::CreateService(mut request) => {
            request.cluster = cluster;
            safety::add_defaults(&mut request);
            for balancer in &mut request.load_balancers {
                let group = balancer.target_group_arn.take().unwrap_or_default();
                balancer.target_group_arn = Some(name::target_group(connection, &group).await?);
            }
            let response = connection.call(ecs_rpc::CreateService, &request).await?;
            safety::print_warnings(response.service.as_ref());
            return Ok(response.service.map(|service| (service, None)));
        }
        Action::UpdateService(mut request) => {
            for group in request
                .load_balancers
                .iter_mut()
                .flat_map(|balancer| &mut balancer.target_group_arn)
            {
                *group = name::target_group(connection, group).await?;
            }
            request.cluster = cluster;
            let response = connection.call(ecs_rpc::UpdateService, &request).await?;
            safety::print_warnings(response.service.as_ref());
            return Ok(response.service.map(|service| (service, before)));
        }
        Action::CreateScaling(request) | Action::ModifyScaling(request) => {
            Box::pin(super::scaling::put(connection, *request)).await?;
        }
        Action::DeleteService => {
            let request = DeleteServiceRequest {
                cluster,
                service: Some(change.name),
                force: Some(true),
            };
            connection.call(ecs_rpc::DeleteService, &request).await?;
        }
    }
    Ok(None)
}

async fn resolve_new_certificate(
    connection: &Connection,
    certificates: &mut [elb::Certificate],
) -> Result<(), Error> {
    for certificate in certificates
        .iter_mut()
        .filter(|certificate| !certificate.certificate_arn().starts_with("arn:"))
    {
        certificate.certificate_arn =
            super::site::find_certificate(connection, certificate.certificate_arn()).await?;
    }
    Ok(())
}

/// Puts ARNs in the place of the names of target groups.
async fn to_arns(connection: &Connection, actions: &mut [elb::Action]) -> Result<(), Error> {
    for action in actions {
        let tuples = action.forward_config.iter_mut();
        let tuples = tuples.flat_map(|config| &mut config.target_groups);
        let tuples = tuples.map(|tuple| &mut tuple.target_group_arn);
        for group in tuples.chain([&mut action.target_group_arn]) {
            if let Some(named) = group.take() {
                *group = Some(name::target_group(connection, &named).await?);
            }
        }
    }
    Ok(())
}
