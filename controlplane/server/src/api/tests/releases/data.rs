//! A rollback gives no service data that it cannot read, or that is out of date.

use roadstead_core::ClusterState;
use serde_json::json;

use super::fixture::{File, Fixture};

/// A database that waits for a job which mounts its volume.
fn with_upgrade_job(database: &str, job: &str) -> File {
    let file = File::new(database).volume().job(job).after("db", "migrate");
    let definition = file.0["spec"]["taskDefinitions"][0].clone();
    file.set(
        "/spec/taskDefinitions/1/volumes",
        definition["volumes"].clone(),
    )
    .set(
        "/spec/taskDefinitions/1/containerDefinitions/0/mountPoints",
        definition["containerDefinitions"][0]["mountPoints"].clone(),
    )
}

/// Gives the first service the volume `new` at `/data`.
fn with_new_volume(services: &str) -> File {
    File::new(services)
        .volume()
        .set("/spec/taskDefinitions/0/volumes/0/name", json!("new"))
        .set(
            "/spec/taskDefinitions/0/containerDefinitions/0/mountPoints/0/sourceVolume",
            json!("new"),
        )
}

/// The same, with the volume `data` at `/old`.
fn with_both_volumes(services: &str) -> File {
    let volume = |name| json!({"name": name, "dockerVolumeConfiguration": {"scope": "shared", "autoprovision": true}});
    let points = json!([{"sourceVolume": "new", "containerPath": "/data"}, {"sourceVolume": "data", "containerPath": "/old", "readOnly": true}]);
    File::new(services)
        .set(
            "/spec/taskDefinitions/0/volumes",
            json!([volume("new"), volume("data")]),
        )
        .set(
            "/spec/taskDefinitions/0/containerDefinitions/0/mountPoints",
            points,
        )
}

/// Returns the revision and the host name of each live task of a service.
fn live_tasks(state: &ClusterState) -> Vec<(String, Option<String>)> {
    let tasks = state
        .tasks
        .values()
        .filter(|task| task.service.is_some() && !task.stopped());
    let described = tasks.map(|task| {
        let container = &state.task_definitions[&task.task_definition]
            .content
            .containers[0];
        (
            task.task_definition.to_string(),
            state.lasting_host_name(task, container).map(str::to_owned),
        )
    });
    described.collect()
}

#[tokio::test]
async fn a_database_stops_before_a_job_writes_to_its_volume() {
    let fixture = Fixture::with(with_upgrade_job("db=sql:15", "convert:15")).await;
    let plan = fixture
        .submit(with_upgrade_job("db=sql:16", "convert:slow"))
        .await
        .unwrap();
    fixture.until_a_slow_task_runs().await;
    assert_eq!(live_tasks(&fixture.server.api.newest()), []);

    fixture.holds_slow_tasks.set(false);
    fixture.finish(&plan, "SUCCEEDED").await;
    assert_eq!(
        (fixture.services().as_str(), fixture.tasks_of("db")),
        ("db=sql:16", 2)
    );
}

#[tokio::test]
async fn a_database_returns_if_the_job_that_it_stopped_for_fails() {
    let fixture = Fixture::with(with_upgrade_job("db=sql:15", "convert:15")).await;
    fixture
        .release(
            with_upgrade_job("db=sql:16", "convert:crash"),
            "ROLLED_BACK",
        )
        .await;
    fixture
        .until(|state| {
            live_tasks(state)
                .iter()
                .any(|(revision, _)| revision == "db:1")
        })
        .await;
    assert_eq!(fixture.tasks_of("db"), 2);
}

#[tokio::test]
async fn a_database_whose_newer_image_crashes_is_not_rolled_back() {
    let fixture = Fixture::start().await;
    fixture
        .until(|state| state.settings.has_safe_defaults)
        .await;
    fixture
        .release(File::new("db=sql:15").volume(), "SUCCEEDED")
        .await;

    let release = fixture
        .release(File::new("db=sql:crash").volume(), "ROLLED_BACK")
        .await;
    assert!(
        release.current[0]
            .exemption()
            .contains("converted its data")
    );
    assert_eq!(fixture.services(), "db=sql:crash");
    assert_eq!(live_tasks(&fixture.server.api.newest()), []);

    fixture
        .release(File::new("db=sql:15").volume(), "SUCCEEDED")
        .await;
}

