//! Lets `ctl` call the operations of auto scaling, alarms and task protection over gRPC, with the JSON that AWS's clients send.

use roadstead_proto::console::{JsonRequest, JsonResponse};
use roadstead_wire::json::{self, Value};
use roadstead_wire::protocol::Service;
use tonic::Status;

use crate::api::aws::{application_autoscaling, cloudwatch, ecs::task_protection};
use crate::api::local_client::LocalClient;
use crate::api::table::{self, Check, Request, Requirement, Sections};
use crate::api::{Api, operations};

operations! {
    [grpc(console::scaling_rpc)] {
        ApplicationAutoScaling: auto_scaling,
            by_request(|request| requirement(Service::ApplicationAutoScaling, request)).direct(Wrapper);
        Alarms: alarms, by_request(|request| requirement(Service::CloudWatch, request)).direct(Wrapper);
        TaskProtection: protection, by_request(|request| requirement(Service::Ecs, request)).direct(Wrapper);
    }
}

/// A call needs the permissions of the operation that it wraps.
fn requirement(service: Service, request: &Request<'_>) -> Requirement {
    let text = |name| {
        request
            .input
            .member(name)
            .and_then(Value::text)
            .unwrap_or_default()
    };
    match (
        table::aws(service, text("operation")),
        json::parse(text("input")),
    ) {
        (Some(operation), Ok(input)) => Check::of(operation, input).into(),
        _ => Requirement::unreadable(),
    }
}

async fn auto_scaling(api: &Api, request: JsonRequest) -> Result<JsonResponse, Status> {
    call(api, application_autoscaling::OPERATIONS, request).await
}

async fn alarms(api: &Api, request: JsonRequest) -> Result<JsonResponse, Status> {
    call(api, cloudwatch::OPERATIONS, request).await
}

async fn protection(api: &Api, request: JsonRequest) -> Result<JsonResponse, Status> {
    call(api, task_protection::OPERATIONS, request).await
}

async fn call(api: &Api, sections: Sections, request: JsonRequest) -> Result<JsonResponse, Status> {
    let name = request.operation();
    let input = json::parse(request.input()).map_err(Status::invalid_argument)?;
    let operation = sections
        .iter()
        .copied()
        .flatten()
        .find(|operation| operation.name == name);
    let operation = operation
        .filter(|operation| operation.json.is_some())
        .ok_or_else(|| Status::unimplemented(format!("there is no operation {name:.100}")))?;

    // The front end has audited the call.
    let client = LocalClient::new(api.clone());
    Ok(JsonResponse {
        output: Some(client.send_json(operation, input).await?),
    })
}
