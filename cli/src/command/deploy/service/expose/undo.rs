//! Only a load balancer can tell that a port is in use, so no dry run finds that. The command then deletes what it has created.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::acm::{DeleteCertificateRequest, acm_rpc};
use roadstead_client::proto::elb::{DeleteListenerRequest, DeleteLoadBalancerRequest, elb_rpc};

/// A resource that this run has created, with its ARN.
pub(super) enum Created {
    Certificate(String),
    LoadBalancer(String),
    Listener(String),
}

/// Deletes the newest resource first, and names any that remain.
pub(super) async fn delete(connection: &Connection, created: &[Created]) {
    for resource in created.iter().rev() {
        let (Created::Certificate(arn) | Created::LoadBalancer(arn) | Created::Listener(arn)) =
            resource;
        match resource.delete(connection).await {
            Ok(()) => eprintln!("deleted {arn}"),
            Err(error) => {
                eprintln!("warning: cannot delete {arn}, which this command created: {error}");
            }
        }
    }
}

impl Created {
    async fn delete(&self, connection: &Connection) -> Result<(), Error> {
        match self {
            Self::Certificate(arn) => {
                let certificate_arn = Some(arn.clone());
                let request = DeleteCertificateRequest { certificate_arn };
                connection
                    .call(acm_rpc::DeleteCertificate, &request)
                    .await?;
            }
            Self::LoadBalancer(arn) => {
                let load_balancer_arn = Some(arn.clone());
                let request = DeleteLoadBalancerRequest { load_balancer_arn };
                connection
                    .call(elb_rpc::DeleteLoadBalancer, &request)
                    .await?;
            }
            Self::Listener(arn) => {
                let listener_arn = Some(arn.clone());
                let request = DeleteListenerRequest { listener_arn };
                connection.call(elb_rpc::DeleteListener, &request).await?;
            }
        }
        Ok(())
    }
}
