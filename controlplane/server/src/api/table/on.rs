//! Finds the resources that a request names, as ARNs. Table entries list these functions in `on(..)`.
//!
//! Each function reads a name or an ARN as the handlers do, so that a policy means the same resource however a request spells it.

pub(crate) mod ec2;
pub(crate) mod ecs;
pub(crate) mod elb;
pub(crate) mod iam;
pub(crate) mod owner;
pub(crate) mod stack;

use roadstead_core::id::{SecretName, TaskId};
use roadstead_core::state::document::file_system::{self, FileSystem};
use roadstead_core::state::document::kms::{KmsKey, key_arn};
use roadstead_core::state::document::sns::topic_name;
use roadstead_core::state::principal::Principal;
use roadstead_core::{ClusterState, arn};
use roadstead_wire::json::Value;
use roadstead_wire::request;

use crate::api::aws::{autoscaling, route53};
use crate::convert::{self, name};

/// A request whose permissions are being checked.
#[derive(Debug)]
pub(crate) struct Subject<'a> {
    pub(super) state: &'a ClusterState,
    pub(super) caller: &'a Principal,
    pub(super) input: &'a Value,
    pub(super) members: RequestFields<'a>,
}

impl Subject<'_> {
    /// Converts each text in the first of these fields that is present. A text that `to_arn` cannot read stays as it is.
    fn each(&self, fields: &[&str], to_arn: impl Fn(&str) -> Option<String>) -> Vec<String> {
        to_arns(self.members.texts(fields), &to_arn)
    }

    /// Returns the ARN of a resource that is named by itself or by an ARN, of which only the name counts.
    fn arn(&self, service: &str, kind: &str, text: &str) -> String {
        let in_arn = text.split_once(kind).filter(|_| text.starts_with("arn:"));
        let name = in_arn.map_or(text, |(_, name)| name);
        self.state.arns().of(service, &format!("{kind}{name}"))
    }

    /// Returns an ARN for each name in `fields`, where `resource` builds the part after the account.
    fn each_named(
        &self,
        fields: &[&str],
        service: &str,
        resource: impl Fn(&str) -> String,
    ) -> Vec<String> {
        let arns = self.state.arns();
        self.each(fields, |name| Some(arns.of(service, &resource(name))))
    }
}

/// Returns a field as the request reader does: an empty field does not hide a later one of the same name.
pub(super) fn field<'a>(message: &'a Value, name: &str) -> Option<&'a Value> {
    let Value::Members(fields) = message else {
        return None;
    };
    let is_it =
        |(field, value): &&(String, Value)| field.eq_ignore_ascii_case(name) && !value.is_empty();
    fields.iter().find(is_it).map(|(_, value)| value)
}

/// Returns the names and identifiers in a request, for the audit log of a call whose permissions name no resource.
pub(super) fn names(input: &Value) -> Vec<String> {
    const ENDINGS: [&str; 6] = ["name", "arn", "id", "object", "family", "holder"];
    let Value::Members(fields) = input else {
        return Vec::new();
    };
    let naming = fields.iter().filter(|(field, _)| {
        let field = field.to_ascii_lowercase();
        ENDINGS
            .iter()
            .any(|ending| field.trim_end_matches('s').ends_with(ending))
    });
    let values = naming.flat_map(|(_, value)| match value {
        Value::List(values) => values.as_slice(),
        value => std::slice::from_ref(value),
    });
    let texts = values
        .filter_map(Value::text)
        .filter(|text| !text.is_empty());
    texts.map(str::to_owned).collect()
}

fn to_arns(texts: Vec<&str>, to_arn: &dyn Fn(&str) -> Option<String>) -> Vec<String> {
    let texts = texts.into_iter();
    texts
        .map(|text| to_arn(text).unwrap_or_else(|| text.to_owned()))
        .collect()
}

/// A request's fields as the deserializer sees them: names are case-insensitive, and `describe` output is unwrapped.
#[derive(Debug)]
pub(crate) struct RequestFields<'a>(Vec<(&'a str, &'a Value)>);

