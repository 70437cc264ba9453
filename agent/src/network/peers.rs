//! The port on which agents exchange image layers and volume data, over mutual TLS. It opens when it is first needed.

mod tls;

use std::net::IpAddr;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures_util::StreamExt as _;
use parking_lot::Mutex;
use roadstead_client::{ControlPlane, accept, with_causes};
pub(crate) use tls::connect;
use tokio_util::sync::CancellationToken;
use tonic::service::Routes;
use tonic::transport::Server;
use tonic::{Request, Status};
use tracing::warn;

/// The Amazon ECS agent's port, which is never assigned to tasks.
pub(crate) const PORT: u16 = 51678;
const KEEPALIVE: Duration = Duration::from_secs(30);

#[derive(Debug)]
pub(crate) struct Listener {
    address: IpAddr,
    control_plane: ControlPlane,
    routes: OnceLock<Routes>,
    is_open: Mutex<bool>,
    stop: CancellationToken,
}

impl Listener {
    pub(crate) fn new(
        address: IpAddr,
        control_plane: ControlPlane,
        stop: CancellationToken,
    ) -> Self {
        Self {
            address,
            control_plane,
            routes: OnceLock::new(),
            is_open: Mutex::new(false),
            stop,
        }
    }

    pub(crate) fn set_routes(&self, routes: Routes) {
        self.routes.get_or_init(|| routes);
    }

    /// Opens the port if it is closed, and returns whether it is open.
    pub(crate) fn open(&self) -> bool {
        let mut is_open = self.is_open.lock();
        *is_open = *is_open || self.listen().inspect_err(|error| warn!(error = with_causes(&**error), address = %self.address, port = PORT, "cannot listen for other agents")).is_ok();
        *is_open
    }

    fn listen(&self) -> Result<(), tls::Failure> {
        let routes = self.routes.get().ok_or("the agent is starting")?.clone();
        let (control_plane, first) = (
            self.control_plane.clone(),
            self.control_plane
                .credentials()
                .ok_or("this agent has no certificate")?,
        );
        let listener = std::net::TcpListener::bind((self.address, PORT))?;
        listener.set_nonblocking(true)?;
        let incoming = accept::connections(listener.try_into()?, move || {
            control_plane
                .credentials()
                .unwrap_or_else(|| Arc::clone(&first))
        })?;
        let server = Server::builder()
            .http2_keepalive_interval(Some(KEEPALIVE))
            .add_routes(routes);
        roadstead_client::spawn(self.stop.clone().run_until_cancelled_owned(async move {
            if let Err(error) = server
                .serve_with_incoming(incoming.map(std::io::Result::Ok))
                .await
            {
                warn!(
                    error = with_causes(&error),
                    "stopped listening for other agents"
                );
            }
        }));
        Ok(())
    }
}

/// An interceptor, so that nothing reads the body of a stranger's request.
pub(crate) fn require_agent(request: Request<()>) -> Result<Request<()>, Status> {
    let is_agent = request.peer_certs().is_some_and(|chain| {
        chain
            .first()
            .is_some_and(|own| tls::check_is_agent(own).is_ok())
    });
    if is_agent {
        Ok(request)
    } else {
        Err(Status::permission_denied(
            "this needs a certificate as agent",
        ))
    }
}
