//! Security groups that version 0.2.0 stored for a load balancer, without enforcing them.

use roadstead_core::id::{LoadBalancerName, NodeId};
use roadstead_core::state::load_balancer::LoadBalancerSettings;
use roadstead_core::state::settings::SettingChange;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::lb;
use serde_json::json;

use super::server::Server;
use crate::network;

fn allowed_clients(state: &ClusterState) -> Vec<String> {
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
    network::table::adapt(&mut table, state, &NodeId::new("lb"));
    table.listeners.remove(0).allowed_source_ips
}

#[tokio::test]
async fn the_upgrade_enforces_them() {
    let server = Server::start().await;
    let mut states = server.api.node.watch();
    states
        .wait_for(|state| state.settings.has_safe_defaults)
        .await
        .unwrap();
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
            security_groups: vec![group],
            ..LoadBalancerSettings::default()
        },
        before: LoadBalancerSettings::default(),
    };
    server.api.write(as_stored_by_0_2_0).await.unwrap();

    let mut state = ClusterState::clone(&server.api.newest());
    assert_eq!(allowed_clients(&state), [""; 0]);

    let version = state.routing_version;
    state.settings.has_safe_defaults = false;
    state
        .apply(Command::ChangeSetting(SettingChange::AdoptSafeDefaults))
        .unwrap();
    assert!(state.routing_version > version);
    assert_eq!(allowed_clients(&state), ["203.0.113.0/24"]);
    assert_eq!(network::problems(&state), [""; 0]);
}
