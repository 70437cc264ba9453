//! Rejects a request for a REST service that stays with AWS, such as S3 or Lambda, in a form that its clients can read.
//!
//! This needs no authentication, because it reveals nothing. It could not have any either: S3 signs requests in its own way.

use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{Response, StatusCode};
use serde_json::json;

use crate::protocol::{self, Protocol};
use crate::unsupported::message;
use crate::{signature, xml};

const CODE: &str = "UnsupportedOperation";

/// Returns `None` for a service that Roadstead implements, and for one that shares a protocol with those.
#[must_use]
pub fn rejection(request: &Parts) -> Option<Response<Vec<u8>>> {
    let service = signature::scope(request).filter(|service| !protocol::is_served(service))?;
    if protocol::of(request) != Protocol::Query || (request.uri.path() == "/" && service != "s3") {
        return None;
    }
    let message = message(&format!("{service:.64}"));
    let error = json!({"Code": CODE, "Message": message});
    let mut body = String::new();
    match service.as_str() {
        "s3" => xml::element("Error", &error, xml::Lists::Members, &mut body),
        "cloudfront" => xml::element(
            "ErrorResponse",
            &json!({"Error": error}),
            xml::Lists::Members,
            &mut body,
        ),
        _ => body = json!({"__type": CODE, "message": message}).to_string(),
    }
    let content_type = if body.starts_with('<') {
        "application/xml"
    } else {
        "application/json"
    };
    let response = Response::builder()
        .status(StatusCode::BAD_REQUEST)
        .header(CONTENT_TYPE, content_type)
        .header("x-amzn-errortype", CODE);
    Some(
        response
            .body(body.into_bytes())
            .expect("the headers are constants"),
    )
}
