//! Express services, on a server without hosts. A deployment completes only if it needs no task.

use std::time::Duration;

use roadstead_core::ClusterState;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::principal::Principal;
use roadstead_core::state::release::{ReleaseChange, Status};
use roadstead_core::state::service::ServiceStatus;
use roadstead_proto::console::{projects_rpc, releases_rpc, settings_rpc};
use serde_json::{Value, from_value, json};

use super::permissions::user;
use super::server::Server;
use crate::api::table;
use crate::front::json_call::Via;

const AWS: Via = Via::Aws(roadstead_wire::protocol::Protocol::Json);
const CREATE: &str = "ecs:CreateExpressGatewayService";
const DESCRIBE: &str = "ecs:DescribeExpressGatewayService";
const UPDATE: &str = "ecs:UpdateExpressGatewayService";
const DELETE: &str = "ecs:DeleteExpressGatewayService";
const ARN: &str = "arn:aws:ecs:us-east-1:000000000000:service/default/web";
const ROLE: &str = "arn:aws:iam::000000000000:role/app";
const NAME: &str = "ex-web-24d634bb";

fn merged(mut base: Value, more: &Value) -> Value {
    base.as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    base
}

fn new(more: &Value) -> Value {
    let base = json!({"serviceName": "web", "infrastructureRoleArn": ROLE, "primaryContainer": {"image": "app:1"}, "scalingTarget": {"minTaskCount": 0}});
    merged(base, more)
}

fn web(more: &Value) -> Value {
    merged(json!({"serviceArn": ARN}), more)
}

async fn start() -> Server {
    let server = Server::start().await;
    server
        .rejects(CREATE, new(&json!({})), "load-balancer-domain")
        .await;
    let domain = from_value(json!({"name": "load-balancer-domain", "value": "example.com"}));
    server
        .grpc(&settings_rpc::PutSetting.0, &domain.unwrap())
        .await
        .unwrap();
    server
}

async fn with_service(more: Value) -> Server {
    let server = start().await.with_security_groups(&["sg-1", "sg-2"]).await;
    server.ok(CREATE, new(&more)).await;
    server
}

async fn describe(server: &Server) -> Value {
    server
        .ok(DESCRIBE, web(&json!({"include": ["TAGS"]})))
        .await["service"]
        .take()
}

async fn assert_configuration(server: &Server, expected: &Value) {
    let actual = &describe(server).await["activeConfigurations"][0];
    for (field, value) in expected.as_object().unwrap() {
        assert_eq!(&actual[field], value, "{field}");
    }
}

async fn until(server: &Server, condition: impl Fn(&ClusterState) -> bool) {
    let mut states = server.api.node.watch();
    let reached = tokio::time::timeout(
        Duration::from_secs(30),
        states.wait_for(|state| condition(state)),
    )
    .await
    .is_ok();
    assert!(
        reached,
        "{:?}",
        server.api.newest().releases.values().next_back()
    );
}

fn assert_nothing_remains(server: &Server) {
    let state = server.api.newest();
    let kinds = [
        DocumentKind::Project,
        DocumentKind::ScalableTarget,
        DocumentKind::ScalingPolicy,
        DocumentKind::CertificateOrder,
    ];
    assert_eq!(kinds.map(|kind| state.documents_of(kind).count()), [0; 4]);
    let counts = [
        state.load_balancers.len(),
        state.listeners.len(),
        state.target_groups.len(),
        state.certificates.len(),
        state.releases.len(),
    ];
    assert_eq!(counts, [0; 5]);
    assert!(
        !state
            .task_definitions
            .values()
            .any(|revision| revision.active())
    );
}

fn every_field(number: u16, metric: &str, architecture: &str) -> Value {
    let text = format!("v{number}");
    json!({
        "executionRoleArn": format!("{ROLE}-execution-{text}"), "taskRoleArn": format!("{ROLE}-{text}"),
        "cpu": (512 * number).to_string(), "memory": (1024 * number).to_string(), "cpuArchitecture": architecture,
        "healthCheckPath": format!("/{text}"),
        "networkConfiguration": {"securityGroups": [format!("sg-{number}")]},
        "scalingTarget": {"minTaskCount": number, "maxTaskCount": number + 1, "autoScalingMetric": metric, "autoScalingTargetValue": 40 + number},
        "primaryContainer": {
            "image": text, "containerPort": 8000 + number, "command": [text, ""],
            "environment": [{"name": "A", "value": text}, {"name": "EMPTY", "value": ""}],
            "secrets": [{"name": "B", "valueFrom": text}],
            "repositoryCredentials": {"credentialsParameter": text},
            "awsLogsConfiguration": {"logGroup": text, "logStreamPrefix": text},
        },
    })
}

