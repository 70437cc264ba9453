//! One service of a Compose file.

mod deploy;
mod gpu;

use std::collections::BTreeMap;

use roadstead_client::proto::ecs::{
    ContainerDefinition, CreateServiceRequest, KernelCapabilities, KeyValuePair, LinuxParameters,
    LogConfiguration, RegisterTaskDefinitionRequest, RuntimePlatform, Secret,
};
use roadstead_core::state::task_definition::may_hold_data;

use super::amount::{cpu_units, mebibytes, seconds};
use super::{Names, Notes, Surroundings, environment, linux, members, ports, storage, text, texts};
use crate::command::apply::project::{Project, Secret as Expected};
use crate::command::words;
use crate::input::Value;

/// How long a task may take until it listens on its ports. Compose looks at no ports, and waits for ever.
const START_SECONDS: i32 = 300;

/// ECS wants a word on memory where Compose has none; a container may use more than it reserves.
const MEMORY_RESERVATION: i32 = 64;

const BUILD: &str = "building images is not supported: run `docker build -t IMAGE .`, push the image to a registry (or copy it to each host with `docker save IMAGE -o FILE` and `ctl image import FILE`), and set `image: IMAGE`";

/// What Compose has and a service here is without, with what there is instead.
const WITHOUT: [(&str, &str); 6] = [
    (
        "container_name",
        "tasks are identified by ID; see `ctl task list`",
    ),
    ("networks", "all tasks on a host share one network"),
    (
        "links",
        "services on the same host reach each other by name",
    ),
    (
        "pull_policy",
        "an image is pulled when the host does not have it",
    ),
    (
        "develop",
        "use `ctl service update NAME --image IMAGE` to deploy a new image",
    ),
    (
        "restart",
        "a service replaces every task that exits; use `ctl task run` for a one-off task",
    ),
];

/// Adds a task definition and a service, both named `PROJECT-SERVICE`.
pub(super) fn convert(
    (names, name): (&Names, &str),
    value: &Value,
    surroundings: &Surroundings<'_>,
    project: &mut Project,
    notes: &mut Notes,
) {
    let path = format!("services.{name}");
    let profiles = value.member("profiles").map(texts).unwrap_or_default();
    let chosen = surroundings.environment.get("COMPOSE_PROFILES");
    let mut chosen = chosen.iter().flat_map(|all| all.split(','));
    if !profiles.is_empty() && !chosen.any(|one| profiles.iter().any(|profile| profile == one)) {
        notes.leave_out(&path, "none of its profiles is in COMPOSE_PROFILES");
        return;
    }
    let full_name = names.service(name);
    let mut service = Service {
        path: &path,
        surroundings,
        notes,
        container: ContainerDefinition {
            name: Some(name.to_owned()),
            ..ContainerDefinition::default()
        },
        request: CreateServiceRequest {
            service_name: Some(full_name.clone()),
            task_definition: Some(full_name.clone()),
            desired_count: Some(1),
            ..CreateServiceRequest::default()
        },
        definition: RegisterTaskDefinitionRequest {
            family: Some(full_name.clone()),
            ..RegisterTaskDefinitionRequest::default()
        },
        variables: BTreeMap::new(),
        linux: LinuxParameters::default(),
        keeps_files: false,
        writes_to_host: false,
        starts_first: false,
        names,
    };
    for (member, value) in members(value) {
        if *value == Value::Null {
            continue;
        }
        if member == "secrets" {
            let (secrets, expected) = secrets(value, names);
            service.container.secrets = secrets;
            for secret in expected {
                if !project.secrets.contains(&secret) {
                    project.secrets.push(secret);
                }
            }
        } else if member == "ports" {
            let at = (format!("{path}.ports"), value);
            let (mappings, balancers) = ports::convert(
                (&at.0, at.1),
                (&full_name, name),
                &names.prefix,
                project,
                service.notes,
            );
            service.container.port_mappings.extend(mappings);
            service.request.health_check_grace_period_seconds =
                (!balancers.is_empty()).then_some(START_SECONDS);
            service.request.load_balancers = balancers;
        } else {
            service.member(member, value);
        }
    }
    let (definition, request) = service.finish(value);
    project.task_definitions.push(definition);
    project.services.push(request);
}

