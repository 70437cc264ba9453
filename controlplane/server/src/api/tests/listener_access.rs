//! Security groups that version 0.2.0 stored for a load balancer, without enforcing them.

use roadstead_core::Command;
use roadstead_core::id::{LoadBalancerName, NodeId};
use roadstead_core::state::load_balancer::LoadBalancerSettings;
use roadstead_proto::lb;
use serde_json::json;

use super::server::Server;
use crate::network;

fn allowed_clients(server: &Server) -> Vec<String> {
    let state = server.api.newest();
    let mut table = lb::Table {
        listeners: vec![lb::Listener {
            listener_arn: state
                .arns()
                .listener(state.listeners.keys().next().unwrap()),
            port: 8000,
            ..lb::Listener::default()
        }],
        ..lb::Table::default()
    };
    network::table::adapt(&mut table, &state, &NodeId::new("lb"));
    table.listeners.remove(0).allowed_source_ips
}

#[tokio::test]
async fn an_upgrade_locks_out_no_client_until_the_operator_confirms() {
    let server = Server::start().await;
    let group = json!({"GroupName": "office", "GroupDescription": "office"});
    let group = server.aws("ec2:CreateSecurityGroup", group).await.unwrap();
    let group = group["groupId"].as_str().unwrap().to_owned();
    let rule = json!({"GroupId": group, "IpProtocol": "tcp", "FromPort": 8000, "ToPort": 8000, "CidrIp": "203.0.113.0/24"});
    server
        .aws("ec2:AuthorizeSecurityGroupIngress", rule)
        .await
        .unwrap();
    server
        .native("CreateLoadBalancer", &json!({"name": "office"}))
        .await
        .unwrap();
    let action = json!({"type": "fixed-response", "fixedResponseConfig": {"statusCode": "200"}});
    let listener = json!({"loadBalancerArn": "office", "protocol": "HTTP", "port": 8000, "defaultActions": [action]});
    server.native("CreateListener", &listener).await.unwrap();
    let as_stored_by_0_2_0 = Command::ModifyLoadBalancer {
        name: LoadBalancerName::new("office"),
        settings: LoadBalancerSettings {
            security_groups: vec![group.clone()],
            ..LoadBalancerSettings::default()
        },
        before: LoadBalancerSettings::default(),
    };
    server.api.write(as_stored_by_0_2_0).await.unwrap();

    assert_eq!(allowed_clients(&server), [""; 0]);
    let [problem] = network::problems(&server.api.newest()).try_into().unwrap();
    assert!(problem.contains("only 203.0.113.0/24"), "{problem}");
    assert!(
        problem.contains("`ctl load-balancer update office --enforce-security-groups`"),
        "{problem}"
    );

    let version = server.api.newest().routing_version;
    let same_groups = json!({"loadBalancerArn": "office", "securityGroups": [group]});
    server
        .native("SetSecurityGroups", &same_groups)
        .await
        .unwrap();
    assert!(server.api.newest().routing_version > version);
    assert_eq!(allowed_clients(&server), ["203.0.113.0/24"]);
    assert_eq!(network::problems(&server.api.newest()), [""; 0]);
}