#[tokio::test]
async fn every_field_reads_back_and_can_be_changed_and_cleared() {
    let first = every_field(1, "REQUEST_COUNT_PER_TARGET", "ARM64");
    let server = with_service(first.clone()).await;
    assert_configuration(&server, &first).await;
    let mut second = every_field(2, "AVERAGE_MEMORY", "X86_64");
    server.ok(UPDATE, web(&second)).await;
    assert_configuration(&server, &second).await;

    let partial =
        json!({"primaryContainer": {"image": "v3"}, "scalingTarget": {"maxTaskCount": 9}});
    server.ok(UPDATE, web(&partial)).await;
    second["primaryContainer"]["image"] = "v3".into();
    second["scalingTarget"]["maxTaskCount"] = 9.into();
    assert_configuration(&server, &second).await;

    let bare = json!({"image": "v3", "containerPort": 8002, "awsLogsConfiguration": {"logGroup": "v2", "logStreamPrefix": "v2"}});
    let cleared = json!({"taskRoleArn": null, "primaryContainer": bare});
    let omitting = web(&merged(second.clone(), &cleared));
    server.ok(UPDATE, omitting.clone()).await;
    assert_configuration(&server, &second).await;

    // Terraform omits the settings that it removes.
    let terraform = Principal::Operator("terraform".to_owned());
    server.call(terraform, AWS, UPDATE, omitting).await.unwrap();
    assert_configuration(&server, &cleared).await;

    server.ok(UPDATE, web(&second)).await;
    let empty = json!({"taskRoleArn": "", "executionRoleArn": "", "cpuArchitecture": "", "networkConfiguration": {"securityGroups": []},
        "primaryContainer": {"image": "v3", "command": [], "environment": [], "secrets": [], "repositoryCredentials": {}}});
    server.ok(UPDATE, web(&empty)).await;
    let others =
        json!({"executionRoleArn": null, "cpuArchitecture": null, "networkConfiguration": null});
    assert_configuration(&server, &merged(cleared, &others)).await;
}

#[tokio::test]
async fn a_rejected_creation_leaves_nothing() {
    let server = start().await;
    for (more, expected) in [
        (
            json!({"infrastructureRoleArn": null}),
            "infrastructureRoleArn",
        ),
        (json!({"primaryContainer": null}), "primaryContainer.image"),
        (json!({"serviceName": "a b"}), "serviceName"),
        (json!({"cluster": "missing"}), "ClusterNotFound"),
        (json!({"healthCheckPath": "ping"}), "must begin with /"),
        (json!({"taskDefinitionArn": "own"}), "cannot be combined"),
        (
            json!({"networkConfiguration": {"subnets": ["subnet-1"]}}),
            "subnet-1",
        ),
        (
            json!({"scalingTarget": {"autoScalingMetric": "LOAD"}}),
            "autoScalingMetric",
        ),
        (
            json!({"scalingTarget": {"minTaskCount": 3, "maxTaskCount": 2}}),
            "Minimum capacity",
        ),
        (
            json!({"tags": [{"key": "roadstead:project", "value": "other"}]}),
            "service web",
        ),
    ] {
        server.rejects(CREATE, new(&more), expected).await;
        assert_nothing_remains(&server);
    }
    server
        .rejects(DESCRIBE, web(&json!({})), "ResourceNotFound")
        .await;
}

