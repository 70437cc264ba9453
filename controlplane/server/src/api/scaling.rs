//! Lets `ctl` reach the handlers of scaling and alarms by gRPC, with the JSON that AWS's clients send them.

use roadstead_proto::console::{JsonRequest, JsonResponse, scaling_server};
use roadstead_wire::{Fault, json};
use tonic::{Request, Response, Status};

use super::status::EXCEPTION_METADATA;
use super::{Api, ApplicationAutoScaling, CloudWatch, Operations, TaskProtection};

type Answer = Result<Response<JsonResponse>, Status>;

#[derive(Debug)]
pub(crate) struct Scaling(Api);

impl Scaling {
    pub(crate) fn new(api: &Api) -> Self {
        Self(api.clone())
    }

    async fn call<T: Operations>(&self, request: JsonRequest) -> Answer {
        let operation = request.operation();
        let input = json::parse(request.input()).map_err(Status::invalid_argument)?;
        match T::call(&self.0, operation, &input).await {
            Some(Ok(output)) => Ok(Response::new(JsonResponse {
                output: Some(output),
            })),
            Some(Err(fault)) => Err(status(fault)),
            None => Err(Status::unimplemented(format!(
                "there is no operation {operation:.100}"
            ))),
        }
    }
}

fn status(fault: Fault) -> Status {
    // Each of these operations may be repeated, as AWS's clients do.
    if fault.code == "ServiceUnavailable" {
        return Status::unavailable(fault.message);
    }
    let mut status = Status::failed_precondition(fault.message);
    if let Ok(code) = fault.code.parse() {
        status.metadata_mut().insert(EXCEPTION_METADATA, code);
    }
    status
}

#[tonic::async_trait]
impl scaling_server::Scaling for Scaling {
    async fn application_auto_scaling(&self, request: Request<JsonRequest>) -> Answer {
        self.call::<ApplicationAutoScaling>(request.into_inner())
            .await
    }

    async fn alarms(&self, request: Request<JsonRequest>) -> Answer {
        self.call::<CloudWatch>(request.into_inner()).await
    }

    async fn task_protection(&self, request: Request<JsonRequest>) -> Answer {
        self.call::<TaskProtection>(request.into_inner()).await
    }
}
