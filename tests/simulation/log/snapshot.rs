//! Snapshots for followers that are behind the compacted log. The state is encoded and decoded as it is on a real server.

use std::sync::Arc;

use roadstead_core::{ClusterState, Command, msgpack};
use tokio::time::sleep;

use super::Ensemble;
use crate::planted::Plant;
use crate::random::Random;
use crate::world::World;

impl Ensemble {
    /// Replaces every committed entry with a snapshot.
    pub(crate) fn compact(&self) {
        let mut inner = self.inner();
        inner.compacted = inner.entries.len();
    }

    /// Replaces the state of all servers, which must be down, with a backup.
    pub(crate) fn restore(&self, world: &World, backup: &ClusterState) {
        world.note(format_args!("the control plane is restored from a backup"));
        let mut state = backup.clone();
        let begin = Command::BeginRestore {
            lost_servers: Vec::new(),
            grace: std::time::Duration::ZERO,
            checks_copies: world.plan.plant != Plant::RestoreTrustsBackup,
            at: world.now(),
        };
        for command in [begin, Command::FinishRestore] {
            state.apply(command).expect("a restore is never rejected");
        }
        let inner = &mut *self.inner();
        (inner.canonical, inner.compacted) = (Arc::new(state), inner.entries.len());
        inner.pending.clear();
        for member in &mut inner.members {
            (member.state, member.applied, member.purged) = (
                Arc::clone(&inner.canonical),
                inner.compacted,
                inner.compacted,
            );
        }
    }

    pub(super) fn needs_snapshot(&self, server: usize) -> bool {
        let inner = self.inner();
        inner.members[server].applied < inner.compacted
    }

    pub(crate) fn is_receiving_snapshot(&self, server: usize) -> bool {
        self.inner().members[server].is_receiving_snapshot
    }

    /// The follower writes the snapshot to disk, and then purges its log. It may crash before the write completes.
    pub(super) async fn send_snapshot(&self, world: &World, server: usize, random: &mut Random) {
        let (index, state) = (self.length(), self.canonical());
        world.note(format_args!(
            "server {server} receives a snapshot of entry {index}"
        ));
        {
            let member = &mut self.inner().members[server];
            member.is_receiving_snapshot = true;
            if world.plan.plant == Plant::PurgesBeforeSnapshotIsStored {
                member.purged = index;
            }
        }
        sleep(random.milliseconds(50, 400)).await;
        let member = &mut self.inner().members[server];
        if !std::mem::take(&mut member.is_receiving_snapshot) || member.applied >= index {
            return;
        }
        let encoded = msgpack::encode(&*state).expect("a state can be encoded");
        let mut state: ClusterState =
            msgpack::decode(&encoded).expect("an encoded state can be decoded");
        state.rebuild_indices();
        (member.state, member.applied, member.purged) = (Arc::new(state), index, index);
        member.publish();
    }
}
