//! Clients in other regions than the control plane's own.

use roadstead_core::Command;
use roadstead_core::state::principal::Principal;
use roadstead_core::state::settings::SettingChange;
use roadstead_wire::Fault;
use roadstead_wire::protocol::Protocol;
use serde_json::{Value, json};

use super::server::Server;
use super::tls_policies;
use crate::front::json_call::Via;

async fn default_cluster_and_subnet(server: &Server) -> [Value; 3] {
    let clusters = server.aws("ecs:ListClusters", json!({})).await.unwrap();
    let subnets = server.aws("ec2:DescribeSubnets", json!({})).await.unwrap();
    let subnet = &subnets["subnetSet"][0];
    [
        &clusters["clusterArns"][0],
        &subnet["availabilityZone"],
        &subnet["subnetId"],
    ]
    .map(Value::clone)
}

#[tokio::test]
async fn arns_and_zones_are_in_the_client_s_region_unless_that_is_turned_off() {
    let mut server = Server::start().await;
    let at_home = default_cluster_and_subnet(&server).await;
    server.api = server.api.in_region(Some("eu-west-1"));
    let [arn, zone, subnet] = default_cluster_and_subnet(&server).await;
    assert_eq!(arn, "arn:aws:ecs:eu-west-1:000000000000:cluster/default");
    assert_eq!((zone, &subnet), (json!("eu-west-1a"), &at_home[2]));

    let off = Command::ChangeSetting(SettingChange::AnyRegion(false));
    server.api.write(off).await.unwrap();
    assert_eq!(default_cluster_and_subnet(&server).await, at_home);
}

#[tokio::test]
async fn a_policy_for_one_region_allows_and_denies_in_every_region() {
    let mut server = Server::start().await;
    let arn = |name| format!("arn:aws:ssm:eu-west-1:000000000000:parameter/{name}");
    let policy = json!({"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": "ssm:*", "Resource": arn("app/*")},
        {"Effect": "Deny", "Action": "ssm:*", "Resource": arn("app/root")},
        {"Effect": "Deny", "Action": "ssm:*", "Resource": arn("app/key"), "Condition": {"StringEquals": {"aws:RequestedRegion": ["eu-west-1"]}}},
        {"Effect": "Deny", "Action": "*", "Resource": "*", "Condition": {"StringNotEquals": {"aws:RequestedRegion": "eu-west-1"}}},
    ]});
    server
        .aws("iam:CreateUser", json!({"UserName": "ci"}))
        .await
        .unwrap();
    let policy =
        json!({"UserName": "ci", "PolicyName": "own", "PolicyDocument": policy.to_string()});
    server.aws("iam:PutUserPolicy", policy).await.unwrap();
    for region in [None, Some("eu-west-1"), Some("ap-south-1")] {
        server.api = server.api.in_region(region);
        for (name, is_allowed) in [
            ("/app/url", true),
            ("/app/root", false),
            ("/app/key", false),
            ("/other", false),
        ] {
            let input = json!({"Name": name, "Value": "1", "Type": "String", "Overwrite": true});
            let user = Principal::User("ci".to_owned());
            let result = server
                .call(user, Via::Aws(Protocol::Json), "ssm:PutParameter", input)
                .await;
            assert_eq!(
                result.is_ok(),
                is_allowed,
                "{name} in {region:?}: {result:?}"
            );
        }
    }
}

async fn terraform(server: &Server, operation: &str, input: Value) -> Result<Value, Fault> {
    let caller = Principal::Operator("terraform".to_owned());
    let action = format!("elasticloadbalancing:{operation}");
    let via = Via::Aws(Protocol::Json);
    server.call(caller, via, &action, input).await
}

#[tokio::test]
async fn terraform_reads_the_certificate_arn_that_it_wrote() {
    const ARN: &str = "/Listeners/0/Certificates/0/CertificateArn";
    let mut server = Server::start().await;
    let request = tls_policies::listener(&server, "ELBSecurityPolicy-2016-08").await;
    let home = request["Certificates"][0]["CertificateArn"].clone();
    let own = json!(home.as_str().unwrap().replace("us-east-1", "us-west-2"));
    server.api = server.api.in_region(Some("us-west-2"));
    let read = async || {
        let response = terraform(&server, "DescribeListeners", json!({})).await;
        response.unwrap().pointer(ARN).unwrap().clone()
    };

    let created = terraform(&server, "CreateListener", request).await.unwrap();
    assert_eq!(read().await, home);
    let action = "elasticloadbalancing:DescribeListeners";
    assert_eq!(own, server.field(action, json!({}), ARN).await);

    let listener = &created["Listeners"][0]["ListenerArn"];
    let change =
        |arn: &Value| json!({"ListenerArn": listener, "Certificates": [{"CertificateArn": arn}]});
    for arn in [&own, &home] {
        terraform(&server, "ModifyListener", change(arn))
            .await
            .unwrap();
        assert_eq!(read().await, *arn);
    }

    let added = terraform(&server, "AddListenerCertificates", change(&home)).await;
    let message = added.unwrap_err().message;
    assert!(message.ends_with(own.as_str().unwrap()), "{message}");
}
