//! ECS's services, and those of Express Mode.

use roadstead_core::state::service::DAEMON_HEALTHY_PERCENT;
use serde_json::{Value, json};

use super::ecs::TAGS_BY_ID;
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, failure, is_set};
use crate::resource::Wait;
use crate::value::{at, is_true, text};

/// As for `ctl up`.
const MIN_READY_SECONDS: u32 = 5;

/// An update sends these only if they change, which keeps a value that was set outside the stack.
const SETTINGS: &[&str] = &[
    "AvailabilityZoneRebalancing",
    "CapacityProviderStrategy",
    "DeploymentController",
    "EnableECSManagedTags",
    "EnableExecuteCommand",
    "HealthCheckGracePeriodSeconds",
    "LoadBalancers",
    "NetworkConfiguration",
    "PlacementConstraints",
    "PlacementStrategies",
    "PlatformVersion",
    "PropagateTags",
    "ServiceConnectConfiguration",
    "ServiceRegistries",
    "VolumeConfigurations",
];

/// The properties that an update removes by name, and their names in the request's `unset`.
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

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::ECS::Service",
        properties: properties! {
            Replacing: Cluster = "default", ServiceName, Role, SchedulingStrategy = "REPLICA";
            Conditional: LaunchType;
            Updatable: TaskDefinition, DesiredCount, DeploymentConfiguration, DeploymentController = {"Type": "ECS"}, LoadBalancers = [],
                NetworkConfiguration, HealthCheckGracePeriodSeconds, CapacityProviderStrategy = [], PlacementConstraints = [],
                PlacementStrategies = [], PlatformVersion = "LATEST", ServiceRegistries = [], ServiceConnectConfiguration,
                VolumeConfigurations = [], EnableECSManagedTags = false, EnableExecuteCommand = false, PropagateTags = "NONE",
                AvailabilityZoneRebalancing, ForceNewDeployment;
        },
        // An update can move a service to or from capacity providers, but not from one launch type to the other.
        replaces_if: |old, new| {
            let has_providers = |service: &Value| is_set(service, "CapacityProviderStrategy");
            let is_fargate = |service: &Value| service["LaunchType"] == "FARGATE";
            !has_providers(old) && !has_providers(new) && is_fargate(old) != is_fargate(new)
        },
        attributes: &["Name"],
        id_attribute: Some("ServiceArn"),
        tags: Some(TAGS_BY_ID),
        put: |change| {
            if change.is_new() {
                create_service(change)
            } else {
                update_service(change)
            }
        },
        delete: |change| {
            change.wait = Some(Wait::ServiceDeletion {
                service: change.id.clone(),
            });
            let request =
                json!({"cluster": change["Cluster"], "service": change.id, "force": true});
            change.send("ecs:DeleteService", request)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::ECS::ExpressGatewayService",
        properties: properties! {
            Replacing: Cluster = "default", ServiceName, InfrastructureRoleArn;
            Updatable: PrimaryContainer, TaskDefinitionArn, Cpu = "256", Memory = "512", ExecutionRoleArn = "", TaskRoleArn = "",
                HealthCheckPath = "/ping", NetworkConfiguration = {}, ScalingTarget;
        },
        attributes: &["Endpoint"],
        id_attribute: Some("ServiceArn"),
        tags: Some(TAGS_BY_ID),
        put: put_express_service,
        delete: |change| {
            change.wait = Some(Wait::ServiceDeletion {
                service: change.id.clone(),
            });
            change.send_id("ecs:DeleteExpressGatewayService", "serviceArn")
        },
        ..BASE
    },
];

/// Returns whether the service gets the safe defaults of `ctl`. A template that turns the circuit breaker off does not want them.
fn has_safe_defaults(change: &Change<'_>) -> bool {
    let breaker = at(
        &change.new,
        "DeploymentConfiguration.DeploymentCircuitBreaker",
    );
    let controller = change.text("DeploymentController.Type");
    (breaker.is_null() || is_true(at(breaker, "Enable")))
        && matches!(controller.as_str(), "" | "ECS")
}

fn is_daemon(change: &Change<'_>) -> bool {
    change["SchedulingStrategy"] == "DAEMON"
}

fn deployment_configuration(change: &Change<'_>) -> Progress<Value> {
    let mut configuration = match &change["DeploymentConfiguration"] {
        Value::Null => json!({}),
        mapping @ Value::Object(_) => mapping.clone(),
        _ => return Err(failure("DeploymentConfiguration must be a mapping.")),
    };

    if has_safe_defaults(change) {
        let breaker = json!({"Enable": true, "Rollback": true, "RetryFirstDeployment": true});
        configuration = configuration.with_default("DeploymentCircuitBreaker", breaker);
    }
    if has_safe_defaults(change) && is_daemon(change) {
        configuration = configuration.with_default("MinimumHealthyPercent", DAEMON_HEALTHY_PERCENT);
    }
    Ok(configuration)
}

fn create_service(change: &mut Change<'_>) -> Progress {
    change.name("ServiceName", 255);
    let mut configuration = deployment_configuration(change)?;
    // Without a health check, a task that crashes at once would count as started.
    if has_safe_defaults(change) && !change.has("LoadBalancers") {
        configuration = configuration.with_default("MinReadySeconds", MIN_READY_SECONDS);
    }

    let request = change
        .new
        .except(&["ForceNewDeployment"])
        .renamed("PlacementStrategies", "placementStrategy")
        .with_default("DesiredCount", (!is_daemon(change)).then_some(1))
        .with("DeploymentConfiguration", configuration);
    let created = change.create("ecs:CreateService", request, "service.serviceArn")?;
    change.set("Name", at(&created, "service.serviceName"));
    wait_for_deployment(change, &created);
    Ok(())
}

