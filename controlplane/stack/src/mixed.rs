//! Decides which resources of a template need a binding, and which have no effect. It needs no parameters, so that `ctl` can ask it
//! about a stack in AWS.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use crate::template::Template;
use crate::types;
use crate::value::{fields, items, strings};

const FUNCTION: &str = "AWS::Lambda::Function";
const TOPIC: &str = "AWS::SNS::Topic";
const SECRET: &str = "AWS::SecretsManager::Secret";
const ROLE: &str = "AWS::IAM::Role";
/// Real types of one service differ by as few as two letters, as `AWS::CloudWatch::Alert` and `AWS::CloudWatch::Alarm` do.
const MAX_TYPOS: usize = 1;
const POLICIES: [&str; 3] = [
    "AWS::IAM::Policy",
    "AWS::IAM::ManagedPolicy",
    "AWS::IAM::RolePolicy",
];

/// Why Roadstead must not create a resource.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Reason {
    UnsupportedType,
    /// It would generate a second password for this resource.
    SecretOf(String),
    /// Only a role in AWS can give a task access to this resource.
    TaskRoleFor(String),
    PolicyOf(String),
}

/// Returns the supported type of which an unsupported one is a misspelling. Types of different services can be as close as
/// `AWS::EKS::Cluster` and `AWS::ECS::Cluster`, so the service must match.
pub(crate) fn intended_type(name: &str) -> Option<&'static str> {
    fn service(name: &str) -> Option<&str> {
        name.split(':').filter(|part| !part.is_empty()).nth(1)
    }

    let typed = name.to_ascii_lowercase();
    let candidates = types::all().filter_map(|known| {
        let candidate = known.name.to_ascii_lowercase();
        (service(&candidate) == service(&typed))
            .then(|| (strsim::osa_distance(&typed, &candidate), known.name))
    });
    let (distance, closest) = candidates.min()?;
    (distance <= MAX_TYPOS).then_some(closest)
}

/// The resources of a template, with the logical IDs that each one mentions.
#[derive(Debug)]
pub struct Inventory<'a> {
    template: &'a Template,
    resources: BTreeMap<&'a str, (&'a Value, BTreeSet<String>)>,
}

/// Returns the logical IDs that a value may refer to, in any branch. It needs no parameters.
fn mentions(value: &Value, found: &mut BTreeSet<String>) {
    let first_part = |name: &str| name.split('.').next().unwrap_or(name).trim().to_owned();
    for (name, argument) in fields(value) {
        match (
            name.as_str(),
            items(argument).first().and_then(Value::as_str),
        ) {
            ("Ref" | "Fn::GetAtt", Some(target)) => found.extend([first_part(target)]),
            ("Fn::Sub", Some(pattern)) => {
                let variables = pattern
                    .split("${")
                    .skip(1)
                    .filter_map(|rest| rest.split_once('}'));
                found.extend(variables.map(|(name, _)| first_part(name)));
            }
            _ => {}
        }
        mentions(argument, found);
    }
    for item in value.as_array().into_iter().flatten() {
        mentions(item, found);
    }
}

fn mentioned(value: &Value) -> BTreeSet<String> {
    let mut found = BTreeSet::new();
    mentions(value, &mut found);
    found
}

impl<'a> Inventory<'a> {
    /// `exists` leaves out the resources whose condition is false.
    #[must_use]
    pub fn new(template: &'a Template, exists: &dyn Fn(&str) -> bool) -> Self {
        let resources = template
            .section("Resources")
            .filter(|(name, _)| exists(name));
        let resources = resources
            .map(|(name, entry)| (name.as_str(), (entry, mentioned(&entry["Properties"]))));
        Self {
            template,
            resources: resources.collect(),
        }
    }

