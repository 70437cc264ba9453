//! A control plane of one server in the test's process: real raft on a temporary directory, and no listeners.

use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt as _, stream};
use prost::Message;
use roadstead_core::state::document::{self, security_group::SecurityGroup};
use roadstead_core::state::principal::Principal;
use roadstead_proto::rpc::{Incoming, Method};
use roadstead_wire::protocol::Protocol;
use roadstead_wire::{Fault, json};
use serde_json::{Value, json};
use tempfile::TempDir;
use tokio::time::timeout;
use tokio_util::sync::{CancellationToken, DropGuard};
use tokio_util::task::TaskTracker;
use tonic::Status;

use crate::access::permission::Origin;
use crate::api::table::{self, Operation};
use crate::api::{Api, Dialect, RequestContext};
use crate::front::json_call::{JsonCall, Via};
use crate::raft::Node;
use crate::serve::services;
use crate::{Config, sealing};

const START_TIMEOUT: Duration = Duration::from_secs(20);

pub(super) struct Server {
    pub(super) api: Api,
    _stop: DropGuard,
    _directory: TempDir,
}

impl Server {
    /// Returns when the server leads and has the cluster `default`.
    pub(super) async fn start() -> Self {
        Self::start_with(|_| {}).await
    }

    pub(super) async fn start_with(configure: fn(&mut Config)) -> Self {
        let directory = tempfile::tempdir().unwrap();
        let data = directory.path().to_owned();
        let mut config = Config::new(1, data.clone(), data.join("socket"));
        configure(&mut config);
        let config = Arc::new(config);
        let node = Arc::new(Node::start(&config).await.unwrap());
        let (keys, stop) = (
            Arc::new(sealing::Store::new(&data)),
            CancellationToken::new(),
        );
        let api = services::start(&node, &config, &keys, &TaskTracker::new(), &stop);
        timeout(START_TIMEOUT, api.services.leader_terms.clone().next())
            .await
            .expect("the server leads");
        let server = Self {
            api,
            _stop: stop.drop_guard(),
            _directory: directory,
        };
        server.aws("ecs:CreateCluster", json!({})).await.unwrap();
        server
    }

    /// Stores security groups without rules under these IDs.
    pub(super) async fn with_security_groups(self, ids: &[&str]) -> Self {
        for id in ids {
            let group = SecurityGroup {
                id: (*id).to_owned(),
                name: (*id).to_owned(),
                description: String::new(),
                tags: Vec::new(),
                rules: Vec::new(),
                vpc: None,
            };
            let command = document::replacement(&self.api.newest(), id, &group).unwrap();
            self.api.command(command).await.unwrap();
        }
        self
    }

    /// Calls an operation such as `ecs:RunTask` as an operator who uses AWS's tools.
    pub(super) async fn aws(&self, action: &str, input: Value) -> Result<Value, Fault> {
        let operator = Principal::Operator("operator".to_owned());
        self.call(operator, Via::Aws(Protocol::Json), action, input)
            .await
    }

    /// Calls an operation that must succeed, and returns the text at a JSON pointer of its response.
    pub(super) async fn field(&self, action: &str, input: Value, pointer: &str) -> String {
        let response = self.aws(action, input).await.unwrap();
        let text = response.pointer(pointer).and_then(Value::as_str);
        text.unwrap_or_else(|| panic!("{response} has no {pointer}"))
            .to_owned()
    }

    /// Calls an operation that must fail with `expected` in its code or message.
    pub(super) async fn rejects(&self, action: &str, input: Value, expected: &str) {
        let Fault { code, message, .. } = self.aws(action, input).await.expect_err(expected);
        assert!(
            code.contains(expected) || message.contains(expected),
            "{action}: {code}: {message}"
        );
    }

    /// Calls an operation that must succeed.
    pub(super) async fn ok(&self, action: &str, input: Value) -> Value {
        self.aws(action, input).await.expect(action)
    }

    /// Checks that a caller's request succeeds, or that it fails with this text in its message.
    pub(super) async fn expect(
        &self,
        caller: &Principal,
        action: &str,
        input: &Value,
        expected: Result<(), &str>,
    ) {
        match (
            self.call(
                caller.clone(),
                Via::Aws(Protocol::Json),
                action,
                input.clone(),
            )
            .await,
            expected,
        ) {
            (Ok(_), Ok(())) => {}
            (Err(fault), Err(text)) if fault.message.contains(text) => {}
            (outcome, _) => panic!(
                "{action} {input} by {}: expected {expected:?}, got {outcome:?}",
                caller.name()
            ),
        }
    }

    /// Calls an operation through a front end's permission check and audit.
    pub(super) async fn call(
        &self,
        caller: Principal,
        via: Via,
        action: &str,
        input: Value,
    ) -> Result<Value, Fault> {
        let address = "127.0.0.1:1".parse().unwrap();
        let origin = Origin {
            address,
            secure: false,
        };
        let call = JsonCall {
            operation: table::find(action).unwrap(),
            input: json::parse(&input.to_string()).unwrap(),
            context: RequestContext {
                is_deferred: false,
                is_planned: false,
                is_terraform: caller.name() == "terraform",
                infrastructure_role: None,
                stack: None,
                peer: caller.name().to_owned(),
                caller,
                dialect: Dialect::Aws,
                empty_fields: None,
                origin: Some(origin),
                address: format!("ws://{address}"),
            },
            origin,
            via,
            seen: None,
        };
        Ok(serde_json::from_str(&call.run(&self.api).await?).unwrap())
    }

    /// Calls the handler of one of AWS's operations, such as `RunTask`, in `ctl`'s dialect.
    pub(super) async fn native(&self, name: &str, input: &Value) -> Result<Value, Fault> {
        let is_it = |operation: &&Operation| {
            operation.name == name && operation.service.is_some() && operation.grpc.is_some()
        };
        let operation = table::all().find(is_it).unwrap();
        let input = json::parse(&input.to_string()).unwrap();
        Ok(serde_json::from_str(&operation.call_json(&self.api, &input).await?).unwrap())
    }

    /// Calls a gRPC method as a user, with the permission check of the front end, and returns its first response.
    pub(super) async fn grpc_as(
        &self,
        user: &Principal,
        path: &str,
        message: Vec<u8>,
    ) -> Result<Vec<u8>, Status> {
        let operation = table::find(path).unwrap();
        let origin = Origin {
            address: "127.0.0.1:1".parse().unwrap(),
            secure: true,
        };
        let requirement = operation.requirement(Some(user), &message);
        let allowed = requirement.authorize(&self.api.newest(), user, origin);
        allowed.map_err(|denial| Status::permission_denied(denial.message))?;
        let context = RequestContext {
            origin: Some(origin),
            ..RequestContext::native(Some(user.clone()), user.name().to_owned())
        };
        let call = Incoming {
            first: message.into(),
            rest: Box::pin(stream::empty()),
        };
        let api = self.api.for_request(context, None);
        let mut responses = operation.call_grpc(&api, call).await?;
        Ok(responses.next().await.unwrap()?.into())
    }

    /// Calls the handler of a gRPC method, and returns its first response.
    pub(super) async fn grpc<Req: Message, Resp: Message + Default>(
        &self,
        method: &Method<Req, Resp>,
        request: &Req,
    ) -> Result<Resp, Status> {
        let operation = table::find(method.path).unwrap();
        let call = Incoming {
            first: request.encode_to_vec().into(),
            rest: Box::pin(stream::empty()),
        };
        let response = operation
            .call_grpc(&self.api, call)
            .await?
            .next()
            .await
            .unwrap()?;
        Ok(Resp::decode(response).unwrap())
    }
}
