//! CloudFormation stacks on a server without hosts.

mod bindings;
mod change_sets;
mod nested;
mod permissions;
mod regions;
mod rollbacks;
mod secrets;
mod types;
mod updates;

use std::time::Duration;

use roadstead_core::state::document::stack::{Stack, Status};
use roadstead_stack::lookup;
use roadstead_wire::Fault;
use serde_json::{Value, json};
use tokio::time::timeout;

use super::server::Server;

const TIMEOUT: Duration = Duration::from_mins(1);

fn request(name: &str, template: &Value) -> Value {
    json!({"StackName": name, "TemplateBody": template.to_string(), "Capabilities": ["CAPABILITY_NAMED_IAM"]})
}

/// Returns the fields of both objects.
fn merged(mut object: Value, more: &Value) -> Value {
    object
        .as_object_mut()
        .unwrap()
        .extend(more.as_object().unwrap().clone());
    object
}

fn parameter(name: &str, value: impl Into<Value>) -> Value {
    json!({"Type": "AWS::SSM::Parameter", "Properties": {"Name": name, "Type": "String", "Value": value.into()}})
}

/// A resource that only its own creation rejects.
fn failing(after: &[&str]) -> Value {
    json!({"Type": "AWS::EC2::VPC", "DependsOn": after, "Properties": {"CidrBlock": "10.0.0.0/8"}})
}

#[tokio::test]
async fn a_boolean_property_accepts_yes_and_no() {
    let properties =
        json!({"CidrBlock": "10.1.0.0/16", "EnableDnsSupport": "yes", "EnableDnsHostnames": "no"});
    let template =
        json!({"Resources": {"Vpc": {"Type": "AWS::EC2::VPC", "Properties": properties}}});
    Server::start()
        .await
        .deploy("app", &template, Status::CreateComplete)
        .await;
}

impl Server {
    /// Waits until the stack with this name or ID is at rest.
    async fn settled(&self, name: &str) -> Stack {
        let find =
            |state: &roadstead_core::ClusterState| lookup::stack(state, name).unwrap().unwrap();
        let mut states = self.api.node.watch();
        let settled = timeout(
            TIMEOUT,
            states.wait_for(|state| !find(state).status.is_active()),
        )
        .await;
        let state = settled.map(|state| state.unwrap().clone());
        find(&state.unwrap_or_else(|_| panic!("{:?}", find(&self.api.newest()))))
    }

    /// Creates or updates a stack.
    async fn submit(&self, request: Value) -> Result<Stack, Fault> {
        let exists = lookup::stack(&self.api.newest(), request["StackName"].as_str().unwrap())
            .unwrap()
            .is_some();
        let action = if exists {
            "cloudformation:UpdateStack"
        } else {
            "cloudformation:CreateStack"
        };
        let response = self.aws(action, request).await?;
        Ok(self.settled(response["StackId"].as_str().unwrap()).await)
    }

    /// Deploys a template, which must end in this status.
    async fn deploy(&self, name: &str, template: &Value, expected: Status) -> Stack {
        let stack = self.submit(request(name, template)).await.unwrap();
        assert_eq!(stack.status, expected, "{:?}", stack.reason);
        stack
    }

    async fn destroy(&self, stack: &Stack) -> Stack {
        self.ok("cloudformation:DeleteStack", json!({"StackName": stack.id}))
            .await;
        self.settled(&stack.id).await
    }

    async fn physical_id(&self, stack: &str, logical_id: &str) -> String {
        let request = json!({"StackName": stack, "LogicalResourceId": logical_id});
        self.field(
            "cloudformation:DescribeStackResource",
            request,
            "/StackResourceDetail/PhysicalResourceId",
        )
        .await
    }

    async fn parameter_value(&self, name: &str) -> Option<String> {
        let response = self
            .aws("ssm:GetParameter", json!({"Name": name}))
            .await
            .ok()?;
        response["Parameter"]["Value"].as_str().map(str::to_owned)
    }

    /// Stages a template as the AWS CLI does, and returns its URL.
    async fn stage(&self, template: &Value) -> String {
        let key = format!("{}.template", crate::id::hex32());
        self.ok(
            "s3:PutObject",
            json!({"Bucket": "artifacts", "Key": key, "Text": template.to_string()}),
        )
        .await;
        format!("https://s3.amazonaws.com/artifacts/{key}")
    }
}
