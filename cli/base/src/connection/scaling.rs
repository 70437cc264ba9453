//! The calls of `ctl scaling`, `ctl alarm` and `ctl task protect`.

use roadstead_client::proto::console::{JsonRequest, JsonResponse, scaling_rpc};
use roadstead_client::proto::rpc::Unary;
use serde_json::Value;

use super::Connection;
use crate::error::Error;

impl Connection {
    /// Calls an Application Auto Scaling operation for the `ecs:service:DesiredCount` dimension.
    pub async fn auto_scaling(&self, operation: &str, mut input: Value) -> Result<Value, Error> {
        input["ServiceNamespace"] = "ecs".into();
        input["ScalableDimension"] = "ecs:service:DesiredCount".into();
        self.json(scaling_rpc::ApplicationAutoScaling, operation, input)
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
        let request = JsonRequest {
            operation: Some(operation.to_owned()),
            input: Some(input.to_string()),
        };
        let response = self.call(method, &request);
        Ok(serde_json::from_str(response.await?.output())?)
    }
}
