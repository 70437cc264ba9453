//! Builds and parses Amazon Resource Names in the long format.
//!
//! See "Amazon Resource Names (ARNs)" in the ECS and Elastic Load Balancing references.

use crate::id::{
    CertificateId, ClusterName, ContainerInstanceId, DeploymentId, ListenerRef, LoadBalancerName,
    ParameterName, RoleName, RuleId, SecretName, ServiceId, TargetGroupName, TaskDefinitionId,
    TaskId,
};

/// Builds ARNs for this control plane's region and account.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Arns {
    ecs: String,
    elb: String,
    acm: String,
    secrets_manager: String,
    ssm: String,
    iam: String,
    logs: String,
    region: String,
    account: String,
}

impl Arns {
    #[must_use]
    pub fn new(region: &str, account: &str) -> Self {
        // This runs several times for each task, and `format!` is much slower.
        let prefix =
            |service, region| ["arn:aws:", service, ":", region, ":", account, ":"].concat();
        Self {
            ecs: prefix("ecs", region),
            elb: prefix("elasticloadbalancing", region),
            acm: prefix("acm", region),
            secrets_manager: prefix("secretsmanager", region),
            ssm: prefix("ssm", region),
            logs: prefix("logs", region),
            // IAM is global, so its ARNs have no region.
            iam: prefix("iam", ""),
            region: region.to_owned(),
            account: account.to_owned(),
        }
    }

    #[must_use]
    pub fn cluster(&self, cluster: &ClusterName) -> String {
        format!("{}cluster/{cluster}", self.ecs)
    }

    #[must_use]
    pub fn service(&self, service: &ServiceId) -> String {
        format!("{}service/{service}", self.ecs)
    }

    #[must_use]
    pub fn service_deployment(&self, service: &ServiceId, id: DeploymentId) -> String {
        self.of("ecs", &format!("service-deployment/{service}/{}", id.0))
    }

    #[must_use]
    pub fn service_revision(&self, service: &ServiceId, id: DeploymentId) -> String {
        self.of("ecs", &format!("service-revision/{service}/{}", id.0))
    }

    #[must_use]
    pub fn task(&self, cluster: &ClusterName, task: &TaskId) -> String {
        format!("{}task/{cluster}/{task}", self.ecs)
    }

    #[must_use]
    pub fn container(&self, cluster: &ClusterName, task: &TaskId, name: &str) -> String {
        format!("{}container/{cluster}/{task}/{name}", self.ecs)
    }

    #[must_use]
    pub fn container_instance(
        &self,
        cluster: &ClusterName,
        instance: &ContainerInstanceId,
    ) -> String {
        format!("{}container-instance/{cluster}/{instance}", self.ecs)
    }

    #[must_use]
    pub fn task_definition(&self, definition: &TaskDefinitionId) -> String {
        format!("{}task-definition/{definition}", self.ecs)
    }

    #[must_use]
    pub fn load_balancer(&self, name: &LoadBalancerName) -> String {
        format!(
            "{}loadbalancer/app/{name}/{}",
            self.elb,
            name_id(name.as_str())
        )
    }

    #[must_use]
    pub fn target_group(&self, name: &TargetGroupName) -> String {
        format!("{}targetgroup/{name}/{}", self.elb, name_id(name.as_str()))
    }

    #[must_use]
    pub fn certificate(&self, certificate: &CertificateId) -> String {
        format!("{}certificate/{certificate}", self.acm)
    }

    #[must_use]
    pub fn secret(&self, secret: &SecretName) -> String {
        let suffix = secret_suffix(secret.as_str());
        format!("{}secret:{secret}-{suffix}", self.secrets_manager)
    }

    #[must_use]
    pub fn parameter(&self, parameter: &ParameterName) -> String {
        format!("{}parameter/{parameter}", self.ssm)
    }

    #[must_use]
    pub fn role(&self, path: &str, name: &RoleName) -> String {
        format!("{}role{path}{name}", self.iam)
    }

    /// Returns the ARN of a log group, without the `:*` that stands for its streams.
    #[must_use]
    pub fn log_group(&self, name: &str) -> String {
        format!("{}log-group:{name}", self.logs)
    }

    /// Builds an ARN for an AWS service that has no dedicated method here.
    #[must_use]
    pub fn of(&self, service: &str, resource: &str) -> String {
        format!(
            "arn:aws:{service}:{}:{}:{resource}",
            self.region, self.account
        )
    }

    #[must_use]
    pub fn user(&self, name: &str) -> String {
        format!("{}user/{name}", self.iam)
    }

    #[must_use]
    pub fn listener(&self, listener: &ListenerRef) -> String {
        let (name, id) = (&listener.load_balancer, &listener.listener);
        format!(
            "{}listener/app/{name}/{}/{id}",
            self.elb,
            name_id(name.as_str())
        )
    }

