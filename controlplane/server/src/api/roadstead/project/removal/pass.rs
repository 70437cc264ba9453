//! One step of a project's deletion: it deletes as much as [`removal::next`] allows. Run it in a transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::SecretName;
use roadstead_core::removal::{self, Next};
use roadstead_core::state::document::project::{Project, Resource, ResourceKind as Kind};
use roadstead_core::state::release::{Declarations, ProjectId, ReleaseChange};
use roadstead_core::volumes::secrets;
use roadstead_project::variables::container::secret_name;
use roadstead_wire::{ErrorKind, Fault};

use super::super::inventory::Inventory;
use super::permissions::{authorize, may_remain};
use crate::api::Api;
use crate::clock;
use crate::convert::mirror;
use crate::error::ApiError;
use crate::store::document;

/// Limits the size of one write.
const MAX_CALLS: usize = 200;

#[derive(Debug, Default)]
pub(super) struct Outcome {
    pub(super) deleted: Vec<Resource>,
    /// The resources that remain, each with its reason.
    pub(super) kept: Vec<String>,
    pub(super) is_done: bool,
    /// How long the remaining tasks may take to stop.
    pub(super) stop_timeout: Duration,
}

pub(super) struct Pass<'a> {
    api: &'a Api,
    id: &'a ProjectId,
    project: Project,
    keeps_data: bool,
    /// In the order of deletion.
    pending: Vec<Resource>,
    kept: BTreeMap<Resource, String>,
}

impl<'a> Pass<'a> {
    /// Fails unless the caller may delete every resource.
    pub(super) fn new(
        api: &'a Api,
        id: &'a ProjectId,
        deletes_volumes: bool,
    ) -> Result<Self, ApiError> {
        let state = api.newest();
        let project = document::find(&state, &id.key())?.unwrap_or_else(|| Project {
            name: id.name.clone(),
            ..Project::default()
        });
        let inventory = Inventory {
            state: &state,
            cluster: &id.cluster,
            project: &project,
        };

        let keeps_data = !deletes_volumes && project.preview_of.is_none();
        let mut resources = inventory.resources();
        let data = resources.extract_if(.., |resource| keeps_data && resource.kind >= Kind::Secret);
        let mut kept = BTreeMap::from_iter(
            data.map(|resource| (resource, "`--volumes` deletes it".to_owned())),
        );

        authorize(api, &inventory, &resources)?;
        let denied = resources.extract_if(.., |resource| {
            may_remain(&project, resource.kind)
                && inventory
                    .deletions(resource)
                    .iter()
                    .any(|call| call.authorize(api).is_err())
        });
        kept.extend(
            denied.map(|resource| (resource, "a global operator can delete it".to_owned())),
        );

        Ok(Self {
            api,
            id,
            project,
            keeps_data,
            pending: Vec::from_iter(resources),
            kept,
        })
    }

    /// Returns whether there is nothing to delete or to wait for.
    pub(super) fn is_idle(&self) -> bool {
        self.pending.is_empty() && self.next() == Next::DeleteRest
    }

    pub(super) fn preview(&self) -> Outcome {
        self.outcome(self.pending.clone(), false)
    }

    /// A new deployment can postpone the expiry at any time.
    pub(super) async fn run_if_expired(self) -> Result<Outcome, ApiError> {
        if self
            .project
            .expires_at_ms
            .is_none_or(|at| at > clock::now_for_expiry().0)
        {
            return Ok(Outcome::default());
        }

        let (api, key) = (self.api, self.id.key());
        let before = api.newest().version;
        let outcome = self.run(true).await?;
        if !outcome.is_done && api.newest().version != before {
            // Rewriting the record makes the transaction conflict with such a deployment.
            document::update(api, &key, |_: &mut Project| {}).await?;
        }
        Ok(outcome)
    }

    pub(super) async fn run(mut self, waits_for_tasks: bool) -> Result<Outcome, ApiError> {
        let mut due = std::mem::take(&mut self.pending);
        let is_last = match self.next() {
            // A running release may have created more resources since they were listed, so the deletion starts in the next pass.
            Next::DeleteReleases => {
                let ProjectId {
                    cluster,
                    name: project,
                } = self.id.clone();
                self.api
                    .command(ReleaseChange::DeleteReleases { cluster, project }.at(clock::now()))
                    .await?;
                return Ok(self.outcome(Vec::new(), false));
            }
            Next::StopWorkloads { needed } if waits_for_tasks => {
                due.retain(|Resource { kind, name }| {
                    *kind <= Kind::Task && !(*kind == Kind::Service && needed.contains(name))
                });
                false
            }
            // After a restore, volumes are locked until the hosts have reported their copies.
            Next::DeleteRest
                if waits_for_tasks && !self.keeps_data && self.api.newest().awaits_copies() =>
            {
                return Ok(self.outcome(Vec::new(), false));
            }
            Next::StopWorkloads { .. } | Next::DeleteRest => true,
        };

        // Secrets come last, because they are copied into the deleted volumes.
        due.sort_by_key(|resource| resource.kind == Kind::Secret);
        let (mut deleted, mut budget) = (Vec::new(), MAX_CALLS);
        for resource in due {
            match self.delete(&resource, &mut budget).await? {
                Deletion::Done => deleted.push(resource),
                Deletion::Kept(reason) => self.kept.extend([(resource, reason)]),
                Deletion::Unfinished => return Ok(self.outcome(deleted, false)),
            }
        }

        if is_last {
            self.record_remainder().await?;
        }
        Ok(self.outcome(deleted, is_last))
    }

