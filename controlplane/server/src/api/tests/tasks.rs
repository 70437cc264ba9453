//! Task descriptions, network interfaces, metadata, variables, overrides and volumes that are configured at launch.

use std::collections::BTreeMap;

use roadstead_core::Command;
use roadstead_core::arn::short_name;
use roadstead_core::id::{ClusterName, ContainerInstanceId, TaskId};
use roadstead_core::resources::Resources;
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::document::user::{Grant, OperatorRole, User};
use roadstead_core::state::settings::SettingChange;
use roadstead_core::state::task::{
    Container, HealthStatus, LastStatus, TaskStateChange, TaskTimes,
};
use roadstead_proto::agent::ContainerRequest;
use roadstead_wire::protocol::Protocol;
use serde_json::{Value, json};

use super::permissions::user;
use super::server::Server;
use crate::access::task_role::Variables;
use crate::clock;
use crate::front::json_call::Via;
use crate::session::ContainerRequests;
use crate::store::document;

const HOST: &str = "0123456789abcdef0123456789abcdef";
const INTERFACES: &str = "ec2:DescribeNetworkInterfaces";
const INSTANCES: &str = "ec2:DescribeInstances";
const VOLUME_SIZE: &str = "roadstead.capability.volume-size";
const EPHEMERAL_STORAGE: &str = "roadstead.capability.ephemeral-storage";

/// Starts a server with one host and the definition `app`, which has these extra fields.
async fn start(mut definition: Value) -> Server {
    let server = Server::start().await;
    definition["family"] = "app".into();
    if definition["containerDefinitions"].is_null() {
        definition["containerDefinitions"] = json!([{"name": "c", "image": "app", "memory": 32}]);
    }
    server.ok("ecs:RegisterTaskDefinition", definition).await;
    connect(&server, &[]).await;
    server
}

async fn connect(server: &Server, attributes: &[(&str, &str)]) {
    let capabilities = [
        "ecs.capability.task-eni",
        "roadstead.capability.vpc",
        "roadstead.capability.task-endpoint",
        "roadstead.capability.advanced-parameters",
        "com.amazonaws.ecs.capability.logging-driver.awslogs",
        "com.amazonaws.ecs.capability.logging-driver.awsfirelens",
    ]
    .map(|name| (name, ""));
    let attributes = capabilities.iter().chain(attributes);
    let instance = InstanceRegistration {
        id: ContainerInstanceId::new(HOST),
        cluster: ClusterName::new("default"),
        host_name: "host".to_owned(),
        address: "192.0.2.1".to_owned(),
        agent_version: String::new(),
        registered: Resources {
            cpu_units: 4096,
            memory_mib: 4096,
            ..Resources::default()
        },
        attributes: attributes
            .map(|&(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
        network_namespace: String::new(),
    };
    let at = clock::now();
    let command = Command::RegisterContainerInstance { instance, at };
    server.api.command(command).await.unwrap();
}

async fn run(server: &Server, mut request: Value) -> TaskId {
    request["taskDefinition"] = "app".into();
    let arn = server
        .field("ecs:RunTask", request, "/tasks/0/taskArn")
        .await;
    TaskId::new(short_name(&arn))
}

/// Reports a status as the agent of an `awsvpc` task would.
async fn report(server: &Server, task: &TaskId, last_status: LastStatus) {
    let health = HealthStatus::Unknown;
    let container = Container {
        name: "c".to_owned(),
        last_status,
        exit_code: None,
        reason: None,
        runtime_id: None,
        image_digest: None,
        health,
        primary_since: None,
        port_bindings: Vec::new(),
    };
    let changes = vec![TaskStateChange {
        task: task.clone(),
        container_instance: ContainerInstanceId::new(HOST),
        last_status,
        containers: vec![container],
        health,
        times: TaskTimes::default(),
        stop_code: None,
        stopped_reason: None,
        address: Some([10, 0, 0, 17].into()),
        ports: None,
        unclean_stop: None,
    }];
    let at = clock::now();
    let command = Command::SubmitTaskStateChanges { changes, at };
    server.api.command(command).await.unwrap();
}

async fn describe(server: &Server, task: &TaskId) -> Value {
    server
        .ok("ecs:DescribeTasks", json!({"tasks": [task]}))
        .await["tasks"][0]
        .take()
}

fn detail<'a>(task: &'a Value, name: &str) -> &'a Value {
    let mut details = task["attachments"][0]["details"].as_array().unwrap().iter();
    &details.find(|detail| detail["name"] == name).unwrap()["value"]
}

