//! Host access, the execution role's denials, and the boundaries of a cluster's operator.

use roadstead_core::id::TaskId;
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::principal::Principal;
use roadstead_core::state::service::Service;
use roadstead_core::{Command, arn};
use roadstead_proto::console::{
    hosts_rpc, image_registry_rpc, membership_rpc, operators_rpc, settings_rpc,
};
use serde_json::{Value, json};

use super::fixture::{Call, Fixture, behind, plain};
use crate::access::container::check_execution_role;

const REGISTER: &str = "ecs:RegisterTaskDefinition";
const ROLE: &str = "arn:aws:iam::000000000000:role/execution";
const IMAGE: &str = "registry.example.com/app:1";

fn admin() -> Principal {
    Principal::Operator("operator".to_owned())
}

async fn configure_registry(fixture: &Fixture) {
    let address = json!({"address": "registry.example.com"});
    fixture
        .rpc(&image_registry_rpc::ConfigureRegistry.0, address)
        .await;
}

fn with(field: &str, value: Value) -> Value {
    let mut definition = plain("app");
    definition[field] = value;
    definition
}

fn with_in_container(field: &str, value: Value) -> Value {
    let mut definition = plain("app");
    definition["containerDefinitions"][0][field] = value;
    definition
}

fn with_mount(kind: &str, device: &str, options: &str) -> Value {
    let docker = json!({"driverOpts": {"type": kind, "device": device, "o": options}});
    with(
        "volumes",
        json!([{"name": "v", "dockerVolumeConfiguration": docker}]),
    )
}

async fn set(fixture: &Fixture, name: &str, value: &str) {
    fixture
        .rpc(
            &settings_rpc::PutSetting.0,
            json!({"name": name, "value": value}),
        )
        .await;
}

async fn finding(fixture: &Fixture, about: &str) -> Option<String> {
    let findings = fixture
        .rpc(&hosts_rpc::Diagnose.0, json!({}))
        .await
        .findings;
    findings
        .into_iter()
        .find(|finding| finding.about() == about)?
        .found
}

#[tokio::test]
async fn critical_priority_needs_its_own_permission() {
    let fixture = Fixture::create().await;
    let user = fixture.operator_of("default").await;
    let register = |priority| {
        Call::Json(
            REGISTER,
            with_in_container("dockerLabels", json!({"roadstead.priority": priority})),
        )
    };

    fixture.call(&user, &register("low")).await.unwrap();
    fixture
        .assert_fails(
            &user,
            &register(" CRITICAL"),
            "roadstead:UseCriticalPriority",
        )
        .await;
}

#[tokio::test]
async fn every_setting_that_reaches_the_host_needs_use_host_and_is_named() {
    let fixture = Fixture::create().await;
    let user = fixture.operator_of("default").await;
    let tmpfs = |options: Value| json!({"tmpfs": [{"containerPath": "/sys", "size": 1, "mountOptions": options}]});
    let linux = |parameters| with_in_container("linuxParameters", parameters);
    let sysctl = json!([{"namespace": "net/../kernel/core_pattern", "value": "x"}]);
    for (definition, setting) in [
        (
            with_mount("none", "../../../../etc", "bind"),
            "driverOpts of volume v",
        ),
        (
            with_mount("overlay", "overlay", "lowerdir=/etc:/tmp"),
            "driverOpts of volume v",
        ),
        (
            with(
                "volumes",
                json!([{"name": "v", "host": {"sourcePath": "/etc"}}]),
            ),
            "the host path of volume v",
        ),
        (with("pidMode", json!("host")), "pidMode host"),
        (with("ipcMode", json!("host")), "ipcMode host"),
        (
            with_in_container("privileged", json!(true)),
            "privileged of container app",
        ),
        (
            with_in_container("systemControls", sysctl),
            "systemControls",
        ),
        (
            with_in_container("roadstead", json!({"seccompUnconfined": true})),
            "seccompUnconfined",
        ),
        (
            linux(json!({"capabilities": {"add": ["SYS_ADMIN"]}})),
            "capabilities.add",
        ),
        (
            linux(json!({"devices": [{"hostPath": "/dev/sda"}]})),
            "devices",
        ),
        (linux(tmpfs(json!(["remount", "rw"]))), "tmpfs.mountOptions"),
        (
            linux(tmpfs(json!(["mode=1777,rbind"]))),
            "tmpfs.mountOptions",
        ),
    ] {
        let expected = format!("allows the roadstead:UseHost action; it is needed for {setting}");
        fixture
            .assert_fails(&user, &Call::Json(REGISTER, definition), &expected)
            .await;
    }
    let nfs = Call::Json(
        REGISTER,
        with_mount("nfs", ":/files", "addr=192.0.2.5,nfsvers=4"),
    );
    for confined in [
        with_mount("tmpfs", "tmpfs", "size=1m"),
        linux(tmpfs(json!(["exec", "mode=1777"]))),
    ] {
        fixture
            .call(&user, &Call::Json(REGISTER, confined))
            .await
            .unwrap();
    }
    fixture.assert_fails(&user, &nfs, "roadstead:UseHost").await;
}

