//! The public API: one handler for each operation, whichever front end calls it.
//!
//! `table` lists every operation with its permissions. The handlers are in `aws` and `roadstead`. A handler validates its request, and
//! then either reads a linearizable snapshot or writes commands.

pub(crate) mod aws;
mod context;
mod local_client;
mod page;
pub(crate) mod roadstead;
pub(crate) mod table;
#[cfg(test)]
mod tests;
mod webhook_url;

use std::ops::Deref;
use std::sync::Arc;

use roadstead_core::id::AccessKeyId;
use roadstead_core::state::access_key::AccessKey;
use roadstead_core::state::author::{Author, InfrastructureRole};
use roadstead_core::state::document::stack::Stack;
use roadstead_core::{ClusterState, Exception, Rejection};
use tokio_util::sync::CancellationToken;

use crate::access::audit::Audit;
use crate::access::aws_roles::AwsRoles;
use crate::access::permission::Origin;
use crate::backup::resume::Resumption;
use crate::container_logs::ContainerLogs;
use crate::error::{ApiError, denied};
use crate::hosts::Hosts;
use crate::issuer::Issuers;
use crate::leader::LeaderTerms;
use crate::metrics::Metrics;
use crate::notify::{Notifier, Outbox};
use crate::raft::Node;
use crate::registry::Registry;
use crate::sealing::{self, Sealing};
use crate::session::{LogRelay, StreamRelay};
use crate::store::Store;
use crate::{Config, backup};
use context::RequestGuard;
pub(crate) use context::{Dialect, RequestContext};
use table::operations;

/// The long-lived parts of a server that handlers use.
#[derive(Debug)]
pub(crate) struct Services {
    pub(crate) config: Arc<Config>,
    pub(crate) sealing: Arc<Sealing>,
    pub(crate) leader_terms: LeaderTerms,
    pub(crate) audit: Arc<Audit>,
    pub(crate) logs: Arc<ContainerLogs>,
    pub(crate) metrics: Arc<Metrics>,
    pub(crate) registry: Arc<Registry>,
    pub(crate) hosts: Arc<Hosts>,
    pub(crate) issuers: Issuers,
    pub(crate) aws_roles: Arc<AwsRoles>,
    pub(crate) log_relay: LogRelay,
    pub(crate) streams: StreamRelay,
    pub(crate) outbox: Arc<Outbox>,
    pub(crate) resumption: Resumption,
    pub(crate) reports: roadstead::problems::Reports,
    /// Has one permit, for the transaction that retries after a conflict.
    pub(crate) retry_turn: tokio::sync::Semaphore,
    pub(crate) stop: CancellationToken,
}

/// A handler's first argument: the server's services and the context of one request. It dereferences to the [`Store`].
#[derive(Debug, Clone)]
pub(crate) struct Api {
    pub(crate) services: Arc<Services>,
    pub(crate) context: RequestContext,
    store: Store,
    /// The author for whom the leader makes the calls, as the job has stored it.
    author: Option<Arc<Author>>,
}

impl Deref for Api {
    type Target = Store;

    fn deref(&self) -> &Store {
        &self.store
    }
}

impl Api {
    /// Returns the API as the host's operator calls it.
    pub(crate) fn new(node: &Arc<Node>, services: Services) -> Self {
        Self {
            services: Arc::new(services),
            context: RequestContext::native(None, String::new()),
            store: Store::new(node, None),
            author: None,
        }
    }

    /// Returns the API for one request. `seen` is a state that was read after the request arrived.
    pub(crate) fn for_request(
        &self,
        context: RequestContext,
        seen: Option<Arc<ClusterState>>,
    ) -> Self {
        let mut store = Store::new(&self.node, seen);
        store.region.clone_from(&self.region);
        store.guard = Some(Arc::new(RequestGuard {
            context: context.clone(),
        }));
        Self {
            services: Arc::clone(&self.services),
            context,
            store,
            author: None,
        }
    }

    /// Returns the API with which the leader makes calls for the author of an automation.
    pub(crate) fn for_author(&self, author: &Author) -> Self {
        let mut api = self.in_region(Some(&author.region));
        api.context = RequestContext {
            origin: Origin::from_author(author),
            is_deferred: true,
            infrastructure_role: author.infrastructure_role.clone(),
            ..RequestContext::native(Some(author.principal.clone()), author.name.clone())
        };
        api.author = Some(Arc::new(author.clone()));
        api
    }