impl<'a> RequestFields<'a> {
    pub(super) fn from_input(operation: &str, input: &'a Value) -> Self {
        let request = format!("{operation}Request");
        Self(request::members(&request, input))
    }

    pub(super) fn get(&self, name: &str) -> Option<&'a Value> {
        let mut all = self.0.iter();
        let found =
            all.find(|(other, value)| other.eq_ignore_ascii_case(name) && !value.is_empty());
        found.map(|(_, value)| *value)
    }

    /// Returns whether a field is present, even if it is empty.
    pub(super) fn has(&self, name: &str) -> bool {
        self.0
            .iter()
            .any(|(field, _)| field.eq_ignore_ascii_case(name))
    }

    /// Returns the string values of the first of these fields that is present.
    pub(super) fn texts(&self, names: &[&str]) -> Vec<&'a str> {
        let found = names.iter().find_map(|name| self.get(name));
        match found {
            Some(Value::List(values)) => values.iter().filter_map(Value::text).collect(),
            Some(value) => value.text().into_iter().collect(),
            None => Vec::new(),
        }
    }

    /// Returns the string field `name` of each element of `list`.
    fn within(&self, list: &str, name: &str) -> Vec<&'a str> {
        let Some(Value::List(values)) = self.get(list) else {
            return Vec::new();
        };
        let texts = values.iter().filter_map(|value| field(value, name)?.text());
        texts.filter(|text| !text.is_empty()).collect()
    }

    pub(super) fn text(&self, names: &[&str]) -> Option<&'a str> {
        self.texts(names).first().copied()
    }

    /// Returns the request's tags, given either as a list or as a map.
    pub(super) fn tags(&self) -> Vec<(String, String)> {
        let text = |value: Option<&Value>| {
            let text = value.and_then(Value::text);
            text.unwrap_or_default().to_owned()
        };
        match self.get("tags").or_else(|| self.get("tag")) {
            Some(Value::List(tags)) => {
                let pair = |tag: &Value| {
                    let part = |name, in_kms| text(field(tag, name).or(field(tag, in_kms)));
                    (part("key", "TagKey"), part("value", "TagValue"))
                };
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

/// For our own operations: the request's cluster, then the cluster of each ARN or task in the request.
pub(crate) fn clusters(subject: &Subject<'_>) -> Vec<String> {
    let (state, input) = (subject.state, subject.input);
    let text = |name| field(input, name).and_then(Value::text);
    let named = ["name", "task", "containerInstance"]
        .into_iter()
        .filter_map(text);
    let others = named.filter_map(|name| match arn::resource(name).as_deref() {
        Some([_, cluster, _]) => Some(*cluster),
        _ => Some(state.tasks.get(&TaskId::new(name))?.cluster.as_str()),
    });
    let updated = field(input, "update").and_then(|update| field(update, "cluster")?.text());
    let clusters = [text("cluster")]
        .into_iter()
        .chain(others.chain(updated).map(Some));
    clusters
        .map(|cluster| state.arns().cluster(&name::cluster(cluster)))
        .collect()
}

pub(crate) fn secret(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["SecretId", "SecretIdList", "Name"], |text| {
        let known = subject
            .state
            .find_secret(text)
            .map(|known| known.name.clone());
        let name = known.or_else(|| (!text.starts_with("arn:")).then(|| SecretName::new(text)))?;
        Some(subject.state.arns().secret(&name))
    })
}

pub(crate) fn parameter(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["Name", "Names", "ResourceId", "Path"], |text| {
        let arns = subject.state.arns();
        if text == "/" {
            return Some(arns.of("ssm", "parameter/"));
        }
        let (text, _) = convert::parameter::versioned(text);
        let (name, _) = convert::parameter::name(Some(text)).ok()?;
        Some(arns.parameter(&name))
    })
}

pub(crate) fn log_group(subject: &Subject<'_>) -> Vec<String> {
    let fields = [
        "logGroupName",
        "logGroupIdentifier",
        "logGroupNames",
        "logGroupIdentifiers",
        "logGroupNamePrefix",
        "resourceArn",
    ];
    subject.each(&fields, |text| {
        let name = text
            .split_once(":log-group:")
            .map_or(text, |(_, name)| name);
        let name = name.trim_end_matches([':', '*']);
        Some(subject.state.arns().log_group(name))
    })
}

pub(crate) fn topic(subject: &Subject<'_>) -> Vec<String> {
    let fields = [
        "TopicArn",
        "TargetArn",
        "SubscriptionArn",
        "ResourceArn",
        "Name",
    ];
    subject.each_named(&fields, "sns", |text| {
        topic_name(text).unwrap_or(text).to_owned()
    })
}

pub(crate) fn event_rule(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["Name", "Rule", "ResourceARN"], |text| {
        Some(subject.arn("events", "rule/", text))
    })
}

