//! Rejects a request for a REST service that stays with AWS, such as S3 or Lambda, in a form that its clients can read.
//!
//! This needs no authentication, because the client usually has credentials for AWS.

use http::header::CONTENT_TYPE;
use http::request::Parts;
use http::{Response, StatusCode};
use serde_json::json;

use crate::protocol::{self, Protocol};
use crate::unsupported::message;
use crate::{s3, signature, xml};

const CODE: &str = "UnsupportedOperation";

/// Returns `None` for a service that Roadstead implements, and for one that shares a protocol with those.
///
/// `is_staging` decides whether a call of S3 is about a staged template.
#[must_use]
pub fn rejection(
    request: &Parts,
    is_staging: &dyn Fn(&s3::Target) -> bool,
) -> Option<Response<Vec<u8>>> {
    let service = signature::scope(request)?;
    let is_foreign = match protocol::of(request) {
        Protocol::S3 => !s3::target(request).is_some_and(|target| is_staging(&target)),
        Protocol::Query => !protocol::is_served(&service) && request.uri.path() != "/",
        Protocol::Json | Protocol::Ec2 | Protocol::Cbor | Protocol::RestXml => false,
    };
    if !is_foreign {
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