#[tokio::test]
async fn a_failed_update_restores_the_image_the_port_and_the_health_check() {
    let server = with_service(json!({})).await;
    until(&server, |state| {
        state
            .releases
            .values()
            .all(|release| release.status == Status::Succeeded)
    })
    .await;
    let before = describe(&server).await["activeConfigurations"][0].take();
    server
        .ok(UPDATE, web(&every_field(1, "AVERAGE_CPU", "ARM64")))
        .await;
    let stop = json!({"serviceDeploymentArn": describe(&server).await["currentDeployment"]});
    server.ok("ecs:StopServiceDeployment", stop).await;
    until(&server, |state| {
        state
            .releases
            .values()
            .any(|release| release.rollback_start.is_some() && release.next == release.steps.len())
    })
    .await;
    let expected = json!({"primaryContainer": before["primaryContainer"], "healthCheckPath": "/ping", "cpu": "256", "networkConfiguration": null,
        "ingressPaths": [{"accessType": "PUBLIC", "endpoint": format!("{NAME}.example.com")}]});
    assert_configuration(&server, &expected).await;
    assert!(describe(&server).await["status"]["statusReason"].is_string());
}

#[tokio::test]
async fn an_update_without_changes_deploys_again() {
    let server = with_service(json!({})).await;
    let before = describe(&server).await["activeConfigurations"][0].take();
    let updated = server
        .ok(
            UPDATE,
            web(&json!({"primaryContainer": {"image": "app:1"}})),
        )
        .await;
    let after = &updated["service"]["targetConfiguration"];
    assert_eq!(after["taskDefinitionArn"], before["taskDefinitionArn"]);
    assert_ne!(after["serviceRevisionArn"], before["serviceRevisionArn"]);
}

#[tokio::test]
async fn concurrent_creations_share_the_port_but_not_a_name() {
    let server = start().await;
    let names = [
        json!("web"),
        json!("web"),
        json!("WEB"),
        json!("_".repeat(255)),
        Value::Null,
    ];
    let calls = names.map(|name| server.aws(CREATE, new(&json!({"serviceName": name}))));
    let outcomes = futures_util::future::join_all(calls).await;
    let errors = Vec::from_iter(outcomes.into_iter().filter_map(Result::err));
    assert!(
        matches!(&errors[..], [only] if only.message.contains("already exists")),
        "{errors:?}"
    );
    assert_eq!(server.api.newest().listeners.len(), 4);
}

#[tokio::test]
async fn an_update_never_deploys_a_revision_that_another_client_has_just_registered() {
    let server = with_service(json!({})).await;
    until(&server, |state| {
        state
            .releases
            .values()
            .all(|release| !release.status.is_active())
    })
    .await;
    let staged = server.api.transaction().await.unwrap();
    let input = roadstead_wire::json::parse(&web(&json!({"cpu": "512"})).to_string()).unwrap();
    table::find(UPDATE)
        .unwrap()
        .call_json(&staged, &input)
        .await
        .unwrap();
    server
        .ok("ecs:RegisterTaskDefinition", definition(NAME, "Main"))
        .await;
    assert!(!server.api.commit(&staged).await.unwrap());
}

fn definition(family: &str, container: &str) -> Value {
    json!({"family": family, "networkMode": "awsvpc", "memory": "64", "containerDefinitions": [
        {"name": "sidecar", "image": "proxy"},
        {"name": container, "image": "own", "portMappings": [{"containerPort": 80}]},
    ]})
}

#[tokio::test]
async fn a_users_task_definition_keeps_its_sidecar_and_outlives_the_service() {
    let server = start().await;
    let request = new(&json!({"primaryContainer": null, "taskDefinitionArn": "own"}));
    server
        .ok("ecs:RegisterTaskDefinition", definition("own", "app"))
        .await;
    server.rejects(CREATE, request.clone(), "named Main").await;
    server
        .ok("ecs:RegisterTaskDefinition", definition("own", "Main"))
        .await;
    server.ok(CREATE, request).await;
    server
        .ok(
            UPDATE,
            web(&json!({"primaryContainer": {"image": "app:2"}})),
        )
        .await;
    let pointer = "/taskDefinition/containerDefinitions/0/name";
    assert_eq!(
        server
            .field(
                "ecs:DescribeTaskDefinition",
                json!({"taskDefinition": NAME}),
                pointer
            )
            .await,
        "sidecar"
    );
    server
        .ok(
            "ecs:UpdateService",
            json!({"service": "web", "taskDefinition": "own"}),
        )
        .await;
    assert_configuration(
        &server,
        &json!({"primaryContainer": {"image": "own", "containerPort": 80}}),
    )
    .await;
    server.ok(DELETE, web(&json!({}))).await;
    let families = server
        .ok(
            "ecs:ListTaskDefinitionFamilies",
            json!({"status": "ACTIVE"}),
        )
        .await;
    assert_eq!(families["families"], json!(["own"]));
}

