//! The driver for EC2 Auto Scaling groups. It never lowers the desired capacity directly, because EC2 would choose the instance.

use roadstead_aws::{Client, api};
use roadstead_core::host_scaling::{ListedHost, Policy};
use serde_json::{Value, json};

pub(super) struct AutoScaling<'a> {
    pub(super) client: &'a Client,
    pub(super) group: &'a str,
    pub(super) lifecycle_hook: Option<&'a str>,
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
}

impl Instance {
    fn is_terminating(&self) -> bool {
        self.lifecycle_state.starts_with("Terminat")
    }
}

impl AutoScaling<'_> {
    pub(super) async fn list(&self, policy: &Policy) -> Result<Vec<ListedHost>, String> {
        let Description {
            min,
            max,
            instances,
            ..
        } = self.describe().await?;
        // Otherwise EC2 could refuse to terminate a host that is already deregistered.
        if policy.min_hosts < min || policy.max_hosts > max {
            return Err(format!(
                "Auto Scaling group {} allows {min} to {max} instances; set min_hosts and max_hosts within that range",
                self.group
            ));
        }
        let host = |instance: Instance| ListedHost {
            terminating: instance.is_terminating(),
            id: instance.instance_id,
        };
        Ok(instances.into_iter().map(host).collect())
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