#[tokio::test]
async fn a_stored_definition_with_a_hidden_host_mount_is_listed_and_cannot_be_run() {
    let fixture = Fixture::create().await;
    assert_eq!(finding(&fixture, "task definitions").await, None);
    fixture
        .server
        .ok(REGISTER, with_mount("none", "../../etc", "bind"))
        .await;
    assert!(
        finding(&fixture, "task definitions")
            .await
            .unwrap()
            .ends_with("mount options: app:1")
    );
    let run = Call::Json("ecs:RunTask", json!({"taskDefinition": "app"}));
    fixture
        .assert_fails(
            &fixture.operator_of("default").await,
            &run,
            "roadstead:UseHost",
        )
        .await;
}

#[tokio::test]
async fn inherited_extensions_need_the_same_permission_as_written_ones() {
    let fixture = Fixture::create().await;
    fixture
        .server
        .ok(
            REGISTER,
            with_in_container("roadstead", json!({"seccompUnconfined": true})),
        )
        .await;
    let copy = Call::Json(REGISTER, plain("app"));
    fixture
        .assert_fails(
            &fixture.operator_of("default").await,
            &copy,
            "seccompUnconfined",
        )
        .await;
}

#[tokio::test]
async fn a_denial_of_the_execution_role_applies_at_launch_for_every_caller() {
    let fixture = Fixture::create().await;
    let trust = json!({"Statement": {"Effect": "Allow", "Principal": {"Service": "ecs-tasks.amazonaws.com"}, "Action": "sts:AssumeRole"}});
    fixture
        .server
        .ok(
            "iam:CreateRole",
            json!({"RoleName": "execution", "AssumeRolePolicyDocument": trust.to_string()}),
        )
        .await;
    let mut definition =
        with_in_container("secrets", json!([{"name": "A", "valueFrom": "password"}]));
    definition["executionRoleArn"] = ROLE.into();
    fixture.server.ok(REGISTER, definition).await;
    fixture.connect_host().await;
    let task = fixture
        .server
        .field(
            "ecs:RunTask",
            json!({"taskDefinition": "app"}),
            "/tasks/0/taskArn",
        )
        .await;
    let check = || {
        let state = fixture.server.api.newest();
        check_execution_role(&state, &state.tasks[&TaskId::new(arn::short_name(&task))])
            .map_err(|denial| denial.message)
    };
    assert_eq!(check(), Ok(()));

    let deny =
        json!({"Effect": "Deny", "Action": "secretsmanager:GetSecretValue", "Resource": "*"});
    let own = json!({"RoleName": "execution", "PolicyName": "own", "PolicyDocument": json!({"Statement": deny}).to_string()});
    fixture.server.ok("iam:PutRolePolicy", own).await;
    assert!(
        check()
            .unwrap_err()
            .ends_with("explicit deny in an identity-based policy")
    );
    fixture
        .server
        .ok(
            "iam:DeleteRolePolicy",
            json!({"RoleName": "execution", "PolicyName": "own"}),
        )
        .await;

    let mut deny = deny;
    deny["Principal"] = json!({"AWS": ROLE});
    let policy =
        json!({"SecretId": "password", "ResourcePolicy": json!({"Statement": deny}).to_string()});
    fixture
        .server
        .ok("secretsmanager:PutResourcePolicy", policy)
        .await;
    assert!(
        check()
            .unwrap_err()
            .ends_with("explicit deny in a resource-based policy")
    );
}

