//! The parts of a group that have operations of their own. They are stored in the group's settings, and have no effect.

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;
use serde_json::{Value, json};

use super::group::{LAUNCH_SOURCES, NAME, apply, change, find};
use crate::api::Api;
use crate::api::aws::ec2::stored::{self, Fields, stored_requests, with_settings};
use crate::convert::dns::require;
use crate::convert::within;
use crate::error::ApiError;
use crate::store::document;

const MAX_ENTRIES: usize = 125;

/// A list in a group's settings.
#[derive(Clone, Copy)]
pub(super) struct Part {
    pub(super) list: &'static str,
    /// The field that identifies an entry. Empty in a list of texts.
    key: &'static str,
    /// The request field that names several entries.
    selector: &'static str,
}

pub(super) const POLICIES: Part = Part::new("ScalingPolicies", "PolicyName", "PolicyNames");
pub(super) const ACTIONS: Part = Part::new(
    "ScheduledUpdateGroupActions",
    "ScheduledActionName",
    "ScheduledActionNames",
);
pub(super) const HOOKS: Part =
    Part::new("LifecycleHooks", "LifecycleHookName", "LifecycleHookNames");
const TARGET_GROUPS: Part = Part::new("TargetGroupARNs", "", "TargetGroupARNs");
const SOURCES: Part = Part::new("TrafficSources", "Identifier", "TrafficSources");
const PROCESSES: Part = Part::new("SuspendedProcesses", "ProcessName", "ScalingProcesses");
const METRICS: Part = Part::new("EnabledMetrics", "Metric", "Metrics");
const POOL: &str = "WarmPoolConfiguration";

stored_requests! {
    Policy {
        Text: AutoScalingGroupName PolicyName PolicyType AdjustmentType MetricAggregationType;
        Number: MinAdjustmentStep MinAdjustmentMagnitude ScalingAdjustment Cooldown EstimatedInstanceWarmup;
        Flag: Enabled;
        Object: TargetTrackingConfiguration PredictiveScalingConfiguration;
        Objects: StepAdjustments;
    }
    Action {
        Text: AutoScalingGroupName ScheduledActionName Time StartTime EndTime Recurrence TimeZone;
        Number: MinSize MaxSize DesiredCapacity;
    }
    Hook {
        Text: AutoScalingGroupName LifecycleHookName LifecycleTransition RoleARN NotificationTargetARN NotificationMetadata DefaultResult;
        Number: HeartbeatTimeout;
    }
    Pool { Text: AutoScalingGroupName PoolState; Number: MaxGroupPreparedCapacity MinSize; Object: InstanceReusePolicy; }
    Refresh { Text: AutoScalingGroupName Strategy; Object: DesiredConfiguration Preferences; }
    Selection {
        Text: AutoScalingGroupName Granularity TrafficSourceType;
        Texts: PolicyNames PolicyTypes ScheduledActionNames LifecycleHookNames TargetGroupARNs ScalingProcesses Metrics;
        Number: MaxRecords;
        Flag: SkipZonalShiftValidation ForceDelete;
        Objects: TrafficSources;
    }
}

macro_rules! handlers {
    ($($name:ident($request:ty) = $part:ident.$method:ident;)+) => {$(
        pub(super) async fn $name(api: &Api, request: $request) -> Result<Value, ApiError> {
            $part.$method(api, &request.0).await
        }
    )+};
}

handlers! {
    policies(Selection) = POLICIES.describe;
    delete_policy(Policy) = POLICIES.delete;
    put_action(Action) = ACTIONS.put;
    actions(Selection) = ACTIONS.describe;
    delete_action(Action) = ACTIONS.delete;
    put_hook(Hook) = HOOKS.put;
    hooks(Selection) = HOOKS.describe;
    delete_hook(Hook) = HOOKS.delete;
    attach_groups(Selection) = TARGET_GROUPS.add;
    detach_groups(Selection) = TARGET_GROUPS.remove;
    attach_sources(Selection) = SOURCES.add;
    sources(Selection) = SOURCES.describe;
    detach_sources(Selection) = SOURCES.remove;
    suspend(Selection) = PROCESSES.add;
    resume(Selection) = PROCESSES.remove;
    enable_metrics(Selection) = METRICS.add;
    disable_metrics(Selection) = METRICS.remove;
}

impl Part {
    const fn new(list: &'static str, key: &'static str, selector: &'static str) -> Self {
        Self {
            list,
            key,
            selector,
        }
    }

    fn name(self, entry: &Value) -> &Value {
        entry.get(self.key).unwrap_or(entry)
    }

    /// Replaces the `old` entries with the `new` ones. An empty `old` means all entries.
    async fn replace(
        self,
        api: &Api,
        request: &Fields,
        old: &[Value],
        new: &[Value],
    ) -> Result<Value, ApiError> {
        change(api, request.text(NAME), &|_, group| {
            let mut entries = stored::list(&group.settings, self.list).to_vec();
            entries.retain(|entry| {
                !old.is_empty() && old.iter().all(|old| self.name(old) != self.name(entry))
            });
            entries.extend_from_slice(new);
            within(entries.len(), MAX_ENTRIES, self.list)?;
            group.settings.insert(self.list.to_owned(), entries.into());
            Ok(())
        })
        .await
    }

