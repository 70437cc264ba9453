//! Attaches web ACLs to load balancers.

use roadstead_core::ClusterState;
use roadstead_core::id::LoadBalancerName;
use roadstead_core::state::document::waf::WebAcl;
use roadstead_core::state::load_balancer::LoadBalancer;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{invalid, resource, web_acl};
use crate::api::Api;
use crate::api::aws::elb::load_balancer;
use crate::convert::name;
use crate::error::{ApiError, not_found};

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct AssociationRequest {
    web_acl_arn: String,
    resource_arn: String,
    resource_type: Option<String>,
}

pub(super) fn load_balancers<'s>(
    state: &'s ClusterState,
    acl: &WebAcl,
) -> impl Iterator<Item = &'s LoadBalancerName> {
    state
        .load_balancers
        .iter()
        .filter(|(_, balancer)| balancer.settings.web_acl.as_ref() == Some(&acl.id))
        .map(|(name, _)| name)
}

fn find_balancer<'s>(state: &'s ClusterState, arn: &str) -> Result<&'s LoadBalancer, ApiError> {
    let name = name::load_balancer(Some(arn))
        .map_err(|_| invalid("ResourceArn must be the ARN of an application load balancer."))?;
    let balancer = state.load_balancers.get(&name).map(AsRef::as_ref);
    balancer.ok_or_else(|| {
        not_found(
            "WAFNonexistentItemException",
            format!("Load balancer {name} does not exist."),
        )
    })
}

pub(super) async fn associate(api: &Api, request: AssociationRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let acl: WebAcl = resource::find(&state, &request.web_acl_arn)?;
    let balancer = find_balancer(&state, &request.resource_arn)?;
    if balancer.settings.is_network
        || state
            .listeners_of(&balancer.name)
            .any(|listener| !listener.protocol.is_http())
    {
        return Err(invalid(
            "A web ACL needs an application load balancer with only HTTP and HTTPS listeners.",
        ));
    }
    set(api, &balancer.name, Some(acl.id)).await
}

pub(super) async fn disassociate(
    api: &Api,
    request: AssociationRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    set(
        api,
        &find_balancer(&state, &request.resource_arn)?.name,
        None,
    )
    .await
}

async fn set(
    api: &Api,
    name: &LoadBalancerName,
    web_acl: Option<String>,
) -> Result<Value, ApiError> {
    load_balancer::change(api, name, |_, settings| {
        settings.web_acl.clone_from(&web_acl);
        Ok(())
    })
    .await?;
    Ok(json!({}))
}

pub(super) async fn get(api: &Api, request: AssociationRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    match &find_balancer(&state, &request.resource_arn)?
        .settings
        .web_acl
    {
        Some(id) => Ok(web_acl::describe(&state, resource::find(&state, id)?)),
        None => Ok(json!({})),
    }
}

pub(super) async fn list(api: &Api, request: AssociationRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let acl = resource::find(&state, &request.web_acl_arn)?;
    let wants_balancers = request
        .resource_type
        .is_none_or(|kind| kind == "APPLICATION_LOAD_BALANCER");
    let arns = load_balancers(&state, &acl)
        .filter(|_| wants_balancers)
        .map(|name| state.arns().load_balancer(name));
    Ok(json!({"ResourceArns": Vec::from_iter(arns)}))
}
