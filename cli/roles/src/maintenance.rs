//! Background work common to all roles: certificate renewal, commands from the leader, and discovery of a restored
//! control plane.

mod address;
mod facts;
mod host_command;
mod orders;

use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::{Duration, SystemTime};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use parking_lot::Mutex;
use roadstead_base::error::Error;
use roadstead_client::proto::maintenance::Answer;
use roadstead_client::proto::maintenance::maintenance_client::MaintenanceClient;
use roadstead_client::{Backoff, ControlPlane, Credentials, announcement, renewal};
use tokio::sync::{Notify, mpsc};
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::Channel;
use tonic::{Code, Status};
use tracing::{debug, info, warn};

use self::address::AddressProblem;
use super::address::AddressWatch;
use super::program::Programs;

const FIRST_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(3);
const DEADLINE: Duration = Duration::from_secs(5);
/// The capacity of the queue of responses to the leader.
const QUEUE: usize = 4;

/// A role, with the configuration needed to execute commands.
#[derive(Debug)]
pub(super) enum Role {
    Server,
    Agent(Box<roadstead_agent::Config>),
    LoadBalancer,
}

impl Role {
    fn name(&self) -> &'static str {
        match self {
            Self::Server => "server",
            Self::Agent(_) => "agent",
            Self::LoadBalancer => "load-balancer",
        }
    }
}

/// The maintenance state of one role.
#[derive(Debug)]
pub(super) struct Maintenance {
    role: Role,
    id: String,
    data_dir: PathBuf,
    control_plane: ControlPlane,
    /// `None` in `ctl dev`, where roles share a process.
    programs: Option<Programs>,
    started_at: SystemTime,
    renew_now: Notify,
    /// Cancelled to end the role for a restart.
    restart: CancellationToken,
    is_restarting: AtomicBool,
    address_watch: OnceLock<AddressWatch>,
    address_problem: Mutex<Option<AddressProblem>>,
}

impl Maintenance {
    pub(super) fn new(
        role: Role,
        id: String,
        data_dir: PathBuf,
        control_plane: ControlPlane,
        programs: Option<Programs>,
    ) -> Arc<Self> {
        Arc::new(Self {
            role,
            id,
            data_dir,
            control_plane,
            programs,
            started_at: SystemTime::now(),
            renew_now: Notify::new(),
            restart: CancellationToken::new(),
            is_restarting: AtomicBool::new(false),
            address_watch: OnceLock::new(),
            address_problem: Mutex::new(None),
        })
    }

    /// Spawns the maintenance task. It runs until `stop` is cancelled, and cancels `stop` itself to restart the role.
    pub(super) fn begin(self: &Arc<Self>, stop: &CancellationToken) {
        let (this, stop) = (Arc::clone(self), stop.clone());
        roadstead_client::spawn(async move {
            tokio::select! {
                () = stop.cancelled() => {}
                () = this.restart.cancelled() => {
                    this.is_restarting.store(true, Ordering::Relaxed);
                    stop.cancel();
                }
                _ = Box::pin(async { tokio::join!(this.attend(), this.renew(), this.end_trial(), this.follow_address()) }) => {}
            }
        });
    }

    /// Restarts the role if it stopped for a restart. Call this after the role has released its resources.
    ///
    /// # Errors
    /// Fails if the binary cannot be executed.
    pub(super) fn end(&self) -> Result<(), Error> {
        match &self.programs {
            Some(programs) if self.is_restarting.load(Ordering::Relaxed) => programs.restart(),
            Some(_) | None => Ok(()),
        }
    }

    /// Requests a restart with the binary selected for the next start. A load balancer hands over instead.
    fn restart(&self) {
        match self.role {
            Role::Server | Role::Agent(_) => self.restart.cancel(),
            Role::LoadBalancer => {
                if let Err(error) = kill(Pid::this(), Signal::SIGUSR2) {
                    warn!(%error, "cannot hand over");
                }
            }
        }
    }

    async fn renew(&self) {
        // A server signs its own certificate.
        if !matches!(self.role, Role::Server) {
            renewal::keep(
                &self.control_plane,
                &Credentials::directory(&self.data_dir),
                &self.renew_now,
            )
            .await;
        }
    }

    async fn end_trial(&self) {
        let trial = || self.programs.as_ref().and_then(Programs::trial);
        if let Some(time) = trial() {
            sleep(time).await;
            if trial().is_some() {
                warn!("the upgrade was not confirmed in time; rolling back to the previous binary");
                self.restart();
            }
        }
    }

    /// Receives and executes commands from the leader until dropped.
    async fn attend(self: &Arc<Self>) {
        let mut pauses = Backoff::new(FIRST_PAUSE, MAX_PAUSE);
        loop {
            if let (Role::Server, Ok(Some(newest))) = (
                &self.role,
                Credentials::load(&Credentials::directory(&self.data_dir)),
            ) {
                self.control_plane.identify(newest);
            }
            let Ok(channel) = Box::pin(self.control_plane.connect()).await else {
                // Longer than a restored server's announcement interval.
                timeout(
                    pauses.pause() + Duration::from_secs(1),
                    Box::pin(self.find_server()),
                )
                .await
                .unwrap_or_default();
                continue;
            };
            if let Err(status) = self.take_orders(channel, &mut pauses).await {
                debug!(reason = status.message(), "no orders are taken now");
                if status.code() == Code::Unavailable && self.control_plane.learn(&status) {
                    pauses.reset();
                }
            }
            sleep(pauses.pause()).await;
        }
    }

    async fn take_orders(
        self: &Arc<Self>,
        channel: Channel,
        pauses: &mut Backoff,
    ) -> Result<(), Status> {
        let (answers, outgoing) = mpsc::channel(QUEUE);
        let hello = Answer {
            role: self.role.name().to_owned(),
            id: self.id.clone(),
            ..Answer::default()
        };
        answers.try_send(hello).expect("the queue is empty");
        let mut client = MaintenanceClient::new(channel);
        let opened = timeout(DEADLINE, client.attend(ReceiverStream::new(outgoing))).await;
        let mut orders = opened
            .map_err(|_| Status::unavailable("the server does not answer"))??
            .into_inner();
        pauses.reset();
        while let Some(order) = orders.message().await? {
            roadstead_client::spawn(Box::pin(Arc::clone(self).carry_out(order, answers.clone())));
        }
        Ok(())
    }

    /// Waits for a restored server to announce itself.
    async fn find_server(&self) {
        let port = match self.role {
            Role::Agent(_) => announcement::AGENT_PORT,
            Role::LoadBalancer => announcement::LOAD_BALANCER_PORT,
            Role::Server => return std::future::pending().await,
        };
        while let Some(credentials) = self.control_plane.credentials()
            && let Ok(server) = announcement::receive(port).await
        {
            if server.connect(Some(&credentials)).await.is_ok() {
                info!(%server, "a restored server has announced itself");
                self.renew_now.notify_one();
                return self.control_plane.prefer(server);
            }
        }
        std::future::pending::<()>().await;
    }
}
