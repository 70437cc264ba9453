//! Begins and finishes the restore of a control plane.

use std::sync::Arc;
use std::time::Duration;

use crate::state::ClusterState;
use crate::state::join::Role;
use crate::state::restore::{Restore, version_after_restore};
use crate::{Event, Timestamp};

impl ClusterState {
    pub(crate) fn begin_restore(
        &mut self,
        lost_servers: &[u64],
        grace: Duration,
        checks_copies: bool,
        at: Timestamp,
    ) -> Vec<Event> {
        let backup_version = self.version;
        self.version = version_after_restore(backup_version, at);
        if checks_copies {
            // The version has already been incremented for this command.
            self.begin_copy_check(backup_version.saturating_sub(1));
        }
        self.note_routes_changed();
        for id in Vec::from_iter(self.container_instances.keys().cloned()) {
            self.touch_instance(&id);
        }
        // These jobs may have succeeded after the backup. Failing them would delete files that are now the only copy.
        Arc::make_mut(&mut self.storage).jobs.clear();
        self.fail_releases_with_jobs(at);
        // The project may have been deployed again since the backup.
        self.removals.clear();
        let mut events = vec![Event::RestoreBegun];
        for id in lost_servers {
            events.extend(self.dismiss_server(*id));
            events.push(self.revoke(Role::Server.holder(&id.to_string()), at));
        }
        let nodes = self.load_balancer_nodes.values();
        let nodes = nodes.chain(self.network.former_nodes.values());
        self.restore = Some(Restore {
            at,
            grace,
            load_balancers: nodes
                .flat_map(|node| node.location.addresses.clone())
                .collect(),
            finished: false,
        });
        events
    }

    pub(super) fn finish_restore(&mut self) -> Vec<Event> {
        match &mut self.restore {
            Some(restore) if !restore.finished => {
                restore.finished = true;
                vec![Event::RestoreFinished]
            }
            Some(_) | None => Vec::new(),
        }
    }
}
