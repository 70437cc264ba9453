//! Services, capacity providers and load balancing, as AWS's clients read and change them.

use std::time::Duration;

use roadstead_core::state::service::RolloutState;
use roadstead_core::{ClusterState, Command, no_effect};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::efs::join;
use super::server::Server;
use crate::clock;

async fn ecs(server: &Server, operation: &str, input: Value) -> Value {
    server.ok(&format!("ecs:{operation}"), input).await
}

async fn elb(server: &Server, operation: &str, input: Value) -> Value {
    server
        .ok(&format!("elasticloadbalancing:{operation}"), input)
        .await
}

pub(super) async fn until(server: &Server, condition: impl Fn(&ClusterState) -> bool) {
    let mut states = server.api.node.watch();
    let reached = states.wait_for(|state| condition(state));
    timeout(Duration::from_secs(30), reached)
        .await
        .unwrap()
        .unwrap();
}

fn is_deployed(state: &ClusterState) -> bool {
    state
        .services
        .values()
        .all(|service| service.primary().rollout_state == RolloutState::Completed)
}

fn definition(family: &str, memory: u32) -> Value {
    json!({"family": family, "containerDefinitions": [{"name": "app", "image": "app", "memory": memory}]})
}

/// Starts a server with the service `web`, which has no tasks.
async fn with_service() -> Server {
    let server = Server::start().await;
    ecs(&server, "RegisterTaskDefinition", definition("web", 32)).await;
    ecs(
        &server,
        "CreateService",
        json!({"serviceName": "web", "taskDefinition": "web", "desiredCount": 0}),
    )
    .await;
    until(&server, is_deployed).await;
    server
}

/// `ctl service expose` gives a grace period only to a service that reports none.
#[tokio::test]
async fn an_explicit_grace_period_of_zero_reads_back() {
    let server = with_service().await;

    for (input, expected) in [
        (json!({"service": "web"}), Value::Null),
        (
            json!({"service": "web", "healthCheckGracePeriodSeconds": 0}),
            json!(0),
        ),
        (json!({"service": "web", "desiredCount": 0}), json!(0)),
    ] {
        let updated = ecs(&server, "UpdateService", input).await;
        assert_eq!(
            updated["service"]["healthCheckGracePeriodSeconds"],
            expected
        );
    }
}

/// Returns the error code, the reason of the first failure, or `OK`.
async fn outcome(server: &Server, operation: &str, input: Value) -> String {
    match server.aws(&format!("ecs:{operation}"), input).await {
        Ok(response) => response["failures"][0]["reason"]
            .as_str()
            .unwrap_or("OK")
            .to_owned(),
        Err(fault) => fault.code,
    }
}