    #[must_use]
    pub fn rule(&self, listener: &ListenerRef, rule: &RuleId) -> String {
        let (name, id) = (&listener.load_balancer, &listener.listener);
        format!(
            "{}listener-rule/app/{name}/{}/{id}/{rule}",
            self.elb,
            name_id(name.as_str())
        )
    }
}

/// Derives the 16 hex digits that end an ELB ARN by hashing the name (FNV-1a), which is unique here.
#[must_use]
pub fn name_id(name: &str) -> String {
    format!("{:016x}", name_hash(name))
}

/// Derives the six-character suffix of a Secrets Manager ARN from the name, so a recreated secret gets the same ARN.
#[must_use]
pub fn secret_suffix(name: &str) -> String {
    const LETTERS: &[u8; 62] = b"ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789";
    let mut rest = name_hash(name);
    let mut next = || {
        let letter = LETTERS[usize::try_from(rest % 62).unwrap_or(0)];
        rest /= 62;
        char::from(letter)
    };
    (0..6).map(|_| next()).collect()
}

pub(crate) fn name_hash(name: &str) -> u64 {
    name.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
        (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
    })
}

/// Splits an ARN's resource part, such as `service/web/api`. Returns `None` if the input is not an ARN.
#[must_use]
pub fn resource(arn: &str) -> Option<Vec<&str>> {
    let mut parts = arn.splitn(6, ':');
    if parts.next()? != "arn" {
        return None;
    }
    parts.nth(4).map(|resource| resource.split('/').collect())
}

/// Replaces the region of every ARN or ARN pattern in a text. Empty regions and `*` stay.
#[must_use]
pub fn replace_regions(text: &str, region: &str) -> String {
    let field_length = |text: &str| {
        let is_in_field = |byte: &u8| byte.is_ascii_alphanumeric() || b"-*?".contains(byte);
        text.bytes().take_while(is_in_field).count()
    };
    let skip_field = |text: &'_ str| {
        let length = field_length(text);
        text[length..].starts_with(':').then_some(length + 1)
    };
    let (mut replaced, mut rest) = (String::with_capacity(text.len()), text);
    while let Some((before, arn)) = rest.split_once("arn:") {
        replaced.extend([before, "arn:"]);
        rest = arn;
        let partition = skip_field(arn);
        let Some(start) = partition.and_then(|at| Some(at + skip_field(&arn[at..])?)) else {
            continue;
        };
        let end = start + field_length(&arn[start..]);
        let old = &arn[start..end];
        if !matches!(old, "" | "*") {
            // A final wildcard may also stand for the fields that follow.
            let wildcard = if old.ends_with('*') { "*" } else { "" };
            replaced.extend([&arn[..start], region, wildcard]);
            rest = &arn[end..];
        }
    }
    replaced + rest
}

/// Returns the last part of an ARN, or the text itself when it is a short name.
#[must_use]
pub fn short_name(text: &str) -> &str {
    match resource(text) {
        Some(parts) => parts.last().copied().unwrap_or(text),
        None => text,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_arns_are_made_as_ecs_makes_them() {
        let arns = Arns::new("eu-west-1", "123456789012");
        let cluster = ClusterName::new("prod");
        assert_eq!(
            arns.task(&cluster, &TaskId::new("0af1")),
            "arn:aws:ecs:eu-west-1:123456789012:task/prod/0af1"
        );
        let arn = arns.target_group(&TargetGroupName::new("web"));
        assert!(
            arn.starts_with("arn:aws:elasticloadbalancing:eu-west-1:123456789012:targetgroup/web/")
        );
    }

    #[test]
    fn regions_are_replaced_in_arns_and_nowhere_else() {
        for (text, expected) in [
            (
                "arn:aws:ecs:eu-west-1:1:task/eu-west-1",
                "arn:aws:ecs:R:1:task/eu-west-1",
            ),
            (
                r#"["arn:*:ssm:eu-*","arn:aws:ecs:a-b-1:*"]"#,
                r#"["arn:*:ssm:R*","arn:aws:ecs:R:*"]"#,
            ),
            (
                "arn:aws:iam::1:role/x arn:aws:ecs:*:1:*",
                "arn:aws:iam::1:role/x arn:aws:ecs:*:1:*",
            ),
            ("warn: é arn:aws arn:", "warn: é arn:aws arn:"),
        ] {
            assert_eq!(replace_regions(text, "R"), expected);
        }
    }

    #[test]
    fn a_short_name_and_an_arn_name_the_same_thing() {
        assert_eq!(short_name("web"), "web");
        assert_eq!(short_name("arn:aws:ecs:r:1:service/prod/web"), "web");
        assert_eq!(short_name("arn:aws:ecs:r:1:task-definition/web:7"), "web:7");
    }
}
