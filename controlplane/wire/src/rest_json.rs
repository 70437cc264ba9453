//! The REST-JSON protocol: the method and path name the operation, and the body is JSON.

pub(crate) mod efs;
pub(crate) mod scheduler;

use http::request::Parts;

use crate::encoding::decoded;
use crate::json::{self, Value};
use crate::route53::path_fields;
use crate::signature;

/// A method, a path and an operation. A capitalised path segment is a field of the request.
pub(crate) type Route = (&'static str, &'static str, &'static str);

/// Returns the scope and routes of the request's service, if that uses this protocol.
pub(crate) fn service(request: &Parts) -> Option<(&'static str, &'static [Route])> {
    match signature::scope(request)?.as_str() {
        efs::SCOPE => Some((efs::SCOPE, efs::ROUTES)),
        scheduler::SCOPE => Some((scheduler::SCOPE, scheduler::ROUTES)),
        _ => None,
    }
}

/// Returns the operation and its input.
pub(crate) fn read(
    routes: &[Route],
    request: &Parts,
    body: &str,
) -> Result<(String, Value), String> {
    let segments = Vec::from_iter(
        request
            .uri
            .path()
            .trim_start_matches(efs::PREFIX)
            .trim_matches('/')
            .split('/'),
    );
    let route = routes
        .iter()
        .copied()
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
            "TagKeys" | "tagKeys" => tag_keys.push(value),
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
