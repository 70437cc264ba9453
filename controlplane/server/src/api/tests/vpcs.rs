//! The rules of VPC resources, and the settings that must be rejected because they cannot be enforced.

use roadstead_core::no_effect;
use serde_json::json;

use super::server::Server;

/// Returns the IDs of a new VPC and its subnet.
async fn create_vpc(server: &Server) -> (String, String) {
    let vpc = server
        .field(
            "ec2:CreateVpc",
            json!({"CidrBlock": "10.0.0.0/16"}),
            "/vpc/vpcId",
        )
        .await;
    let request = json!({"VpcId": vpc, "CidrBlock": "10.0.1.0/24"});
    (
        vpc,
        server
            .field("ec2:CreateSubnet", request, "/subnet/subnetId")
            .await,
    )
}

#[tokio::test]
async fn invalid_and_unenforceable_settings_are_rejected() {
    let server = Server::start().await;
    let ((vpc, subnet), (other_vpc, other_subnet)) =
        (create_vpc(&server).await, create_vpc(&server).await);
    let entry = |action, range| json!({"NetworkAclId": vpc.replace("vpc", "acl"), "RuleNumber": 1, "Protocol": "-1", "RuleAction": action, "CidrBlock": range});
    let definition = json!({"family": "web", "networkMode": "awsvpc", "containerDefinitions": [{"name": "c", "image": "i", "memory": 64}]});
    server
        .aws("ecs:RegisterTaskDefinition", definition)
        .await
        .unwrap();
    server
        .aws(
            "elasticloadbalancing:CreateTargetGroup",
            json!({"Name": "web", "Port": 80}),
        )
        .await
        .unwrap();
    let network = json!({"awsvpcConfiguration": {"subnets": [subnet], "securityGroups": [other_vpc.replace("vpc", "sg")]}});
    let targets = |id| json!({"TargetGroupArn": "web", "Targets": [{"Id": id}]});
    for (action, request, expected) in [
        (
            "ec2:CreateVpc",
            json!({"CidrBlock": "10.0.0.0/8"}),
            "between /16 and /28",
        ),
        (
            "ec2:CreateVpc",
            json!({"CidrBlock": "10.0.0.0/16", "InstanceTenancy": "dedicated"}),
            "share hosts",
        ),
        (
            "ec2:CreateSubnet",
            json!({"VpcId": vpc, "CidrBlock": "10.1.0.0/24"}),
            "outside",
        ),
        (
            "ec2:CreateSubnet",
            json!({"VpcId": vpc, "CidrBlock": "10.0.0.0/20"}),
            subnet.as_str(),
        ),
        (
            "ec2:CreateNetworkAclEntry",
            entry("deny", "0.0.0.0/0"),
            "cannot be enforced",
        ),
        (
            "ec2:CreateNetworkAclEntry",
            entry("allow", "10.0.0.0/8"),
            "cannot be enforced",
        ),
        (
            "ec2:CreateVpcEndpoint",
            json!({"VpcId": vpc, "PolicyDocument": "{}"}),
            "PolicyDocument",
        ),
        (
            "ec2:DescribeNatGateways",
            json!({"Filter": [{"Name": "colour", "Value": ["red"]}]}),
            "colour",
        ),
        (
            "ec2:CreateLaunchTemplate",
            json!({"LaunchTemplateName": "t", "LaunchTemplateData": {"a><b": "c"}}),
            "field name",
        ),
        (
            "ecs:RunTask",
            json!({"taskDefinition": "web", "networkConfiguration": network}),
            "one VPC",
        ),
        (
            "ecs:CreateService",
            json!({"serviceName": "web", "taskDefinition": "web", "desiredCount": 1, "networkConfiguration": network}),
            "one VPC",
        ),
        (
            "ecs:CreateCluster",
            json!({"configuration": {"executeCommandConfiguration": {"kmsKeyId": "k"}}}),
            "kmsKeyId",
        ),
        (
            "elasticloadbalancing:CreateLoadBalancer",
            json!({"Name": "web", "Subnets": [subnet, other_subnet]}),
            "one VPC",
        ),
        (
            "elasticloadbalancing:RegisterTargets",
            targets("::ffff:127.0.0.1"),
            "loopback",
        ),
        (
            "elasticloadbalancing:RegisterTargets",
            targets("i-0123"),
            "not an IP address",
        ),
    ] {
        server.rejects(action, request, expected).await;
    }
}

#[tokio::test]
async fn a_vpc_is_deleted_after_its_contents_and_leaves_nothing() {
    let server = Server::start().await;
    let before = server.api.newest().documents.len();
    let (vpc, subnet) = create_vpc(&server).await;
    let defaults = ["sg", "rtb", "acl"].map(|prefix| vpc.replace("vpc", prefix));
    server
        .aws(
            "ec2:CreateTags",
            json!({"ResourceId": defaults, "Tag": [{"Key": "Name", "Value": "main"}]}),
        )
        .await
        .unwrap();
    let by_tag = json!({"Filter": [{"Name": "tag:Name", "Value": ["ma*"]}]});
    assert_eq!(
        server
            .field("ec2:DescribeRouteTables", by_tag, "/routeTableSet/0/vpcId")
            .await,
        vpc
    );
    assert_eq!(
        no_effect::notes(&server.api.newest())[0].resources,
        [defaults[1].as_str()]
    );
    server
        .aws(
            "elasticloadbalancing:CreateLoadBalancer",
            json!({"Name": "web", "Subnets": [subnet]}),
        )
        .await
        .unwrap();

    server
        .rejects("ec2:DeleteVpc", json!({"VpcId": vpc}), &subnet)
        .await;
    server
        .rejects(
            "ec2:DeleteSubnet",
            json!({"SubnetId": subnet}),
            "load balancer web",
        )
        .await;
    for (action, request) in [
        (
            "elasticloadbalancing:DeleteLoadBalancer",
            json!({"LoadBalancerArn": "web"}),
        ),
        ("ec2:DeleteSubnet", json!({"SubnetId": subnet})),
        ("ec2:DeleteVpc", json!({"VpcId": vpc})),
    ] {
        server.aws(action, request).await.unwrap();
    }
    assert_eq!(server.api.newest().documents.len(), before);
}
