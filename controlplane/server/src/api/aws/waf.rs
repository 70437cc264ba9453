//! WAFv2: IP sets, web ACLs, and their association with load balancers.

mod association;
mod ip_set;
mod logging;
mod resource;
mod web_acl;

use roadstead_core::ClusterState;
use roadstead_core::state::document::waf::{Addresses, Rules};
use serde_json::json;

use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::operations;
use crate::convert::tag::Tag;
use crate::error::{ApiError, fault};

operations! {
    [aws(Waf)] {
        CreateIPSet: ip_set::create, write(Global(Operator)).on(&[on::new_ip_set]);
        GetIPSet: ip_set::get, read(Global(Viewer)).on(&[on::waf]);
        ListIPSets: ip_set::list, read(Global(Viewer));
        UpdateIPSet: ip_set::update, write(Global(Operator)).on(&[on::waf]);
        DeleteIPSet: ip_set::delete, write(Global(Operator)).on(&[on::waf]);
        CreateWebACL: web_acl::create, write(Global(Operator)).on(&[on::new_web_acl]);
        GetWebACL: web_acl::get, read(Global(Viewer)).on(&[on::waf]);
        ListWebACLs: web_acl::list, read(Global(Viewer));
        UpdateWebACL: web_acl::update, write(Global(Operator)).on(&[on::waf]);
        DeleteWebACL: web_acl::delete, write(Global(Operator)).on(&[on::waf]);
        PutLoggingConfiguration: logging::put, write(Global(Operator)).on(&[on::logged_web_acl]);
        GetLoggingConfiguration: logging::get, read(Global(Viewer)).on(&[on::waf]);
        DeleteLoggingConfiguration: logging::delete, write(Global(Operator)).on(&[on::waf]);
        AssociateWebACL: association::associate, write(Global(Operator)).on(&[on::waf]);
        DisassociateWebACL: association::disassociate, write(Global(Operator)).on(&[on::waf]);
        GetWebACLForResource: association::get, read(Global(Viewer)).on(&[on::waf]);
        ListResourcesForWebACL: association::list, read(Global(Viewer)).on(&[on::waf]);
        ListTagsForResource: list_tags, read(Global(Viewer)).on(&[on::waf]);
        TagResource: add_tags, write(Global(Operator)).on(&[on::waf]);
        UntagResource: remove_tags, write(Global(Operator)).on(&[on::waf]);
    }
}

/// Returns the ARN of the IP set or web ACL that an ID or ARN refers to.
pub(in crate::api) fn stored_arn(state: &ClusterState, reference: &str) -> Option<String> {
    let set = resource::find::<Addresses>(state, reference).map(|set| resource::arn(state, &set));
    set.or_else(|_| resource::find::<Rules>(state, reference).map(|acl| resource::arn(state, &acl)))
        .ok()
}

tag_handlers!(tagged, "ResourceArn", Vec<Tag>, |arn, tags| {
    json!({"TagInfoForResource": {"ResourceARN": arn, "TagList": tags}})
});

fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    if let Ok(set) = resource::find::<Addresses>(state, arn) {
        return Ok(Tagged::document(set.id.clone(), set, |set| &mut set.tags));
    }
    let acl = resource::find::<Rules>(state, arn)?;
    Ok(Tagged::document(acl.id.clone(), acl, |acl| &mut acl.tags))
}

fn invalid(message: impl Into<String>) -> ApiError {
    fault("WAFInvalidParameterException", message)
}
