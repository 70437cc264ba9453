//! Rotation of the sealing key.

use std::time::Duration;

use roadstead_core::id::AccessKeyId;
use roadstead_core::state::document::kms::KmsKey;
use roadstead_core::state::encoding;
use roadstead_core::state::principal::Session;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::console::{
    DescribeAuthorityRequest, RotateSealingKeyRequest, SealingKeyRotation, authority_rpc as rpc,
};
use serde_json::json;
use tokio::time::{interval, timeout};

use super::permission_limits::role;
use super::server::Server;
use crate::api::aws::sts;
use crate::{clock, sealing};

const DEADLINE: Duration = Duration::from_secs(20);

/// Rotates the key, and waits until the old key's file is deleted.
async fn rotate(server: &Server) -> SealingKeyRotation {
    let start = RotateSealingKeyRequest {};
    server.grpc(&rpc::RotateSealingKey.0, &start).await.unwrap();
    let folder = server.api.services.config.data_dir.join("sealing");
    let cleaned = async {
        let mut polls = interval(Duration::from_millis(10));
        while std::fs::read_dir(&folder).unwrap().count() > 1 {
            polls.tick().await;
        }
    };
    timeout(DEADLINE, cleaned)
        .await
        .expect("the old key is deleted");
    let describe = DescribeAuthorityRequest {};
    let authority = server.grpc(&rpc::DescribeAuthority.0, &describe).await;
    let rotation = authority.unwrap().sealing_key_rotation.unwrap();
    assert!(rotation.finished_at.is_some());
    rotation
}

/// Returns whether anything except the rotation's own record names a key.
fn mentions(state: &ClusterState, fingerprint: &str) -> bool {
    let mut state = state.clone();
    state.key_rotation = None;
    String::from_utf8_lossy(&encoding::encode_state(&state).unwrap()).contains(fingerprint)
}

async fn secret(server: &Server, name: &str) -> String {
    let input = json!({"SecretId": name});
    server
        .field("secretsmanager:GetSecretValue", input, "/SecretString")
        .await
}

#[tokio::test]
async fn every_value_is_reencrypted_and_reads_the_same() {
    let server = Server::start().await;
    let kms = server
        .field("kms:CreateKey", json!({}), "/KeyMetadata/KeyId")
        .await;
    let topic = server
        .field("sns:CreateTopic", json!({"Name": "ops"}), "/TopicArn")
        .await;
    for (action, input) in [
        (
            "secretsmanager:CreateSecret",
            json!({"Name": "db", "SecretString": "one"}),
        ),
        (
            "secretsmanager:CreateSecret",
            json!({"Name": "kms", "SecretString": "two", "KmsKeyId": kms}),
        ),
        (
            "ssm:PutParameter",
            json!({"Name": "url", "Value": "three", "Type": "SecureString"}),
        ),
        (
            "ssm:PutParameter",
            json!({"Name": "url", "Value": "four", "Overwrite": true}),
        ),
    ] {
        server.ok(action, input).await;
    }
    let subscribe =
        json!({"TopicArn": topic, "Protocol": "https", "Endpoint": "https://hooks.example/token"});
    let subscription = server.ok("sns:Subscribe", subscribe.clone()).await;

    for materials in [2, 3] {
        let old = server.api.newest().sealing_key.clone().unwrap();
        assert!(mentions(&server.api.newest(), &old));
        let rotation = rotate(&server).await;
        assert_ne!(rotation.fingerprint(), old);
        assert!(!mentions(&server.api.newest(), &old));
        assert_eq!(secret(&server, "db").await, "one");
        assert_eq!(secret(&server, "kms").await, "two");
        for (name, value) in [("url:1", "three"), ("url", "four")] {
            let input = json!({"Name": name, "WithDecryption": true});
            assert_eq!(
                server
                    .field("ssm:GetParameter", input, "/Parameter/Value")
                    .await,
                value
            );
        }
        assert_eq!(
            server.ok("sns:Subscribe", subscribe.clone()).await,
            subscription
        );
        let key = KmsKey::find(&server.api.newest(), &kms).unwrap();
        assert_eq!(key.materials.len(), materials);
    }
}

#[tokio::test]
async fn a_rotation_of_several_batches_is_joined_by_a_second_request() {
    let server = Server::start().await;
    let value = "x".repeat(60_000);
    for number in 0..12 {
        let input = json!({"Name": format!("large-{number}"), "SecretString": value});
        server.ok("secretsmanager:CreateSecret", input).await;
    }
    let request = RotateSealingKeyRequest {};
    let first = server.grpc(&rpc::RotateSealingKey.0, &request).await;
    let first = first.unwrap().sealing_key_rotation.unwrap();
    let rotation = rotate(&server).await;
    assert_eq!(rotation.fingerprint, first.fingerprint);
    assert_eq!(rotation.reencrypted_values(), 12);
    assert_eq!(secret(&server, "large-11").await, value);
}

#[tokio::test]
async fn passwords_of_older_volume_snapshots_need_only_the_newest_key() {
    let server = Server::start().await;
    let keys = &server.api.services.sealing;
    let password = keys.password(None, "volume").await.unwrap();
    let first = server.api.newest().sealing_key.clone();
    rotate(&server).await;
    rotate(&server).await;
    assert_eq!(
        keys.password(first.as_deref(), "volume").await.unwrap(),
        password
    );
    assert_ne!(keys.password(None, "volume").await.unwrap(), password);
}

#[tokio::test]
async fn a_value_that_was_sealed_before_a_rotation_and_stored_after_it_is_reencrypted() {
    let server = Server::start().await;
    let (keys, name) = (
        &server.api.services.sealing,
        sealing::environment_file("bucket/late"),
    );
    let content = keys.seal(&name, b"A=1").await.unwrap();
    let old = content.with.clone();
    rotate(&server).await;
    assert_eq!(keys.open(&name, &content).await.unwrap(), b"A=1");
    let put = Command::PutEnvironmentFile {
        object: "bucket/late".to_owned(),
        content,
        at: clock::now(),
    };
    let state = server.api.write(put).await.unwrap();
    keys.advance_rotation(state).await.unwrap();
    let state = server.api.newest();
    assert!(!mentions(&state, &old));
    let file = state.environment_file("bucket/late").unwrap();
    assert_eq!(keys.open(&name, &file.content).await.unwrap(), b"A=1");
}

#[tokio::test]
async fn temporary_credentials_end_with_their_key() {
    let server = Server::start().await;
    role(&server, "ecs:ListClusters").await;
    let state = server.api.newest();
    let session = Session::new(state.roles.values().next().unwrap(), "task".to_owned());
    let credentials = sts::make(&server.api, session, 3600).await.unwrap();
    let (key, token) = (
        AccessKeyId::new(&credentials.access_key_id),
        credentials.session_token,
    );
    assert!(sts::open(&server.api, &key, &token).await.is_some());
    rotate(&server).await;
    assert!(sts::open(&server.api, &key, &token).await.is_none());
}