fn filter(name: &str, value: &str) -> Value {
    json!({"Filter": [{"Name": name, "Value": [value]}]})
}

fn variables(server: &Server, task: &TaskId) -> BTreeMap<&'static str, String> {
    let state = server.api.newest();
    let task = &state.tasks[task];
    let definition = &state.task_definitions[&task.task_definition];
    let variables = Variables::new(&state).unwrap();
    BTreeMap::from_iter(variables.of(task, definition, &definition.content.containers[0]))
}

#[tokio::test]
async fn ec2_describes_the_interface_of_a_task_until_it_stops() {
    let server = start(json!({"networkMode": "awsvpc"})).await;
    let subnet = server.ok("ec2:DescribeSubnets", json!({})).await["subnetSet"][1].take();
    let group = json!({"GroupName": "web", "GroupDescription": "web"});
    let group = server
        .field("ec2:CreateSecurityGroup", group, "/groupId")
        .await;
    let network = json!({"awsvpcConfiguration": {"subnets": [subnet["subnetId"]], "securityGroups": [group], "assignPublicIp": "ENABLED"}});
    let id = run(&server, json!({"networkConfiguration": network})).await;
    report(&server, &id, LastStatus::Running).await;
    let task = describe(&server, &id).await;
    assert_eq!(task["availabilityZone"], subnet["availabilityZone"]);
    assert_eq!(*detail(&task, "subnetId"), subnet["subnetId"]);
    assert_eq!(detail(&task, "macAddress"), "02:52:0a:00:00:11");

    let by_id = json!({"NetworkInterfaceId": [detail(&task, "networkInterfaceId")]});
    for request in [by_id.clone(), filter("group-id", &group)] {
        let interface = server.ok(INTERFACES, request).await["networkInterfaceSet"][0].take();
        assert_eq!(interface["privateIpAddress"], "10.0.0.17");
        assert_eq!(interface["association"]["publicIp"], "10.0.0.17");
        assert_eq!(interface["vpcId"], subnet["vpcId"]);
        assert_eq!(
            interface["groupSet"],
            json!([{"groupId": group, "groupName": "web"}])
        );
    }
    // Terraform would delete the interfaces that these filters find.
    for request in [
        filter("description", "AWS Lambda VPC ENI*"),
        filter("attachment.instance-owner-id", "amazon-elb"),
        filter("attachment.attachment-id", "ela-attach-*"),
    ] {
        assert_eq!(
            server.ok(INTERFACES, request).await["networkInterfaceSet"],
            json!([])
        );
    }
    report(&server, &id, LastStatus::Stopped).await;
    server
        .rejects(INTERFACES, by_id, "InvalidNetworkInterfaceID.NotFound")
        .await;
}

#[tokio::test]
async fn a_task_without_a_network_configuration_is_in_the_defaults_of_its_zone() {
    let server = start(json!({"networkMode": "awsvpc"})).await;
    connect(&server, &[("ecs.availability-zone", "rack-2")]).await;
    let id = run(&server, json!({})).await;
    report(&server, &id, LastStatus::Running).await;
    let in_zone = filter("availability-zone", "rack-2");
    let subnet = server
        .field(
            "ec2:DescribeSubnets",
            in_zone.clone(),
            "/subnetSet/0/subnetId",
        )
        .await;
    let interface = server.ok(INTERFACES, in_zone).await["networkInterfaceSet"][0].take();
    assert_eq!(interface["subnetId"], subnet);
    assert!(interface["association"].is_null());
    assert_eq!(interface["groupSet"][0]["groupName"], "default");
}

#[tokio::test]
async fn ec2_describes_hosts_by_id_and_by_filter() {
    let server = start(json!({})).await;
    let address = "/reservationSet/0/instancesSet/0/privateIpAddress";
    for request in [
        json!({"InstanceId": ["host", "host"]}),
        filter("instance-state-name", "running"),
        filter("tag:aws:ecs:clusterName", "default"),
    ] {
        assert_eq!(server.field(INSTANCES, request, address).await, "192.0.2.1");
    }
    let other = server.ok(INSTANCES, filter("tag:Name", "other")).await;
    assert_eq!(other["reservationSet"], json!([]));
    server
        .rejects(
            INSTANCES,
            json!({"InstanceId": ["other"]}),
            "InvalidInstanceID.NotFound",
        )
        .await;
}

