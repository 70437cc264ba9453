//! EventBridge Scheduler's protocol: the method and path name the operation, and the body is JSON.

use http::request::Parts;

use crate::encoding::decoded;
use crate::json::{self, Value};
use crate::protocol;
use crate::route53::path_fields;

pub(crate) const SCOPE: &str = "scheduler";

/// A capitalised path segment is a field of the request.
const ROUTES: [(&str, &str, &str); 12] = [
    ("POST", "schedules/Name", "CreateSchedule"),
    ("PUT", "schedules/Name", "UpdateSchedule"),
    ("GET", "schedules/Name", "GetSchedule"),
    ("DELETE", "schedules/Name", "DeleteSchedule"),
    ("GET", "schedules", "ListSchedules"),
    ("POST", "schedule-groups/Name", "CreateScheduleGroup"),
    ("GET", "schedule-groups/Name", "GetScheduleGroup"),
    ("DELETE", "schedule-groups/Name", "DeleteScheduleGroup"),
    ("GET", "schedule-groups", "ListScheduleGroups"),
    ("GET", "tags/ResourceArn", "ListTagsForResource"),
    ("POST", "tags/ResourceArn", "TagResource"),
    ("DELETE", "tags/ResourceArn", "UntagResource"),
];

pub(crate) fn is_addressed(request: &Parts) -> bool {
    protocol::scope(request).as_deref() == Some(SCOPE)
}

/// Returns the operation and its input.
pub(crate) fn read(request: &Parts, body: &str) -> Result<(String, Value), String> {
    let segments = Vec::from_iter(request.uri.path().trim_matches('/').split('/'));
    let route = ROUTES
        .into_iter()
        .filter(|(method, ..)| *method == request.method)
        .find_map(|(_, path, operation)| Some((operation, path_fields(path, &segments)?)));
    let (operation, mut fields) = route.ok_or("its method and path name no operation")?;
    let mut tag_keys = Vec::new();
    for (name, value) in request
        .uri
        .query()
        .unwrap_or_default()
        .split('&')
        .filter_map(|pair| pair.split_once('='))
    {
        let value = Value::Text(decoded(value, true).ok_or("its query is not valid")?);
        match name {
            "TagKeys" => tag_keys.push(value),
            "ScheduleGroup" => fields.push(("GroupName".to_owned(), value)),
            _ => fields.push((name.to_owned(), value)),
        }
    }
    fields.extend((!tag_keys.is_empty()).then(|| ("TagKeys".to_owned(), Value::List(tag_keys))));
    if !body.trim().is_empty()
        && let Value::Members(more) = json::parse(body)?
    {
        fields.extend(more);
    }
    Ok((operation.to_owned(), Value::Members(fields)))
}
