//! A production and a development service, a host, and a task definition that needs every permission of a launch.

use std::time::Duration;

use prost::Message;
use roadstead_core::id::{ClusterName, ContainerInstanceId};
use roadstead_core::resources::Resources;
use roadstead_core::state::container_instance::InstanceRegistration;
use roadstead_core::state::principal::Principal;
use roadstead_core::{ClusterState, Command};
use roadstead_proto::console::{self, console_rpc, operators_rpc};
use roadstead_proto::rpc::Method;
use roadstead_wire::protocol::Protocol;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::super::server::Server;
use crate::api::table::{self, Operation};
use crate::clock;
use crate::front::json_call::Via;

pub(super) const HOST: &str = "0123456789abcdef0123456789abcdef";
pub(super) const ECS: &str = "arn:aws:ecs:us-east-1:000000000000";

#[derive(Debug, Clone)]
pub(super) enum Call {
    Json(&'static str, Value),
    Grpc(&'static str, Vec<u8>),
}

impl Call {
    pub(super) fn grpc<Req: Message + DeserializeOwned, Resp>(
        method: &Method<Req, Resp>,
        request: Value,
    ) -> Self {
        Self::Grpc(
            method.path,
            serde_json::from_value::<Req>(request)
                .unwrap()
                .encode_to_vec(),
        )
    }

    pub(super) fn operation(&self) -> &'static Operation {
        let (Self::Json(name, _) | Self::Grpc(name, _)) = self;
        table::find(name).unwrap()
    }
}

pub(super) struct Fixture {
    pub(super) server: Server,
    /// The standalone task of `database:1`, which has the volume `data`.
    pub(super) task: String,
    pub(super) listener: String,
    /// The Cloud Map service of `prod/web`.
    pub(super) registry: String,
}

pub(super) fn plain(family: &str) -> Value {
    let ports = json!([{"containerPort": 80, "name": "http"}]);
    json!({"family": family, "containerDefinitions": [{"name": "app", "image": "app", "memory": 8, "portMappings": ports}]})
}

/// Needs `LAUNCH`.
pub(super) fn powerful(family: &str) -> Value {
    let mut definition = plain(family);
    definition["taskRoleArn"] = "arn:aws:iam::000000000000:role/app".into();
    definition["volumes"] = json!([{"name": "etc", "host": {"sourcePath": "/etc"}}]);
    let container = &mut definition["containerDefinitions"][0];
    container["secrets"] =
        json!([{"name": "A", "valueFrom": "password"}, {"name": "B", "valueFrom": "/token"}]);
    container["environmentFiles"] = json!([{"type": "s3", "value": "arn:aws:s3:::files/app.env"}]);
    definition
}

pub(super) fn behind(group: &str) -> Value {
    json!([{"targetGroupArn": group, "containerName": "app", "containerPort": 80}])
}

pub(super) fn alias() -> Value {
    json!({"enabled": true, "namespace": "shop.local", "services": [{"portName": "http", "clientAliases": [{"port": 80, "dnsName": "web"}]}]})
}

impl Fixture {
    /// `prod/web` is behind the target group `prod`, and `default/web` behind `blue`. Both run `plain:1`, without tasks.
    /// `prod/client` looks up names in the Service Connect namespace `shop.local`.
    pub(super) async fn create() -> Self {
        let server = Server::start().await;
        server
            .ok("ecs:CreateCluster", json!({"clusterName": "prod"}))
            .await;
        server
            .ok(
                "secretsmanager:CreateSecret",
                json!({"Name": "password", "SecretString": "x"}),
            )
            .await;
        server
            .ok(
                "ssm:PutParameter",
                json!({"Name": "/token", "Value": "x", "Type": "String"}),
            )
            .await;
        server
            .ok("ecs:RegisterTaskDefinition", plain("plain"))
            .await;
        server
            .ok("ecs:RegisterTaskDefinition", powerful("power"))
            .await;
        let balancer = json!({"Name": "web"});
        let balancer = server
            .field(
                "elasticloadbalancing:CreateLoadBalancer",
                balancer,
                "/LoadBalancers/0/LoadBalancerArn",
            )
            .await;
        let mut listener = String::new();
        for (port, name) in [
            (8001, "prod"),
            (8002, "spare"),
            (8003, "green"),
            (8004, "blue"),
        ] {
            let group = server
                .field(
                    "elasticloadbalancing:CreateTargetGroup",
                    json!({"Name": name}),
                    "/TargetGroups/0/TargetGroupArn",
                )
                .await;
            let forward = json!([{"Type": "forward", "TargetGroupArn": group}]);
            let request = json!({"LoadBalancerArn": balancer, "Protocol": "HTTP", "Port": port, "DefaultActions": forward});
            listener = server
                .field(
                    "elasticloadbalancing:CreateListener",
                    request,
                    "/Listeners/0/ListenerArn",
                )
                .await;
        }
        server
            .ok(
                "servicediscovery:CreatePrivateDnsNamespace",
                json!({"Name": "shop.local", "Vpc": "vpc-1"}),
            )
            .await;
        let namespace = server
            .field(
                "servicediscovery:ListNamespaces",
                json!({}),
                "/Namespaces/0/Id",
            )
            .await;
        let records = json!({"DnsRecords": [{"Type": "SRV", "TTL": 10}]});
        let request = json!({"Name": "web", "NamespaceId": namespace, "DnsConfig": records});
        let registry = server
            .field("servicediscovery:CreateService", request, "/Service/Arn")
            .await;
        let production = json!({
            "cluster": "prod", "serviceName": "web", "taskDefinition": "plain", "desiredCount": 0, "loadBalancers": behind("prod"),
            "serviceRegistries": [{"registryArn": registry, "containerName": "app", "containerPort": 80}],
        });
        server.ok("ecs:CreateService", production).await;
        let mut meshed = plain("meshed");
        meshed["networkMode"] = "awsvpc".into();
        server.ok("ecs:RegisterTaskDefinition", meshed).await;
        let client = json!({
            "cluster": "prod", "serviceName": "client", "taskDefinition": "meshed", "desiredCount": 0,
            "serviceConnectConfiguration": {"enabled": true, "namespace": "shop.local"},
        });
        server.ok("ecs:CreateService", client).await;
        let development = json!({
            "serviceName": "web", "taskDefinition": "plain", "desiredCount": 0, "loadBalancers": behind("blue"),
            "deploymentController": {"type": "CODE_DEPLOY"},
        });
        server.ok("ecs:CreateService", development).await;
        server
            .ok(
                "codedeploy:CreateApplication",
                json!({"applicationName": "shop", "computePlatform": "ECS"}),
            )
            .await;
        let mut fixture = Self {
            server,
            task: String::new(),
            listener,
            registry,
        };
        let mut database = powerful("database");
        let volume = json!({"name": "data", "dockerVolumeConfiguration": {"scope": "shared", "autoprovision": true}});
        database["volumes"].as_array_mut().unwrap().push(volume);
        fixture
            .server
            .ok("ecs:RegisterTaskDefinition", database)
            .await;
        fixture.connect_host().await;
        fixture.task = fixture
            .server
            .field(
                "ecs:RunTask",
                json!({"taskDefinition": "database", "enableExecuteCommand": true}),
                "/tasks/0/taskArn",
            )
            .await;
        fixture
    }

