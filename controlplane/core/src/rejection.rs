//! Errors for rejected commands.

use serde::{Deserialize, Serialize};
use strum::IntoStaticStr;

/// An AWS error code. Clients match on these.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, IntoStaticStr)]
pub enum Exception {
    ClientException,
    InvalidParameterException,
    ClusterNotFoundException,
    ClusterContainsServicesException,
    ClusterContainsContainerInstancesException,
    ClusterContainsTasksException,
    ServiceNotFoundException,
    ServiceNotActiveException,
    DaemonNotFoundException,
    DaemonNotActiveException,
    LoadBalancerNotFound,
    TargetGroupNotFound,
    ListenerNotFound,
    RuleNotFound,
    DuplicateLoadBalancerName,
    DuplicateTargetGroupName,
    DuplicateListener,
    PriorityInUse,
    TooManyRules,
    TooManyCertificates,
    CertificateNotFound,
    #[strum(serialize = "LimitExceededException")]
    LimitExceeded,
    OperationNotPermitted,
    ResourceInUse,
    ValidationError,
    /// Internal: a control loop decided on outdated state, and its next pass decides again.
    #[strum(serialize = "ServerException")]
    Stale,
    ConflictException,
    ResourceNotFoundException,
    ResourceExistsException,
    ParameterNotFound,
    ParameterAlreadyExists,
    NoSuchEntity,
    EntityAlreadyExists,
    DeleteConflict,
    MalformedPolicyDocument,
    ResourceAlreadyExistsException,
    InvalidRequestException,
    ServiceDeploymentNotFoundException,
    RepositoryNotFoundException,
    RepositoryNotEmptyException,
    ImageNotFoundException,
    ImageTagAlreadyExistsException,
    ImageReferencedByManifestList,
    ReferencedImagesNotFoundException,
    LayersNotFoundException,
    UploadNotFoundException,
    InvalidLayerException,
    InvalidLayerPartException,
}

impl Exception {
    /// Returns the error code as sent on the wire.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }
}

/// Distinguishes rejections that share a general exception, so that `ctl` can choose a hint without reading the message.
///
/// The names cross the network, so never rename one.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Cause {
    InvalidRevision,
    ScheduleNotFound,
    TargetGroupInUse,
    MissingMemory,
    NoActiveTaskDefinition,
    InactiveTaskDefinition,
    UnknownTaskDefinition,
    MissingRevision,
    ServiceExists,
    ServiceHasTasks,
    TaskNotFound,
    TargetGroupExists,
    /// A cause that a newer server has added.
    #[serde(other)]
    Other,
}

impl Cause {
    /// The gRPC metadata key that carries a cause's name.
    pub const METADATA: &str = "roadstead-cause";

    #[must_use]
    pub fn name(self) -> String {
        format!("{self:?}")
    }

    #[must_use]
    pub fn from_name(name: &str) -> Self {
        serde_json::from_value(name.into()).unwrap_or(Self::Other)
    }
}

/// Tells the server what a general exception means. Unlike a [`Cause`], it is not stored, so a new one is not a change of format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Detail {
    NotFound,
    InUse,
    InvalidTag,
    TooManyTags,
    Unsupported,
    /// A detail that a newer server has added.
    #[serde(other)]
    Other,
}

/// Why a command was rejected. The state is unchanged.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, thiserror::Error)]
#[error("{message}")]
pub struct Rejection {
    pub exception: Exception,
    pub message: String,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub cause: Option<Cause>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub detail: Option<Detail>,
}

impl Rejection {
    pub fn new(exception: Exception, message: impl Into<String>) -> Self {
        Self {
            exception,
            message: message.into(),
            cause: None,
            detail: None,
        }
    }

    #[must_use]
    pub fn because(self, cause: Cause) -> Self {
        Self {
            cause: Some(cause),
            ..self
        }
    }

    #[must_use]
    pub fn with_detail(self, detail: Detail) -> Self {
        Self {
            detail: Some(detail),
            ..self
        }
    }

    /// Marks the rejection of a value that AWS supports and Roadstead does not.
    #[must_use]
    pub fn unsupported(self) -> Self {
        self.with_detail(Detail::Unsupported)
    }

    /// Creates a `ClientException`, for an invalid request.
    pub fn client(message: impl Into<String>) -> Self {
        Self::new(Exception::ClientException, message)
    }

    /// Creates an `InvalidParameterException`, for a single invalid parameter.
    pub fn invalid(message: impl Into<String>) -> Self {
        Self::new(Exception::InvalidParameterException, message)
    }

    /// Creates an ELB `ValidationError`.
    pub fn validation(message: impl Into<String>) -> Self {
        Self::new(Exception::ValidationError, message)
    }

    pub(crate) fn limit_exceeded(message: impl Into<String>) -> Self {
        Self::new(Exception::LimitExceeded, message)
    }

    pub(crate) fn stale(message: impl Into<String>) -> Self {
        Self::new(Exception::Stale, message)
    }
}

/// Returns the value that `name` stands for, or an error that lists the valid names.
pub fn named<T, const KNOWN: usize>(
    field: &str,
    known: [(&str, T); KNOWN],
    name: &str,
) -> Result<T, Rejection> {
    let names = known.each_ref().map(|(name, _)| *name).join(", ");
    let mut known = known.into_iter();
    let found = known.find_map(|(known, value)| (known == name).then_some(value));
    found.ok_or_else(|| {
        Rejection::validation(format!("{field} must be one of {names}, not '{name}'"))
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::msgpack;

    #[test]
    fn rejections_of_older_and_newer_servers_are_readable() {
        let cause = |rejection: serde_json::Value| {
            msgpack::decode::<Rejection>(&msgpack::encode(&rejection).unwrap())
                .unwrap()
                .cause
        };
        let mut rejection = serde_json::json!({"exception": "ClientException", "message": ""});
        assert_eq!(cause(rejection.clone()), None);
        rejection["cause"] = Cause::TaskNotFound.name().into();
        assert_eq!(cause(rejection.clone()), Some(Cause::TaskNotFound));
        rejection["cause"] = "AddedLater".into();
        assert_eq!(cause(rejection), Some(Cause::Other));
    }
}
