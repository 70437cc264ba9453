//! `ctl plan terraform`: makes the calls of an apply on a copy of the state, and reports what the handlers make of them.
//!
//! The calls only resemble the provider's. An error therefore counts as a stop only if nothing that the dry run lacks can explain it.
//! If a guessed or missing value can, its text is not shown either: it would describe a request that Terraform never sends.

use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

use roadstead_core::difference::{self, Difference, Handling};
use roadstead_core::difference::{OTHER_SERVICES, UNSUPPORTED_ARGUMENTS, UNSUPPORTED_RESOURCES};
use roadstead_core::id::ClusterName;
use roadstead_core::scheduler::{Demand, Kind, Scratch};
use roadstead_core::state::priority::Priority;
use roadstead_core::state::settings::SettingChange;
use roadstead_core::{Command, no_effect, wildcard};
use roadstead_project::terraform::REFERENCE;
use roadstead_project::terraform::types::{self, Type};
use roadstead_proto::console::{
    CheckPlanRequest, CheckPlanResponse, PlanFinding, PlannedCall, PlannedResource,
};
use roadstead_wire::request::Problem;
use roadstead_wire::{ErrorKind, json};
use serde_json::Value;

use crate::api::aws::code_deploy::app_spec::Revision;
use crate::api::local_client::LocalClient;
use crate::api::table::{self, handler};
use crate::api::{Api, Dialect, operations};
use crate::convert::{name, within};
use crate::error::{ApiError, DENIED};

// Each call is checked as itself.
operations! {
    [grpc(console::terraform_rpc)] {
        CheckPlan: check_plan, read(Anyone).large();
    }
}

const DOUBT: &str = "This error may come from a value or resource that the dry run lacks:";
const INCOMPLETE: &str = "The check cannot build their requests from the plan alone.";
const MAX_RESOURCES: usize = 10_000;
/// Well below `ctl`'s timeout. The remaining resources are not checked.
const TIMEOUT: Duration = Duration::from_secs(10);
/// These encrypt a value, as a listener's login does. The first encryption creates the sealing key outside the copy.
const SEALING_ACTIONS: [&str; 4] = [
    "acm:RequestCertificate",
    "kms:CreateKey",
    "sns:Subscribe",
    "ssm:PutParameter",
];

async fn check_plan(api: &Api, request: CheckPlanRequest) -> Result<CheckPlanResponse, ApiError> {
    within(request.resources.len(), MAX_RESOURCES, "resources")?;
    let mut copy = api.in_region(request.region.as_deref()).dry_run().await?;
    (copy.context.dialect, copy.context.is_terraform) = (Dialect::Aws, true);

    let mut run = DryRun {
        accepted: copy.newest().settings.accepted_differences.clone(),
        copy,
        cluster: name::cluster(request.cluster.as_deref()),
        deadline: Instant::now() + TIMEOUT,
        results: BTreeMap::new(),
        incomplete: BTreeSet::new(),
        notes: BTreeSet::new(),
        findings: Vec::new(),
    };
    run.new_notes();

    let mut findings = Vec::new();
    for resource in &request.resources {
        Box::pin(run.check(resource)).await;
        run.findings.dedup();
        findings.extend(run.findings.drain(..).map(|finding| PlanFinding {
            address: resource.address.clone(),
            ..finding
        }));
        // A dry run never waits, and must not keep raft from running.
        tokio::task::yield_now().await;
    }
    Ok(CheckPlanResponse {
        findings,
        accepted_differences: Vec::from_iter(run.accepted),
    })
}

struct DryRun {
    copy: Api,
    cluster: ClusterName,
    deadline: Instant,
    /// The differences that an admin has accepted.
    accepted: BTreeSet<String>,
    /// The IDs and ARNs of new resources, by the names that references use.
    results: BTreeMap<String, Value>,
    /// The types of the resources that the copy lacks, or has with other values.
    incomplete: BTreeSet<String>,
    /// Each difference of the copy, with a resource on which it has no effect.
    notes: BTreeSet<(&'static str, String)>,
    /// The findings about the current resource.
    findings: Vec<PlanFinding>,
}

impl DryRun {
    async fn check(&mut self, resource: &PlannedResource) {
        let mut unknown = BTreeSet::from_iter(resource.unknown_arguments.iter().cloned());
        let entry = types::find(resource.kind()).filter(|_| !resource.calls.is_empty());
        let result = match entry {
            Some(entry) => self.apply(resource, entry, &mut unknown).await,
            None if types::is_of_other_service(resource.kind()) => {
                Err(meets("STAYS_IN_AWS", &OTHER_SERVICES))
            }
            None => Err(not_checked("The check does not know their requests.")),
        };

        let is_complete = unknown.is_empty() && !resource.is_approximate() && result.is_ok();
        self.findings.extend(result.err().map(|stop| *stop));
        if !is_complete {
            self.incomplete.insert(resource.kind().to_owned());
        }

        let unsent = resource
            .unsent_arguments
            .iter()
            .map(|name| (name, "The check makes no request with these arguments."));
        let unknown = unknown
            .iter()
            .map(|name| (name, "These values are known only during the apply."));
        for (argument, reason) in unknown.chain(unsent) {
            let mut finding = not_checked(reason);
            finding.argument = Some(argument.clone());
            self.findings.push(*finding);
        }
    }