    /// The host has no agent, so it counts as connected only for a while after this.
    pub(super) async fn connect_host(&self) {
        let state = self.server.api.newest();
        let required = state
            .task_definitions
            .values()
            .flat_map(|definition| definition.requirements());
        let attributes = required
            .map(|requirement| requirement.attribute.to_owned())
            .chain([roadstead_core::state::volume::CAPABILITY.to_owned()]);
        let instance = InstanceRegistration {
            id: ContainerInstanceId::new(HOST),
            cluster: ClusterName::new("default"),
            host_name: "host".to_owned(),
            address: "192.0.2.1".to_owned(),
            agent_version: String::new(),
            registered: Resources {
                cpu_units: 4096,
                memory_mib: 4096,
                ..Resources::default()
            },
            attributes: attributes.map(|name| (name, String::new())).collect(),
            network_namespace: String::new(),
        };
        let at = clock::now();
        self.server
            .api
            .command(Command::RegisterContainerInstance { instance, at })
            .await
            .unwrap();
    }

    /// Creates a user, or replaces its policy.
    pub(super) async fn user(&self, name: &str, allowed: &[&str], denied: &[&str]) -> Principal {
        let statements = [("Allow", allowed), ("Deny", denied)]
            .into_iter()
            .filter(|(_, actions)| !actions.is_empty());
        let statements = statements
            .map(|(effect, actions)| json!({"Effect": effect, "Action": actions, "Resource": "*"}));
        self.user_with(name, &statements.collect()).await
    }

