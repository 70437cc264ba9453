//! Data written by older versions is on users' disks, so it must still load.
//!
//! `snapshots/N.state` is an encoded state, and `snapshots/N.log` holds the commands that produced it. A format change
//! adds a pair and keeps the others. `UPDATE=1` regenerates the newest pair while it is unreleased. N numbers the
//! pairs, not the formats: from 13 on, pair N is stored format N - 1.

use std::fs;
use std::path::{Path, PathBuf};

use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::service::comparison::Verdict;
use roadstead_core::state::service::{CircuitBreaker, DeploymentStrategy};
use roadstead_core::{ClusterState, Command, msgpack};

use crate::strategies::by;
use crate::world::{Step, World};

const NEWEST: u32 = 16;

fn path(version: u32, kind: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/snapshots")
        .join(format!("{version}.{kind}"))
}

/// Builds a state that exercises every feature.
fn eventful() -> World {
    let mut world = World::deploying_by(by(DeploymentStrategy::Canary));
    world.take(&Step::Update(0));
    world.monitor(Verdict::MoreErrors);
    world.monitor(Verdict::NotWorse);
    world.settle();
    for step in [
        Step::Update(0),
        Step::Pass,
        Step::TaskProgresses(0),
        Step::TargetAnswers(0),
        Step::Pass,
        Step::TargetFails(1),
        Step::TaskDies(2),
        Step::UserStopsTask(3),
        Step::Drain(1, true),
        Step::Pass,
    ] {
        world.take(&step);
    }
    let breaker = CircuitBreaker {
        enable: true,
        rollback: true,
        ..CircuitBreaker::default()
    };
    world.roll_to_broken_revisions(50, 200, Some(breaker));
    world.live_on();
    world.let_a_server_join();
    world.keep_logs_for_a_week();
    world.keep_secrets();
    world.keep_a_volume();
    world.keep_a_task_network();
    world.make_web_scalable();
    world.take(&Step::Remember);
    world.take(&Step::PolicyScales(7));
    world.keep_a_schedule_and_a_daemon();
    world.add_terraform_resources();
    world.keep_images().expect("no rule refuses them");
    world.keep_a_console_session();
    world.add_format_12_data();
    world.rotate_revoke_and_restore();
    // A restore of the control plane would drop the running jobs.
    world.keep_volume_jobs();
    world.add_format_13_data();
    world.add_format_14_data();
    world.add_format_15_data();
    let minute = std::time::Duration::from_secs(60);
    world
        .pause(0, Some(minute))
        .expect("web has a target group");
    world
}

#[test]
fn every_stored_state_and_log_still_loads() {
    if std::env::var_os("UPDATE").is_some() {
        let (state, log) = eventful().into_parts();
        fs::write(path(NEWEST, "state"), msgpack::encode(&state).unwrap()).unwrap();
        fs::write(path(NEWEST, "log"), msgpack::encode(&log).unwrap()).unwrap();
    }
    for version in 1..=NEWEST {
        let state: ClusterState =
            msgpack::decode(&fs::read(path(version, "state")).unwrap()).unwrap();
        let log: Vec<Command> = msgpack::decode(&fs::read(path(version, "log")).unwrap()).unwrap();
        assert!(!state.join_tokens.is_empty() && !state.servers.is_empty());
        assert!(state.identity.authority.is_some());
        assert_eq!(state.log_groups.is_empty(), version < 3);
        assert_eq!(state.secrets.is_empty(), version < 4);
        assert_eq!(state.volumes.is_empty(), version < 5);
        assert_eq!(state.access_keys.is_empty(), version < 6);
        assert_eq!(state.roles.is_empty(), version < 6);
        assert_eq!(state.documents.is_empty(), version < 7);
        assert_eq!(state.schedules.is_empty(), version < 8);
        assert_eq!(state.scaling_activities.is_empty(), version < 9);
        let mut services = state.services.values();
        assert_eq!(
            services.all(|service| service.history.is_empty()),
            version < 8
        );
        assert!(!state.tasks.is_empty() && !state.services.is_empty() && !log.is_empty());
        let mut listeners = state.listeners.values();
        assert!(listeners.any(|listener| !listener.default.forwards().is_empty()));
        let mut replica = ClusterState::default();
        for command in log {
            // The log also contains rejected commands.
            drop(replica.apply(command));
        }
        for state in [&state, &replica] {
            assert_eq!(state.registry.blobs.is_empty(), version < 10);
            assert_eq!(
                state
                    .documents_of(DocumentKind::ConsoleSession)
                    .next()
                    .is_none(),
                version < 11
            );
            assert_eq!(state.trust.predecessor().is_none(), version < 12);
            assert_eq!(state.restore.is_none(), version < 12);
            assert_eq!(state.authors.is_empty(), version < 14);
            assert_eq!(state.storage.deleted.is_empty(), version < 14);
            assert_eq!(
                state
                    .deleted_volumes()
                    .all(|deleted| deleted.secrets.is_empty()),
                version < 15
            );
            assert_eq!(state.storage.disputed.is_empty(), version < 14);
            assert_eq!(state.is_rotating_key(), version >= 14);
            assert_eq!(state.settings.had_strict_permissions, version >= 14);
            assert_eq!(state.settings.encrypted_disks, version >= 14);
            assert_eq!(state.settings.has_safe_defaults, version >= 16);
            assert_eq!(state.storage.jobs.is_empty(), version < 13);
            assert_eq!(state.storage.fences.is_empty(), version < 13);
            assert_eq!(state.storage.repositories.is_empty(), version < 13);
            let mut instances = state.container_instances.values();
            assert_eq!(
                instances
                    .any(|instance| instance.disk_pressure && instance.rejected_clone.is_some()),
                version >= 13
            );
            let mut services = state.services.values();
            assert_eq!(
                services.any(|service| service.pinned_to.is_some()
                    && service.spec.rollout.min_ready_seconds.is_some()),
                version >= 13
            );
            let mut balancers = state.load_balancers.values();
            assert_eq!(
                balancers.any(|balancer| balancer.settings.enforces_security_groups),
                version >= 13
            );
            let mut tasks = state.tasks.values();
            assert_eq!(
                tasks.all(|task| task.assigned_address.is_none()),
                version < 9
            );
        }
        assert!(
            !replica.tasks.is_empty(),
            "the log of version {version} leads nowhere"
        );
    }
}
