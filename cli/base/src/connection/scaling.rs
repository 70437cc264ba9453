//! The calls of `ctl scaling`, `ctl alarm` and `ctl task protect`.

use roadstead_client::proto::console::{JsonRequest, JsonResponse, scaling_rpc};
use roadstead_client::proto::rpc::Unary;
use serde_json::Value;

use super::{Connection, Transaction};
use crate::error::Error;

impl Connection {
    /// Calls an Application Auto Scaling operation for the `ecs:service:DesiredCount` dimension.
    pub async fn auto_scaling(&self, operation: &str, input: Value) -> Result<Value, Error> {
        self.json(
            scaling_rpc::ApplicationAutoScaling,
            operation,
            for_services(input),
        )
        .await
    }

    /// Calls a CloudWatch alarm operation.
    pub async fn alarms(&self, operation: &str, input: Value) -> Result<Value, Error> {
        self.json(scaling_rpc::Alarms, operation, input).await
    }

    /// Calls an ECS task protection operation.
    pub async fn task_protection(&self, operation: &str, input: Value) -> Result<Value, Error> {
        self.json(scaling_rpc::TaskProtection, operation, input)
            .await
    }

    async fn json(
        &self,
        method: Unary<JsonRequest, JsonResponse>,
        operation: &str,
        input: Value,
    ) -> Result<Value, Error> {
        let request = request(operation, &input);
        let response = self.call(method, &request);
        Ok(serde_json::from_str(response.await?.output())?)
    }
}

impl Transaction {
    /// Like [`Connection::auto_scaling`].
    pub fn add_auto_scaling(&mut self, operation: &str, input: Value) {
        self.add(
            &scaling_rpc::ApplicationAutoScaling,
            &request(operation, &for_services(input)),
        );
    }

    /// Like [`Connection::alarms`].
    pub fn add_alarms(&mut self, operation: &str, input: &Value) {
        self.add(&scaling_rpc::Alarms, &request(operation, input));
    }
}

/// Decodes the response of one of these calls in a transaction.
pub fn json_output(response: &[u8]) -> Result<Value, Error> {
    Ok(serde_json::from_str(
        scaling_rpc::Alarms.decode_response(response)?.output(),
    )?)
}

fn for_services(mut input: Value) -> Value {
    input["ServiceNamespace"] = "ecs".into();
    input["ScalableDimension"] = "ecs:service:DesiredCount".into();
    input
}

fn request(operation: &str, input: &Value) -> JsonRequest {
    JsonRequest {
        operation: Some(operation.to_owned()),
        input: Some(input.to_string()),
    }
}
