//! A value that is not in Git is sealed, and is shown only to those who may change it.

use prost::Message as _;
use roadstead_core::state::document::project::unused_uploads;
use roadstead_core::state::encoding;
use roadstead_core::state::principal::Principal;
use roadstead_proto::console::{
    DeleteProjectRequest, FieldDifference, GetProjectRequest, ListVariablesResponse,
    PutOperatorRequest, operators_rpc, projects_rpc,
};
use roadstead_wire::protocol::Protocol;
use serde_json::{Value, json};

use super::fixture::{File, Fixture};
use super::variables::environment;
use crate::front::json_call::Via;

const CONTAINER: &str = "/spec/taskDefinitions/0/containerDefinitions/0";

/// `PASSWORD` comes from an untracked `.env`, and `LEVEL` from the Compose file.
fn shop(password: &str) -> File {
    let variables =
        json!([{"name": "LEVEL", "value": "info"}, {"name": "PASSWORD", "value": password}]);
    File::new("web=app:1")
        .set(&format!("{CONTAINER}/environment"), variables)
        .set("/spec/configuration", configuration(password, &[]))
}

fn configuration(password: &str, file_variables: &[&str]) -> Value {
    let configuration = json!({
        "inputs": {"PASSWORD": {"template": password, "origin": "EnvFile"}, "TAG": {"template": "only-an-input", "origin": "Shell"}},
        "env_files": {"": [["PASSWORD", password]]},
        "containers": {"web/app": {"receives": "Unmentioned", "templates": {"PASSWORD": "${PASSWORD}"}}},
        "file_variables": file_variables,
        "source": {"env_files": [".env"], "checkout": "laptop"},
    });
    configuration.to_string().into()
}

async fn user(fixture: &Fixture, role: &str) -> Principal {
    let request = PutOperatorRequest {
        name: Some(role.to_owned()),
        role: Some(role.to_owned()),
        cluster: Some("default".to_owned()),
        ..PutOperatorRequest::default()
    };
    fixture
        .server
        .grpc(&operators_rpc::PutOperator.0, &request)
        .await
        .unwrap();
    Principal::User(role.to_owned())
}

async fn listed(fixture: &Fixture, user: &Principal) -> String {
    let request = GetProjectRequest {
        cluster: None,
        name: Some("shop".to_owned()),
    };
    let response = fixture
        .server
        .grpc_as(
            user,
            projects_rpc::ListVariables.0.path,
            request.encode_to_vec(),
        )
        .await;
    let variables = ListVariablesResponse::decode(response.unwrap().as_slice())
        .unwrap()
        .variables;
    Vec::from_iter(
        variables
            .iter()
            .map(|variable| format!("{}={}", variable.name(), variable.value())),
    )
    .join(" ")
}

fn is_stored(fixture: &Fixture, text: &str) -> bool {
    let stored = encoding::encode_state(&fixture.server.api.newest()).unwrap();
    stored
        .windows(text.len())
        .any(|part| part == text.as_bytes())
}

#[tokio::test]
async fn a_value_reaches_its_container_and_its_operators_but_not_the_disk_or_a_viewer() {
    let fixture = Fixture::with(shop("first-password")).await;
    let (viewer, operator) = (
        user(&fixture, "viewer").await,
        user(&fixture, "operator").await,
    );
    let plan = fixture
        .submit_as(&operator, File::variables("shop", "TOKEN=stored-token"))
        .await;
    fixture.finish(&plan.unwrap(), "SUCCEEDED").await;

    let all = "LEVEL=info PASSWORD=first-password TOKEN=stored-token";
    assert_eq!(environment(&fixture).await, all);
    assert_eq!(listed(&fixture, &operator).await, all);
    assert_eq!(
        listed(&fixture, &viewer).await,
        "LEVEL=info PASSWORD=*** TOKEN=***"
    );
    for value in ["first-password", "stored-token", "only-an-input"] {
        assert!(!is_stored(&fixture, value), "{value}");
    }
}

