//! The public API: one handler for each operation, the same for every encoding.
//!
//! Each service of AWS has a file with its operations, and a folder with a file for each resource. What is no service of AWS stands beside them.
//! A handler reads the request, checks what only it can know, and either reads a linearizable
//! snapshot or writes one command. `convert` is the only place where wire and core types meet.

mod acm;
mod actions;
pub(crate) mod application_autoscaling;
mod authority;
mod backup;
pub(crate) mod cloud_map;
pub(crate) mod cloudwatch;
mod console;
pub(crate) mod convert;
mod daemon;
mod dns;
pub(crate) mod document;
mod drill;
mod ec2;
pub(crate) mod ecr;
mod ecs;
mod elb;
mod environment_file;
mod iam;
mod join;
pub(crate) mod leader;
mod logs;
mod membership;
mod metric_data;
mod metrics;
mod network;
mod operation;
mod operator;
mod page;
mod placement;
mod principal;
mod registry;
mod scaling;
mod schedule;
mod secretsmanager;
mod ssm;
pub(crate) mod status;
mod sts;

use std::borrow::Cow;
use std::sync::Arc;

use http::StatusCode;
use parking_lot::Mutex;
use roadstead_core::id::AccessKeyId;
use roadstead_core::state::access_key::AccessKey;
use roadstead_core::{ClusterState, Command, Exception, Rejection};
use roadstead_wire::json::Value;
use roadstead_wire::request::Problem;
use roadstead_wire::{Fault, request};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::Config;
use crate::audit::Audit;
use crate::container_logs::ContainerLogs;
use crate::issuer::Issuers;
use crate::leader::Reigns;
use crate::metrics::Metrics;
use crate::raft::Node;
use crate::registry::Registry;
use crate::sealing::{self, Sealing, SealingError};
pub(crate) use acm::certificate::tag::CertificateTags;
pub(crate) use acm::{Acm, Acme};
pub(crate) use actions::Actions;
pub(crate) use application_autoscaling::ApplicationAutoScaling;
pub(crate) use authority::Authority;
pub(crate) use backup::Backups;
pub(crate) use cloud_map::CloudMap;
pub(crate) use cloudwatch::CloudWatch;
pub(crate) use console::Console;
pub(crate) use console::session::{ConsoleSession, ConsoleSessions};
pub(crate) use daemon::Daemons;
pub(crate) use daemon::definition::{DaemonDefinitions, content as daemon_definition};
pub(crate) use daemon::deployment::DaemonDeployments;
pub(crate) use dns::Dns;
pub(crate) use drill::Drills;
pub(crate) use ec2::Ec2;
pub(crate) use ec2::security_group::in_force as security_groups;
pub(crate) use ecr::Ecr;
pub(crate) use ecs::Ecs;
pub(crate) use ecs::account_setting::AccountSettings;
pub(crate) use ecs::attribute::Attributes;
pub(crate) use ecs::capacity_provider::CapacityProviders;
pub(crate) use ecs::execute_command::{Allowed, Execute, allowed};
pub(crate) use ecs::service_deployment::{ServiceDeployments, pause as pause_deployment};
pub(crate) use ecs::tag::Tags;
pub(crate) use ecs::task_definition::deletion::Deletion;
pub(crate) use ecs::task_definition::preview as preview_definition;
pub(crate) use ecs::task_placement::chosen::Chosen;
pub(crate) use ecs::task_placement::scheduled::place as place_scheduled;
pub(crate) use ecs::task_protection::TaskProtection;
pub(crate) use elb::Elb;
pub(crate) use elb::load_balancer::Balancers;
pub(crate) use environment_file::EnvironmentFiles;
pub(crate) use iam::Iam;
pub(crate) use iam::identity_provider::IdentityProviders;
pub(crate) use iam::managed_policy::ManagedPolicies;
pub(crate) use iam::role::Roles;
pub(crate) use iam::user::credential::Credentials;
pub(crate) use iam::user::{Users, arn as user_arn, unique_id as unique_user_id};
pub(crate) use join::Join;
pub(crate) use logs::Logs;
pub(crate) use membership::Membership;
pub(crate) use metric_data::MetricData;
pub(crate) use metrics::{MetricsConsole, query as query_metrics};
pub(crate) use network::Network;
pub(crate) use operation::{Called, Operations};
use operation::{calls, operations};
pub(crate) use operator::Operators;
pub(crate) use placement::{Placement, foresee};
pub(crate) use principal::{Principal, Session, of_role as policies_of_role};
pub(crate) use registry::ImageRegistry;
pub(crate) use scaling::Scaling;
pub(crate) use schedule::Schedules;
pub(crate) use secretsmanager::SecretsManager;
pub(crate) use secretsmanager::secret::several::SeveralSecrets;
pub(crate) use secretsmanager::settings::SecretSettings;
pub(crate) use ssm::Ssm;
pub(crate) use ssm::parameter::tag::ParameterTags;
use status::Refusal;
pub(crate) use sts::{
    Opened, Sts, is_named as names_itself, make as make_credentials, open as open_session,
};

