//! What a request is about, as policies name it.

mod daemon;

use std::sync::Arc;

use roadstead_core::ClusterState;
use roadstead_core::id::{
    ClusterName, RoleName, SecretName, ServiceId, ServiceName, TaskDefinitionId, TaskId,
};
use roadstead_core::state::task_definition::TaskDefinition;
use roadstead_core::{arn, wildcard};
use roadstead_wire::json::Value;
use roadstead_wire::protocol::{Call, Service};
use roadstead_wire::request;

use crate::api::convert::{self, name};
use crate::api::{Principal, user_arn};

const EVERYTHING: &str = "*";

/// The members of a request as its reader takes them: whatever the case of their names, and out of what `describe` has printed.
#[derive(Default)]
pub(super) struct Members<'a>(Vec<(&'a str, &'a Value)>);

impl<'a> Members<'a> {
    pub(super) fn of(call: &'a Call) -> Self {
        let request = format!("{}Request", call.operation);
        Self(request::members(&request, &call.input))
    }

    pub(super) fn get(&self, name: &str) -> Option<&'a Value> {
        let mut all = self.0.iter();
        let found =
            all.find(|(other, value)| other.eq_ignore_ascii_case(name) && !value.is_empty());
        found.map(|(_, value)| *value)
    }

    /// Returns the texts of the first of these members that is there.
    pub(super) fn texts(&self, names: &[&str]) -> Vec<&'a str> {
        let found = names.iter().find_map(|name| self.get(name));
        match found {
            Some(Value::List(values)) => values.iter().filter_map(Value::text).collect(),
            Some(value) => value.text().into_iter().collect(),
            None => Vec::new(),
        }
    }

    /// Returns a text of each message in a list.
    fn within(&self, list: &str, name: &str) -> Vec<&'a str> {
        let Some(Value::List(values)) = self.get(list) else {
            return Vec::new();
        };
        let texts = values.iter().filter_map(|value| value.member(name)?.text());
        texts.filter(|text| !text.is_empty()).collect()
    }

    pub(super) fn text(&self, names: &[&str]) -> Option<&'a str> {
        self.texts(names).first().copied()
    }

    /// Returns the tags that a request gives, in either of the forms that services have for them.
    pub(super) fn tags(&self) -> Vec<(String, String)> {
        let text = |value: Option<&Value>| {
            let text = value.and_then(Value::text);
            text.unwrap_or_default().to_owned()
        };
        match self.get("tags").or_else(|| self.get("tag")) {
            Some(Value::List(tags)) => {
                let pair = |tag: &Value| (text(tag.member("key")), text(tag.member("value")));
                tags.iter().map(pair).collect()
            }
            Some(Value::Members(tags)) => {
                let pair = |(key, value): &(String, Value)| (key.clone(), text(Some(value)));
                tags.iter().map(pair).collect()
            }
            _ => Vec::new(),
        }
    }
}

/// Operations of Amazon ECS that know no cluster, but for that of the thing that they name.
const WITHOUT_CLUSTER: [&str; 12] = [
    "*TaskDefinition*",
    "*AccountSetting*",
    "CreateCapacityProvider",
    "DescribeCapacityProviders",
    "UpdateCapacityProvider",
    "DeleteCapacityProvider",
    "*Tag*Resource",
    "ListClusters",
    "StopServiceDeployment",
    "ContinueServiceDeployment",
    "DescribeServiceDeployments",
    "DescribeServiceRevisions",
];

/// Returns the cluster that a request has to do with: that of the resource, or else its own.
pub(super) fn cluster(
    state: &ClusterState,
    call: &Call,
    members: &Members<'_>,
    resource: &str,
) -> Option<String> {
    let parts = arn::resource(resource).unwrap_or_default();
    let of_resource = match parts[..] {
        ["cluster", cluster] | [_, cluster, _, ..] if resource.contains(":ecs:") => Some(cluster),
        _ => None,
    };
    if let Some(cluster) = of_resource {
        return Some(state.arns().cluster(&ClusterName::new(cluster)));
    }
    let knows_none = |one: &&str| wildcard::matches(one, &call.operation);
    let own = WITHOUT_CLUSTER.iter().all(|one| !knows_none(one));
    own.then(|| {
        let cluster = name::cluster(members.text(&["cluster"]));
        state.arns().cluster(&cluster)
    })
}

