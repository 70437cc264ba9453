//! The leases of tasks whose volumes have automatic failover.

use crate::instance::{Instance, get, until};
use crate::tasks::{container, id, task, web};

#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn a_paused_task_resumes_only_if_the_control_plane_knows_it() {
    let instance = Instance::start().await;
    let control_plane = &instance.control_plane;
    // If it resumed, it would outlast this test's deadline.
    let mut writer = container("writer", "trap '' TERM; sleep 600");
    writer.stop_timeout = Some(120);
    let (forgotten, known) = (task(1, vec![writer]), task(2, vec![web()]));
    control_plane.desire(vec![forgotten.clone(), known.clone()]);
    control_plane.status(&id(1), "RUNNING").await;
    let running = control_plane.status(&id(2), "RUNNING").await;
    let port = running.containers[0].port_bindings[0].host_port;
    until("reached", || get("127.0.0.1", port).is_some()).await;

    control_plane.desire_with_lease(vec![forgotten, known.clone()], Some(0));
    until("paused", || get("127.0.0.1", port).is_none()).await;
    let writer = format!("{}-0", id(1));
    assert!(!instance.pids(&writer).is_empty());

    control_plane.desire_with_lease(vec![known], None);
    until("killed", || instance.pids(&writer).is_empty()).await;
    until("resumed", || get("127.0.0.1", port).is_some()).await;
    instance.remove().await;
}