/// How often a change is decided when others are faster: as many as change one thing at once, each of whom wins once.
pub(crate) const MOST_DECISIONS: usize = 100;

/// What every handler works with.
#[derive(Debug, Clone)]
pub(crate) struct Api {
    pub(crate) node: Arc<Node>,
    pub(crate) config: Arc<Config>,
    pub(crate) sealing: Arc<Sealing>,
    pub(crate) reigns: Reigns,
    pub(crate) audit: Arc<Audit>,
    pub(crate) logs: Arc<ContainerLogs>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) registry: Arc<Registry>,
    issuers: Arc<Issuers>,
    /// Who asks.
    caller: Arc<Principal>,
    /// Where who asks finds this server, for a WebSocket.
    address: Arc<str>,
    /// A state that was read for this request already. It is good for one read, and only before the request changes anything.
    seen: Arc<Mutex<Option<Arc<ClusterState>>>>,
}

/// Who has no access key: the operator, by the socket or a certificate.
const OPERATOR: &str = "operator";

impl Api {
    pub(crate) fn new(
        node: &Arc<Node>,
        config: &Arc<Config>,
        sealing: &Arc<Sealing>,
        reigns: &Reigns,
        (logs, metrics, registry): (&Arc<ContainerLogs>, &Arc<Metrics>, &Arc<Registry>),
    ) -> Self {
        Self {
            config: Arc::clone(config),
            audit: Arc::new(Audit::new(node, config)),
            reigns: reigns.clone(),
            logs: Arc::clone(logs),
            metrics: Arc::clone(metrics),
            registry: Arc::clone(registry),
            node: Arc::clone(node),
            sealing: Arc::clone(sealing),
            issuers: Arc::default(),
            caller: Arc::new(Principal::Operator(OPERATOR.to_owned())),
            address: "".into(),
            seen: Arc::default(),
        }
    }

    /// Returns the same for one request of this caller, who has found this server at an address. `seen` was read after the request came.
    pub(crate) fn of_caller(
        &self,
        caller: Principal,
        address: String,
        seen: Arc<ClusterState>,
    ) -> Self {
        Self {
            caller: Arc::new(caller),
            address: address.into(),
            seen: Arc::new(Mutex::new(Some(seen))),
            ..self.clone()
        }
    }

