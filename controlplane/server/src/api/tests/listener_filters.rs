//! Settings of rules and web ACLs that cannot be enforced are rejected with their cause.

use serde_json::{Value, json};

use super::server::Server;

const CREATE_LISTENER: &str = "elasticloadbalancing:CreateListener";

fn listener(protocol: &str, actions: &[&Value]) -> Value {
    json!({"LoadBalancerArn": "web", "Protocol": protocol, "Port": 8000, "DefaultActions": actions})
}

/// Creates the load balancer and the target group `web`, and returns the action that forwards to the group.
async fn forward(server: &Server, subnets: &[String]) -> Value {
    server
        .ok(
            "elasticloadbalancing:CreateLoadBalancer",
            json!({"Name": "web", "Subnets": subnets}),
        )
        .await;
    let group = server
        .field(
            "elasticloadbalancing:CreateTargetGroup",
            json!({"Name": "web", "Protocol": "HTTP", "Port": 80, "VpcId": "vpc-1"}),
            "/TargetGroups/0/TargetGroupArn",
        )
        .await;
    json!({"Type": "forward", "TargetGroupArn": group})
}

#[tokio::test]
async fn a_load_balancer_cannot_forward_to_another_vpc() {
    let server = Server::start().await;
    let vpc = server
        .field(
            "ec2:CreateVpc",
            json!({"CidrBlock": "10.0.0.0/16"}),
            "/vpc/vpcId",
        )
        .await;
    let subnet = server
        .field(
            "ec2:CreateSubnet",
            json!({"VpcId": vpc, "CidrBlock": "10.0.0.0/24"}),
            "/subnet/subnetId",
        )
        .await;
    server
        .rejects(
            CREATE_LISTENER,
            listener("HTTP", &[&forward(&server, &[subnet]).await]),
            "same VPC",
        )
        .await;
}

#[tokio::test]
async fn invalid_expressions_and_rewrites_never_reach_a_routing_table() {
    let server = Server::start().await;
    let forward = forward(&server, &[]).await;
    server
        .rejects(CREATE_LISTENER, listener("UDP", &[&forward]), "uses UDP")
        .await;
    let arn = server
        .field(
            CREATE_LISTENER,
            listener("HTTP", &[&forward]),
            "/Listeners/0/ListenerArn",
        )
        .await;
    for (regex, replace, expected) in [
        ("(?!a)", "/", "look-around"),
        ("(a{999}){999}", "/", "size limit"),
        ("a", "/$2", "number of a group"),
        ("a", "/\r\n", "visible ASCII"),
    ] {
        let rule = json!({
            "ListenerArn": arn, "Priority": 1, "Actions": [forward],
            "Conditions": [{"Field": "path-pattern", "RegexValues": [regex]}],
            "Transforms": [{"Type": "url-rewrite", "UrlRewriteConfig": {"Rewrites": [{"Regex": "(.*)", "Replace": replace}]}}],
        });
        server
            .rejects("elasticloadbalancing:CreateRule", rule, expected)
            .await;
    }
}

