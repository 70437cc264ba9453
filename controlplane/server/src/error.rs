//! The only place where a `Refusal` is converted to a gRPC status or an AWS fault.

use http::StatusCode;
use roadstead_core::{Cause, Exception, Rejection};
use roadstead_wire::Fault;
use tonic::metadata::MetadataValue;
use tonic::{Code, Status};

use crate::pki::PkiError;
use crate::raft::RaftError;
use crate::sealing::SealingError;

/// The gRPC metadata key that carries the AWS exception name.
pub(crate) const EXCEPTION_METADATA: &str = "roadstead-error";

/// The code of a call that lacks a permission.
pub(crate) const DENIED: &str = "AccessDeniedException";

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
    /// Returns the user-facing message.
    pub(crate) fn into_message(self) -> String {
        Fault::from(self).message
    }
}

/// Returns a client error with one of AWS's codes.
pub(crate) fn fault(code: &str, message: impl Into<String>) -> ApiError {
    Fault::new(code, message).into()
}

impl From<Fault> for ApiError {
    fn from(fault: Fault) -> Self {
        Self::Fault(Box::new(fault))
    }
}

/// Converts an error from another server or an agent.
impl From<Status> for ApiError {
    fn from(status: Status) -> Self {
        let exception = status.metadata().get(EXCEPTION_METADATA);
        let exception = exception.and_then(|name| name.to_str().ok());
        if let Some(cause) = cause(&status)
            && let Ok(exception) = serde_json::from_value(exception.into())
        {
            return Rejection::new(exception, status.message())
                .because(cause)
                .into();
        }
        match exception {
            Some(name) => Fault::new(name, status.message()).into(),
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
                status
            }
        }
    }
}

impl From<ApiError> for Fault {
    fn from(refusal: ApiError) -> Self {
        match refusal {
            ApiError::Rejected(rejection) if rejection.exception != Exception::Stale => {
                Self::new(rejection.exception.name(), rejection.message)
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
    let mut status = Status::new(code(rejection.exception), rejection.message.clone());
    let name = MetadataValue::from_static(rejection.exception.name());
    status.metadata_mut().insert(EXCEPTION_METADATA, name);
    if let Some(Ok(cause)) = rejection.cause.map(|cause| cause.name().parse()) {
        status.metadata_mut().insert(Cause::METADATA, cause);
    }
    status
}

pub(crate) fn cause(status: &Status) -> Option<Cause> {
    let name = status.metadata().get(Cause::METADATA)?;
    name.to_str().ok().map(Cause::from_name)
}

fn code(exception: Exception) -> Code {
    match exception {
        Exception::ClientException
        | Exception::InvalidParameterException
        | Exception::ValidationError
        | Exception::InvalidLayerException
        | Exception::InvalidLayerPartException
        | Exception::MalformedPolicyDocument => Code::InvalidArgument,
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
        | Exception::NoSuchEntity => Code::NotFound,
        Exception::DuplicateLoadBalancerName
        | Exception::DuplicateTargetGroupName
        | Exception::DuplicateListener
        | Exception::PriorityInUse
        | Exception::ConflictException
        | Exception::ResourceExistsException
        | Exception::ParameterAlreadyExists
        | Exception::ImageTagAlreadyExistsException
        | Exception::EntityAlreadyExists
        | Exception::ResourceAlreadyExistsException => Code::AlreadyExists,
        Exception::ClusterContainsServicesException
        | Exception::ClusterContainsContainerInstancesException
        | Exception::ClusterContainsTasksException
        | Exception::ServiceNotActiveException
        | Exception::DaemonNotActiveException
        | Exception::OperationNotPermitted
        | Exception::ResourceInUse
        | Exception::InvalidRequestException
        | Exception::RepositoryNotEmptyException
        | Exception::ImageReferencedByManifestList
        | Exception::DeleteConflict => Code::FailedPrecondition,
        Exception::TooManyRules | Exception::TooManyCertificates | Exception::LimitExceeded => {
            Code::ResourceExhausted
        }
        Exception::Stale => Code::Aborted,
    }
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
}
