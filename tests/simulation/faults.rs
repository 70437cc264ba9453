//! Seeded fault injection and repair.

use std::sync::Arc;
use std::time::Duration;

use roadstead_core::id::ContainerInstanceId;
use tokio::time::sleep;

use crate::host::volumes::volume_id;
use crate::network::Peer;
use crate::plan::FaultScope;
use crate::random::Random;
use crate::world::{BALANCERS, HOSTS, SERVERS, World};
use crate::{agent, balancer};

/// Injects faults, which may overlap, until aborted.
pub(crate) async fn run(world: Arc<World>) {
    let mut random = Random::new(world.seed, "faults");
    sleep(random.milliseconds(1_000, 5_000)).await;
    loop {
        let max = match world.plan.trouble {
            FaultScope::Servers => 49,
            FaultScope::Balancers => 89,
            FaultScope::Everything => 139,
        };
        match random.between(0, max) {
            0..=11 => crash(&world, &mut random),
            12..=14 => interrupt_a_snapshot(&world, &mut random),
            15..=24 => world.log.depose(&world),
            25..=49 => isolate(&world, &mut random),
            50..=74 => kill_balancer(&world, &mut random),
            75..=89 => cut_off_a_balancer(&world, &mut random),
            90..=104 => kill_agent(&world, &mut random),
            105..=114 => cut_off_a_host(&world, &mut random),
            115..=122 => lose_a_host(&world, &mut random),
            123..=130 if world.plan.stateful => clone_a_host(&world, &mut random),
            131..=139 if world.plan.stateful => stall_a_host(&world, &mut random),
            _ => {
                let host = random.index(HOSTS);
                world.hosts[host].let_one_die(&world, &mut random);
            }
        }
        // A move takes several seconds, and some must succeed.
        let max_pause = if world.plan.volume.is_some() {
            8_000
        } else {
            3_000
        };
        sleep(random.milliseconds(200, max_pause)).await;
    }
}

/// Partitions the volume's host for long enough that an automatic failover starts. Its containers keep running.
pub(crate) async fn partition_volume_host(world: Arc<World>) {
    let mut random = Random::new(world.seed, "partitions");
    while !world.is_healed() {
        sleep(random.milliseconds(40_000, 55_000)).await;
        let Some(files) = world.state().files_of(&volume_id()) else {
            continue;
        };
        let host = Peer::Host(world.host(files.container_instance.as_str()).number());
        let peers = Vec::from_iter(
            (0..SERVERS)
                .map(Peer::Server)
                .chain((0..HOSTS).map(Peer::Host)),
        );
        let end = world.elapsed() + random.milliseconds(35_000, 55_000);
        // The repair of another fault restores either links or power, so both are cut repeatedly.
        while world.elapsed() < end && !world.is_healed() {
            world.network.darken(host);
            for peer in &peers {
                world.network.cut(host, *peer);
            }
            sleep(Duration::from_millis(500)).await;
        }
        world.network.lighten(host);
        for peer in peers {
            world.network.mend(host, peer);
        }
    }
}

/// Repairs all faults that do not clear on their own.
pub(crate) fn heal(world: &Arc<World>) {
    world.network.mend_all();
    for server in 0..SERVERS {
        world.servers.start(world, server);
    }
    for host in 0..HOSTS {
        power_on(world, host);
    }
    for number in 0..BALANCERS {
        balancer::start(world, number);
    }
}

fn later(world: &Arc<World>, after: Duration, mend: impl FnOnce(&Arc<World>) + Send + 'static) {
    let world = Arc::clone(world);
    tokio::spawn(async move {
        sleep(after).await;
        mend(&world);
    });
}

fn crash(world: &Arc<World>, random: &mut Random) {
    let server = match world.log.leader() {
        Some(leader) if random.chance(60) => leader,
        _ => random.index(SERVERS),
    };
    let power = random.chance(60);
    world.servers.crash(world, server, power);
    let after = if power { (100, 3_000) } else { (2_000, 9_000) };
    later(world, random.milliseconds(after.0, after.1), move |world| {
        world.servers.start(world, server);
    });
}

/// A server is down while the log is compacted, and loses power while it installs the snapshot.
fn interrupt_a_snapshot(world: &Arc<World>, random: &mut Random) {
    let server = random.index(SERVERS);
    let downtimes = [(); 2].map(|()| random.milliseconds(1_000, 4_000));
    world.servers.crash(world, server, true);
    let world = Arc::clone(world);
    tokio::spawn(async move {
        sleep(downtimes[0]).await;
        world.log.compact();
        world.servers.start(&world, server);
        for _ in 0..100 {
            sleep(Duration::from_millis(20)).await;
            if world.log.is_receiving_snapshot(server) {
                world.servers.crash(&world, server, false);
                sleep(downtimes[1]).await;
                return world.servers.start(&world, server);
            }
        }
    });
}

