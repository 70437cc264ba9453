//! The record of a run. Workers and faults write it, and the checks read it afterwards.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::ops::Range;
use std::time::Duration;

use roadstead_tests::ledger::{Entries, WriterId};

use crate::register::Calls;
use crate::schedule::Kind;

/// Time since the start of the run.
pub(crate) type Time = Duration;
pub(crate) type Span = Range<Time>;

pub(crate) const fn seconds(count: u64) -> Time {
    Duration::from_secs(count)
}

pub(crate) fn median(samples: &[u64]) -> u64 {
    let mut sorted = samples.to_vec();
    sorted.sort_unstable();
    sorted.get(sorted.len() / 2).copied().unwrap_or(0)
}

pub(crate) fn overlap(a: &Span, b: &Span) -> bool {
    a.start <= b.end && b.start <= a.end
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Succeeded,
    /// It has certainly changed nothing.
    Rejected,
    /// It failed in a way that does not tell whether it took effect.
    Unknown,
}

#[derive(Debug, Clone)]
pub(crate) struct Operation {
    pub kind: &'static str,
    pub subject: String,
    pub span: Span,
    pub outcome: Outcome,
    pub error: String,
}

#[derive(Debug, Clone)]
pub(crate) struct Fault {
    pub kind: Kind,
    pub hosts: Vec<usize>,
    pub span: Span,
    pub detail: String,
}

/// One process of a ledger.
#[derive(Debug, Clone, Default)]
pub(crate) struct Writer {
    pub ledger: String,
    pub opened_at: Time,
    pub contents: BTreeMap<WriterId, Entries>,
    /// The write of entry N is at index N - 1.
    pub writes: Vec<Span>,
}

/// Concurrent creates of one secret. Each client uses its number as the value and as a tag.
#[derive(Debug, Clone, Default)]
pub(crate) struct Contest {
    pub name: String,
    pub at: Time,
    pub outcomes: Vec<Outcome>,
    /// The value and the tags that were read later, or `None` if there was no such secret.
    pub found: Option<(String, Vec<String>)>,
    /// Whether it could still be read after its deletion was acknowledged.
    pub survived_deletion: bool,
}

/// The release of each service of the project, after the control plane has ended a release.
#[derive(Debug, Clone)]
pub(crate) struct Release {
    pub at: Time,
    pub number: u32,
    pub is_acknowledged: bool,
    pub services: BTreeMap<String, Option<u32>>,
    /// The services that the file of their release has, and the cluster does not.
    pub missing: Vec<String>,
}

/// An accepted rollback, rotation or scaling that another command has overlapped.
#[derive(Debug, Clone)]
pub(crate) struct Goal {
    pub at: Time,
    pub commands: String,
    /// The final status of its release. It is `RUNNING` if the project's releases did not end, although no problem was listed.
    pub status: String,
    pub is_reached: bool,
}

/// A command that `ctl status` suggested for a problem, and that has succeeded.
#[derive(Debug, Clone)]
pub(crate) struct Hint {
    pub command: String,
    pub reason: String,
    pub at: Time,
    /// The last time at which the problem was still listed.
    pub lasted_until: Option<Time>,
    pub has_ended: bool,
}

