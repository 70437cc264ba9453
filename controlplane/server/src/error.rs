//! The only place where an `ApiError` is converted to a gRPC status or an AWS fault.

use http::StatusCode;
use roadstead_core::{Cause, Detail, Exception, Rejection};
use roadstead_wire::{ErrorKind, Fault};
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

use crate::pki::PkiError;
use crate::raft::RaftError;
use crate::sealing::SealingError;

/// The gRPC metadata key that carries the AWS exception name.
pub(crate) const EXCEPTION_METADATA: &str = "roadstead-error";

/// The gRPC metadata key that carries the name of an [`ErrorKind`].
const KIND_METADATA: &str = "roadstead-error-kind";

/// The code of a call that lacks a permission.
pub(crate) const DENIED: &str = "AccessDeniedException";

/// The codes of errors about tags. The AWS front end replaces them with each service's own.
pub(crate) const INVALID_TAG: &str = "InvalidTagException";
pub(crate) const TOO_MANY_TAGS: &str = "TooManyTagsException";

/// The error of an operation. Each protocol encodes it differently.
#[derive(Debug)]
pub(crate) enum ApiError {
    /// The request breaks a rule, so retrying does not help.
    Rejected(Rejection),
    Raft(RaftError),
    Sealing(SealingError),
    Pki(PkiError),
    /// An error of a service that is available only over AWS protocols.
    Fault(Box<Fault>),
}

impl ApiError {
    pub(crate) fn kind(&self) -> ErrorKind {
        match self {
            Self::Rejected(rejection) => rejection_kind(rejection),
            Self::Sealing(error) if error.is_final() => ErrorKind::Invalid,
            Self::Raft(_) | Self::Sealing(_) => ErrorKind::Transient,
            Self::Pki(_) => ErrorKind::Invalid,
            Self::Fault(fault) => fault.kind,
        }
    }

    /// Returns the user-facing message.
    pub(crate) fn into_message(self) -> String {
        Fault::from(self).message
    }
}

/// Returns the error for an invalid request, with one of AWS's codes. Prefer a constructor below if one fits: stacks and
/// removals decide by the kind.
pub(crate) fn fault(code: &str, message: impl Into<String>) -> ApiError {
    Fault::new(code, message).into()
}

pub(crate) fn not_found(code: &str, message: impl Into<String>) -> ApiError {
    Fault::new(code, message)
        .with_kind(ErrorKind::NotFound)
        .into()
}

pub(crate) fn already_exists(code: &str, message: impl Into<String>) -> ApiError {
    Fault::new(code, message)
        .with_kind(ErrorKind::AlreadyExists)
        .into()
}

pub(crate) fn in_use(code: &str, message: impl Into<String>) -> ApiError {
    Fault::new(code, message).with_kind(ErrorKind::InUse).into()
}

pub(crate) fn limit_exceeded(code: &str, message: impl Into<String>) -> ApiError {
    Fault::new(code, message)
        .with_kind(ErrorKind::LimitExceeded)
        .into()
}

pub(crate) fn denied(message: impl Into<String>) -> ApiError {
    Fault::new(DENIED, message)
        .with_kind(ErrorKind::Denied)
        .into()
}

impl From<Fault> for ApiError {
    fn from(fault: Fault) -> Self {
        Self::Fault(Box::new(fault))
    }
}

/// Converts an error from another server or an agent.
impl From<Status> for ApiError {
    fn from(status: Status) -> Self {
        let exception = exception(&status);
        if let Some(cause) = cause(&status)
            && let Ok(exception) = serde_json::from_value(exception.into())
        {
            return Rejection::new(exception, status.message())
                .because(cause)
                .into();
        }
        match exception {
            Some(name) => Fault::new(name, status.message())
                .with_kind(status_kind(&status))
                .into(),
            None => Fault::new("ServiceUnavailable", status.message())
                .with_status(StatusCode::SERVICE_UNAVAILABLE)
                .into(),
        }
    }
}

impl From<Rejection> for ApiError {
    fn from(rejection: Rejection) -> Self {
        Self::Rejected(rejection)
    }
}

impl From<RaftError> for ApiError {
    fn from(error: RaftError) -> Self {
        Self::Raft(error)
    }
}

impl From<SealingError> for ApiError {
    fn from(error: SealingError) -> Self {
        if matches!(error, SealingError::KmsKey { .. }) {
            return Rejection::new(Exception::InvalidRequestException, error.to_string()).into();
        }
        Self::Sealing(error)
    }
}

