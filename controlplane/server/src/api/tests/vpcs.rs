//! The rules of VPC resources, and the settings that must be rejected because they cannot be enforced.

use roadstead_core::no_effect;
use roadstead_core::state::document::find;
use roadstead_core::state::document::vpc::NetworkAcl;
use roadstead_proto::console::settings_rpc;
use serde_json::{from_value, json};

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
            entry("deny", "10.0.0.0/8"),
            "accept-differences network-acl-filters",
        ),
        (
            "ec2:CreateNetworkAclEntry",
            entry("allow", "10.0.0.0/8"),
            "cannot be honoured",
        ),
        (
            "ec2:CreateVpcPeeringConnection",
            json!({"VpcId": vpc, "PeerVpcId": other_vpc}),
            "overlap",
        ),
        (
            "ec2:CreateVpcPeeringConnection",
            json!({"VpcId": vpc, "PeerVpcId": "vpc-1", "PeerOwnerId": "123456789012"}),
            "of this control plane",
        ),
        (
            "ec2:CreateManagedPrefixList",
            json!({"PrefixListName": "a", "AddressFamily": "IPv4", "MaxEntries": 1, "Entry": [{"Cidr": "10.0.0.0/8"}, {"Cidr": "11.0.0.0/8"}]}),
            "at most 1 entries",
        ),
        (
            "ec2:CreateVpcEndpoint",
            json!({"VpcId": vpc, "ServiceName": "s3", "PolicyDocument": "{}"}),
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

async fn accept(server: &Server, names: &str) -> Result<(), tonic::Status> {
    let setting = from_value(json!({"name": "accept-differences", "value": names})).unwrap();
    server
        .grpc(&settings_rpc::PutSetting.0, &setting)
        .await
        .map(drop)
}

#[tokio::test]
async fn a_difference_is_rejected_until_it_is_accepted_and_then_stays_listed() {
    let server = Server::start().await;
    let (vpc, _) = create_vpc(&server).await;
    server
        .ok("logs:CreateLogGroup", json!({"logGroupName": "web"}))
        .await;
    let system = server
        .field(
            "elasticfilesystem:CreateFileSystem",
            json!({"CreationToken": "a"}),
            "/FileSystemId",
        )
        .await;
    let managed = json!({"Name": "aws", "Priority": 1, "OverrideAction": {"None": {}}, "Statement": {"ManagedRuleGroupStatement": {"VendorName": "AWS", "Name": "A"}}});

    for (name, action, request) in [
        (
            "encryption-at-rest",
            "logs:CreateLogGroup",
            json!({"logGroupName": "api", "kmsKeyId": "key"}),
        ),
        (
            "efs-backups",
            "elasticfilesystem:PutBackupPolicy",
            json!({"FileSystemId": system, "BackupPolicy": {"Status": "ENABLED"}}),
        ),
        (
            "managed-waf-rules",
            "wafv2:CreateWebACL",
            json!({"Name": "a", "Scope": "REGIONAL", "DefaultAction": {"Allow": {}}, "Rules": [managed]}),
        ),
        (
            "network-acl-filters",
            "ec2:CreateNetworkAclEntry",
            json!({"NetworkAclId": vpc.replace("vpc", "acl"), "RuleNumber": 1, "Protocol": "6", "RuleAction": "deny", "CidrBlock": "0.0.0.0/0"}),
        ),
        (
            "subscription-filters",
            "logs:PutSubscriptionFilter",
            json!({"logGroupName": "web", "filterName": "a", "destinationArn": "arn"}),
        ),
        (
            "vpc-endpoint-policies",
            "ec2:CreateVpcEndpoint",
            json!({"VpcId": vpc, "ServiceName": "s3", "PolicyDocument": "{}"}),
        ),
    ] {
        let is_listed = || {
            no_effect::notes(&server.api.newest())
                .iter()
                .any(|note| note.difference.name == name)
        };
        server
            .rejects(
                action,
                request.clone(),
                &format!("accept-differences {name}`"),
            )
            .await;
        assert!(!is_listed(), "{name}");

        accept(&server, &name.to_uppercase()).await.unwrap();
        server.ok(action, request).await;
        accept(&server, "").await.unwrap();
        assert!(is_listed(), "{name}");
    }

    let error = accept(&server, "flow-logs").await.unwrap_err();
    assert!(error.message().contains("efs-backups"), "{error}");
}

#[tokio::test]
async fn the_first_entry_that_can_be_enforced_opens_or_closes_an_acl() {
    let server = Server::start().await;
    let id = create_vpc(&server).await.0.replace("vpc", "acl");
    accept(&server, "network-acl-filters").await.unwrap();

    // The default entries have the number 100.
    for (number, action, range, is_open) in [
        (200, "deny", "0.0.0.0/0", true),
        (50, "deny", "10.0.0.0/8", true),
        (40, "deny", "0.0.0.0/0", false),
        (30, "allow", "10.0.0.0/8", true),
    ] {
        let entry = json!({"NetworkAclId": id, "RuleNumber": number, "Protocol": "-1", "RuleAction": action, "CidrBlock": range});
        server.ok("ec2:CreateNetworkAclEntry", entry).await;
        let acl: NetworkAcl = find(&server.api.newest(), &id).unwrap().unwrap();
        assert_eq!(acl.is_open(), is_open, "{number}");
    }
}