#[tokio::test]
async fn a_user_of_one_cluster_sees_only_its_interfaces_and_hosts() {
    let server = start(json!({"networkMode": "awsvpc"})).await;
    let id = run(&server, json!({})).await;
    report(&server, &id, LastStatus::Running).await;
    server
        .ok("ecs:CreateCluster", json!({"clusterName": "other"}))
        .await;
    for cluster in ["default", "other"] {
        let viewer = user(&server, cluster, &["sts:GetCallerIdentity"], &[]).await;
        let grant = |user: &mut User| {
            user.grants = vec![Grant {
                role: OperatorRole::Viewer,
                cluster: Some(ClusterName::new(cluster)),
            }];
        };
        document::update(&server.api, cluster, grant).await.unwrap();
        let sees = async |action: &str, pointer: &str| {
            let response = server.call(viewer.clone(), Via::Aws(Protocol::Json), action, json!({}));
            response.await.unwrap().pointer(pointer).is_some()
        };
        assert_eq!(
            sees(INTERFACES, "/networkInterfaceSet/0").await,
            cluster == "default"
        );
        // A cluster that borrows the host sees it in both APIs.
        let request = json!({"cluster": cluster, "containerInstances": [HOST]});
        let in_ecs = server.ok("ecs:DescribeContainerInstances", request).await;
        assert_eq!(
            sees(INSTANCES, "/reservationSet/0").await,
            in_ecs["failures"] == json!([])
        );
    }
}

#[tokio::test]
async fn the_exec_agent_follows_its_container() {
    let server = start(json!({"networkMode": "awsvpc"})).await;
    let agent =
        async |id: &TaskId| describe(&server, id).await["containers"][0]["managedAgents"].take();
    assert!(agent(&run(&server, json!({})).await).await.is_null());
    let id = run(&server, json!({"enableExecuteCommand": true})).await;
    assert_eq!(agent(&id).await[0]["lastStatus"], "PENDING");
    report(&server, &id, LastStatus::Running).await;
    assert_eq!(agent(&id).await[0]["lastStatus"], "RUNNING");
}

#[tokio::test]
async fn tasks_get_their_execution_environment_and_region() {
    let server = start(json!({})).await;
    let trust = json!({"Statement": [{"Effect": "Allow", "Principal": {"Service": "ecs-tasks.amazonaws.com"}, "Action": "sts:AssumeRole"}]});
    let role = json!({"RoleName": "app", "AssumeRolePolicyDocument": trust.to_string()});
    server.ok("iam:CreateRole", role).await;
    let own = json!({"containerOverrides": [{"name": "c", "environment": [{"name": "AWS_REGION", "value": "eu-west-3"}]}]});
    for (launch_type, overrides, region) in [
        ("EC2", json!({}), None),
        ("EC2", json!({"taskRoleArn": "app"}), Some("us-east-1")),
        ("FARGATE", json!({}), Some("us-east-1")),
        ("FARGATE", own, Some("eu-west-3")),
    ] {
        let id = run(
            &server,
            json!({"launchType": launch_type, "overrides": overrides}),
        )
        .await;
        let variables = variables(&server, &id);
        assert_eq!(
            variables["AWS_EXECUTION_ENV"],
            format!("AWS_ECS_{launch_type}")
        );
        for name in ["AWS_REGION", "AWS_DEFAULT_REGION"] {
            assert_eq!(variables.get(name).map(String::as_str), region);
        }
    }
}

