use super::*;
use crate::config::Config;
use crate::task::fixture::desired;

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
        load: watch::Sender::default().subscribe(),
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
        views: Arc::default(),
        images: watch::Sender::default(),
    }
}

fn set(control_plane_id: &str, revision: u64) -> DesiredTasks {
    DesiredTasks {
        revision,
        control_plane_id: control_plane_id.into(),
        tasks: vec![DesiredTask::default(); usize::try_from(revision).unwrap()],
        ..DesiredTasks::default()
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

#[test]
fn a_running_task_gets_its_definition_from_the_last_set() {
    let directory = tempfile::tempdir().unwrap();
    let mut session = session(directory.path());
    let mut task = desired("a1", &["web"]);
    let by_id = |id: &str, revision| DesiredTasks {
        tasks: Vec::new(),
        running_task_ids: vec![id.to_owned()],
        ..set("one", revision)
    };
    let tasks = vec![task.clone(), desired("b2", &["web"])];
    session
        .take(DesiredTasks {
            tasks,
            ..set("one", 1)
        })
        .unwrap();
    session.take(by_id("a1", 2)).unwrap();
    task.known_status = "RUNNING".to_owned();
    assert_eq!(*session.last_set(), [task.clone()]);

    // Accepting the rest of this set would stop a task.
    let error = session.take(by_id("b2", 3)).unwrap_err();
    assert!(matches!(error, SessionError::UnknownTask), "{error}");
    assert_eq!(*session.last_set(), [task]);
}
