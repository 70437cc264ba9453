//! Changes the resources of an Express service, with its infrastructure role where the caller may pass that.

use roadstead_core::id::ServiceId;
use roadstead_core::state::document::project::express;
use roadstead_core::state::service::Service;
use roadstead_project::Policy;
use roadstead_proto::console::{ProjectSpec, ReleaseRequest};
use roadstead_wire::ErrorKind;
use serde_json::Value;

use super::describe;
use crate::access::infrastructure;
use crate::api::Api;
use crate::api::roadstead::project::release::submit;
use crate::api::roadstead::project::removal;
use crate::error::ApiError;

pub(super) struct Manager {
    api: Api,
    /// Why the role is not used. The caller's own permissions may be enough.
    obstacle: Option<String>,
}

impl Manager {
    pub(super) fn new(api: &Api, id: &ServiceId, role: Option<&str>) -> Self {
        let state = api.newest();
        let author = api.context.to_author(&state);
        let role = match role.filter(|_| !author.has_full_access()) {
            None => Err(None),
            Some(role) => {
                infrastructure::pass(&state, api.context.actor(&author), role, id).map_err(Some)
            }
        };

        match role {
            Ok(role) => Self {
                api: api.with_infrastructure_role(role),
                obstacle: None,
            },
            Err(obstacle) => Self {
                api: api.clone(),
                obstacle,
            },
        }
    }

    pub(super) fn for_service(api: &Api, service: &Service) -> Self {
        Self::new(api, &service.id, service.spec.settings.role.as_deref())
    }

    /// Returns the description of the changed service.
    pub(super) async fn release(
        &self,
        id: &ServiceId,
        spec: ProjectSpec,
    ) -> Result<Value, ApiError> {
        let request = ReleaseRequest {
            cluster: Some(id.cluster.to_string()),
            spec: Some(spec),
            ..Default::default()
        };
        let started = Box::pin(submit::start(
            &self.api,
            request,
            Some(Policy::for_express()),
        ))
        .await;
        started.map_err(|status| self.explain(status.into()))?;

        Ok(describe::service(&self.api.newest(), id, true)?)
    }

    /// Returns the resources that were kept, with the reasons.
    pub(super) async fn delete(&self, id: &ServiceId) -> Result<Vec<String>, ApiError> {
        let kept = removal::delete_at_once(&self.api, &id.cluster, &express::name(id)).await;
        kept.map_err(|error| self.explain(error))
    }

    fn explain(&self, mut error: ApiError) -> ApiError {
        if let (ApiError::Fault(fault), Some(obstacle)) = (&mut error, &self.obstacle)
            && fault.kind == ErrorKind::Denied
        {
            fault.message = format!(
                "{}. The infrastructure role was not used, because {obstacle}.",
                fault.message.trim_end_matches('.')
            );
        }
        error
    }
}
