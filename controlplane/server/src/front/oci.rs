//! The OCI distribution specification 1.1, served on the AWS API port.
//!
//! `route` parses the path. The caller is authenticated, and authorized for the equivalent ECR operation. `blobs`,
//! `manifests` or `lists` then handles the request, and `error` formats failures.

mod blobs;
mod error;
mod lists;
mod manifests;
mod route;

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use http::header::{
    CONTENT_SECURITY_POLICY, CONTENT_TYPE, HOST, HeaderName, X_CONTENT_TYPE_OPTIONS,
};
use http::request::Parts;
use http::{HeaderValue, Method, Request, Response, StatusCode};
use http_body_util::combinators::UnsyncBoxBody;
use http_body_util::{BodyExt as _, Full};
use hyper::body::Incoming;
use roadstead_core::ClusterState;
use roadstead_core::state::principal::Principal;
use roadstead_wire::Fault;
use roadstead_wire::protocol::{Protocol, Service};
use tokio::time::timeout;
use tracing::{debug, info};

use crate::access::permission::Origin;
use crate::api::Api;
use crate::api::aws::ecr::token;
use crate::api::table::prelude::{Global, Operator, on, write};
use crate::api::table::{Check, Spec, fields};
use crate::error::ApiError;
use crate::front::credentials;
use crate::front::http::READ_TIMEOUT;
use crate::registry::Registry;
use route::{Resource, Route};

const JSON: &str = "application/json";
const DIGEST: HeaderName = HeaderName::from_static("docker-content-digest");

pub(super) type Body = UnsyncBoxBody<Bytes, io::Error>;
type Answer = Result<Response<Body>, ApiError>;

pub(super) fn is_wanted<T>(request: &Request<T>) -> bool {
    request.uri().path() == "/v2" || request.uri().path().starts_with("/v2/")
}

pub(super) fn whole(bytes: impl Into<Bytes>) -> Body {
    Full::new(bytes.into())
        .map_err(io::Error::other)
        .boxed_unsync()
}

pub(super) async fn respond(api: &Api, from: Origin, request: Request<Incoming>) -> Response<Body> {
    let (head, mut body) = request.into_parts();
    let mut user = None;
    let answered = async {
        let Route {
            repository,
            resource,
        } = Route::from_path(head.uri.path())?;
        let (caller, state) = identify(api, &head).await?;
        user = Some(caller.arn(&state));
        let oci_request = OciRequest {
            registry: &api.services.registry,
            head: &head,
            repository,
            caller,
            state,
            from,
        };
        Box::pin(oci_request.carry_out(resource, &mut body)).await
    };
    let (mut response, reason) = match answered.await.map_err(Fault::from) {
        Ok(response) => (response, None),
        Err(fault) => (error::response(&head, &fault), Some(fault.message)),
    };
    log(
        api,
        &head,
        from,
        user.as_deref(),
        response.status(),
        reason.as_deref(),
    );
    if user.is_some() {
        // Drain the body, or a client that is still sending would see a broken pipe instead of the error.
        let rest = async { while let Some(Ok(_)) = body.frame().await {} };
        timeout(READ_TIMEOUT, rest).await.unwrap_or_default();
    }
    // Blobs are untrusted content, which browsers must not execute.
    let version = HeaderName::from_static("docker-distribution-api-version");
    for (name, value) in [
        (version, "registry/2.0"),
        (X_CONTENT_TYPE_OPTIONS, "nosniff"),
        (CONTENT_SECURITY_POLICY, "sandbox"),
    ] {
        response
            .headers_mut()
            .insert(name, HeaderValue::from_static(value));
    }
    response
}

/// Logs image changes, denied requests and server errors.
fn log(
    api: &Api,
    head: &Parts,
    from: Origin,
    user: Option<&str>,
    status: StatusCode,
    reason: Option<&str>,
) {
    let from = from.address;
    let method = &head.method;
    let path = format!("{:.400}", head.uri.path());
    // Every client first tries without credentials, which does not count as a denial.
    let is_refused = status == StatusCode::FORBIDDEN
        || (status == StatusCode::UNAUTHORIZED && credentials::basic(head).is_some());
    let is_change = user.is_some() && !method.is_safe() && !path.contains("/blobs/uploads/");
    if let Some(user) = user.filter(|_| is_refused || is_change) {
        let action = if method.is_safe() {
            "ecr:BatchGetImage"
        } else if method == Method::DELETE {
            "ecr:BatchDeleteImage"
        } else {
            "ecr:PutImage"
        };
        let outcome = if status.is_success() {
            crate::access::audit::DONE
        } else {
            status.canonical_reason().unwrap_or_default()
        };
        api.services
            .audit
            .begin(
                user.to_owned(),
                Some(from),
                crate::access::audit::Call::new(action, vec![path.clone()]),
            )
            .end(outcome);
    }
    if is_refused || is_change || status.is_server_error() {
        info!(user, %from, %method, path, %status, reason, "registry request");
    } else {
        debug!(user, %from, %method, path, %status, reason, "registry request");
    }
}

