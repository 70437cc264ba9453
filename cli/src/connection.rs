//! One command's way to the control plane: connect, call with a deadline, follow the leader.
//!
//! A call is tried again only after UNAVAILABLE from a server, which says that nothing was done. A
//! connection that breaks in mid-call is reported: the request may have been carried out.

mod attempts;
#[cfg(test)]
pub(crate) mod fake;
mod scaling;

use std::time::Duration;

use roadstead_client::ControlPlane;
use roadstead_client::proto::acm::acm_client::AcmClient;
use roadstead_client::proto::console::actions_client::ActionsClient;
use roadstead_client::proto::console::console_client::ConsoleClient;
use roadstead_client::proto::console::environment_files_client::EnvironmentFilesClient;
use roadstead_client::proto::console::logs_client::LogsClient;
use roadstead_client::proto::console::membership_client::MembershipClient;
use roadstead_client::proto::console::metrics_client::MetricsClient;
use roadstead_client::proto::console::projects_client::ProjectsClient;
use roadstead_client::proto::ecs::ecs_client::EcsClient;
use roadstead_client::proto::ecs::service_deployments_client::ServiceDeploymentsClient;
use roadstead_client::proto::elb::elb_client::ElbClient;
use roadstead_client::proto::iam::iam_client::IamClient;
use roadstead_client::proto::secretsmanager::secrets_manager_client::SecretsManagerClient;
use roadstead_client::proto::ssm::ssm_client::SsmClient;
use serde::Serialize;
use tonic::transport::Channel;
use tonic::{Code, Response, Status};

use crate::context::Context;
use crate::error::Error;
use crate::output::{self, Format};
use attempts::Attempts;

/// A page of a hundred task definitions of 64 KiB, or a report of tens of thousands of targets.
pub(crate) const MOST_BYTES: usize = 64 * 1024 * 1024;

/// Long enough for an election, short enough for a person who waits.
pub(crate) const PATIENCE: Duration = Duration::from_secs(15);

/// What a client command needs: whom to ask, about which cluster, and how to answer.
#[derive(Debug)]
pub(crate) struct Connection {
    pub(crate) control_plane: ControlPlane,
    pub(crate) cluster: Option<String>,
    pub(crate) format: Format,
    /// The host of the first server that it knows, if that is another one.
    pub(crate) host: Option<String>,
}

impl Connection {
    pub(crate) fn in_cluster(&self, cluster: String) -> Self {
        Self {
            control_plane: self.control_plane.clone(),
            cluster: Some(cluster),
            format: self.format,
            host: self.host.clone(),
        }
    }

    /// Returns a way to the control plane of `context`; nothing is connected yet.
    pub(crate) fn new(context: Context, format: Format) -> Self {
        let first = context.endpoints.first();
        Self {
            host: first.and_then(|endpoint| endpoint.host().map(str::to_owned)),
            control_plane: ControlPlane::with_credentials(context.endpoints, context.credentials),
            cluster: context.cluster,
            format,
        }
    }

    /// Returns the same way for another cluster.
    pub(crate) fn to_cluster(&self, cluster: Option<String>) -> Self {
        Self {
            control_plane: self.control_plane.clone(),
            cluster,
            format: self.format,
            host: self.host.clone(),
        }
    }

    /// Calls one operation of ECS.
    pub(crate) async fn ecs<T>(
        &self,
        operation: impl AsyncFn(EcsClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| {
            let ecs = EcsClient::new(channel);
            operation(ecs.max_decoding_message_size(MOST_BYTES)).await
        })
        .await
    }

    /// Calls one operation of ECS on the deployments of services.
    pub(crate) async fn deployments<T>(
        &self,
        operation: impl AsyncFn(ServiceDeploymentsClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| operation(ServiceDeploymentsClient::new(channel)).await)
            .await
    }

    /// Calls one operation of Certificate Manager.
    pub(crate) async fn acm<T>(
        &self,
        operation: impl AsyncFn(AcmClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| {
            let acm = AcmClient::new(channel);
            operation(acm.max_decoding_message_size(MOST_BYTES)).await
        })
        .await
    }

    /// Calls one operation of Elastic Load Balancing.
    pub(crate) async fn elb<T>(
        &self,
        operation: impl AsyncFn(ElbClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| {
            let elb = ElbClient::new(channel);
            operation(elb.max_decoding_message_size(MOST_BYTES)).await
        })
        .await
    }

    /// Calls one operation of the console.
    pub(crate) async fn console<T>(
        &self,
        operation: impl AsyncFn(ConsoleClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| {
            let console = ConsoleClient::new(channel);
            operation(console.max_decoding_message_size(MOST_BYTES)).await
        })
        .await
    }

    /// Calls one operation on who may join and is a member.
    pub(crate) async fn membership<T>(
        &self,
        operation: impl AsyncFn(MembershipClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| operation(MembershipClient::new(channel)).await)
            .await
    }

