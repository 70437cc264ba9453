//! Benchmarks the leader's reconciliation pass over 10,000 mostly idle services. Fails above 50 ms.
//!
//! Each service has three tasks, and one in ten is constrained to one of three zones. Rebalancing is on.

#[path = "../tests/placement/fleet.rs"]
mod fleet;

use std::process::ExitCode;
use std::time::{Duration, Instant};

use roadstead_core::Command;
use roadstead_core::deployment::PassInputs as _;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::plan::Change;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::service::ServiceUpdate;
use roadstead_core::state::task::{HealthStatus, LastStatus};

use fleet::{Fleet, member_of, service};

const SERVICES: usize = 10_000;
const HOSTS: usize = 1_000;
/// The leader's maximum interval between passes. `PASSES` ticks cover three sweeps.
const TICK: Duration = Duration::from_millis(250);
const PASSES: usize = 120;
const LIMIT: Duration = Duration::from_millis(50);

/// Changes the fleet before the pass with the given number.
type Happening = fn(&mut Fleet, usize);

fn main() -> ExitCode {
    let mut fleet = populate();
    println!(
        "\n| a pass over {SERVICES} services on {HOSTS} hosts | median | longest |\n|---|---|---|"
    );
    let happenings: [(&str, Happening); 4] = [
        ("all at rest, with the sweep", |_, _| {}),
        ("a rollout begins before each", roll),
        ("a host joins before each", |fleet, number| {
            fleet.join(&host(HOSTS + number));
        }),
        ("a host is drained before every tenth", drain),
    ];
    let mut longest = Duration::ZERO;
    for (name, happen) in happenings {
        let times = (0..PASSES).map(|number| {
            happen(&mut fleet, number);
            pass(&mut fleet)
        });
        let mut times: Vec<_> = times.collect();
        times.sort();
        println!(
            "| {name} | {:.1?} | {:.1?} |",
            times[PASSES / 2],
            times[PASSES - 1]
        );
        longest = longest.max(times[PASSES - 1]);
    }
    fleet.resting.wake_all();
    println!(
        "| once, the first of a new leader | | {:.1?} |",
        pass(&mut fleet)
    );
    let lost = vec![ContainerInstanceId::new(host(1))];
    let (_, took) = timed(|| {
        fleet.play(Change {
            lost,
            ..Change::default()
        })
    });
    println!("| a whole plan for the loss of a host | | {took:.1?} |");
    if longest > LIMIT {
        eprintln!("a pass took {longest:.1?}, and may take {LIMIT:?}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn populate() -> Fleet {
    let mut fleet = Fleet::new(&[]);
    for number in 0..HOSTS {
        fleet.join(&host(number));
    }
    for number in 0..SERVICES {
        let pinned = number
            .is_multiple_of(10)
            .then(|| member_of("attribute:ecs.availability-zone == a"));
        fleet.create(&format!("service-{number}"), 3, |spec| {
            spec.settings.placement_constraints.extend(pinned);
        });
    }
    for _ in 0..PASSES {
        pass(&mut fleet);
    }
    assert!(fleet.state.services.values().all(|service| service.steady));
    fleet
}

fn host(number: usize) -> String {
    format!("{}{number:031}", ["a", "b", "c"][number % 3])
}

fn roll(fleet: &mut Fleet, number: usize) {
    let update = ServiceUpdate {
        force_new_deployment: true,
        ..ServiceUpdate::default()
    };
    let (id, deployment) = (
        service(&format!("service-{number}")),
        fleet.ids.deployment_id(),
    );
    fleet.apply(Command::UpdateService {
        id,
        update,
        deployment,
        at: fleet.now,
    });
}

fn drain(fleet: &mut Fleet, number: usize) {
    if number.is_multiple_of(10) {
        let id = ContainerInstanceId::new(host(number));
        fleet.apply(Command::SetContainerInstanceStatus {
            id,
            status: InstanceStatus::Draining,
        });
    }
}

/// Runs a pass with agents that respond instantly, and returns the time spent deciding.
fn pass(fleet: &mut Fleet) -> Duration {
    fleet.now = fleet.now.after(TICK);
    let (commands, took) = timed(|| fleet.decide());
    for command in commands {
        let (tasks, status) = match &command {
            Command::StartTasks { tasks, .. } => (
                tasks.iter().map(|task| task.id.clone()).collect(),
                LastStatus::Running,
            ),
            Command::StopTasks { tasks, .. } => (tasks.clone(), LastStatus::Stopped),
            _ => (Vec::new(), LastStatus::Pending),
        };
        fleet.apply(command);
        for task in &tasks {
            fleet.report(task, status, HealthStatus::Healthy);
        }
    }
    took
}

#[expect(
    clippy::disallowed_methods,
    reason = "this measures the core from outside"
)]
fn timed<T>(work: impl FnOnce() -> T) -> (T, Duration) {
    let began = Instant::now();
    (work(), began.elapsed())
}
