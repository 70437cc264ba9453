//! Load balancers that share a port, and their DNS names.

use roadstead_proto::console::PutSettingRequest;
use roadstead_proto::console::settings_rpc::PutSetting;
use roadstead_proto::elb::{SetLoadBalancerAddressesRequest, load_balancer_addresses_rpc};
use roadstead_wire::Fault;
use serde_json::{Value, json};

use super::server::Server;
use crate::network;

async fn call(server: &Server, operation: &str, input: Value) -> Result<Value, Fault> {
    server
        .aws(&format!("elasticloadbalancing:{operation}"), input)
        .await
}

fn actions() -> Value {
    json!([{"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "200"}}])
}

fn listener(load_balancer: &str) -> Value {
    json!({"LoadBalancerArn": load_balancer, "Protocol": "HTTP", "Port": 80, "DefaultActions": actions()})
}

/// Returns the server and the ARNs of the listeners of `shop` and `blog` on port 80.
async fn two_on_port_80() -> (Server, Vec<Value>) {
    let (server, mut arns) = (Server::start().await, Vec::new());
    for name in ["shop", "blog"] {
        call(&server, "CreateLoadBalancer", json!({"Name": name}))
            .await
            .unwrap();
        let created = call(&server, "CreateListener", listener(name))
            .await
            .unwrap();
        arns.push(created["Listeners"][0]["ListenerArn"].clone());
    }
    (server, arns)
}

async fn dns_name(server: &Server, name: &str) -> Value {
    let found = call(server, "DescribeLoadBalancers", json!({"Names": [name]})).await;
    found.unwrap()["LoadBalancers"][0]["DNSName"].clone()
}

#[tokio::test]
async fn a_host_name_belongs_to_one_load_balancer_of_a_port() {
    let (server, listeners) = two_on_port_80().await;
    let rule = async |listener: &Value, priority: u32, host: &str| {
        let conditions = json!([{"Field": "host-header", "Values": [host]}]);
        let rule = json!({"ListenerArn": listener, "Priority": priority, "Conditions": conditions, "Actions": actions()});
        call(&server, "CreateRule", rule).await
    };
    rule(&listeners[0], 1, "www.example.com").await.unwrap();
    let message = rule(&listeners[1], 1, "WWW.example.com")
        .await
        .unwrap_err()
        .message;
    assert!(
        message.contains(
            "'blog' and 'shop' share a port, and both claim the host name www.example.com"
        ),
        "{message}"
    );
    rule(&listeners[1], 1, "*.example.com").await.unwrap();

    let again = call(&server, "CreateListener", listener("shop")).await;
    assert_eq!(again.unwrap_err().code, "DuplicateListener");
    call(&server, "CreateLoadBalancer", json!({"Name": "wiki"}))
        .await
        .unwrap();
    let by_ctl = server.native("CreateListener", &listener("wiki")).await;
    assert_eq!(by_ctl.unwrap_err().code, "DuplicateListener");
}

#[tokio::test]
async fn a_load_balancer_without_a_public_name_is_a_problem_until_there_is_a_domain() {
    let (server, _) = two_on_port_80().await;
    assert_eq!(dns_name(&server, "blog").await, "blog.elb.internal");
    let [problem] = network::problems(&server.api.newest()).try_into().unwrap();
    assert!(
        problem.starts_with("Load balancer blog shares port 80"),
        "{problem}"
    );

    let set = async |domain: &str| {
        let request = PutSettingRequest {
            name: Some("load-balancer-domain".to_owned()),
            value: Some(domain.to_owned()),
        };
        server.grpc(&PutSetting.0, &request).await
    };
    for invalid in ["*.example.com", "http://example.com", "10.0.0.1", "a..b"] {
        let status = set(invalid).await.unwrap_err();
        assert!(
            status.message().contains("is not a domain name"),
            "{status}"
        );
    }
    set("LB.example.com.").await.unwrap();
    assert_eq!(dns_name(&server, "blog").await, "blog.lb.example.com");
    assert_eq!(network::problems(&server.api.newest()), [""; 0]);
}

#[tokio::test]
async fn different_protocols_need_different_addresses() {
    let (server, _) = two_on_port_80().await;
    call(&server, "CreateLoadBalancer", json!({"Name": "db"}))
        .await
        .unwrap();
    let group = call(
        &server,
        "CreateTargetGroup",
        json!({"Name": "db", "Protocol": "TCP", "Port": 80}),
    )
    .await;
    let forward = json!({"Type": "forward", "TargetGroupArn": group.unwrap()["TargetGroups"][0]["TargetGroupArn"]});
    let tcp = json!({"LoadBalancerArn": "db", "Protocol": "TCP", "Port": 80, "DefaultActions": [forward]});
    let message = call(&server, "CreateListener", tcp.clone())
        .await
        .unwrap_err()
        .message;
    assert!(
        message.contains("cannot share port 80") && message.contains("--address"),
        "{message}"
    );

    let set = async |addresses: &[&str]| {
        let request = SetLoadBalancerAddressesRequest {
            load_balancer_arn: Some("db".to_owned()),
            addresses: addresses.iter().map(ToString::to_string).collect(),
        };
        server
            .grpc(
                &load_balancer_addresses_rpc::SetLoadBalancerAddresses.0,
                &request,
            )
            .await
    };
    set(&["192.0.2.7"]).await.unwrap();
    call(&server, "CreateListener", tcp).await.unwrap();
    assert_eq!(dns_name(&server, "db").await, "192.0.2.7");
    let status = set(&[]).await.unwrap_err();
    assert!(
        status.message().contains("cannot share port 80"),
        "{status}"
    );
}

#[tokio::test]
async fn creating_the_same_load_balancer_again_returns_it() {
    let server = Server::start().await;
    let first = call(&server, "CreateLoadBalancer", json!({"Name": "shop"})).await;
    let again = call(&server, "CreateLoadBalancer", json!({"Name": "shop"})).await;
    assert_eq!(first.unwrap(), again.unwrap());
    let other = call(
        &server,
        "CreateLoadBalancer",
        json!({"Name": "shop", "Scheme": "internal"}),
    )
    .await;
    assert_eq!(other.unwrap_err().code, "DuplicateLoadBalancerName");
}