    async fn put(self, api: &Api, request: &Fields) -> Result<Value, ApiError> {
        let rule = format!("{} must have 1 to 255 characters.", self.key);
        require((1..=255).contains(&request.text(self.key).len()), &rule)?;
        let entry = [request.0.clone().into()];
        self.replace(api, request, &entry, &entry).await
    }

    async fn delete(self, api: &Api, request: &Fields) -> Result<Value, ApiError> {
        let name = request.text(self.key).rsplit(":policyName/").next();
        self.replace(api, request, &[name.into()], &[]).await
    }

    async fn add(self, api: &Api, request: &Fields) -> Result<Value, ApiError> {
        let mut entries = request.list(self.selector).to_vec();
        require(!entries.is_empty(), &format!("List the {}.", self.selector))?;
        for entry in &mut entries {
            if entry.is_string() && !self.key.is_empty() {
                *entry = json!({self.key: entry, "Granularity": request.get("Granularity")});
            }
        }
        self.replace(api, request, &entries, &entries).await
    }

    async fn remove(self, api: &Api, request: &Fields) -> Result<Value, ApiError> {
        let names = request.list(self.selector);
        // Only metrics and processes default to all.
        let is_valid = !names.is_empty() || self.selector != self.list;
        require(is_valid, &format!("List the {}.", self.selector))?;
        self.replace(api, request, names, &[]).await
    }

    async fn describe(self, api: &Api, request: &Fields) -> Result<Value, ApiError> {
        let state = api.read().await?;
        let groups = match request.text(NAME) {
            "" => document::readable(&state),
            name => vec![find(&state, name)?],
        };
        let mut entries = Vec::new();
        for group in groups {
            for entry in stored::list(&group.settings, self.list) {
                let name = self.name(entry).as_str().unwrap_or_default();
                let defaults = self.defaults(&state, &group.name, name);
                entries.push(with_settings(defaults, entry.clone()));
            }
        }
        entries.retain(|entry| {
            [self.key, "PolicyARN"]
                .iter()
                .any(|key| request.selects(self.selector, &entry[key]))
                && request.selects("PolicyTypes", &entry["PolicyType"])
                && [&Value::Null, &entry["Type"]].contains(&request.get("TrafficSourceType"))
        });
        Ok(json!({self.list: entries}))
    }

    fn defaults(self, state: &ClusterState, group: &str, name: &str) -> Value {
        let arn = |kind: &str, key: &str| {
            let id = name_id(name);
            let resource = format!("{kind}:{id}:autoScalingGroupName/{group}:{key}/{name}");
            state.arns().of("autoscaling", &resource)
        };
        match self.key {
            "PolicyName" => {
                json!({"PolicyARN": arn("scalingPolicy", "policyName"), "PolicyType": "SimpleScaling", "Enabled": true})
            }
            "ScheduledActionName" => {
                json!({"ScheduledActionARN": arn("scheduledUpdateGroupAction", "scheduledActionName")})
            }
            "LifecycleHookName" => json!({NAME: group, "DefaultResult": "ABANDON"}),
            _ => json!({"State": "InService", "Type": "elbv2"}),
        }
    }
}

pub(super) async fn put_policy(api: &Api, Policy(request): Policy) -> Result<Value, ApiError> {
    POLICIES.put(api, &request).await?;
    let policy = POLICIES.defaults(
        &api.newest(),
        request.text(NAME),
        request.text(POLICIES.key),
    );
    Ok(json!({"PolicyARN": policy["PolicyARN"], "Alarms": []}))
}

pub(super) async fn target_groups(api: &Api, request: Selection) -> Result<Value, ApiError> {
    let group = find(&*api.read().await?, request.0.text(NAME))?;
    let arns = stored::list(&group.settings, TARGET_GROUPS.list).iter();
    let entries = arns.map(|arn| json!({"LoadBalancerTargetGroupARN": arn, "State": "InService"}));
    Ok(json!({"LoadBalancerTargetGroups": Vec::from_iter(entries)}))
}

pub(super) async fn put_pool(api: &Api, Pool(request): Pool) -> Result<Value, ApiError> {
    let mut pool = with_settings(json!({"PoolState": "Stopped"}), request.0.clone().into());
    pool[NAME].take();
    set_pool(api, &request, pool).await
}

pub(super) async fn delete_pool(api: &Api, request: Selection) -> Result<Value, ApiError> {
    set_pool(api, &request.0, Value::Null).await
}

async fn set_pool(api: &Api, request: &Fields, pool: Value) -> Result<Value, ApiError> {
    change(api, request.text(NAME), &|_, group| {
        group.settings.insert(POOL.to_owned(), pool.clone());
        Ok(())
    })
    .await
}

pub(super) async fn pool(api: &Api, request: Selection) -> Result<Value, ApiError> {
    let group = find(&*api.read().await?, request.0.text(NAME))?;
    Ok(json!({POOL: group.settings.get(POOL), "Instances": []}))
}

/// There are no instances to replace, so the group gets its desired configuration at once.
pub(super) async fn refresh(api: &Api, Refresh(request): Refresh) -> Result<Value, ApiError> {
    let desired = request.get("DesiredConfiguration").as_object();
    let mut desired = Fields(desired.cloned().unwrap_or_default());
    desired
        .0
        .retain(|name, value| LAUNCH_SOURCES.contains(&name.as_str()) && value.is_object());
    change(api, request.text(NAME), &|state, group| {
        apply(&desired, state, group)
    })
    .await?;
    Ok(json!({"InstanceRefreshId": crate::id::request()}))
}
