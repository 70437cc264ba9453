//! A copy of a server's state, on which releases complete at once. Snapshots read the stored state, not the planner's view of it.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::Command;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::release::{Progress, ReleaseChange};
use roadstead_core::state::service::{RolloutState, ServiceStatus};
use roadstead_project::Policy;
use roadstead_proto::console::{ReleasePlan, ReleaseRequest};
use serde_json::{Value, json};

use crate::api::roadstead::project::release::submit;
use crate::api::tests::server::Server;
use crate::api::{Api, table};
use crate::clock;

/// By `KIND NAME`, and then by JSON pointer.
pub(super) type Snapshot = BTreeMap<String, BTreeMap<String, Value>>;

const SCALING: &str = "scaling";
/// These record how a value was set, or differ between two equal resources.
const IGNORED: [&str; 6] = [
    "id",
    "created_at",
    "changed_at",
    "names_controller",
    "names_placement_strategy",
    // A change of these alone replaces no task.
    "exposedPorts",
];

pub(super) struct Cluster(pub(super) Api);

impl Cluster {
    pub(super) async fn new(server: &Server) -> Self {
        Self(server.api.dry_run().await.unwrap())
    }

    pub(super) async fn fork(&self) -> Self {
        Self(self.0.dry_run().await.unwrap())
    }

    pub(super) async fn call(&self, action: &str, input: Value) {
        let input = roadstead_wire::json::parse(&input.to_string()).unwrap();
        table::find(action)
            .unwrap()
            .call_json(&self.0, &input)
            .await
            .unwrap();
    }

    /// Makes the project look as if version 0.4.0 had deployed it.
    pub(super) async fn forget_declarations(&self) {
        for project in self.0.newest().declarations.keys() {
            self.0
                .command(ReleaseChange::ForgetDeclarations(project.clone()).at(clock::now()))
                .await
                .unwrap();
        }
    }

    /// Returns the printed paths and remarks.
    pub(super) async fn apply(&self, spec: &Value) -> Result<String, String> {
        let plan = self.release(json!({"spec": spec})).await?;
        let paths = plan
            .changes
            .iter()
            .flat_map(|change| &change.differences)
            .map(|field| format!("{} {} ", field.path(), field.to()));
        Ok(paths.chain(plan.remarks.clone()).collect())
    }

    /// Returns false if the rollback leaves something as it is on purpose.
    pub(super) async fn roll_back(&self) -> bool {
        let plan = self.release(json!({"rollback": {"project": "shop"}})).await;
        if plan
            .as_ref()
            .is_err_and(|error| error.contains("no earlier release"))
        {
            return false;
        }
        let plan = plan.unwrap();
        !plan.remarks.concat().contains("is not rolled back")
    }

    pub(super) async fn assert_plans_nothing(&self, spec: &Value) {
        let mut plan = self.release(json!({"spec": spec})).await.unwrap();
        // A copy of the state stores no secret and runs no job.
        plan.changes.retain(|change| {
            change.action() != "keep" && !["files", "secret", "job"].contains(&change.kind())
        });
        assert_eq!(plan.changes, [], "a second apply");
    }

    async fn release(&self, request: Value) -> Result<ReleasePlan, String> {
        let request: ReleaseRequest = serde_json::from_value(request).unwrap();
        let policy = Policy {
            applies_at_once: true,
            ..Policy::for_file(&request.spec.clone().unwrap_or_default())
        };

        let before = self.snapshot();
        let plan = Box::pin(submit::start(&self.0, request, Some(policy)))
            .await
            .map_err(|status| status.message().to_owned())?;
        self.complete().await;

        let after = self.snapshot();
        let changed = before
            .keys()
            .chain(after.keys())
            .filter(|name| before.get(*name) != after.get(*name));
        let printed = plan
            .changes
            .iter()
            .filter(|change| change.action() != "keep")
            // A new health check deploys a service without changing its settings.
            .filter(
                |change| !matches!(&change.differences[..], [only] if only.path() == "deployment"),
            )
            .filter_map(|change| match change.kind() {
                "task definition" | "files" | "secret" | "job" => None,
                "scalable target" | "scaling policy" | "scaling alarm" | "scheduled action" => {
                    Some(SCALING.to_owned())
                }
                kind => Some(format!("{kind} {}", change.name())),
            });
        assert_eq!(
            BTreeSet::from_iter(printed),
            changed.cloned().collect(),
            "the plan {:?}",
            plan.changes
        );
        Ok(plan)
    }

