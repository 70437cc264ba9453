//! The leader checks an automation's author at the moment that it acts.

use std::time::Duration;

use roadstead_core::id::{ClusterName, RoleName, ServiceId, ServiceName, VolumeId};
use roadstead_core::state::author::Automation;
use roadstead_core::state::document::event_rule::EventRule;
use roadstead_core::state::document::{self, DocumentKind};
use roadstead_core::state::principal::{Principal, Session};
use roadstead_core::state::schedule::Schedule;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::console::{
    AuditEvent, ReadAuditRequest, hosts_rpc, projects_rpc, schedules_rpc, volumes_rpc,
};
use serde_json::json;
use tokio::time::{interval, timeout};

use super::cases::{
    deployment, deployment_group, put_target, rule_for_events, scalable, schedule,
    snapshot_command, task_target, with_hook,
};
use super::fixture::{Call, Fixture, plain, powerful};
use crate::clock;
use crate::effects::automation::authorize_snapshot;

const RUN: [&str; 4] = [
    "roadstead:PutSchedule",
    "roadstead:RunSchedule",
    "ecs:RunTask",
    "events:*",
];

fn operator() -> Principal {
    Principal::Operator("operator".to_owned())
}

fn production() -> ServiceId {
    ServiceId {
        cluster: ClusterName::new("prod"),
        service: ServiceName::new("web"),
    }
}

fn run_now() -> Call {
    Call::grpc(&schedules_rpc::RunSchedule.0, json!({"name": "job"}))
}

/// Makes the only schedule due, and returns the revision that it starts or the reason why it starts none.
async fn next_run(fixture: &Fixture) -> Result<String, String> {
    fixture.connect_host().await;
    let due = clock::now();
    let make_due = fixture.server.api.change(|state| {
        let (id, stored) = state.schedules.get_min().unwrap();
        Ok(Command::PutSchedule {
            id: id.clone(),
            before: Some(stored.version),
            schedule: Schedule {
                next: Some(due),
                ..Schedule::clone(stored)
            },
        })
    });
    make_due.await.unwrap();
    let outcome = |state: &ClusterState| {
        let run = state
            .schedules
            .get_min()?
            .1
            .runs
            .iter()
            .find(|run| run.due == due)?;
        Some(
            run.tasks
                .clone()
                .map(|tasks| state.tasks[&tasks[0]].task_definition.to_string()),
        )
    };
    fixture.wait_for("a run", outcome).await
}

/// Waits for an event with this outcome that the leader has written for an automation.
async fn audited(fixture: &Fixture, via: &str, outcome: &str) -> AuditEvent {
    let search = async {
        let mut ticks = interval(Duration::from_millis(20));
        loop {
            ticks.tick().await;
            let request = ReadAuditRequest {
                resource: Some(via.to_owned()),
                ..ReadAuditRequest::default()
            };
            let events = fixture
                .server
                .api
                .services
                .audit
                .read(request)
                .await
                .unwrap()
                .events;
            if let Some(event) = events
                .into_iter()
                .find(|event| event.via() == via && event.outcome() == outcome)
            {
                return event;
            }
        }
    };
    timeout(Duration::from_secs(30), search).await.expect(via)
}

