//! Lists scaling activities, newest first.

use std::cmp::Reverse;

use roadstead_core::ClusterState;
use roadstead_core::id::ServiceId;
use roadstead_core::state::service::scaling::{ActivityEnd, ScalingActivity};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::resource_id::{ResourceId, selects};
use super::{DIMENSION, NAMESPACE, check, invalid};
use crate::api::Api;
use crate::api::aws::without_nulls;
use crate::convert::seconds;
use crate::error::ApiError;

const MAX_PAGE: i32 = 50;

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeScalingActivitiesRequest {
    service_namespace: Option<String>,
    scalable_dimension: Option<String>,
    resource_id: Option<ResourceId>,
    max_results: Option<i32>,
    next_token: Option<String>,
    /// Ignored: decisions not to scale are not stored.
    _include_not_scaled_activities: Option<bool>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "PascalCase")]
struct ScalingActivityDescription {
    activity_id: String,
    service_namespace: &'static str,
    resource_id: String,
    scalable_dimension: &'static str,
    description: String,
    cause: String,
    start_time: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    end_time: Option<f64>,
    status_code: &'static str,
    status_message: String,
}

pub(super) async fn describe(
    api: &Api,
    request: DescribeScalingActivitiesRequest,
) -> Result<Value, ApiError> {
    check(&request.service_namespace, &request.scalable_dimension)?;
    let size = request.max_results.unwrap_or(MAX_PAGE);
    if !(1..=MAX_PAGE).contains(&size) {
        return Err(invalid(format!("MaxResults must be 1 to {MAX_PAGE}")));
    }
    let size = size.unsigned_abs() as usize;
    let first = request
        .next_token
        .map_or(Ok(u64::MAX), |token| token.parse());
    let first =
        first.map_err(|_| invalid("NextToken is not valid; list again from the beginning"))?;
    let state = api.read().await?;
    let mut found = Vec::new();
    for (id, activities) in &state.scaling_activities {
        if selects(request.resource_id.as_slice(), &format!("service/{id}")) {
            let listed = activities.iter().filter(|activity| activity.id <= first);
            found.extend(listed.map(|activity| (id, activity)));
        }
    }
    found.sort_by_key(|(_, activity)| Reverse(activity.id));
    Ok(without_nulls(json!({
        "ScalingActivities": found
            .iter()
            .take(size)
            .map(|(id, activity)| described(&state, id, activity))
            .collect::<Vec<_>>(),
        "NextToken": found.get(size).map(|(_, activity)| activity.id.to_string()),
    })))
}

fn described(
    state: &ClusterState,
    id: &ServiceId,
    activity: &ScalingActivity,
) -> ScalingActivityDescription {
    let to = activity.change.to;
    let problem = state
        .services
        .get(id)
        .and_then(|service| service.problem.as_ref());
    let (status_code, progress) = match (activity.end, problem) {
        (Some((ActivityEnd::Successful, _)), _) => (
            "Successful",
            "Change successfully fulfilled by ecs.".to_owned(),
        ),
        (Some((ActivityEnd::Overridden, _)), _) => (
            "Overridden",
            "It was changed again before it was reached.".to_owned(),
        ),
        (None, Some(problem)) => ("InProgress", format!("The service {problem}")),
        (None, None) => (
            "InProgress",
            "Waiting for change to be fulfilled by ecs.".to_owned(),
        ),
    };
    ScalingActivityDescription {
        activity_id: format!("00000000-0000-4000-8000-{:012x}", activity.id),
        service_namespace: NAMESPACE,
        resource_id: format!("service/{id}"),
        scalable_dimension: DIMENSION,
        description: format!("Setting desired count to {to}."),
        cause: activity.change.cause.clone(),
        start_time: seconds(activity.change.at),
        end_time: activity.end.map(|(_, at)| seconds(at)),
        status_code,
        status_message: format!("Successfully set desired count to {to}. {progress}"),
    }
}