    fn type_name(&self, name: &str) -> &'a str {
        self.resources
            .get(name)
            .and_then(|(entry, _)| entry["Type"].as_str())
            .unwrap_or_default()
    }

    fn of_type(&self, wanted: &str) -> impl Iterator<Item = (&'a str, &'a Value)> {
        let matching = self
            .resources
            .iter()
            .filter(move |(_, (entry, _))| entry["Type"] == wanted);
        matching.map(|(name, (entry, _))| (*name, &entry["Properties"]))
    }

    fn mentioned_in(&self, value: &Value, wanted: &str) -> Vec<String> {
        mentioned(value)
            .into_iter()
            .filter(|name| self.type_name(name) == wanted)
            .collect()
    }

    /// Returns the resources that are stored without effect: CDK's metadata, the functions behind the custom resources that Roadstead
    /// implements, and the hook that drains EC2 instances.
    #[must_use]
    pub fn inert(&self) -> BTreeSet<String> {
        let mut inert = BTreeSet::from_iter(
            self.of_type("AWS::CDK::Metadata")
                .map(|(name, _)| name.to_owned()),
        );

        let customs = self.resources.iter().filter(|(name, _)| {
            let type_name = self.type_name(name);
            type_name.starts_with("Custom::") && types::find(type_name).is_some()
        });
        for (_, (entry, _)) in customs {
            inert.extend(self.mentioned_in(&entry["Properties"]["ServiceToken"], FUNCTION));
        }

        let hooks = self.of_type("AWS::AutoScaling::LifecycleHook");
        let topics = BTreeSet::from_iter(
            hooks.flat_map(|(_, hook)| self.mentioned_in(&hook["NotificationTargetARN"], TOPIC)),
        );
        let separate = self
            .of_type("AWS::SNS::Subscription")
            .filter(|(_, subscription)| !mentioned(&subscription["TopicArn"]).is_disjoint(&topics));
        let inline = self.of_type(TOPIC).filter(|(name, topic)| {
            topics.contains(*name) && items(&topic["Subscription"]).len() == 1
        });
        for (name, properties) in separate.chain(inline) {
            let functions = self.mentioned_in(properties, FUNCTION);
            if !functions.is_empty() {
                inert.extend(functions.into_iter().chain([name.to_owned()]));
            }
        }

        let permissions = self
            .of_type("AWS::Lambda::Permission")
            .filter(|(_, permission)| !mentioned(&permission["FunctionName"]).is_disjoint(&inert));
        let permissions = Vec::from_iter(permissions.map(|(name, _)| name.to_owned()));
        inert.extend(permissions);
        inert
    }

    /// Returns every resource that needs a binding. `bound` are those that have one, which may need more.
    #[must_use]
    pub fn to_bind(&self, bound: &BTreeSet<String>) -> BTreeMap<String, Reason> {
        let (inert, mut needs) = (self.inert(), BTreeMap::new());
        for name in self
            .resources
            .keys()
            .filter(|name| !inert.contains(**name) && !self.is_supported(name))
        {
            needs.insert((*name).to_owned(), Reason::UnsupportedType);
        }
        let foreign = BTreeSet::from_iter(needs.keys().cloned());

        for owner in &foreign {
            let secrets = self.resources[owner.as_str()]
                .1
                .iter()
                .filter(|name| self.type_name(name) == SECRET);
            needs.extend(secrets.map(|secret| (secret.clone(), Reason::SecretOf(owner.clone()))));
        }

        // The attachment of a secret only stands for that secret.
        let is_target = |name: &&String| {
            foreign.contains(*name) && !self.type_name(name).starts_with("AWS::SecretsManager::")
        };
        let policies = Vec::from_iter(POLICIES.iter().flat_map(|policy| self.of_type(policy)));
        let holders = |policy: &Value| {
            mentioned(&policy["Roles"])
                .into_iter()
                .chain(mentioned(&policy["RoleName"]))
        };
        let definitions = self.of_type("AWS::ECS::TaskDefinition");
        let task_roles = BTreeSet::from_iter(
            definitions
                .flat_map(|(_, definition)| self.mentioned_in(&definition["TaskRoleArn"], ROLE)),
        );

        let grants = policies
            .iter()
            .flat_map(|(name, policy)| holders(policy).map(|role| (role, *name)));
        let own = self.of_type(ROLE).map(|(name, _)| (name.to_owned(), name));
        for (role, source) in grants
            .chain(own)
            .filter(|(role, _)| task_roles.contains(role))
        {
            if let Some(target) = self.resources[source].1.iter().find(is_target) {
                needs.insert(role, Reason::TaskRoleFor(target.clone()));
            }
        }

        for (name, policy) in policies {
            if let Some(role) =
                holders(policy).find(|role| needs.contains_key(role) || bound.contains(role))
            {
                needs.insert(name.to_owned(), Reason::PolicyOf(role));
            }
        }
        needs
    }

    fn is_supported(&self, name: &str) -> bool {
        match self.type_name(name) {
            "AWS::S3::Bucket" | "AWS::S3::BucketPolicy" => {
                self.is_bootstrap() && name.starts_with("StagingBucket")
            }
            "AWS::SNS::Subscription" => {
                let protocol = &self.resources[name].0["Properties"]["Protocol"];
                !strings(protocol).any(|protocol| ["sqs", "lambda", "firehose"].contains(&protocol))
            }
            type_name => types::find(type_name).is_some(),
        }
    }

    fn is_bootstrap(&self) -> bool {
        self.template
            .entry("Resources", "CdkBootstrapVersion")
            .is_some()
    }
}