/// Partitions a server from the other servers or from all peers, possibly in one direction only.
fn isolate(world: &Arc<World>, random: &mut Random) {
    let server = match world.log.leader() {
        Some(leader) if random.chance(60) => leader,
        _ => random.index(SERVERS),
    };
    let own = Peer::Server(server);
    let mut others: Vec<Peer> = (0..SERVERS).map(Peer::Server).collect();
    if random.chance(40) {
        others.extend((0..HOSTS).map(Peer::Host));
        others.extend((0..BALANCERS).map(Peer::Balancer));
    }
    others.retain(|peer| *peer != own);
    let lasts = random.milliseconds(300, 15_000);
    cut(world, random, own, &others, lasts);
}

fn cut(world: &Arc<World>, random: &mut Random, peer: Peer, others: &[Peer], lasts: Duration) {
    let (out, back) = match random.between(0, 3) {
        0 => (true, false),
        1 => (false, true),
        _ => (true, true),
    };
    world.note(format_args!(
        "{peer:?} is cut off from {others:?} for {lasts:?}, out {out}, back {back}"
    ));
    for other in others {
        if out {
            world.network.cut(peer, *other);
        }
        if back {
            world.network.cut(*other, peer);
        }
    }
    let others = others.to_vec();
    later(world, lasts, move |world| {
        for other in others {
            world.network.mend(peer, other);
            world.network.mend(other, peer);
        }
    });
}

fn kill_balancer(world: &Arc<World>, random: &mut Random) {
    let number = random.index(BALANCERS);
    world.balancers.kill(world, number);
    later(world, random.milliseconds(50, 4_000), move |world| {
        balancer::start(world, number);
    });
}

fn cut_off_a_balancer(world: &Arc<World>, random: &mut Random) {
    let own = Peer::Balancer(random.index(BALANCERS));
    let mut others: Vec<Peer> = (0..SERVERS).map(Peer::Server).collect();
    if world.plan.trouble == FaultScope::Everything && random.chance(30) {
        others = vec![Peer::Host(random.index(HOSTS))];
    }
    // Sometimes long enough for the control plane to deregister the load balancer.
    let max = if random.chance(15) { 40_000 } else { 8_000 };
    let lasts = random.milliseconds(300, max);
    cut(world, random, own, &others, lasts);
}

fn kill_agent(world: &Arc<World>, random: &mut Random) {
    let host = random.index(HOSTS);
    world.note(format_args!("the agent of host {host} is killed"));
    world.hosts[host].kill_agent();
    later(world, random.milliseconds(50, 6_000), move |world| {
        power_on(world, host);
    });
}

fn cut_off_a_host(world: &Arc<World>, random: &mut Random) {
    let own = Peer::Host(random.index(HOSTS));
    let mut others: Vec<Peer> = (0..SERVERS).map(Peer::Server).collect();
    if random.chance(50) {
        others.extend((0..BALANCERS).map(Peer::Balancer));
    }
    let lasts = random.milliseconds(300, 12_000);
    cut(world, random, own, &others, lasts);
}

/// Partitions a host for long enough that its tasks count as lost, while its containers keep running.
fn stall_a_host(world: &Arc<World>, random: &mut Random) {
    let servers: Vec<Peer> = (0..SERVERS).map(Peer::Server).collect();
    let (host, lasts) = (random.index(HOSTS), random.milliseconds(6_000, 9_000));
    cut(world, random, Peer::Host(host), &servers, lasts);
}

/// Only a connected host is cloned: the copy of one that has long been silent cannot be told from a host with a new address.
fn clone_a_host(world: &Arc<World>, random: &mut Random) {
    let host = random.index(HOSTS);
    let id = ContainerInstanceId::new(world.hosts[host].id());
    let is_connected = world
        .state()
        .container_instances
        .get(&id)
        .is_some_and(|instance| instance.agent_connected);
    if let Some(leader) = world.log.leader().filter(|_| is_connected) {
        world.note(format_args!("host {host} is cloned"));
        let world = Arc::clone(world);
        tokio::spawn(async move { agent::register_clone(&world, host, leader).await });
    }
}

fn lose_a_host(world: &Arc<World>, random: &mut Random) {
    let host = random.index(HOSTS);
    world.hosts[host].power_off(world);
    later(world, random.milliseconds(1_000, 15_000), move |world| {
        power_on(world, host);
    });
}

fn power_on(world: &Arc<World>, host: usize) {
    world.network.lighten(Peer::Host(host));
    agent::start(world, host);
}