pub(crate) fn schedule(subject: &Subject<'_>) -> Vec<String> {
    let group = subject.members.text(&["GroupName"]).unwrap_or("default");
    subject.each_named(&["Name"], "scheduler", |name| {
        format!("schedule/{group}/{name}")
    })
}

pub(crate) fn schedule_group(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["Name", "ResourceArn"], |text| {
        Some(subject.arn("scheduler", "schedule-group/", text))
    })
}

pub(crate) fn repository(subject: &Subject<'_>) -> Vec<String> {
    subject.each(
        &["repositoryName", "repositoryNames", "resourceArn"],
        |text| Some(subject.arn("ecr", "repository/", text)),
    )
}

pub(crate) fn security_group(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["GroupId", "ResourceId"], |text| {
        Some(subject.arn("ec2", "security-group/", text))
    })
}

pub(crate) fn certificate(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["CertificateArn"], |text| {
        let id = name::certificate(Some(text)).ok()?;
        Some(subject.state.arns().certificate(&id))
    })
}

pub(crate) fn alarm(subject: &Subject<'_>) -> Vec<String> {
    let account = &subject.state.identity.account;
    let alarm = |text: &str| Some(subject.arn("cloudwatch", "alarm:", text));
    let tagged = subject.each(
        &["ResourceARN"],
        |arn| match crate::api::aws::dashboard::name_in(arn) {
            Some(name) => Some(format!("arn:aws:cloudwatch::{account}:dashboard/{name}")),
            None => alarm(arn),
        },
    );
    [subject.each(&["AlarmName", "AlarmNames"], alarm), tagged].concat()
}

pub(crate) fn assumed_role(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["RoleArn"], |_| None)
}

pub(crate) fn cloud_map(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["Id", "NamespaceId", "ServiceId", "ResourceARN"], |text| {
        Some(crate::api::aws::cloud_map::arn(subject.state, text))
    })
}

pub(crate) fn hosted_zone(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["Id", "ResourceId"], |id| {
        Some(format!(
            "arn:aws:route53:::hostedzone/{}",
            route53::short_id(id)
        ))
    })
}

pub(crate) fn dashboard(subject: &Subject<'_>) -> Vec<String> {
    let account = &subject.state.identity.account;
    subject.each(&["DashboardName", "DashboardNames"], |name| {
        Some(format!("arn:aws:cloudwatch::{account}:dashboard/{name}"))
    })
}

pub(crate) fn dns_change(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["Id"], |id| {
        Some(format!(
            "arn:aws:route53:::change/{}",
            route53::short_id(id)
        ))
    })
}

