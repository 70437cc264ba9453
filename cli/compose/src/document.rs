//! Parses a project file: lists of resources in the AWS CLI's input format.

pub mod short;

use roadstead_base::input::{self, Problem, Value};
use roadstead_client::proto::ecs::{CreateServiceRequest, RunTaskRequest};
use roadstead_client::proto::elb::{CreateListenerRequest, CreateRuleRequest};
use roadstead_project::scaling::Scaling;
use serde::de::DeserializeOwned;

use super::project::{Build, Job, Listener, LoadBalancer, Project, Secret};

const MEMBERS: &str = "name, cluster, taskDefinitions, targetGroups, loadBalancers, services, scaling, secrets, builds, release";

#[derive(Default, serde::Deserialize)]
#[serde(default)]
struct BuildEntry {
    image: String,
    context: String,
    dockerfile: Option<String>,
    target: Option<String>,
    args: std::collections::BTreeMap<String, String>,
}

#[derive(Default, serde::Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Release {
    task_definition: String,
    depends_on: Vec<String>,
}

/// Parses a project.
///
/// # Errors
/// Returns every problem found.
pub fn read(value: &Value) -> Result<Project, Vec<Problem>> {
    let Value::Members(members) = value else {
        let what = format!("expected fields at the top level: {MEMBERS}");
        return Err(vec![Problem::new("", what)]);
    };
    let mut reader = Reader::default();
    let mut project = Project::default();
    let mut release = None;
    for (name, value) in members {
        match name.as_str() {
            "name" => project.name = reader.text(name, value),
            "cluster" => project.cluster = reader.text(name, value),
            "taskDefinitions" => {
                let read = reader.list(name, value, Reader::part);
                project.task_definitions.extend(read);
            }
            "targetGroups" => project.target_groups = reader.list(name, value, Reader::part),
            "loadBalancers" => {
                project.load_balancers = reader.list(name, value, Reader::load_balancer);
            }
            "services" => {
                let services = reader.list(name, value, |reader, path, value| {
                    reader.service(path, value, &mut project)
                });
                project.services = services;
            }
            "builds" => project.builds = reader.list(name, value, Reader::build),
            "release" => release = reader.part::<Option<Release>>(name, value).flatten(),
            "scaling" => project.scaling = reader.list(name, value, Reader::scaling),
            "secrets" => {
                project.secrets = reader.list(name, value, |reader, path, value| {
                    let name = reader.text(path, value)?;
                    Some(Secret { name })
                });
            }
            // Extension fields hold YAML anchors, as in Compose files.
            extension if extension.starts_with("x-") => {}
            _ => reader.note(name, &format!("unknown field; expected one of: {MEMBERS}")),
        }
    }
    if let Some(release) = release {
        reader.release(release, &mut project);
    }
    if reader.problems.is_empty() {
        Ok(project)
    } else {
        Err(reader.problems)
    }
}

#[derive(Default)]
struct Reader {
    problems: Vec<Problem>,
}

impl Reader {
    fn note(&mut self, path: &str, what: &str) {
        self.problems.push(Problem::new(path, what));
    }

    fn text(&mut self, path: &str, value: &Value) -> Option<String> {
        match value {
            Value::Text(text) | Value::Number(text) if !text.is_empty() => Some(text.clone()),
            Value::Null => None,
            _ => {
                self.note(path, "expected a name");
                None
            }
        }
    }

    fn list<T>(
        &mut self,
        path: &str,
        value: &Value,
        mut read: impl FnMut(&mut Self, &str, &Value) -> Option<T>,
    ) -> Vec<T> {
        let values = match value {
            Value::Null => return Vec::new(),
            Value::List(values) => values,
            _ => {
                self.note(path, "expected a list");
                return Vec::new();
            }
        };
        let items = values.iter().enumerate();
        items
            .filter_map(|(at, value)| read(self, &format!("{path}[{at}]"), value))
            .collect()
    }

    fn part<T: DeserializeOwned>(&mut self, path: &str, value: &Value) -> Option<T> {
        match input::read_part(value, path) {
            Ok(read) => Some(read),
            Err(problems) => {
                self.problems.extend(problems);
                None
            }
        }
    }

    fn build(&mut self, path: &str, value: &Value) -> Option<Build> {
        let BuildEntry {
            image,
            context,
            dockerfile,
            target,
            args,
        } = self.part(path, value)?;
        if image.is_empty() {
            self.note(
                path,
                "image is missing: expected the name that the containers use",
            );
        }
        let flags = args
            .iter()
            .map(|(name, value)| format!("--build-arg={name}={value}"))
            .chain(target.map(|target| format!("--target={target}")));
        Some(Build {
            image,
            context,
            dockerfile,
            flags: flags.collect(),
            ..Build::default()
        })
    }