    pub(super) async fn user_with(&self, name: &str, statements: &Value) -> Principal {
        if !roadstead_core::state::document::user::exists(&self.server.api.newest(), name) {
            self.server
                .ok("iam:CreateUser", json!({"UserName": name}))
                .await;
        }
        if statements != &json!([]) {
            let document = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
            self.server
                .ok(
                    "iam:PutUserPolicy",
                    json!({"UserName": name, "PolicyName": "own", "PolicyDocument": document}),
                )
                .await;
        }
        Principal::User(name.to_owned())
    }

    pub(super) async fn operator_of(&self, cluster: &str) -> Principal {
        let name = format!("operator-{cluster}");
        self.rpc(
            &operators_rpc::PutOperator.0,
            json!({"name": name, "role": "operator", "cluster": cluster}),
        )
        .await;
        Principal::User(name)
    }

    /// Calls a gRPC method that must succeed, with full access.
    pub(super) async fn rpc<Req: Message + DeserializeOwned, Resp: Message + Default>(
        &self,
        method: &Method<Req, Resp>,
        request: Value,
    ) -> Resp {
        self.server
            .grpc(method, &serde_json::from_value(request).unwrap())
            .await
            .unwrap()
    }

    /// Returns the error's message.
    pub(super) async fn call(&self, user: &Principal, call: &Call) -> Result<(), String> {
        self.connect_host().await;
        match call.clone() {
            Call::Json(action, input) => {
                let response = self
                    .server
                    .call(user.clone(), Via::Aws(Protocol::Json), action, input)
                    .await;
                let response = response.map_err(|fault| fault.message)?;
                assert!(response["failures"][0].is_null(), "{response}");
                Ok(())
            }
            Call::Grpc(path, message) => {
                let response = self.server.grpc_as(user, path, message).await;
                response
                    .map(drop)
                    .map_err(|status| status.message().to_owned())
            }
        }
    }

    pub(super) async fn assert_fails(&self, user: &Principal, call: &Call, expected: &str) {
        let error = self.call(user, call).await.expect_err(expected);
        assert!(error.contains(expected), "expected {expected}: {error}");
    }

    /// Returns the parts of the state that only users change here.
    pub(super) fn stored(&self) -> impl PartialEq + use<> {
        let state = ClusterState::clone(&self.server.api.newest());
        let specs = Vec::from_iter(state.services.values().map(|service| service.spec.clone()));
        let tasks = state
            .tasks
            .values()
            .filter(|task| task.service.is_none())
            .count();
        let overrides = Vec::from_iter(
            state
                .volumes
                .values()
                .map(|volume| volume.protection.overrides.clone()),
        );
        (
            specs,
            tasks,
            overrides,
            state.task_definitions,
            state.schedules,
            state.documents,
            state.authors,
        )
    }

    /// Returns the reasons of the problems on the shared list that are about an author.
    pub(super) async fn refusals(&self) -> String {
        let problems = self
            .rpc(&console_rpc::ListProblems.0, json!({}))
            .await
            .problems;
        let reasons = problems.iter().map(console::Problem::reason);
        Vec::from_iter(reasons.filter(|reason| reason.contains("its author"))).join("\n")
    }

    /// Returns the names of the automations that have stopped.
    pub(super) async fn delete_user(&self, name: &str) -> Vec<String> {
        names(
            &self
                .rpc(&operators_rpc::DeleteOperator.0, json!({"name": name}))
                .await
                .stopped,
        )
    }

    pub(super) async fn take_over(&self, from: Option<&str>, to: &str) -> Vec<String> {
        names(
            &self
                .rpc(&operators_rpc::TakeOver.0, json!({"name": from, "to": to}))
                .await
                .automations,
        )
    }

    pub(super) async fn wait_for<T>(
        &self,
        what: &str,
        find: impl Fn(&ClusterState) -> Option<T>,
    ) -> T {
        let mut states = self.server.api.node.watch();
        let found = states.wait_for(|state| find(state).is_some());
        let state = timeout(Duration::from_secs(30), found)
            .await
            .expect(what)
            .unwrap();
        find(&state).unwrap()
    }
}

fn names(automations: &[console::Automation]) -> Vec<String> {
    automations
        .iter()
        .map(|automation| automation.name().to_owned())
        .collect()
}
