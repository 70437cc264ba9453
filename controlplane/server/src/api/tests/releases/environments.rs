//! Environments and protected projects reject doubtful releases, and the new paths need the permissions of the old ones.

use prost::Message as _;
use roadstead_core::state::principal::Principal;
use roadstead_proto::console::{
    GetConfigurationRequest, GetConfigurationResponse, GetProjectRequest, ListVariablesResponse,
    projects_rpc,
};
use serde_json::{Value, json};

use super::delegation::{operator, rejects, release};
use super::fixture::{File, Fixture};
use crate::api::tests::permissions::user;

const DENIED: &str = "not authorized";

fn admin() -> Principal {
    Principal::Operator("operator".to_owned())
}

fn commit(id: &str, time: i64) -> Value {
    json!({"git": {"id": id, "time": time, "is_clean": true}})
}

fn shop(image: &str) -> File {
    File::new(&format!("web={image}")).source(&commit("b", 2))
}

fn staging(file: File) -> File {
    file.set(
        "/spec/project",
        json!({"name": "shop-staging", "environmentOf": "shop"}),
    )
}

/// Returns all that a user can read of the project's variables.
async fn read(fixture: &Fixture, user: &Principal, name: &str) -> Result<String, tonic::Status> {
    let name = Some(name.to_owned());
    let request = GetConfigurationRequest {
        name: name.clone(),
        ..Default::default()
    };
    let configuration = fixture
        .server
        .grpc_as(
            user,
            projects_rpc::GetConfiguration.0.path,
            request.encode_to_vec(),
        )
        .await?;
    let configuration = GetConfigurationResponse::decode(configuration.as_slice()).unwrap();

    let request = GetProjectRequest {
        name,
        cluster: None,
    };
    let variables = fixture
        .server
        .grpc_as(
            user,
            projects_rpc::ListVariables.0.path,
            request.encode_to_vec(),
        )
        .await?;
    Ok(json!([
        configuration,
        ListVariablesResponse::decode(variables.as_slice()).unwrap()
    ])
    .to_string())
}

#[tokio::test]
async fn only_protected_projects_and_environments_reject_an_older_commit() {
    let older = |file: File| file.source(&commit("a", 1));
    let fixture = Fixture::with(shop("app:1")).await;
    let plan = fixture.submit(older(shop("app:2"))).await.unwrap();
    assert!(plan.concerns.concat().contains("is older"), "{plan:?}");
    fixture.finish(&plan, "SUCCEEDED").await;

    let other = || staging(File::new("api=app:1").source(&commit("b", 2)));
    fixture
        .release(
            shop("app:3").set("/spec/project/protected", json!(true)),
            "SUCCEEDED",
        )
        .await;
    fixture.release(other(), "SUCCEEDED").await;
    for file in [shop("app:4"), other()] {
        rejects(&fixture, &admin(), older(file), "--force").await;
    }
    rejects(&fixture, &admin(), File::new("web=app:4"), "0.5.0 or later").await;
    rejects(
        &fixture,
        &admin(),
        other().set("/spec/project", json!({"name": "shop-staging"})),
        "--environment",
    )
    .await;

    fixture
        .release(older(shop("app:4")).set("/force", json!(true)), "SUCCEEDED")
        .await;
    assert_eq!(fixture.services(), "api=app:1 web=app:4");
}

#[tokio::test]
async fn a_variable_that_is_secret_in_one_environment_is_secret_in_all() {
    let fixture = Fixture::with(shop("app:1")).await;
    fixture
        .release(
            staging(File::new("api=app:1").source(&json!({}))),
            "SUCCEEDED",
        )
        .await;
    fixture
        .release(
            File::variables("shop-staging", "secret:KEY=test-key"),
            "SUCCEEDED",
        )
        .await;
    fixture
        .release(File::variables("shop", "KEY=live-key"), "SUCCEEDED")
        .await;

    for (project, value) in [("shop", "live-key"), ("shop-staging", "test-key")] {
        let secret = json!({"SecretId": format!("{project}/env/KEY")});
        assert_eq!(
            fixture
                .server
                .field("secretsmanager:GetSecretValue", secret, "/SecretString")
                .await,
            value
        );
        assert!(
            !read(&fixture, &admin(), project)
                .await
                .unwrap()
                .contains(value)
        );
    }
}

#[tokio::test]
async fn the_operator_of_staging_cannot_reach_production() {
    let fixture = Fixture::with(shop("app:1")).await;
    fixture
        .release(
            File::variables("shop", "LEVEL=loud secret:KEY=live-key"),
            "SUCCEEDED",
        )
        .await;
    let bob = operator(&fixture, "test").await;
    let in_test = |file: File| file.set("/cluster", json!("test"));

    // Only a user who may change production can attach an environment to it.
    let first = || {
        in_test(
            File::variables("shop-staging", "secret:KEY=test-key")
                .set("/variables/environmentOf", json!("shop")),
        )
    };
    rejects(&fixture, &bob, first(), DENIED).await;
    fixture.submit(first()).await.unwrap();

    rejects(
        &fixture,
        &bob,
        File::variables("shop", "LEVEL=quiet"),
        DENIED,
    )
    .await;
    rejects(&fixture, &bob, File::rollback(None), DENIED).await;
    fixture
        .submit_as(&bob, in_test(File::variables("shop", "secret:KEY=stolen")))
        .await
        .unwrap_err();
    assert!(
        read(&fixture, &bob, "shop")
            .await
            .unwrap_err()
            .message()
            .contains(DENIED)
    );

    let secret = json!({"SecretId": "shop/env/KEY"});
    assert_eq!(
        fixture
            .server
            .field("secretsmanager:GetSecretValue", secret, "/SecretString")
            .await,
        "live-key"
    );
}