#[derive(Debug, Clone)]
pub(crate) struct FailedRequest {
    pub span: Span,
    pub balancer: usize,
    pub error: String,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Notification {
    pub at: Time,
    pub id: String,
    pub incident: String,
    pub status: String,
    pub kind: String,
    /// The title and the cause.
    pub text: String,
    pub next_step: String,
}

/// An agent host's state as reported by the API.
#[derive(Debug, Clone)]
pub(crate) struct HostView {
    pub at: Time,
    pub host: usize,
    pub is_connected: bool,
    pub healthy_tasks: usize,
}

#[derive(Debug, Clone)]
pub(crate) struct Exit {
    pub at: Time,
    pub host: usize,
    pub status: String,
    pub last_lines: String,
}

#[derive(Debug, Default)]
pub(crate) struct History {
    pub host_names: Vec<String>,
    pub operations: Vec<Operation>,
    pub faults: Vec<Fault>,
    pub registers: Vec<(Time, Calls)>,
    pub contests: Vec<Contest>,
    pub writers: BTreeMap<WriterId, Writer>,
    /// When `ctl status` reported that a failover of a ledger's volume had lost writes.
    pub reported_losses: Vec<(Time, String)>,
    /// The volumes that could not be recovered after their deletion.
    pub unrecoverable: Vec<(Time, String)>,
    pub releases: Vec<Release>,
    pub goals: Vec<Goal>,
    pub hints: Vec<Hint>,
    pub failed_requests: Vec<FailedRequest>,
    pub notifications: Vec<Notification>,
    /// The reasons in `ctl status`, each with the time at which it appeared.
    pub problems: Vec<(Time, String)>,
    pub views: Vec<HostView>,
    pub log_reads: Vec<LogRead>,
    pub exits: Vec<Exit>,
    /// Descriptions of displaced tasks and of databases without room, each with the time at which it was first seen.
    pub lost_places: BTreeMap<String, Time>,
    /// Samples of each resource of each host, in order.
    pub usage: BTreeMap<(usize, &'static str), Vec<u64>>,
    /// How often each kind of work and fault was tried, and how often it succeeded.
    pub counts: BTreeMap<&'static str, (u32, u32)>,
}

/// One output of `ctl logs`.
#[derive(Debug)]
pub(crate) struct LogRead {
    pub at: Time,
    pub entries: Vec<(WriterId, u32)>,
    pub reports_absent_server: bool,
}

impl History {
    pub(crate) fn count(&mut self, kind: &'static str, has_succeeded: bool) {
        let (tried, succeeded) = self.counts.entry(kind).or_default();
        *tried += 1;
        *succeeded += u32::from(has_succeeded);
    }

    /// Returns the faults that were active in `span`, or that ended less than `recovery` before it.
    pub(crate) fn faults_in(
        &self,
        span: &Span,
        recovery: Duration,
    ) -> impl Iterator<Item = &Fault> {
        let span = span.start.saturating_sub(recovery)..span.end;
        self.faults
            .iter()
            .filter(move |fault| overlap(&fault.span, &span))
    }

    /// Shows each resource's median in up to twelve equal parts of the run.
    pub(crate) fn usage_table(&self) -> String {
        let mut table = String::new();
        for ((host, resource), samples) in &self.usage {
            let medians = Vec::from_iter(samples.chunks(samples.len().div_ceil(12)).map(median));
            writeln!(table, "host {host} {resource:22} {medians:4?}")
                .expect("a string accepts all text");
        }
        table
    }

    /// Lists the faults, operations, exits, writers, notifications and problems in `span`, in order.
    pub(crate) fn timeline(&self, span: &Span) -> String {
        let faults = self.faults.iter().map(|fault| {
            (
                fault.span.clone(),
                format!(
                    "FAULT {} on hosts {:?} {}",
                    fault.kind.name(),
                    fault.hosts,
                    fault.detail
                ),
            )
        });
        let operations = self.operations.iter().map(|operation| {
            let Operation {
                kind,
                subject,
                outcome,
                error,
                ..
            } = operation;
            (
                operation.span.clone(),
                format!("{kind} {subject}: {outcome:?} {error:.300}"),
            )
        });
        let exits = self.exits.iter().map(|exit| {
            (
                exit.at..exit.at,
                format!("the role of host {} exited: {}", exit.host, exit.status),
            )
        });
        let writers = self.writers.iter().map(|(id, writer)| {
            let end = writer
                .writes
                .last()
                .map_or(writer.opened_at, |write| write.end);
            (
                writer.opened_at..end,
                format!(
                    "writer {id} of {} synced {} entries",
                    writer.ledger,
                    writer.writes.len()
                ),
            )
        });
        let notifications = self.notifications.iter().map(|message| {
            (
                message.at..message.at,
                format!("message: {:.300}", message.text),
            )
        });
        let problems = self
            .problems
            .iter()
            .map(|(at, reason)| (*at..*at, format!("status: {reason:.300}")));
        let all = faults
            .chain(operations)
            .chain(exits)
            .chain(writers)
            .chain(notifications)
            .chain(problems);
        let mut lines = Vec::from_iter(all.filter(|(own, _)| overlap(own, span)));
        lines.sort_by_key(|(span, _)| span.start);
        lines
            .into_iter()
            .fold(String::new(), |mut text, (span, line)| {
                let [start, end] = [span.start, span.end].map(|time| time.as_secs_f64());
                writeln!(
                    text,
                    "{start:7.1} {end:7.1}  {}",
                    line.trim().replace('\n', " ")
                )
                .expect("a string accepts all text");
                text
            })
    }
}
