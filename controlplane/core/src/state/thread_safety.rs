//! States once that `ClusterState` is `Send` and `Sync`.
//!
//! The compiler would infer both, but it cannot cache the proof for the recursive types of `imbl`, and repeats it for every future that
//! holds a state. That took most of the server's compile time.

#![expect(
    unsafe_code,
    reason = "`fields_are_send_and_sync` proves both implementations"
)]

use super::ClusterState;

// SAFETY: every field is `Send`, as checked below.
unsafe impl Send for ClusterState {}
// SAFETY: every field is `Sync`, as checked below.
unsafe impl Sync for ClusterState {}

/// Fails to compile if a field is missing from the list, or is not `Send` and `Sync`.
#[expect(dead_code, reason = "it only has to compile")]
fn fields_are_send_and_sync(state: &ClusterState) -> impl Send + Sync {
    macro_rules! all_fields {
        ($($field:ident)+) => {{
            let ClusterState { $($field),+ } = state.clone();
            ($($field),+)
        }};
    }
    all_fields!(
        identity version routing_version routes_version whole_table_version clusters families task_definitions services
        tasks container_instances load_balancers target_groups listeners load_balancer_nodes certificates
        sealing_key key_rotation join_tokens servers log_groups volumes removed_volumes secrets
        parameters environment_files access_keys roles alarms scaling_activities schedules
        documents network registry trust restore settings storage authors releases declarations removals task_index previews
    )
}
