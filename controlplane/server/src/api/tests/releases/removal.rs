//! The leader deletes a project without its client.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::id::ClusterName;
use roadstead_core::state::document::{self, project::Project};
use roadstead_core::state::service::ServiceStatus;
use roadstead_core::{ClusterState, removal};
use roadstead_proto::console::{DeleteProjectRequest, DeleteProjectResponse, projects_rpc};
use serde_json::json;

use super::{File, Fixture};

async fn call(
    fixture: &Fixture,
    volumes: bool,
    follow: bool,
) -> Result<DeleteProjectResponse, tonic::Status> {
    let request = DeleteProjectRequest {
        name: Some("shop".to_owned()),
        volumes: Some(volumes),
        follow: Some(follow),
        ..Default::default()
    };
    fixture
        .server
        .grpc(&projects_rpc::DeleteProject.0, &request)
        .await
}

/// The first call of a command.
async fn down(fixture: &Fixture, volumes: bool) -> DeleteProjectResponse {
    call(fixture, volumes, false).await.unwrap()
}

fn is_active(state: &ClusterState, name: &str) -> bool {
    state.services.values().any(|service| {
        service.id.service.as_str() == name && service.status == ServiceStatus::Active
    })
}

fn has_task(state: &ClusterState, name: &str) -> bool {
    state
        .tasks
        .values()
        .any(|task| task.task_definition.family.as_str() == name && !task.stopped())
}

fn has_ended(state: &ClusterState) -> bool {
    state
        .removals
        .values()
        .all(|removal| removal.kept.is_some())
}

#[tokio::test]
async fn one_call_deletes_a_project_and_a_service_outlives_those_that_need_it() {
    let services = || File::new("db=db:1 worker=worker:1");
    for file in [
        services().after("worker", "db"),
        services().volume(),
        services()
            .job("job:1")
            .after("worker", "migrate")
            .after("migrate", "db"),
    ] {
        let fixture = Fixture::with(file).await;
        down(&fixture, true).await;
        fixture
            .until(|state| {
                assert!(is_active(state, "db") || !has_task(state, "worker"));
                has_ended(state)
            })
            .await;

        let state = fixture.server.api.newest();
        assert!(
            !has_task(&state, "db") && state.volumes.is_empty() && state.declarations.is_empty()
        );
        let result = down(&fixture, true).await;
        assert_eq!(
            (result.deleted[0].name(), result.deleted[1].name()),
            ("worker", "db")
        );
    }
}

#[tokio::test]
async fn services_that_need_each_other_stop_together() {
    let mutual = |name, other| json!({"name": name, "dependsOn": [other]});
    let fixture = Fixture::with(
        File::new("a=a:1 b=b:1")
            .add("dependencies", mutual("a", "b"))
            .add("dependencies", mutual("b", "a")),
    )
    .await;
    down(&fixture, false).await;
    fixture.until(has_ended).await;
    assert_eq!(fixture.services(), "");
}

#[tokio::test]
async fn a_release_or_a_request_without_volumes_saves_the_volumes() {
    for deploys in [false, true] {
        let file = File::new("db=db:1 worker=worker:1").volume();
        let fixture = Fixture::with(file.clone()).await;
        down(&fixture, true).await;
        // The host reports nothing, so the worker's task keeps stopping.
        let is_gone = |state: &ClusterState| {
            state
                .services
                .values()
                .any(|service| service.status == ServiceStatus::Inactive)
        };
        drop(
            fixture
                .server
                .api
                .node
                .watch()
                .wait_for(|state| is_gone(state))
                .await
                .unwrap(),
        );

        if deploys {
            fixture.release(file, "SUCCEEDED").await;
        } else {
            down(&fixture, false).await;
        }
        fixture.until(has_ended).await;
        assert_eq!(fixture.server.api.newest().volumes.len(), 1);
        assert_eq!(fixture.services().is_empty(), !deploys);
    }
}

#[tokio::test]
async fn a_command_that_still_waits_does_not_delete_a_new_release() {
    let fixture = Fixture::with(File::new("web=web:1")).await;
    down(&fixture, true).await;
    down(&fixture, true).await;
    fixture.submit(File::new("api=api:1")).await.unwrap();

    let error = call(&fixture, true, true).await.unwrap_err();
    assert!(error.message().contains("cancelled"), "{error}");
    fixture.until(|state| is_active(state, "api")).await;
    assert!(has_ended(&fixture.server.api.newest()));
}

#[tokio::test]
async fn a_command_that_still_waits_does_not_delete_volumes_that_a_later_one_keeps() {
    let fixture = Fixture::with(File::new("db=db:1").volume()).await;
    down(&fixture, true).await;
    down(&fixture, false).await;

    let error = call(&fixture, true, true).await.unwrap_err();
    assert!(error.message().contains("taken over"), "{error}");

    fixture.until(has_ended).await;
    assert!(call(&fixture, false, true).await.unwrap().done());
    let error = call(&fixture, true, true).await.unwrap_err();
    assert!(error.message().contains("has ended"), "{error}");

    let state = fixture.server.api.newest();
    assert_eq!((state.volumes.len(), state.removals.len()), (1, 0));
}

#[tokio::test]
async fn a_stopping_task_is_awaited_through_a_short_disconnection() {
    let file = File::new("db=db:1 worker=worker:1")
        .after("worker", "db")
        .set(
            "/spec/taskDefinitions/1/containerDefinitions/0/stopTimeout",
            json!(3600),
        );
    let fixture = Fixture::with(file).await;
    down(&fixture, true).await;

    // The host reports nothing, so the worker's task keeps stopping.
    let is_deleted = |state: &Arc<ClusterState>| {
        state
            .services
            .values()
            .any(|service| service.status == ServiceStatus::Inactive)
    };
    let mut states = fixture.server.api.node.watch();
    let mut state = ClusterState::clone(&states.wait_for(is_deleted).await.unwrap());

    let (cluster, now) = (ClusterName::new("default"), crate::clock::now());
    let host = state.container_instances.keys().next().unwrap().clone();
    let host = Arc::make_mut(state.container_instances.get_mut(&host).unwrap());
    (host.agent_connected, host.connection_changed_at) = (false, now);

    let project: Project = document::find(&state, "default:shop").unwrap().unwrap();
    let waits_after = |seconds| {
        let next = removal::next(
            &state,
            &cluster,
            &project,
            now.after(Duration::from_secs(seconds)),
        );
        matches!(next, removal::Next::StopWorkloads { needed } if needed.contains("db"))
    };
    assert_eq!([waits_after(10), waits_after(61)], [true, false]);
    assert_eq!(
        removal::stop_timeout(&state, &cluster, &project),
        Duration::from_hours(1)
    );
}

#[tokio::test]
async fn a_client_that_cannot_follow_a_deletion_does_not_start_one() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    let request = DeleteProjectRequest {
        name: Some("shop".to_owned()),
        ..Default::default()
    };

    let response: Result<DeleteProjectResponse, _> = fixture
        .server
        .grpc(&projects_rpc::DeleteProject.0, &request)
        .await;

    assert!(response.unwrap_err().message().contains("0.5.0 or later"));
    assert!(fixture.server.api.newest().removals.is_empty());
}
