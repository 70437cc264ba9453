//! Under steady load, a service converges to a stable size even while leaders are killed.
//!
//! The seed chooses the load, the policies and the cooldown. Each server that believes it is the leader runs core's
//! `Autoscaler` on its own replica. The metric is simulated as the load divided among the running tasks.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};
use std::time::Duration;

use roadstead_core::alarm::{
    Action, Alarm, Comparison, Condition, Expression, Metric, MissingData, Series, Window,
};
use roadstead_core::id::{ClusterName, ServiceId, ServiceName};
use roadstead_core::scaling::{
    Adjustment, Autoscaler, Bounds, Policy, Rules, Step, Steps, Target, Tracking,
};
use roadstead_core::state::alarm::AlarmState;
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::{Command, Timestamp};
use roadstead_server::simulation::{self, Leadership, Log as _};
use tokio::time::sleep;

use crate::plan::{FaultScope, Plan};
use crate::random::Random;
use crate::world::{HOSTS, SERVERS, World, lock};
use crate::{agent, host, user};

const SEEDS: std::ops::RangeInclusive<u64> = 1..=16;
const SECOND: Duration = Duration::from_secs(1);
/// The CPU utilization above which the service scales out, for every seed.
const HIGH: f64 = 70.0;

#[derive(Clone, Copy, PartialEq)]
enum Plant {
    Nothing,
    /// Datapoints are half a minute older than they claim.
    MetricsLag,
}

/// Per-task CPU utilization, sampled every second.
type Samples = Arc<Mutex<BTreeMap<Timestamp, f64>>>;

fn service(name: &str) -> ServiceId {
    ServiceId {
        cluster: ClusterName::new(user::CLUSTER),
        service: ServiceName::new(name),
    }
}

fn alarm(policy: &str, comparison: Comparison, threshold: f64) -> (String, Alarm) {
    let metric = Metric {
        namespace: "AWS/ECS".to_owned(),
        name: "CPUUtilization".to_owned(),
        dimensions: [("ServiceName".to_owned(), "worker".to_owned())].into(),
        ..Metric::default()
    };
    let condition = Ok(Condition {
        watched: Expression::Metric(metric),
        period_seconds: 10,
        periods: 2,
        datapoints_to_alarm: 2,
        comparison,
        threshold,
        missing: MissingData::Missing,
    });
    let action = Action::Scale {
        service: service("worker"),
        policy: policy.to_owned(),
    };
    let name = format!("{comparison} {threshold}");
    (
        name.clone(),
        Alarm {
            name,
            condition,
            actions: vec![(AlarmState::Alarm, action)],
        },
    )
}

/// Returns either target tracking or step policies. The thresholds may be too close together for the step size.
fn rules(random: &mut Random) -> Rules {
    let cooldown = SECOND * *random.pick(&[0, 0, 20]);
    let steps = |amount| {
        let steps = vec![Step {
            lower: f64::NEG_INFINITY,
            upper: f64::INFINITY,
            amount,
        }];
        Policy::Steps(Steps {
            adjustment: Adjustment::Change,
            steps,
            cooldown,
        })
    };
    let (out, inward, low) = if random.chance(50) {
        let policy = Policy::Tracking(Tracking {
            target_value: HIGH,
            scale_out_cooldown: cooldown,
            scale_in_cooldown: cooldown,
        });
        (("cpu", policy.clone()), ("cpu", policy), HIGH * 0.9)
    } else {
        (
            ("out", steps(1)),
            ("in", steps(*random.pick(&[-1, -2]))),
            *random.pick(&[30.0, 65.0]),
        )
    };
    let alarms = [
        alarm(out.0, Comparison::Greater, HIGH),
        alarm(inward.0, Comparison::Less, low),
    ];
    let target = Target {
        bounds: Bounds { least: 1, most: 10 },
        policies: [out, inward]
            .map(|(name, policy)| (name.to_owned(), policy))
            .into(),
        ..Target::default()
    };
    Rules {
        alarms: alarms.into(),
        targets: [(service("worker"), target)].into(),
    }
}

fn series(samples: &Samples, window: Window, plant: Plant) -> Series {
    let end = window.end.0
        - if plant == Plant::MetricsLag {
            30_000
        } else {
            0
        };
    let back = |periods| Timestamp(end - i64::from(periods * window.period_seconds) * 1000);
    let average = |age| {
        let values: Vec<f64> = lock(samples)
            .range(back(age + 1)..back(age))
            .map(|(_, value)| *value)
            .collect();
        (!values.is_empty()).then(|| values.iter().sum::<f64>() / values.len() as f64)
    };
    (0..window.periods).rev().map(average).collect()
}