struct Service<'a> {
    path: &'a str,
    surroundings: &'a Surroundings<'a>,
    notes: &'a mut Notes,
    container: ContainerDefinition,
    request: CreateServiceRequest,
    definition: RegisterTaskDefinitionRequest,
    /// Those of `environment`, which win over those of files.
    variables: BTreeMap<String, String>,
    linux: LinuxParameters,
    /// Whether it has a named volume: two tasks at once may spoil its files.
    keeps_files: bool,
    /// Whether it has a bind mount that it may write data to.
    writes_to_host: bool,
    starts_first: bool,
    names: &'a Names,
}

impl Service<'_> {
    fn refuse(&mut self, member: &str, what: impl Into<String>) {
        self.notes.refuse(&format!("{}.{member}", self.path), what);
    }

    fn leave_out(&mut self, member: &str, what: impl Into<String>) {
        self.notes
            .leave_out(&format!("{}.{member}", self.path), what);
    }

    /// Reads an amount, or refuses it with an example.
    fn amount(
        &mut self,
        member: &str,
        value: &Value,
        read: fn(&str) -> Option<i32>,
        example: &str,
    ) -> Option<i32> {
        let written = text(value).unwrap_or_default();
        let amount = read(&written);
        if amount.is_none() {
            self.refuse(
                member,
                format!("expected an amount such as {example}, found `{written}`"),
            );
        }
        amount
    }

    fn member(&mut self, member: &str, value: &Value) {
        match member {
            "image" => self.container.image = text(value),
            "command" => self.container.command = self.words(member, value),
            "entrypoint" => self.container.entry_point = self.words(member, value),
            "environment" => self.environment(value),
            "env_file" => self.files(value),
            // Other services reach every port of a container.
            "expose" => {}
            "healthcheck" => self.health_check(value),
            "deploy" => self.deploy(value),
            "scale" => self.request.desired_count = self.amount(member, value, count, "2"),
            "user" => self.container.user = text(value),
            "working_dir" => self.container.working_directory = text(value),
            "read_only" => {
                self.container.readonly_root_filesystem = Some(*value == Value::Bool(true));
            }
            "labels" => self.container.docker_labels = pairs(value).into_iter().collect(),
            "stop_grace_period" => {
                self.container.stop_timeout = self.amount(member, value, seconds, "30s");
            }
            "mem_limit" => self.container.memory = self.amount(member, value, mebibytes, "64m"),
            "mem_reservation" => {
                self.container.memory_reservation = self.amount(member, value, mebibytes, "64m");
            }
            "cpus" => self.container.cpu = self.amount(member, value, cpu_units, "0.5"),
            "platform" => self.platform(value),
            "volumes" => self.volumes(value),
            "tmpfs" => self.linux.tmpfs = storage::in_memory(value),
            "shm_size" => {
                self.linux.shared_memory_size = self.amount(member, value, mebibytes, "64m");
            }
            "init" => self.linux.init_process_enabled = flag(value),
            "devices" => self.devices(value),
            "gpus" => self.gpus(value),
            "cap_add" => self.capabilities().add = texts(value),
            "cap_drop" => self.capabilities().drop = texts(value),
            "privileged" => self.container.privileged = flag(value),
            "tty" => self.container.pseudo_terminal = flag(value),
            "stdin_open" => self.container.interactive = flag(value),
            "hostname" => self.container.hostname = text(value),
            "dns" => self.container.dns_servers = texts(value),
            "dns_search" => self.container.dns_search_domains = texts(value),
            "security_opt" => self.container.docker_security_options = texts(value),
            "ulimits" => self.container.ulimits = linux::limits(value),
            "sysctls" => self.container.system_controls = linux::controls(pairs(value)),
            "extra_hosts" => match linux::hosts(value) {
                Some(hosts) => self.container.extra_hosts = hosts,
                None => self.leave_out(member, "expected IP addresses, such as `db:192.0.2.10`"),
            },
            "network_mode" => match text(value).as_deref() {
                Some("host") => self.definition.network_mode = Some("host".to_owned()),
                Some("bridge") => {}
                _ => self.leave_out(
                    member,
                    "only the network modes `bridge` and `host` are supported",
                ),
            },
            "logging" => self.logging(value),
            "restart" if text(value).as_deref() != Some("no") => {}
            // `finish` looks whether there is an image beside it.
            "build" | "profiles" => {}
            // `order` looks at all services at once.
            "depends_on" => {}
            extension if extension.starts_with("x-") => {}
            _ => {
                let known = WITHOUT.iter().find(|(name, _)| *name == member);
                self.leave_out(member, known.map_or("not supported yet", |(_, why)| why));
            }
        }
    }

    fn capabilities(&mut self) -> &mut KernelCapabilities {
        self.linux.capabilities.get_or_insert_default()
    }

    fn volumes(&mut self, value: &Value) {
        let Value::List(values) = value else {
            return self.refuse("volumes", "expected a list");
        };
        for (at, value) in values.iter().enumerate() {
            let names = self.names;
            let mount = storage::mount(value, &self.surroundings.path, |name| {
                (names.volume(name), names.volume_options(name))
            });
            let Some((volume, point)) = mount else {
                let what =
                    "expected a volume such as `data:/var/lib/data` or `./conf:/etc/conf:ro`";
                self.refuse(&format!("volumes[{at}]"), what);
                continue;
            };
            self.keeps_files |= volume.docker_volume_configuration.is_some();
            let host_path = volume
                .host
                .as_ref()
                .and_then(|host| host.source_path.as_deref());
            self.writes_to_host |=
                point.read_only != Some(true) && host_path.is_some_and(may_hold_data);
            if !self.definition.volumes.contains(&volume) {
                self.definition.volumes.push(volume);
            }
            self.container.mount_points.push(point);
        }
    }

    fn words(&mut self, member: &str, value: &Value) -> Vec<String> {
        if let Value::List(_) = value {
            return texts(value);
        }
        let split = words::split(&text(value).unwrap_or_default());
        if split.is_none() {
            self.refuse(member, "unterminated quote");
        }
        split.unwrap_or_default()
    }

    /// A name without a value passes on what the command itself was started with.
    fn environment(&mut self, value: &Value) {
        let own = &self.surroundings.environment;
        let pairs: Vec<(String, Option<String>)> = match value {
            Value::Members(members) => members
                .iter()
                .map(|(name, value)| (name.clone(), text(value)))
                .collect(),
            other => texts(other)
                .into_iter()
                .map(|line| match line.split_once('=') {
                    Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
                    None => (line, None),
                })
                .collect(),
        };
        for (name, value) in pairs {
            match value.or_else(|| own.get(&name).cloned()) {
                Some(value) => {
                    self.variables.insert(name, value);
                }
                None => self.leave_out(
                    &format!("environment.{name}"),
                    "has no value, and is not set in your environment",
                ),
            }
        }
    }

    fn files(&mut self, value: &Value) {
        let files: Vec<(String, bool)> = match value {
            Value::List(values) => values.iter().filter_map(file).collect(),
            one => file(one).into_iter().collect(),
        };
        let mut read = BTreeMap::new();
        for (file, required) in files {
            let variables = match (self.surroundings.read)(&file) {
                Ok(text) => environment::parse(&text, &self.surroundings.environment),
                Err(_) if !required => continue,
                Err(error) => Err(error),
            };
            match variables {
                Ok(variables) => read.extend(variables),
                Err(what) => self.refuse("env_file", format!("{file}: {what}")),
            }
        }
        for (name, value) in read {
            // Those of `environment` win, wherever they stand.
            self.container.environment.push(variable(name, value));
        }
    }

    fn platform(&mut self, value: &Value) {
        let written = text(value).unwrap_or_default();
        let architecture = match written.as_str() {
            "linux/amd64" | "linux/x86_64" => "X86_64",
            "linux/arm64" | "linux/arm64/v8" | "linux/aarch64" => "ARM64",
            _ => return self.refuse("platform", "use linux/amd64 or linux/arm64"),
        };
        self.definition.runtime_platform = Some(RuntimePlatform {
            cpu_architecture: Some(architecture.to_owned()),
            operating_system_family: None,
        });
    }

    fn logging(&mut self, value: &Value) {
        let driver = value.member("driver").and_then(text);
        match driver.as_deref() {
            Some("json-file" | "awslogs") => {
                let options = value.member("options").map(pairs).unwrap_or_default();
                self.container.log_configuration = Some(LogConfiguration {
                    log_driver: driver,
                    options: options.into_iter().collect(),
                    ..LogConfiguration::default()
                });
            }
            _ => self.leave_out("logging", "use `ctl logs` to read the logs"),
        }
    }

    fn finish(mut self, value: &Value) -> (RegisterTaskDefinitionRequest, CreateServiceRequest) {
        let given = |name| value.member(name).is_some();
        match (self.container.image.is_some(), given("build")) {
            (true, true) => {
                self.leave_out("build", "the image is pulled from its registry, not built");
            }
            (false, true) => self.refuse("build", BUILD),
            // One that cannot be filled in is told already.
            (false, false) if !given("image") => self.refuse("image", "is missing"),
            (_, false) => {}
        }
        if self
            .container
            .memory
            .or(self.container.memory_reservation)
            .is_none()
        {
            self.container.memory_reservation = Some(MEMORY_RESERVATION);
        }
        self.protect_files();
        // As Compose marks its containers: by these, agents let the services of a project find each other.
        let name = self.container.name.clone().unwrap_or_default();
        let labels = [("project", self.names.prefix.clone()), ("service", name)];
        let labels = labels.map(|(key, value)| (format!("com.docker.compose.{key}"), value));
        self.container.docker_labels.extend(labels);
        self.container.linux_parameters = linux::unless_empty(std::mem::take(&mut self.linux));
        let variables = std::mem::take(&mut self.variables);
        let environment = &mut self.container.environment;
        environment.retain(|one| {
            one.name
                .as_ref()
                .is_none_or(|name| !variables.contains_key(name))
        });
        environment.extend(
            variables
                .into_iter()
                .map(|(name, value)| variable(name, value)),
        );
        self.definition.container_definitions.push(self.container);
        (self.definition, self.request)
    }
}

