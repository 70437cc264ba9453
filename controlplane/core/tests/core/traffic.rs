//! Tests for routing requests to a service.

use roadstead_core::{Command, Exception};

use crate::world::World;

#[test]
fn deleting_the_only_listener_of_a_service_is_rejected_with_a_hint() {
    let (mut state, _log) = World::new(100, 200).into_parts();
    let (id, _) = state.listeners.iter().next().unwrap();
    let id = id.clone();
    let refused = state
        .apply(Command::DeleteListener { id, force: false })
        .unwrap_err();
    assert_eq!(refused.exception, Exception::ResourceInUse);
    assert_eq!(
        refused.message,
        "service default/web has no other route for requests to target group 'web'; delete the service, or forward to 'web' from elsewhere first"
    );
}