impl From<PkiError> for ApiError {
    fn from(error: PkiError) -> Self {
        Self::Pki(error)
    }
}

impl From<ApiError> for Status {
    fn from(refusal: ApiError) -> Self {
        match refusal {
            ApiError::Rejected(rejection) => rejected(&rejection),
            ApiError::Raft(error) => error.into(),
            ApiError::Sealing(error) => error.into(),
            ApiError::Pki(error) => Self::internal(error.to_string()),
            ApiError::Fault(fault) if fault.status == StatusCode::SERVICE_UNAVAILABLE => {
                Self::unavailable(fault.message)
            }
            ApiError::Fault(fault) => {
                let mut status = if fault.code == DENIED {
                    Self::permission_denied(fault.message)
                } else {
                    Self::failed_precondition(fault.message)
                };
                if let Ok(code) = fault.code.parse() {
                    status.metadata_mut().insert(EXCEPTION_METADATA, code);
                }
                with_kind(status, fault.kind)
            }
        }
    }
}

impl From<ApiError> for Fault {
    fn from(refusal: ApiError) -> Self {
        let kind = refusal.kind();
        match refusal {
            ApiError::Rejected(rejection) if kind != ErrorKind::Transient => {
                let code = match rejection.detail {
                    Some(Detail::InvalidTag) => INVALID_TAG,
                    Some(Detail::TooManyTags) => TOO_MANY_TAGS,
                    _ => rejection.exception.name(),
                };
                Self::new(code, rejection.message).with_kind(kind)
            }
            ApiError::Sealing(error) if error.is_final() => {
                Self::new("InvalidStateException", error.to_string())
            }
            ApiError::Pki(error) => Self::new("InvalidStateException", error.to_string()),
            ApiError::Fault(fault) => *fault,
            // Only transient failures are server errors, because clients retry those for minutes.
            other => {
                let status = Status::from(other);
                Self::new("ServiceUnavailable", status.message())
                    .with_status(StatusCode::SERVICE_UNAVAILABLE)
            }
        }
    }
}

/// Converts a rejection to a gRPC status.
pub(crate) fn rejected(rejection: &Rejection) -> Status {
    let (_, code) = classify(rejection.exception);
    let mut status = Status::new(code, rejection.message.clone());
    let name = MetadataValue::from_static(rejection.exception.name());
    status.metadata_mut().insert(EXCEPTION_METADATA, name);
    if let Some(Ok(cause)) = rejection.cause.map(|cause| cause.name().parse()) {
        status.metadata_mut().insert(Cause::METADATA, cause);
    }
    with_kind(status, rejection_kind(rejection))
}

fn with_kind(mut status: Status, kind: ErrorKind) -> Status {
    if let Ok(name) = format!("{kind:?}").parse() {
        status.metadata_mut().insert(KIND_METADATA, name);
    }
    status
}

fn status_kind(status: &Status) -> ErrorKind {
    let name = status.metadata().get(KIND_METADATA);
    match name.and_then(|name| name.to_str().ok()) {
        Some("NotFound") => ErrorKind::NotFound,
        Some("AlreadyExists") => ErrorKind::AlreadyExists,
        Some("InUse") => ErrorKind::InUse,
        Some("Denied") => ErrorKind::Denied,
        Some("LimitExceeded") => ErrorKind::LimitExceeded,
        Some("Transient") => ErrorKind::Transient,
        _ if status.code() == Code::PermissionDenied => ErrorKind::Denied,
        _ => ErrorKind::Invalid,
    }
}

pub(crate) fn cause(status: &Status) -> Option<Cause> {
    let name = status.metadata().get(Cause::METADATA)?;
    name.to_str().ok().map(Cause::from_name)
}

/// A detail or a cause is more specific than an exception, which may be as general as `ClientException`.
fn rejection_kind(rejection: &Rejection) -> ErrorKind {
    match (rejection.detail, rejection.cause) {
        (Some(Detail::NotFound), _)
        | (
            _,
            Some(
                Cause::NoActiveTaskDefinition | Cause::UnknownTaskDefinition | Cause::TaskNotFound,
            ),
        ) => ErrorKind::NotFound,
        (_, Some(Cause::ServiceExists)) => ErrorKind::AlreadyExists,
        (Some(Detail::InUse), _) | (_, Some(Cause::ServiceHasTasks)) => ErrorKind::InUse,
        (Some(Detail::TooManyTags), _) => ErrorKind::LimitExceeded,
        (Some(Detail::Unsupported), _) => ErrorKind::Unsupported,
        _ => classify(rejection.exception).0,
    }
}

