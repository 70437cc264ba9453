//! A host's volume files and snapshots, and its agent's jobs, leases and fences.
//!
//! Writes are numbered, so the content of a copy is the number of its last write.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::ClusterState;
use roadstead_core::id::{ClusterName, ContainerInstanceId, VolumeId};
use roadstead_core::state::volume::{Job, JobKind, VolumeFiles};
use roadstead_proto::agent::volume_job_report::State;
use roadstead_proto::agent::{
    AssignedJob, CopyRecord, DesiredTasks, ListedSnapshot, RepositoryListing, VolumeJobReport,
    VolumeJobReports,
};
use roadstead_server::simulation::Log;
use tokio::time::{Instant, sleep};

use super::{Host, Machine};
use crate::network::Peer;
use crate::planted::Plant;
use crate::random::Random;
use crate::user::CLUSTER;
use crate::world::{SERVERS, World};

pub(crate) const VOLUME: &str = "data";

#[derive(Debug, Default)]
pub(crate) struct Volumes {
    /// Contents by generation.
    pub(crate) files: BTreeMap<u64, u64>,
    pub(crate) paused: BTreeSet<String>,
    /// Snapshots with their contents, by repository number.
    repositories: BTreeMap<u64, Vec<(ListedSnapshot, u64)>>,
    /// By generation.
    roles: BTreeMap<u64, CopyRecord>,
    /// The generations whose tasks keep running, although the control plane does not know them.
    pub(super) disputed: BTreeSet<u64>,
    leases: BTreeMap<String, Instant>,
    /// Survives a restart of the agent, unlike `assigned` and `reports`.
    started: BTreeSet<u64>,
    assigned: Vec<AssignedJob>,
    reports: BTreeMap<u64, VolumeJobReport>,
}

pub(crate) fn volume_id() -> VolumeId {
    VolumeId {
        cluster: ClusterName::new(CLUSTER),
        name: VOLUME.to_owned(),
    }
}

/// Returns 0 for files that are empty or missing.
pub(crate) fn content(world: &World, files: &VolumeFiles) -> u64 {
    let machine = world.host(files.container_instance.as_str()).machine();
    machine
        .volumes
        .files
        .get(&files.generation)
        .copied()
        .unwrap_or(0)
}

impl Volumes {
    pub(crate) fn reports(&self) -> VolumeJobReports {
        VolumeJobReports {
            jobs: self.reports.values().cloned().collect(),
        }
    }

    pub(crate) fn roles(&self) -> Vec<CopyRecord> {
        self.files
            .keys()
            .filter_map(|generation| self.roles.get(generation).cloned())
            .collect()
    }

    pub(super) fn forget_jobs(&mut self) {
        self.assigned.clear();
        self.reports.clear();
    }
}

impl Machine {
    pub(super) fn accept_volumes(&mut self, world: &World, set: &DesiredTasks) {
        let (volumes, desired) = (&mut self.volumes, set.volumes.clone().unwrap_or_default());
        for task in &desired.fenced_tasks {
            if self.containers.remove(task).is_some() {
                world.note(format_args!("{} kills fenced task {task}", self.id));
            }
            if world.plan.plant == Plant::DeletesFencedCopy {
                volumes.files.clear();
            }
        }
        for removed in &set.removed_volumes {
            volumes.files.remove(&removed.generation);
        }
        volumes.disputed = desired
            .disputed_copies
            .iter()
            .map(|copy| copy.generation)
            .collect();
        for copy in desired.copies {
            if volumes
                .roles
                .get(&copy.generation)
                .is_none_or(|old| old.is_current != copy.is_current)
            {
                volumes.roles.insert(copy.generation, copy);
            }
        }
        // The set may have been delayed, so it extends no lease.
        volumes
            .leases
            .retain(|task, _| desired.leases.contains_key(task));
        for (task, seconds) in &desired.leases {
            volumes
                .leases
                .entry(task.clone())
                .or_insert(Instant::now() + Duration::from_secs(*seconds));
        }
        volumes
            .reports
            .retain(|id, _| desired.jobs.iter().any(|job| job.id == *id));
        volumes.assigned = desired.jobs;
    }

    fn enforce_leases(&mut self, world: &World) {
        let expired = self
            .volumes
            .leases
            .iter()
            .filter(|(_, expiry)| **expiry <= Instant::now());
        let expired = BTreeSet::from_iter(expired.map(|(task, _)| task.clone()));
        for task in expired.difference(&self.volumes.paused) {
            world.note(format_args!("{} pauses task {task}", self.id));
        }
        self.volumes.paused = expired;
    }
}

/// Runs for as long as the host's agent does.
pub(crate) async fn run(world: Arc<World>, number: usize) {
    let host = &world.hosts[number];
    tokio::join!(supervise(&world, host), renew_leases(&world, host));
}

