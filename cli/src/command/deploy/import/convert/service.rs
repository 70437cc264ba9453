//! Converts services, and removes their references to resources that exist only in the source.

use std::mem::take;

use anyhow::{Result, ensure};
use roadstead_client::proto::ecs::CreateServiceRequest;
use roadstead_core::difference::{PUBLIC_IPS, SERVICE_MESHES};
use serde_json::Value as Json;

use super::fields;
use super::rule::use_name;
use crate::command::deploy::import::{Report, items, text};

pub(super) fn convert(
    source: &Json,
    family: &str,
    resource: &str,
    report: &mut Report,
) -> Result<CreateServiceRequest> {
    let status = text(&source["status"]);
    ensure!(status == "ACTIVE", "its status is {status}");
    let (mut service, mut left_out) =
        fields::partial::<CreateServiceRequest>(source, &["clusterArn", "resourceManagementType"])?;
    service.task_definition = Some(family.to_owned());
    // Without a load balancer, `ctl apply` would see this default as a change on every run.
    service
        .health_check_grace_period_seconds
        .take_if(|seconds| *seconds == 0);
    service
        .tags
        .retain(|tag| !tag.key().starts_with("aws:") && tag.key() != "roadstead:project");

    let mut record =
        |was_set: bool, setting: &str| left_out.extend(was_set.then(|| setting.to_owned()));
    record(
        !take(&mut service.service_registries).is_empty(),
        "its Cloud Map names",
    );
    record(
        !take(&mut service.capacity_provider_strategy).is_empty(),
        "capacityProviderStrategy",
    );
    if let Some(controller) = service.deployment_controller.take() {
        record(controller.r#type() != "ECS", "deploymentController");
    }
    if let Some(deployment) = &mut service.deployment_configuration {
        record(
            deployment
                .alarms
                .take()
                .is_some_and(|alarms| !alarms.alarm_names.is_empty()),
            "its deployment alarms",
        );
        record(
            !take(&mut deployment.lifecycle_hooks).is_empty(),
            "its lifecycle hooks",
        );
    }
    // ECS describes these settings only on deployments.
    let deployments = items(&source["deployments"]);
    if let Some(primary) = deployments
        .iter()
        .find(|deployment| deployment["status"] == "PRIMARY")
    {
        record(
            primary["serviceConnectConfiguration"]["enabled"].as_bool() == Some(true),
            "serviceConnectConfiguration",
        );
        for field in ["volumeConfigurations", "vpcLatticeConfigurations"] {
            record(!items(&primary[field]).is_empty(), field);
        }
    }
    for target in &mut service.load_balancers {
        use_name(&mut target.target_group_arn);
        if let Some(advanced) = &mut target.advanced_configuration {
            use_name(&mut advanced.alternate_target_group_arn);
            record(
                advanced.production_listener_rule.take().is_some(),
                "productionListenerRule",
            );
            record(
                advanced.test_listener_rule.take().is_some(),
                "testListenerRule",
            );
        }
    }
    report.left_out(resource, &left_out);
    if left_out
        .iter()
        .any(|field| field == "vpcLatticeConfigurations")
    {
        report.difference(resource, &SERVICE_MESHES);
    }
    if source["networkConfiguration"]["awsvpcConfiguration"]["assignPublicIp"] == "ENABLED" {
        report.difference(resource, &PUBLIC_IPS);
    }
    if deployments.len() > 1 {
        report.note(
            resource,
            "a deployment is in progress; the file uses its new task definition",
        );
    }
    Ok(service)
}