#[tokio::test]
async fn metadata_has_the_zone_the_bridge_address_and_the_log_settings() {
    let awslogs = json!({"logDriver": "awslogs", "options": {"awslogs-group": "app", "awslogs-stream-prefix": "ecs"}});
    let firelens = json!({"logDriver": "awsfirelens", "options": {"Name": "stdout"}});
    let server = start(json!({"containerDefinitions": [
        {"name": "c", "image": "app", "memory": 32, "logConfiguration": firelens},
        {"name": "router", "image": "app", "memory": 32, "logConfiguration": awslogs, "firelensConfiguration": {"type": "fluentbit"}},
    ]})).await;
    let id = run(&server, json!({})).await;
    let uri = format!(
        "{}/task",
        variables(&server, &id)["ECS_CONTAINER_METADATA_URI_V4"]
    );
    let request = ContainerRequest {
        container_instance_id: HOST.to_owned(),
        address: "10.0.0.5".to_owned(),
        method: "GET".to_owned(),
        target: uri,
        ..ContainerRequest::default()
    };
    let response = ContainerRequests::answer(&server.api, request)
        .await
        .unwrap();
    let task: Value = serde_json::from_slice(&response.body).unwrap();
    assert_eq!(task["AvailabilityZone"], "us-east-1a");
    let (own, router) = (&task["Containers"][0], &task["Containers"][1]);
    assert_eq!(own["DockerId"], format!("{id}-0"));
    assert_eq!(own["LogDriver"], "awsfirelens");
    assert_eq!(own["Networks"][0]["IPv4Addresses"], json!(["10.0.0.5"]));
    assert_eq!(router["Networks"][0]["IPv4Addresses"], json!([]));
    assert_eq!(
        router["LogOptions"]["awslogs-stream"],
        format!("ecs/router/{id}")
    );
}

fn launch_volume() -> Value {
    json!({"volumes": [{"name": "data", "configuredAtLaunch": true}]})
}

fn volumes(ebs: &Value) -> Value {
    json!([{"name": "data", "managedEBSVolume": ebs}])
}

#[tokio::test]
async fn a_volume_configuration_reads_back_and_can_be_changed_and_cleared() {
    let server = start(launch_volume()).await;
    let first = volumes(&json!({
        "sizeInGiB": 10, "encrypted": false, "roleArn": "arn:aws:iam::000000000000:role/ebs", "filesystemType": "xfs", "iops": 3000,
        "tagSpecifications": [{"resourceType": "volume", "propagateTags": "SERVICE", "tags": [{"key": "a", "value": "b"}]}],
    }));
    let request = json!({"serviceName": "web", "taskDefinition": "app", "desiredCount": 0, "volumeConfigurations": first});
    let created = server.ok("ecs:CreateService", request).await["service"]["deployments"][0].take();
    assert_eq!(created["volumeConfigurations"], first);
    let update = async |volumes: &Value| {
        let request = json!({"service": "web", "volumeConfigurations": volumes});
        server.ok("ecs:UpdateService", request).await["service"]["deployments"][0].take()
    };
    assert_eq!(update(&first).await["id"], created["id"]);
    assert_eq!(update(&Value::Null).await["volumeConfigurations"], first);
    let second = volumes(&json!({"sizeInGiB": 20}));
    let changed = update(&second).await;
    assert_eq!(changed["volumeConfigurations"], second);
    assert_ne!(changed["id"], created["id"]);
    let plain = json!({"family": "plain", "containerDefinitions": [{"name": "c", "image": "app", "memory": 32}]});
    server.ok("ecs:RegisterTaskDefinition", plain).await;
    for (family, expected) in [("plain", Value::Null), ("app", second)] {
        let request = json!({"service": "web", "taskDefinition": family});
        server.ok("ecs:UpdateService", request).await;
        assert_eq!(update(&Value::Null).await["volumeConfigurations"], expected);
    }
    assert!(update(&json!([])).await["volumeConfigurations"].is_null());
}

#[tokio::test]
async fn volume_settings_that_cannot_be_honoured_are_rejected() {
    let server = start(launch_volume()).await;
    let service = json!({"serviceName": "web", "taskDefinition": "app", "desiredCount": 0});
    server.ok("ecs:CreateService", service.clone()).await;
    let encrypted = volumes(&json!({"sizeInGiB": 1, "encrypted": true}));
    let kept = json!({"sizeInGiB": 1, "terminationPolicy": {"deleteOnTermination": false}});
    for (list, expected) in [
        (encrypted.clone(), "encrypted-disks"),
        (
            volumes(&json!({"sizeInGiB": 1, "kmsKeyId": "key"})),
            "encrypted-disks",
        ),
        (
            volumes(&json!({"sizeInGiB": 1, "snapshotId": "snap-1"})),
            "snapshotId",
        ),
        (volumes(&json!({"sizeInGiB": 0})), "1 to 65536"),
        (volumes(&kept), "scope shared"),
        (
            json!([{"name": "other", "managedEBSVolume": {"sizeInGiB": 1}}]),
            "no such volume",
        ),
    ] {
        for (action, mut request) in [
            ("ecs:RunTask", json!({"taskDefinition": "app"})),
            (
                "ecs:StartTask",
                json!({"taskDefinition": "app", "containerInstances": [HOST]}),
            ),
            ("ecs:CreateService", service.clone()),
            ("ecs:UpdateService", json!({"service": "web"})),
        ] {
            request["volumeConfigurations"] = list.clone();
            server.rejects(action, request, expected).await;
        }
    }
    let setting = Command::ChangeSetting(SettingChange::EncryptedDisks(true));
    server.api.command(setting).await.unwrap();
    server
        .ok(
            "ecs:UpdateService",
            json!({"service": "web", "volumeConfigurations": encrypted}),
        )
        .await;
}