    fn next(&self) -> Next {
        removal::next(
            &self.api.newest(),
            &self.id.cluster,
            &self.project,
            clock::now(),
        )
    }

    async fn delete(&self, resource: &Resource, budget: &mut usize) -> Result<Deletion, ApiError> {
        let (state, cluster, project) = (&self.api.newest(), &self.id.cluster, &self.project);
        let inventory = Inventory {
            state,
            cluster,
            project,
        };
        if let Some(user) = inventory.other_user(resource) {
            return Ok(Deletion::Kept(format!("{user} uses it")));
        }

        if resource.kind == Kind::Secret {
            if self.kept.keys().any(|other| other.kind == Kind::Volume) {
                return Ok(Deletion::Kept(
                    "the data of a volume may need it".to_owned(),
                ));
            }
            let copies = secrets::keep(state, cluster, project, &resource.name, clock::now());
            self.api.write_all(copies).await?;
        }

        for call in inventory.deletions(resource) {
            if *budget == 0 {
                return Ok(Deletion::Unfinished);
            }
            match Box::pin(call.run(self.api)).await.map_err(Fault::from) {
                Ok(()) => *budget -= 1,
                Err(error) if error.kind == ErrorKind::Transient || resource.kind <= Kind::Task => {
                    let message = describe(resource, &error.message);
                    return Err(Fault { message, ..error }.into());
                }
                Err(error) => return Ok(Deletion::Kept(error.message)),
            }
        }
        Ok(Deletion::Done)
    }

    async fn record_remainder(&self) -> Result<(), ApiError> {
        // Bind-mounted data stays on its hosts, so the next `ctl up` must choose the same hosts and folder.
        let has_host_data = !self.project.hosts.is_empty() || self.project.host_folder.is_some();
        let variables = self
            .api
            .newest()
            .configuration(self.id)
            .filter(|_| self.keeps_data)
            .map(|stored| stored.only_values());
        let has_variables = variables
            .as_ref()
            .is_some_and(|kept| !kept.variables.is_empty());
        let remainder = (!self.kept.is_empty()
            || self.keeps_data && has_host_data
            || has_variables)
            .then(|| Project {
                resources: BTreeSet::from_iter(self.kept.keys().cloned()),
                completed_jobs: BTreeMap::new(),
                site: None,
                ..self.project.clone()
            });

        if variables.is_none() || remainder.is_none() {
            self.delete_sealed_values().await?;
        }
        let state =
            document::change(self.api, &self.id.key(), |_, _| Ok(remainder.clone())).await?;
        if state.declarations.contains_key(self.id) {
            self.api
                .command(ReleaseChange::ForgetDeclarations(self.id.clone()).at(clock::now()))
                .await?;
        }

        // The data may need the values that it was created with.
        if let Some(variables) = variables.filter(|_| remainder.is_some()) {
            let declarations = Declarations {
                configuration: Some(variables.into()),
                ..Declarations::default()
            };
            let change = ReleaseChange::Declare {
                project: self.id.clone(),
                declarations,
            };
            self.api.command(change.at(clock::now())).await?;
        }
        Ok(())
    }

    async fn delete_sealed_values(&self) -> Result<(), ApiError> {
        let state = self.api.newest();
        let hashes = state
            .configuration(self.id)
            .into_iter()
            .flat_map(|stored| stored.sealed_values());
        let names = BTreeSet::from_iter(
            hashes.map(|hash| SecretName::new(secret_name(&self.id.name, hash))),
        );

        for name in names
            .into_iter()
            .filter(|name| state.secrets.contains_key(name))
        {
            let mut commands = secrets::keep(
                &state,
                &self.id.cluster,
                &self.project,
                name.as_str(),
                clock::now(),
            );
            commands.push(Command::DeleteSecret { name, due: None });
            self.api.write_all(commands).await?;
        }
        Ok(())
    }

    fn outcome(&self, deleted: Vec<Resource>, is_done: bool) -> Outcome {
        let kept = self
            .kept
            .iter()
            .map(|(resource, reason)| describe(resource, reason))
            .collect();
        Outcome {
            deleted,
            kept,
            is_done,
            stop_timeout: removal::stop_timeout(
                &self.api.newest(),
                &self.id.cluster,
                &self.project,
            ),
        }
    }
}

enum Deletion {
    Done,
    /// With the reason.
    Kept(String),
    Unfinished,
}

fn describe(resource: &Resource, reason: &str) -> String {
    match mirror::to_proto::<String>(&resource.kind) {
        Ok(kind) => format!("{kind} {}: {reason}", resource.name),
        Err(_) => format!("{}: {reason}", resource.name),
    }
}