    /// Like [`Self::for_author`], and checks every write as it would check the author's own request.
    fn as_author(&self, author: &Author) -> Self {
        let api = self.for_author(author);
        Self {
            author: api.author.clone(),
            ..api.for_request(api.context.clone(), None)
        }
    }

    /// Returns the API of the same transaction or dry run, with which a stack makes its calls.
    fn for_stack(&self, stack: &Stack) -> Self {
        let mut api = self.for_author(&stack.author);
        (api.context.dialect, api.context.stack) = (Dialect::Aws, Some(stack.id.clone()));
        api.store.guard = Some(Arc::new(RequestGuard {
            context: api.context.clone(),
        }));
        api
    }

    /// Returns the API of the same request and transaction, whose caller has passed a role.
    fn with_infrastructure_role(&self, role: InfrastructureRole) -> Self {
        let mut api = self.clone();
        api.context.infrastructure_role = Some(Arc::new(role));
        api.store.guard = Some(Arc::new(RequestGuard {
            context: api.context.clone(),
        }));
        api
    }

    /// Returns an API that collects its writes until they are passed to [`Store::commit`].
    async fn transaction(&self) -> Result<Self, ApiError> {
        Ok(Self {
            store: self.store.for_transaction().await?,
            ..self.clone()
        })
    }

    /// Returns an API whose writes change only a copy of the state. Call only handlers that have no other effects.
    async fn dry_run(&self) -> Result<Self, ApiError> {
        Ok(Self {
            store: self.store.for_dry_run().await?,
            ..self.clone()
        })
    }

    /// Returns the API for a client that has signed its request for `region`.
    pub(crate) fn in_region(&self, region: Option<&str>) -> Self {
        let mut api = self.clone();
        api.store.region = region.map(Arc::from);
        api
    }

    /// Checks whether the caller could call another operation, for a handler whose response or effect depends on that.
    pub(crate) fn require(&self, action: &str, input: &serde_json::Value) -> Result<(), ApiError> {
        let input = roadstead_wire::json::from_serde(input).map_err(Rejection::invalid)?;
        self.authorize(&table::Check::like(action, input).into())
    }

    fn authorize(&self, requirement: &table::Requirement) -> Result<(), ApiError> {
        self.check_author()?;

        let state = self.newest();
        let user = self.context.to_author(&state);
        Ok(requirement.authorize_as(&state, self.context.actor(&user))?)
    }

    /// A new user with the name of a deleted author must not lend that author's jobs their permissions.
    fn check_author(&self) -> Result<(), ApiError> {
        match &self.author {
            Some(author) if author.is_deleted(&self.newest()) => {
                let name = author.identity();
                Err(denied(format!("its author {name} was deleted")))
            }
            Some(_) | None => Ok(()),
        }
    }

    pub(crate) fn notifier(&self) -> Notifier {
        let services = &self.services;
        Notifier {
            store: Store::new(&self.node, None),
            logs: Arc::clone(&services.logs),
            config: Arc::clone(&services.config),
            listening: Arc::clone(&services.registry.listening),
            sealing: Arc::clone(&services.sealing),
            leader_terms: services.leader_terms.clone(),
            outbox: Arc::clone(&services.outbox),
        }
    }

    pub(crate) fn backup_sources(&self) -> backup::Sources {
        let services = &self.services;
        backup::Sources {
            store: Store::new(&self.node, None),
            config: Arc::clone(&services.config),
            sealing: Arc::clone(&services.sealing),
            leader_terms: services.leader_terms.clone(),
            logs: Arc::clone(&services.logs),
            registry: Arc::clone(&services.registry),
        }
    }

    /// Decrypts an access key's secret.
    pub(crate) async fn open_access_key(
        &self,
        id: &AccessKeyId,
        key: &AccessKey,
    ) -> Result<String, ApiError> {
        let name = sealing::access_key(id);
        Ok(self.services.sealing.open_text(&name, &key.secret).await?)
    }
}

/// Ignores the `gone` error for AWS clients, whose scripts rely on deletes being idempotent. `ctl` still gets the
/// error.
fn unless_gone<T>(
    api: &Api,
    deleted: Result<T, ApiError>,
    gone: Exception,
) -> Result<(), ApiError> {
    match deleted {
        Err(ApiError::Rejected(rejection))
            if rejection.exception == gone && api.context.dialect.is_aws() =>
        {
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
