//! Tests of which changes a rollback reverts.

use roadstead_core::Command;
use roadstead_core::id::ClusterName;
use roadstead_core::state::release::ReleaseChange;
use serde_json::json;

use super::fixture::{File, Fixture};
use super::project_problems;

#[tokio::test]
async fn every_service_returns_when_one_fails() {
    let fixture = Fixture::with(File::new("old=app:1 web=app:1 worker=app:1")).await;
    let file = File::new("worker=app:2 new=app:2 web=app:crash")
        .after("web", "worker")
        .job("app:2");
    let release = fixture.release(file.clone(), "ROLLED_BACK").await;
    assert_eq!(fixture.services(), "old=app:1 web=app:1 worker=app:1");
    assert_eq!(
        (release.failures[0].cause(), release.failures[0].name()),
        ("DEPLOYMENT", "web")
    );
    assert!(release.failures[0].task.is_some());
    assert!(
        release
            .current
            .iter()
            .all(|service| service.images == ["app:1"] && service.running_count() == 1)
    );
    assert_eq!(project_problems(&fixture), [""; 0]);

    fixture.release(file, "ROLLED_BACK").await;
    assert_eq!(
        [fixture.tasks_of("old"), fixture.tasks_of("migrate")],
        [1, 1]
    );
}

#[tokio::test]
async fn routes_schedules_and_settings_return_too() {
    let file = |image: &str, port, protocol| {
        let schedule = json!({"name": "report", "scheduleExpression": "rate(1 day)", "runTask": {"taskDefinition": "report"}});
        File::new(&format!("web={image}"))
            .port(port, protocol)
            .definition("report", image)
            .add("schedules", schedule)
    };
    let with_rule = |file: File, path: &str| {
        let rule = json!({"Priority": 1, "Conditions": [{"Field": "path-pattern", "Values": [path]}], "Actions": [{"Type": "forward", "TargetGroupArn": "web"}]});
        file.set("/spec/loadBalancers/0/listeners/0/rules", json!([rule]))
    };
    let http = with_rule(file("app:1", 80, "HTTP"), "/a");
    for (before, after) in [
        (file("app:1", 80, "TCP"), file("app:2", 81, "TCP")),
        (
            file("app:1", 80, "TCP"),
            with_rule(file("app:2", 80, "HTTP"), "/b"),
        ),
        (http.clone(), file("app:2", 80, "TCP")),
        (http.clone(), file("app:2", 81, "HTTP")),
        (
            http,
            with_rule(file("app:2", 80, "HTTP"), "/b")
                .set("/spec/targetGroups/0/HealthCheckPath", json!("/typo")),
        ),
    ] {
        let fixture = Fixture::with(before).await;
        let snapshot = || {
            let state = fixture.server.api.newest();
            let rules = state
                .listeners
                .values()
                .flat_map(|listener| &listener.rules)
                .map(|(_, rule)| rule.clone());
            (
                fixture.routes(),
                Vec::from_iter(rules),
                Vec::from_iter(
                    state
                        .target_groups
                        .values()
                        .map(|group| (group.spec.protocol, group.spec.health_check.clone())),
                ),
                Vec::from_iter(
                    state
                        .schedules
                        .values()
                        .map(|schedule| schedule.request.clone()),
                ),
                Vec::from_iter(state.services.values().map(|service| {
                    (
                        service.spec.desired_count,
                        service.spec.settings.placement_constraints.clone(),
                    )
                })),
            )
        };
        let expected = snapshot();
        let after = after
            .set("/spec/services/0/desiredCount", json!(2))
            .set(
                "/spec/services/0/placementConstraints",
                json!([{"type": "memberOf", "expression": "attribute:zone == moon"}]),
            )
            .set("/progressTimeoutMs", json!(1000));
        let release = fixture.release(after, "ROLLED_BACK").await;
        assert_eq!(release.failures[0].cause(), "TIMEOUT");
        assert_eq!(snapshot(), expected);
    }
}

