//! Which messages a channel gets as problems come and go.

use std::time::Duration;

use roadstead_core::Timestamp;
use roadstead_core::health::{self, HealthObservations};
use roadstead_core::notify::rate::{self, Limit, Usage};
use roadstead_core::notify::{self, Tracker};
use roadstead_core::state::document::notification::{Alert, Channel, Incident, Phase, Silence};
use roadstead_core::state::document::{self, Document};

use crate::world::{Step, World};

struct Leader {
    world: World,
    tracker: Tracker,
    channel: Channel,
    /// An instance that has tasks.
    host: usize,
}

impl Leader {
    fn new() -> Self {
        let mut world = World::new(50, 200);
        world.settle();
        let stored = include_str!("../documents/12/NotificationChannel.jsonl")
            .lines()
            .next()
            .expect("a fixture");
        let channel = Channel {
            created_at: Timestamp(0),
            ..serde_json::from_str(stored).expect("a channel")
        };
        Self {
            host: world.instance_of_a_task_of_api(),
            world,
            tracker: Tracker::default(),
            channel,
        }
    }

    fn store<T: Document>(&mut self, name: &str, value: &T) {
        let command = document::replacement(&self.world.state, name, value).expect("it is small");
        self.world.state.apply(command).expect("it is current");
    }

    /// Lets time pass with the host connected or not, while the cluster repairs itself.
    fn run(&mut self, is_connected: bool, seconds: u32) -> &mut Self {
        self.world.take(&Step::Connect(self.host, is_connected));
        let observed = HealthObservations {
            load_balancers: [("lb".to_owned(), None)].into(),
            ..HealthObservations::default()
        };
        for index in 0..seconds as usize / 5 {
            for step in [
                Step::Wait(5),
                Step::Pass,
                Step::TaskProgresses(index),
                Step::TargetAnswers(index),
                Step::DrainEnds(0),
            ] {
                self.world.take(&step);
            }
            let (state, now) = (&mut self.world.state, self.world.now);
            for command in self.tracker.decide(
                state,
                health::problems(health::rows(state, &observed, now)),
                &[],
                now,
            ) {
                state.apply(command).expect("it is current");
            }
        }
        self
    }

    fn deliver(&mut self) -> Vec<String> {
        let mut messages = Vec::new();
        for mut incident in notify::incidents(&self.world.state) {
            while let Some(phase) = incident.owed_to(&self.channel) {
                messages.push(format!("{} {}", incident.alert.kind, phase.name()));
                incident.record_message(&self.channel.name, phase);
                self.store(&incident.name(), &incident);
            }
        }
        messages
    }
}

const NOTHING: [&str; 0] = [];

#[test]
fn a_lost_host_is_reported_once_for_all_its_tasks_and_by_all_leaders() {
    let mut leader = Leader::new();
    assert_eq!(leader.run(false, 60).deliver(), ["instance down"]);
    assert!(
        notify::incidents(&leader.world.state)[0]
            .alert
            .cause
            .contains("api")
    );
    leader.tracker = Tracker::default();
    assert_eq!(leader.run(false, 1800).deliver(), NOTHING);
    assert_eq!(leader.run(true, 1800).deliver(), ["instance resolved"]);
}

#[test]
fn a_lasting_outage_gets_one_reminder_a_day() {
    let mut leader = Leader::new();
    assert_eq!(leader.run(false, 60).deliver(), ["instance down"]);

    let mut ids = std::collections::BTreeSet::new();
    for expected in [
        &NOTHING[..],
        &["instance down"],
        &NOTHING,
        &["instance down"],
    ] {
        leader.world.now = leader.world.now.after(Duration::from_hours(12));
        assert_eq!(leader.run(false, 60).deliver(), expected);
        ids.insert(notify::incidents(&leader.world.state)[0].message_id(Phase::Down));
    }
    assert_eq!(ids.len(), 3, "receivers drop a message with a known ID");
}

#[test]
fn a_restart_is_not_reported_but_flapping_is_reported_once() {
    let mut leader = Leader::new();
    assert_eq!(leader.run(false, 5).run(true, 120).deliver(), NOTHING);
    for _ in 0..20 {
        leader.run(false, 5).run(true, 10);
    }
    assert_eq!(leader.deliver(), ["instance down"]);
}

#[test]
fn a_channel_that_was_unreachable_gets_both_messages_in_order() {
    assert_eq!(
        Leader::new().run(false, 60).run(true, 600).deliver(),
        ["instance down", "instance resolved"]
    );
}