#[tokio::test]
async fn a_service_in_a_private_subnet_is_internal() {
    let server = start().await;
    let vpc = server
        .field(
            "ec2:CreateVpc",
            json!({"CidrBlock": "10.0.0.0/16"}),
            "/vpc/vpcId",
        )
        .await;
    let subnet = server
        .field(
            "ec2:CreateSubnet",
            json!({"VpcId": vpc, "CidrBlock": "10.0.1.0/24"}),
            "/subnet/subnetId",
        )
        .await;
    server
        .ok(
            CREATE,
            new(&json!({"networkConfiguration": {"subnets": [subnet]}})),
        )
        .await;
    let paths = json!([{"accessType": "PRIVATE", "endpoint": format!("{NAME}.elb.internal")}]);
    assert_configuration(&server, &json!({"ingressPaths": paths})).await;
    server
        .rejects(
            UPDATE,
            web(&json!({"networkConfiguration": {}})),
            "cannot move",
        )
        .await;
}

#[tokio::test]
async fn aws_clients_see_the_management_type_and_only_their_own_tags() {
    let server = with_service(json!({"tags": [{"key": "old", "value": "1"}]})).await;
    let tags = json!([{"key": "team", "value": "shop"}]);
    server
        .ok("ecs:TagResource", json!({"resourceArn": ARN, "tags": tags}))
        .await;
    let untag = |key: &str| json!({"resourceArn": ARN, "tagKeys": [key]});
    server.ok("ecs:UntagResource", untag("old")).await;
    server
        .rejects("ecs:UntagResource", untag("roadstead:project"), "Express")
        .await;
    let listed = server
        .ok("ecs:ListTagsForResource", json!({"resourceArn": ARN}))
        .await;
    let plain = server
        .ok(
            "ecs:DescribeServices",
            json!({"services": ["web"], "include": ["TAGS"]}),
        )
        .await;
    for view in [&describe(&server).await, &listed, &plain["services"][0]] {
        assert_eq!(view["tags"], tags);
    }
    assert_eq!(plain["services"][0]["resourceManagementType"], "ECS");
    for (kind, expected) in [("ECS", Some(ARN)), ("CUSTOMER", None)] {
        let listed = server
            .ok("ecs:ListServices", json!({"resourceManagementType": kind}))
            .await;
        assert_eq!(listed["serviceArns"][0].as_str(), expected);
    }
}

#[tokio::test]
async fn a_deletion_removes_everything_or_nothing() {
    let server = with_service(json!({})).await;
    let limited = user(&server, "ci", &["*"], &["acm:DeleteCertificate"]).await;
    server
        .expect(
            &limited,
            DELETE,
            &web(&json!({})),
            Err("acm:DeleteCertificate"),
        )
        .await;
    server
        .rejects(
            "ecs:DeleteService",
            json!({"service": "web", "force": true}),
            "DeleteExpressGatewayService",
        )
        .await;
    let deleted = server.ok(DELETE, web(&json!({}))).await;
    assert_eq!(
        deleted["service"]["status"],
        json!({"statusCode": "DRAINING"})
    );
    assert_nothing_remains(&server);
    server
        .rejects(UPDATE, web(&json!({})), "ServiceNotActive")
        .await;
    until(&server, |state| {
        state
            .services
            .values()
            .all(|service| service.status == ServiceStatus::Inactive)
    })
    .await;
    assert_eq!(describe(&server).await["status"]["statusCode"], "INACTIVE");
    server.ok(CREATE, new(&json!({}))).await;
}

#[tokio::test]
async fn ctl_can_delete_the_project_but_not_deploy_to_it() {
    let server = with_service(json!({})).await;
    let up = from_value(json!({"spec": {"project": {"name": NAME}, "up": true}})).unwrap();
    let error = server
        .grpc(&releases_rpc::SubmitRelease.0, &up)
        .await
        .unwrap_err();
    assert!(error.message().contains("Express"), "{error}");
    let down = async |follow: bool| {
        let request = from_value(json!({"name": NAME, "follow": follow})).unwrap();
        server
            .grpc(&projects_rpc::DeleteProject.0, &request)
            .await
            .unwrap()
    };
    down(false).await;
    while !down(true).await.done() {
        until(&server, |state| {
            state
                .services
                .values()
                .all(|service| service.status != ServiceStatus::Draining)
        })
        .await;
    }
    assert_nothing_remains(&server);
}