#[tokio::test]
async fn a_failed_release_also_undoes_the_one_that_it_superseded() {
    let fixture = Fixture::with(File::new("api=app:1 web=app:1")).await;
    fixture
        .submit(File::new("api=app:2 web=app:slow").after("web", "api"))
        .await
        .unwrap();
    fixture.until_a_slow_task_runs().await;
    fixture
        .release(File::new("api=app:2 web=app:crash"), "ROLLED_BACK")
        .await;
    assert_eq!(fixture.services(), "api=app:1 web=app:1");
}

#[tokio::test]
async fn without_rollback_the_project_has_a_problem_until_the_user_returns() {
    let fixture = Fixture::with(File::new("web=app:1 worker=app:1")).await;
    let file = File::new("web=app:crash worker=app:2").set(
        "/spec/services/0/deploymentConfiguration/deploymentCircuitBreaker/rollback",
        json!(false),
    );
    let release = fixture.release(file, "FAILED").await;
    let running = release
        .current
        .iter()
        .filter(|service| service.running_count() > 0);
    assert_eq!(
        Vec::from_iter(running.map(|service| service.task_definition().to_owned())),
        ["web:1", "worker:2"]
    );
    assert!(project_problems(&fixture)[0].contains("ctl rollback"));

    fixture.release(File::rollback(None), "SUCCEEDED").await;
    assert_eq!(
        (
            fixture.services().as_str(),
            project_problems(&fixture).len()
        ),
        ("web=app:1 worker=app:1", 0)
    );
}

#[tokio::test]
async fn a_first_release_that_fails_keeps_its_services() {
    let fixture = Fixture::start().await;
    fixture
        .release(File::new("db=sql:15 web=app:crash"), "FAILED")
        .await;
    assert_eq!(fixture.services(), "db=sql:15 web=app:crash");
    let error = fixture.submit(File::rollback(None)).await.unwrap_err();
    assert!(error.message().contains("no earlier release"), "{error}");
}

#[tokio::test]
async fn repeated_rollbacks_go_further_back_even_to_before_the_first_release() {
    // As an older version leaves a project: with services and a record, but no releases.
    let fixture = Fixture::with(File::new("web=app:0")).await;
    let change = ReleaseChange::DeleteReleases {
        cluster: ClusterName::new("default"),
        project: "shop".to_owned(),
    };
    fixture
        .server
        .api
        .command(Command::ChangeReleases {
            change,
            at: crate::clock::now(),
        })
        .await
        .unwrap();
    for (services, end) in [
        ("web=app:1", "SUCCEEDED"),
        ("web=app:crash", "ROLLED_BACK"),
        ("api=app:3 web=app:3", "SUCCEEDED"),
    ] {
        fixture.release(File::new(services), end).await;
    }
    for (number, expected) in [
        (2, "did not succeed"),
        (3, "is the current one"),
        (9, "has no release 9"),
    ] {
        let error = fixture
            .submit(File::rollback(Some(number)))
            .await
            .unwrap_err();
        assert!(error.message().contains(expected), "{error}");
    }
    for (number, expected) in [
        (None, "web=app:1"),
        (None, "web=app:0"),
        (Some(3), "api=app:3 web=app:3"),
    ] {
        fixture.release(File::rollback(number), "SUCCEEDED").await;
        assert_eq!(fixture.services(), expected);
    }
}

#[tokio::test]
async fn a_setting_that_the_circuit_breaker_restores_belongs_to_the_file_again() {
    let file = |services, groups: &[&str]| {
        let network =
            json!({"awsvpcConfiguration": {"subnets": ["subnet-1"], "securityGroups": groups}});
        File::new(services)
            .set("/spec/taskDefinitions/0/networkMode", json!("awsvpc"))
            .set("/spec/services/0/networkConfiguration", network)
    };
    let mut fixture = Fixture::start().await;
    fixture.server = fixture.server.with_security_groups(&["sg-1", "sg-2"]).await;
    fixture
        .release(file("web=app:1", &["sg-1"]), "SUCCEEDED")
        .await;
    fixture
        .release(file("web=app:crash", &[]), "ROLLED_BACK")
        .await;

    let plan = fixture.submit(file("web=app:2", &[])).await.unwrap();
    let mut fields = plan.changes.iter().flat_map(|change| &change.differences);
    assert!(
        fields.any(|field| field.path().ends_with("securityGroups")),
        "{plan:?}"
    );
}