    fn lacks(&self, patterns: &str) -> bool {
        let is_needed = |kind: &String| patterns.split(' ').any(|own| wildcard::matches(own, kind));
        self.incomplete.iter().any(is_needed)
    }

    async fn apply(
        &mut self,
        resource: &PlannedResource,
        entry: &Type,
        unknown: &mut BTreeSet<String>,
    ) -> Result<(), Stop> {
        for call in &resource.calls {
            let mut input = call.input().parse().unwrap_or(Value::Null);
            if call.action() == "codedeploy:CreateDeployment" {
                return check_app_spec(&input["revision"]);
            }
            self.resolve(&mut input, unknown);
            self.admit(entry, call, &input)?;
            let has_stand_ins = !unknown.is_empty() || self.lacks(&entry.needs);
            let to_stop = |error| stop(error, resource, has_stand_ins);
            let response = self.call(call.action(), &input).await.map_err(to_stop)?;

            for (name, pointer) in [("id", &entry.id), ("arn", &entry.arn)] {
                let value = pointer
                    .as_ref()
                    .and_then(|pointer| response.pointer(pointer));
                let name = format!("{}.{name}", resource.address());
                self.results
                    .extend(value.map(|value| (name, value.clone())));
            }
            if let Some(arn) = response["taskDefinition"]["taskDefinitionArn"].as_str() {
                self.forecast(arn).map_err(to_stop)?;
            }
            for difference in self.new_notes() {
                let mut known = self.findings.iter().map(PlanFinding::difference);
                if !known.any(|name| name == difference.name) {
                    self.findings.push(*meets("NO_EFFECT", difference));
                }
            }
        }
        Ok(())
    }

    fn resolve(&self, value: &mut Value, unknown: &mut BTreeSet<String>) {
        if let Some(name) = value[REFERENCE].as_str().map(str::to_owned) {
            *value = self.results.get(&name).cloned().unwrap_or(Value::Null);
            unknown.extend(value.is_null().then_some(name));
        }
        match value {
            Value::Array(items) => items
                .iter_mut()
                .for_each(|item| self.resolve(item, unknown)),
            Value::Object(fields) => fields
                .values_mut()
                .for_each(|field| self.resolve(field, unknown)),
            _ => {}
        }
    }

    /// Fails unless the call's handler can read the request, and changes nothing except the copy.
    fn admit(&self, entry: &Type, call: &PlannedCall, input: &Value) -> Result<(), Stop> {
        let action = call.action();
        let seals = SEALING_ACTIONS.contains(&action) || call.input().contains("ClientSecret");
        if Instant::now() > self.deadline
            || entry.calls.iter().all(|known| known.action != action)
            || seals && self.copy.newest().sealing_key.is_none()
        {
            return Err(not_checked(
                "The server ran out of time, or cannot try their requests.",
            ));
        }

        let json = table::find(action).and_then(|operation| operation.json);
        let json = json.ok_or_else(|| meets("REJECTED", &UNSUPPORTED_RESOURCES))?;
        let input = json::from_serde(input).map_err(|error| not_checked(&error))?;
        let mut problems = (json.problems)(&input);
        if problems.iter().any(Problem::is_unsupported) {
            problems.retain(Problem::is_unsupported);
            return Err(unsupported(handler::aws_problems(&problems)));
        }
        // The provider validates the types of its arguments, so a malformed value comes from the translation.
        if !problems.is_empty() {
            return Err(not_checked(INCOMPLETE));
        }
        Ok(())
    }

    /// If a call works only once an admin accepts a difference, the dry run reports that and continues.
    async fn call(&mut self, action: &str, input: &Value) -> Result<Value, ApiError> {
        let error = match self.attempt(action, input, None).await {
            Err(error) if error.kind() != ErrorKind::Denied => error,
            result => return result,
        };
        for difference in difference::ALL {
            if difference.handling == Handling::NeedsAcceptance
                && let Ok(response) = self.attempt(action, input, Some(difference.name)).await
            {
                self.findings.push(*meets("NEEDS_ACCEPTANCE", difference));
                return Ok(response);
            }
        }
        Err(error)
    }

