//! Snapshots for followers that are behind the compacted log. The state is encoded and decoded as it is on a real server.

use std::sync::Arc;

use roadstead_core::ClusterState;
use roadstead_core::msgpack;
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
