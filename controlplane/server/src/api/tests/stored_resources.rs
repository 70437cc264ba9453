//! Resources that are only stored, the tags of all resources, and identifiers in the client's region.

use std::collections::BTreeMap;

use roadstead_core::id::{ClusterName, ContainerInstanceId};
use roadstead_core::resources::Resources;
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::principal::Principal;
use roadstead_core::{Command, no_effect};
use roadstead_wire::protocol::{self, Protocol};
use serde_json::{Value, json};

use super::server::Server;
use crate::clock;

/// A client in another region than the control plane's own. `<name>` in its requests stands for a saved value.
struct Client {
    server: Server,
    values: BTreeMap<String, String>,
}

impl Client {
    async fn start() -> Self {
        let mut server = Server::start().await;
        server.api = server.api.in_region(Some("eu-west-1"));
        Self {
            server,
            values: BTreeMap::new(),
        }
    }

    fn expand(&self, text: &str) -> String {
        self.values
            .iter()
            .fold(text.to_owned(), |text, (name, value)| {
                text.replace(&format!("<{name}>"), value)
            })
    }

    /// Sends `ACTION JSON`, and returns the response or `{"error": MESSAGE, "code": CODE}`.
    async fn call(&self, request: &str) -> Value {
        let request = self.expand(request);
        let (action, input) = request.split_once(' ').unwrap();
        let response = self
            .server
            .aws(action, serde_json::from_str(input).expect(input))
            .await;
        let response =
            response.unwrap_or_else(|fault| json!({"error": fault.message, "code": fault.code}));
        assert!(
            !response.to_string().contains("us-east-1"),
            "{request}: {response}"
        );
        response
    }

    /// Runs a script in the form that `stored_resources/network.txt` describes.
    async fn run(&mut self, script: &str) {
        for line in script
            .lines()
            .filter(|line| !line.is_empty() && !line.starts_with('#'))
        {
            let mut parts = line.split(" | ");
            let response = self.call(parts.next().unwrap()).await;
            assert_eq!(
                response.get("error").is_some(),
                line.contains("| /error"),
                "{line}: {response}"
            );
            for check in parts {
                let check = self.expand(check);
                let [pointer, operator, operand] = Vec::from_iter(check.splitn(3, ' '))[..] else {
                    panic!("invalid check: {check}");
                };
                let value = response.pointer(pointer).unwrap_or(&Value::Null);
                let text = value
                    .as_str()
                    .map_or_else(|| value.to_string(), str::to_owned);
                match operator {
                    "as" => drop(self.values.insert(operand.to_owned(), text)),
                    "is" => assert_eq!(text, operand, "{line}: {response}"),
                    "has" => assert!(text.contains(operand), "{line}: {response}"),
                    "lacks" => assert!(!text.contains(operand), "{line}: {response}"),
                    _ => panic!("invalid check: {check}"),
                }
            }
        }
    }

    /// Sends a line of a script, which must fail with this code and this text in its message.
    async fn assert_rejected(&self, line: &str, code: &str, text: &str) {
        let response = self.call(line.split(" | ").next().unwrap()).await;
        assert_eq!(response["code"], code, "{line}: {response}");
        let message = response["error"].as_str().unwrap();
        assert!(message.contains(text), "{line}: {message}");
    }

    async fn register_host(&self) {
        let instance = InstanceRegistration {
            id: ContainerInstanceId::new("host"),
            cluster: ClusterName::new("default"),
            host_name: "host".to_owned(),
            address: "192.0.2.1".to_owned(),
            agent_version: "1".to_owned(),
            registered: Resources {
                memory_mib: 1024,
                ..Resources::default()
            },
            attributes: BTreeMap::new(),
            network_namespace: String::new(),
        };
        let command = Command::RegisterContainerInstance {
            instance,
            at: clock::now(),
        };
        self.server.api.write(command).await.unwrap();
    }

    fn has_no_effect(&self, name: &str) -> bool {
        let notes = no_effect::notes(&self.server.api.newest());
        notes
            .iter()
            .any(|note| note.resources.contains(&self.expand(name)))
    }
}

fn script(name: &str) -> String {
    let root = env!("CARGO_MANIFEST_DIR");
    std::fs::read_to_string(format!("{root}/src/api/tests/stored_resources/{name}.txt")).unwrap()
}

#[tokio::test]
async fn network_resources_read_back_and_change_in_place() {
    let mut client = Client::start().await;
    client.run(&script("network")).await;
    for name in ["<nat>", "<eip>", "<endpoint>", "<table>"] {
        assert!(client.has_no_effect(name), "{name}");
    }
}