#[tokio::test]
async fn an_unreadable_policy_denies() {
    let fixture = Fixture::create().await;
    let alice = fixture.user("alice", &["*"], &[]).await;
    let damage = async |kind, name: &str| {
        let id = DocumentId {
            kind,
            name: name.to_owned(),
        };
        let before = fixture
            .server
            .api
            .newest()
            .documents
            .get(&id)
            .map(ToString::to_string);
        assert!(before.is_some(), "{name}");
        fixture
            .server
            .api
            .command(Command::ChangeDocument {
                id,
                before,
                after: Some("{".to_owned()),
            })
            .await
            .unwrap();
    };
    fixture
        .server
        .ok("ecr:CreateRepository", json!({"repositoryName": "app"}))
        .await;
    damage(DocumentKind::Repository, "app").await;
    let images = Call::Json("ecr:ListImages", json!({"repositoryName": "app"}));
    fixture
        .assert_fails(&alice, &images, "explicit deny in a resource-based policy")
        .await;

    let deny = json!({"Version": "2012-10-17", "Statement": {"Effect": "Deny", "Action": "iam:*", "Resource": "*"}});
    let policy = fixture
        .server
        .field(
            "iam:CreatePolicy",
            json!({"PolicyName": "limit", "PolicyDocument": deny.to_string()}),
            "/Policy/Arn",
        )
        .await;
    fixture
        .server
        .ok(
            "iam:AttachUserPolicy",
            json!({"UserName": "alice", "PolicyArn": policy}),
        )
        .await;
    damage(DocumentKind::ManagedPolicy, "limit").await;
    fixture
        .assert_fails(
            &alice,
            &Call::Json("iam:ListUsers", json!({})),
            "explicit deny",
        )
        .await;
}

#[tokio::test]
async fn an_operator_of_a_cluster_gets_no_role_image_network_or_route_without_a_grant() {
    let fixture = Fixture::create().await;
    let user = fixture.operator_of("default").await;
    configure_registry(&fixture).await;
    let routed = json!({"serviceName": "routed", "taskDefinition": "plain", "desiredCount": 0, "loadBalancers": behind("spare")});
    for (call, error) in [
        (with("taskRoleArn", json!(ROLE)), "iam:PassRole"),
        (
            with("networkMode", json!("host")),
            "it is needed for networkMode host",
        ),
        (
            with_mount("nfs", ":/files", "addr=192.0.2.5"),
            "roadstead:UseHost",
        ),
        (
            with_in_container("image", json!(IMAGE)),
            "ecr:BatchGetImage",
        ),
    ] {
        fixture
            .assert_fails(&user, &Call::Json(REGISTER, call), error)
            .await;
    }
    fixture
        .assert_fails(
            &user,
            &Call::Json("ecs:CreateService", routed),
            "elasticloadbalancing:RegisterTargets",
        )
        .await;

    let token = fixture
        .rpc(&membership_rpc::CreateJoinToken.0, json!({"role": "agent"}))
        .await;
    assert_eq!(token.join_token.unwrap().cluster(), "default");

    set(&fixture, "strict-permissions", "true").await;
    let off = Call::grpc(
        &settings_rpc::PutSetting.0,
        json!({"name": "strict-permissions", "value": "false"}),
    );
    fixture
        .assert_fails(&admin(), &off, "cannot be turned off")
        .await;
}

#[tokio::test]
async fn a_role_with_the_tag_of_a_cluster_is_passed_by_its_operators_only() {
    let fixture = Fixture::create().await;
    let trust = json!({"Statement": {"Effect": "Allow", "Principal": {"Service": "ecs-tasks.amazonaws.com"}, "Action": "sts:AssumeRole"}});
    let tags = json!([{"Key": "roadstead:cluster", "Value": "prod"}]);
    let role = json!({"RoleName": "execution", "AssumeRolePolicyDocument": trust.to_string(), "Tags": tags});
    fixture.server.ok("iam:CreateRole", role).await;

    let register = Call::Json(REGISTER, with("taskRoleArn", json!(ROLE)));
    fixture
        .call(&fixture.operator_of("prod").await, &register)
        .await
        .unwrap();
    fixture
        .assert_fails(
            &fixture.operator_of("default").await,
            &register,
            "iam:PassRole",
        )
        .await;
}

