use super::*;
use crate::task::fixture::{now, task};
use crate::task::{Attachment, Exit, Image, NetworkMode, Now};

const TIMEOUT: Duration = Duration::from_secs(30);
const SETTINGS: Settings = Settings {
    stop_timeout: TIMEOUT,
    stopped_task_retention: Duration::from_secs(3600),
    stopped_task_bytes: u64::MAX,
};

fn image() -> Image {
    Image {
        digest: "sha256:x".into(),
        pull_error: None,
        health_check: None,
        stop_signal: 3,
        volumes: Vec::new(),
    }
}

fn actions(task: &Task, now: Now) -> Vec<String> {
    let tasks = BTreeMap::from([(task.definition.id.clone(), task.clone())]);
    let plan = plan(&tasks, SETTINGS, now);
    let names = plan.actions.iter().map(|action| match action {
        Action::Watch { container, .. } => format!("watch {container}"),
        Action::Signal {
            container, signal, ..
        } => format!("signal {container} {signal}"),
        Action::Kill { container, .. } => format!("kill {container}"),
        Action::Pull { .. } => "pull".to_owned(),
        Action::Drain { .. } => "drain".to_owned(),
        Action::PreStop { container, .. } => format!("pre-stop {container}"),
        Action::ListPorts { .. } => "list ports".to_owned(),
        Action::Launch { container, .. } => format!("launch {container}"),
        Action::CheckPorts { container, .. } => format!("check ports {container}"),
        Action::Probe { container, .. } => format!("probe {container}"),
        Action::Release { container, .. } => format!("release {container}"),
        Action::Remove { .. } => "remove".to_owned(),
        Action::GiveUp { container, .. } => format!("give up {container}"),
        Action::Forget { .. } => "forget".to_owned(),
    });
    names.collect()
}

fn run(task: &mut Task, container: usize, now: Now) {
    task.launch_begins(container, Attachment::default());
    task.launched(container, now);
}

#[test]
fn containers_start_in_order_when_every_image_is_here() {
    let now = now();
    let mut task = task("a1", &["first", "second"]);
    assert_eq!(actions(&task, now), ["pull"]);
    task.pulled(vec![Ok(image()), Ok(image())], now);
    assert_eq!(actions(&task, now), ["launch 0"]);
    task.launch_begins(0, Attachment::default());
    assert!(actions(&task, now).is_empty());
    task.launched(0, now);
    assert_eq!(actions(&task, now), ["watch 0", "launch 1"]);
    run(&mut task, 1, now);
    assert_eq!(actions(&task, now), ["watch 0", "watch 1"]);
}

#[test]
fn a_stop_signals_the_container_and_then_kills_it() {
    let now = now();
    let mut task = task("a1", &["web"]);
    task.pulled(vec![Ok(image())], now);
    run(&mut task, 0, now);
    task.want(DesiredTaskState::Stopped, now);
    assert_eq!(actions(&task, now), ["watch 0", "signal 0 3"]);
    task.signalled(0, now);
    assert_eq!(actions(&task, now), ["watch 0"]);
    let tasks = BTreeMap::from([(task.definition.id.clone(), task.clone())]);
    let wake = plan(&tasks, SETTINGS, now).wake;
    assert_eq!(wake, Some(now.monotonic + TIMEOUT));
    let later = Now {
        monotonic: now.monotonic + TIMEOUT,
        ..now
    };
    assert_eq!(actions(&task, later), ["watch 0", "kill 0"]);
    task.killed(0);
    assert_eq!(actions(&task, later), ["watch 0"]);
}

#[test]
fn a_definition_s_own_stop_timeout_is_kept() {
    let now = now();
    let mut task = task("a1", &["web"]);
    task.containers[0].definition.stop_timeout = Some(2);
    task.pulled(vec![Ok(image())], now);
    run(&mut task, 0, now);
    task.want(DesiredTaskState::Stopped, now);
    task.signalled(0, now);
    let later = Now {
        monotonic: now.monotonic + Duration::from_secs(2),
        ..now
    };
    assert_eq!(actions(&task, later), ["watch 0", "kill 0"]);
}

#[test]
fn a_stopped_container_is_released_and_a_task_removed_when_it_left_the_set() {
    let now = now();
    let mut task = task("a1", &["web"]);
    task.want(DesiredTaskState::Stopped, now);
    assert_eq!(actions(&task, now), ["release 0"]);
    task.released(0);
    assert!(actions(&task, now).is_empty());
    task.want(DesiredTaskState::Gone, now);
    assert_eq!(actions(&task, now), ["remove"]);
    task.removed();
    assert!(actions(&task, now).is_empty(), "its log may still be read");
    let later = Now {
        wall: now.wall + 3_600_000,
        ..now
    };
    assert_eq!(actions(&task, later), ["forget"]);
}