#[tokio::test]
async fn a_database_that_a_job_has_converted_is_not_rolled_back() {
    let fixture = Fixture::with(with_upgrade_job("db=sql:15", "convert:15")).await;
    fixture
        .until(|state| state.settings.has_safe_defaults)
        .await;

    fixture
        .release(
            with_upgrade_job("db=sql:missing", "convert:16"),
            "ROLLED_BACK",
        )
        .await;
    assert_eq!(fixture.services(), "db=sql:missing");
}

#[tokio::test]
async fn a_service_with_a_volume_keeps_its_host_name_through_releases_and_a_rename() {
    let fixture = Fixture::start().await;
    fixture
        .until(|state| state.settings.has_safe_defaults)
        .await;
    let mut names = Vec::new();
    for services in ["db=sql:15", "db=sql:16", "store=sql:16"] {
        fixture
            .release(File::new(services).volume(), "SUCCEEDED")
            .await;
        names.extend(
            live_tasks(&fixture.server.api.newest())
                .into_iter()
                .map(|(_, name)| name.unwrap()),
        );
    }
    assert_eq!(names, [names[0].as_str(); 3]);
}

#[tokio::test]
async fn replicas_that_share_a_volume_have_different_host_names() {
    let fixture = Fixture::start().await;
    fixture
        .until(|state| state.settings.has_safe_defaults)
        .await;
    let file = File::new("web=app:1")
        .volume()
        .set("/spec/services/0/desiredCount", json!(2));
    fixture.release(file, "SUCCEEDED").await;

    let tasks = live_tasks(&fixture.server.api.newest());
    assert_ne!(tasks[0].1, tasks[1].1);
}

#[tokio::test]
async fn an_existing_task_keeps_the_host_name_that_its_agent_gave_it() {
    let fixture = Fixture::with(File::new("db=sql:15").volume()).await;
    let mut state = ClusterState::clone(&fixture.server.api.newest());
    state.adopt_host_names();

    let task = state.tasks.keys().next().unwrap().as_str();
    assert_eq!(live_tasks(&state)[0].1, Some(format!("{}-0", &task[..12])));
}

#[tokio::test]
async fn an_empty_volume_does_not_take_the_place_of_one_with_data() {
    let fixture = Fixture::with(File::new("db=sql:15").volume()).await;
    for services in ["db=sql:15", "store=sql:16"] {
        let error = fixture.submit(with_new_volume(services)).await.unwrap_err();
        assert!(error.message().contains("`name: data`"), "{error}");
    }

    let replicas = File::new("db=sql:15").set("/spec/services/0/desiredCount", json!(2));
    let error = fixture.submit(replicas).await.unwrap_err();
    assert!(error.message().contains("run one replica"), "{error}");

    for file in [with_both_volumes("db=sql:15"), with_new_volume("db=sql:15")] {
        fixture.release(file, "SUCCEEDED").await;
    }
}

#[tokio::test]
async fn a_database_does_not_return_to_an_older_image_even_under_another_name() {
    for (name, image, expected) in [
        ("db", "sql:16", "db=sql:16"),
        ("store", "sql:16", "store=sql:16"),
        ("store", "sql:15", "db=sql:15"),
    ] {
        let fixture = Fixture::with(File::new("db=sql:15 web=app:1").volume()).await;
        let file = File::new(&format!("{name}={image} web=app:crash"))
            .volume()
            .after("web", name);
        let release = fixture.release(file, "ROLLED_BACK").await;
        assert_eq!(fixture.services(), format!("{expected} web=app:1"));
        assert_eq!(
            release.current[0]
                .exemption()
                .contains("converted its data"),
            image == "sql:16"
        );
    }
}

#[tokio::test]
async fn a_release_warns_if_it_leaves_a_volume_behind() {
    for (file, warns) in [
        (File::new("web=app:2").volume(), false),
        (File::new("site=app:1").volume(), false),
        (File::new("web=app:1"), true),
        (File::new("site=app:1"), true),
    ] {
        let fixture = Fixture::with(File::new("web=app:1").volume()).await;
        let remarks = fixture.submit(file).await.unwrap().remarks.concat();
        assert_eq!(
            remarks.contains("web has its files in volume data, which the new release does not"),
            warns,
            "{remarks}"
        );
    }
}

#[tokio::test]
async fn replicas_that_share_uploads_are_no_database() {
    let file = |services| {
        File::new(services)
            .volume()
            .port(80, "TCP")
            .set("/spec/services/0/desiredCount", json!(2))
    };
    let fixture = Fixture::with(file("web=app:1 worker=app:1")).await;
    fixture
        .release(
            file("web=app:2 worker=app:crash").after("worker", "web"),
            "ROLLED_BACK",
        )
        .await;
    assert_eq!(fixture.services(), "web=app:1 worker=app:1");
}