async fn supervise(world: &World, host: &Host) {
    let mut random = Random::new(
        world.seed,
        &format!("jobs {} {:?}", host.number(), world.elapsed()),
    );
    loop {
        if world.plan.plant != Plant::IgnoresLease {
            host.machine().enforce_leases(world);
        }
        let assigned = host.machine().volumes.assigned.clone();
        for job in assigned {
            if !job.is_peer && random.chance(60) {
                advance(world, host, job.id, job.may_finish);
            }
        }
        sleep(Duration::from_millis(250)).await;
    }
}

async fn renew_leases(world: &World, host: &Host) {
    let id = ContainerInstanceId::new(host.id());
    for server in (0..SERVERS).cycle() {
        sleep(Duration::from_secs(2)).await;
        let is_reachable = world
            .network
            .connects(Peer::Host(host.number()), Peer::Server(server));
        let Some(life) = world.servers.life(server).filter(|_| is_reachable) else {
            continue;
        };
        let sent_at = Instant::now();
        let Ok(state) = life.replica.read().await else {
            continue;
        };
        let lease = state
            .volumes
            .get(&volume_id())
            .and_then(|volume| volume.protection.policy().lease());
        let Some(lease) = lease.filter(|_| state.is_connected(&id) && !state.awaits_copies())
        else {
            continue;
        };
        for task in state.live_tasks_on(&id) {
            host.machine()
                .volumes
                .leases
                .entry(task.id.to_string())
                .and_modify(|expiry| *expiry = sent_at + lease);
        }
    }
}

fn advance(world: &World, host: &Host, id: u64, may_finish: bool) {
    let state = world.state();
    let Some(job) = state.storage.jobs.get(&id) else {
        return;
    };
    let is_new = host.machine().volumes.started.insert(id);
    let previous = host
        .machine()
        .volumes
        .reports
        .get(&id)
        .map(VolumeJobReport::state);
    let (next, listings) = match previous {
        None => (State::Running, is_new.then(Vec::new)),
        Some(State::Running) if job.stops_tasks() => (State::Ready, copy(world, &state, job)),
        Some(State::Ready) if !may_finish => return,
        Some(State::Ready) if world.plan.plant == Plant::MoveSkipsLastWrites => {
            (State::Succeeded, Some(Vec::new()))
        }
        Some(State::Running | State::Ready) => (State::Succeeded, copy(world, &state, job)),
        Some(_) => return,
    };
    let next = if listings.is_some() {
        next
    } else {
        State::Failed
    };
    world.note(format_args!(
        "host {} reports its {} as {next:?}",
        host.number(),
        job.kind.name()
    ));
    let report = VolumeJobReport {
        id,
        state: next.into(),
        listings: listings.unwrap_or_default(),
        ..VolumeJobReport::default()
    };
    host.machine().volumes.reports.insert(id, report);
}

/// Transfers a job's data. Returns `None` if the job fails.
fn copy(world: &World, state: &ClusterState, job: &Job) -> Option<Vec<RepositoryListing>> {
    let (own, part) = (world.host(job.host.as_str()), &job.parts[0]);
    let reach = |id: &ContainerInstanceId| {
        let peer = world.host(id.as_str());
        world
            .network
            .connects(Peer::Host(own.number()), Peer::Host(peer.number()))
            .then_some(peer)
    };
    let agent = |id: &ContainerInstanceId| reach(id).filter(|peer| peer.has_agent());
    let current = content(world, part.files.as_ref()?);
    if let JobKind::Move { to } = &job.kind {
        agent(to)?.machine().volumes.files.insert(job.id, current);
        return Some(Vec::new());
    }
    let repository = state.storage.repositories.get(part.repository.as_ref()?)?;
    let (store, number) = (agent(repository.store.host()?)?, repository.id.number);
    let mut stored = store
        .machine()
        .volumes
        .repositories
        .entry(number)
        .or_default()
        .clone();
    let mut created = None;
    match &job.kind {
        JobKind::Snapshot(_) => {
            let snapshot = ListedSnapshot {
                id: format!("{:016x}", job.id),
                taken_at_ms: world.now().0,
                ..ListedSnapshot::default()
            };
            created = Some(snapshot.id.clone());
            stored.push((snapshot, current));
        }
        JobKind::Prune => stored.retain(|(snapshot, _)| !repository.expired.contains(&snapshot.id)),
        JobKind::Failover { from } if !job.is_forced && reach(from).is_some() => return None,
        JobKind::Failover { .. } | JobKind::Restore => {
            let (_, restored) = stored
                .iter()
                .find(|(snapshot, _)| Some(&snapshot.id) == part.snapshot.as_ref())?;
            own.machine().volumes.files.insert(job.id, *restored);
        }
        JobKind::Move { .. } | JobKind::Drill => {}
    }
    let snapshots = stored
        .iter()
        .map(|(snapshot, _)| snapshot.clone())
        .collect();
    store.machine().volumes.repositories.insert(number, stored);
    Some(vec![RepositoryListing { snapshots, created }])
}
