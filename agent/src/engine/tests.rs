//! Engine tests, using the fake runtime and a paused clock.

mod fake;

use roadstead_client::proto::agent::ObservedTask;
use tokio::task::JoinHandle;

use super::*;
use crate::task::Exit;
use crate::task::fixture::desired;
use crate::volumes::Volumes;
use fake::{Behaviour, Fake};

struct Bench {
    fake: Fake,
    directory: tempfile::TempDir,
    desired: watch::Sender<Desired>,
    report: watch::Receiver<TaskReport>,
    volumes: Volumes,
    ending: ShutdownSignals,
    engine: JoinHandle<()>,
}

const HOUR: Duration = Duration::from_secs(3600);

async fn engine(fake: &Fake, directory: &tempfile::TempDir, retention: Duration) -> Engine<Fake> {
    let records = Records::open(directory.path().to_owned()).unwrap();
    let pool = Pool::new("10.0.0.0/24".parse().unwrap(), 49_153..=65_535, &[], 0);
    let runtime = Arc::new(fake.clone());
    let settings = plan::Settings {
        stop_timeout: Duration::from_secs(30),
        stopped_task_retention: retention,
        stopped_task_bytes: u64::MAX,
    };
    Engine::restore(
        runtime,
        records,
        pool,
        Volumes::new("/nowhere".into()),
        settings,
    )
    .await
    .unwrap()
}

impl Bench {
    async fn start(fake: Fake, directory: tempfile::TempDir, retention: Duration) -> Self {
        let engine = engine(&fake, &directory, retention).await;
        let volumes = engine.volumes.clone();
        let (desired, wanted) = watch::channel(None);
        let (send, report) = watch::channel(TaskReport::default());
        let ending = ShutdownSignals::default();
        let engine = {
            let ending = ending.clone();
            tokio::spawn(
                async move { engine.run(wanted, mpsc::channel(1).1, &send, &ending).await },
            )
        };
        Self {
            fake,
            directory,
            desired,
            report,
            volumes,
            ending,
            engine,
        }
    }

    async fn new() -> Self {
        Self::start(Fake::default(), tempfile::tempdir().unwrap(), HOUR).await
    }

    fn desire(&self, tasks: Vec<DesiredTask>) {
        self.desired.send_replace(Some(Arc::new(tasks)));
    }

    async fn reports(&mut self, what: impl Fn(&[ObservedTask]) -> bool) -> Vec<ObservedTask> {
        let waiting = self.report.wait_for(|report| what(&report.tasks));
        let found = tokio::time::timeout(Duration::from_secs(600), waiting).await;
        found.expect("it is reported").unwrap().tasks.clone()
    }

    async fn status(&mut self, status: &str) -> ObservedTask {
        let one = |tasks: &[ObservedTask]| matches!(tasks, [t] if t.last_status == status);
        self.reports(one).await.remove(0)
    }

    /// Aborts the engine mid-operation and starts a new one.
    async fn killed_and_restarted(self) -> Self {
        self.killed_and_restarted_with(HOUR).await
    }

    async fn killed_and_restarted_with(self, retention: Duration) -> Self {
        self.engine.abort();
        // The cancellation error is expected.
        let _ = self.engine.await;
        let desired = self.desired.borrow().clone();
        let next = Self::start(self.fake, self.directory, retention).await;
        next.desired.send_replace(desired);
        next
    }
}

fn stopped(task: DesiredTask) -> DesiredTask {
    DesiredTask {
        desired_status: "STOPPED".into(),
        ..task
    }
}

#[tokio::test(start_paused = true)]
async fn a_task_lives_from_its_start_to_its_removal() {
    let mut bench = Bench::new().await;
    bench.desire(vec![desired("a1", &["web", "side"])]);
    bench.status("RUNNING").await;
    bench.desire(vec![stopped(desired("a1", &["web", "side"]))]);
    let task = bench.status("STOPPED").await;
    assert_eq!(task.containers[0].exit_code, Some(143));
    bench.desire(vec![]);
    bench.reports(<[_]>::is_empty).await;
    assert!(bench.fake.running().is_empty());
}

#[tokio::test(start_paused = true)]
async fn a_task_that_failed_keeps_its_record_until_it_is_forgotten() {
    let mut bench = Bench::new().await;
    let failing = Behaviour {
        exits: Some((Duration::from_secs(1), Exit::Vanished)),
        ..Behaviour::default()
    };
    bench.fake.behave("web", failing);
    bench.desire(vec![desired("a1", &["web"])]);
    bench.status("STOPPED").await;
    bench.desire(vec![]);
    bench.reports(<[_]>::is_empty).await;
    let record = bench.directory.path().join("a1/task.json");
    assert!(record.exists());

    bench.desire(vec![stopped(desired("a1", &["web"]))]);
    bench.status("STOPPED").await;
    bench.desire(vec![]);
    bench.reports(<[_]>::is_empty).await;

    let mut bench = bench.killed_and_restarted_with(Duration::ZERO).await;
    bench.desire(vec![desired("b2", &["other"])]);
    bench.status("RUNNING").await;
    assert!(!record.exists(), "nobody has forgotten it");
}