#[tokio::test]
async fn a_rollback_moves_a_restricted_port_only_to_one_with_the_same_restriction() {
    const OFFICE: &str = "192.0.2.0/24";
    for old_range in [None, Some("198.51.100.0/24"), Some(OFFICE)] {
        let fixture = Fixture::with(File::new("web=app:1").port(80, "HTTP")).await;
        let restrict = async |range: &str| {
            let state = fixture.server.api.newest();
            let id = state.listeners.keys().next().unwrap();
            let attribute = json!({"Key": "roadstead.source_ips.allowed", "Value": range});
            let request =
                json!({"ListenerArn": state.arns().listener(id), "Attributes": [attribute]});
            let action = "elasticloadbalancing:ModifyListenerAttributes";
            fixture.server.ok(action, request).await;
        };

        if let Some(range) = old_range {
            restrict(range).await;
        }
        let moved = File::new("web=app:1").port(81, "HTTP");
        fixture
            .release(moved.set("/spec/fromCompose", json!(false)), "SUCCEEDED")
            .await;
        restrict(OFFICE).await;

        let is_same = old_range == Some(OFFICE);
        if is_same {
            fixture.release(File::rollback(None), "SUCCEEDED").await;
        } else {
            let error = fixture.submit(File::rollback(None)).await.unwrap_err();
            assert!(
                error.message().contains("would not have that restriction"),
                "{error}"
            );
        }
        let state = fixture.server.api.newest();
        let ports = Vec::from_iter(state.listeners.values().map(|listener| listener.port));
        assert_eq!(ports, [if is_same { 80 } else { 81 }]);
    }
}

/// A release of the image `app:moving`, whose tag has this digest now.
fn with_digest(file: File, digit: u8) -> File {
    let digest = format!("sha256:{digit:064}");
    file.set(
        "/spec/tags",
        serde_json::json!([{"image": "app:moving", "digest": digest}]),
    )
}

fn digest_of_web(fixture: &Fixture) -> u8 {
    let state = fixture.server.api.newest();
    let web = state.services.values().next().unwrap();
    web.primary().images[0].digest["sha256:".len()..]
        .parse()
        .unwrap()
}

#[tokio::test]
async fn a_moved_tag_is_a_release_that_repeats_its_job_and_can_be_undone() {
    let file = File::new("web=app:moving").job("app:moving");
    let fixture = Fixture::with(with_digest(file.clone(), 1)).await;
    fixture
        .until(|state| state.settings.has_safe_defaults)
        .await;
    assert_eq!(
        fixture
            .submit(with_digest(file.clone(), 1))
            .await
            .unwrap()
            .release,
        None
    );

    fixture.release(with_digest(file, 2), "SUCCEEDED").await;
    assert_eq!(
        (digest_of_web(&fixture), fixture.tasks_of("migrate")),
        (2, 2)
    );

    let restart =
        serde_json::json!({"service": "web", "forceNewDeployment": true, "keepImages": true});
    fixture
        .server
        .native("UpdateService", &restart)
        .await
        .unwrap();
    assert_eq!(digest_of_web(&fixture), 2);

    fixture.release(File::rollback(None), "SUCCEEDED").await;
    assert_eq!(digest_of_web(&fixture), 1);
}

#[tokio::test]
async fn a_database_keeps_the_image_of_its_moved_tag() {
    let file = File::new("web=app:moving").volume();
    let fixture = Fixture::with(with_digest(file.clone(), 1)).await;
    fixture
        .until(|state| state.settings.has_safe_defaults)
        .await;
    fixture.release(with_digest(file, 2), "SUCCEEDED").await;

    let plan = fixture.submit(File::rollback(None)).await.unwrap();
    assert!(
        plan.remarks
            .iter()
            .any(|remark| remark.contains("web is not rolled back")),
        "{plan:?}"
    );
    assert_eq!(digest_of_web(&fixture), 2);
}