    /// Returns the same for a call by gRPC, of which `gate` has named the user unless it is an operator's.
    fn asked_by(&self, user: Option<&Principal>) -> Cow<'_, Self> {
        match user {
            Some(user) => Cow::Owned(Self {
                caller: Arc::new(user.clone()),
                ..self.clone()
            }),
            None => Cow::Borrowed(self),
        }
    }

    /// Opens what was sealed for the thing with this name, with the key that has this fingerprint.
    pub(crate) async fn unseal(
        &self,
        name: &str,
        sealed: &[u8],
        with: &str,
    ) -> Result<Vec<u8>, SealingError> {
        self.sealing.open_with(name, sealed, with).await
    }

    /// Returns the newest state that this server has; it may be behind.
    pub(crate) fn newest(&self) -> Arc<ClusterState> {
        self.node.newest()
    }

    /// Opens the secret of an access key.
    pub(crate) async fn open_access_key(
        &self,
        id: &AccessKeyId,
        key: &AccessKey,
    ) -> Result<String, Refusal> {
        let name = sealing::access_key(id);
        let secret = self.sealing.open(&name, &key.secret).await?;
        Ok(String::from_utf8_lossy(&secret).into_owned())
    }

    /// Returns a state that holds every acknowledged write.
    pub(crate) async fn read(&self) -> Result<Arc<ClusterState>, Refusal> {
        if let Some(seen) = self.take_seen() {
            return Ok(seen);
        }
        Ok(self.node.read().await?)
    }

    /// Whether who asks speaks one of AWS's protocols: its tools take things apart in an order of their own, and do not try again when
    /// something is still needed.
    fn speaks_as_aws(&self) -> bool {
        !self.address.is_empty()
    }

    fn take_seen(&self) -> Option<Arc<ClusterState>> {
        let mut seen = self.seen.lock();
        seen.take()
    }

    /// Writes a command, if no rule refuses it.
    pub(crate) async fn command(&self, command: Command) -> Result<(), Refusal> {
        self.write(command).await.map(drop)
    }

    /// Writes a command and returns a state that holds it.
    async fn write(&self, command: Command) -> Result<Arc<ClusterState>, Refusal> {
        self.take_seen();
        self.node.write(command).await??;
        Ok(self.node.newest())
    }

    /// Writes several commands as one, and returns a state that holds them.
    async fn write_all(&self, commands: Vec<Command>) -> Result<Arc<ClusterState>, Refusal> {
        self.take_seen();
        for outcome in self.node.propose(commands).await? {
            outcome?;
        }
        Ok(self.node.newest())
    }

    /// Writes several commands at once, each of which may be refused, and returns a state that holds the others.
    async fn write_each(
        &self,
        commands: Vec<Command>,
    ) -> Result<(Vec<Result<(), Rejection>>, Arc<ClusterState>), Refusal> {
        self.take_seen();
        let outcomes = self.node.propose(commands).await?;
        Ok((outcomes, self.node.newest()))
    }

    /// Writes several commands as one: all of them or, when one would be refused, none.
    async fn write_whole(&self, commands: Vec<Command>) -> Result<Arc<ClusterState>, Refusal> {
        let mut state = ClusterState::clone(&*self.read().await?);
        for command in &commands {
            state.apply(command.clone())?;
        }
        self.write_all(commands).await
    }

    /// Writes what is decided on the newest state, and decides again when somebody else was faster.
    async fn change(
        &self,
        decide: impl Fn(&ClusterState) -> Result<Command, Rejection>,
    ) -> Result<Arc<ClusterState>, Refusal> {
        for _ in 0..MOST_DECISIONS {
            let command = decide(&*self.read().await?)?;
            match self.node.write(command).await? {
                Err(rejection) if rejection.exception == Exception::Stale => {}
                Err(rejection) => return Err(rejection.into()),
                Ok(_) => return Ok(self.node.newest()),
            }
        }
        let message = "it is changed again and again meanwhile; try again";
        Err(Rejection::new(Exception::Stale, message).into())
    }
}

/// Reads a request of AWS's own protocols.
fn read<T: DeserializeOwned>(input: &Value) -> Result<T, Rejection> {
    request::read(input).map_err(|problems| {
        // An SDK sends only members that AWS has.
        let told = |problem: &Problem| {
            let text = problem.to_string();
            text.replace(request::UNKNOWN, "not supported yet")
        };
        let problems: Vec<String> = problems.iter().map(told).collect();
        Rejection::invalid(problems.join("; "))
    })
}

/// Returns the answer as AWS's own protocols have it.
fn written<T: Serialize>(answer: Result<T, Refusal>) -> Called {
    let unfit = |error: serde_json::Error| {
        Fault::new("InternalFailure", error.to_string())
            .with_status(StatusCode::INTERNAL_SERVER_ERROR)
    };
    serde_json::to_string(&answer?).map_err(unfit)
}

/// In AWS it is no mistake to delete what is gone, and scripts rely on that; `ctl` says so.
fn unless_gone<T>(api: &Api, deleted: Result<T, Refusal>, gone: Exception) -> Result<(), Refusal> {
    match deleted {
        Err(Refusal::Rejected(rejection)) if rejection.exception == gone && api.speaks_as_aws() => {
            Ok(())
        }
        other => other.map(drop),
    }
}

/// The failure of a describe for something that does not exist.
fn missing(arn: String) -> roadstead_proto::ecs::Failure {
    roadstead_proto::ecs::Failure {
        arn: Some(arn),
        reason: Some("MISSING".to_owned()),
        detail: None,
    }
}

/// Returns a text that a request must have.
fn given<'a>(text: Option<&'a str>, field: &str) -> Result<&'a str, Rejection> {
    text.filter(|text| !text.is_empty())
        .ok_or_else(|| Rejection::invalid(format!("{field} is required.")))
}

/// Refuses a list in a request that is longer than ECS takes.
fn within(length: usize, most: usize, field: &str) -> Result<(), Rejection> {
    if length <= most {
        return Ok(());
    }
    Err(Rejection::invalid(format!(
        "{field} may have at most {most} entries."
    )))
}