async fn autoscale(world: Arc<World>, server: usize, rules: Rules, samples: Samples, plant: Plant) {
    let leading = || {
        let replica = world.servers.life(server)?.replica;
        matches!(replica.leadership(), Leadership::Here { .. }).then_some(replica)
    };
    loop {
        let mut autoscaler = Autoscaler::default();
        autoscaler.follow(rules.clone());
        while let Some(replica) = leading() {
            let now = world.now();
            let commands = autoscaler.pass(&replica.newest(), now, now, &|_, window| {
                Ok(series(&samples, window, plant))
            });
            if !commands.is_empty() && replica.propose(commands).await.is_err() {
                break;
            }
            sleep(SECOND).await;
        }
        sleep(SECOND).await;
    }
}

/// Starts servers and hosts, and leaves `worker` as the only service, with three tasks.
async fn begin(world: &Arc<World>) {
    let (commits, elections) = (Arc::clone(world), Arc::clone(world));
    tokio::spawn(async move { commits.log.run(&commits).await });
    tokio::spawn(async move { elections.log.elect(&elections).await });
    for server in 0..SERVERS {
        let follower = Arc::clone(world);
        tokio::spawn(async move { follower.log.follow(&follower, server).await });
        world.servers.start(world, server);
    }
    for number in 0..HOSTS {
        tokio::spawn(host::physics(Arc::clone(world), number));
        agent::start(world, number);
    }
    user::begin(world).await;
    let (state, worker) = (world.state(), service("worker"));
    let others = state.services.keys().filter(|id| **id != worker).cloned();
    let mut commands: Vec<_> = others
        .map(|id| Command::DeleteService {
            id,
            force: true,
            at: world.now(),
        })
        .collect();
    let id = DocumentId {
        kind: DocumentKind::ScalableTarget,
        name: format!("service/{worker}"),
    };
    commands.push(Command::ChangeDocument {
        id,
        before: None,
        after: Some(String::new()),
    });
    let server = world.servers.life(0).expect("no server was killed yet");
    server
        .replica
        .propose(commands)
        .await
        .expect("there is a leader");
    while !world.state().services[&worker].steady {
        assert!(world.elapsed() < SECOND * 60, "worker does not come up");
        sleep(SECOND).await;
    }
}

/// Returns the load and the sequence of desired counts.
async fn story(world: &Arc<World>, plant: Plant) -> (f64, Vec<u32>) {
    begin(world).await;
    let mut random = Random::new(world.seed, "scaling");
    let (load, rules) = (random.between(20, 450) as f64, rules(&mut random));
    let (samples, worker) = (Samples::default(), service("worker"));
    for server in 0..SERVERS {
        tokio::spawn(autoscale(
            Arc::clone(world),
            server,
            rules.clone(),
            Arc::clone(&samples),
            plant,
        ));
    }
    let mut counts = Vec::new();
    for _ in 0..240 {
        let state = world.state();
        let running = state
            .live_tasks_of(&worker)
            .filter(|task| task.running_since.is_some());
        lock(&samples).insert(world.now(), load / running.count() as f64);
        counts.push(state.services[&worker].spec.desired_count);
        let killed = world.log.leader().filter(|_| random.chance(3));
        if let Some(leader) = killed {
            world.servers.crash(world, leader, true);
        }
        sleep(SECOND).await;
        if let Some(leader) = killed {
            world.servers.start(world, leader);
        }
    }
    counts.dedup();
    (load, counts)
}

fn run(seed: u64, plant: Plant) -> (f64, Vec<u32>) {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_time()
        .start_paused(true)
        .build();
    runtime
        .expect("a runtime without IO can be built")
        .block_on(async {
            let plan = Plan {
                trouble: FaultScope::Servers,
                ..Plan::from_seed(seed)
            };
            let world = World::new(seed, plan, simulation::begin(seed));
            let (load, counts) = story(&world, plant).await;
            println!("seed {seed}: a load of {load} % leads to {counts:?}");
            world.servers.clear();
            for host in &world.hosts {
                host.kill_agent();
            }
            assert!(world.violation().is_none(), "{:?}", world.violation());
            (load, counts)
        })
}

/// Returns whether the count ever changes direction, which violates the invariant.
fn oscillates(counts: &[u32]) -> bool {
    !counts.is_sorted() && !counts.iter().rev().is_sorted()
}

#[test]
fn a_steady_load_makes_no_service_oscillate() {
    for seed in SEEDS {
        let (load, counts) = run(seed, Plant::Nothing);
        assert!(!oscillates(&counts), "seed {seed} oscillates");
        let last = *counts.last().unwrap();
        let cpu = load / f64::from(last);
        assert!(
            cpu <= HIGH && (cpu >= 30.0 || last == 1),
            "seed {seed} ends at {cpu} %"
        );
    }
}

#[test]
fn metrics_that_lag_are_found_by_the_oscillation() {
    assert!(
        SEEDS
            .into_iter()
            .any(|seed| oscillates(&run(seed, Plant::MetricsLag).1))
    );
}