    pub(crate) async fn projects<T>(
        &self,
        operation: impl AsyncFn(ProjectsClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| operation(ProjectsClient::new(channel)).await)
            .await
    }

    /// Calls one operation on metrics and cost.
    pub(crate) async fn metrics<T>(
        &self,
        operation: impl AsyncFn(MetricsClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| {
            let metrics = MetricsClient::new(channel);
            operation(metrics.max_decoding_message_size(MOST_BYTES)).await
        })
        .await
    }

    /// Calls one operation on stored and forwarded logs.
    pub(crate) async fn logs<T>(
        &self,
        operation: impl AsyncFn(LogsClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| {
            operation(LogsClient::new(channel).max_decoding_message_size(MOST_BYTES)).await
        })
        .await
    }

    /// Calls one operation on the action log.
    pub(crate) async fn actions<T>(
        &self,
        operation: impl AsyncFn(ActionsClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| operation(ActionsClient::new(channel)).await)
            .await
    }

    /// Calls one operation of Secrets Manager.
    pub(crate) async fn secrets_manager<T>(
        &self,
        operation: impl AsyncFn(SecretsManagerClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| operation(SecretsManagerClient::new(channel)).await)
            .await
    }

    /// Calls one operation of Systems Manager on parameters.
    pub(crate) async fn ssm<T>(
        &self,
        operation: impl AsyncFn(SsmClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| operation(SsmClient::new(channel)).await)
            .await
    }

    /// Calls one operation of Identity and Access Management.
    pub(crate) async fn iam<T>(
        &self,
        operation: impl AsyncFn(IamClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| operation(IamClient::new(channel)).await)
            .await
    }

    /// Calls one operation on environment files.
    pub(crate) async fn environment_files<T>(
        &self,
        operation: impl AsyncFn(EnvironmentFilesClient) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        self.call(async |channel| operation(EnvironmentFilesClient::new(channel)).await)
            .await
    }

    /// Calls one operation of any service.
    pub(crate) async fn call<T>(
        &self,
        operation: impl AsyncFn(Channel) -> Result<Response<T>, Status>,
    ) -> Result<T, Error> {
        let mut attempts = Attempts::new(self);
        loop {
            let channel = attempts.connect().await?;
            let mut response = None;
            let call = Box::pin(async {
                response = Some(operation(channel).await?.into_inner());
                Ok(())
            });
            attempts.run(call).await?;
            if let Some(response) = response {
                return Ok(response);
            }
        }
    }

    /// The cluster is often one that nobody typed: it comes from the context.
    fn with_cluster(&self, error: Error) -> Error {
        let unknown = matches!(&error, Error::Refused { exception, .. } if exception == "ClusterNotFoundException");
        if unknown {
            return error.about(self.cluster.as_deref().unwrap_or("default"));
        }
        error
    }

    /// Writes the answer in the form that was asked for.
    pub(crate) fn show<T: Serialize>(
        &self,
        message: &T,
        table: impl FnOnce(&T) -> String,
    ) -> Result<(), Error> {
        match self.format {
            Format::Json => output::write_json(message),
            Format::Table => output::write_line(&table(message)),
        }
    }

    /// Like [`Self::show`], for a value that scripts read, such as a secret. Control characters are not escaped.
    ///
    /// # Errors
    /// Fails when standard output is closed.
    pub(crate) fn show_exact<T: Serialize>(
        &self,
        message: &T,
        value: impl FnOnce(&T) -> String,
    ) -> Result<(), Error> {
        match self.format {
            Format::Json => output::write_json(message),
            Format::Table => output::write_exact(&value(message)),
        }
    }
}

/// Whether asking again would get the same answer.
pub(crate) fn is_final(status: &Status) -> bool {
    match status.code() {
        Code::InvalidArgument
        | Code::NotFound
        | Code::AlreadyExists
        | Code::PermissionDenied
        | Code::FailedPrecondition
        | Code::OutOfRange
        | Code::Unimplemented
        | Code::Unauthenticated => true,
        Code::Ok
        | Code::Cancelled
        | Code::Unknown
        | Code::DeadlineExceeded
        | Code::ResourceExhausted
        | Code::Aborted
        | Code::Internal
        | Code::Unavailable
        | Code::DataLoss => false,
    }
}

/// Follows `nextToken` to the end and returns the items of every page.
pub(crate) async fn every_page<T>(
    page: impl AsyncFn(Option<String>) -> Result<(Vec<T>, Option<String>), Error>,
) -> Result<Vec<T>, Error> {
    let mut items = Vec::new();
    let mut token = None;
    loop {
        let (more, next) = page(token).await?;
        items.extend(more);
        match next {
            None => return Ok(items),
            next => token = next,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn pages_are_followed_to_the_end() {
        let items = every_page(async |token| match token.as_deref() {
            None => Ok((vec![1, 2], Some("more".to_owned()))),
            Some(_) => Ok((vec![3], None)),
        })
        .await
        .unwrap();
        assert_eq!(items, [1, 2, 3]);
    }
}
