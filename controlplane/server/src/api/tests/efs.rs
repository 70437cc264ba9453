//! EFS file systems, and the mounts that agents get for them.

use roadstead_core::id::{ClusterName, ContainerInstanceId, TaskId};
use roadstead_core::resources::Resources;
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::settings::SettingChange;
use roadstead_core::state::settings::efs::Assumption;
use roadstead_core::{Command, arn, no_effect};
use roadstead_proto::ecs::FileSystemMount;
use serde_json::{Value, json};

use super::permission_limits::policy;
use super::permissions::user;
use super::server::Server;
use crate::clock;
use crate::session::agent_file_systems::mounts;

const CREATE: &str = "elasticfilesystem:CreateFileSystem";
const REGISTER: &str = "ecs:RegisterTaskDefinition";

async fn efs(server: &Server, operation: &str, input: Value) -> Value {
    server
        .ok(&format!("elasticfilesystem:{operation}"), input)
        .await
}

async fn rejects(server: &Server, operation: &str, input: Value, expected: &str) {
    server
        .rejects(&format!("elasticfilesystem:{operation}"), input, expected)
        .await;
}

async fn set(server: &Server, change: SettingChange) {
    server
        .api
        .write(Command::ChangeSetting(change))
        .await
        .unwrap();
}

/// Returns the IDs of a new file system and its mount target.
async fn create(server: &Server, token: &str) -> (String, Value) {
    let id = server
        .field(CREATE, json!({"CreationToken": token}), "/FileSystemId")
        .await;
    let subnet = server
        .field("ec2:DescribeSubnets", json!({}), "/subnetSet/0/subnetId")
        .await;
    let target = efs(
        server,
        "CreateMountTarget",
        json!({"FileSystemId": id, "SubnetId": subnet}),
    )
    .await;
    (id, target["MountTargetId"].clone())
}

pub(super) async fn join(server: &Server, number: u8) {
    let capabilities = [
        "ecs.capability.efs",
        "roadstead.capability.advanced-parameters",
    ];
    let instance = InstanceRegistration {
        id: ContainerInstanceId::new(format!("{number:032}")),
        cluster: ClusterName::new("default"),
        host_name: format!("host{number}"),
        address: format!("192.0.2.{number}"),
        agent_version: "1".to_owned(),
        registered: Resources {
            memory_mib: 1024,
            ..Resources::default()
        },
        attributes: capabilities
            .map(|name| (name.to_owned(), String::new()))
            .into(),
        network_namespace: String::new(),
    };
    server
        .api
        .write(Command::RegisterContainerInstance {
            instance,
            at: clock::now(),
        })
        .await
        .unwrap();
}

fn definition(volume: &Value) -> Value {
    let points = json!([{"sourceVolume": "data", "containerPath": "/data"}]);
    json!({
        "family": "app",
        "containerDefinitions": [{"name": "app", "image": "app", "memory": 32, "mountPoints": points}],
        "volumes": [{"name": "data", "efsVolumeConfiguration": volume}],
    })
}

/// Checks that the volume is described as registered, and starts a task with it.
async fn mount(server: &Server, volume: &Value) -> FileSystemMount {
    let registered = server.ok(REGISTER, definition(volume)).await;
    assert_eq!(
        registered["taskDefinition"]["volumes"],
        definition(volume)["volumes"]
    );
    let task = server
        .field(
            "ecs:RunTask",
            json!({"taskDefinition": "app"}),
            "/tasks/0/taskArn",
        )
        .await;
    let state = server.api.newest();
    let task = &state.tasks[&TaskId::new(arn::short_name(&task))];
    mounts(&state, task, &state.task_definitions[&task.task_definition]).remove(0)
}

#[tokio::test]
async fn file_systems_are_paged_and_deleted_after_their_mount_targets() {
    let server = Server::start().await;
    let (id, target) = create(&server, "a").await;
    create(&server, "b").await;
    server
        .rejects(
            CREATE,
            json!({"CreationToken": "a"}),
            "FileSystemAlreadyExists",
        )
        .await;
    let first = efs(&server, "DescribeFileSystems", json!({"MaxItems": 1})).await;
    let rest = efs(
        &server,
        "DescribeFileSystems",
        json!({"Marker": first["NextMarker"]}),
    )
    .await;
    assert_ne!(first["FileSystems"][0], rest["FileSystems"][0]);
    assert!(rest["NextMarker"].is_null());
    let system = json!({"FileSystemId": id});
    rejects(
        &server,
        "DeleteFileSystem",
        system.clone(),
        "FileSystemInUse",
    )
    .await;
    efs(
        &server,
        "DeleteMountTarget",
        json!({"MountTargetId": target}),
    )
    .await;
    efs(&server, "DeleteFileSystem", system.clone()).await;
    rejects(&server, "DescribeFileSystems", system, "FileSystemNotFound").await;
}

#[tokio::test]
async fn access_points_continue_after_a_full_page() {
    let server = Server::start().await;
    let (id, _) = create(&server, "a").await;
    for number in 0..102 {
        let point = json!({"ClientToken": format!("token-{number}"), "FileSystemId": id});
        efs(&server, "CreateAccessPoint", point).await;
    }
    let first = efs(&server, "DescribeAccessPoints", json!({})).await;
    let next = json!({"NextToken": first["NextToken"]});
    let rest = efs(&server, "DescribeAccessPoints", next).await;
    assert_eq!(first["AccessPoints"].as_array().unwrap().len(), 100);
    assert_eq!(rest["AccessPoints"].as_array().unwrap().len(), 2);
    assert!(rest["NextToken"].is_null());
}