    /// Continues with a new copy if the call succeeds, so that a failure leaves nothing behind.
    async fn attempt(
        &mut self,
        action: &str,
        input: &Value,
        difference: Option<&str>,
    ) -> Result<Value, ApiError> {
        let client = LocalClient::new(self.copy.dry_run().await?);
        let mut accepted = self.accepted.clone();
        accepted.extend(difference.map(str::to_owned));
        let mut unguarded = client.api.clone();
        unguarded.store.guard = None;
        let change = SettingChange::AcceptedDifferences(accepted);
        unguarded.command(Command::ChangeSetting(change)).await?;

        let response = client.call_json(action, input).await;
        match &response {
            Ok(_) => self.copy = client.api,
            // Nothing changes, so the audit log gets only denials.
            Err(error) if error.kind() == ErrorKind::Denied => {
                let (context, log) = (&self.copy.context, &self.copy.services.audit);
                let from = context.origin.map(|origin| origin.address);
                for call in client.audited.into_inner() {
                    log.begin(context.peer.clone(), from, call).end(DENIED);
                }
            }
            Err(_) => {}
        }
        response
    }

    /// Asks the scheduler whether a host could run a task of a new revision, if that host were empty.
    fn forecast(&mut self, arn: &str) -> Result<(), ApiError> {
        let request = serde_json::json!({"cluster": self.cluster.as_str()});
        self.copy.require("ecs:ListContainerInstances", &request)?;

        let state = self.copy.newest();
        let definition = &state.task_definitions[&crate::launch::resolve(&state, Some(arn))?];
        let demand = Demand {
            cluster: &self.cluster,
            kind: Kind::Group(arn),
            needed: definition.reservation(),
            priority: Priority::Normal,
            required: definition.requirements(),
            volumes: Vec::new(),
            strategy: &[],
            capacity: Vec::new(),
            constraints: definition.constraints_with(&[]),
            subnets: &[],
            instance: None,
        };

        let mut scratch = Scratch::new(&state);
        let mut places = scratch.places(&demand);
        if !places.could_fit()
            && let Err(reason) = places.take()
        {
            let message = format!("The scheduler {reason}");
            self.findings
                .push(*finding("NO_HOST", "task definitions", &message));
        }
        Ok(())
    }

    /// Returns the differences that `ctl doctor` would list for more resources than at the previous call.
    fn new_notes(&mut self) -> Vec<&'static Difference> {
        let mut notes = no_effect::notes(&self.copy.newest());
        notes.retain(|note| {
            let before = self.notes.len();
            let resources = note.resources.iter().cloned();
            self.notes
                .extend(resources.map(|resource| (note.difference.name, resource)));
            self.notes.len() > before
        });
        notes.iter().map(|note| note.difference).collect()
    }
}

/// The finding that ends a resource's calls.
type Stop = Box<PlanFinding>;

/// Only reads the AppSpec, because the plan does not show which deployment group will get it.
fn check_app_spec(revision: &Value) -> Result<(), Stop> {
    if revision["appSpecContent"]["content"].is_null() {
        let step = "The content is known only after the apply. Plan and check again before your first release, \
            because an AppSpec with Hooks is rejected.";
        return Err(finding("UNKNOWN", "AppSpecs", step));
    }
    let revision: Revision = serde_json::from_value(revision.clone())
        .map_err(|error| not_checked(&error.to_string()))?;
    let target = revision.target().map(drop);
    target.map_err(|error| finding("NO_RELEASE", "AppSpecs", &error.into_message()))
}

fn stop(error: ApiError, resource: &PlannedResource, has_stand_ins: bool) -> Stop {
    match error.kind() {
        // A difference applies whatever the other values are.
        ErrorKind::Unsupported => unsupported(error.into_message()),
        kind if has_stand_ins && kind != ErrorKind::Denied => not_checked(INCOMPLETE),
        ErrorKind::Invalid if !resource.is_approximate() => {
            finding("REJECTED", "requests", &error.into_message())
        }
        ErrorKind::Invalid | ErrorKind::NotFound => {
            not_checked(&format!("{DOUBT} {}", error.into_message()))
        }
        // Terraform may have other permissions, and it deletes or adopts resources.
        _ => not_checked(&error.into_message()),
    }
}

fn unsupported(message: String) -> Stop {
    let mut finding = meets("REJECTED", &UNSUPPORTED_ARGUMENTS);
    finding.message = Some(message);
    finding
}

fn not_checked(reason: &str) -> Stop {
    finding("UNKNOWN", "resources", reason)
}

fn meets(outcome: &str, difference: &Difference) -> Stop {
    let mut finding = finding(outcome, difference.subject, &difference.explanation());
    finding.difference = Some(difference.name.to_owned());
    finding
}

fn finding(outcome: &str, subject: &str, message: &str) -> Stop {
    Box::new(PlanFinding {
        outcome: Some(outcome.to_owned()),
        subject: Some(subject.to_owned()),
        message: Some(message.to_owned()),
        ..PlanFinding::default()
    })
}