fn update_service(change: &mut Change<'_>) -> Progress {
    let (is_rollback, is_repeated) = (change.context.is_rollback, change.context.is_repeated);
    let is_forced = is_true(&change["ForceNewDeployment.EnableForceNewDeployment"])
        && change.changed(&["ForceNewDeployment"]);
    let is_changed = change.changed(SETTINGS)
        || change.changed(&["TaskDefinition", "DesiredCount"])
        || change.changed(&["DeploymentConfiguration", "LaunchType"]);
    if !(is_changed || is_forced || is_repeated) {
        return Ok(());
    }

    let services = json!({"cluster": change["Cluster"], "services": [change.id]});
    let described = change.call("ecs:DescribeServices", services)?;
    let live = at(&described, "services.0");

    // Auto scaling changes the count, and a pipeline may have deployed a newer revision than the template's.
    let count = change.overwrite("DesiredCount", &live["desiredCount"]);
    let mut revision = change.overwrite("TaskDefinition", &live["taskDefinition"]);
    if is_rollback && is_repeated && revision.is_null() {
        revision.clone_from(&live["taskDefinition"]);
    }

    let request = changed_settings(change, live).merged(&json!({
        "cluster": change["Cluster"],
        "service": change.id,
        "desiredCount": count,
        "taskDefinition": revision,
        "deploymentConfiguration": changed_configuration(change, live)?,
        "forceNewDeployment": is_forced && !is_rollback,
        // The old tasks keep running, with the images that they were started from.
        "rollback": is_rollback && !revision.is_null(),
    }));
    let response = change.call("ecs:UpdateService", request)?;
    wait_for_deployment(change, &response);
    Ok(())
}

fn changed_settings(change: &Change<'_>, live: &Value) -> Value {
    let (removed, unset): (Vec<&str>, Vec<&str>) = UNSET
        .into_iter()
        .filter(|(property, _)| change.changed(&[*property]) && !change.has(property))
        .unzip();
    let mut changed = SETTINGS.to_vec();
    changed.retain(|property| change.changed(&[*property]) && !removed.contains(property));
    let mut request = change.values(&changed).with("unset", unset);

    // `UpdateService` takes no launch type, so a service returns to one through the equivalent providers.
    if change.changed(&["LaunchType"]) && is_set(live, "capacityProviderStrategy") {
        match change.text("LaunchType").as_str() {
            "" => {}
            "FARGATE" => {
                request["CapacityProviderStrategy"] =
                    json!([{"CapacityProvider": "FARGATE", "Weight": 1}]);
            }
            _ => request["CapacityProviderStrategy"] = json!([]),
        }
    }
    request.renamed("PlacementStrategies", "placementStrategy")
}

fn changed_configuration(change: &Change<'_>, live: &Value) -> Progress<Value> {
    let mut configuration = json!({});
    if change.changed(&["DeploymentConfiguration"]) {
        let (min, max) = if is_daemon(change) {
            (0, 100)
        } else {
            (100, 200)
        };
        configuration = deployment_configuration(change)?
            .with_default("MinimumHealthyPercent", min)
            .with_default("MaximumPercent", max);
    }

    if has_safe_defaults(change) && at(live, "deploymentConfiguration.minReadySeconds").is_null() {
        configuration = configuration.with_default("MinReadySeconds", MIN_READY_SECONDS);
    }
    Ok(configuration)
}

fn wait_for_deployment(change: &mut Change<'_>, response: &Value) {
    let deployment = text(at(response, "service.deployments.0.id"));
    change.wait = deployment.map(|deployment| Wait::Deployment {
        service: change.id.clone(),
        deployment,
    });
}

fn put_express_service(change: &mut Change<'_>) -> Progress {
    change.name("ServiceName", 255);
    let request = change.new.except(&["Tags"]);
    let created = change.create(
        "ecs:CreateExpressGatewayService",
        request,
        "service.serviceArn",
    )?;
    let endpoint = "service.activeConfigurations.0.ingressPaths.0.endpoint";
    change.set("Endpoint", at(&created, endpoint));

    if !change.is_new() {
        change.send("ecs:UpdateExpressGatewayService", express_update(change))?;
    }
    change.wait = Some(Wait::Release(change.id.clone()));
    Ok(())
}

/// The API keeps the fields that a request omits, so those that a template omits are sent with their defaults.
fn express_update(change: &Change<'_>) -> Value {
    const TASK: &[&str] = &["Cpu", "Memory", "ExecutionRoleArn", "TaskRoleArn"];
    let min = change
        .text("ScalingTarget.MinTaskCount")
        .parse::<u32>()
        .unwrap_or(1);
    let scaling = json!({"MinTaskCount": min, "MaxTaskCount": min.max(20), "AutoScalingMetric": "AVERAGE_CPU", "AutoScalingTargetValue": 60});
    let container = json!({"ContainerPort": 80, "Command": [], "Environment": [], "Secrets": [], "RepositoryCredentials": {}});

    let mut request = change.values(&["HealthCheckPath", "NetworkConfiguration"]);
    request["serviceArn"] = change.id.as_str().into();
    request["ScalingTarget"] = scaling.merged(&change["ScalingTarget"]);

    if !(change.changed(TASK) || change.changed(&["PrimaryContainer", "TaskDefinitionArn"])) {
        return request;
    }
    // The API rejects a task definition that comes with any of the other settings.
    if change.has("TaskDefinitionArn") {
        let revision = change.values(&["TaskDefinitionArn", "PrimaryContainer"]);
        return request.merged(&revision).merged(&change.new.only(TASK));
    }
    request["PrimaryContainer"] = container.merged(&change["PrimaryContainer"]);
    request.merged(&change.values(TASK))
}
