//! Waits, which the server's tests cannot reach without time passing.

use std::collections::BTreeMap;
use std::time::Duration;

use roadstead_core::state::document::stack::{STUCK_AFTER, Stack, Status};
use roadstead_core::{ClusterState, Timestamp};
use serde_json::json;

use super::{Attempt, Inputs, Run};
use crate::definition::{Definition, Place};
use crate::graph::Graph;
use crate::readiness::World;
use crate::resource::{Instance, Resource, Wait, Waiting};

/// Returns a new stack whose two resources wait: `Slow` for ever, and `Quick` for its port.
fn waiting_stack() -> Run {
    let stack: Stack =
        serde_json::from_str(include_str!("../../../core/tests/documents/14/Stack.jsonl")).unwrap();
    let mut stack = Stack {
        status: Status::CreateInProgress,
        waiting: None,
        ancestors: Vec::new(),
        ..stack
    };
    stack.operation = roadstead_core::state::document::stack::Operation::default();

    let gateway = json!({"Type": "AWS::EC2::InternetGateway"});
    let template = json!({"Resources": {"Slow": gateway, "Quick": gateway}}).to_string();
    let graph = Graph::new(
        Definition {
            template,
            ..Definition::default()
        },
        Place::default(),
    )
    .unwrap();

    let resource = |wait| Resource {
        current: Some(Instance {
            properties: json!({}),
            ..Instance::default()
        }),
        replaced: Vec::new(),
        undo: None,
        waiting: Some(Waiting {
            wait,
            since: Timestamp(0),
            operation: String::new(),
            reported: None,
        }),
    };
    let resources = BTreeMap::from([
        ("Slow".to_owned(), resource(Wait::Unused)),
        ("Quick".to_owned(), resource(Wait::Port(80))),
    ]);
    Run {
        stack,
        graph: Some(graph),
        resources,
        dry_run: None,
    }
}

/// Takes the first step that is due, and returns whether there was one.
fn step(run: &mut Run, elapsed: Duration, port_error: Option<&str>) -> bool {
    let (state, now) = (ClusterState::default(), Timestamp(0).after(elapsed));
    let world = World {
        state: &state,
        now,
        port_error: &|_| port_error.map(str::to_owned),
        is_routed: true,
        witness: &|_| roadstead_core::deployment::evidence::Evidence::default(),
    };
    let Some(step) = run.due(world).pop() else {
        return false;
    };

    let Attempt::Done(outcome) = run.take(
        &step,
        Inputs {
            responses: &[],
            nonce: "",
            now,
            place: &Place::default(),
        },
    ) else {
        panic!("{step:?} needs a call");
    };
    run.accept(*outcome);
    true
}

#[test]
fn a_stuck_resource_stays_reported_while_others_finish_and_then_times_out() {
    let mut run = waiting_stack();
    while step(&mut run, STUCK_AFTER * 2, None) {}
    assert!(run.resources["Quick"].waiting.is_none());
    assert_eq!(
        run.stack.waiting,
        Some((Timestamp(0), "Slow: It is not ready yet.".to_owned()))
    );

    assert!(step(&mut run, Duration::from_hours(4), None));
    assert_eq!(run.stack.status, Status::RollbackInProgress);
    assert!(run.stack.reason.unwrap().contains("within 3 hours"));
}

#[test]
fn a_port_that_cannot_be_opened_fails_the_stack() {
    let mut run = waiting_stack();
    assert!(step(&mut run, Duration::ZERO, Some("address in use")));
    assert_eq!(
        run.stack.reason.unwrap(),
        "Quick failed: A load balancer cannot open port 80: address in use"
    );
}