#[tokio::test]
async fn a_deleted_database_returns_with_its_last_image() {
    let fixture = Fixture::with(File::new("db=sql:15 web=app:1").volume()).await;
    for file in [
        File::new("db=sql:16 web=app:2").volume(),
        File::new("web=app:3"),
        File::rollback(Some(1)),
    ] {
        fixture.release(file, "SUCCEEDED").await;
    }
    assert_eq!(fixture.services(), "db=sql:16 web=app:1");
}

#[tokio::test]
async fn a_database_keeps_the_image_that_its_tag_has_moved_to() {
    let file = |services| File::new(services).volume().after("web", "db");
    let fixture = Fixture::with(file("db=sql:moving web=app:1")).await;
    let edited = file("db=sql:moving web=app:crash").set(
        "/spec/taskDefinitions/0/containerDefinitions/0/memory",
        json!(32),
    );
    let release = fixture.release(edited, "ROLLED_BACK").await;
    assert_eq!(release.current[0].task_definition(), "db:2");
}

#[tokio::test]
async fn a_service_that_has_moved_its_data_keeps_the_new_volume() {
    let fixture = Fixture::with(File::new("db=sql:15 web=app:1").volume()).await;
    let moved = with_both_volumes("db=sql:16 web=app:2");
    fixture.release(moved, "SUCCEEDED").await;
    let plan = fixture.submit(File::rollback(None)).await.unwrap();
    assert!(
        plan.remarks.concat().contains("lacks the newer data"),
        "{plan:?}"
    );
    fixture.finish(&plan, "SUCCEEDED").await;
    assert_eq!(fixture.services(), "db=sql:16 web=app:1");
}

#[tokio::test]
async fn a_service_that_keeps_its_image_keeps_its_routes() {
    let file = |services, port| {
        File::new(services)
            .volume()
            .port(port, "TCP")
            .after("web", "git")
    };
    let fixture = Fixture::with(File::new("git=forge:1 web=app:1").volume()).await;
    fixture
        .release(file("git=forge:2 web=app:crash", 81), "ROLLED_BACK")
        .await;
    assert_eq!(
        [fixture.services(), fixture.routes()],
        ["git=forge:2 web=app:1", "TCP:81>git"]
    );
}

#[tokio::test]
async fn a_database_that_a_superseded_release_has_upgraded_keeps_its_image() {
    let file = |services| File::new(services).volume().after("web", "db");
    let fixture = Fixture::with(file("db=sql:15 web=app:1")).await;
    fixture
        .submit(file("db=sql:16 web=app:slow"))
        .await
        .unwrap();
    fixture.until_a_slow_task_runs().await;
    fixture
        .release(file("db=sql:16 web=app:crash"), "ROLLED_BACK")
        .await;
    assert_eq!(fixture.services(), "db=sql:16 web=app:1");
}

#[tokio::test]
async fn a_manual_rollback_keeps_a_new_store_whose_rollback_is_off() {
    for (rollback, expected) in [(false, "bucket=s3:1 web=app:1"), (true, "web=app:1")] {
        let fixture = Fixture::with(File::new("web=app:1")).await;
        let file = File::new("bucket=s3:1 web=app:2").volume().set(
            "/spec/services/0/deploymentConfiguration/deploymentCircuitBreaker/rollback",
            json!(rollback),
        );
        fixture.release(file, "SUCCEEDED").await;
        fixture.release(File::rollback(None), "SUCCEEDED").await;
        assert_eq!(fixture.services(), expected);
    }
}

#[tokio::test]
async fn a_rollback_lets_a_new_database_finish_its_first_import() {
    let fixture = Fixture::with(File::new("web=app:1")).await;
    let file = File::new("db=sql:slow web=app:1")
        .volume()
        .set("/spec/services/0/healthCheckGracePeriodSeconds", json!(0));
    let plan = fixture
        .submit(file.clone().set("/progressTimeoutMs", json!(5000)))
        .await
        .unwrap();

    let release = fixture.finish(&plan, "ROLLED_BACK").await;
    assert!(
        release.failures[0]
            .reason()
            .contains("may be importing data")
    );
    assert_eq!(fixture.services(), "db=sql:slow web=app:1");

    fixture.holds_slow_tasks.set(false);
    fixture.submit(file).await.unwrap();
    fixture
        .until(|state| state.services.values().all(|service| service.steady))
        .await;
    assert_eq!(fixture.tasks_of("db"), 1);
}
