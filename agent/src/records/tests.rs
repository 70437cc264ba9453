use std::time::Duration;

use roadstead_client::proto::agent::Drain;
use roadstead_client::proto::ecs::PreStopCommand;
use serde_json::{Value, json};

use super::*;
use crate::task::health::Probe;
use crate::task::{DesiredTaskState, Now, Phase, fixture};

/// Legacy records of a running task and a stopped task.
const RUNNING: &str = include_str!("fixtures/running.json");
const STOPPED: &str = include_str!("fixtures/stopped.json");

struct Bench {
    directory: tempfile::TempDir,
    records: Records,
}

impl Bench {
    fn new() -> Self {
        let directory = tempfile::tempdir().unwrap();
        let records = Records::open(directory.path().to_owned()).unwrap();
        Self { directory, records }
    }

    fn path(&self, task: &str, file: &str) -> PathBuf {
        self.directory.path().join(task).join(file)
    }

    fn write(&self, task: &str, file: &str, text: &str) {
        let path = self.path(task, file);
        fs::create_dir_all(path.parent().unwrap()).unwrap();
        fs::write(path, text).unwrap();
    }

    fn json(&self, task: &str, file: &str) -> Value {
        serde_json::from_slice(&fs::read(self.path(task, file)).unwrap()).unwrap()
    }

    /// Returns a task's record in the unversioned format.
    fn legacy_json(&self, task: &str) -> Value {
        let mut record = self.json(task, RECORD);
        record.as_object_mut().unwrap().remove("version");
        record
    }

    fn only_task(&self) -> Task {
        let kept = self.records.load().unwrap();
        assert!(kept.unreadable.is_empty(), "{:?}", kept.unreadable);
        let mut tasks = kept.tasks.into_values();
        let task = tasks.next().unwrap();
        assert_eq!(tasks.next(), None);
        task
    }
}

/// Strips nulls and empty lists, which both formats treat as absent.
fn meaning(value: Value) -> Value {
    let says = |value: &Value| !value.is_null() && *value != json!([]);
    match value {
        Value::Object(members) => {
            let members = members.into_iter().filter(|(_, value)| says(value));
            members
                .map(|(name, value)| (name, meaning(value)))
                .collect()
        }
        Value::Array(values) => values.into_iter().map(meaning).collect(),
        other => other,
    }
}

#[test]
fn a_kept_task_is_loaded_again_and_a_forgotten_one_is_not() {
    let bench = Bench::new();
    let (one, two) = (fixture::full("a1"), fixture::full("b2"));
    bench.records.keep(&one).unwrap();
    bench.records.keep(&two).unwrap();
    let found = bench.records.find(&two.definition.id).unwrap();
    assert_eq!(found, Some(two.clone()));
    bench.records.forget(&two.definition.id).unwrap();
    assert_eq!(bench.records.find(&two.definition.id).unwrap(), None);
    assert_eq!(bench.only_task(), one);
}

#[test]
fn a_task_directory_without_a_record_is_removed() {
    let bench = Bench::new();
    bench.write("a1", "0/log", "");
    assert!(bench.records.load().unwrap().tasks.is_empty());
    assert!(!bench.path("a1", "").exists());
}

#[test]
fn a_record_without_a_version_is_read_and_replaced_by_a_versioned_one() {
    for text in [RUNNING, STOPPED] {
        let bench = Bench::new();
        let before: Value = serde_json::from_str(text).unwrap();
        let id = before["definition"]["id"].as_str().unwrap().to_owned();
        bench.write(&id, LEGACY_RECORD, text);
        let task = bench.only_task();
        assert_eq!(task.definition.id.as_str(), id);
        bench.records.keep(&task).unwrap();
        assert!(!bench.path(&id, LEGACY_RECORD).exists());
        let mut after = bench.json(&id, RECORD);
        assert_eq!(after["version"].take(), 2);
        assert_eq!(meaning(after), meaning(before));
        assert_eq!(bench.only_task(), task);
    }
}