/// Each line is `OPERATION OUTCOME INPUT`.
async fn check_outcomes(server: &Server, table: &str) {
    let mut wrong = Vec::new();
    for line in table.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (operation, rest) = line.split_once(' ').unwrap();
        let (expected, input) = rest.split_once(' ').unwrap();
        let actual = outcome(server, operation, serde_json::from_str(input).unwrap()).await;
        if actual != expected {
            wrong.push(format!("{line}: {actual}"));
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[tokio::test]
async fn attributes_have_defaults_and_read_back() {
    let server = Server::start().await;
    let group = async |protocol: &str| {
        let request = json!({"Name": protocol, "Protocol": protocol});
        elb(&server, "CreateTargetGroup", request).await["TargetGroups"][0]["TargetGroupArn"].take()
    };
    let (http, tcp) = (group("HTTP").await, group("TCP").await);
    let balancer = elb(&server, "CreateLoadBalancer", json!({"Name": "web"})).await["LoadBalancers"][0]["LoadBalancerArn"].take();
    let forward = json!({"TargetGroups": [{"TargetGroupArn": http, "Weight": 1}], "TargetGroupStickinessConfig": {"Enabled": false, "DurationSeconds": 600}});
    let request = json!({"LoadBalancerArn": balancer, "Protocol": "HTTP", "Port": 80, "DefaultActions": [{"Type": "forward", "ForwardConfig": forward}]});
    let listener = elb(&server, "CreateListener", request).await["Listeners"][0].take();
    assert_eq!(listener["DefaultActions"][0]["ForwardConfig"], forward);

    let listener = &listener["ListenerArn"];
    for (kind, arn, change) in [
        (
            "TargetGroup",
            &http,
            "target_group_health.dns_failover.minimum_healthy_targets.count 1 off",
        ),
        (
            "TargetGroup",
            &http,
            "load_balancing.cross_zone.enabled true use_load_balancer_configuration",
        ),
        (
            "TargetGroup",
            &http,
            "stickiness.lb_cookie.duration_seconds 86400 60",
        ),
        ("TargetGroup", &tcp, "stickiness.type lb_cookie source_ip"),
        (
            "TargetGroup",
            &tcp,
            "deregistration_delay.connection_termination.enabled false true",
        ),
        (
            "TargetGroup",
            &tcp,
            "target_health_state.unhealthy.draining_interval_seconds 0 0",
        ),
        ("LoadBalancer", &balancer, "access_logs.s3.bucket  logs"),
        (
            "Listener",
            listener,
            "routing.http.response.server.enabled true false",
        ),
    ] {
        let [key, default, other] = change.split(' ').collect::<Vec<_>>()[..] else {
            panic!("{change}")
        };
        let mut request = json!({format!("{kind}Arn"): arn});
        let before = elb(
            &server,
            &format!("Describe{kind}Attributes"),
            request.clone(),
        )
        .await;
        let values = |response: &Value| {
            let all = response["Attributes"].as_array().unwrap().iter();
            Vec::from_iter(
                all.filter(|pair| pair["Key"] == key)
                    .map(|pair| pair["Value"].clone()),
            )
        };
        assert_eq!(values(&before), [default], "{key}");
        let modify = format!("Modify{kind}Attributes");
        request["Attributes"] = json!([{"Key": key, "Value": other}]);
        assert_eq!(
            values(&elb(&server, &modify, request.clone()).await),
            [other]
        );
        request["Attributes"] = before["Attributes"].clone();
        assert_eq!(elb(&server, &modify, request).await, before);
    }
    let request = json!({"ListenerArn": listener, "Attributes": [{"Key": "routing.http.response.x_frame_options.header_value", "Value": "DENY"}]});
    server
        .rejects(
            "elasticloadbalancing:ModifyListenerAttributes",
            request,
            "the value 'DENY'",
        )
        .await;
}

#[tokio::test]
async fn disabled_service_settings_keep_their_other_fields() {
    let server = with_service().await;
    let (breaker, alarms) = (
        json!({"enable": false, "rollback": true}),
        json!({"enable": false, "rollback": true, "alarmNames": ["errors"]}),
    );
    let request = json!({
        "service": "web", "serviceConnectConfiguration": {"enabled": false, "namespace": "mesh"},
        "deploymentConfiguration": {"deploymentCircuitBreaker": breaker, "alarms": alarms},
    });
    let service = ecs(&server, "UpdateService", request).await["service"].take();
    assert_eq!(
        service["deploymentConfiguration"]["deploymentCircuitBreaker"],
        breaker
    );
    assert_eq!(service["deploymentConfiguration"]["alarms"], alarms);
    assert_eq!(
        service["deployments"][0]["serviceConnectConfiguration"]["namespace"],
        "mesh"
    );
    let request = json!({"service": "web", "serviceConnectConfiguration": {"enabled": false}});
    let service = ecs(&server, "UpdateService", request).await["service"].take();
    assert!(service["deployments"][0]["serviceConnectConfiguration"].is_null());
}

#[tokio::test]
async fn an_empty_namespace_removes_the_default() {
    let server = Server::start().await;
    for namespace in ["mesh", ""] {
        let request =
            json!({"cluster": "default", "serviceConnectDefaults": {"namespace": namespace}});
        let response = ecs(&server, "UpdateCluster", request).await;
        assert_eq!(
            response["cluster"]["serviceConnectDefaults"].is_null(),
            namespace.is_empty()
        );
    }
}

#[tokio::test]
async fn an_old_task_cannot_renew_its_protection_once_its_replacement_is_protected() {
    let server = with_service().await;
    let start = async |count: usize| {
        let before = server.api.newest();
        join(&server, 1).await;
        ecs(
            &server,
            "UpdateService",
            json!({"service": "web", "desiredCount": 1, "forceNewDeployment": true}),
        )
        .await;
        until(&server, |state| state.tasks.len() == count).await;
        let after = server.api.newest();
        after
            .tasks
            .keys()
            .find(|id| !before.tasks.contains_key(*id))
            .unwrap()
            .clone()
    };
    let protect = async |task: &str, minutes: u32| {
        let request = json!({"tasks": [task], "protectionEnabled": minutes > 0, "expiresInMinutes": minutes.max(1)});
        outcome(&server, "UpdateTaskProtection", request).await
    };
    let old = start(1).await;
    assert_eq!(protect(old.as_str(), 10).await, "OK");
    let new = start(2).await;
    assert_eq!(protect(old.as_str(), 20).await, "OK");
    assert_eq!(protect(new.as_str(), 10).await, "OK");
    let expiry = server.api.newest().tasks[&old].protected_until;
    assert_eq!(protect(old.as_str(), 30).await, "DEPLOYMENT_BLOCKED");
    let mut state = ClusterState::clone(&server.api.newest());
    assert_eq!(state.tasks[&old].protected_until, expiry);
    assert_eq!(protect(old.as_str(), 0).await, "OK");

    let later = clock::now().after(Duration::from_mins(15));
    assert!(
        !state.blocks_protection(&old, later),
        "expired protection does not count"
    );
    // The logs of older servers replay without the limit.
    let command = Command::ProtectTasks {
        tasks: vec![old.clone()],
        until: Some(later),
        at: None,
    };
    state.apply(command).unwrap();
    assert_eq!(state.tasks[&old].protected_until, Some(later));
}

#[tokio::test]
async fn a_rollback_is_part_of_the_failed_deployment() {
    let server = with_service().await;
    let service = json!({"service": "web"});
    let list = async || {
        ecs(&server, "ListServiceDeployments", service.clone()).await["serviceDeployments"].take()
    };
    ecs(
        &server,
        "UpdateService",
        json!({"service": "web", "desiredCount": 1, "forceNewDeployment": true}),
    )
    .await;
    let arn = list().await[0]["serviceDeploymentArn"].take();
    ecs(
        &server,
        "StopServiceDeployment",
        json!({"serviceDeploymentArn": arn}),
    )
    .await;
    for (status, has_finished) in [
        ("ROLLBACK_IN_PROGRESS", false),
        ("ROLLBACK_SUCCESSFUL", true),
    ] {
        let described = ecs(
            &server,
            "DescribeServiceDeployments",
            json!({"serviceDeploymentArns": [arn]}),
        )
        .await;
        for newest in [&list().await[0], &described["serviceDeployments"][0]] {
            assert_eq!(newest["status"], status);
            assert_eq!(newest["finishedAt"].is_number(), has_finished);
        }
        ecs(
            &server,
            "UpdateService",
            json!({"service": "web", "desiredCount": 0}),
        )
        .await;
        until(&server, is_deployed).await;
    }
    assert_eq!(list().await.as_array().unwrap().len(), 2);
    let described =
        ecs(&server, "DescribeServices", json!({"services": ["web"]})).await["services"][0].take();
    assert_eq!(described["currentServiceDeployment"], arn);
    assert_eq!(
        described["currentServiceRevisions"][0]["runningTaskCount"],
        0
    );
    let native = server
        .native("ListServiceDeployments", &service)
        .await
        .unwrap();
    assert_eq!(native["serviceDeployments"].as_array().unwrap().len(), 3);
}

#[tokio::test]
async fn a_managed_instances_provider_reads_back_and_belongs_to_its_cluster() {
    let server = Server::start().await;
    let mut settings = json!({"infrastructureRoleArn": "role", "instanceLaunchTemplate": {"capacityOptionType": "SPOT", "instanceRequirements": {"memoryGiBPerVCpu": {"min": 0.5}}}});
    let request =
        json!({"name": "pool", "cluster": "default", "managedInstancesProvider": settings});
    let created = ecs(&server, "CreateCapacityProvider", request).await["capacityProvider"].take();
    assert_eq!(created["managedInstancesProvider"], settings);
    assert_eq!(
        [&created["cluster"], &created["type"]],
        ["default", "MANAGED_INSTANCES"]
    );
    assert!(created["autoScalingGroupProvider"].is_null());
    assert_eq!(
        no_effect::notes(&server.api.newest())[0].resources,
        ["pool"]
    );

    settings["instanceLaunchTemplate"] = json!({"monitoring": "BASIC"});
    ecs(
        &server,
        "UpdateCapacityProvider",
        json!({"name": "pool", "managedInstancesProvider": settings}),
    )
    .await;
    settings["instanceLaunchTemplate"]["capacityOptionType"] = "SPOT".into();
    let listed = ecs(
        &server,
        "DescribeCapacityProviders",
        json!({"cluster": "default"}),
    )
    .await;
    assert_eq!(
        listed["capacityProviders"][0]["managedInstancesProvider"],
        settings
    );

    join(&server, 1).await;
    let table = r#"
        RegisterTaskDefinition OK {"family": "job", "requiresCompatibilities": ["MANAGED_INSTANCES"], "containerDefinitions": [{"name": "app", "image": "app", "memory": 32}]}
        RunTask OK {"taskDefinition": "job", "capacityProviderStrategy": [{"capacityProvider": "pool", "weight": 1}]}
        CreateCluster OK {"clusterName": "other"}
        CreateCapacityProvider InvalidParameterException {"name": "new", "cluster": "default"}
        CreateCapacityProvider ClusterNotFoundException {"name": "new", "cluster": "none", "managedInstancesProvider": {"instanceLaunchTemplate": {"monitoring": "BASIC"}}}
        CreateCapacityProvider InvalidParameterException {"name": "new", "cluster": "default", "managedInstancesProvider": {"instanceLaunchTemplate": {"fipsEnabled": true}}}
        UpdateCapacityProvider InvalidParameterException {"name": "pool", "managedInstancesProvider": "text"}
        PutClusterCapacityProviders ClientException {"cluster": "other", "capacityProviders": ["pool"]}
        PutClusterCapacityProviders OK {"defaultCapacityProviderStrategy": [{"capacityProvider": "pool", "weight": 1}]}
        DeleteCapacityProvider ClientException {"capacityProvider": "pool"}
        PutClusterCapacityProviders OK {}
        DeleteCluster ClusterContainsCapacityProviderException {"cluster": "default"}
        DeleteCapacityProvider ClientException {"capacityProvider": "pool", "cluster": "other"}
        DeleteCapacityProvider OK {"capacityProvider": "pool", "cluster": "default"}
    "#;
    check_outcomes(&server, table).await;
    server
        .rejects(
            "ecs:DeleteCapacityProvider",
            json!({"capacityProvider": "pool"}),
            "capacity provider does not exist",
        )
        .await;
}

#[tokio::test]
async fn documented_refusals_have_the_codes_and_reasons_of_ecs() {
    let server = with_service().await;
    ecs(&server, "RegisterTaskDefinition", definition("large", 4096)).await;
    let deployment = server
        .field(
            "ecs:ListServiceDeployments",
            json!({"service": "web"}),
            "/serviceDeployments/0/serviceDeploymentArn",
        )
        .await;
    join(&server, 1).await;
    let task = server
        .field(
            "ecs:RunTask",
            json!({"taskDefinition": "web", "clientToken": "once", "enableExecuteCommand": true}),
            "/tasks/0/taskArn",
        )
        .await;
    // Without any host, `StartTask` fails before it looks at the deregistered one.
    join(&server, 2).await;
    let table = include_str!("services/refusals.txt")
        .replace("$TASK", &task)
        .replace("$DEPLOYMENT", &deployment)
        .replace("$HOST", &format!("{:032}", 1))
        .replace("$NONE", &"f".repeat(32));
    check_outcomes(&server, &table).await;
}

#[tokio::test]
async fn cluster_statistics_count_by_launch_type() {
    let server = with_service().await;
    let response = ecs(
        &server,
        "DescribeClusters",
        json!({"include": ["STATISTICS"]}),
    )
    .await;
    let all = response["clusters"][0]["statistics"].as_array().unwrap();
    let counted = Vec::from_iter(all.iter().filter(|pair| pair["value"] != "0"));
    assert_eq!(
        counted,
        [&json!({"name": "activeEC2ServiceCount", "value": "1"})]
    );
}
