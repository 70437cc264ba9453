//! An operator of one cluster manages the projects that are delegated to it, and nothing else.

mod routes;

use prost::Message as _;
use roadstead_core::id::{ClusterName, LoadBalancerName, TargetGroupName};
use roadstead_core::state::document::user::{Grant, OperatorRole, User};
use roadstead_core::state::principal::Principal;
use roadstead_proto::console::{PutRepositoryRequest, image_registry_rpc, projects_rpc};
use serde_json::{Value, json};

use super::fixture::{File, Fixture};
use crate::api::tests::permissions::user;
use crate::store::document;

const DENIED: Result<(), &str> = Err("not authorized");
const SECRETS: &str = "/spec/taskDefinitions/0/containerDefinitions/0/secrets";

pub(super) async fn operator(fixture: &Fixture, cluster: &str) -> Principal {
    let server = &fixture.server;
    server
        .ok("ecs:CreateCluster", json!({"clusterName": cluster}))
        .await;
    let principal = user(server, cluster, &["sts:GetCallerIdentity"], &[]).await;
    let grant = |user: &mut User| {
        user.grants = vec![Grant {
            role: OperatorRole::Operator,
            cluster: Some(ClusterName::new(cluster)),
        }];
    };
    document::update(&server.api, cluster, grant).await.unwrap();
    principal
}

fn shop(image: &str, protocol: &str) -> File {
    File::new(&format!("web={image}")).port(8000, protocol).set(
        SECRETS,
        json!([{"name": "KEY", "valueFrom": "shop/env/KEY"}]),
    )
}

fn first_release() -> File {
    shop("app:1", "HTTP").add(
        "newSecrets",
        json!({"Name": "shop/env/KEY", "SecretString": "1"}),
    )
}

pub(super) async fn release(fixture: &Fixture, user: &Principal, file: File, expected: &str) {
    fixture
        .finish(&fixture.submit_as(user, file).await.unwrap(), expected)
        .await;
}

pub(super) async fn rejects(fixture: &Fixture, user: &Principal, file: File, expected: &str) {
    let error = fixture.submit_as(user, file).await.expect_err(expected);
    assert!(error.message().contains(expected), "{expected}: {error}");
}

async fn deployed() -> (Fixture, Principal) {
    let fixture = Fixture::start().await;
    let alice = operator(&fixture, "default").await;
    release(&fixture, &alice, first_release(), "SUCCEEDED").await;
    (fixture, alice)
}

fn forward(fixture: &Fixture, group: &str) -> Value {
    json!([{"Type": "forward", "TargetGroupArn": fixture.server.api.newest().arns().target_group(&TargetGroupName::new(group))}])
}

fn listener(fixture: &Fixture, balancer: &str, port: u16) -> String {
    let state = fixture.server.api.newest();
    let found = state
        .listeners
        .values()
        .find(|listener| listener.id.load_balancer.as_str() == balancer && listener.port == port);
    state.arns().listener(&found.unwrap().id)
}

fn new_listener(
    fixture: &Fixture,
    balancer: &str,
    port: u16,
    certificate: Option<&str>,
    actions: &Value,
) -> Value {
    json!({
        "LoadBalancerArn": fixture.server.api.newest().arns().load_balancer(&LoadBalancerName::new(balancer)),
        "Port": port,
        "Protocol": certificate.map_or("HTTP", |_| "HTTPS"),
        "Certificates": Vec::from_iter(certificate.map(|arn| json!({"CertificateArn": arn}))),
        "DefaultActions": actions,
    })
}

async fn elb(
    fixture: &Fixture,
    user: &Principal,
    operation: &str,
    input: Value,
    expected: Result<(), &str>,
) {
    fixture
        .server
        .expect(
            user,
            &format!("elasticloadbalancing:{operation}"),
            &input,
            expected,
        )
        .await;
}

/// Creates the load balancer `prod`, which forwards every request on port 80. Returns a caller with full access.
async fn production(fixture: &Fixture) -> Principal {
    let admin = Principal::Operator("operator".to_owned());
    for (operation, input) in [
        ("CreateLoadBalancer", json!({"Name": "prod"})),
        (
            "CreateTargetGroup",
            json!({"Name": "prod", "Protocol": "HTTP"}),
        ),
        (
            "CreateListener",
            new_listener(fixture, "prod", 80, None, &forward(fixture, "prod")),
        ),
    ] {
        elb(fixture, &admin, operation, input, Ok(())).await;
    }
    admin
}

#[tokio::test]
async fn a_failed_release_restores_its_ports_with_the_same_role() {
    let (fixture, alice) = deployed().await;
    release(&fixture, &alice, shop("app:crash", "TCP"), "ROLLED_BACK").await;
    assert_eq!(
        [fixture.services(), fixture.routes()],
        ["web=app:1", "HTTP:8000>web"]
    );
}