#[tokio::test]
async fn an_update_removes_security_groups_that_no_release_has_recorded() {
    let groups = |ids: &[&str]| json!({"networkConfiguration": {"securityGroups": ids}});
    let server = with_service(groups(&["sg-1"])).await;
    let project = server
        .api
        .newest()
        .declarations
        .keys()
        .next()
        .unwrap()
        .clone();
    let forget = ReleaseChange::ForgetDeclarations(project).at(crate::clock::now());
    server.api.command(forget).await.unwrap();

    server
        .ok(UPDATE, web(&json!({"cpu": "512", "memory": "1024"})))
        .await;
    let has_group = || {
        json!(server.api.newest().services.values().next().unwrap().spec)
            .to_string()
            .contains("sg-1")
    };
    assert!(has_group());

    server.ok(UPDATE, web(&groups(&[]))).await;
    assert!(!has_group());
}

/// Creates the role of `ROLE`, with AWS's managed policy for it.
async fn create_infrastructure_role(server: &Server, trusted: &str) {
    let trust = json!({"Statement": [{"Effect": "Allow", "Principal": {"Service": trusted}, "Action": "sts:AssumeRole"}]});
    let role = json!({"RoleName": "app", "AssumeRolePolicyDocument": trust.to_string()});
    server.ok("iam:CreateRole", role).await;
    let policy =
        "arn:aws:iam::aws:policy/service-role/AmazonECSInfrastructureRoleforExpressGatewayServices";
    server
        .ok(
            "iam:AttachRolePolicy",
            json!({"RoleName": "app", "PolicyArn": policy}),
        )
        .await;
}

#[tokio::test]
async fn a_pipeline_needs_only_the_express_actions_and_the_infrastructure_role() {
    let server = start().await;
    create_infrastructure_role(&server, "ecs.amazonaws.com").await;
    let pipeline = user(
        &server,
        "ci",
        &[CREATE, UPDATE, DELETE, "iam:PassRole"],
        &[],
    )
    .await;
    let call = async |action, input| {
        server
            .call(pipeline.clone(), AWS, action, input)
            .await
            .unwrap()
    };
    let has_succeeded = |state: &ClusterState| {
        state
            .releases
            .values()
            .all(|release| release.status == Status::Succeeded)
    };

    call(
        CREATE,
        new(&json!({"tags": [{"key": "team", "value": "shop"}]})),
    )
    .await;
    until(&server, has_succeeded).await;
    let change = json!({"primaryContainer": {"image": "app:2"}, "healthCheckPath": "/", "scalingTarget": {"maxTaskCount": 3}});
    call(UPDATE, web(&change)).await;
    until(&server, has_succeeded).await;

    call(DELETE, web(&json!({}))).await;
    assert_nothing_remains(&server);
}

#[tokio::test]
async fn the_infrastructure_role_adds_no_other_right() {
    for (trusted, allowed, more, expected) in [
        (
            "ecs.amazonaws.com",
            CREATE,
            json!({}),
            "you do not have iam:PassRole",
        ),
        (
            "ecs-tasks.amazonaws.com",
            "iam:PassRole",
            json!({}),
            "does not trust ecs.amazonaws.com",
        ),
        (
            "ecs.amazonaws.com",
            "iam:PassRole",
            json!({"primaryContainer": {"image": "app", "secrets": [{"name": "A", "valueFrom": "other"}]}}),
            "secretsmanager:GetSecretValue",
        ),
    ] {
        let server = start().await;
        create_infrastructure_role(&server, trusted).await;
        let pipeline = user(&server, "ci", &[CREATE, allowed], &[]).await;

        let fault = server
            .call(pipeline, AWS, CREATE, new(&more))
            .await
            .unwrap_err();
        assert!(fault.message.contains(expected), "{}", fault.message);
        assert_nothing_remains(&server);
    }
}