#[tokio::test]
async fn a_schedule_does_not_run_a_later_revision_that_needs_more_than_its_author_has() {
    let fixture = Fixture::create().await;
    let alice = fixture.user("alice", &RUN, &[]).await;
    let daily = Call::Json(
        "events:PutRule",
        json!({"Name": "rule", "ScheduleExpression": "rate(1 day)"}),
    );
    fixture.call(&alice, &rule_for_events()).await.unwrap();
    fixture
        .call(&alice, &put_target(task_target("plain")))
        .await
        .unwrap();
    // An admin who changes only the rule does not become the author of its target.
    fixture.call(&operator(), &daily).await.unwrap();
    assert_eq!(next_run(&fixture).await.as_deref(), Ok("plain:1"));
    let via = Automation::Schedule(
        fixture
            .server
            .api
            .newest()
            .schedules
            .get_min()
            .unwrap()
            .0
            .clone(),
    )
    .to_string();
    let event = audited(&fixture, &via, "done").await;
    assert_eq!((event.who(), event.action()), ("alice", "ecs:RunTask"));
    assert!(
        event
            .changes
            .iter()
            .any(|change| change.resource() == "task-definition/plain:1"),
        "{event:?}"
    );

    fixture
        .server
        .ok("ecs:RegisterTaskDefinition", powerful("plain"))
        .await;
    let reason = next_run(&fixture).await.unwrap_err();
    assert!(
        reason.contains("its author alice may not run it")
            && reason.contains("ctl operator take-over alice"),
        "{reason}"
    );
    assert_eq!(fixture.refusals().await.lines().count(), 1);
    audited(&fixture, &via, "AccessDeniedException").await;

    fixture.user("bob", &["*"], &[]).await;
    fixture.take_over(Some("alice"), "bob").await;
    assert_eq!(next_run(&fixture).await.as_deref(), Ok("plain:2"));
    // The failed run stays on the list until a later one has succeeded.
    assert!(
        fixture
            .refusals()
            .await
            .starts_with("Its last run did not start")
    );
}

#[tokio::test]
async fn running_a_schedule_now_checks_its_author_too() {
    let fixture = Fixture::create().await;
    let alice = fixture.user("alice", &RUN, &[]).await;
    fixture
        .call(&alice, &schedule("rate(1 day)", "plain"))
        .await
        .unwrap();
    fixture
        .server
        .ok("ecs:RegisterTaskDefinition", powerful("plain"))
        .await;
    fixture
        .assert_fails(&operator(), &run_now(), "its author alice may not run it")
        .await;
    // Pausing it changes no author, but saving it does.
    let pause = Call::grpc(
        &schedules_rpc::PauseSchedule.0,
        json!({"name": "job", "paused": true}),
    );
    fixture.call(&operator(), &pause).await.unwrap();
    fixture
        .assert_fails(&operator(), &run_now(), "its author alice")
        .await;
    assert_eq!(
        fixture.refusals().await,
        "",
        "a paused schedule is no problem"
    );
    fixture
        .call(&operator(), &schedule("rate(1 day)", "plain"))
        .await
        .unwrap();
    fixture.call(&operator(), &run_now()).await.unwrap();
}

#[tokio::test]
async fn a_schedule_does_not_follow_the_revisions_of_another_clusters_operator() {
    let fixture = Fixture::create().await;
    fixture
        .call(&operator(), &schedule("rate(1 day)", "plain"))
        .await
        .unwrap();
    let register = Call::Json("ecs:RegisterTaskDefinition", plain("plain"));
    let pipeline = fixture
        .user("pipeline", &["ecs:RegisterTaskDefinition"], &[])
        .await;
    for (user, expected) in [
        (fixture.operator_of("prod").await, "plain:1"),
        (fixture.operator_of("default").await, "plain:3"),
        (pipeline, "plain:4"),
    ] {
        fixture.call(&user, &register).await.unwrap();
        assert_eq!(next_run(&fixture).await.as_deref(), Ok(expected));
    }
}