#[tokio::test]
async fn groups_and_their_parts_read_back_and_change_in_place() {
    let mut client = Client::start().await;
    client.run(&script("auto_scaling")).await;
    assert!(client.has_no_effect("hosts") && client.has_no_effect("busy"));
}

/// Fills in a request of `tags.txt` with a tag for each key.
fn with_tags(request: &str, keys: &[impl AsRef<str>]) -> String {
    let request = request
        .replace("SPECIFICATION", r#""TagSpecification":[{"Tag":TAGS}]"#)
        .replace("TAGS", r#"[{"Key":KEY,"Value":"1"}]"#);
    let Some((before, after)) = request.split_once("KEY") else {
        return request;
    };

    // The part to repeat is a key in a list, an entry of a map, or an object.
    let (start, length) = match after.chars().next() {
        Some(']') => (before.len(), 0),
        Some(':') => (before.len(), after.find('}').unwrap()),
        _ => (before.rfind('{').unwrap(), after.find('}').unwrap() + 1),
    };
    let (head, prefix) = before.split_at(start);
    let (suffix, tail) = after.split_at(length);
    let entries = keys
        .iter()
        .map(|key| format!("{prefix}\"{}\"{suffix}", key.as_ref()));
    format!("{head}{}{tail}", Vec::from_iter(entries).join(","))
}

#[tokio::test]
async fn every_resource_is_tagged_and_untagged_within_the_same_limits() {
    let long_key = ["k".repeat(129)];
    let fifty_keys = Vec::from_iter((0..50).map(|key| format!("key{key}")));
    let mut client = Client::start().await;
    client.register_host().await;
    let table = script("tags");
    let mut steps: Vec<&str> = Vec::new();
    for line in table
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with('#'))
    {
        if let Some(operations) = line.strip_prefix("with ") {
            steps = operations.split(" | ").collect();
            continue;
        }
        let [list, add, remove, invalid, too_many] = steps[..] else {
            panic!("invalid steps: {steps:?}");
        };

        for create in line.split(" && ") {
            let rejected = with_tags(create, &long_key);
            if rejected != create {
                client.assert_rejected(&rejected, invalid, "1 to 128").await;
            }
            client.run(&with_tags(create, &["first"])).await;
        }

        // With the first tag, fifty more are too many.
        client
            .assert_rejected(&with_tags(add, &fifty_keys), too_many, "at most 50")
            .await;
        client
            .assert_rejected(&with_tags(add, &["aws:key"]), invalid, "must not begin")
            .await;

        let add = with_tags(add, &["second"]);
        let remove = with_tags(remove, &["first"]);
        client.run(&format!("{add}\n{list} |  has first |  has second\n{remove}\n{list} |  lacks first |  has second")).await;
    }
    client.register_host().await;
    client.run(&script("tag_rules")).await;
}

#[tokio::test]
async fn a_tagged_default_subnet_follows_the_next_client_s_region() {
    let mut client = Client::start().await;
    client
        .run(
            r#"ec2:DescribeSubnets {} | /subnetSet/1/subnetId as id
ec2:CreateTags {"ResourceId":["<id>"],"Tag":[{"Key":"a"}]}"#,
        )
        .await;
    client.server.api = client.server.api.in_region(Some("ap-southeast-2"));
    client.run(r#"ec2:DescribeSubnets {"SubnetId":["<id>"]} | /subnetSet/0/availabilityZoneId is apse2-az2
elasticloadbalancing:CreateLoadBalancer {"Name":"web","Subnets":["<id>"]} | /LoadBalancers/0/AvailabilityZones/0/ZoneName is ap-southeast-2b"#).await;
}

#[tokio::test]
async fn permission_to_tag_alarms_does_not_cover_dashboards() {
    let server = Server::start().await;
    let policy = json!({"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "cloudwatch:*", "Resource": "arn:aws:cloudwatch:*:*:alarm:*"}]});
    server.ok("iam:CreateUser", json!({"UserName": "ci"})).await;
    server
        .ok(
            "iam:PutUserPolicy",
            json!({"UserName": "ci", "PolicyName": "own", "PolicyDocument": policy.to_string()}),
        )
        .await;
    let request = json!({"ResourceARN": "arn:aws:cloudwatch::000000000000:dashboard/shop", "Tags": [{"Key": "a"}]});
    server
        .expect(
            &Principal::User("ci".to_owned()),
            "cloudwatch:TagResource",
            &request,
            Err("not authorized"),
        )
        .await;
}

#[test]
fn the_error_for_an_instance_names_the_alternatives() {
    let fault = protocol::unknown(Protocol::Ec2, "ec2", "RunInstances");
    assert!(fault.message.contains("ctl port-forward"));
}
