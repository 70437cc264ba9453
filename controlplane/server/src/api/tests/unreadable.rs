//! An unreadable restriction blocks only the resources that it guards, is listed as a problem, and can be deleted.

use roadstead_core::Command;
use roadstead_core::id::NodeId;
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_proto::console::console_rpc::{DeleteUnreadableRecord, ListProblems};
use roadstead_proto::console::{DeleteUnreadableRecordRequest, ListProblemsRequest};
use roadstead_proto::lb;
use serde_json::json;

use super::server::Server;
use crate::network;

/// Creates a load balancer with its own VPC, subnet and security group, which admits every client. Returns their IDs.
async fn create_balancer(server: &Server, name: &str, port: u16) -> [String; 3] {
    let range = "10.0.0.0/16";
    let vpc = server
        .field("ec2:CreateVpc", json!({"CidrBlock": range}), "/vpc/vpcId")
        .await;
    let request = json!({"VpcId": vpc, "CidrBlock": range});
    let subnet = server
        .field("ec2:CreateSubnet", request, "/subnet/subnetId")
        .await;
    let request = json!({"GroupName": name, "GroupDescription": name, "VpcId": vpc});
    let group = server
        .field("ec2:CreateSecurityGroup", request, "/groupId")
        .await;
    let rule = json!({"GroupId": group, "IpProtocol": "tcp", "FromPort": port, "ToPort": port, "CidrIp": "0.0.0.0/0"});
    server.ok("ec2:AuthorizeSecurityGroupIngress", rule).await;
    let request = json!({"Name": name, "Subnets": [subnet], "SecurityGroups": [group]});
    server
        .ok("elasticloadbalancing:CreateLoadBalancer", request)
        .await;
    let action = json!({"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "200"}});
    let request = json!({"LoadBalancerArn": name, "Protocol": "HTTP", "Port": port, "DefaultActions": [action]});
    server
        .ok("elasticloadbalancing:CreateListener", request)
        .await;
    [vpc, subnet, group]
}

/// Returns the ports of the listeners that admit no client.
fn closed_ports(server: &Server) -> Vec<u32> {
    let state = server.api.newest();
    let listeners = state.listeners.values().map(|listener| lb::Listener {
        listener_arn: state.arns().listener(&listener.id),
        port: listener.port.into(),
        ..lb::Listener::default()
    });
    let mut table = lb::Table {
        listeners: listeners.collect(),
        ..lb::Table::default()
    };
    network::table::adapt(&mut table, &state, &NodeId::new("lb"));
    table.listeners.retain(|listener| {
        listener
            .denied_source_ips
            .iter()
            .any(|range| range == "0.0.0.0/0")
    });
    table
        .listeners
        .iter()
        .map(|listener| listener.port)
        .collect()
}

/// Replaces a document's text, and returns the previous one.
async fn store(server: &Server, id: &DocumentId, after: Option<String>) -> Option<String> {
    let before = server
        .api
        .newest()
        .documents
        .get(id)
        .map(ToString::to_string);
    let command = Command::ChangeDocument {
        id: id.clone(),
        before: before.clone(),
        after,
    };
    server.api.write(command).await.unwrap();
    before
}

#[tokio::test]
async fn an_unreadable_restriction_blocks_only_its_own_resources_and_can_be_deleted() {
    let server = Server::start().await;
    let [vpc, subnet, group] = create_balancer(&server, "shop", 8000).await;
    create_balancer(&server, "blog", 8001).await;
    for (kind, name, list) in [
        (
            DocumentKind::NetworkAcl,
            vpc.replace("vpc", "acl"),
            "ec2:DescribeNetworkAcls",
        ),
        (DocumentKind::Subnet, subnet, "ec2:DescribeSubnets"),
        (
            DocumentKind::SecurityGroup,
            group,
            "ec2:DescribeSecurityGroups",
        ),
    ] {
        let label = format!("{kind:?}/{name}");
        let id = DocumentId { kind, name };
        let delete = DeleteUnreadableRecordRequest {
            name: Some(label.clone()),
        };
        assert!(closed_ports(&server).is_empty(), "{label}");
        let error = server
            .grpc(&DeleteUnreadableRecord.0, &delete)
            .await
            .unwrap_err();
        assert!(
            error.message().contains("is not an unreadable record"),
            "{error}"
        );

        let readable = store(&server, &id, Some(r#"{"id": 1}"#.to_owned())).await;
        assert_eq!(closed_ports(&server), [8000], "{label}");
        server.ok(list, json!({})).await;
        let listed = server
            .grpc(&ListProblems.0, &ListProblemsRequest::default())
            .await
            .unwrap();
        let problem = listed
            .problems
            .iter()
            .find(|problem| problem.name() == label);
        let next_step = format!("`ctl doctor --delete-unreadable {label}`");
        assert!(problem.unwrap().reason().contains(&next_step));

        server
            .grpc(&DeleteUnreadableRecord.0, &delete)
            .await
            .unwrap();
        assert_eq!(store(&server, &id, readable).await, None);
    }
}