#[tokio::test]
async fn temporary_credentials_record_their_role_and_keep_their_session_policy() {
    let fixture = Fixture::create().await;
    let trust = json!({"Statement": {"Effect": "Allow", "Principal": {"AWS": "000000000000"}, "Action": "sts:AssumeRole"}});
    let policy = |actions: &[&str]| {
        json!({"Statement": {"Effect": "Allow", "Action": actions, "Resource": "*"}}).to_string()
    };
    fixture
        .server
        .ok(
            "iam:CreateRole",
            json!({"RoleName": "ci", "AssumeRolePolicyDocument": trust.to_string()}),
        )
        .await;
    fixture
        .server
        .ok(
            "iam:PutRolePolicy",
            json!({"RoleName": "ci", "PolicyName": "all", "PolicyDocument": policy(&["*"])}),
        )
        .await;
    let session = Principal::Session(Session {
        policy: Some(policy(&RUN)),
        ..Session::new(
            fixture
                .server
                .api
                .newest()
                .role(&RoleName::new("ci"))
                .unwrap(),
            "build-7".to_owned(),
        )
    });
    fixture
        .call(&session, &schedule("rate(1 day)", "plain"))
        .await
        .unwrap();
    assert_eq!(next_run(&fixture).await.as_deref(), Ok("plain:1"));
    fixture
        .server
        .ok("ecs:RegisterTaskDefinition", powerful("plain"))
        .await;
    assert!(
        next_run(&fixture)
            .await
            .unwrap_err()
            .contains("no session policy allows")
    );
    fixture
        .server
        .ok(
            "iam:DeleteRolePolicy",
            json!({"RoleName": "ci", "PolicyName": "all"}),
        )
        .await;
    fixture
        .server
        .ok("iam:DeleteRole", json!({"RoleName": "ci"}))
        .await;
    assert!(
        fixture
            .refusals()
            .await
            .contains("its author role/ci was deleted")
    );
}

#[tokio::test]
async fn a_policy_for_one_address_holds_for_the_runs_of_a_schedule_from_that_address() {
    let fixture = Fixture::create().await;
    let condition = json!({"IpAddress": {"aws:SourceIp": "127.0.0.0/8"}});
    let alice = fixture
        .user_with(
            "alice",
            &json!([{"Effect": "Allow", "Action": RUN, "Resource": "*", "Condition": condition}]),
        )
        .await;
    fixture
        .call(&alice, &schedule("rate(1 day)", "plain"))
        .await
        .unwrap();
    assert_eq!(next_run(&fixture).await.as_deref(), Ok("plain:1"));
}

#[tokio::test]
async fn a_schedule_without_an_author_runs_and_is_listed() {
    let fixture = Fixture::create().await;
    let id = roadstead_core::state::schedule::ScheduleId {
        cluster: ClusterName::new("default"),
        name: "job".to_owned(),
    };
    let schedule = Schedule {
        expression: "rate(1 day)".to_owned(),
        origin: clock::now(),
        request: json!({"taskDefinition": "power"}).to_string(),
        ..Schedule::default()
    };
    fixture
        .server
        .api
        .command(Command::PutSchedule {
            id,
            schedule,
            before: None,
        })
        .await
        .unwrap();
    assert_eq!(next_run(&fixture).await.as_deref(), Ok("power:1"));
    let unowned = async || {
        let findings = fixture
            .rpc(&hosts_rpc::Diagnose.0, json!({}))
            .await
            .findings;
        findings
            .into_iter()
            .find(|finding| finding.about() == "automations")
    };
    assert!(
        unowned()
            .await
            .unwrap()
            .found()
            .ends_with("schedule default/job")
    );
    fixture.user("bob", &RUN, &[]).await;
    assert_eq!(
        fixture.take_over(None, "bob").await,
        ["schedule default/job"]
    );
    assert_eq!(unowned().await, None);
    assert!(
        next_run(&fixture)
            .await
            .unwrap_err()
            .contains("its author bob may not run it")
    );
}

