//! ECS's clusters, task definitions, services and capacity providers, and ECR's repositories.

use serde_json::{Value, json};

use super::tags::style;
use super::{BASE, ResourceType};
use crate::change::{Change, Progress, failure};
use crate::resource::Wait;
use crate::value::{at, is_true, text};

const TAG: &str = "ecs:TagResource";
const UNTAG: &str = "ecs:UntagResource";
const PROVIDERS: &str = "CapacityProviders DefaultCapacityProviderStrategy";
/// As for `ctl up`.
const MIN_READY_SECONDS: u32 = 5;

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::ECS::Cluster",
        fixed: "ClusterName",
        mutable: "ClusterSettings Configuration ServiceConnectDefaults CapacityProviders DefaultCapacityProviderStrategy",
        attributes: "Arn",
        tags: Some(style(TAG, UNTAG, "resourceArn=$Arn")),
        put: put_cluster,
        delete: |change| change.send("ecs:DeleteCluster", "cluster=$"),
    },
    ResourceType {
        name: "AWS::ECS::ClusterCapacityProviderAssociations",
        fixed: "Cluster",
        mutable: PROVIDERS,
        put: |change| {
            change.id = change.text("Cluster");
            change.send("ecs:PutClusterCapacityProviders", "*")
        },
        delete: |change| change.send("ecs:PutClusterCapacityProviders", "Cluster"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ECS::CapacityProvider",
        fixed: "Name",
        mutable: "AutoScalingGroupProvider",
        tags: Some(style(TAG, UNTAG, "resourceArn=$Arn")),
        put: put_capacity_provider,
        delete: |change| change.send("ecs:DeleteCapacityProvider", "capacityProvider=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ECS::TaskDefinition",
        fixed: "Family ContainerDefinitions Cpu Memory NetworkMode RequiresCompatibilities ExecutionRoleArn TaskRoleArn Volumes \
            PlacementConstraints RuntimePlatform EphemeralStorage IpcMode PidMode",
        attributes: "TaskDefinitionArn=$",
        tags: Some(style(TAG, UNTAG, "resourceArn=$")),
        put: |change| {
            // A replacement stays in the family.
            let family = format!(
                "{:.100}-{:.150}",
                change.context.place.stack_name, change.context.logical_id
            );
            let fields = format!("* -Tags Family|{family}");
            change
                .create(
                    "ecs:RegisterTaskDefinition",
                    &fields,
                    "taskDefinition.taskDefinitionArn",
                )
                .map(drop)
        },
        delete: |change| change.send("ecs:DeregisterTaskDefinition", "taskDefinition=$"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ECS::Service",
        fixed: "Cluster ServiceName LaunchType Role SchedulingStrategy",
        mutable: "TaskDefinition DesiredCount DeploymentConfiguration DeploymentController LoadBalancers NetworkConfiguration \
            HealthCheckGracePeriodSeconds CapacityProviderStrategy PlacementConstraints PlacementStrategies PlatformVersion \
            ServiceRegistries ServiceConnectConfiguration VolumeConfigurations EnableECSManagedTags EnableExecuteCommand PropagateTags \
            AvailabilityZoneRebalancing ForceNewDeployment",
        attributes: "ServiceArn=$ Name",
        tags: Some(style(TAG, UNTAG, "resourceArn=$")),
        put: |change| {
            if change.is_new() {
                create_service(change)
            } else {
                update_service(change)
            }
        },
        delete: |change| {
            change.send("ecs:DeleteService", "Cluster service=$ force='true")?;
            change.wait = Some(Wait::ServiceDeletion {
                service: change.id.clone(),
            });
            Ok(())
        },
    },
    ResourceType {
        name: "AWS::ECR::Repository",
        fixed: "RepositoryName EncryptionConfiguration",
        mutable: "ImageTagMutability ImageScanningConfiguration LifecyclePolicy RepositoryPolicyText EmptyOnDelete",
        attributes: "Arn RepositoryUri",
        tags: Some(style(
            "ecr:TagResource",
            "ecr:UntagResource",
            "resourceArn=$Arn",
        )),
        put: put_repository,
        delete: |change| {
            change.send(
                "ecr:DeleteRepository",
                "repositoryName=$ force=EmptyOnDelete",
            )
        },
    },
];

fn put_cluster(change: &mut Change<'_>) -> Progress {
    change.name("ClusterName", 255);
    change.require_absent("ecs:DescribeClusters", "clusters[]=$", "clusters.0.status")?;
    let cluster = change.create(
        "ecs:CreateCluster",
        "* -Tags -ClusterSettings settings=ClusterSettings",
        "cluster.clusterName",
    )?;
    change.keep(&cluster, "Arn=cluster.clusterArn");

    if change.updated("ClusterSettings Configuration ServiceConnectDefaults") {
        let fields = r#"cluster=$ Configuration|{} ServiceConnectDefaults|{}
            settings=ClusterSettings|[{"name":"containerInsights","value":"disabled"}]"#;
        change.send("ecs:UpdateCluster", fields)?;
    }
    if change.updated(PROVIDERS) {
        change.send(
            "ecs:PutClusterCapacityProviders",
            &format!("cluster=$ {PROVIDERS}"),
        )?;
    }
    Ok(())
}

fn put_capacity_provider(change: &mut Change<'_>) -> Progress {
    change.name("Name", 255);
    let provider = change.create(
        "ecs:CreateCapacityProvider",
        "* -Tags",
        "capacityProvider.name",
    )?;
    change.keep(&provider, "Arn=capacityProvider.capacityProviderArn");

    if change.updated("AutoScalingGroupProvider.AutoScalingGroupArn") {
        return Err(failure(
            "A capacity provider cannot change its Auto Scaling group. Give it a new logical ID.",
        ));
    }
    if change.updated("AutoScalingGroupProvider") {
        let settings = r#"ManagedScaling|{"Status":"DISABLED"} ManagedTerminationProtection|DISABLED ManagedDraining|ENABLED"#;
        let settings = change.request(settings, &change.new["AutoScalingGroupProvider"]);
        change.call_with(
            "ecs:UpdateCapacityProvider",
            "Name",
            json!({"AutoScalingGroupProvider": settings}),
        )?;
    }
    Ok(())
}

/// Returns whether the service gets the safe defaults of `ctl`. A template that turns the circuit breaker off does not want them.
fn has_safe_defaults(change: &Change<'_>) -> bool {
    let breaker = at(
        &change.new,
        "DeploymentConfiguration.DeploymentCircuitBreaker",
    );
    (breaker.is_null() || is_true(at(breaker, "Enable")))
        && matches!(
            change.text("DeploymentController.Type").as_str(),
            "" | "ECS"
        )
}

fn deployment_configuration(change: &Change<'_>) -> Progress<Value> {
    let mut configuration = change.request("*", &change.new["DeploymentConfiguration"]);
    if !(change.new["DeploymentConfiguration"].is_object()
        || change.new["DeploymentConfiguration"].is_null())
    {
        return Err(failure("DeploymentConfiguration must be a mapping."));
    }
    if has_safe_defaults(change) && at(&configuration, "DeploymentCircuitBreaker").is_null() {
        configuration["DeploymentCircuitBreaker"] =
            json!({"Enable": true, "Rollback": true, "RetryFirstDeployment": true});
    }
    if has_safe_defaults(change)
        && change.text("SchedulingStrategy") == "DAEMON"
        && at(&configuration, "MinimumHealthyPercent").is_null()
    {
        configuration["MinimumHealthyPercent"] =
            roadstead_core::state::service::DAEMON_HEALTHY_PERCENT.into();
    }
    Ok(configuration)
}

fn create_service(change: &mut Change<'_>) -> Progress {
    change.name("ServiceName", 255);
    let mut configuration = deployment_configuration(change)?;
    // Without a health check, a task that crashes at once would count as started.
    if has_safe_defaults(change)
        && !change.has("LoadBalancers.0")
        && at(&configuration, "MinReadySeconds").is_null()
    {
        configuration["MinReadySeconds"] = MIN_READY_SECONDS.into();
    }

    let count = if change.text("SchedulingStrategy") == "DAEMON" {
        ""
    } else {
        "DesiredCount|1"
    };
    let fields = format!(
        "* -ForceNewDeployment -PlacementStrategies placementStrategy=PlacementStrategies {count}"
    );
    let response = change.call_with(
        "ecs:CreateService",
        &fields,
        json!({"DeploymentConfiguration": configuration}),
    )?;

    change.take_id(&response, "service.serviceArn")?;
    change.keep(&response, "Name=service.serviceName");
    wait_for_deployment(change, &response);
    Ok(())
}

/// The properties that `UpdateService` takes, each with the value that stands for its absence.
const UPDATES: &str = "TaskDefinition DesiredCount DeploymentController LoadBalancers|[] NetworkConfiguration \
    HealthCheckGracePeriodSeconds CapacityProviderStrategy|[] PlacementConstraints|[] placementStrategy=PlacementStrategies|[] \
    PlatformVersion ServiceRegistries|[] ServiceConnectConfiguration VolumeConfigurations|[] EnableECSManagedTags|false \
    EnableExecuteCommand|false PropagateTags|NONE AvailabilityZoneRebalancing";

/// The properties that have no such value, and their names in the request's `unset`.
const UNSET: [(&str, &str); 11] = [
    (
        "HealthCheckGracePeriodSeconds",
        "health_check_grace_period_seconds",
    ),
    ("NetworkConfiguration", "network_configuration"),
    ("PlatformVersion", "platform_version"),
    (
        "ServiceConnectConfiguration",
        "service_connect_configuration",
    ),
    (
        "DeploymentConfiguration.DeploymentCircuitBreaker",
        "deployment_circuit_breaker",
    ),
    ("DeploymentConfiguration.Alarms", "alarms"),
    ("DeploymentConfiguration.Strategy", "strategy"),
    (
        "DeploymentConfiguration.BakeTimeInMinutes",
        "bake_time_in_seconds",
    ),
    ("DeploymentConfiguration.LifecycleHooks", "lifecycle_hooks"),
    (
        "DeploymentConfiguration.LinearConfiguration",
        "linear_configuration",
    ),
    (
        "DeploymentConfiguration.CanaryConfiguration",
        "canary_configuration",
    ),
];

/// Sends only what has changed, so that an update keeps the count that auto scaling has chosen.
fn update_service(change: &mut Change<'_>) -> Progress {
    let property = |field: &'static str| {
        field
            .split('|')
            .next()
            .and_then(|field| field.rsplit('=').next())
            .unwrap_or(field)
    };
    let fields = Vec::from_iter(
        UPDATES
            .split_whitespace()
            .filter(|field| change.changed(property(field))),
    )
    .join(" ");
    let is_forced = is_true(at(
        &change.new,
        "ForceNewDeployment.EnableForceNewDeployment",
    )) && change.changed("ForceNewDeployment");
    if fields.is_empty() && !is_forced && !change.changed("DeploymentConfiguration") {
        return Ok(());
    }

    let live = change.call("ecs:DescribeServices", "Cluster services[]=$")?;
    let mut configuration = json!({});
    if change.changed("DeploymentConfiguration") {
        let is_daemon = change.text("SchedulingStrategy") == "DAEMON";
        let defaults = if is_daemon {
            "* MinimumHealthyPercent|0 MaximumPercent|100"
        } else {
            "* MinimumHealthyPercent|100 MaximumPercent|200"
        };
        configuration = change.request(defaults, &deployment_configuration(change)?);
    }
    let has_min_ready = [
        at(&live, "services.0.deploymentConfiguration"),
        &configuration,
    ]
    .iter()
    .any(|set| !at(set, "MinReadySeconds").is_null());
    if has_safe_defaults(change) && !has_min_ready {
        configuration["MinReadySeconds"] = MIN_READY_SECONDS.into();
    }

    let is_removed = |property: &str| change.changed(property) && !change.has(property);
    let unset = Vec::from_iter(
        UNSET
            .iter()
            .filter(|(property, _)| is_removed(property))
            .map(|(_, name)| name),
    );
    let request = json!({
        "DeploymentConfiguration": configuration,
        "unset": unset,
        "forceNewDeployment": is_forced && !change.context.is_rollback,
        // The old tasks keep running, with the images that they were started from.
        "rollback": change.context.is_rollback && change.changed("TaskDefinition"),
    });
    let response = change.call_with(
        "ecs:UpdateService",
        &format!("Cluster service=$ {fields}"),
        request,
    )?;
    wait_for_deployment(change, &response);
    Ok(())
}

fn wait_for_deployment(change: &mut Change<'_>, response: &Value) {
    let deployment = text(at(response, "service.deployments.0.id"));
    change.wait = deployment.map(|deployment| Wait::Deployment {
        service: change.id.clone(),
        deployment,
    });
}

fn put_repository(change: &mut Change<'_>) -> Progress {
    let is_generated = !change.has("RepositoryName");
    change.name("RepositoryName", 255);
    if is_generated {
        change.new["RepositoryName"] = change.text("RepositoryName").to_lowercase().into();
    }
    let repository = change.create(
        "ecr:CreateRepository",
        "RepositoryName EncryptionConfiguration",
        "repository.repositoryName",
    )?;
    change.keep(
        &repository,
        "Arn=repository.repositoryArn RepositoryUri=repository.repositoryUri",
    );

    change.sync(
        "ImageTagMutability",
        "ecr:PutImageTagMutability",
        "repositoryName=$ ImageTagMutability|MUTABLE",
    )?;
    change.sync(
        "ImageScanningConfiguration",
        "ecr:PutImageScanningConfiguration",
        r#"repositoryName=$ ImageScanningConfiguration|{"scanOnPush":false}"#,
    )?;
    change.put_or_remove(
        "LifecyclePolicy.LifecyclePolicyText",
        (
            "ecr:PutLifecyclePolicy",
            "repositoryName=$ lifecyclePolicyText=~LifecyclePolicy.LifecyclePolicyText",
        ),
        ("ecr:DeleteLifecyclePolicy", "repositoryName=$"),
    )?;
    change.put_or_remove(
        "RepositoryPolicyText",
        (
            "ecr:SetRepositoryPolicy",
            "repositoryName=$ policyText=~RepositoryPolicyText",
        ),
        ("ecr:DeleteRepositoryPolicy", "repositoryName=$"),
    )
}