#[tokio::test]
async fn a_login_needs_https_and_keeps_its_secret() {
    let server = Server::start().await;
    let (forward, url) = (forward(&server, &[]).await, "https://idp.example");
    let mut login = json!({"Type": "authenticate-oidc", "AuthenticateOidcConfig": {
        "Issuer": url, "AuthorizationEndpoint": url, "TokenEndpoint": url, "UserInfoEndpoint": url, "ClientId": "web", "ClientSecret": "hunter2",
    }});
    server
        .rejects(
            CREATE_LISTENER,
            listener("HTTP", &[&login, &forward]),
            "needs an HTTPS listener",
        )
        .await;
    let mut request = listener("HTTPS", &[&login, &forward]);
    request["Certificates"] = json!([server
        .ok(
            "acm:RequestCertificate",
            json!({"DomainName": "web.example", "ValidationMethod": "DNS"})
        )
        .await]);
    let created = server.ok(CREATE_LISTENER, request).await;
    assert!(!format!("{created} {:?}", server.api.newest()).contains("hunter2"));

    let modify = |actions: &[&Value]| json!({"ListenerArn": created["Listeners"][0]["ListenerArn"], "DefaultActions": actions});
    assert!(
        server
            .native("ModifyListener", &modify(&[&forward]))
            .await
            .unwrap_err()
            .message
            .contains("would remove the login")
    );
    login["AuthenticateOidcConfig"]["ClientSecret"] = Value::Null;
    login["AuthenticateOidcConfig"]["UseExistingClientSecret"] = true.into();
    server
        .ok(
            "elasticloadbalancing:ModifyListener",
            modify(&[&login, &forward]),
        )
        .await;
    login["AuthenticateOidcConfig"]["TokenEndpoint"] = "https://other.example".into();
    server
        .rejects(
            "elasticloadbalancing:ModifyListener",
            modify(&[&login, &forward]),
            "unchanged TokenEndpoint",
        )
        .await;
}

#[tokio::test]
async fn a_web_acl_names_the_rules_that_it_cannot_enforce() {
    let server = Server::start().await;
    let rate = json!({"RateBasedStatement": {"Limit": 100, "AggregateKeyType": "IP"}});
    for (statement, action, expected) in [
        (
            json!({"ManagedRuleGroupStatement": {"VendorName": "AWS", "Name": "AWSManagedRulesCommonRuleSet"}}),
            "Block",
            "managed rule group \"AWSManagedRulesCommonRuleSet\" cannot be honoured",
        ),
        (
            json!({"NotStatement": {"Statement": {"GeoMatchStatement": {"CountryCodes": ["DE"]}}}}),
            "Block",
            "GeoMatchStatement is not supported",
        ),
        (
            json!({"IPSetReferenceStatement": {"ARN": "a", "IPSetForwardedIPConfig": {"Position": "FIRST"}}}),
            "Block",
            "IPSetForwardedIPConfig",
        ),
        (
            json!({"IPSetReferenceStatement": {"ARN": "a"}}),
            "Allow",
            "does not exist",
        ),
        (
            json!({"OrStatement": {"Statements": [rate]}}),
            "Block",
            "cannot be nested",
        ),
        (rate, "Captcha", "Captcha is not supported"),
    ] {
        let rule =
            json!({"Name": "one", "Priority": 0, "Statement": statement, "Action": {action: {}}});
        server.rejects("wafv2:CreateWebACL", json!({"Name": "web", "Scope": "REGIONAL", "DefaultAction": {"Allow": {}}, "Rules": [rule]}), expected).await;
    }
}

#[tokio::test]
async fn settings_that_udp_ignores_are_noted() {
    let server = Server::start().await;
    for (name, protocol, key, value) in [
        (
            "algorithm",
            "UDP",
            "load_balancing.algorithm.type",
            "least_outstanding_requests",
        ),
        (
            "queue",
            "TCP_UDP",
            "roadstead.capacity.waiting_seconds",
            "5",
        ),
        ("slow", "UDP", "slow_start.duration_seconds", "30"),
        ("zone", "UDP", "load_balancing.cross_zone.enabled", "false"),
        ("plain", "UDP", "deregistration_delay.timeout_seconds", "5"),
        ("tcp", "TCP", "slow_start.duration_seconds", "30"),
    ] {
        server
            .ok(
                "elasticloadbalancing:CreateTargetGroup",
                json!({"Name": name, "Protocol": protocol, "Port": 53}),
            )
            .await;
        let request = json!({"TargetGroupArn": name, "Attributes": [{"Key": key, "Value": value}]});
        server
            .ok("elasticloadbalancing:ModifyTargetGroupAttributes", request)
            .await;
    }
    let notes = roadstead_core::no_effect::notes(&server.api.newest());
    assert_eq!(notes[0].resources, ["algorithm", "queue", "slow", "zone"]);
}
