//! Describes a resource before a step changes it, and turns those descriptions into the specification of a rollback.
//!
//! The descriptions come from the cluster and not from an earlier file, so a rollback also works for a project that an older version
//! deployed.

use std::collections::BTreeMap;

use roadstead_core::Rejection;
use roadstead_core::arn::name_id;
use roadstead_core::release::rollback::Undo;
use roadstead_core::release::variables;
use roadstead_core::state::document::project::Project;
use roadstead_core::state::release::{FieldChanges, Kind, Step, Verb};
use roadstead_core::state::service::MAX_TASKS;
use serde_json::json;

use crate::fields::{self, Fields as _};
use crate::live::{self, Description};
use crate::plan::merge::set;
use crate::spec::{Changed, Listener, LoadBalancer, Rollback};
use crate::{Change, Current, Policy, Spec};

const COUNT: &str = "desired_count";
const HOOKS: &str = "deployment_configuration.lifecycle_hooks";

/// Returns `None` for a resource that is new, has never worked, or is of a kind that rollbacks leave alone.
pub(crate) fn describe(current: &Current, change: &Change) -> Option<String> {
    let name = &change.name;
    let mut description = Description::find(current, change.kind, name)?;

    if let Description::Service(request) = &mut description {
        let service = &current.services[name];
        let dormant = service.dormant_tasks.as_ref().and_then(|tasks| tasks.count);
        let count = service.desired_count() + dormant.unwrap_or(0);
        request.desired_count = declared_count(current, name).or(Some(count));
        request.task_definition = Some(current.completed.get(name)?.to_string());
        request.role.clone_from(&service.role_arn);
        // Their URLs are secret.
        request
            .deployment_configuration
            .get_or_insert_default()
            .lifecycle_hooks
            .clear();
    } else if let (Description::Listener(_, rules), Verb::Delete) =
        (&mut description, change.action.verb())
    {
        let (_, all) = current.listener(name)?;
        rules.extend(
            all.iter()
                .filter_map(|rule| live::rule(current, &format!("{name}:{}", rule.priority()))),
        );
    }
    Some(json!(description).to_string())
}

/// Returns the count that a service's last release declared. A rollback returns to it, and not to a count that was set by hand since.
fn declared_count(current: &Current, name: &str) -> Option<i32> {
    let key = (Kind::Service, name.to_owned());
    let digest = current.declarations.fields.get(&key)?.get(COUNT)?;
    // Only the digest is stored, but there are few possible counts.
    let count = (0..=MAX_TASKS).find(|count| name_id(&count.to_string()) == *digest)?;
    count.try_into().ok()
}

/// Returns the fields that a rollback of this change restores.
pub(crate) fn restorable(current: &Current, change: &Change) -> Option<FieldChanges> {
    let mut fields = change.fields.clone()?;
    if let Some(service) =
        live::service(current, &change.name).filter(|_| change.kind == Kind::Service)
    {
        if service.values().contains_key(HOOKS) {
            fields.changed.remove(HOOKS);
        }
        if declared_count(current, &change.name).is_some() {
            fields.declared_before.insert(COUNT.to_owned());
        } else if service.desired_count == Some(0) {
            // No file is known to have asked for this, and a rollback must not take the service down.
            fields.changed.remove(COUNT);
        }
        // The release takes over a deployment that has not completed.
        if current.completed.get(&change.name).map(ToString::to_string) != service.task_definition {
            fields.changed.insert("task_definition".to_owned());
        }
    }
    Some(fields)
}