#[tokio::test]
async fn an_event_starts_no_task_for_a_deleted_author() {
    let fixture = Fixture::create().await;
    let alice = fixture.user("alice", &RUN, &[]).await;
    let pattern = json!({"detail": {"desiredStatus": ["STOPPED"]}}).to_string();
    fixture
        .call(
            &alice,
            &Call::Json(
                "events:PutRule",
                json!({"Name": "rule", "EventPattern": pattern}),
            ),
        )
        .await
        .unwrap();
    fixture
        .call(&alice, &put_target(task_target("plain")))
        .await
        .unwrap();
    let started_by_rule = |state: &ClusterState| {
        state
            .tasks
            .values()
            .filter(|task| task.started_by.as_deref() == Some("events-rule/rule"))
            .count()
    };
    let cause_event = async || {
        fixture.connect_host().await;
        let task = fixture
            .server
            .field(
                "ecs:RunTask",
                json!({"taskDefinition": "plain"}),
                "/tasks/0/taskArn",
            )
            .await;
        fixture
            .server
            .ok("ecs:StopTask", json!({"task": task}))
            .await;
    };
    cause_event().await;
    audited(&fixture, "target 1 of event rule rule", "done").await;
    let before = started_by_rule(&fixture.server.api.newest());
    fixture.delete_user("alice").await;
    cause_event().await;
    let failure = fixture
        .wait_for("a failure", |state| {
            document::find::<EventRule>(state, "rule").ok()??.failure
        })
        .await;
    assert!(
        failure.contains("its author alice was deleted"),
        "{failure}"
    );
    assert_eq!(started_by_rule(&fixture.server.api.newest()), before);
    assert_eq!(fixture.refusals().await.lines().count(), 1);
}

#[tokio::test]
async fn the_hook_of_a_deleted_author_is_not_called_and_fails_the_deployment() {
    let fixture = Fixture::create().await;
    let endpoint = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
    endpoint.set_nonblocking(true).unwrap();
    let alice = fixture.user("alice", &["ecs:UpdateService"], &[]).await;
    let hook = with_hook(&format!("http://{}/", endpoint.local_addr().unwrap()));
    fixture
        .call(&alice, &Call::Json("ecs:UpdateService", hook))
        .await
        .unwrap();
    fixture.delete_user("alice").await;
    fixture
        .server
        .ok(
            "ecs:UpdateService",
            json!({"cluster": "prod", "service": "web", "forceNewDeployment": true}),
        )
        .await;
    let has_failed = |state: &ClusterState| {
        let mut events = state.services[&production()].events.iter();
        events
            .any(|event| {
                event
                    .message
                    .contains("failed: its author alice was deleted")
            })
            .then_some(())
    };
    fixture.wait_for("a failed hook", has_failed).await;
    assert!(endpoint.accept().is_err());
}

#[tokio::test]
async fn a_deployment_group_does_not_outlive_its_author() {
    let fixture = Fixture::create().await;
    let alice = fixture
        .user("alice", &["codedeploy:*", "ecs:UpdateService"], &[])
        .await;
    fixture
        .call(
            &alice,
            &Call::Json(
                "codedeploy:CreateDeploymentGroup",
                deployment_group(&fixture, "green"),
            ),
        )
        .await
        .unwrap();
    fixture.delete_user("alice").await;
    let pipeline = fixture.user("pipeline", &["codedeploy:*"], &[]).await;
    let deploy = Call::Json("codedeploy:CreateDeployment", deployment("plain:1"));
    fixture
        .assert_fails(&pipeline, &deploy, "its author alice was deleted")
        .await;
}