/// A deployment's resource is its deployment group.
pub(crate) fn code_deploy(subject: &Subject<'_>) -> Vec<String> {
    let (state, members) = (subject.state, &subject.members);
    let arn = |resource: String| state.arns().of("codedeploy", &resource);
    let group = members.text(&["currentDeploymentGroupName", "deploymentGroupName"]);
    let named = subject.each(&["applicationName"], |application| {
        Some(arn(match group {
            Some(group) => format!("deploymentgroup:{application}/{group}"),
            None => format!("application:{application}"),
        }))
    });
    let deployments = subject.each(&["deploymentId"], |id| {
        let (group, _) = crate::api::aws::code_deploy::deployment::find(state, id).ok()?;
        Some(arn(format!("deploymentgroup:{}", group.key())))
    });
    let tagged = subject.each(&["ResourceArn"], |text| {
        Some(arn(text.splitn(6, ':').nth(5)?.to_owned()))
    });
    [named, deployments, tagged].concat()
}

pub(crate) fn logged_web_acl(subject: &Subject<'_>) -> Vec<String> {
    let logging = subject.members.get("LoggingConfiguration");
    let arn = logging.and_then(|logging| field(logging, "ResourceArn")?.text());
    to_arns(Vec::from_iter(arn), &|text| {
        crate::api::aws::waf::stored_arn(subject.state, text)
    })
}

/// An ID can name an IP set or a web ACL.
pub(crate) fn waf(subject: &Subject<'_>) -> Vec<String> {
    let named = |field| {
        subject.each(&[field], |text| {
            crate::api::aws::waf::stored_arn(subject.state, text)
                .or_else(|| elb::load_balancer_arn(subject.state, text))
        })
    };
    ["Id", "ARN", "WebACLArn", "ResourceARN"]
        .into_iter()
        .flat_map(named)
        .collect()
}

pub(crate) fn new_ip_set(subject: &Subject<'_>) -> Vec<String> {
    subject.each_named(&["Name"], "wafv2", |name| {
        format!("regional/ipset/{name}/*")
    })
}

pub(crate) fn new_web_acl(subject: &Subject<'_>) -> Vec<String> {
    subject.each_named(&["Name"], "wafv2", |name| {
        format!("regional/webacl/{name}/*")
    })
}

/// A change to an alias needs permission on the alias, on its current key and on its new key.
pub(crate) fn kms(subject: &Subject<'_>) -> Vec<String> {
    let state = subject.state;
    let references = ["KeyId", "TargetKeyId", "AliasName"]
        .into_iter()
        .filter_map(|field| subject.members.text(&[field]));
    let keys = references
        .filter_map(|reference| KmsKey::find(state, reference))
        .map(|key| key_arn(state, &key.id));
    keys.chain(subject.each_named(&["AliasName"], "kms", str::to_owned))
        .collect()
}

pub(crate) fn log_stream(subject: &Subject<'_>) -> Vec<String> {
    let stream = subject.members.text(&["logStreamName"]).unwrap_or_default();
    log_group(subject)
        .iter()
        .map(|group| format!("{group}:log-stream:{stream}"))
        .collect()
}

pub(crate) fn auto_scaling_group(subject: &Subject<'_>) -> Vec<String> {
    let names = [
        subject.members.texts(&["AutoScalingGroupName"]),
        subject.members.within("Tags", "ResourceId"),
    ]
    .concat();
    to_arns(names, &|name| {
        Some(autoscaling::arn(subject.state, "autoScalingGroup", name))
    })
}

pub(crate) fn launch_configuration(subject: &Subject<'_>) -> Vec<String> {
    subject.each(&["LaunchConfigurationName"], |name| {
        Some(autoscaling::arn(subject.state, "launchConfiguration", name))
    })
}

/// A mount target's resource is its file system.
pub(crate) fn efs(subject: &Subject<'_>) -> Vec<String> {
    let fields = [
        "FileSystemId",
        "AccessPointId",
        "MountTargetId",
        "ResourceId",
    ];
    subject.each(&fields, |text| {
        let mut id = arn::short_name(text).to_owned();
        if id.starts_with("fsmt-") {
            id = FileSystem::find(subject.state, &id)?.id;
        }
        Some(file_system::arn(subject.state, &id))
    })
}
