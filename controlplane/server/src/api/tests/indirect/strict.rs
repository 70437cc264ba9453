//! Host access, the execution role's denials, and the setting `strict-permissions`.

use roadstead_core::id::TaskId;
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::principal::Principal;
use roadstead_core::{Command, arn};
use roadstead_proto::console::{hosts_rpc, image_registry_rpc, membership_rpc, settings_rpc};
use serde_json::{Value, json};

use super::fixture::{Call, Fixture, behind, plain};
use crate::access::container::check_execution_role;

const REGISTER: &str = "ecs:RegisterTaskDefinition";
const ROLE: &str = "arn:aws:iam::000000000000:role/execution";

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
    fixture.call(&user, &nfs).await.unwrap();
    set(&fixture, "efs-export", "192.0.2.5:/files").await;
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
async fn a_denial_of_the_execution_role_holds_at_launch_whoever_started_the_task() {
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
async fn strict_permissions_close_the_gaps_and_doctor_predicts_it() {
    let fixture = Fixture::create().await;
    assert_eq!(finding(&fixture, "strict-permissions").await, None);
    let user = fixture.operator_of("default").await;
    fixture
        .rpc(
            &image_registry_rpc::ConfigureRegistry.0,
            json!({"address": "registry.example.com"}),
        )
        .await;
    let service = json!({"serviceName": "api", "taskDefinition": "app:1", "desiredCount": 0});
    let mut routed = service.clone();
    (
        routed["serviceName"],
        routed["taskDefinition"],
        routed["loadBalancers"],
    ) = ("routed".into(), "plain".into(), behind("spare"));
    let gaps = [
        (
            Call::Json(REGISTER, with("taskRoleArn", json!(ROLE))),
            "iam:PassRole",
        ),
        (
            Call::Json(REGISTER, with("networkMode", json!("host"))),
            "it is needed for networkMode host",
        ),
        (
            Call::Json(REGISTER, with_mount("nfs", ":/files", "addr=192.0.2.5")),
            "roadstead:UseHost",
        ),
        (
            Call::Json(
                REGISTER,
                with_in_container("image", json!("registry.example.com/app:1")),
            ),
            "ecr:BatchGetImage",
        ),
        (Call::Json("ecs:CreateService", service), "iam:PassRole"),
    ];
    for (call, _) in &gaps {
        fixture.call(&user, call).await.unwrap();
    }
    let token = async |request| {
        fixture
            .rpc(&membership_rpc::CreateJoinToken.0, request)
            .await
            .join_token
            .unwrap()
    };
    assert_eq!(token(json!({"role": "agent"})).await.cluster, None);
    assert_eq!(
        token(json!({"role": "agent", "cluster": "prod"}))
            .await
            .cluster(),
        "prod"
    );
    let predicted = finding(&fixture, "strict-permissions").await.unwrap();
    for part in [
        "deployments of default/api by operator-default, who lacks iam:PassRole",
        "`ctl exec`",
        "which has no cluster",
    ] {
        assert!(predicted.contains(part), "{predicted}");
    }

    set(&fixture, "strict-permissions", "true").await;
    assert_eq!(finding(&fixture, "strict-permissions").await, None);
    for (call, error) in &gaps {
        fixture.assert_fails(&user, call, error).await;
    }
    fixture
        .assert_fails(
            &user,
            &Call::Json("ecs:CreateService", routed),
            "elasticloadbalancing:RegisterTargets",
        )
        .await;
    assert_eq!(token(json!({"role": "agent"})).await.cluster(), "default");

    let admin = Principal::Operator("operator".to_owned());
    let shell = |task: &str| {
        Call::Json(
            "ecs:ExecuteCommand",
            json!({"task": task, "command": "sh", "interactive": true}),
        )
    };
    fixture
        .assert_fails(
            &admin,
            &shell(&fixture.task),
            "execute command was not enabled",
        )
        .await;
    let enabled = json!({"taskDefinition": "plain", "enableExecuteCommand": true});
    let task = fixture
        .server
        .field("ecs:RunTask", enabled, "/tasks/0/taskArn")
        .await;
    fixture.call(&user, &shell(&task)).await.unwrap();
}