/// Finds the revision that a request means: a family alone is its newest one.
pub(super) fn registered<'a>(
    state: &'a ClusterState,
    name: &str,
) -> Option<&'a Arc<TaskDefinition>> {
    let (family, revision) = name::task_definition(Some(name)).ok()?;
    match revision {
        Some(revision) => {
            let id = TaskDefinitionId { family, revision };
            state.task_definitions.get(&id)
        }
        None => state.revisions(&family).rev().find(|one| one.active()),
    }
}

/// How a service's handlers read a name or an ARN, and what ARN it has then. Policies must mean the same thing, however it is written.
type Canonical<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Returns the ARNs of what a request is about; `*` where it names nothing.
pub(super) fn named(
    state: &ClusterState,
    caller: &Principal,
    call: &Call,
    members: &Members<'_>,
) -> Vec<String> {
    let arns = state.arns();
    let all = |names: &[&str], canonical: Canonical<'_>| -> Vec<String> {
        let texts = members.texts(names).into_iter();
        texts
            .map(|text| canonical(text).unwrap_or_else(|| text.to_owned()))
            .collect()
    };
    // What is no ARN of its own is named within its service; of an ARN, only the name counts.
    let of = |service: &'static str, kind: &'static str| {
        let arns = &arns;
        move |text: &str| {
            let of_arn = text.starts_with("arn:").then(|| text.split_once(kind));
            let name = of_arn.flatten().map_or(text, |(_, name)| name);
            Some(arns.of(service, &format!("{kind}{name}")))
        }
    };
    let mut found = match call.service {
        Service::Ecs if call.operation.contains("Daemon") => daemon::named(state, call, members),
        Service::Ecs => ecs(state, call, members),
        Service::Iam => iam(state, caller, call, members),
        Service::SecretsManager => all(&["SecretId", "SecretIdList", "Name"], &|text| {
            let known = state.find_secret(text).map(|known| known.name.clone());
            let name = known.or_else(|| (!text.starts_with("arn:")).then(|| SecretName::new(text)));
            name.map(|name| arns.secret(&name))
        }),
        Service::Ssm => all(&["Name", "Names", "ResourceId", "Path"], &|text| {
            if text == "/" {
                return Some(arns.of("ssm", "parameter/"));
            }
            let (text, _) = convert::parameter::versioned(text);
            let (name, _) = convert::parameter::name(Some(text)).ok()?;
            Some(arns.parameter(&name))
        }),
        Service::Logs => all(
            &[
                "logGroupName",
                "logGroupIdentifier",
                "logGroupNamePrefix",
                "resourceArn",
            ],
            &|text| {
                let name = text
                    .split_once(":log-group:")
                    .map_or(text, |(_, name)| name);
                Some(arns.log_group(name.trim_end_matches(":*")))
            },
        ),
        Service::Ecr => all(
            &["repositoryName", "repositoryNames", "resourceArn"],
            &of("ecr", "repository/"),
        ),
        Service::ElasticLoadBalancing => load_balancing(state, members),
        Service::Ec2 => all(&["GroupId", "ResourceId"], &of("ec2", "security-group/")),
        Service::Acm => all(&["CertificateArn"], &|text| {
            Some(arns.certificate(&name::certificate(Some(text)).ok()?))
        }),
        Service::CloudWatch => all(
            &["AlarmName", "AlarmNames", "ResourceARN"],
            &of("cloudwatch", "alarm:"),
        ),
        Service::Sts => all(&["RoleArn"], &|_| None),
        Service::CloudMap => all(
            &["Id", "NamespaceId", "ServiceId", "ResourceARN"],
            &|text| Some(crate::api::cloud_map::arn(state, text)),
        ),
        Service::ApplicationAutoScaling => Vec::new(),
    };
    if found.is_empty() {
        found.push(EVERYTHING.to_owned());
    }
    found
}

fn iam(
    state: &ClusterState,
    caller: &Principal,
    call: &Call,
    members: &Members<'_>,
) -> Vec<String> {
    let account = &state.identity.account;
    let role = |name: &str| match state.role(&RoleName::new(name)) {
        Ok(role) => state.arns().role(&role.path, &role.name),
        Err(_) => format!("arn:aws:iam::{account}:role/{name}"),
    };
    let url = |url: &str| {
        let url = url.trim_start_matches("https://").trim_end_matches('/');
        format!("arn:aws:iam::{account}:oidc-provider/{url}")
    };
    let all = |names: &[&str], make: &dyn Fn(&str) -> String| -> Vec<String> {
        members.texts(names).into_iter().map(make).collect()
    };
    let provider = |arn: &str| {
        let name = arn.split_once(":oidc-provider/").map(|(_, name)| name);
        url(name.unwrap_or(arn))
    };
    let found = [
        all(&["RoleName"], &role),
        all(&["UserName"], &|name| user_arn(state, name)),
        all(&["PolicyArn"], &str::to_owned),
        all(&["OpenIDConnectProviderArn"], &provider),
        all(&["Url"], &url),
    ];
    let found = found.into_iter().find(|one| !one.is_empty());
    // Who names nobody in these means itself.
    let is_own = call.operation == "GetUser" || call.operation.contains("AccessKey");
    found.unwrap_or_else(|| {
        let own = is_own.then(|| caller.arn(state));
        own.into_iter().collect()
    })
}

