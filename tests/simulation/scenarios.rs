//! Scripted faults in which two features meet. They run beside random faults of the servers.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::state::task::LastStatus;
use roadstead_core::volumes::{self, Conditions};
use roadstead_core::{ClusterState, Command};
use tokio::time::sleep;

use crate::host::volumes::volume_id;
use crate::invariants::Name;
use crate::network::Peer;
use crate::plan::Scenario;
use crate::planted::Plant;
use crate::random::Random;
use crate::user::User;
use crate::world::{HOSTS, SERVERS, World};

const TIMEOUT: Duration = Duration::from_mins(5);

pub(crate) async fn run(world: &Arc<World>, scenario: Scenario, user: &mut User) {
    let mut random = Random::new(world.seed, "scenario");
    until(world, "a snapshot", |state| {
        is_running(state) && state.newest_off_host_snapshot(&volume_id()).is_some()
    })
    .await;
    match scenario {
        Scenario::ClockStep => step_the_clock(world, &mut random, user).await,
        Scenario::RestoreAfterFailover => restore_after_failover(world, &mut random, user).await,
        Scenario::Rename => user.rename_database(world).await,
    }
    until(world, "the database", is_running).await;
}

fn is_running(state: &ClusterState) -> bool {
    state
        .tasks_with_volume(&volume_id())
        .any(|task| state.tasks[task].last_status == LastStatus::Running)
}

async fn until(world: &World, what: &str, condition: impl Fn(&ClusterState) -> bool) {
    let deadline = world.elapsed() + TIMEOUT;
    while !condition(&world.state()) {
        if world.elapsed() > deadline {
            return world.violated(
                Name::EverythingConverges,
                format!("waited in vain for {what}"),
            );
        }
        sleep(Duration::from_millis(100)).await;
    }
}

/// Cuts the volume's host off from servers and hosts until the returned guard is dropped. Its containers keep running.
fn partition(world: &Arc<World>) -> impl Drop + use<> {
    struct Guard(Arc<World>, Peer, tokio::task::JoinHandle<()>);
    impl Drop for Guard {
        fn drop(&mut self) {
            self.2.abort();
            self.0.network.lighten(self.1);
            peers().for_each(|peer| self.0.network.mend(self.1, peer));
        }
    }
    fn peers() -> impl Iterator<Item = Peer> {
        (0..SERVERS)
            .map(Peer::Server)
            .chain((0..HOSTS).map(Peer::Host))
    }
    let files = world
        .state()
        .files_of(&volume_id())
        .expect("the database has started");
    let (host, own) = (
        Peer::Host(world.host(files.container_instance.as_str()).number()),
        Arc::clone(world),
    );
    // The repair of another fault restores links, so they are cut repeatedly.
    let cuts = tokio::spawn(async move {
        loop {
            own.network.darken(host);
            peers().for_each(|peer| own.network.cut(host, peer));
            sleep(Duration::from_millis(500)).await;
        }
    });
    Guard(Arc::clone(world), host, cuts)
}

async fn step_the_clock(world: &Arc<World>, random: &mut Random, user: &mut User) {
    let old = world
        .state()
        .files_of(&volume_id())
        .expect("the database has started");
    let _partition = partition(world);
    until(world, "the disconnection", |state| {
        !state.is_connected(&old.container_instance)
    })
    .await;
    world.step_clock(random.milliseconds(25_000, 55_000));
    if world.plan.plant == Plant::FailsOverByWallClock {
        let conditions = Conditions {
            now: world.now(),
            outage: &|_| Duration::MAX,
        };
        let commands = volumes::start_due_jobs(&world.state(), &conditions, &mut || {
            random.between(1 << 63, u64::MAX)
        });
        for command in commands {
            user.insist(world, &command).await;
        }
    }
    until(world, "the failover", |state| {
        state.files_of(&volume_id()).as_ref() != Some(&old) && is_running(state)
    })
    .await;
}

async fn restore_after_failover(world: &Arc<World>, random: &mut Random, user: &mut User) {
    let (backup, id) = (world.state(), volume_id());
    let partition = partition(world);
    until(world, "the failover", |state| {
        state.files_of(&id) != backup.files_of(&id) && is_running(state)
    })
    .await;
    // The old host returns before the restore, or only with it and with its task still there.
    let partition = random.chance(50).then_some(partition);
    sleep(random.milliseconds(1_000, 15_000)).await;
    let newer = world.state().files_of(&id).expect("it has failed over");
    let writers = Vec::from_iter(world.state().tasks_with_volume(&id).cloned());

    (0..SERVERS).for_each(|server| world.servers.crash(world, server, false));
    world.log.restore(world, &backup);
    drop(partition);
    (0..SERVERS).for_each(|server| world.servers.start(world, server));
    until(world, "the dispute", |state| {
        state.storage.disputed.contains_key(&newer)
    })
    .await;
    sleep(Duration::from_secs(30)).await;
    if !writers.iter().all(|task| {
        world
            .host(newer.container_instance.as_str())
            .runs(task.as_str())
    }) {
        world.violated(
            Name::SingleWriter,
            "the task with the newest data was stopped".to_owned(),
        );
    }
    let command = Command::UseVolumeCopy {
        id,
        container_instance: newer.container_instance,
        generation: newer.generation,
        at: world.now(),
    };
    user.insist(world, &command).await;
}