#[tokio::test]
async fn a_changed_value_is_a_release_that_a_rollback_undoes() {
    let fixture = Fixture::with(shop("first-password")).await;
    assert_eq!(
        fixture
            .submit(shop("first-password"))
            .await
            .unwrap()
            .release,
        None
    );

    let release = fixture.release(shop("second-password"), "SUCCEEDED").await;
    let differences = release.steps.iter().flat_map(|step| &step.differences);
    let paths = Vec::from_iter(differences.map(FieldDifference::path));
    assert!(
        paths.contains(&"containerDefinitions.app.environment.PASSWORD"),
        "{paths:?}"
    );
    assert_eq!(
        environment(&fixture).await,
        "LEVEL=info PASSWORD=second-password"
    );

    let next_month = crate::clock::now().after(std::time::Duration::from_hours(720));
    assert_eq!(unused_uploads(&fixture.server.api.newest(), next_month), []);
    fixture.release(File::rollback(None), "SUCCEEDED").await;
    assert_eq!(
        environment(&fixture).await,
        "LEVEL=info PASSWORD=first-password"
    );
}

#[tokio::test]
async fn a_checkout_that_uses_the_stored_env_file_does_not_unseal_it() {
    let file = |source: Value| {
        let configuration = json!({
            "inputs": {"PASSWORD": {"template": "first-password", "origin": "EnvFile"}},
            "env_files": {".env": [["PASSWORD", "first-password"]]},
            "containers": {"web/app": {"receives": "Unmentioned", "templates": {"PASSWORD": "${PASSWORD}"}}},
            "source": source,
        });
        shop("first-password").set("/spec/configuration", configuration.to_string().into())
    };
    let fixture = Fixture::with(file(json!({"env_files": [".env"], "checkout": "laptop"}))).await;

    fixture
        .submit(file(json!({"env_files": [".env"]})))
        .await
        .unwrap();
    assert!(!is_stored(&fixture, "first-password"));
}

#[tokio::test]
async fn a_value_in_a_command_is_hidden_from_plans_and_viewers() {
    let with_command = |password: &str| {
        shop(password)
            .set(
                &format!("{CONTAINER}/command"),
                json!(["redis-server", "--requirepass", password]),
            )
            .set(
                "/spec/configuration",
                configuration(password, &["PASSWORD"]),
            )
    };
    let fixture = Fixture::with(with_command("first-password")).await;
    let release = fixture
        .release(with_command("second-password"), "SUCCEEDED")
        .await;
    assert!(!format!("{release:?}").contains("-password"), "{release:?}");

    for (role, is_shown) in [("viewer", false), ("operator", true)] {
        let (user, request) = (user(&fixture, role).await, json!({"taskDefinition": "web"}));
        let described = fixture
            .server
            .call(
                user,
                Via::Aws(Protocol::Json),
                "ecs:DescribeTaskDefinition",
                request,
            )
            .await;
        assert_eq!(
            described.unwrap().to_string().contains("second-password"),
            is_shown,
            "{role}"
        );
    }
}

#[tokio::test]
async fn the_values_are_deleted_with_the_variables_and_not_before() {
    let fixture = Fixture::with(shop("first-password")).await;
    fixture
        .release(File::variables("shop", "TOKEN=stored-token"), "SUCCEEDED")
        .await;
    let delete = async |volumes| {
        let request = DeleteProjectRequest {
            name: Some("shop".to_owned()),
            volumes: Some(volumes),
            follow: Some(false),
            ..DeleteProjectRequest::default()
        };
        fixture
            .server
            .grpc(&projects_rpc::DeleteProject.0, &request)
            .await
            .unwrap();
        fixture
            .until(|state| {
                state
                    .removals
                    .values()
                    .all(|removal| removal.kept.is_some())
            })
            .await;
    };

    delete(false).await;
    fixture.release(shop("first-password"), "SUCCEEDED").await;
    assert!(environment(&fixture).await.ends_with("TOKEN=stored-token"));

    delete(true).await;
    assert_eq!(fixture.server.api.newest().secrets.len(), 0);
}
