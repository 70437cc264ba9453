//! A delegated load balancer gets no traffic of another cluster.

use serde_json::{Value, json};

use super::{
    DENIED, deployed, elb, forward, listener, new_listener, operator, production, rejects, shop,
};

fn new_rule(listener: &str, host: &str, actions: &Value) -> Value {
    json!({"ListenerArn": listener, "Priority": host.len(), "Conditions": [{"Field": "host-header", "Values": [host]}], "Actions": actions})
}

#[tokio::test]
async fn routes_do_not_cross_clusters() {
    let (fixture, alice) = deployed().await;
    let (admin, bob) = (
        production(&fixture).await,
        operator(&fixture, "other").await,
    );
    let rule = new_rule(
        &listener(&fixture, "shop", 8000),
        "shop.test",
        &forward(&fixture, "prod"),
    );
    for (user, expected) in [
        (&alice, Err("is delegated to")),
        (&admin, Err("is delegated to")),
        (&bob, DENIED),
    ] {
        elb(&fixture, user, "CreateRule", rule.clone(), expected).await;
    }
    let target = json!({"targetGroupArn": forward(&fixture, "web")[0]["TargetGroupArn"], "containerName": "app", "containerPort": 80});
    let service = json!({"cluster": "other", "serviceName": "web", "taskDefinition": "web:1", "desiredCount": 0, "loadBalancers": [target]});
    fixture
        .server
        .rejects(
            "ecs:CreateService",
            service,
            "is delegated to cluster default",
        )
        .await;

    for (clusters, expected) in [
        (&[][..], DENIED),
        (&["other"], DENIED),
        (&["default", "other"], DENIED),
        (&["default"], Ok(())),
    ] {
        let tags = Vec::from_iter(
            clusters
                .iter()
                .map(|cluster| json!({"Key": "roadstead:cluster", "Value": cluster})),
        );
        elb(
            &fixture,
            &alice,
            "CreateLoadBalancer",
            json!({"Name": "new", "Tags": tags}),
            expected,
        )
        .await;
    }
    for (key, value) in [
        ("roadstead.failover.target_group", "prod"),
        ("roadstead.remote.addresses", "192.0.2.9:80"),
    ] {
        let attributes = json!([{"Key": key, "Value": value}]);
        let changed =
            shop("app:1", "HTTP").set("/spec/targetGroups/0/Attributes", attributes.clone());
        let added = shop("app:1", "HTTP").add(
            "targetGroups",
            json!({"Name": "new", "Protocol": "HTTP", "Attributes": attributes}),
        );
        for file in [changed, added] {
            rejects(&fixture, &alice, file, "remote targets and failover").await;
        }
    }
}

#[tokio::test]
async fn a_host_name_that_is_served_cannot_be_taken() {
    let (fixture, alice) = deployed().await;
    let (fixture, admin) = (&fixture, production(&fixture).await);
    let (own, theirs) = (forward(fixture, "web"), forward(fixture, "prod"));
    let blank = json!([{"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "404"}}]);
    let certificate = async |domain| {
        let input = json!({"DomainName": domain, "ValidationMethod": "DNS"});
        fixture
            .server
            .field("acm:RequestCertificate", input, "/CertificateArn")
            .await
    };
    let (used, unused) = (
        certificate("*.prod.test").await,
        certificate("*.apps.test").await,
    );
    elb(
        fixture,
        &admin,
        "CreateListener",
        new_listener(fixture, "prod", 443, Some(&used), &theirs),
        Ok(()),
    )
    .await;
    elb(
        fixture,
        &admin,
        "CreateRule",
        new_rule(&listener(fixture, "prod", 80), "*.rule.test", &theirs),
        Ok(()),
    )
    .await;

    let taken = Err("gets the requests for");
    for (certificate, actions, expected) in [
        (&used, &blank, taken),
        (&unused, &own, Err("without a host rule")),
        (&unused, &blank, Ok(())),
    ] {
        elb(
            fixture,
            &alice,
            "CreateListener",
            new_listener(fixture, "shop", 443, Some(certificate), actions),
            expected,
        )
        .await;
    }
    let secure = listener(fixture, "shop", 443);
    for (host, expected) in [
        ("WWW.prod.test", taken),
        ("a.rule.test", taken),
        ("*.apps.test", Err("wildcard")),
        ("shop.apps.test", Ok(())),
    ] {
        elb(
            fixture,
            &alice,
            "CreateRule",
            new_rule(&secure, host, &own),
            expected,
        )
        .await;
    }
    // Port 80 serves every name.
    let moved = json!({"ListenerArn": listener(fixture, "shop", 8000), "Port": 80});
    elb(fixture, &alice, "ModifyListener", moved, taken).await;
    // A name that an admin has assigned does not block later changes.
    elb(
        fixture,
        &admin,
        "CreateRule",
        new_rule(&secure, "www.prod.test", &own),
        Ok(()),
    )
    .await;
    elb(
        fixture,
        &alice,
        "CreateRule",
        new_rule(&secure, "b.apps.test", &own),
        Ok(()),
    )
    .await;
}

#[tokio::test]
async fn creating_an_equal_target_group_does_not_take_it_over() {
    let (fixture, alice) = deployed().await;
    production(&fixture).await;
    let input = json!({"Name": "prod", "Protocol": "HTTP", "Tags": [{"Key": "roadstead:cluster", "Value": "default"}]});
    elb(
        &fixture,
        &alice,
        "CreateTargetGroup",
        input,
        Err("already exists"),
    )
    .await;
}