#[test]
fn only_a_problem_that_outlasts_its_silence_is_reported() {
    let mut leader = Leader::new();
    let until = leader.world.now.after(Duration::from_secs(600));
    leader.store(
        "*",
        &Silence {
            pattern: "*".to_owned(),
            until,
            reason: None,
        },
    );
    assert_eq!(
        leader
            .run(false, 60)
            .run(true, 60)
            .run(false, 400)
            .deliver(),
        NOTHING
    );
    assert_eq!(leader.run(false, 100).deliver(), ["instance down"]);
}

/// One channel with its rate limit.
struct Pager {
    channel: Channel,
    usage: Usage,
    incidents: Vec<Incident>,
    now: Timestamp,
}

impl Pager {
    fn new() -> Self {
        Self {
            channel: Leader::new().channel,
            usage: Usage::default(),
            incidents: Vec::new(),
            now: Timestamp(1),
        }
    }

    fn open(&mut self, count: usize, severity: Phase) -> &mut Self {
        for _ in 0..count {
            let key = self.incidents.len().to_string();
            let alert = Alert {
                title: format!("Service {key} is {}", severity.name()),
                key,
                severity,
                ..Alert::default()
            };
            self.incidents.push(Incident::new(alert, self.now));
        }
        self
    }

    fn resolve_all(&mut self) -> &mut Self {
        for incident in &mut self.incidents {
            incident.resolved_at = incident.resolved_at.or(Some(self.now));
        }
        self
    }

    fn stored(&mut self, copy: &Incident) -> &mut Incident {
        let mut incidents = self.incidents.iter_mut();
        incidents
            .find(|incident| incident.alert.key == copy.alert.key)
            .expect("it is stored")
    }

    /// Returns the number of separate messages, and the summary.
    fn deliver_after(&mut self, minutes: u64) -> (usize, Option<String>) {
        self.now = self.now.after(Duration::from_mins(minutes));
        let batch = self.usage.batch(&self.channel, &self.incidents, self.now);
        let name = self.channel.name.clone();
        for (incident, phase) in &batch.separate {
            self.stored(incident).record_message(&name, *phase);
            if *phase != Phase::Resolved {
                self.usage.record(Limit::Messages, &name, self.now);
            }
        }
        for (incident, phase) in &batch.summarized {
            self.stored(incident)
                .record_summary(&name, incident, *phase);
        }
        let summary = rate::summary(&batch.summarized).map(|(Incident { alert, .. }, phase)| {
            self.usage.record(Limit::Summaries, &name, self.now);
            format!("[{}] {}. {}", phase.name(), alert.title, alert.cause)
        });
        (batch.separate.len(), summary)
    }

    fn owes_nothing(&self) -> bool {
        self.incidents
            .iter()
            .all(|incident| incident.owed_to(&self.channel).is_none())
    }
}

#[test]
fn a_mass_incident_is_summarized_and_each_separate_message_is_resolved() {
    let mut pager = Pager::new();
    let (separate, summary) = pager
        .open(99, Phase::Degraded)
        .open(1, Phase::Down)
        .deliver_after(0);
    let summary = summary.unwrap();
    assert_eq!(separate, 30);
    for part in [
        "[down] Summary of incidents: 70 open, 0 resolved.",
        "limit of 30 messages in 60 minutes",
        "minutes. Service 99 is down. Service 30 is degraded.",
        "And 60 more.",
    ] {
        assert!(summary.contains(part), "{summary}");
    }
    assert!(pager.owes_nothing());

    assert_eq!(pager.resolve_all().deliver_after(1), (30, None));
    let summary = pager.deliver_after(4).1.unwrap();
    assert!(
        summary.starts_with("[resolved] Summary of incidents: 0 open, 70 resolved."),
        "{summary}"
    );
    assert!(pager.owes_nothing());
    assert_eq!(pager.open(1, Phase::Down).deliver_after(55), (1, None));
}

#[test]
fn flapping_causes_a_bounded_number_of_messages_and_none_is_lost() {
    let (mut pager, mut messages) = (Pager::new(), 0);
    for _ in 0..59 {
        let (separate, summary) = pager.resolve_all().open(3, Phase::Down).deliver_after(1);
        messages += separate + usize::from(summary.is_some());
    }
    assert!(messages <= 2 * 30 + 12, "{messages}");
    for _ in 0..2 {
        pager.resolve_all().deliver_after(5);
    }
    assert!(pager.owes_nothing());
}
