//! The driver for EC2 Auto Scaling groups. It never lowers the desired capacity directly, because EC2 would choose the instance.

use roadstead_aws::{Client, api};
use roadstead_core::host_scaling::{ListedHost, MAX_HOSTS, Policy};
use serde_json::{Value, json};

use super::{Listing, limited};

/// The limit of `SetInstanceProtection`.
const MAX_PROTECTED_PER_CALL: usize = 50;

pub(super) struct AutoScaling<'a> {
    pub(super) client: &'a Client,
    pub(super) group: &'a str,
    pub(super) lifecycle_hook: Option<&'a str>,
    /// Whether `list` turns on scale-in protection for instances that lack it. Protection does not prevent `remove`.
    pub(super) protects_instances: bool,
}

struct Description {
    min: usize,
    max: usize,
    desired: usize,
    instances: Vec<Instance>,
}

#[derive(serde::Deserialize)]
#[serde(rename_all = "camelCase")]
struct Instance {
    instance_id: String,
    lifecycle_state: String,
    #[serde(default)]
    protected_from_scale_in: String,
}

impl Instance {
    fn to_host(&self) -> ListedHost {
        ListedHost {
            id: self.instance_id.clone(),
            terminating: self.is_terminating(),
        }
    }

    fn is_terminating(&self) -> bool {
        self.lifecycle_state.starts_with("Terminat")
    }
}

impl AutoScaling<'_> {
    pub(super) async fn list(&self, policy: &Policy) -> Result<Listing, String> {
        let Description {
            min,
            max,
            instances,
            ..
        } = self.describe().await?;
        let mut listing = Listing::new(policy, instances.iter().map(Instance::to_host).collect());
        // Otherwise EC2 could refuse to terminate a host that is already deregistered.
        if policy.min_hosts < min || policy.max_hosts > max {
            listing.policy.min_hosts = policy.min_hosts.max(min).min(max).min(MAX_HOSTS);
            listing.policy.max_hosts = policy.max_hosts.max(min).min(max).min(MAX_HOSTS);
            listing.problems.push(format!(
                "Auto Scaling group {} allows only {min} to {max} instances. Set min_hosts and max_hosts within that range.",
                self.group
            ));
        }
        if self.protects_instances
            && let Err(error) = limited(self.protect(&instances)).await
        {
            listing.problems.push(format!(
                "Cannot apply managedTerminationProtection: {error}."
            ));
        }
        Ok(listing)
    }

    async fn protect(&self, instances: &[Instance]) -> Result<(), String> {
        let unprotected = instances.iter().filter(|instance| {
            instance.lifecycle_state == "InService" && instance.protected_from_scale_in != "true"
        });
        for batch in Vec::from_iter(unprotected).chunks(MAX_PROTECTED_PER_CALL) {
            let mut input =
                json!({"AutoScalingGroupName": self.group, "ProtectedFromScaleIn": true});
            for (number, instance) in (1..).zip(batch) {
                input[format!("InstanceIds.member.{number}")] = json!(instance.instance_id);
            }
            self.call("SetInstanceProtection", input).await?;
        }
        Ok(())
    }

    /// The size is absolute, so a repeated request adds nothing.
    pub(super) async fn grow_to(&self, total: usize) -> Result<(), String> {
        let group = self.describe().await?;
        // Instances in standby are listed, but are not part of the desired capacity.
        let standby = group
            .instances
            .iter()
            .filter(|instance| instance.lifecycle_state.ends_with("Standby"))
            .count();
        let desired = total.saturating_sub(standby);
        if desired > group.desired {
            self.call(
                "SetDesiredCapacity",
                json!({"AutoScalingGroupName": self.group, "DesiredCapacity": desired}),
            )
            .await?;
        }
        Ok(())
    }

    pub(super) async fn remove(&self, id: &str) -> Result<(), String> {
        let group = self.describe().await?;
        let Some(instance) = group
            .instances
            .iter()
            .find(|instance| instance.instance_id == id)
        else {
            return Ok(());
        };
        if !instance.is_terminating() {
            // At its minimum size, the group replaces an instance that failed to join.
            let input = json!({"InstanceId": id, "ShouldDecrementDesiredCapacity": group.desired > group.min});
            self.call("TerminateInstanceInAutoScalingGroup", input)
                .await?;
        } else if let Some(hook) = self.lifecycle_hook
            && instance.lifecycle_state == "Terminating:Wait"
        {
            let input = json!({"AutoScalingGroupName": self.group, "LifecycleHookName": hook, "InstanceId": id, "LifecycleActionResult": "CONTINUE"});
            self.call("CompleteLifecycleAction", input).await?;
        }
        Ok(())
    }

    async fn describe(&self) -> Result<Description, String> {
        let response = self
            .call(
                "DescribeAutoScalingGroups",
                json!({"AutoScalingGroupNames.member.1": self.group}),
            )
            .await?;
        let group = &response["autoScalingGroups"][0];
        if group["autoScalingGroupName"] != self.group {
            return Err(format!(
                "Auto Scaling group {} was not found; check its name and the servers' AWS region",
                self.group
            ));
        }
        let invalid = |field: &str| {
            format!("DescribeAutoScalingGroups returned an invalid value for {field}")
        };
        let number = |field: &str| {
            group[field]
                .as_str()
                .and_then(|text| text.parse::<usize>().ok())
                .ok_or_else(|| invalid(field))
        };
        let instances = group["instances"].as_array().cloned().unwrap_or_default();
        Ok(Description {
            min: number("minSize")?,
            max: number("maxSize")?,
            desired: number("desiredCapacity")?,
            instances: serde_json::from_value(Value::Array(instances))
                .map_err(|_| invalid("instances"))?,
        })
    }

    async fn call(&self, operation: &str, input: Value) -> Result<Value, String> {
        self.client
            .call(api::AUTO_SCALING, operation, &input)
            .await
            .map_err(|error| error.to_string())
    }
}