    fn release(
        &mut self,
        Release {
            task_definition: family,
            depends_on,
        }: Release,
        project: &mut Project,
    ) {
        let is_service = |name: &String| {
            project
                .services
                .iter()
                .any(|service| service.service_name() == name)
        };
        if is_service(&family)
            || !project
                .task_definitions
                .iter()
                .any(|definition| definition.family() == family)
        {
            self.note(
                "release.taskDefinition",
                "expected a family in taskDefinitions that is not named like a service",
            );
        }
        if !depends_on.iter().all(is_service) {
            self.note("release.dependsOn", "expected services of this file");
        }
        if project.name.is_none() {
            self.note("release", "it needs a project `name`");
        }
        project
            .depends_on
            .insert(family.clone(), depends_on.into_iter().collect());
        project.waits_for.clone_from(&project.depends_on);
        project.jobs.push(Job {
            has_new_image: false,
            run: RunTaskRequest {
                task_definition: Some(family),
                ..Default::default()
            },
            restarts: 0,
        });
    }

    fn scaling(&mut self, path: &str, value: &Value) -> Option<serde_json::Value> {
        let scaling: Scaling = self.part(path, value)?;
        if scaling.service.is_empty() {
            self.note(path, "service is missing");
        }
        Some(serde_json::json!(scaling))
    }

    fn load_balancer(&mut self, path: &str, value: &Value) -> Option<LoadBalancer> {
        let (listeners, own) = without(value, "listeners");
        let mut settings: roadstead_client::proto::elb::CreateLoadBalancerRequest =
            self.part(path, &own)?;
        let Some(name) = settings.name.take() else {
            self.note(path, "name is missing");
            return None;
        };
        let path = format!("{path}.listeners");
        let listeners = self.list(&path, &listeners, Self::listener);
        Some(LoadBalancer {
            name,
            settings,
            listeners,
        })
    }

    fn listener(&mut self, path: &str, value: &Value) -> Option<Listener> {
        let (rules, own) = without(value, "rules");
        let mut request: CreateListenerRequest = self.part(path, &short::listener(own))?;
        let Some(port) = request.port else {
            self.note(path, "port is missing");
            return None;
        };
        if request.default_actions.is_empty() {
            self.note(
                path,
                "no default action: set `targetGroup: NAME` or defaultActions",
            );
        }
        // With no protocol or certificate, a new listener uses HTTP and an existing one is unchanged.
        if request.protocol.is_none() && !request.certificates.is_empty() {
            request.protocol = Some("HTTPS".to_owned());
        }
        let mut rules: Vec<CreateRuleRequest> =
            self.list(&format!("{path}.rules"), &rules, |reader, path, value| {
                let rule: CreateRuleRequest = reader.part(path, &short::rule(value.clone()))?;
                if rule.priority.is_none() {
                    reader.note(
                        path,
                        "priority is missing: expected 1 to 50000 (the lowest is evaluated first)",
                    );
                }
                Some(rule)
            });
        rules.sort_by_key(|rule| rule.priority);
        if rules
            .windows(2)
            .any(|two| two[0].priority == two[1].priority)
        {
            self.note(
                path,
                &format!("two rules of port {port} have the same priority"),
            );
        }
        Some(Listener {
            request,
            rules,
            outdated: Vec::new(),
        })
    }

    /// Parses a service. An inline task definition uses the service's name as its family.
    fn service(
        &mut self,
        path: &str,
        value: &Value,
        project: &mut Project,
    ) -> Option<CreateServiceRequest> {
        let (definition, mut own) = match value.member("taskDefinition") {
            Some(Value::Members(_)) => without(value, "taskDefinition"),
            _ => (Value::Null, value.clone()),
        };
        own = short::service(own);
        let mut service: CreateServiceRequest = self.part(path, &own)?;
        let Some(name) = service.service_name.clone() else {
            self.note(path, "serviceName is missing");
            return None;
        };
        if service.cluster.take().is_some() {
            self.note(
                path,
                "set cluster at the top level of the file, where it applies to all services",
            );
        }
        if definition != Value::Null {
            let path = format!("{path}.taskDefinition");
            let mut definition: roadstead_client::proto::ecs::RegisterTaskDefinitionRequest =
                self.part(&path, &definition)?;
            let family = definition.family.get_or_insert(name);
            service.task_definition = Some(family.clone());
            project.task_definitions.push(definition);
        } else if service.task_definition.is_none() {
            self.note(
                path,
                "taskDefinition is missing: expected a family name or an inline definition",
            );
        }
        Some(service)
    }
}

/// Splits an object into the field `name` and the remaining fields.
fn without(value: &Value, name: &str) -> (Value, Value) {
    let Value::Members(members) = value else {
        return (Value::Null, value.clone());
    };
    let (taken, rest): (Vec<_>, Vec<_>) = members.iter().cloned().partition(|(key, _)| key == name);
    let taken = taken.into_iter().next();
    (
        taken.map_or(Value::Null, |(_, value)| value),
        Value::Members(rest),
    )
}
