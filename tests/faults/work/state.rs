//! Conflicting writes to the control plane's state: updates of one parameter, and creates and deletes of one secret.

use std::collections::VecDeque;
use std::sync::Mutex;
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::Duration;

use rand::RngExt as _;
use serde_json::json;

use super::{aws, random_for};
use crate::client::{Attempt, Failure, items, outcome, text};
use crate::history::{self, Contest, seconds};
use crate::register::{Calls, Operation, Outcome};
use crate::schedule::SERVERS;
use crate::testbed::{Testbed, retry};

/// The checker's work grows faster than the history, so each parameter is used only for this long.
const REGISTER_LIFETIME: Duration = seconds(60);
/// A secret is verified this many contests later, so that it has to survive some faults.
const KEPT_SECRETS: usize = 60;

pub(crate) fn registers(testbed: &Testbed) -> anyhow::Result<()> {
    for round in (0..).take_while(|_| !testbed.time_is_up.is_set()) {
        // A create of unknown outcome could still overwrite later values, so each name is tried once.
        let (name, began) = (format!("/register/{round}"), testbed.now());
        if aws(
            testbed,
            "ssm",
            "PutParameter",
            &json!({"Name": name, "Type": "String", "Value": "0"}),
        )
        .is_err()
        {
            testbed.time_is_up.pace(seconds(1));
            continue;
        }
        let register = Register {
            testbed,
            name: &name,
            calls: Mutex::default(),
            next: AtomicU32::new(1),
        };
        std::thread::scope(|scope| {
            for server in SERVERS.map(Some).chain([None]) {
                let register = &register;
                scope.spawn(move || register.work(server, began + REGISTER_LIFETIME));
            }
        });
        if !testbed.was_restored(&(began..testbed.now())) {
            let calls = register.calls.into_inner().expect("no client has panicked");
            testbed.history().registers.push((began, calls));
        }
        aws(testbed, "ssm", "DeleteParameter", &json!({"Name": name})).ok();
    }
    Ok(())
}

struct Register<'a> {
    testbed: &'a Testbed,
    name: &'a str,
    calls: Mutex<Calls>,
    next: AtomicU32,
}

impl Register<'_> {
    /// Uses one server's AWS API, or `ctl` if there is no server.
    fn work(&self, server: Option<usize>, until: history::Time) {
        let mut random = random_for(self.testbed, &format!("{} {server:?}", self.name));
        let max_pause = if server.is_some() { 600 } else { 3000 };
        while self.testbed.now() < until
            && self
                .testbed
                .time_is_up
                .pace(Duration::from_millis(random.random_range(0..max_pause)))
        {
            let operation = if random.random() {
                Operation::Write(self.next.fetch_add(1, Ordering::Relaxed))
            } else {
                Operation::Read(None)
            };
            let calls = || self.calls.lock().expect("no client has panicked");
            let call = calls().begin(operation);
            let result = self.call(server, operation);
            calls().end(
                call,
                match result {
                    Ok(done) => Outcome::Done(done),
                    Err(Failure {
                        outcome: history::Outcome::Rejected,
                        ..
                    }) => Outcome::Nothing,
                    Err(_) => Outcome::Unknown,
                },
            );
            let kind = if server.is_some() {
                "state: parameter by the AWS API"
            } else {
                "state: parameter by ctl"
            };
            self.testbed.history().count(kind, result.is_ok());
        }
    }

    fn call(&self, server: Option<usize>, operation: Operation) -> Attempt<Operation> {
        let (name, ctl, aws) = (self.name, &self.testbed.ctl, &self.testbed.aws);
        let read = |value: &str| {
            value
                .trim()
                .parse()
                .map(|value| Operation::Read(Some(value)))
                .map_err(Failure::unknown)
        };
        let result = match (operation, server) {
            (Operation::Write(value), Some(server)) => aws
                .call(
                    server,
                    "ssm",
                    "PutParameter",
                    &json!({"Name": name, "Value": value.to_string(), "Overwrite": true}),
                )
                .map(|_| operation),
            (Operation::Write(value), None) => ctl
                .run_with(
                    &format!("parameter set {name} --file -"),
                    &value.to_string(),
                    seconds(30),
                )
                .map(|_| operation),
            (Operation::Read(_), Some(server)) => aws
                .call(server, "ssm", "GetParameter", &json!({"Name": name}))
                .and_then(|output| read(text(&output["Parameter"]["Value"]))),
            (Operation::Read(_), None) => ctl
                .run(&format!("parameter get {name}"))
                .and_then(|output| read(&output)),
        };
        match result {
            // No client has written this value, so the checker rejects the read.
            Err(failure) if failure.message.contains("ParameterNotFound") => {
                Ok(Operation::Read(Some(u32::MAX)))
            }
            result => result,
        }
    }
}

pub(crate) fn secrets(testbed: &Testbed) -> anyhow::Result<()> {
    let mut unverified = VecDeque::new();
    for round in (0..).take_while(|_| testbed.time_is_up.pace(seconds(1))) {
        unverified.push_back(contest(testbed, format!("contest-{round}")));
        while unverified.len() > KEPT_SECRETS && verify(testbed, &unverified[0]).is_ok() {
            unverified.pop_front();
        }
    }
    for contest in &unverified {
        retry(Duration::from_mins(4), || verify(testbed, contest))?;
    }
    Ok(())
}

fn contest(testbed: &Testbed, name: String) -> Contest {
    let at = testbed.now();
    let create = |server: usize| {
        let client = server.to_string();
        let input =
            json!({"Name": name, "SecretString": client, "Tags": [{"Key": client, "Value": "x"}]});
        outcome(
            &testbed
                .aws
                .call(server, "secretsmanager", "CreateSecret", &input),
        )
    };
    let outcomes: Vec<_> = std::thread::scope(|scope| {
        let threads = Vec::from_iter(SERVERS.map(|server| scope.spawn(move || create(server))));
        threads
            .into_iter()
            .map(|thread| thread.join().expect("no client has panicked"))
            .collect()
    });
    testbed.history().count(
        "state: create a secret from three clients",
        outcomes.contains(&history::Outcome::Succeeded),
    );
    Contest {
        name,
        at,
        outcomes,
        ..Contest::default()
    }
}

/// Reads a secret, deletes it, and reads it again.
fn verify(testbed: &Testbed, contest: &Contest) -> Attempt<()> {
    let read = |operation| match aws(
        testbed,
        "secretsmanager",
        operation,
        &json!({"SecretId": contest.name}),
    ) {
        Err(failure) if failure.message.contains("ResourceNotFoundException") => Ok(None),
        result => result.map(Some),
    };
    let found = match read("DescribeSecret")? {
        Some(description) => {
            let tags = items(&description["Tags"])
                .iter()
                .map(|tag| text(&tag["Key"]).to_owned());
            Some((
                read("GetSecretValue")?
                    .map(|value| text(&value["SecretString"]).to_owned())
                    .unwrap_or_default(),
                tags.collect(),
            ))
        }
        None => None,
    };
    let deletion = json!({"SecretId": contest.name, "ForceDeleteWithoutRecovery": true});
    let is_deleted =
        found.is_some() && aws(testbed, "secretsmanager", "DeleteSecret", &deletion).is_ok();
    let survived_deletion = is_deleted && matches!(read("GetSecretValue"), Ok(Some(_)));
    let is_comparable = !testbed.was_restored(&(contest.at..testbed.now()));
    let mut history = testbed.history();
    history.count("state: delete a secret", is_deleted);
    history.contests.extend(is_comparable.then(|| Contest {
        found,
        survived_deletion,
        ..contest.clone()
    }));
    Ok(())
}