/// Authenticates the caller by ECR password, access key or the token in a download URL.
async fn identify(api: &Api, head: &Parts) -> Result<(Principal, Arc<ClusterState>), ApiError> {
    let unknown = || {
        let text = "log in with `ctl registry login`, or with `aws ecr get-login-password | docker login`; a password is valid for 12 hours";
        ApiError::from(Fault::new("UNAUTHORIZED", text).with_status(StatusCode::UNAUTHORIZED))
    };
    let download = parameter(head, "token").filter(|_| head.method.is_safe());
    let scope = if download.is_some() {
        head.uri.path()
    } else {
        token::EVERYTHING
    };
    let (user, password) = download
        .map(|token| (token::USER.to_owned(), token))
        .or_else(|| credentials::basic(head))
        .ok_or_else(unknown)?;
    let state = api.read().await?;
    let caller = match user.as_str() {
        token::USER => token::open(api, &state, &password, scope).await,
        key => credentials::of_access_key(api, &state, key, &password).await?,
    };
    Ok((caller.ok_or_else(unknown)?, state))
}

/// An authenticated registry request.
struct OciRequest<'a> {
    registry: &'a Arc<Registry>,
    head: &'a Parts,
    /// Empty for a request about the registry as a whole.
    repository: &'a str,
    caller: Principal,
    /// The state, read after the request arrived.
    state: Arc<ClusterState>,
    from: Origin,
}

impl OciRequest<'_> {
    async fn carry_out(&self, resource: Resource<'_>, body: &mut Incoming) -> Answer {
        let may = |operation| self.check(operation, self.repository).map(|()| self);
        match (resource, self.head.method.clone()) {
            (Resource::Base, Method::GET | Method::HEAD) => answer(
                StatusCode::OK,
                [(CONTENT_TYPE, JSON.to_owned())],
                whole("{}"),
            ),
            (Resource::Catalog, Method::GET) => may("DescribeRepositories")?.catalog(),
            (Resource::Tags, Method::GET) => may("ListImages")?.tags(),
            (Resource::Referrers(digest), Method::GET) => {
                may("BatchGetImage")?.referrers(&digest).await
            }
            (Resource::Manifest(reference), Method::GET | Method::HEAD) => {
                may("BatchGetImage")?.get_manifest(reference).await
            }
            (Resource::Manifest(reference), Method::PUT) => {
                may("PutImage")?.put_manifest(reference, body).await
            }
            (Resource::Manifest(reference), Method::DELETE) => {
                may("BatchDeleteImage")?.delete_manifest(reference).await
            }
            (Resource::Blob(digest), Method::GET) => {
                may("GetDownloadUrlForLayer")?.get_blob(&digest).await
            }
            (Resource::Blob(digest), Method::HEAD) => {
                may("BatchCheckLayerAvailability")?
                    .check_blob(&digest)
                    .await
            }
            (Resource::Blob(digest), Method::DELETE) => {
                may("BatchDeleteImage")?.delete_blob(digest).await
            }
            (Resource::Uploads, Method::POST) => {
                may("InitiateLayerUpload")?.begin_upload(body).await
            }
            (Resource::Upload(id), Method::GET) => may("UploadLayerPart")?.upload_status(id).await,
            (Resource::Upload(id), Method::PATCH) => {
                may("UploadLayerPart")?.continue_upload(id, body).await
            }
            (Resource::Upload(id), Method::PUT) => {
                may("CompleteLayerUpload")?.finish_upload(id, body).await
            }
            (Resource::Upload(id), Method::DELETE) => {
                may("InitiateLayerUpload")?.cancel_upload(id).await
            }
            (_, method) => Err(Fault::new(
                "UNSUPPORTED",
                format!("this path does not support {method}"),
            )
            .with_status(StatusCode::METHOD_NOT_ALLOWED)
            .into()),
        }
    }

    /// Checks that the caller's policies allow an ECR operation.
    fn check(&self, operation: &str, repository: &str) -> Result<(), Fault> {
        let input = fields([("repositoryName", repository.to_owned())]);
        self.authorize(&Check::like(&format!("ecr:{operation}"), input))
    }

    /// Checks whether the caller may fill a pull-through cache from its upstream registry.
    fn check_import(&self) -> Result<(), Fault> {
        const IMPORT: Spec = write(Global(Operator)).on(&[on::repository]);
        let input = fields([("repositoryName", self.repository.to_owned())]);
        self.authorize(&Check::permission(
            Service::Ecr,
            "BatchImportUpstreamImage",
            IMPORT,
            input,
        ))
    }

    fn authorize(&self, check: &Check) -> Result<(), Fault> {
        let allowed = check.authorize(&self.state, &self.caller, self.from);
        allowed.map_err(|denial| denial.into_fault(Protocol::Json))
    }

    fn header(&self, name: HeaderName) -> Option<&str> {
        self.head.headers.get(name)?.to_str().ok()
    }

    async fn note_address(&self) -> Result<(), ApiError> {
        self.registry
            .note_address(&self.caller, self.header(HOST).unwrap_or_default())
            .await
    }
}

fn parameter(head: &Parts, name: &str) -> Option<String> {
    let mut parameters = form_urlencoded::parse(head.uri.query()?.as_bytes());
    parameters
        .find(|(key, _)| key == name)
        .map(|(_, value)| value.into_owned())
}

fn answer(
    status: StatusCode,
    headers: impl IntoIterator<Item = (HeaderName, String)>,
    body: Body,
) -> Answer {
    let response = headers.into_iter().fold(
        Response::builder().status(status),
        |response, (name, value)| response.header(name, value),
    );
    Ok(response
        .body(body)
        .map_err(|error| Fault::new("UNSUPPORTED", error.to_string()))?)
}