#[test]
fn a_newer_legacy_record_overrides_the_state_but_not_the_definition() {
    let bench = Bench::new();
    let mut task = fixture::full("a1");
    bench.records.keep(&task).unwrap();
    let mut older = bench.legacy_json("a1");
    older["containers"][0]["definition"]["dockerLabels"] = json!({});
    older["wanted"] = json!("Stopped");
    older["containers"][0]["phase"] = json!("Stopped");
    bench.write("a1", LEGACY_RECORD, &older.to_string());
    task.wanted = DesiredTaskState::Stopped;
    task.containers[0].phase = Phase::Stopped;
    assert_eq!(bench.only_task(), task);
    // After another write, the versioned record takes precedence again.
    task.containers[0].phase = Phase::Released;
    bench.records.keep(&task).unwrap();
    assert_eq!(bench.only_task(), task);
}

#[test]
fn a_legacy_copy_never_overrides_the_record_and_is_deleted_by_the_next_write() {
    let bench = Bench::new();
    let task = fixture::task("a1", &["web"]);
    bench.records.keep(&task).unwrap();
    let mut copy = bench.legacy_json("a1");
    copy["beside"] = json!(RECORD);
    copy["wanted"] = json!("Stopped");

    for text in [copy.to_string().as_str(), "{\"defi"] {
        bench.write("a1", LEGACY_RECORD, text);
        assert_eq!(bench.only_task(), task);

        bench.records.keep(&task).unwrap();
        assert!(!bench.path("a1", LEGACY_RECORD).exists());
    }
}

#[test]
fn an_unreadable_record_is_reported_with_its_readable_port_bindings() {
    let bench = Bench::new();
    bench.records.keep(&fixture::task("a1", &["web"])).unwrap();
    let mut future: Value = serde_json::from_str(RUNNING).unwrap();
    future["version"] = json!(3);
    future["wanted"] = json!("Resting");
    bench.write("b2", RECORD, &future.to_string());
    bench.write("c3", RECORD, "{\"defi");
    let kept = bench.records.load().unwrap();
    assert_eq!(kept.tasks.len(), 1);
    let unreadable = |id| &kept.unreadable[&TaskId::parse(id).unwrap()];
    let error = roadstead_client::with_causes(&unreadable("b2").error);
    assert!(
        error.ends_with("has version 3, and this agent supports versions up to 2"),
        "{error}"
    );
    assert_eq!(unreadable("b2").places[&0].bindings.len(), 1);
    assert!(unreadable("c3").places.is_empty());
}

#[test]
fn a_drain_continues_after_a_restart_until_its_original_deadline() {
    let bench = Bench::new();
    let now = fixture::now();
    let drain = Drain {
        milliseconds: 90_000,
        load_balancers: vec![1],
        http_ports: vec![80],
    };
    let mut task = fixture::full("a1");
    task.want_drain(Some(&drain), now);
    task.want(DesiredTaskState::Stopped, now);
    bench.records.keep(&task).unwrap();

    // The new session repeats the drain.
    let later = Now {
        wall: now.wall + 30_000,
        ..now
    };
    let mut task = bench.only_task();
    task.want_drain(Some(&drain), later);
    let pending = task.stopping.drain.clone().unwrap();
    assert_eq!(pending.remaining(later), Duration::from_secs(60));
    assert_eq!(pending.http_ports, [80]);

    task.drained(0);
    bench.records.keep(&task).unwrap();
    assert_eq!(bench.only_task().stopping.drain, None);
}

#[test]
fn a_finished_pre_stop_command_does_not_run_again_after_a_restart() {
    let bench = Bench::new();
    let mut task = fixture::full("a1");
    let extensions = task.containers[0]
        .definition
        .roadstead
        .get_or_insert_default();
    for name in ["first", "second", "third"] {
        let command = vec![name.to_owned()];
        extensions.pre_stop.push(PreStopCommand { command });
    }

    let time = Duration::from_secs(2);
    task.ran_pre_stop(0, time, None);
    bench.records.keep(&task).unwrap();
    let second = Probe::Command(vec!["second".to_owned()]);
    assert_eq!(bench.only_task().next_pre_stop(0), Some((second, time)));

    // A failure skips the third command.
    task.ran_pre_stop(0, time, Some("exit code 1".to_owned()));
    bench.records.keep(&task).unwrap();
    assert_eq!(bench.only_task().next_pre_stop(0), None);
}
