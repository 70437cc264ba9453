//! The calls of `ctl scaling`, `ctl alarm` and `ctl schedule`.

use roadstead_client::proto::console::JsonRequest;
use roadstead_client::proto::console::scaling_client::ScalingClient;
use roadstead_client::proto::console::schedules_client::SchedulesClient;
use serde_json::Value;
use tonic::{Response, Status};

use super::{Connection, MOST_BYTES};
use crate::error::Error;

#[derive(Clone, Copy)]
enum Api {
    AutoScaling,
    Alarms,
    TaskProtection,
}

impl Connection {
    /// Calls one operation of Application Auto Scaling, about the desired counts of services.
    pub(crate) async fn auto_scaling(
        &self,
        operation: &str,
        mut input: Value,
    ) -> Result<Value, Error> {
        input["ServiceNamespace"] = "ecs".into();
        input["ScalableDimension"] = "ecs:service:DesiredCount".into();
        self.json(Api::AutoScaling, operation, input).await
    }

    /// Calls one operation of CloudWatch on alarms.
    pub(crate) async fn alarms(&self, operation: &str, input: Value) -> Result<Value, Error> {
        self.json(Api::Alarms, operation, input).await
    }

    /// Calls one operation of ECS on the protection of tasks.
    pub(crate) async fn task_protection(
        &self,
        operation: &str,
        input: Value,
    ) -> Result<Value, Error> {
        self.json(Api::TaskProtection, operation, input).await
    }

    /// Calls one operation on schedules.
    pub(crate) async fn schedules<T>(
        &self,
        operation: impl AsyncFn(SchedulesClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| {
            let schedules = SchedulesClient::new(channel);
            operation(schedules.max_decoding_message_size(MOST_BYTES)).await
        })
        .await
    }

    async fn json(&self, api: Api, operation: &str, input: Value) -> Result<Value, Error> {
        let request = JsonRequest {
            operation: Some(operation.to_owned()),
            input: Some(input.to_string()),
        };
        let response = self.call(async |channel| {
            let mut client = ScalingClient::new(channel).max_decoding_message_size(MOST_BYTES);
            match api {
                Api::AutoScaling => client.application_auto_scaling(request.clone()).await,
                Api::Alarms => client.alarms(request.clone()).await,
                Api::TaskProtection => client.task_protection(request.clone()).await,
            }
        });
        Ok(serde_json::from_str(response.await?.output())?)
    }
}
