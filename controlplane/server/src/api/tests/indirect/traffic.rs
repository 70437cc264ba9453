//! A user with rights to one service cannot take the traffic of another.

use serde_json::{Value, json};

use super::cases::deployment_group;
use super::fixture::{Call, ECS, Fixture, behind, plain};

fn update(load_balancers: &Value) -> Call {
    Call::Json(
        "ecs:UpdateService",
        json!({"service": "api", "loadBalancers": load_balancers}),
    )
}

#[tokio::test]
async fn a_service_keeps_its_own_target_groups_and_gets_no_others_that_are_in_use() {
    let fixture = Fixture::create().await;
    let service = json!({"serviceName": "api", "taskDefinition": "plain", "desiredCount": 0});
    fixture.server.ok("ecs:CreateService", service).await;
    let own = json!([{"Effect": "Allow", "Action": "ecs:UpdateService", "Resource": format!("{ECS}:service/default/api")}]);
    let alice = fixture.user_with("alice", &own).await;
    for user in [&alice, &fixture.operator_of("default").await] {
        fixture
            .assert_fails(user, &update(&behind("prod")), "service/prod/web")
            .await;
        fixture
            .assert_fails(
                user,
                &update(&behind("prod")),
                "that service uses target group prod",
            )
            .await;
    }
    let mut as_alternate = behind("spare");
    as_alternate[0]["advancedConfiguration"] = json!({"alternateTargetGroupArn": "prod"});
    let mut registers = own.clone();
    let spare = json!({"Effect": "Allow", "Action": "elasticloadbalancing:RegisterTargets", "Resource": "arn:aws:elasticloadbalancing:*:*:targetgroup/spare/*"});
    registers.as_array_mut().unwrap().push(spare);
    let bob = fixture.user_with("bob", &registers).await;
    fixture
        .assert_fails(&bob, &update(&as_alternate), "target group prod")
        .await;

    // The idle half of a blue/green pair is in use too, and so is the group of a service that was just deleted.
    fixture
        .server
        .ok(
            "codedeploy:CreateDeploymentGroup",
            deployment_group(&fixture, "green"),
        )
        .await;
    fixture
        .assert_fails(&alice, &update(&behind("green")), "target group green")
        .await;
    fixture
        .server
        .ok(
            "ecs:DeleteService",
            json!({"cluster": "prod", "service": "web"}),
        )
        .await;
    fixture
        .assert_fails(&alice, &update(&behind("prod")), "target group prod")
        .await;

    fixture
        .assert_fails(&alice, &update(&behind("spare")), "RegisterTargets")
        .await;
    let Call::Json(action, request) = update(&behind("spare")) else {
        unreachable!()
    };
    fixture.server.ok(action, request).await;
    // An admin shares the group. It is still the service's own.
    let other = json!({"cluster": "prod", "serviceName": "other", "taskDefinition": "plain", "desiredCount": 0, "loadBalancers": behind("spare")});
    fixture.server.ok("ecs:CreateService", other).await;
    fixture
        .call(&alice, &update(&behind("spare")))
        .await
        .unwrap();
}

#[tokio::test]
async fn a_group_with_registered_targets_is_in_use() {
    let fixture = Fixture::create().await;
    let targets = json!({"TargetGroupArn": "spare", "Targets": [{"Id": "192.0.2.9", "Port": 80}]});
    fixture
        .server
        .ok("elasticloadbalancing:RegisterTargets", targets)
        .await;
    let service = json!({"serviceName": "api", "taskDefinition": "plain", "desiredCount": 0, "loadBalancers": behind("spare")});
    let create = Call::Json("ecs:CreateService", service);
    fixture
        .assert_fails(
            &fixture.operator_of("default").await,
            &create,
            "elasticloadbalancing:RegisterTargets",
        )
        .await;
}

#[tokio::test]
async fn a_deployment_group_cannot_name_the_target_group_of_another_service() {
    let fixture = Fixture::create().await;
    let own = json!([
        {"Effect": "Allow", "Action": "ecs:UpdateService", "Resource": format!("{ECS}:service/default/web")},
        {"Effect": "Allow", "Action": "codedeploy:*", "Resource": "*"},
    ]);
    let alice = fixture.user_with("alice", &own).await;
    let create = |alternate| {
        Call::Json(
            "codedeploy:CreateDeploymentGroup",
            deployment_group(&fixture, alternate),
        )
    };
    fixture
        .assert_fails(
            &alice,
            &create("prod"),
            "that service uses target group prod",
        )
        .await;
    fixture.call(&alice, &create("green")).await.unwrap();
}

#[tokio::test]
async fn an_alias_in_a_named_network_needs_permission_for_the_services_that_look_it_up() {
    let fixture = Fixture::create().await;
    for (family, aliases) in [("member", json!([])), ("impostor", json!(["db"]))] {
        let mut definition = plain(family);
        definition["networkMode"] = "awsvpc".into();
        definition["roadstead"] = json!({"networks": [{"name": "shop", "aliases": aliases}]});
        definition["tags"] = json!([{"key": "roadstead:cluster", "value": "default"}]);
        fixture
            .server
            .ok("ecs:RegisterTaskDefinition", definition)
            .await;
    }
    for name in ["shop", "api"] {
        let service = json!({"serviceName": name, "taskDefinition": "member", "desiredCount": 0});
        fixture.server.ok("ecs:CreateService", service).await;
    }
    let own = json!([{"Effect": "Allow", "Action": "ecs:UpdateService", "Resource": format!("{ECS}:service/default/api")}]);
    let alice = fixture.user_with("alice", &own).await;
    let deploy = Call::Json(
        "ecs:UpdateService",
        json!({"service": "api", "taskDefinition": "impostor"}),
    );
    fixture
        .assert_fails(&alice, &deploy, "that service uses network shop")
        .await;
    fixture
        .call(&fixture.operator_of("default").await, &deploy)
        .await
        .unwrap();
    // The alias is now its own.
    fixture.call(&alice, &deploy).await.unwrap();
}
