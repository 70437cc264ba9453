//! Errors from the replicated log, and whether the failed operation may have taken effect.

use std::error::Error;
use std::path::Path;
use std::time::Duration;

use openraft::BasicNode;
use openraft::error::ForwardToLeader;
use roadstead_client::{Endpoint, with_causes};
use roadstead_core::format::MIN_RUNNING_VERSION;
use tonic::{Code, Status};

use super::MemberId;

/// An error from the replicated log.
#[derive(Debug, thiserror::Error)]
pub enum RaftError {
    #[error("cannot open the log in {directory}")]
    Log {
        directory: String,
        #[source]
        cause: Box<dyn Error + Send + Sync>,
    },
    #[error("raft cannot start")]
    Start(#[source] Box<dyn Error + Send + Sync>),
    /// Nothing was proposed.
    #[error("no leader is elected at the moment")]
    NoLeader,
    /// A read that no majority confirmed.
    #[error("the control plane did not answer within {} s: it may have lost its quorum", .0.as_secs())]
    NoQuorum(Duration),
    /// The write may or may not take effect.
    #[error(
        "the control plane did not confirm the write within {} s: it may have lost its quorum, and the write may \
         still take place; check before you repeat it", .0.as_secs()
    )]
    Undecided(Duration),
    /// The membership is unchanged.
    #[error("the membership cannot be changed now")]
    Membership(#[source] Box<dyn Error + Send + Sync>),
    #[error("server {id} was not admitted at {endpoint}, or another server is there; join again")]
    NotAdmitted { id: u64, endpoint: String },
    #[error(
        "the server at {endpoint} runs a version older than {min}, which cannot run beside this version; upgrade it to {min} first",
        min = MIN_RUNNING_VERSION
    )]
    UnsupportedServer { endpoint: String },
    #[error("raft has stopped on this server")]
    Stopped(#[source] Box<dyn Error + Send + Sync>),
    /// The leader may or may not have processed the request.
    #[error("the leader did not answer; check whether a write took effect before you repeat it")]
    Leader(#[source] Box<dyn Error + Send + Sync>),
}

impl RaftError {
    /// Clients retry UNAVAILABLE automatically, so it is only used when the request certainly had no effect.
    fn code(&self) -> Code {
        match self {
            Self::Log { .. } | Self::Start(_) | Self::NoLeader | Self::NoQuorum(_) => {
                Code::Unavailable
            }
            Self::Membership(_) | Self::NotAdmitted { .. } | Self::UnsupportedServer { .. } => {
                Code::FailedPrecondition
            }
            Self::Undecided(_) => Code::DeadlineExceeded,
            Self::Stopped(_) | Self::Leader(_) => Code::Unknown,
        }
    }
}

impl From<RaftError> for Status {
    fn from(error: RaftError) -> Self {
        Self::new(error.code(), with_causes(&error))
    }
}

/// openraft's redirect to the current leader.
#[derive(Debug)]
pub(crate) struct Leader(pub(super) ForwardToLeader<MemberId, BasicNode>);

impl Leader {
    /// Returns the leader's endpoint, if known.
    pub(crate) fn endpoint(&self) -> Option<Endpoint> {
        self.0.leader_node.as_ref()?.addr.parse().ok()
    }
}

/// Converts a failed call to the leader. It is retryable only if it certainly had no effect.
pub(super) fn leader_refusal(status: &Status) -> RaftError {
    if roadstead_client::is_safe_to_retry(status) {
        RaftError::NoLeader
    } else {
        RaftError::Leader(status.message().into())
    }
}

pub(super) fn leader_error(error: impl Error + Send + Sync + 'static) -> RaftError {
    RaftError::Leader(error.into())
}

pub(super) fn log_error(directory: &Path, cause: impl Error + Send + Sync + 'static) -> RaftError {
    RaftError::Log {
        directory: directory.display().to_string(),
        cause: cause.into(),
    }
}