#[tokio::test]
async fn a_clusters_operator_changes_and_restores_secrets_only_in_a_delegated_project() {
    let fixture = Fixture::start().await;
    let alice = operator(&fixture, "default").await;
    let restore = File::rollback(None).set("/rollback/restoreSecrets", json!(true));
    for file in [
        shop("app:1"),
        File::variables("shop", "secret:KEY=1"),
        File::variables("shop", "KEY=2"),
        restore,
    ] {
        release(&fixture, &alice, file, "SUCCEEDED").await;
    }

    let payroll = File::new("pay=app:1").set("/spec/project/name", json!("payroll"));
    fixture.release(payroll, "SUCCEEDED").await;
    rejects(
        &fixture,
        &alice,
        File::variables("payroll", "secret:KEY=1"),
        DENIED,
    )
    .await;
}

#[tokio::test]
async fn each_new_path_needs_its_own_permission() {
    let fixture = Fixture::with(shop("app:1")).await;
    for changes in ["secret:KEY=1", "KEY=2"] {
        fixture
            .release(File::variables("shop", changes), "SUCCEEDED")
            .await;
    }
    for name in ["shop/web", "shop-staging/web"] {
        fixture
            .server
            .ok("ecr:CreateRepository", json!({"repositoryName": name}))
            .await;
    }

    let copy = json!({"fromRepository": "shop-staging/web", "toRepository": "shop/web", "digest": format!("sha256:{:064}", 1)});
    let promotion = shop("app:2").add("imageCopies", copy);
    let routed = |rule: Value| {
        shop("app:1")
            .port(8000, "HTTP")
            .set("/spec/loadBalancers/0/listeners/0/rules", json!([rule]))
    };
    let header = json!({"Field": "http-header", "HttpHeaderConfig": {"HttpHeaderName": "X-Key", "Values": ["{{secret:shop/env/KEY}}"]}});
    let forward = json!({"Type": "forward", "TargetGroupArn": "web"});
    let login = json!({"Type": "authenticate-oidc", "AuthenticateOidcConfig": {"ClientSecret": roadstead_project::variables::container::placeholder("KEY")}});

    let cases = [
        ("roadstead:PutProject", File::variables("shop", "A=1")),
        ("ecs:RegisterTaskDefinition", File::variables("shop", "A=1")),
        ("ecs:UpdateService", File::variables("shop", "A=1")),
        (
            "secretsmanager:CreateSecret",
            File::variables("shop", "secret:OTHER=1"),
        ),
        (
            "secretsmanager:PutSecretValue",
            File::variables("shop", "KEY=3"),
        ),
        (
            "secretsmanager:UpdateSecretVersionStage",
            File::rollback(None).set("/rollback/restoreSecrets", json!(true)),
        ),
        ("ecr:BatchGetImage", promotion.clone()),
        ("ecr:PutImage", promotion),
        (
            "secretsmanager:GetSecretValue",
            routed(json!({"Priority": 1, "Conditions": [header], "Actions": [forward]})),
        ),
        (
            "secretsmanager:GetSecretValue",
            routed(json!({"Priority": 1, "Actions": [login, forward]})),
        ),
    ];
    let releases = || fixture.server.api.newest().releases.len();
    let before = releases();
    for (number, (action, file)) in cases.into_iter().enumerate() {
        let caller = user(&fixture.server, &format!("user{number}"), &["*"], &[action]).await;
        rejects(&fixture, &caller, file, action).await;
    }
    assert_eq!(releases(), before);
}

#[tokio::test]
async fn a_viewer_sees_no_value_that_task_definitions_do_not_show() {
    let fixture = Fixture::start().await;
    fixture
        .submit(File::variables("shop", "BUILD_TOKEN=private"))
        .await
        .unwrap();
    let viewer = user(&fixture.server, "viewer", &["*"], &["roadstead:PutProject"]).await;

    assert!(
        read(&fixture, &admin(), "shop")
            .await
            .unwrap()
            .contains("private")
    );
    let visible = read(&fixture, &viewer, "shop").await.unwrap();
    assert!(
        visible.contains("BUILD_TOKEN") && !visible.contains("private"),
        "{visible}"
    );
}

#[tokio::test]
async fn only_a_global_operator_sets_a_value_that_the_next_release_puts_into_a_mount() {
    let configuration = json!({"source": {}, "file_variables": ["DATA_DIR"]});
    let fixture =
        Fixture::with(shop("app:1").set("/spec/configuration", json!(configuration.to_string())))
            .await;
    let alice = operator(&fixture, "default").await;

    rejects(
        &fixture,
        &alice,
        File::variables("shop", "DATA_DIR=/etc"),
        DENIED,
    )
    .await;
    release(
        &fixture,
        &alice,
        File::variables("shop", "LEVEL=debug"),
        "SUCCEEDED",
    )
    .await;
    fixture
        .release(File::variables("shop", "DATA_DIR=/srv"), "SUCCEEDED")
        .await;
}
