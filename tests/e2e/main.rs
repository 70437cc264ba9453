//! The end-to-end tests: real binaries on a real containerd. Each module is named after a promise to users.
//!
//! They are one binary, so that the harness is compiled and linked once. nextest runs each test in a process and a network of its own:
//! see `isolate.sh` and `.config/nextest.toml`.

mod acknowledged_writes_survive;
mod attacks_are_held;
mod aws_clients;
mod bad_commands_are_refused;
mod clusters_are_left_alone;
mod commands_need_no_file;
mod compose_files_run;
mod console;
mod containers_are_reached;
mod containers_match_docker;
mod databases_keep_their_rows;
mod decisions_say_why;
mod ecs_clusters_are_imported;
mod ecs_definitions_run_unchanged;
mod faults_are_reported;
mod files_are_applied;
mod five_hosts;
mod floods_are_bounded;
#[allow(
    dead_code,
    clippy::unwrap_used,
    reason = "of the load balancer's own tests, which need more of it"
)]
#[path = "../../lb/tests/lb/harness/frames.rs"]
mod frames;
mod handovers_lose_no_request;
mod hosts_follow_the_load;
mod hosts_run_on_ec2;
mod hosts_survive_power_loss;
mod images_are_kept;
mod images_come_from_registries;
mod linearizability;
mod load_balancer_guide;
mod load_balancers_say_what_they_do;
mod manual;
mod metrics_are_kept;
mod mistakes_say_what_to_do;
mod on_call_is_told_and_finds_logs;
mod other_clients_get_their_answer;
mod projects;
mod regions_serve_the_world;
mod released_data;
mod requests_are_read_as_they_are_meant;
mod rollouts_judge_and_undo;
mod rollouts_lose_no_request;
mod rollouts_survive_the_server;
mod secrets_reach_containers_alone;
mod servers_compare_their_state;
mod services_scale;
mod stopped_tasks_say_why;
mod tasks_are_reached_behind_firewalls;
mod tasks_find_their_architecture;
mod tasks_get_their_own_gpus;
mod tasks_go_where_they_belong;
mod tasks_outlive_agent_and_containerd;
mod tasks_reach_each_other;
mod three_servers_outlive_any_one;
mod tutorial;
mod volumes_outlive_deployments;
mod volumes_survive_their_host;
mod websockets_of_others;

/// Fails the test if a step takes longer than a minute. `frames` expects this function beside it.
async fn within<F: Future>(future: F) -> F::Output {
    let ended = tokio::time::timeout(std::time::Duration::from_secs(60), future).await;
    ended.expect("it ends in time")
}
