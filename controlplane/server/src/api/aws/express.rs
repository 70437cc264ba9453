//! ECS Express Mode. Each service is a project, and each creation or update is a release of it.
//!
//! No configuration is stored. A description is read from the project's resources, so it is also true after a rollback or a direct change.

mod describe;
mod manager;
mod spec;

use roadstead_core::id::{ServiceId, ServiceName};
use roadstead_core::state::document::project::{self, Project, express};
use roadstead_core::state::service::{Service, ServiceStatus};
use roadstead_core::{ClusterState, Exception, Rejection};
use serde::Deserialize;
use serde_json::{Value, json};

use crate::api::{Api, operations};
use crate::convert::{given, name};
use crate::error::ApiError;
use crate::id;
use crate::store::document;
use manager::Manager;
use spec::ExpressRequest;

operations! {
    [aws(Ecs)] {
        CreateExpressGatewayService: create,
            write(InCluster(Operator)).on(&[on::ecs::service, on::ecs::cluster]).in_cluster();
        DescribeExpressGatewayService: get, read(InCluster(Viewer)).on(&[on::ecs::arn]);
        UpdateExpressGatewayService: update, write(InCluster(Operator)).on(&[on::ecs::arn]);
        DeleteExpressGatewayService: delete, write(InCluster(Operator)).on(&[on::ecs::arn]);
    }
}

/// The name of the scaling policy.
const POLICY: &str = "express";
/// Each `autoScalingMetric` with its name in Application Auto Scaling. The first is the default.
const METRICS: [(&str, &str); 3] = [
    ("AVERAGE_CPU", "ECSServiceAverageCPUUtilization"),
    ("AVERAGE_MEMORY", "ECSServiceAverageMemoryUtilization"),
    ("REQUEST_COUNT_PER_TARGET", "ALBRequestCountPerTarget"),
];

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ExpressReference {
    service_arn: Option<String>,
    include: Vec<String>,
}

async fn create(api: &Api, request: ExpressRequest) -> Result<Value, ApiError> {
    given(
        request.infrastructure_role_arn.as_deref(),
        "infrastructureRoleArn",
    )?;
    let generated = || format!("service-{:.8}", id::hex32());
    let id = ServiceId {
        cluster: name::cluster(request.cluster.as_deref()),
        service: ServiceName::new(request.service_name.clone().unwrap_or_else(generated)),
    };
    let (state, project) = (api.read().await?, express::name(&id));
    let existing = state.services.get(&id);
    let conflict = if existing.is_some_and(|service| service.status != ServiceStatus::Inactive) {
        format!("Service {id} already exists, or is still draining. Choose another name.")
    } else if document::is_stored::<Project>(&state, &project::key(&id.cluster, &project)) {
        format!("Project {project} already exists. Delete it with `ctl down --project {project}`.")
    } else {
        let spec = request.to_spec(api, &id, None)?;
        let manager = Manager::new(api, &id, request.infrastructure_role_arn.as_deref());
        return Ok(json!({"service": manager.release(&id, spec).await?}));
    };
    Err(Rejection::invalid(conflict).into())
}

async fn update(api: &Api, request: ExpressRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let service = find_active(&state, request.service_arn.as_deref())?;
    let spec = request.to_spec(api, &service.id, Some(service))?;
    let mut described = Manager::for_service(api, service)
        .release(&service.id, spec)
        .await?;
    described["targetConfiguration"] = described["activeConfigurations"].take()[0].take();
    for field in ["infrastructureRoleArn", "currentDeployment", "tags"] {
        described[field].take();
    }
    Ok(json!({"service": super::without_nulls(described)}))
}

async fn get(api: &Api, request: ExpressReference) -> Result<Value, ApiError> {
    if request.include.iter().any(|field| field != "TAGS") {
        return Err(Rejection::invalid("include can contain only TAGS.").into());
    }
    let (state, arn) = (api.read().await?, request.service_arn.as_deref());
    let id = &find(&state, arn, Exception::ResourceNotFoundException)?.id;
    Ok(json!({"service": describe::service(&state, id, !request.include.is_empty())?}))
}

async fn delete(api: &Api, request: ExpressReference) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let service = find_active(&state, request.service_arn.as_deref())?;
    let id = &service.id;
    let kept = Manager::for_service(api, service).delete(id).await?;
    let mut described = describe::service(&api.newest(), id, true)?;
    if !kept.is_empty() {
        described["status"]["statusReason"] = format!("Not deleted: {}", kept.join("; ")).into();
    }
    Ok(json!({"service": described}))
}

fn find<'a>(
    state: &'a ClusterState,
    arn: Option<&str>,
    missing: Exception,
) -> Result<&'a Service, Rejection> {
    let id = name::service_arn(given(arn, "serviceArn")?)
        .ok_or_else(|| Rejection::invalid("serviceArn must be the full ARN of a service."))?;
    match state.services.get(&id) {
        Some(service) if express::is_express(service) => Ok(service),
        _ => Err(Rejection::new(
            missing,
            format!("There is no Express service {id}."),
        )),
    }
}

fn find_active<'a>(state: &'a ClusterState, arn: Option<&str>) -> Result<&'a Service, Rejection> {
    let service = find(state, arn, Exception::ServiceNotFoundException)?;
    // Terraform matches these messages.
    let text = match service.status {
        ServiceStatus::Active => return Ok(service),
        ServiceStatus::Draining => "Service is in DRAINING status.",
        ServiceStatus::Inactive => "Cannot perform this operation on a service in INACTIVE status.",
    };
    Err(Rejection::new(Exception::ServiceNotActiveException, text))
}