#[tokio::test]
async fn scheduled_scaling_waits_until_its_author_may_update_the_service() {
    let fixture = Fixture::create().await;
    let alice = fixture.user("alice", &["*"], &[]).await;
    let target = scalable(json!({"MinCapacity": 0, "MaxCapacity": 5}));
    fixture
        .call(
            &alice,
            &Call::Json("application-autoscaling:RegisterScalableTarget", target),
        )
        .await
        .unwrap();
    let soon = humantime::format_rfc3339_seconds(clock::system_time() + Duration::from_secs(3))
        .to_string();
    let at = format!("at({})", soon.trim_end_matches('Z'));
    let action = scalable(
        json!({"ScheduledActionName": "up", "Schedule": at, "ScalableTargetAction": {"MinCapacity": 2}}),
    );
    fixture
        .call(
            &alice,
            &Call::Json("application-autoscaling:PutScheduledAction", action),
        )
        .await
        .unwrap();
    fixture.user("alice", &["*"], &["ecs:UpdateService"]).await;

    // The same action of an author with full access shows when the time has come.
    let witness = |mut request: serde_json::Value| {
        request["ResourceId"] = "service/default/web".into();
        request
    };
    let target = witness(scalable(json!({"MinCapacity": 0, "MaxCapacity": 5})));
    fixture
        .server
        .ok("application-autoscaling:RegisterScalableTarget", target)
        .await;
    let action = witness(scalable(
        json!({"ScheduledActionName": "up", "Schedule": at, "ScalableTargetAction": {"MinCapacity": 2}}),
    ));
    fixture
        .server
        .ok("application-autoscaling:PutScheduledAction", action)
        .await;
    audited(&fixture, "auto scaling of service default/web", "done").await;
    assert_eq!(
        fixture.server.api.newest().services[&production()]
            .spec
            .desired_count,
        0
    );

    fixture.user("alice", &["*"], &[]).await;
    assert_eq!(
        audited(&fixture, "auto scaling of service prod/web", "done")
            .await
            .who(),
        "alice"
    );
    assert_eq!(
        fixture.server.api.newest().services[&production()]
            .spec
            .desired_count,
        2
    );
}

#[tokio::test]
async fn each_snapshot_command_keeps_its_own_author() {
    let fixture = Fixture::create().await;
    let alice = fixture.user("alice", &["*"], &[]).await;
    fixture
        .call(&alice, &snapshot_command("snapshot-before"))
        .await
        .unwrap();
    fixture
        .call(&operator(), &snapshot_command("snapshot-after"))
        .await
        .unwrap();
    let volume = VolumeId {
        cluster: ClusterName::new("default"),
        name: "data".to_owned(),
    };
    assert_eq!(
        authorize_snapshot(&fixture.server.api.newest(), &volume),
        Ok(())
    );
    fixture.user("alice", &["*"], &["roadstead:UseHost"]).await;
    let reason = authorize_snapshot(&fixture.server.api.newest(), &volume).unwrap_err();
    assert!(
        reason.starts_with("snapshot-before of volume default/data cannot run"),
        "{reason}"
    );
    let reset = Call::grpc(
        &volumes_rpc::ConfigureVolume.0,
        json!({"name": "data", "reset": true}),
    );
    fixture.call(&alice, &reset).await.unwrap();
    assert_eq!(fixture.refusals().await, "");
}

#[tokio::test]
async fn a_preview_expires_with_its_authors_permissions() {
    let fixture = Fixture::create().await;
    let alice = fixture.user("alice", &["*"], &[]).await;
    let mut service =
        json!({"serviceName": "shop-pr-web", "taskDefinition": "plain", "desiredCount": 0});
    service["tags"] = json!([{"key": "roadstead:project", "value": "shop-pr"}]);
    let project =
        json!({"name": "shop-pr", "previewOf": "shop", "expiresAtMs": clock::now().0 + 5000});
    fixture
        .call(
            &alice,
            &Call::grpc(&projects_rpc::PutProject.0, json!({"project": project})),
        )
        .await
        .unwrap();
    fixture.user("alice", &["*"], &["ecs:DeleteService"]).await;
    fixture.server.ok("ecs:CreateService", service).await;
    let via = "expiry of preview default/shop-pr";
    audited(&fixture, via, "AccessDeniedException").await;
    assert!(
        fixture
            .refusals()
            .await
            .starts_with("The preview is not deleted")
    );

    fixture.user("bob", &["*"], &[]).await;
    fixture.take_over(Some("alice"), "bob").await;
    let event = audited(&fixture, via, "done").await;
    assert_eq!(
        (event.who(), event.changes[0].resource()),
        ("bob", "service/default/shop-pr-web")
    );
    fixture
        .wait_for("the deletion", |state| {
            state
                .documents_of(DocumentKind::Project)
                .next()
                .is_none()
                .then_some(())
        })
        .await;
}
