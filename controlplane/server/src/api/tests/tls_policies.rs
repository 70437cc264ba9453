//! A listener's security policy takes effect, is rejected, or is reported.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roadstead_core::Command;
use roadstead_core::state::load_balancer::{ListenerAttribute, TlsPolicy};
use roadstead_proto::elb::{ModifyListenerRequest, elb_rpc};
use serde_json::{Value, json};

use super::server::Server;

const CREATE: &str = "elasticloadbalancing:CreateListener";
const MODIFY: &str = "elasticloadbalancing:ModifyListener";
const STRICT: &str = "ELBSecurityPolicy-TLS13-1-3-2021-06";

/// Creates the load balancer `web` and a certificate, and returns the request for an HTTPS listener.
pub(super) async fn listener(server: &Server, policy: &str) -> Value {
    server
        .ok(
            "elasticloadbalancing:CreateLoadBalancer",
            json!({"Name": "web"}),
        )
        .await;
    let issued = rcgen::generate_simple_self_signed(["shop.example".to_owned()]).unwrap();
    let request = json!({"Certificate": STANDARD.encode(issued.cert.pem()), "PrivateKey": STANDARD.encode(issued.signing_key.serialize_pem())});
    let certificate = server
        .field("acm:ImportCertificate", request, "/CertificateArn")
        .await;
    json!({
        "LoadBalancerArn": "web", "Protocol": "HTTPS", "Port": 8443, "SslPolicy": policy, "Certificates": [{"CertificateArn": certificate}],
        "DefaultActions": [{"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "200"}}],
    })
}

fn in_effect(server: &Server) -> Option<TlsPolicy> {
    server
        .api
        .newest()
        .listeners
        .values()
        .next()
        .unwrap()
        .tls_policy()
}

#[tokio::test]
async fn a_policy_can_be_set_and_removed_but_must_be_enforceable() {
    let server = Server::start().await;
    let mut request = listener(&server, "modern").await;
    server
        .rejects(CREATE, request.clone(), "'modern' is not supported")
        .await;
    request["SslPolicy"] = STRICT.into();
    let arn = server
        .field(CREATE, request, "/Listeners/0/ListenerArn")
        .await;
    assert!(in_effect(&server).is_some());

    let plain =
        json!({"ListenerArn": arn, "Protocol": "HTTP", "SslPolicy": "ELBSecurityPolicy-2016-08"});
    server
        .rejects(MODIFY, plain, "needs the protocol HTTPS or TLS")
        .await;
    let version = server.api.newest().routing_version;
    let removal = ModifyListenerRequest {
        listener_arn: Some(arn),
        ssl_policy: Some(String::new()),
        ..ModifyListenerRequest::default()
    };
    server
        .grpc(&elb_rpc::ModifyListener.0, &removal)
        .await
        .unwrap();
    assert_eq!(in_effect(&server), None);
    assert!(server.api.newest().routing_version > version);
}

#[tokio::test]
async fn an_unknown_policy_from_an_earlier_version_gets_the_closest_restrictions() {
    let server = Server::start().await;
    let request = listener(&server, STRICT).await;
    let arn = server
        .field(CREATE, request, "/Listeners/0/ListenerArn")
        .await;
    let as_stored_by_0_3_0 = Command::ModifyListener {
        id: server.api.newest().listeners.keys().next().unwrap().clone(),
        protocol: None,
        attributes: vec![ListenerAttribute::SslPolicy("modern".to_owned())],
        default: None,
        port: None,
        force: false,
    };
    server.api.write(as_stored_by_0_3_0).await.unwrap();
    server
        .ok(MODIFY, json!({"ListenerArn": arn, "SslPolicy": "modern"}))
        .await;
    assert_eq!(
        in_effect(&server),
        TlsPolicy::find("ELBSecurityPolicy-TLS13-1-2-Res-2021-06")
    );
}
