//! The messages that the loss, move and failover of a volume cause.

use roadstead_core::health::{self, Health, HealthObservations};
use roadstead_core::notify::{self, Tracker};
use roadstead_core::state::registry::Bucket;
use roadstead_core::state::volume::{Cause, Phase, VolumeChange};

use crate::fleet::Fleet;
use crate::volume_fleet::data;

/// Runs the leader's incident loop after each second of `step`, and returns the open incidents as `title: cause`.
pub(crate) fn observe(fleet: &mut Fleet, seconds: u32, step: fn(&mut Fleet)) -> Vec<String> {
    let mut tracker = Tracker::default();
    for _ in 0..seconds {
        step(fleet);
        let problems = health::problems(health::rows(
            &fleet.state,
            &HealthObservations::default(),
            fleet.now,
        ));
        for command in tracker.decide(&fleet.state, problems, &[], fleet.now) {
            fleet.apply(command);
        }
    }
    let open = notify::incidents(&fleet.state)
        .into_iter()
        .filter(|incident| incident.resolved_at.is_none());
    open.map(|incident| format!("{}: {}", incident.alert.title, incident.alert.cause))
        .collect()
}

fn run_jobs(fleet: &mut Fleet) {
    fleet.run_jobs_for(1);
}

#[test]
fn a_lost_host_is_one_incident_that_names_only_its_own_services() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.create_writer("moved", &["other"], &[], |_| {});
    let other = crate::volume_fleet::volume("other");
    for host in ["b", "a", "c"].map(roadstead_core::id::ContainerInstanceId::new) {
        if fleet.state.volumes[&other].container_instance != host {
            fleet.start_job(fleet.planner().relocate(&other, Some(&host)));
            fleet.run_jobs_for(20);
        }
    }
    fleet.run_jobs_for(30);
    fleet.set_agent_connected("a", false);
    let [incident] = observe(&mut fleet, 300, run_jobs).try_into().unwrap();
    assert!(incident.starts_with("Host a is down"), "{incident}");
    assert!(
        incident
            .contains("Services that run nowhere else: db. Its volume data has a snapshot from"),
        "{incident}"
    );
    assert!(!incident.contains("moved"), "{incident}");
    assert_eq!(notify::incidents(&fleet.state).len(), 1);
}

#[test]
fn a_host_that_goes_down_after_its_server_was_reported_is_news() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.run_jobs_for(90);
    let server = |id: i64| health::Server {
        id,
        host: Some(format!("10.0.0.{id}")),
        votes: true,
        trouble: (id == 1).then(String::new),
        ..health::Server::default()
    };
    let observed = HealthObservations {
        servers: (1..=3).map(server).collect(),
        ..HealthObservations::default()
    };

    let mut tracker = Tracker::default();
    for second in 0..60 {
        if second == 30 {
            fleet.set_agent_connected("a", false);
        }
        run_jobs(&mut fleet);
        let problems = health::problems(health::rows(&fleet.state, &observed, fleet.now));
        for command in tracker.decide(&fleet.state, problems, &observed.servers, fleet.now) {
            fleet.apply(command);
        }
    }

    let [first, second] = notify::incidents(&fleet.state).try_into().unwrap();
    assert!(first.alert.title.contains("server 1 is down"), "{first:?}");
    assert!(second.alert.title.contains("Host a is down"), "{second:?}");
    assert!(
        second.alert.cause.contains("nowhere else: db"),
        "{second:?}"
    );
    let commands = Vec::from_iter(second.alert.next_step.split('`').skip(1).step_by(2));
    let expected = [
        "ctl volume failover data --cluster default",
        "ctl instance deregister a --force --cluster default",
        "ctl server delete 1",
    ];
    assert_eq!(commands, expected);
}

#[test]
fn the_commands_for_a_lost_host_fail_over_each_group_once_and_end_without_a_snapshot() {
    let mut fleet = Fleet::of_peers(&["a"]);
    fleet.create_writer("db", &["data", "wal"], &[], |_| {});
    fleet.create_writer("cache", &["scratch"], &[("snapshot-every", "off")], |_| {});
    fleet.join_peer("b");
    fleet.run_jobs_for(200);
    fleet.set_agent_connected("a", false);
    observe(&mut fleet, 30, run_jobs);
    let page = notify::incidents(&fleet.state).remove(0).alert.next_step;
    assert_eq!(page.matches("ctl volume failover").count(), 1, "{page}");

    let commands = |fleet: &Fleet| {
        let rows = health::rows(&fleet.state, &HealthObservations::default(), fleet.now);
        let remedies = rows.into_values().filter_map(|row| row.remedy);
        Vec::from_iter(remedies.map(|step| step.command().replace(" --cluster default", "")))
    };
    fleet.start_job(fleet.planner().failover(&data(), None, None));
    fleet.run_jobs_for(30);
    assert_eq!(commands(&fleet), ["ctl instance deregister a --force"]);

    fleet.apply(roadstead_core::Command::DeregisterContainerInstance {
        id: roadstead_core::id::ContainerInstanceId::new("a"),
        force: true,
        at: fleet.now,
    });
    assert_eq!(commands(&fleet), ["ctl volume delete scratch"]);
}

