//! `ctl listener`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::elb::{
    AddListenerCertificatesRequest, CreateListenerRequest, DeleteListenerRequest,
    DescribeListenerCertificatesRequest, DescribeListenersResponse, ModifyListenerRequest,
    RemoveListenerCertificatesRequest, elb_rpc,
};

use super::{action, limits, load_balancer, protocol};
use crate::command::lookup::name;
use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a listener on a load balancer port.
    ///
    /// Every `ctl load-balancer run` process listens on the port. The listener uses HTTP unless you pass --certificate, --tcp or --udp.
    ///
    /// Give it a default action for requests that match no rule: --target-group, --redirect or --fixed-response.
    #[command(after_help = "\
Examples:
  ctl listener create --load-balancer shop --port 80 --target-group web
  ctl listener create --load-balancer shop --port 443 --certificate shop.example --target-group web")]
    Create {
        /// Name or ARN of the load balancer.
        #[arg(long)]
        load_balancer: String,
        /// Port to listen on.
        #[arg(long)]
        port: i32,
        /// Share the port with other load balancers.
        ///
        /// A request's host name selects the load balancer. Other requests go to the oldest listener on the port.
        #[arg(long)]
        share_port: bool,
        #[command(flatten)]
        protocol: protocol::Args,
        #[command(flatten)]
        limits: limits::Args,
        /// Default action for requests that match no rule.
        #[command(flatten)]
        action: action::Args,
    },
    /// Change a listener's protocol, limits or default action.
    ///
    /// Settings that you omit keep their current values.
    #[command(after_help = "\
Examples:
  ctl listener update shop:80 --target-group web=9 --target-group next=1
  ctl listener update shop:443 --rate-limit 50 --burst 100")]
    Update {
        /// Listener, as LOAD_BALANCER:PORT or an ARN.
        listener: String,
        #[command(flatten)]
        protocol: protocol::Args,
        #[command(flatten)]
        limits: limits::Args,
        #[command(flatten)]
        action: action::Args,
    },
    /// Add a certificate to an HTTPS listener.
    ///
    /// The listener selects a certificate by the server name that the client requests (SNI).
    #[command(after_help = "Examples:\n  ctl listener add-certificate shop:443 blog.example")]
    AddCertificate {
        /// Listener, as LOAD_BALANCER:PORT or an ARN.
        listener: String,
        /// Domain name or ARN of the certificate.
        certificate: String,
    },
    /// Remove a certificate from a listener.
    ///
    /// You cannot remove the default certificate. Replace it with `ctl listener update --certificate`.
    RemoveCertificate {
        /// Listener, as LOAD_BALANCER:PORT or an ARN.
        listener: String,
        /// Domain name or ARN of the certificate.
        certificate: String,
    },
    /// List a listener's certificates.
    Certificates {
        /// Listener, as LOAD_BALANCER:PORT or an ARN.
        listener: String,
    },
    /// List listeners.
    #[command(after_help = "\
Examples:
  ctl listener list
  ctl listener list shop")]
    #[command(visible_alias = "describe")]
    List {
        /// Name or ARN of a load balancer [default: all load balancers].
        #[arg(value_name = "LOAD_BALANCER")]
        load_balancer: Option<String>,
    },
    /// Delete a listener and its rules.
    #[command(after_help = "Examples:\n  ctl listener delete shop:80")]
    Delete {
        /// Listener, as LOAD_BALANCER:PORT or an ARN.
        listener: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create {
            load_balancer,
            port,
            share_port,
            protocol,
            limits,
            action,
        } => {
            let load_balancer_arn = name::load_balancer(connection, &load_balancer).await?;
            let request = CreateListenerRequest {
                load_balancer_arn: Some(load_balancer_arn),
                protocol: Some(protocol.name().unwrap_or("HTTP").to_owned()),
                port: Some(port),
                share_port: share_port.then_some(true),
                default_actions: vec![action.build_one(connection).await?],
                certificates: protocol.certificates(connection).await?,
                mutual_authentication: protocol.mutual_authentication()?,
                attributes: limits.attributes(),
                ..CreateListenerRequest::default()
            };
            let response = connection.call(elb_rpc::CreateListener, &request).await?;
            connection.show(&response, |response| {
                views::elb::listeners(&response.listeners)
            })
        }
        Command::Update {
            listener,
            protocol,
            limits,
            action,
        } => {
            let request = ModifyListenerRequest {
                listener_arn: Some(name::listener(connection, &listener).await?),
                default_actions: action.build(connection).await?.into_iter().collect(),
                protocol: protocol.name().map(str::to_owned),
                certificates: protocol.certificates(connection).await?,
                mutual_authentication: protocol.mutual_authentication()?,
                attributes: limits.attributes(),
                ..ModifyListenerRequest::default()
            };
            let nothing = request.default_actions.is_empty() && request.attributes.is_empty();
            if nothing && protocol.is_empty() {
                return Err(Error::InvalidInput(
                    "nothing to update: specify an action, --certificate, --plain, --tcp, --client-authority, --rate-limit, --burst, \
                     --allow, --deny or --proxy-protocol"
                        .to_owned(),
                ));
            }
            let response = connection.call(elb_rpc::ModifyListener, &request).await?;
            connection.show(&response, |response| {
                views::elb::listeners(&response.listeners)
            })
        }
        Command::AddCertificate {
            listener,
            certificate,
        } => {
            let request = AddListenerCertificatesRequest {
                listener_arn: Some(name::listener(connection, &listener).await?),
                certificates: vec![protocol::certificate(connection, &certificate).await?],
            };
            let response = connection
                .call(elb_rpc::AddListenerCertificates, &request)
                .await?;
            connection.show(&response, |response| {
                views::elb::certificates(&response.certificates)
            })
        }
        Command::RemoveCertificate {
            listener,
            certificate,
        } => {
            let request = RemoveListenerCertificatesRequest {
                listener_arn: Some(name::listener(connection, &listener).await?),
                certificates: vec![protocol::certificate(connection, &certificate).await?],
            };
            let response = connection
                .call(elb_rpc::RemoveListenerCertificates, &request)
                .await?;
            connection.show(&response, |_| {
                format!("removed certificate {certificate} from listener {listener}")
            })
        }
        Command::Certificates { listener } => {
            let request = DescribeListenerCertificatesRequest {
                listener_arn: Some(name::listener(connection, &listener).await?),
                ..DescribeListenerCertificatesRequest::default()
            };
            let response = connection
                .call(elb_rpc::DescribeListenerCertificates, &request)
                .await?;
            connection.show(&response, |response| {
                views::elb::certificates(&response.certificates)
            })
        }
        Command::List { load_balancer } => {
            let named = load_balancer.into_iter().collect();
            let owners = load_balancer::list(connection, named).await?.load_balancers;
            let mut all = DescribeListenersResponse::default();
            for arn in owners
                .into_iter()
                .filter_map(|owner| owner.load_balancer_arn)
            {
                all.listeners
                    .extend(name::listeners(connection, arn).await?.listeners);
            }
            connection.show(&all, |all| views::elb::listeners(&all.listeners))
        }
        Command::Delete { listener } => {
            let listener_arn = name::listener(connection, &listener).await?;
            let request = DeleteListenerRequest {
                listener_arn: Some(listener_arn),
            };
            let response = connection.call(elb_rpc::DeleteListener, &request).await?;
            connection.show(&response, |_| format!("listener {listener} is deleted"))
        }
    }
}