#[test]
fn a_stop_signal_that_is_refused_for_good_ends_in_a_kill() {
    let now = now();
    let mut task = task("a1", &["web"]);
    task.pulled(vec![Ok(image())], now);
    run(&mut task, 0, now);
    task.want(DesiredTaskState::Stopped, now);
    let at = |seconds| Now {
        monotonic: now.monotonic + Duration::from_secs(seconds),
        ..now
    };
    task.stop_refused(0, at(0));
    task.stop_refused(0, at(29));
    assert_eq!(actions(&task, at(29)), ["watch 0", "signal 0 3"]);
    assert_eq!(actions(&task, at(30)), ["watch 0", "kill 0"]);
}

#[test]
fn nothing_is_launched_for_a_task_that_ends() {
    let now = now();
    let mut task = task("a1", &["web", "side"]);
    task.pulled(vec![Ok(image()), Ok(image())], now);
    run(&mut task, 0, now);
    task.want(DesiredTaskState::Gone, now);
    assert_eq!(actions(&task, now), ["watch 0", "signal 0 3", "release 1"]);
}

#[test]
fn the_container_that_holds_the_network_of_all_is_released_last() {
    let now = now();
    let mut task = task("a1", &["init", "web"]);
    task.definition.network_mode = NetworkMode::Awsvpc;
    task.containers[0].definition.essential = Some(false);
    task.pulled(vec![Ok(image()), Ok(image())], now);
    run(&mut task, 0, now);
    let exit = Exit::Code {
        code: 0,
        out_of_memory: None,
    };
    task.exited(0, exit, now);
    assert_eq!(actions(&task, now), ["launch 1"]);
    assert!(task.joins(1), "the network of the first would be made anew");
    run(&mut task, 1, now);
    assert_eq!(actions(&task, now), ["watch 1"]);
    task.exited(1, exit, now);
    assert_eq!(actions(&task, now), ["release 1"]);
    task.released(1);
    assert_eq!(actions(&task, now), ["release 0"]);
}

#[test]
fn the_network_of_all_is_given_back_also_by_a_container_that_never_ran() {
    let now = now();
    let mut task = task("a1", &["init", "web"]);
    task.definition.network_mode = NetworkMode::Awsvpc;
    let address = Some([10, 0, 0, 2].into());
    let bindings = Vec::new();
    task.containers[0].phase = Phase::Stopped;
    task.launch_begins(1, Attachment { address, bindings });
    assert!(!task.joins(1), "nobody has made a network yet");
    task.launched(1, now);
    assert_eq!(task.attachment(0).address, address);
    task.definition.network_mode = NetworkMode::Bridge;
    assert_eq!(task.attachment(0).address, None);
}

#[test]
fn a_task_waits_until_the_previous_user_of_its_gpu_has_stopped() {
    let now = now();
    let with_gpu = |id, gpu: &str| {
        let mut task = task(id, &["web"]);
        task.definition.gpus.insert(gpu.into(), "web".into());
        task.pulled(vec![Ok(image())], now);
        task
    };
    let launches = |old: &Task, gpu| {
        let tasks =
            [old.clone(), with_gpu("b2", gpu)].map(|task| (task.definition.id.clone(), task));
        let actions = plan(&tasks.into(), SETTINGS, now).actions;
        actions
            .iter()
            .any(|action| matches!(action, Action::Launch { .. }))
    };
    let mut old = with_gpu("a1", "GPU-a");
    run(&mut old, 0, now);
    old.want(DesiredTaskState::Gone, now);
    assert!(!launches(&old, "GPU-a"));
    assert!(launches(&old, "GPU-b"));
    old.containers[0].phase = Phase::Stopped;
    assert!(launches(&old, "GPU-a"));
}

#[test]
fn cleanup_waits_briefly_for_launches_that_do_not_wait_for_it() {
    let at = |milliseconds: i64| Now {
        wall: 1_000_000 + milliseconds,
        ..now()
    };
    let [mut old, mut new, waiting] = ["a1", "a2", "a3"].map(|id| {
        let mut task = task(id, &["web"]);
        task.pulled(vec![Ok(image())], at(0));
        task
    });
    run(&mut old, 0, at(0));
    old.want(DesiredTaskState::Stopped, at(0));
    old.exited(0, Exit::Vanished, at(0));
    let releases = |others: &[&Task], milliseconds| {
        let tasks = others
            .iter()
            .copied()
            .chain([&old])
            .map(|task| (task.definition.id.clone(), task.clone()));
        let plan = plan(&tasks.collect(), SETTINGS, at(milliseconds));
        let releases = plan
            .actions
            .iter()
            .any(|action| matches!(action, Action::Release { .. }));
        assert!(releases || plan.wake.is_some());
        releases
    };
    assert!(releases(&[], 0));
    new.launch_begins(0, Attachment::default());
    assert!(!releases(&[&new], 1999) && releases(&[&new], 2000));
    assert!(!releases(&[&new, &waiting], 0) && releases(&[&new, &waiting], 100));
    new.launched(0, at(500));
    assert!(!releases(&[&new], 599) && releases(&[&new], 600));
}