#[tokio::test]
async fn a_revision_is_read_and_run_only_where_it_is_used() {
    let fixture = Fixture::create().await;
    let (owner, other) = (
        fixture.operator_of("prod").await,
        fixture.operator_of("default").await,
    );
    for _ in 1..=2 {
        fixture.server.ok(REGISTER, plain("pay")).await;
    }
    let describe = |revision: &str| {
        Call::Json(
            "ecs:DescribeTaskDefinition",
            json!({"taskDefinition": revision}),
        )
    };
    let service = |cluster: &str, revision: &str| json!({"cluster": cluster, "serviceName": "pay", "taskDefinition": revision, "desiredCount": 0});
    fixture
        .assert_fails(&owner, &describe("pay:1"), "not authorized")
        .await;
    fixture
        .server
        .ok("ecs:CreateService", service("prod", "pay:2"))
        .await;

    // Its own revision in the family gives the other operator nothing.
    fixture
        .call(&other, &Call::Json(REGISTER, plain("pay")))
        .await
        .unwrap();
    fixture
        .call(
            &other,
            &Call::Json("ecs:CreateService", service("default", "pay:3")),
        )
        .await
        .unwrap();

    for revision in ["pay:1", "pay:2"] {
        fixture.call(&owner, &describe(revision)).await.unwrap();
        for call in [
            describe(revision),
            Call::Json("ecs:RunTask", json!({"taskDefinition": revision})),
            Call::Json(
                "ecs:UpdateService",
                json!({"service": "pay", "taskDefinition": revision}),
            ),
        ] {
            fixture
                .assert_fails(&other, &call, "ecs:DescribeTaskDefinition")
                .await;
        }
    }
}

#[tokio::test]
async fn an_operator_joins_only_the_security_groups_of_its_cluster() {
    let mut fixture = Fixture::create().await;
    fixture.server = fixture.server.with_security_groups(&["sg-1"]).await;
    fixture
        .server
        .ok(REGISTER, with("networkMode", json!("awsvpc")))
        .await;
    let service = |cluster: &str, name: &str, group: &str| {
        let network =
            json!({"awsvpcConfiguration": {"subnets": ["subnet-1"], "securityGroups": [group]}});
        let request = json!({"cluster": cluster, "serviceName": name, "taskDefinition": "app:1", "desiredCount": 0, "networkConfiguration": network});
        Call::Json("ecs:CreateService", request)
    };
    fixture
        .call(&admin(), &service("prod", "first", "sg-1"))
        .await
        .unwrap();
    fixture
        .server
        .ok(
            "ecs:CreateService",
            json!({"serviceName": "own", "taskDefinition": "app:1", "desiredCount": 0}),
        )
        .await;

    fixture
        .call(
            &fixture.operator_of("prod").await,
            &service("prod", "second", "sg-1"),
        )
        .await
        .unwrap();
    let other = fixture.operator_of("default").await;
    fixture
        .assert_fails(
            &other,
            &service("default", "third", "sg-1"),
            "roadstead:JoinSecurityGroup",
        )
        .await;
    fixture
        .assert_fails(
            &admin(),
            &service("prod", "fourth", "sg-2"),
            "'sg-2' does not exist",
        )
        .await;
}

#[tokio::test]
async fn a_rollback_does_not_bring_back_host_access_that_an_admin_removed() {
    let fixture = Fixture::create().await;
    let user = fixture.operator_of("default").await;
    fixture
        .server
        .ok(REGISTER, with_in_container("privileged", json!(true)))
        .await;
    fixture.server.ok(REGISTER, plain("app")).await;
    let deploy = |revision: &str| json!({"serviceName": "api", "taskDefinition": revision, "desiredCount": 0});
    let update = |revision: &str| {
        Call::Json(
            "ecs:UpdateService",
            json!({"service": "api", "taskDefinition": revision}),
        )
    };
    let completed = async |count: usize| {
        let is_done = |service: &Service| {
            service.id.service.as_str() == "api" && service.completed.len() == count
        };
        fixture
            .wait_for("the deployment", |state| {
                state
                    .services
                    .values()
                    .any(|service| is_done(service))
                    .then_some(())
            })
            .await;
    };

    fixture
        .server
        .ok("ecs:CreateService", deploy("app:1"))
        .await;
    completed(1).await;
    fixture.call(&user, &update("app:1")).await.unwrap();
    fixture.call(&admin(), &update("app:2")).await.unwrap();
    completed(2).await;

    fixture
        .assert_fails(&user, &update("app:1"), "roadstead:UseHost")
        .await;
}