#[tokio::test]
async fn secrets_and_repositories_belong_to_one_cluster() {
    let (fixture, alice) = deployed().await;
    let (server, bob) = (&fixture.server, operator(&fixture, "other").await);
    for (name, expected) in [
        ("shop/env/B", Ok(())),
        ("shop/files/b", Ok(())),
        ("shop/b", DENIED),
        ("shop_b", DENIED),
        ("shop2/env/B", DENIED),
    ] {
        let input = json!({"Name": name, "SecretString": "1"});
        server
            .expect(&bob, "secretsmanager:CreateSecret", &input, DENIED)
            .await;
        server
            .expect(&alice, "secretsmanager:CreateSecret", &input, expected)
            .await;
    }
    let two_names = json!({"SecretId": "shop/env/B", "Name": "prod/b", "SecretString": "1"});
    server
        .expect(
            &alice,
            "secretsmanager:CreateSecret",
            &two_names,
            Err("SecretId"),
        )
        .await;
    server
        .expect(
            &bob,
            "ecs:RunTask",
            &json!({"cluster": "other", "taskDefinition": "web"}),
            Err("GetSecretValue"),
        )
        .await;
    server
        .expect(
            &bob,
            "ecs:DeregisterTaskDefinition",
            &json!({"taskDefinition": "web:1"}),
            DENIED,
        )
        .await;

    server
        .ok(
            "ecr:CreateRepository",
            json!({"repositoryName": "shop/admin"}),
        )
        .await;
    for (user, name, cluster, create, is_allowed) in [
        (&bob, "shop/web", "other", true, false),
        (&bob, "shop/web", "default", true, false),
        (&alice, "prod/web", "default", true, false),
        (&alice, "shop/admin", "default", true, false),
        (&alice, "shop/admin", "default", false, false),
        (&alice, "shop/web", "default", true, true),
    ] {
        let request = PutRepositoryRequest {
            name: Some(name.into()),
            cluster: Some(cluster.into()),
            create: Some(create),
            ..Default::default()
        };
        let response = server
            .grpc_as(
                user,
                image_registry_rpc::PutRepository.0.path,
                request.encode_to_vec(),
            )
            .await;
        assert_eq!(response.is_ok(), is_allowed, "{request:?}: {response:?}");
    }
    for (user, name, expected) in [
        (&alice, "shop/web", Ok(())),
        (&alice, "shop/admin", DENIED),
        (&bob, "shop/web", DENIED),
    ] {
        let input = json!({"repositoryName": name, "imageIds": [{"imageTag": "1"}]});
        server
            .expect(user, "ecr:BatchGetImage", &input, expected)
            .await;
    }
}

#[tokio::test]
async fn a_name_that_is_in_use_is_not_delegated() {
    let container = json!({"name": "a", "image": "a", "memory": 16, "secrets": [{"name": "A", "valueFrom": "shop/env/LATER"}]});
    for (action, input) in [
        (
            "secretsmanager:CreateSecret",
            json!({"Name": "shop/env/OLD", "SecretString": "1"}),
        ),
        (
            "ecr:CreateRepository",
            json!({"repositoryName": "shop/api"}),
        ),
        (
            "ecs:RegisterTaskDefinition",
            json!({"family": "prod", "containerDefinitions": [container]}),
        ),
    ] {
        let fixture = Fixture::start().await;
        let alice = operator(&fixture, "default").await;
        fixture.server.ok(action, input).await;
        rejects(&fixture, &alice, first_release(), "CreateSecret").await;
        rejects(
            &fixture,
            &alice,
            first_release().set("/spec/project/delegated", json!(true)),
            "DelegateProject",
        )
        .await;
    }
}

#[tokio::test]
async fn a_handover_covers_only_the_project_and_can_be_revoked() {
    let fixture = Fixture::start().await;
    let alice = operator(&fixture, "default").await;
    let listed = json!([{"kind": "load balancer", "name": "prod"}]);
    fixture
        .release(
            first_release().set("/spec/project/resources", listed),
            "SUCCEEDED",
        )
        .await;
    production(&fixture).await;
    for (delegated, expected) in [
        (None, DENIED),
        (Some(true), Ok(())),
        (None, Ok(())),
        (Some(false), DENIED),
    ] {
        let file = shop("app:1", "HTTP").set("/spec/project/delegated", json!(delegated));
        fixture.submit(file).await.unwrap();
        let change = |balancer, port| json!({"ListenerArn": listener(&fixture, balancer, port), "DefaultActions": forward(&fixture, "web")});
        elb(
            &fixture,
            &alice,
            "ModifyListener",
            change("shop", 8000),
            expected,
        )
        .await;
        elb(
            &fixture,
            &alice,
            "ModifyListener",
            change("prod", 80),
            DENIED,
        )
        .await;
        fixture
            .server
            .expect(
                &alice,
                "secretsmanager:GetSecretValue",
                &json!({"SecretId": "shop/env/KEY"}),
                expected,
            )
            .await;
    }
}

#[tokio::test]
async fn only_the_clusters_own_host_folders_can_be_mounted() {
    let (fixture, alice) = deployed().await;
    for (paths, expected) in [
        (&["default/shop/data"][..], Ok(())),
        (&["default/shop/data", "other/shop/data"], Err("UseHost")),
        (
            &["default/shop/data", "default/shop/data/link"],
            Err("UseHost"),
        ),
        (&["default/shop"], Err("UseHost")),
    ] {
        let volume = |path: &&str| json!({"name": path.replace('/', "-"), "host": {"sourcePath": format!("/var/lib/roadstead-projects/{path}")}});
        let containers = json!([{"name": "a", "image": "a", "memory": 16}]);
        let input = json!({"family": "a", "containerDefinitions": containers, "volumes": Vec::from_iter(paths.iter().map(volume))});
        fixture
            .server
            .expect(&alice, "ecs:RegisterTaskDefinition", &input, expected)
            .await;
    }
}

#[tokio::test]
async fn a_record_cannot_lead_to_other_host_folders() {
    let (fixture, _) = deployed().await;
    for (project, expected) in [
        (json!({"name": "shop"}), "must set `delegated`"),
        (
            json!({"name": "shop", "delegated": true, "hostFolder": "/var/lib/roadstead-projects/prod/payroll"}),
            "hostFolder must be",
        ),
    ] {
        let request = serde_json::from_value(json!({"project": project})).unwrap();
        let error = fixture
            .server
            .grpc(&projects_rpc::PutProject.0, &request)
            .await
            .unwrap_err();
        assert!(error.message().contains(expected), "{error}");
    }
}
