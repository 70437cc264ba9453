use super::*;

fn check(start_period: u64) -> Check {
    Check {
        probe: Probe::Tcp { port: 80 },
        interval: Duration::from_secs(10),
        timeout: Duration::from_secs(5),
        retries: 3,
        start_period: Duration::from_secs(start_period),
        start_interval: None,
    }
}

fn failed(why: &str) -> ProbeResult {
    ProbeResult::Failed(why.to_owned())
}

#[test]
fn the_first_probe_does_not_wait_for_an_interval() {
    let now = Instant::now();
    assert_eq!(Health::new(now).due(), Some(now + FIRST_PROBE));
}

/// Fails each probe when it is due, and returns the seconds at which they ran until the container is unhealthy.
fn probes_until_unhealthy(check: &Check, duration: Duration) -> Vec<u64> {
    let start = Instant::now();
    let (mut health, mut seconds) = (Health::new(start), Vec::new());
    while health.status != Status::Unhealthy {
        let due = health.due().unwrap();
        seconds.push((due - start).as_secs());
        health.observe(check, &failed("no"), due + duration);
    }
    seconds
}

#[test]
fn a_starting_container_is_probed_every_second_but_fails_no_sooner() {
    for (start_period, unhealthy_at) in [(0, 35), (60, 85)] {
        let seconds = probes_until_unhealthy(&check(start_period), Duration::ZERO);
        assert_eq!(seconds, Vec::from_iter(1..=unhealthy_at));
    }
}

#[test]
fn slow_checks_and_long_starts_get_fewer_probes() {
    let slow = probes_until_unhealthy(&check(0), Duration::from_secs(4));
    assert_eq!(slow[..3], [1, 7, 15]);
    assert!(probes_until_unhealthy(&check(3600), Duration::ZERO).len() < 700);
}

#[test]
fn retries_failures_in_a_row_make_it_unhealthy_and_one_success_heals() {
    let start = Instant::now();
    let mut health = Health::new(start);
    let mut now = start + Duration::from_secs(10);
    for expected in [Status::Unknown, Status::Unknown, Status::Unhealthy] {
        health.observe(&check(0), &failed("no"), now);
        assert_eq!(health.status, expected);
        now += Duration::from_secs(10);
    }
    health.observe(&check(0), &ProbeResult::Passed, now);
    assert_eq!((health.status, health.failures), (Status::Healthy, 0));
}

#[test]
fn failures_in_the_start_period_do_not_count_until_a_success_ends_it() {
    let start = Instant::now();
    let mut health = Health::new(start);
    let at = |seconds| start + Duration::from_secs(seconds);
    health.observe(&check(60), &failed("no"), at(20));
    health.observe(&check(60), &failed("no"), at(30));
    assert_eq!(health.failures, 0);
    health.observe(&check(60), &ProbeResult::Passed, at(40));
    health.observe(&check(60), &failed("no"), at(50));
    assert_eq!((health.status, health.failures), (Status::Healthy, 1));
}

#[test]
fn the_reported_failure_is_the_first_and_then_the_decisive_one() {
    let start = Instant::now();
    let mut health = Health::new(start);
    let mut failures = Vec::new();
    for (number, why) in ["a", "b", "c", "d"].into_iter().enumerate() {
        let now = start + Duration::from_secs(10) * u32::try_from(number + 1).unwrap();
        health.observe(&check(0), &failed(why), now);
        failures.push(health.failure().unwrap().to_owned());
    }
    assert_eq!(failures, ["a", "a", "c", "c"]);
    health.observe(&check(0), &ProbeResult::Passed, start);
    health.observe(&check(0), &failed("once"), start + Duration::from_secs(90));
    assert_eq!((health.status, health.failure()), (Status::Healthy, None));
}

#[test]
fn the_output_of_a_slow_start_is_updated_twice_a_minute() {
    let start = Instant::now();
    let mut health = Health::new(start);
    let reported = [10, 20, 30, 40, 50, 60, 70].map(|seconds| {
        let now = start + Duration::from_secs(seconds);
        let is_changed = health.observe(&check(600), &failed(&format!("{seconds}%")), now);
        health
            .failure()
            .filter(|_| is_changed)
            .unwrap_or("")
            .to_owned()
    });
    assert_eq!(reported, ["10%", "", "", "40%", "", "", "70%"]);
}

#[test]
fn an_adopted_container_keeps_its_status_and_its_age() {
    let now = Instant::now();
    let mut health = Health::new(now);
    health.observe(&check(0), &ProbeResult::Passed, now);
    let text = serde_json::to_string(&health).unwrap();
    let mut kept: Health = serde_json::from_str(&text).unwrap();
    assert_eq!(kept.due(), None);
    kept.resume(now, Duration::from_secs(3));
    assert_eq!((kept.status, kept.due()), (Status::Healthy, Some(now)));
}

#[test]
fn a_check_has_the_defaults_of_ecs() {
    let definition = HealthCheck {
        command: vec!["CMD-SHELL".into(), "exit 0".into()],
        ..HealthCheck::default()
    };
    let check = Check::of(&definition).unwrap();
    let shell = ["/bin/sh", "-c", "exit 0"].map(str::to_owned);
    assert_eq!(check.probe, Probe::Command(shell.to_vec()));
    assert_eq!(check.interval, Duration::from_secs(30));
    assert_eq!((check.timeout, check.retries), (Duration::from_secs(5), 3));
    assert_eq!(check.start_period, Duration::ZERO);
}

#[test]
fn a_check_without_a_command_is_no_check() {
    for command in [vec![], vec!["NONE"], vec!["CMD"]] {
        let definition = HealthCheck {
            command: command.into_iter().map(str::to_owned).collect(),
            ..HealthCheck::default()
        };
        assert_eq!(Check::of(&definition), None);
    }
}

#[test]
fn a_task_is_as_healthy_as_its_worst_essential_container() {
    use Status::{Healthy, Unhealthy, Unknown};
    let of = |list: &[(bool, Status)]| of_task(list.iter().copied());
    assert_eq!(of(&[]), Unknown);
    assert_eq!(of(&[(true, Healthy)]), Healthy);
    assert_eq!(of(&[(true, Healthy), (true, Unknown)]), Unknown);
    assert_eq!(of(&[(true, Unknown), (true, Unhealthy)]), Unhealthy);
    assert_eq!(of(&[(true, Healthy), (false, Unhealthy)]), Healthy);
}