#[test]
fn a_failover_prefers_a_host_that_runs_the_image() {
    for host in ["b", "c"] {
        let mut fleet = Fleet::with_database(&[]);
        let constraint =
            crate::fleet::member_of(&format!("attribute:ecs.availability-zone == {host}"));
        fleet.create("other", 1, |spec| {
            spec.settings.placement_constraints = vec![constraint];
        });
        fleet.run_jobs_for(90);
        fleet.set_agent_connected("a", false);
        let job = fleet.planner().failover(&data(), None, None).unwrap();
        assert_eq!(job.host.as_str(), host);
    }
}

#[test]
fn the_loss_of_an_automatic_failover_is_a_problem_until_it_is_acknowledged() {
    let mut fleet = Fleet::with_database(&[("failover-after", "30s")]);
    fleet.run_jobs_for(60);
    let kept = fleet.state.files_of(&data()).unwrap().generation;
    fleet.set_agent_connected("a", false);
    observe(&mut fleet, 90, run_jobs);
    fleet.set_agent_connected("a", true);
    let [incident] = observe(&mut fleet, 900, run_jobs).try_into().unwrap();
    assert!(
        incident.starts_with(
            "Volume data lost writes in a failover: An automatic failover lost the writes from "
        ),
        "{incident}"
    );
    assert!(
        incident.contains(&format!("only in copy {kept} on host a")),
        "{incident}"
    );
    fleet.assert_data_health(Health::Degraded, "ctl volume failover data --acknowledge");

    fleet
        .change_volumes(VolumeChange::AcknowledgeLosses(data()))
        .unwrap();
    assert!(observe(&mut fleet, 60, run_jobs).is_empty());
}

#[test]
fn a_failover_that_cannot_read_the_bucket_names_a_snapshot_on_a_host() {
    let mut fleet = Fleet::with_database(&[("failover-after", "30s"), ("snapshot-every", "10s")]);
    fleet.run_jobs_for(15);
    let on_host = fleet.state.snapshots_of(&data())[0].1.id.clone();
    let bucket = Bucket {
        url: "https://s3.example/snapshots".to_owned(),
        region: "local".to_owned(),
        secret: String::new(),
    };
    fleet
        .change_volumes(VolumeChange::SetBucket(Some(bucket)))
        .unwrap();
    fleet.run_jobs_for(15);
    fleet.set_agent_connected("a", false);
    let incidents = observe(&mut fleet, 120, |fleet| {
        fleet.run_healthy_for(1);
        if fleet.schedule_jobs().contains(&"failover") {
            fleet.fail_job(Cause::Other);
        }
    });
    let [host, volume] = incidents.try_into().unwrap();
    assert!(host.starts_with("Host a is down"), "{host}");
    let advice = format!(
        "If bucket https://s3.example/snapshots cannot be read, `ctl volume failover data --snapshot {on_host:.8} --cluster default`"
    );
    assert!(
        volume.starts_with("Volume data cannot fail over") && volume.contains(&advice),
        "{volume}"
    );
    assert!(
        fleet
            .planner()
            .failover(&data(), None, None)
            .unwrap()
            .warnings[0]
            .starts_with(&advice)
    );
}

#[test]
fn a_move_is_no_outage_unless_it_takes_too_long() {
    let mut fleet = Fleet::with_database(&[]);
    fleet.run_jobs_for(600);
    let job = fleet.start_job(fleet.planner().relocate(&data(), None));
    fleet
        .change_volumes(VolumeChange::AdvanceJob(job.id, Phase::Ready))
        .unwrap();
    let copy_slowly = |fleet: &mut Fleet| {
        fleet.run_healthy_for(1);
        fleet.schedule_jobs();
    };
    assert!(observe(&mut fleet, 120, copy_slowly).is_empty());
    assert_eq!(fleet.wanted("db"), []);
    fleet.skip_seconds(1800);
    assert!(observe(&mut fleet, 30, copy_slowly)[0].starts_with("Service db is down"));
}
