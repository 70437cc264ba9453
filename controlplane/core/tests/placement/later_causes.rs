//! A second problem arises while the first one is still reported.

use std::sync::Arc;

use roadstead_core::Command;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::notify;
use roadstead_core::state::container_instance::InstanceCondition;

use crate::fleet::Fleet;
use crate::volume_incidents::observe;

const DISK: &str = "The disk is 80% full. Add space.";
const ARCHIVE: &str = "The archive is stalled since 10:15. Check the bucket.";

/// Lets the database warn for a minute, and returns the open incidents.
fn warn(fleet: &mut Fleet, lines: &[&str]) -> Vec<String> {
    let reason = lines
        .first()
        .map(|_| format!("CheckWarning: {}", lines.join(" ")));
    let container = serde_json::json!({"name": "app", "last_status": "Running", "health": "Healthy", "port_bindings": [], "reason": reason});
    let task = fleet.wanted("db")[0].id.clone();
    Arc::make_mut(&mut fleet.state.tasks[&task]).containers =
        vec![serde_json::from_value(container).expect("it is a container")];

    observe(fleet, 60, |fleet| fleet.skip_seconds(1))
}

fn database() -> Fleet {
    Fleet::with_database(&[("snapshot-every", "off")])
}

#[test]
fn a_second_warning_has_its_own_incident_and_resolution() {
    let mut fleet = database();
    let first = warn(&mut fleet, &[DISK]);
    assert_eq!(
        warn(&mut fleet, &["The disk is 93% full. Add space."]),
        first
    );

    let second = format!("Another cause: Service db is degraded: {ARCHIVE}");
    assert_eq!(
        warn(&mut fleet, &[DISK, ARCHIVE]),
        [first[0].clone(), second]
    );

    assert_eq!(warn(&mut fleet, &[DISK]), first);
    assert!(warn(&mut fleet, &[]).is_empty());
    assert_eq!(notify::incidents(&fleet.state).len(), 2);
}

#[test]
fn a_cause_that_returns_is_reported_again() {
    let mut fleet = database();
    assert_eq!(warn(&mut fleet, &[DISK, ARCHIVE]).len(), 1);
    assert_eq!(warn(&mut fleet, &[DISK]).len(), 1);
    assert!(warn(&mut fleet, &[DISK, ARCHIVE])[1].ends_with(ARCHIVE));
}

#[test]
fn the_disk_warning_of_a_host_does_not_hide_the_warning_of_its_service() {
    let mut fleet = database();
    fleet.apply(Command::ReportInstanceCondition {
        id: ContainerInstanceId::new("a"),
        condition: InstanceCondition::DiskPressure(true),
    });
    assert_eq!(warn(&mut fleet, &[]).len(), 1);
    assert!(warn(&mut fleet, &[ARCHIVE])[1].contains(ARCHIVE));
}

#[test]
fn a_check_whose_words_keep_changing_causes_a_limited_number_of_incidents() {
    let mut fleet = database();
    for length in 1..30 {
        warn(&mut fleet, &[&"x".repeat(length)]);
    }
    assert_eq!(notify::incidents(&fleet.state).len(), 11);
}
