//! Translates the registry's ECR errors to OCI distribution errors.

use http::request::Parts;
use http::{Method, Response, StatusCode};
use roadstead_wire::Fault;
use serde_json::json;

use super::{Body, whole};
use crate::front::response::json_response;

pub(super) fn response(head: &Parts, fault: &Fault) -> Response<Body> {
    let (status, code) = match (fault.code.as_str(), head.method == Method::PUT) {
        ("RepositoryNotFoundException", _) => (StatusCode::NOT_FOUND, "NAME_UNKNOWN"),
        ("ImageNotFoundException", _) => (StatusCode::NOT_FOUND, "MANIFEST_UNKNOWN"),
        ("LayersNotFoundException" | "ReferencedImagesNotFoundException", true) => {
            (StatusCode::BAD_REQUEST, "MANIFEST_BLOB_UNKNOWN")
        }
        ("LayersNotFoundException", false) => (StatusCode::NOT_FOUND, "BLOB_UNKNOWN"),
        ("UploadNotFoundException", _) => (StatusCode::NOT_FOUND, "BLOB_UPLOAD_UNKNOWN"),
        ("InvalidLayerPartException", _) => {
            (StatusCode::RANGE_NOT_SATISFIABLE, "BLOB_UPLOAD_INVALID")
        }
        ("InvalidLayerException", _) => (StatusCode::BAD_REQUEST, "DIGEST_INVALID"),
        ("InvalidParameterException", true) => (StatusCode::BAD_REQUEST, "MANIFEST_INVALID"),
        _ if fault.status.is_server_error() => (fault.status, "UNAVAILABLE"),
        (own, _) if !own.contains(char::is_lowercase) => (fault.status, own),
        _ => (StatusCode::FORBIDDEN, "DENIED"),
    };
    let errors = json!({"errors": [{"code": code, "message": fault.message}]});
    json_response(status, &errors).map(whole)
}