#[tokio::test]
async fn protections_and_existing_exports_need_an_admin() {
    let server = Server::start().await;
    let encrypted = json!({"CreationToken": "a", "Encrypted": true});
    server
        .rejects(CREATE, encrypted.clone(), "encrypted-disks true")
        .await;
    set(
        &server,
        SettingChange::EfsAssumptions([Assumption::EncryptedStorage].into()),
    )
    .await;
    let id = server.field(CREATE, encrypted, "/FileSystemId").await;
    let backup = json!({"FileSystemId": id, "BackupPolicy": {"Status": "ENABLED"}});
    rejects(
        &server,
        "PutBackupPolicy",
        backup,
        "encrypted-storage,backed-up",
    )
    .await;
    let tags = json!([{"Key": "roadstead:nfs-export", "Value": "nas:/a"}]);
    rejects(
        &server,
        "TagResource",
        json!({"ResourceId": id, "Tags": tags}),
        "cannot change",
    )
    .await;
    let developer = user(&server, "dev", &["elasticfilesystem:*"], &[]).await;
    server
        .expect(
            &developer,
            CREATE,
            &json!({"CreationToken": "b", "Tags": tags}),
            Err("roadstead:UseHost"),
        )
        .await;
}

#[tokio::test]
async fn invalid_volumes_are_rejected() {
    let server = Server::start().await;
    for (field, value, expected) in [
        ("fileSystemId", json!("fs-1,ro"), "must be an ID"),
        ("rootDirectory", json!("/a/../.."), "without '..'"),
        ("transitEncryption", json!("yes"), "ENABLED or DISABLED"),
        (
            "authorizationConfig",
            json!({"accessPointId": "fsap-1"}),
            "transitEncryption",
        ),
    ] {
        let mut volume = json!({"fileSystemId": "fs-1"});
        volume[field] = value;
        server
            .rejects(REGISTER, definition(&volume), expected)
            .await;
    }
}

#[tokio::test]
async fn a_local_file_system_is_a_shared_volume_for_many_writers() {
    let server = Server::start().await;
    join(&server, 1).await;
    join(&server, 2).await;
    let (id, _) = create(&server, "a").await;
    let local = mount(&server, &json!({"fileSystemId": id})).await;
    assert_eq!((local.error, local.device), (None, None));
    let state = server.api.newest();
    assert!(state.volumes.keys().any(|volume| volume.name == id));
    assert!(
        !state
            .task_definitions
            .values()
            .any(|definition| definition.content.writes_to_shared_volume())
    );
    assert_eq!(no_effect::notes(&state)[0].resources, [id]);
    let unknown = mount(&server, &json!({"fileSystemId": "fs-1"})).await;
    assert!(unknown.error().contains("aws-region"));
}

#[tokio::test]
async fn access_points_policies_and_security_groups_apply_to_a_mount() {
    let server = Server::start().await;
    join(&server, 1).await;
    set(&server, SettingChange::EfsExport(Some("nas:/a".to_owned()))).await;
    let (id, target) = create(&server, "a").await;
    let point = json!({"ClientToken": "a", "FileSystemId": id, "PosixUser": {"Uid": 7, "Gid": 8}, "RootDirectory": {"Path": "/app"}});
    let point = efs(&server, "CreateAccessPoint", point).await;
    let read_only = policy(&[json!({
        "Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "elasticfilesystem:ClientMount",
        "Condition": {"StringEquals": {"elasticfilesystem:AccessPointArn": point["AccessPointArn"]}},
    })]);
    efs(
        &server,
        "PutFileSystemPolicy",
        json!({"FileSystemId": id, "Policy": read_only}),
    )
    .await;
    let mut volume = json!({"fileSystemId": id, "transitEncryption": "ENABLED"});
    assert!(
        mount(&server, &volume)
            .await
            .error()
            .contains("ClientMount")
    );

    volume["authorizationConfig"] = json!({"accessPointId": point["AccessPointId"]});
    let allowed = mount(&server, &volume).await;
    assert_eq!(
        (
            allowed.device(),
            allowed.subdirectory(),
            allowed.root_directory()
        ),
        ("nas:/a", id.as_str(), "/app")
    );
    assert_eq!(allowed.options, ["xprtsec=tls"]);
    assert_eq!(allowed.uid, Some(7));
    assert!(allowed.read_only() && allowed.denies_root());

    let closed = server
        .field(
            "ec2:CreateSecurityGroup",
            json!({"GroupName": "closed", "GroupDescription": "a"}),
            "/groupId",
        )
        .await;
    efs(
        &server,
        "ModifyMountTargetSecurityGroups",
        json!({"MountTargetId": target, "SecurityGroups": [closed]}),
    )
    .await;
    assert!(mount(&server, &volume).await.error().contains("port 2049"));
    server
        .rejects(
            "ec2:DeleteSecurityGroup",
            json!({"GroupId": closed}),
            "mount target",
        )
        .await;
}

#[tokio::test]
async fn an_unreadable_file_system_is_not_mounted() {
    let server = Server::start().await;
    join(&server, 1).await;
    let (name, _) = create(&server, "a").await;
    assert_eq!(
        mount(&server, &json!({"fileSystemId": name})).await.error,
        None
    );
    let mut state = roadstead_core::ClusterState::clone(&server.api.newest());
    let kind = DocumentKind::FileSystem;
    state
        .documents
        .insert(DocumentId { kind, name }, "?".into());
    let task = state.tasks.values().next().unwrap();
    let denied = mounts(&state, task, &state.task_definitions[&task.task_definition]).remove(0);
    assert!(denied.error().contains("cannot be read"), "{denied:?}");
}
