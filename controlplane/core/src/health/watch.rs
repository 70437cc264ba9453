//! Lists the problems every few seconds, without evaluating all certificates and dormant services each time.

use std::collections::BTreeSet;
use std::time::Duration;

use super::{
    Health, HealthObservations, Row, by_key, dormant_row, live_rows, problems, shared_rows,
};
use crate::id::ServiceId;
use crate::state::service::Service;
use crate::state::table::Table;
use crate::{ClusterState, Timestamp};

/// How often everything is evaluated while the state changes, and while it does not.
const BUSY_INTERVAL: Duration = Duration::from_mins(1);
const IDLE_INTERVAL: Duration = Duration::from_mins(10);

#[derive(Debug, Default)]
pub struct ProblemWatch {
    /// The version and the time at which everything was last evaluated.
    evaluated: Option<(u64, Timestamp)>,
    routes_version: u64,
    /// The problems of certificates and limits.
    shared: Vec<Row>,
    services: Table<Service>,
    /// The services that were live or had a problem in the last pass.
    watched: BTreeSet<ServiceId>,
}

impl ProblemWatch {
    /// Returns what [`problems`] returns for all [`rows`](super::rows). That of a limit or of a certificate's age may be late.
    pub fn problems(
        &mut self,
        state: &ClusterState,
        observed: &HealthObservations,
        now: Timestamp,
    ) -> Vec<Row> {
        let is_complete = self.evaluated.is_none_or(|(version, at)| {
            now.distance(at)
                >= if version == state.version {
                    IDLE_INTERVAL
                } else {
                    BUSY_INTERVAL
                }
        });
        if is_complete {
            (self.evaluated, self.services) = (Some((state.version, now)), Table::default());
        }
        if std::mem::replace(&mut self.routes_version, state.routes_version.0)
            != state.routes_version.0
            || is_complete
        {
            self.shared = problems(by_key(shared_rows(state, now)));
        }

        let mut due = std::mem::take(&mut self.watched);
        let changed = state.services.changes_since(&self.services);
        due.extend(changed.filter_map(|(_, new)| Some(new?.id.clone())));
        self.services = state.services.clone();

        let mut rows = [self.shared.clone(), live_rows(state, observed, now)].concat();
        for service in due.iter().filter_map(|id| state.services.get(id)) {
            let problem =
                dormant_row(state, service, now).filter(|row| row.health <= Health::Degraded);
            if problem.is_some() || !state.is_dormant(service) {
                self.watched.insert(service.id.clone());
            }
            rows.extend(problem);
        }
        problems(by_key(rows))
    }
}
