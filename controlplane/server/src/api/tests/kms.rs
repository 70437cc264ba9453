//! KMS keys, and the secrets and parameter versions that they encrypt.

use roadstead_core::Timestamp;
use roadstead_core::state::document::kms::{KmsKey, due_deletions};
use serde_json::json;

use super::permission_limits::{policy, role, task_with_secret};
use super::permissions::user;
use super::server::Server;
use crate::store::document;

const GET: &str = "secretsmanager:GetSecretValue";

/// Returns a server whose secret `db` and parameter `/app/token` use the key `alias/app`, and that key's ID.
async fn server_with_key() -> (Server, String) {
    let server = Server::start().await;
    let id = server
        .field("kms:CreateKey", json!({}), "/KeyMetadata/KeyId")
        .await;
    server
        .ok(
            "kms:CreateAlias",
            json!({"AliasName": "alias/app", "TargetKeyId": id}),
        )
        .await;
    server
        .ok(
            "secretsmanager:CreateSecret",
            json!({"Name": "db", "SecretString": "one", "KmsKeyId": "alias/app"}),
        )
        .await;
    server
        .ok(
            "ssm:PutParameter",
            json!({"Name": "/app/token", "Value": "one", "Type": "SecureString", "KeyId": id}),
        )
        .await;
    (server, id)
}

#[tokio::test]
async fn values_are_unreadable_while_their_key_is_disabled_and_after_it_is_deleted() {
    let (server, id) = server_with_key().await;
    let (key, secret) = (json!({"KeyId": id}), json!({"SecretId": "db"}));
    server.ok("kms:DisableKey", key.clone()).await;
    server.rejects(GET, secret.clone(), "is disabled").await;
    server.ok("kms:EnableKey", key.clone()).await;
    server
        .ok(
            "secretsmanager:UpdateSecret",
            json!({"SecretId": "db", "KmsKeyId": ""}),
        )
        .await;
    server.ok("kms:ScheduleKeyDeletion", key).await;
    assert_eq!(due_deletions(&server.api.newest(), crate::clock::now()), []);
    server
        .api
        .write_all(due_deletions(&server.api.newest(), Timestamp(i64::MAX)))
        .await
        .unwrap();
    assert_eq!(server.field(GET, secret, "/SecretString").await, "one");
    server
        .rejects(
            "ssm:GetParameter",
            json!({"Name": "/app/token", "WithDecryption": true}),
            "was deleted",
        )
        .await;
    server
        .rejects(
            "ssm:PutParameter",
            json!({"Name": "/app/token", "Value": "two", "Overwrite": true}),
            "does not exist",
        )
        .await;
    server
        .rejects(
            "secretsmanager:CreateSecret",
            json!({"Name": "new", "KmsKeyId": "alias/app"}),
            "does not exist",
        )
        .await;
    let parameter =
        json!({"Name": "new", "Value": "1", "Type": "SecureString", "KeyId": "from-aws"});
    server
        .rejects("ssm:PutParameter", parameter, "does not exist")
        .await;
    let repository =
        json!({"repositoryName": "new", "encryptionConfiguration": {"encryptionType": "KMS"}});
    server
        .rejects("ecr:CreateRepository", repository, "encrypted-disks")
        .await;
}

#[tokio::test]
async fn every_way_to_a_value_needs_permission_on_its_key() {
    let (server, id) = server_with_key().await;
    let (without_key, admin) = (
        user(&server, "dev", &["s*:*", "ecs:*", "iam:PassRole"], &[]).await,
        user(&server, "admin", &["*"], &[]).await,
    );
    let role = role(&server, "s*:*").await;
    for (action, input, needed) in [
        (GET, json!({"SecretId": "db"}), "kms:Decrypt"),
        (
            "secretsmanager:BatchGetSecretValue",
            json!({"SecretIdList": ["db"]}),
            "kms:Decrypt",
        ),
        (
            "ssm:GetParameters",
            json!({"Names": ["/app/token:1"], "WithDecryption": "TRUE"}),
            "kms:Decrypt",
        ),
        (
            "ssm:GetParametersByPath",
            json!({"Path": "/", "Recursive": true, "WithDecryption": true}),
            "kms:Decrypt",
        ),
        (
            "ecs:RegisterTaskDefinition",
            task_with_secret(&role, "db"),
            "kms:Decrypt",
        ),
        (
            "ecs:RegisterTaskDefinition",
            task_with_secret(&role, "/app/token:2"),
            "kms:Decrypt",
        ),
        (
            "ssm:PutParameter",
            json!({"Name": "/app/token", "Value": "two", "Overwrite": true}),
            "kms:Encrypt",
        ),
        (
            "secretsmanager:PutSecretValue",
            json!({"SecretId": "db", "SecretString": "two"}),
            "kms:GenerateDataKey",
        ),
        (
            "secretsmanager:UpdateSecret",
            json!({"SecretId": "db", "KmsKeyId": ""}),
            "kms:Decrypt",
        ),
    ] {
        server
            .expect(&without_key, action, &input, Err(needed))
            .await;
        server.expect(&admin, action, &input, Ok(())).await;
    }
    let only_dev = policy(&[json!({
        "Effect": "Allow", "Action": "kms:Decrypt", "Resource": "*", "Principal": {"AWS": without_key.arn(&server.api.newest())},
        "Condition": {"StringEquals": {"kms:ViaService": "ssm.eu-west-1.amazonaws.com"}},
    })]);
    server
        .ok("kms:PutKeyPolicy", json!({"KeyId": id, "Policy": only_dev}))
        .await;
    let read = json!({"Name": "/app/token", "WithDecryption": true});
    server
        .expect(&without_key, "ssm:GetParameter", &read, Ok(()))
        .await;
    server
        .expect(
            &admin,
            "ssm:GetParameter",
            &read,
            Err("no resource-based policy allows"),
        )
        .await;
}

#[tokio::test]
async fn earlier_versions_stay_readable_after_the_key_rotates() {
    let (server, id) = server_with_key().await;
    server
        .ok("kms:EnableKeyRotation", json!({"KeyId": id}))
        .await;
    let mut key = KmsKey::find(&server.api.newest(), &id).unwrap();
    key.materials[0].created_at = Timestamp(0);
    document::change(&server.api, &id, |_, _| Ok(Some(key.clone())))
        .await
        .unwrap();
    server
        .ok(
            "ssm:PutParameter",
            json!({"Name": "/app/token", "Value": "two", "Overwrite": true}),
        )
        .await;
    assert_eq!(
        KmsKey::find(&server.api.newest(), &id)
            .unwrap()
            .materials
            .len(),
        2
    );
    for (name, value) in [
        ("/app/token:1", "one"),
        ("/app/token:2", "two"),
        ("/app/token", "two"),
    ] {
        assert_eq!(
            server
                .field(
                    "ssm:GetParameter",
                    json!({"Name": name, "WithDecryption": true}),
                    "/Parameter/Value"
                )
                .await,
            value
        );
    }
    server
        .rejects(
            "ssm:GetParameter",
            json!({"Name": "/app/token:3"}),
            "It has 1 to 2",
        )
        .await;
}