fn load_balancing(state: &ClusterState, members: &Members<'_>) -> Vec<String> {
    let arns = state.arns();
    let rule = |text: &str| {
        let (listener, id) = name::rule(Some(text)).ok()?;
        Some(arns.rule(&listener, &id))
    };
    let listener = |text: &str| Some(arns.listener(&name::listener(Some(text)).ok()?));
    let group = |text: &str| Some(arns.target_group(&name::target_group(Some(text)).ok()?));
    let balancer = |text: &str| Some(arns.load_balancer(&name::load_balancer(Some(text)).ok()?));
    let any = |text: &str| {
        let found = rule(text).or_else(|| listener(text));
        found.or_else(|| group(text)).or_else(|| balancer(text))
    };
    let priorities = members.within("RulePriorities", "RuleArn");
    if !priorities.is_empty() {
        let own = priorities.into_iter();
        return own
            .map(|text| rule(text).unwrap_or_else(|| text.to_owned()))
            .collect();
    }
    let kinds: [(&[&str], Canonical<'_>); 5] = [
        (&["RuleArn", "RuleArns"], &rule),
        (&["ListenerArn", "ListenerArns"], &listener),
        (&["TargetGroupArn", "TargetGroupArns"], &group),
        (&["LoadBalancerArn", "LoadBalancerArns"], &balancer),
        (&["ResourceArns"], &any),
    ];
    let mut found = kinds.into_iter().map(|(names, canonical)| {
        let texts = members.texts(names).into_iter();
        let own = |text: &str| canonical(text).unwrap_or_else(|| text.to_owned());
        texts.map(own).collect::<Vec<_>>()
    });
    found.find(|one| !one.is_empty()).unwrap_or_default()
}

fn ecs(state: &ClusterState, call: &Call, members: &Members<'_>) -> Vec<String> {
    let arns = state.arns();
    let cluster = name::cluster(members.text(&["cluster"]));
    let many = |names: &[&str], make: &dyn Fn(&str) -> String| -> Vec<String> {
        let texts = members.texts(names).into_iter();
        // An ARN names the thing by its last part, within the cluster of the request.
        texts.map(|text| make(arn::short_name(text))).collect()
    };
    let task = |id: &str| arns.task(&cluster, &TaskId::new(id));
    let service = |name: &str| {
        arns.service(&ServiceId {
            cluster: cluster.clone(),
            service: ServiceName::new(name),
        })
    };
    let definition = |name: &str| match registered(state, name) {
        Some(known) => arns.task_definition(&known.id),
        None => arns.of("ecs", &format!("task-definition/{name}")),
    };
    let family = |name: &str| arns.of("ecs", &format!("task-definition/{name}:*"));
    let instance = |id: &str| arns.of("ecs", &format!("container-instance/{cluster}/{id}"));
    let own = |name: &str| arns.cluster(&ClusterName::new(name));
    if call.operation == "StartTask" {
        return many(&["taskDefinition"], &definition);
    }
    let targets = members.within("attributes", "targetId").into_iter();
    let targets = targets.map(|text| instance(arn::short_name(text)));
    let whole = members.texts(&[
        "resourceArn",
        "serviceDeploymentArn",
        "serviceDeploymentArns",
        "serviceRevisionArns",
    ]);
    let whole = whole.into_iter().map(|text| match arn::resource(text) {
        Some(parts) => arns.of("ecs", &parts.join("/")),
        None => text.to_owned(),
    });
    [
        targets.collect(),
        whole.collect(),
        many(&["task", "tasks"], &task),
        many(&["service", "services", "serviceName"], &service),
        many(&["containerInstance", "containerInstances"], &instance),
        many(&["taskDefinition", "taskDefinitions"], &definition),
        many(&["family"], &family),
        many(&["clusters", "clusterName", "cluster"], &own),
    ]
    .into_iter()
    .find(|one| !one.is_empty())
    .unwrap_or_default()
}