#[tokio::test(start_paused = true)]
async fn a_container_that_ignores_the_signal_is_killed_after_its_time() {
    let mut bench = Bench::new().await;
    let deaf = Behaviour {
        ignores_stop_signal: true,
        ..Behaviour::default()
    };
    bench.fake.behave("deaf", deaf);
    bench.desire(vec![desired("a1", &["deaf"])]);
    bench.status("RUNNING").await;
    let requested_at = Instant::now();
    bench.desire(vec![stopped(desired("a1", &["deaf"]))]);
    let task = bench.status("STOPPED").await;
    assert_eq!(task.containers[0].exit_code, Some(137));
    assert!(requested_at.elapsed() >= Duration::from_secs(30));
}

#[tokio::test(start_paused = true)]
async fn a_volume_is_in_use_until_a_task_that_the_control_plane_forgot_has_stopped() {
    let mut bench = Bench::new().await;
    let deaf = Behaviour {
        ignores_stop_signal: true,
        ..Behaviour::default()
    };
    bench.fake.behave("deaf", deaf);
    bench.desire(vec![DesiredTask {
        volume_generations: [("data".to_owned(), 7)].into(),
        ..desired("a1", &["deaf"])
    }]);
    bench.status("RUNNING").await;
    let forgotten = Instant::now();
    bench.desire(vec![]);
    for (generation, seconds) in [(8, 0), (7, 30)] {
        let copy = ("data".to_owned(), generation);
        bench.volumes.wait_until_unused(&[copy]).await;
        assert_eq!(forgotten.elapsed().as_secs(), seconds);
    }
}

#[tokio::test(start_paused = true)]
async fn a_host_that_is_shut_down_stops_its_tasks_first_and_takes_no_more() {
    let mut bench = Bench::new().await;
    let deaf = Behaviour {
        ignores_stop_signal: true,
        ..Behaviour::default()
    };
    bench.fake.behave("deaf", deaf);
    bench.desire(vec![desired("a1", &["deaf"])]);
    bench.status("RUNNING").await;
    let requested_at = Instant::now();
    bench.ending.leaving.cancel();
    bench.status("STOPPING").await;
    bench.desire(vec![desired("a1", &["deaf"]), desired("b2", &["web"])]);
    bench.engine.await.unwrap();
    assert!(requested_at.elapsed() >= Duration::from_secs(30));
    assert_eq!(bench.fake.launches(), 1);
    let report = bench.report.borrow();
    let reasons = report.tasks.iter().map(|task| &*task.stopped_reason);
    assert!(reasons.eq(["The host was shut down"; 2]), "{report:#?}");
}

#[tokio::test(start_paused = true)]
async fn a_killed_agent_s_containers_are_adopted_and_run_once() {
    let mut bench = Bench::new().await;
    bench.desire(vec![desired("a1", &["web"])]);
    bench.status("RUNNING").await;
    let mut bench = bench.killed_and_restarted().await;
    bench.status("RUNNING").await;
    assert_eq!(bench.fake.launches(), 1);
    let container = bench.fake.running().remove(0);
    let exit = Exit::Code {
        code: 7,
        out_of_memory: None,
    };
    bench.fake.exit(&container, exit);
    let task = bench.status("STOPPED").await;
    assert_eq!(task.containers[0].exit_code, Some(7));
}

#[tokio::test(start_paused = true)]
async fn an_agent_killed_in_mid_launch_launches_once_more_at_most() {
    let mut bench = Bench::new().await;
    let slow = Behaviour {
        start_takes: Duration::from_secs(5),
        ..Behaviour::default()
    };
    bench.fake.behave("slow", slow);
    bench.desire(vec![desired("a1", &["slow"])]);
    let begun = |tasks: &[ObservedTask]| tasks.iter().any(|t| t.pull_stopped_at > 0);
    bench.reports(begun).await;
    let mut bench = bench.killed_and_restarted().await;
    bench.status("RUNNING").await;
    assert_eq!(bench.fake.launches(), 1);
}