/// Returns the specification that undoes these steps. `record` is the project's current one.
pub fn spec(
    undo: &Undo<'_>,
    variables: Option<variables::Undo>,
    record: Project,
) -> Result<Spec, Rejection> {
    let mut spec = Spec {
        record,
        policy: Policy::for_rollback(),
        ..Spec::default()
    };
    if let Some(variables) = variables {
        spec.configuration = Some(variables.configuration.into());
        spec.variable_changes = variables.changes;
    }
    spec.record.site.clone_from(&undo.baseline.site);
    spec.record.writers = undo.baseline.writers.iter().cloned().collect();

    let (mut rollback, mut balancers) = (Rollback::default(), BTreeMap::new());
    for step in undo.steps.iter().rev() {
        let images = step
            .deployment
            .iter()
            .map(|plan| (step.name.clone(), plan.previous_images.clone()));
        rollback.images.extend(images);
    }

    // Listeners sort before rules.
    for ((kind, name), History { earliest, steps }) in histories(&undo.steps)? {
        rollback.steps.insert((kind, name.clone()), steps);
        if matches!(kind, Kind::Listener | Kind::Rule) {
            balancer(&mut balancers, &name);
        }

        match earliest {
            None => rollback.deletions.extend([(kind, name)]),
            Some(Description::Service(request)) => spec.services.push(*request),
            Some(Description::TargetGroup(request)) => spec.target_groups.push(*request),
            Some(Description::Schedule(request)) => spec.schedules.push(*request),
            Some(Description::LoadBalancer(request)) => {
                balancer(&mut balancers, &name).settings = *request;
            }
            Some(Description::Listener(request, _)) => {
                let listener = Listener {
                    request: *request,
                    ..Listener::default()
                };
                balancer(&mut balancers, &name).listeners.push(listener);
            }
            Some(Description::Rule(request)) => {
                let listener = name.rsplit_once(':').unwrap_or_default().0.to_owned();
                let is_deleted = rollback
                    .deletions
                    .contains(&(Kind::Listener, listener.clone()));
                let mut siblings = balancer(&mut balancers, &name).listeners.iter_mut();
                match siblings.find(|own| listener.ends_with(&format!(":{}", own.request.port()))) {
                    Some(own) => own.rules.push(*request),
                    None if is_deleted => {}
                    None => rollback.rules.push((listener, *request)),
                }
            }
        }
    }

    spec.load_balancers = balancers.into_values().collect();
    spec.rollback = Some(rollback);
    Ok(spec)
}

/// Returns the load balancer of a listener or rule, and adds it if it is missing.
fn balancer<'a>(
    all: &'a mut BTreeMap<String, LoadBalancer>,
    resource: &str,
) -> &'a mut LoadBalancer {
    let name = resource.split(':').next().unwrap_or(resource).to_owned();
    all.entry(name.clone()).or_insert(LoadBalancer {
        name,
        ..LoadBalancer::default()
    })
}

/// The steps that have changed one resource.
#[derive(Default)]
struct History {
    /// Each field as it was before the first step that changed it, or `None` if the resource did not exist.
    earliest: Option<Description>,
    steps: Vec<Changed>,
}

impl History {
    fn add(&mut self, before: Option<Description>, changed: Changed) {
        if self.steps.is_empty() {
            self.earliest = before;
        } else if let Some((earliest, later)) = self.earliest.as_mut().zip(before) {
            let (mut values, later) = (earliest.values(), later.values());
            for path in fields::changed(&values, &later) {
                if self.steps.iter().all(|step| step.find(&path).is_none()) {
                    set(&mut values, &path, later.get(&path));
                }
            }
            earliest.set(&values);
        }
        self.steps.push(changed);
    }
}

fn histories(steps: &[&Step]) -> Result<BTreeMap<(Kind, String), History>, Rejection> {
    let mut histories = BTreeMap::<_, History>::new();

    for step in steps
        .iter()
        .filter(|step| step.verb == Verb::Create || step.before.is_some())
    {
        let before = step
            .before
            .as_deref()
            .map(|text| text.parse().and_then(serde_json::from_value));
        let mut before = before.transpose().map_err(|error| {
            Rejection::client(format!(
                "The earlier state of {} {} cannot be read: {error}.",
                step.kind, step.name
            ))
        })?;

        if let Some(Description::Listener(_, rules)) = &mut before {
            for rule in rules.drain(..) {
                let history =
                    histories.entry((Kind::Rule, format!("{}:{}", step.name, rule.priority())));
                history
                    .or_default()
                    .add(Some(Description::Rule(rule.into())), Changed::Everything);
            }
        }
        histories
            .entry((step.kind, step.name.clone()))
            .or_default()
            .add(before, changed_by(step));
    }
    Ok(histories)
}

fn changed_by(step: &Step) -> Changed {
    match &step.fields {
        _ if step.verb != Verb::Change => Changed::Everything,
        Some(fields) => Changed::Fields(fields.clone()),
        None => Changed::Printed(printed_paths(step)),
    }
}

/// Adds the fields that version 0.4.0 changed without printing them, or printed under another name.
fn printed_paths(step: &Step) -> Vec<String> {
    let mut paths = vec!["taskDefinition", "runTask.taskDefinition"];
    for path in step
        .differences
        .iter()
        .map(|field| field.path.as_str())
        .filter(|path| !path.contains("lifecycleHooks"))
    {
        paths.push(path);
        paths.extend_from_slice(match path.split('[').next() {
            Some("taskDefinition") => &[
                "deploymentConfiguration.minimumHealthyPercent",
                "deploymentConfiguration.maximumPercent",
            ],
            Some("protocol") => &["certificates", "sslPolicy", "mutualAuthentication"],
            Some("schedule") => &["scheduleExpression"],
            Some("placementConstraints") => &["runTask.placementConstraints"],
            _ => &[],
        });
    }
    paths.into_iter().map(str::to_owned).collect()
}