#[tokio::test]
async fn the_upgrade_grants_the_permissions_that_a_users_services_need_and_doctor_lists_them() {
    let fixture = Fixture::create().await;
    let (owner, other) = (
        fixture.operator_of("prod").await,
        fixture.operator_of("default").await,
    );
    configure_registry(&fixture).await;
    let mut definition = with_in_container("image", json!(IMAGE));
    (definition["taskRoleArn"], definition["networkMode"]) = (ROLE.into(), "host".into());
    fixture.server.ok(REGISTER, definition.clone()).await;
    let service = json!({"cluster": "prod", "serviceName": "api", "taskDefinition": "app", "desiredCount": 0});
    fixture.server.ok("ecs:CreateService", service).await;
    let register = Call::Json(REGISTER, definition.clone());
    fixture
        .assert_fails(&owner, &register, "iam:PassRole")
        .await;

    let grants = |had_strict_permissions| {
        let mut state = roadstead_core::ClusterState::clone(&fixture.server.api.newest());
        state.settings.has_safe_defaults = false;
        state.settings.had_strict_permissions = had_strict_permissions;
        crate::effects::upgrade::decide(&state)
    };
    assert_eq!(grants(true), []);
    fixture.server.api.write_all(grants(false)).await.unwrap();
    assert_eq!(grants(false), []);

    fixture.call(&owner, &register).await.unwrap();
    let update = json!({"cluster": "prod", "service": "api", "taskDefinition": "app:2"});
    fixture
        .call(&owner, &Call::Json("ecs:UpdateService", update))
        .await
        .unwrap();
    let listed = finding(&fixture, "user operator-prod").await.unwrap();
    assert!(listed.contains("iam:PassRole on execution"), "{listed}");

    // The grants cover neither another user, nor another cluster, nor the rest of the host.
    fixture
        .assert_fails(&other, &register, "iam:PassRole")
        .await;
    let grant = json!({"name": "operator-prod", "role": "operator", "cluster": "default"});
    fixture.rpc(&operators_rpc::PutOperator.0, grant).await;
    let elsewhere = json!({"serviceName": "api", "taskDefinition": "app:2", "desiredCount": 0});
    fixture
        .assert_fails(
            &owner,
            &Call::Json("ecs:CreateService", elsewhere),
            "not authorized",
        )
        .await;
    definition["containerDefinitions"][0]["privileged"] = true.into();
    fixture
        .assert_fails(
            &owner,
            &Call::Json(REGISTER, definition),
            "roadstead:UseHost",
        )
        .await;
}

#[tokio::test]
async fn a_deny_policy_of_aws_locks_a_user_out() {
    let fixture = Fixture::create().await;
    let list = Call::Json("ecs:ListClusters", json!({}));
    for (name, policy) in [
        ("ann", "AWSDenyAll"),
        ("bob", "AWSCompromisedKeyQuarantineV3"),
    ] {
        let user = fixture.user(name, &["*"], &[]).await;
        fixture.call(&user, &list).await.unwrap();

        let attachment =
            json!({"UserName": name, "PolicyArn": format!("arn:aws:iam::aws:policy/{policy}")});
        fixture.server.ok("iam:AttachUserPolicy", attachment).await;
        fixture.assert_fails(&user, &list, "explicit deny").await;
    }
}

#[tokio::test]
async fn a_shell_needs_enable_execute_command_even_for_an_admin() {
    let fixture = Fixture::create().await;
    let user = fixture.operator_of("default").await;
    let closed = fixture
        .server
        .field(
            "ecs:RunTask",
            json!({"taskDefinition": "plain"}),
            "/tasks/0/taskArn",
        )
        .await;
    let shell = |task: &str| {
        Call::Json(
            "ecs:ExecuteCommand",
            json!({"task": task, "command": "sh", "interactive": true}),
        )
    };
    fixture
        .assert_fails(&admin(), &shell(&closed), "execute command was not enabled")
        .await;
    let enabled = json!({"taskDefinition": "plain", "enableExecuteCommand": true});
    let task = fixture
        .server
        .field("ecs:RunTask", enabled, "/tasks/0/taskArn")
        .await;
    fixture.call(&user, &shell(&task)).await.unwrap();
}