/// Returns the secrets of a container, which has them as files, and what they are called.
fn secrets(value: &Value, names: &Names) -> (Vec<Secret>, Vec<Expected>) {
    let Value::List(values) = value else {
        return Default::default();
    };
    let one = |value: &Value| {
        let source = value
            .member("source")
            .and_then(text)
            .or_else(|| text(value))?;
        let target = value.member("target").and_then(text);
        let target = target.unwrap_or_else(|| source.clone());
        let path = if target.starts_with('/') {
            target
        } else {
            format!("/run/secrets/{target}")
        };
        let expected = names.secret(&source);
        let secret = Secret {
            name: Some(path),
            value_from: Some(expected.name.clone()),
        };
        Some((secret, expected))
    };
    values.iter().filter_map(one).unzip()
}

fn variable(name: String, value: String) -> KeyValuePair {
    KeyValuePair {
        name: Some(name),
        value: Some(value),
    }
}

fn flag(value: &Value) -> Option<bool> {
    text(value).map(|text| text == "true")
}

fn count(text: &str) -> Option<i32> {
    text.parse().ok().filter(|count| *count >= 0)
}

/// Returns the path of a file of variables, and whether it must be there.
fn file(value: &Value) -> Option<(String, bool)> {
    match value {
        Value::Members(_) => {
            let required = value.member("required") != Some(&Value::Bool(false));
            Some((value.member("path").and_then(text)?, required))
        }
        one => Some((text(one)?, true)),
    }
}

/// Returns members, or a list of `NAME=value`.
fn pairs(value: &Value) -> Vec<(String, String)> {
    match value {
        Value::Members(members) => members
            .iter()
            .map(|(name, value)| (name.clone(), text(value).unwrap_or_default()))
            .collect(),
        other => texts(other)
            .iter()
            .map(|line| line.split_once('=').unwrap_or((line, "")))
            .map(|(name, value)| (name.to_owned(), value.to_owned()))
            .collect(),
    }
}
