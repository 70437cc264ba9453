//! Tags of security groups and their rules; nothing else of Amazon EC2 that is here has any.

use roadstead_wire::Fault;
use serde::{Deserialize, Serialize};

use super::security_group::{self, rule};
use crate::api::Api;
use crate::convert::tag::{Tag, pairs};
use crate::error::Refusal;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct CreateTagsRequest {
    resource_id: Vec<String>,
    tag: Vec<Tag>,
}

#[derive(Debug, Serialize)]
pub(super) struct Done {
    #[serde(rename = "return")]
    pub(super) done: bool,
}

pub(super) async fn create(api: &Api, request: CreateTagsRequest) -> Result<Done, Refusal> {
    let added = pairs(request.tag);
    change(api, &request.resource_id, &added, &[]).await
}

pub(super) type DeleteTagsRequest = CreateTagsRequest;

pub(super) async fn delete(api: &Api, request: DeleteTagsRequest) -> Result<Done, Refusal> {
    let removed: Vec<String> = request.tag.into_iter().map(|tag| tag.key).collect();
    change(api, &request.resource_id, &[], &removed).await
}

async fn change(
    api: &Api,
    resources: &[String],
    added: &[(String, String)],
    removed: &[String],
) -> Result<Done, Refusal> {
    let has_tags = |id: &String| id.starts_with("sg-") || id.starts_with("sgr-");
    if let Some(other) = resources.iter().find(|id| !has_tags(id)) {
        let text = format!(
            "The ID '{other}' is not valid: only security groups and their rules have tags here"
        );
        return Err(Fault::new("InvalidID", text).into());
    }
    for id in resources {
        if id.starts_with("sgr-") {
            rule::tag(api, id, added, removed).await?;
        } else {
            security_group::tag(api, id, added, removed).await?;
        }
    }
    Ok(Done { done: true })
}
