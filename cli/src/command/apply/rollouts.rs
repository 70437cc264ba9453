//! Follows the deployments that a file has begun: some before other services are touched, the rest at the end.

use std::collections::BTreeSet;

use roadstead_client::proto::ecs::Service;
use serde::Serialize;

use super::carry_out::Begun;
use super::found::Found;
use super::plan::{Action, Change};
use crate::connection::Connection;
use crate::error::Error;
use crate::rollout::{self, Receipt, Watch};

#[derive(Debug, Serialize)]
pub(super) struct Followed {
    pub(super) service: String,
    #[serde(flatten)]
    pub(super) receipt: Receipt,
}

pub(super) struct Rollouts<'a> {
    connection: &'a Connection,
    /// `None` follows none.
    watch: Option<Watch>,
    begun: Vec<Begun>,
    followed: Vec<Followed>,
}

/// Whether the last deployment has succeeded.
fn is_settled(service: &Service) -> bool {
    let newest = service.deployments.first();
    newest.is_none_or(|one| one.rollout_state.as_deref() == Some("COMPLETED"))
}

impl<'a> Rollouts<'a> {
    /// Begins with services that stay as they are, and whose last rollout has not come to its end: an earlier run may have
    /// left them so.
    pub(super) fn new(
        connection: &'a Connection,
        watch: Option<Watch>,
        changes: &[Change],
        found: &Found,
    ) -> Self {
        let kept = changes.iter();
        let kept = kept.filter(|one| one.kind == "service" && one.action == Action::Keep);
        let services = kept.filter_map(|one| found.services.get(&one.name));
        let unfinished = services.filter(|service| !is_settled(service));
        Self {
            connection,
            watch,
            begun: unfinished.map(|service| (service.clone(), None)).collect(),
            followed: Vec::new(),
        }
    }

    pub(super) fn add(&mut self, begun: Option<Begun>) {
        // A change without a deployment of its own leaves one that an earlier run has begun.
        let begun = begun.map(|(after, before)| (after, before.filter(is_settled)));
        self.begun.extend(begun);
    }

    /// Follows those of these services, which another one waits for.
    ///
    /// # Errors
    /// Fails with the first that fails.
    pub(super) async fn follow(&mut self, services: &BTreeSet<String>) -> Result<(), Error> {
        if self.watch.is_none() {
            return Ok(());
        }
        let awaited = |(service, _): &Begun| {
            let name = service.service_name.as_ref();
            name.is_some_and(|name| services.contains(name))
        };
        while let Some(at) = self.begun.iter().position(awaited) {
            let next = self.begun.remove(at);
            self.follow_one(next).await?;
        }
        Ok(())
    }

    /// Follows these services even with `--no-wait`, because a job cannot run without them.
    pub(super) async fn follow_always(&mut self, services: &BTreeSet<String>) -> Result<(), Error> {
        let watch = self.watch;
        self.watch.get_or_insert(Watch::DEFAULT);
        let outcome = self.follow(services).await;
        self.watch = watch;
        outcome
    }

    /// Follows the others one after the other, which go on at once, and returns the worst end. After a failure before, nothing
    /// more is followed.
    pub(super) async fn finish(
        mut self,
        so_far: Result<(), Error>,
    ) -> (Vec<Followed>, Result<(), Error>) {
        if so_far.is_err() {
            return (self.followed, so_far);
        }
        let mut worst = so_far;
        for begun in std::mem::take(&mut self.begun) {
            let Err(error) = self.follow_one(begun).await else {
                continue;
            };
            let interrupted = matches!(error, Error::Interrupted(_));
            // The last one is reported when the command ends.
            if let Err(earlier) = std::mem::replace(&mut worst, Err(error))
                && let Some(report) = earlier.report()
            {
                eprintln!("{report}");
            }
            if interrupted {
                break;
            }
        }
        (self.followed, worst)
    }

    async fn follow_one(&mut self, (after, before): Begun) -> Result<(), Error> {
        let Some(watch) = self.watch else {
            return Ok(());
        };
        let end = rollout::end(self.connection, before.as_ref(), &after, watch);
        let (receipt, outcome) = end.await;
        self.followed.push(Followed {
            service: after.service_name.unwrap_or_default(),
            receipt,
        });
        outcome
    }
}