#[tokio::test(start_paused = true)]
async fn a_runtime_that_is_away_delays_and_fails_nothing() {
    let mut bench = Bench::new().await;
    bench.fake.reachable(false);
    bench.desire(vec![desired("a1", &["web"])]);
    bench.status("PENDING").await;
    let fake = bench.fake.clone();
    let later = tokio::spawn(async move {
        tokio::time::sleep(Duration::from_secs(60)).await;
        fake.reachable(true);
    });
    let task = bench.status("RUNNING").await;
    assert_eq!(task.stopped_reason, "");
    later.await.unwrap();
}

#[tokio::test(start_paused = true)]
async fn a_failed_start_has_the_stopped_reason_of_ecs() {
    let mut bench = Bench::new().await;
    for (image, behaviour, reason) in [
        (
            "unknown",
            Behaviour {
                pull_error: Some("manifest unknown".into()),
                ..Behaviour::default()
            },
            "CannotPullContainerError: manifest unknown",
        ),
        (
            "broken",
            Behaviour {
                start_error: Some("no such file".into()),
                ..Behaviour::default()
            },
            "CannotStartContainerError: no such file",
        ),
    ] {
        bench.fake.behave(image, behaviour);
        bench.desire(vec![desired(image, &[image])]);
        let task = bench.status("STOPPED").await;
        assert_eq!(task.stop_code, "TaskFailedToStart");
        assert_eq!(task.stopped_reason, reason);
        bench.desire(vec![]);
        bench.reports(<[_]>::is_empty).await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_task_stops_with_a_reason_if_its_record_cannot_be_written() {
    let mut bench = Bench::new().await;
    // Simulates a full disk: the task's directory cannot be created.
    std::fs::write(bench.directory.path().join("a1"), "").unwrap();
    bench.desire(vec![desired("a1", &["web"])]);
    let task = bench.status("STOPPED").await;
    let reason = task.stopped_reason;
    assert!(
        reason.starts_with("CannotCreateContainerError: "),
        "{reason}"
    );
    assert_eq!(bench.fake.launches(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_container_that_the_agent_killed_did_not_run_out_of_memory() {
    let mut bench = Bench::new().await;
    let deaf = Behaviour {
        ignores_stop_signal: true,
        had_kills_for_memory: true,
        ..Behaviour::default()
    };
    bench.fake.behave("deaf", deaf);
    bench.desire(vec![desired("a1", &["deaf"])]);
    bench.status("RUNNING").await;
    bench.desire(vec![stopped(desired("a1", &["deaf"]))]);
    let task = bench.status("STOPPED").await;
    assert_eq!(task.containers[0].exit_code, Some(137));
    assert_eq!(task.containers[0].reason, "");
}

#[tokio::test(start_paused = true)]
async fn two_tasks_never_share_a_port() {
    let mut bench = Bench::new().await;
    let with_port = |id: &str| {
        let mut desired = desired(id, &["web"]);
        desired.network_mode = "bridge".into();
        desired.containers[0].port_mappings = vec![roadstead_client::proto::ecs::PortMapping {
            container_port: Some(80),
            ..Default::default()
        }];
        desired
    };
    bench.desire(vec![with_port("a1"), with_port("b2")]);
    let running = |tasks: &[ObservedTask]| {
        tasks.len() == 2 && tasks.iter().all(|t| t.last_status == "RUNNING")
    };
    let tasks = bench.reports(running).await;
    let ports: BTreeSet<u32> = tasks
        .iter()
        .map(|task| task.containers[0].port_bindings[0].host_port)
        .collect();
    assert_eq!(ports.len(), 2);
}

#[tokio::test(start_paused = true)]
async fn containers_are_ended_without_a_record_but_not_because_it_is_unreadable() {
    let mut bench = Bench::new().await;
    let both = vec![desired("a1", &["web"]), desired("b2", &["web"])];
    bench.desire(both.clone());
    let running = |tasks: &[ObservedTask]| tasks.iter().all(|t| t.last_status == "RUNNING");
    bench
        .reports(|tasks| tasks.len() == 2 && running(tasks))
        .await;
    let path = bench.directory.path().to_owned();
    std::fs::remove_dir_all(path.join("a1")).unwrap();
    std::fs::write(path.join("b2/task.json"), "{").unwrap();
    let mut gone: Vec<DesiredTask> = both.into_iter().map(stopped).collect();
    gone[0].task_id = "c3".into();
    bench.desire(gone);
    let mut bench = bench.killed_and_restarted().await;
    let tasks = bench.reports(|tasks| !tasks.is_empty()).await;
    let ids: Vec<&str> = tasks.iter().map(|task| &*task.task_id).collect();
    assert_eq!(ids, ["c3"], "what is left alone is not reported");
    let running = bench.fake.running();
    assert_eq!(running, [ContainerId::parse("b2-0").unwrap()]);
}
