//! Web ACLs.

use roadstead_core::ClusterState;
use roadstead_core::difference::MANAGED_WAF_RULES;
use roadstead_core::state::document::waf::{Rules, WebAcl};
use serde::Deserialize;
use serde_json::{Value, json};

use super::resource::{self, ListRequest, Reference};
use super::{association, invalid};
use crate::api::Api;
use crate::convert::tag::Tags;
use crate::convert::web_acl::CompiledAcl;
use crate::error::ApiError;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct WebAclRequest {
    name: String,
    scope: String,
    id: String,
    lock_token: String,
    description: String,
    default_action: Value,
    rules: Vec<Value>,
    visibility_config: Value,
    tags: Tags,
}

impl WebAclRequest {
    fn content(&self) -> Rules {
        Rules {
            default_action: self.default_action.clone(),
            rules: self.rules.clone(),
            visibility: self.visibility_config.clone(),
            logging: None,
        }
    }
}

pub(super) async fn create(api: &Api, request: WebAclRequest) -> Result<Value, ApiError> {
    resource::check_scope(&request.scope)?;
    let content = request.content();
    let tags = request.tags.checked()?;
    let acl = resource::new(request.name, request.description, tags, content);
    check(&*api.read().await?, &acl)?;
    resource::create(api, acl).await
}

fn check(state: &ClusterState, acl: &WebAcl) -> Result<(), ApiError> {
    if let Some(name) = acl.content.managed_group() {
        let option = format!("The managed rule group {name}");
        state
            .settings
            .require_accepted(&MANAGED_WAF_RULES, &option)
            .map_err(invalid)?;
    }
    CompiledAcl::new(state, acl).map(drop).map_err(invalid)
}

pub(super) fn describe(state: &ClusterState, acl: WebAcl) -> Value {
    let mut description = resource::summary(state, &acl);
    description["DefaultAction"] = acl.content.default_action;
    description["Rules"] = acl.content.rules.into();
    description["VisibilityConfig"] = acl.content.visibility;
    json!({"WebACL": description, "LockToken": acl.lock_token})
}

pub(super) async fn get(api: &Api, request: Reference) -> Result<Value, ApiError> {
    let state = api.read().await?;
    Ok(describe(&state, request.resolve(&state)?))
}

pub(super) async fn list(api: &Api, request: ListRequest) -> Result<Value, ApiError> {
    resource::list::<Rules>(&*api.read().await?, &request, "WebACLs")
}

pub(super) async fn update(api: &Api, request: WebAclRequest) -> Result<Value, ApiError> {
    let content = request.content();
    let reference = Reference {
        name: request.name,
        scope: request.scope,
        id: request.id,
        lock_token: request.lock_token,
    };
    reference
        .change(api, |state, acl: WebAcl| {
            let acl = WebAcl {
                description: request.description.clone(),
                content: Rules {
                    logging: acl.content.logging,
                    ..content.clone()
                },
                ..acl
            };
            check(state, &acl)?;
            Ok(Some(acl))
        })
        .await
}

pub(super) async fn delete(api: &Api, request: Reference) -> Result<Value, ApiError> {
    request
        .change(
            api,
            |state, acl: WebAcl| match association::load_balancers(state, &acl).next() {
                Some(name) => Err(resource::in_use(format!(
                    "Load balancer {name} uses web ACL {}. Disassociate it first.",
                    acl.name
                ))),
                None => Ok(None),
            },
        )
        .await
}