/// Returns an exception's kind and gRPC code. Released clients depend on the codes, which do not all follow from the kinds.
fn classify(exception: Exception) -> (ErrorKind, Code) {
    match exception {
        Exception::ClientException
        | Exception::InvalidParameterException
        | Exception::ValidationError
        | Exception::InvalidLayerException
        | Exception::InvalidLayerPartException
        | Exception::MalformedPolicyDocument => (ErrorKind::Invalid, Code::InvalidArgument),
        Exception::ClusterNotFoundException
        | Exception::ServiceNotFoundException
        | Exception::DaemonNotFoundException
        | Exception::ServiceDeploymentNotFoundException
        | Exception::LoadBalancerNotFound
        | Exception::TargetGroupNotFound
        | Exception::ListenerNotFound
        | Exception::RuleNotFound
        | Exception::CertificateNotFound
        | Exception::ResourceNotFoundException
        | Exception::ParameterNotFound
        | Exception::RepositoryNotFoundException
        | Exception::ImageNotFoundException
        | Exception::ReferencedImagesNotFoundException
        | Exception::LayersNotFoundException
        | Exception::UploadNotFoundException
        | Exception::NoSuchEntity => (ErrorKind::NotFound, Code::NotFound),
        Exception::ServiceNotActiveException | Exception::DaemonNotActiveException => {
            (ErrorKind::NotFound, Code::FailedPrecondition)
        }
        Exception::DuplicateLoadBalancerName
        | Exception::DuplicateTargetGroupName
        | Exception::DuplicateListener
        | Exception::PriorityInUse
        | Exception::ResourceExistsException
        | Exception::ParameterAlreadyExists
        | Exception::ImageTagAlreadyExistsException
        | Exception::EntityAlreadyExists
        | Exception::ResourceAlreadyExistsException => {
            (ErrorKind::AlreadyExists, Code::AlreadyExists)
        }
        Exception::ConflictException => (ErrorKind::Invalid, Code::AlreadyExists),
        Exception::ClusterContainsServicesException
        | Exception::ClusterContainsContainerInstancesException
        | Exception::ClusterContainsTasksException
        | Exception::ResourceInUse
        | Exception::ImageReferencedByManifestList
        | Exception::DeleteConflict => (ErrorKind::InUse, Code::FailedPrecondition),
        // Waiting does not empty a repository, so it does not count as in use.
        Exception::OperationNotPermitted
        | Exception::InvalidRequestException
        | Exception::RepositoryNotEmptyException => (ErrorKind::Invalid, Code::FailedPrecondition),
        Exception::TooManyRules | Exception::TooManyCertificates | Exception::LimitExceeded => {
            (ErrorKind::LimitExceeded, Code::ResourceExhausted)
        }
        Exception::Stale => (ErrorKind::Transient, Code::Aborted),
    }
}

/// Returns the name of the AWS exception that a status carries.
pub(crate) fn exception(status: &Status) -> Option<&str> {
    status.metadata().get(EXCEPTION_METADATA)?.to_str().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cause_survives_forwarding_from_the_leader() {
        let rejection = Rejection::client("any text").because(Cause::TaskNotFound);
        let forwarded = Status::from(ApiError::from(rejected(&rejection)));
        assert_eq!(
            forwarded.metadata().get(Cause::METADATA).unwrap(),
            "TaskNotFound"
        );
    }

    #[test]
    fn conversions_keep_the_kind() {
        let missing = Rejection::client("").because(Cause::UnknownTaskDefinition);
        let errors: [(ApiError, ErrorKind); 10] = [
            (fault("Code", ""), ErrorKind::Invalid),
            (not_found("Code", ""), ErrorKind::NotFound),
            (already_exists("Code", ""), ErrorKind::AlreadyExists),
            (in_use("Code", ""), ErrorKind::InUse),
            (limit_exceeded("Code", ""), ErrorKind::LimitExceeded),
            (denied(""), ErrorKind::Denied),
            (missing.into(), ErrorKind::NotFound),
            (
                Rejection::new(Exception::ResourceInUse, "").into(),
                ErrorKind::InUse,
            ),
            (
                Rejection::new(Exception::Stale, "").into(),
                ErrorKind::Transient,
            ),
            (Status::unavailable("").into(), ErrorKind::Transient),
        ];
        for (error, kind) in errors {
            assert_eq!(error.kind(), kind);
            let forwarded = ApiError::from(Status::from(error));
            assert_eq!(forwarded.kind(), kind);
            assert_eq!(Fault::from(forwarded).kind, kind);
        }
    }
}
