//! One resource of each type on a control plane without agents, and a way to read them all.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{BasicConstraints, CertificateParams, DnType, IsCa, Issuer, KeyPair};
use serde_json::{Value, json};

use crate::api::tests::server::Server;

/// In PEM.
#[derive(Debug, Default)]
pub(super) struct Certificate {
    pub(super) certificate: String,
    pub(super) private_key: String,
}

/// Identifiers of the created resources.
#[derive(Debug, Default)]
pub(super) struct Fixture {
    pub(super) load_balancer: String,
    /// The secure listener's certificate.
    pub(super) shop: Certificate,
    /// The key of an unrelated certificate.
    pub(super) other_key: String,
    pub(super) certificate: String,
    pub(super) secure_listener: String,
    pub(super) listener: String,
    pub(super) rule: String,
    pub(super) port: u16,
    /// Used by the listener and by the service `web`.
    pub(super) target_group: String,
    /// Used by nothing.
    pub(super) loose_target_group: String,
}

impl Fixture {
    /// Creates the service `web` from `web:1`, with its listener and rule. Its task has no instance to run on. `web:2`
    /// is inactive.
    pub(super) async fn create(server: &Server) -> Self {
        let definition = json!({
            "family": "web",
            "containerDefinitions": [{
                "name": "web", "image": "sample:v1", "memory": 32,
                "portMappings": [{"containerPort": 8080}],
            }],
        });
        accepted(server, "RegisterTaskDefinition", definition.clone()).await;
        accepted(server, "RegisterTaskDefinition", definition).await;
        accepted(
            server,
            "DeregisterTaskDefinition",
            json!({"taskDefinition": "web:2"}),
        )
        .await;

        let group = accepted(server, "CreateTargetGroup", json!({"Name": "web"})).await;
        let target_group = arn(&group, "/TargetGroups/0/TargetGroupArn");
        let group = accepted(server, "CreateTargetGroup", json!({"Name": "loose"})).await;
        let loose_target_group = arn(&group, "/TargetGroups/0/TargetGroupArn");
        let balancer = accepted(server, "CreateLoadBalancer", json!({"Name": "web"})).await;
        let load_balancer = arn(&balancer, "/LoadBalancers/0/LoadBalancerArn");
        let shop = issue("shop.example");
        let other_key = issue("other.example").private_key;
        let request = json!({
            "Certificate": STANDARD.encode(&shop.certificate), "PrivateKey": STANDARD.encode(&shop.private_key),
        });
        let imported = accepted(server, "ImportCertificate", request).await;
        let certificate = arn(&imported, "/CertificateArn");
        let secret = json!({"Name": "prod/db", "SecretString": "hunter2"});
        accepted(server, "CreateSecret", secret).await;
        let parameter = json!({"Name": "/prod/url", "Value": "x", "Type": "String"});
        accepted(server, "PutParameter", parameter).await;
        let secure_port = 8443;
        let request = json!({
            "LoadBalancerArn": load_balancer, "Protocol": "HTTPS", "Port": secure_port,
            "Certificates": [{"CertificateArn": certificate}],
            "DefaultActions": [{"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": "503"}}],
        });
        let created = accepted(server, "CreateListener", request).await;
        let secure_listener = arn(&created, "/Listeners/0/ListenerArn");
        let port = 8080;
        let forward = json!([{"Type": "forward", "TargetGroupArn": target_group}]);
        let request = json!({
            "LoadBalancerArn": load_balancer, "Protocol": "HTTP", "Port": port, "DefaultActions": forward,
        });
        let created = accepted(server, "CreateListener", request).await;
        let listener = arn(&created, "/Listeners/0/ListenerArn");
        let request = json!({
            "ListenerArn": listener, "Priority": 10, "Actions": forward,
            "Conditions": [{"Field": "path-pattern", "Values": ["/api/*"]}],
        });
        let created = accepted(server, "CreateRule", request).await;
        let rule = arn(&created, "/Rules/0/RuleArn");
        let request = json!({
            "serviceName": "web", "taskDefinition": "web:1", "desiredCount": 1,
            "loadBalancers": [
                {"targetGroupArn": target_group, "containerName": "web", "containerPort": 8080},
            ],
        });
        accepted(server, "CreateService", request).await;
        Self {
            load_balancer,
            shop,
            other_key,
            certificate,
            secure_listener,
            listener,
            rule,
            port,
            target_group,
            loose_target_group,
        }
    }
}

/// Returns all lists and descriptions. Omits events, because a control loop may report an old problem again.
pub(super) async fn everything(server: &Server) -> Value {
    let mut seen = Vec::new();
    for operation in [
        "ListClusters",
        "ListTaskDefinitionFamilies",
        "ListTaskDefinitions",
        "ListServices",
        "ListTasks",
        "ListContainerInstances",
        "DescribeLoadBalancers",
        "DescribeTargetGroups",
        "ListCertificates",
        "ListSecrets",
        "DescribeParameters",
    ] {
        seen.push(accepted(server, operation, json!({})).await);
    }
    let inactive = json!({"status": "INACTIVE"});
    seen.push(accepted(server, "ListTaskDefinitions", inactive).await);
    seen.push(accepted(server, "DescribeClusters", json!({"clusters": ["default"]})).await);
    let revision = json!({"taskDefinition": "web:1"});
    seen.push(accepted(server, "DescribeTaskDefinition", revision).await);
    let mut services = accepted(server, "DescribeServices", json!({"services": ["web"]})).await;
    if let Some(service) = services.pointer_mut("/services/0") {
        service["events"] = Value::Null;
    }
    seen.push(services);
    let balancers = accepted(server, "DescribeLoadBalancers", json!({"Names": ["web"]})).await;
    let load_balancer = arn(&balancers, "/LoadBalancers/0/LoadBalancerArn");
    let request = json!({"LoadBalancerArn": load_balancer});
    let listeners = accepted(server, "DescribeListeners", request).await;
    let listener = arn(&listeners, "/Listeners/0/ListenerArn");
    seen.push(listeners);
    seen.push(accepted(server, "DescribeRules", json!({"ListenerArn": listener})).await);
    Value::Array(seen)
}

async fn accepted(server: &Server, operation: &str, request: Value) -> Value {
    let response = super::operations::call(server, operation, &request).await;
    response.unwrap_or_else(|fault| panic!("{operation}: {}", fault.message))
}

fn arn(response: &Value, pointer: &str) -> String {
    response
        .pointer(pointer)
        .unwrap()
        .as_str()
        .unwrap()
        .to_owned()
}

/// Issues a certificate from a new authority.
fn issue(name: &str) -> Certificate {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    authority
        .distinguished_name
        .push(DnType::CommonName, "test");
    let authority = Issuer::new(authority, KeyPair::generate().unwrap());
    let (parameters, key) = (
        CertificateParams::new([name.to_owned()]).unwrap(),
        KeyPair::generate().unwrap(),
    );
    Certificate {
        certificate: parameters.signed_by(&key, &authority).unwrap().pem(),
        private_key: key.serialize_pem(),
    }
}
