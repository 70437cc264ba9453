use super::*;
use crate::config::Config;
use roadstead_client::proto::agent::DesiredTask;

fn session(directory: &std::path::Path) -> Session {
    let address = std::net::IpAddr::from([127, 0, 0, 1]);
    let mut config = Config::new("c".into(), directory.into(), address, "/bin/ctl".into());
    // Use a name that no real agent has, because the session accesses that agent's secrets directory.
    config.name = "nobody".into();
    let (desired, _) = watch::channel(None);
    let (_, report) = watch::channel(TaskReport::default());
    Session {
        gpus: gpu::Monitor::new(Vec::new()),
        disk_pressure: watch::channel(false).1,
        control_plane: ControlPlane::new(vec!["unix:/nowhere".parse().unwrap()]),
        identity: Identity::load(directory).unwrap(),
        register: Register::default(),
        forwarding: Arc::default(),
        records: Records::open(directory.join("tasks")).unwrap(),
        volumes: Volumes::new(directory.join("volumes")),
        secrets: Secrets::new(&config),
        desired,
        report,
        leaving: tokio_util::sync::CancellationToken::new(),
        end_notice: watch::channel(String::new()).1,
        streams: mpsc::channel(1).0,
        usage: mpsc::channel(1).0,
        revision: 0,
        volume_jobs: Default::default(),
        network: None,
        registry: None,
    }
}

fn set(control_plane_id: &str, revision: u64) -> DesiredTasks {
    DesiredTasks {
        revision,
        control_plane_id: control_plane_id.into(),
        tasks: vec![DesiredTask::default(); usize::try_from(revision).unwrap()],
        servers: Vec::new(),
        removed_volumes: Vec::new(),
        namesake_volumes: Vec::new(),
        images: None,
        volumes: None,
    }
}

#[test]
fn an_older_set_and_a_stranger_s_set_change_nothing() {
    let directory = tempfile::tempdir().unwrap();
    let mut session = session(directory.path());
    let mut sizes = Vec::new();
    for set in [
        set("one", 3),
        set("one", 2),
        set("two", 9),
        set("one", 3),
        set("one", 4),
    ] {
        session.take(set).unwrap();
        sizes.push(session.desired.borrow().as_ref().map(|tasks| tasks.len()));
    }
    assert_eq!(sizes, [3, 3, 3, 3, 4].map(Some));
}