#[tokio::test]
async fn disk_limits_from_a_request_need_an_agent_that_enforces_them() {
    let server = start(launch_volume()).await;
    let request = json!({
        "taskDefinition": "app",
        "volumeConfigurations": volumes(&json!({"sizeInGiB": 7})),
        "overrides": {"ephemeralStorage": {"sizeInGiB": 30}},
    });
    for only in [VOLUME_SIZE, EPHEMERAL_STORAGE] {
        connect(&server, &[(only, "")]).await;
        let reason = server.field("ecs:RunTask", request.clone(), "/failures/0/reason");
        assert_eq!(reason.await, "ATTRIBUTE");
    }
    connect(&server, &[(VOLUME_SIZE, ""), (EPHEMERAL_STORAGE, "")]).await;
    let id = run(&server, request.clone()).await;
    assert_eq!(server.api.newest().tasks[&id].settings.volume_gib, Some(7));
    let task = describe(&server, &id).await;
    assert_eq!(task["overrides"], request["overrides"]);
    assert_eq!(task["ephemeralStorage"]["sizeInGiB"], 30);
    assert_eq!(detail(&task, "volumeName"), "data");
}

#[tokio::test]
async fn an_environment_file_in_an_override_needs_permission_on_every_path() {
    const FILE: &str = "arn:aws:s3:::config/prod.env";
    let server = start(json!({})).await;
    let files = json!([{"type": "s3", "value": FILE}]);
    let overrides = json!({"containerOverrides": [{"name": "c", "environmentFiles": files}]});
    let id = run(&server, json!({"overrides": overrides})).await;
    let task = describe(&server, &id).await;
    assert_eq!(
        task["overrides"]["containerOverrides"][0]["environmentFiles"],
        files
    );
    let state = server.api.newest();
    let stored = &state.tasks[&id];
    let sized = stored.sized(&state.task_definitions[&stored.task_definition]);
    assert_eq!(
        sized.content.containers[0].advanced.environment_files,
        [FILE]
    );

    let target = json!({"Arn": task["clusterArn"], "EcsParameters": {"TaskDefinitionArn": "app"}, "Input": overrides.to_string()});
    let mut rule_target = target.clone();
    rule_target["Id"] = "1".into();
    server
        .ok(
            "events:PutRule",
            json!({"Name": "rule", "ScheduleExpression": "rate(1 day)"}),
        )
        .await;
    let denied = user(
        &server,
        "denied",
        &["ecs:*", "events:*", "scheduler:*"],
        &[],
    )
    .await;
    let allowed = user(
        &server,
        "allowed",
        &["ecs:*", "events:*", "scheduler:*", "s3:GetObject"],
        &[],
    )
    .await;
    for (action, request) in [
        (
            "ecs:RunTask",
            json!({"taskDefinition": "app", "overrides": overrides}),
        ),
        (
            "ecs:StartTask",
            json!({"taskDefinition": "app", "containerInstances": [HOST], "overrides": overrides}),
        ),
        (
            "events:PutTargets",
            json!({"Rule": "rule", "Targets": [rule_target]}),
        ),
        (
            "scheduler:CreateSchedule",
            json!({"Name": "job", "ScheduleExpression": "rate(1 day)", "Target": target}),
        ),
    ] {
        server
            .expect(&denied, action, &request, Err("s3:GetObject"))
            .await;
        server.expect(&allowed, action, &request, Ok(())).await;
    }
}