    async fn complete(&self) {
        let (state, at) = (self.0.newest(), clock::now());
        let services = state.services.values().filter_map(|service| {
            let (id, primary) = (service.id.clone(), service.primary());
            match (service.status, primary.rollout_state) {
                (ServiceStatus::Draining, _) => {
                    Some(Command::FinishServiceDeletion { service: id, at })
                }
                (_, RolloutState::InProgress) => Some(Command::CompleteDeployment {
                    service: id,
                    deployment: primary.id,
                    counts: Default::default(),
                    at,
                }),
                _ => None,
            }
        });
        let releases = state
            .releases
            .values()
            .map(|release| release.advance(Progress::End(Vec::new()), at));
        self.0
            .write_each(services.chain(releases).collect())
            .await
            .unwrap();
    }

    /// A release never deletes a target group or a load balancer, and a rollback leaves auto scaling alone.
    pub(super) fn assert_has(&self, expected: &Snapshot, what: &str) {
        let (actual, mut differences) = (self.snapshot(), Vec::new());
        for name in BTreeSet::from_iter(actual.keys().chain(expected.keys())) {
            let is_leftover = !expected.contains_key(name)
                && ["target group", "load balancer"]
                    .iter()
                    .any(|kind| name.starts_with(kind));
            if is_leftover || name == SCALING && what.contains("before") {
                continue;
            }

            let [actual, expected] =
                [&actual, expected].map(|all| all.get(name).cloned().unwrap_or_default());
            let paths =
                BTreeSet::from_iter(actual.keys().chain(expected.keys()).filter(|path| {
                    *path != "/revision" && actual.get(*path) != expected.get(*path)
                }));
            differences.extend(paths.into_iter().map(|path| {
                format!(
                    "{name} {path}: {:?} instead of {:?}",
                    actual.get(path),
                    expected.get(path)
                )
            }));
        }
        assert!(
            differences.is_empty(),
            "it differs from {what}: {differences:?}"
        );
    }

    pub(super) fn snapshot(&self) -> Snapshot {
        let (state, mut all) = (self.0.newest(), Snapshot::new());
        let mut add =
            |name: String, value: Value| flatten("", &value, all.entry(name).or_default());

        for service in state
            .services
            .values()
            .filter(|service| service.status == ServiceStatus::Active)
        {
            let (mut spec, revision) = (json!(service.spec), &service.spec.task_definition);
            spec["revision"] = json!(revision.to_string());
            spec["task_definition"] = json!(state.task_definitions[revision].content);
            add(format!("service {}", service.id.service), spec);
        }
        for (id, schedule) in &state.schedules {
            let mut value = json!({"when": schedule.expression, "zone": schedule.timezone, "run": schedule.request.parse::<Value>().unwrap()});
            value["revision"] = value["run"]["taskDefinition"].take();
            add(format!("schedule {}", id.name), value);
        }

        for (name, group) in &state.target_groups {
            add(format!("target group {name}"), json!(group));
        }
        for (name, balancer) in &state.load_balancers {
            add(format!("load balancer {name}"), json!(balancer));
        }
        for listener in state.listeners.values() {
            let (name, mut value) = (
                format!("{}:{}", listener.id.load_balancer, listener.port),
                json!(listener),
            );
            value["rules"].take();
            add(format!("listener {name}"), value);
            for (_, rule) in &listener.rules {
                add(format!("rule {name}:{}", rule.priority), json!(rule));
            }
        }

        for kind in [
            DocumentKind::ScalableTarget,
            DocumentKind::ScalingPolicy,
            DocumentKind::ScheduledAction,
            DocumentKind::MetricAlarm,
        ] {
            for (name, text) in state.documents_of(kind) {
                add(
                    SCALING.to_owned(),
                    json!({name: text.parse::<Value>().unwrap()}),
                );
            }
        }
        all
    }
}

/// Omits the values that equal an unset field.
fn flatten(path: &str, value: &Value, leaves: &mut BTreeMap<String, Value>) {
    match value {
        Value::Object(fields) => {
            for (name, value) in fields
                .iter()
                .filter(|(name, _)| !IGNORED.contains(&name.as_str()))
            {
                flatten(&format!("{path}/{name}"), value, leaves);
            }
        }
        Value::Array(items) => {
            let mut items = items.clone();
            if ["tags", "conditions", "constraints"]
                .iter()
                .any(|set| path.ends_with(set))
            {
                items.sort_by_key(Value::to_string);
            }
            for (index, value) in items.iter().enumerate() {
                flatten(&format!("{path}/{index}"), value, leaves);
            }
        }
        Value::Null | Value::Bool(false) => {}
        Value::String(text) if text == "None" || text == "Ec2" => {}
        Value::Bool(true) if path.ends_with("server_header") => {}
        // Each encryption gives another text, which ends with the URL's origin.
        Value::String(text) if text.starts_with("sealed:") => {
            leaves.extend([(path.to_owned(), json!(crate::sealed_url::origin(text)))]);
        }
        _ => leaves.extend([(path.to_owned(), value.clone())]),
    }
}
