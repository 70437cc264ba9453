//! The ECS task endpoint at 169.254.170.2: task metadata, task role credentials and scale-in protection. Agents relay
//! these requests from their containers. AWS API requests are passed to the regular AWS front end.

pub(crate) mod relay;

use std::net::IpAddr;
use std::time::Duration;

use http::request::Parts;
use http::{Method, Response, StatusCode};
use roadstead_core::id::{ContainerInstanceId, TaskId};
use roadstead_core::state::principal::Session;
use roadstead_core::state::task::{HealthStatus, LastStatus, Task};
use roadstead_core::state::task_definition::{
    ContainerDefinition, LogDriver, NetworkMode, TaskDefinition,
};
use roadstead_core::{ClusterState, Timestamp};
use serde::Deserialize;
use serde_json::{Value, json};

use super::response::json_response;
use crate::access::permission::Origin;
use crate::access::task_role::{WHOLE_TASK, aws_role_of, endpoint_id, key, role_of};
use crate::api::Api;
use crate::api::aws::ecs::task_protection;
use crate::api::aws::sts;
use crate::convert::task::network::{Interface, Location};
use crate::front::aws::respond;
use crate::{clock, convert};

/// Credential lifetime in seconds, long enough to survive a control plane outage of several hours.
const CREDENTIALS_VALID: u64 = 6 * 60 * 60;
/// The beginning of the year 10000, in milliseconds.
const END_OF_CALENDAR: i64 = 253_402_300_800_000;

/// The task that made a request.
struct CallingTask<'a> {
    task: &'a Task,
    definition: &'a TaskDefinition,
    id: &'a str,
}

impl<'a> CallingTask<'a> {
    /// Finds the task for an endpoint ID, if it is on the host that relayed the request.
    fn find(state: &'a ClusterState, instance: &ContainerInstanceId, id: &'a str) -> Option<Self> {
        let (task, _) = id.split_once('-')?;
        let task = state.tasks.get(&TaskId::new(task))?;
        let definition = state.task_definitions.get(&task.task_definition)?;
        (task.container_instance == *instance).then_some(Self {
            task,
            definition,
            id,
        })
    }

    fn is(&self, state: &ClusterState, container: &str) -> bool {
        key(state).is_some_and(|key| endpoint_id(&key, &self.task.id, container) == self.id)
    }

    fn container(&self, state: &ClusterState) -> Option<&'a ContainerDefinition> {
        let mut containers = self.definition.content.containers.iter();
        containers.find(|container| self.is(state, &container.name))
    }
}

/// Handles a request from a container on `instance`.
pub(crate) async fn answer(
    api: &Api,
    instance: &ContainerInstanceId,
    from: Origin,
    head: Parts,
    body: Vec<u8>,
) -> Response<Vec<u8>> {
    let path = head.uri.path().to_owned();
    let parts: Vec<&str> = path.trim_matches('/').split('/').collect();
    let is_own = matches!(parts[..], ["v2" | "v3" | "v4" | "api", ..]);
    if !is_own {
        return respond(api, from, &head, Ok(body)).await;
    }
    let Ok(state) = api.read().await else {
        return json_response(
            StatusCode::SERVICE_UNAVAILABLE,
            &json!("the control plane is unreachable"),
        );
    };
    let id = if parts[0] == "v2" {
        parts.get(2)
    } else {
        parts.get(1)
    };
    let asking = id.and_then(|id| CallingTask::find(&state, instance, id));
    let Some(asking) = asking else {
        return json_response(StatusCode::NOT_FOUND, &json!("there is no such container"));
    };
    let found = match parts[..] {
        ["v2", "credentials", _] if asking.is(&state, WHOLE_TASK) => {
            if let Some(role) = aws_role_of(&state, asking.task, asking.definition) {
                return Box::pin(aws_credentials(api, &state, asking.task, role)).await;
            }
            credentials(api, &state, &asking).await
        }
        ["v3" | "v4", _, ..] => metadata(&state, &asking, from.address.ip(), &parts[2..]),
        ["api", _, "task-protection", "v1", "state"] if asking.container(&state).is_some() => {
            protection(api, &asking, &head.method, &body).await
        }
        _ => None,
    };
    match found {
        Some(found) => json_response(StatusCode::OK, &found),
        None => json_response(StatusCode::NOT_FOUND, &json!("there is nothing here")),
    }
}

async fn credentials(api: &Api, state: &ClusterState, asking: &CallingTask<'_>) -> Option<Value> {
    let role = role_of(state, asking.task, asking.definition)?;
    let session = Session::new(role, asking.task.id.to_string());
    let made = sts::make(api, session, CREDENTIALS_VALID).await.ok()?;
    Some(json!({
        "RoleArn": state.arns().role(&role.path, &role.name),
        "AccessKeyId": made.access_key_id,
        "SecretAccessKey": made.secret_access_key,
        "Token": made.session_token,
        "Expiration": made.expiration,
    }))
}

/// SDKs show the `code` and `message` of an error, and retry after a server error.
async fn aws_credentials(
    api: &Api,
    state: &ClusterState,
    task: &Task,
    role: &str,
) -> Response<Vec<u8>> {
    let failure = |status, message: String| {
        json_response(
            status,
            &json!({"code": "AssumeRoleFailed", "message": message}),
        )
    };
    if task.last_status == LastStatus::Stopped {
        return failure(StatusCode::FORBIDDEN, "the task has stopped".to_owned());
    }
    match api
        .services
        .aws_roles
        .credentials(api, state, task, role)
        .await
    {
        Ok(credentials) => {
            let body = json!({
                "RoleArn": role,
                "AccessKeyId": credentials.value.access_key,
                "SecretAccessKey": credentials.value.secret_key,
                "Token": credentials.value.session_token,
                "Expiration": humantime::format_rfc3339_seconds(credentials.expires_at).to_string(),
            });
            json_response(StatusCode::OK, &body)
        }
        Err(error) => {
            let status = if error.is_transient() {
                StatusCode::SERVICE_UNAVAILABLE
            } else {
                StatusCode::FORBIDDEN
            };
            failure(status, format!("cannot assume {role}: {error}"))
        }
    }
}

/// Formats a timestamp. It may come from an agent, so an out-of-range value gives `None`.
fn date(at: Option<Timestamp>) -> Option<String> {
    let at = at.filter(|at| (0..END_OF_CALENDAR).contains(&at.0));
    let since = Duration::from_millis(at?.0.unsigned_abs());
    Some(humantime::format_rfc3339_millis(std::time::UNIX_EPOCH + since).to_string())
}

/// Describes a container or its task, as version 4 of ECS's endpoint does.
fn metadata(
    state: &ClusterState,
    asking: &CallingTask<'_>,
    from: IpAddr,
    rest: &[&str],
) -> Option<Value> {
    let own = &asking.container(state)?.name;
    let (task, definition) = (asking.task, asking.task.sized(asking.definition));
    let describe = |other: &ContainerDefinition| {
        // Agents do not report bridge addresses, so only the caller's is known.
        let is_known = definition.content.network_mode == NetworkMode::Bridge && other.name == *own;
        container(state, task, &definition, other, is_known.then_some(from))
    };
    match rest {
        [] => definition.container(own).map(describe),
        ["task" | "taskWithTags"] => {
            let containers = definition.content.containers.iter().map(describe);
            let location = Location::of_task(state, task)?;
            let mut metadata = json!({
                "Cluster": state.arns().cluster(&task.cluster),
                "TaskARN": state.arns().task(&task.cluster, &task.id),
                "Family": definition.id.family.as_str(),
                "Revision": definition.id.revision.to_string(),
                "ServiceName": task.service.as_ref().map(|service| service.name.as_str()),
                "DesiredStatus": convert::task::desired_status(task.desired_status),
                "KnownStatus": convert::task::last_status(task.last_status),
                "PullStartedAt": date(task.times.pull_started),
                "PullStoppedAt": date(task.times.pull_stopped),
                "AvailabilityZone": location.zone,
                "VPCID": location.vpc,
                "ExecutionStoppedAt": date(task.times.execution_stopped),
                "Limits": task_limits(&definition),
                "LaunchType": convert::service::settings::launch_type_name(task.launch_type()),
                "Containers": containers.collect::<Vec<_>>(),
            });
            if rest == ["taskWithTags"] {
                let tags = task.settings.tags.iter();
                let tags: serde_json::Map<String, Value> = tags
                    .map(|(key, value)| (key.clone(), json!(value)))
                    .collect();
                metadata["TaskTags"] = Value::Object(tags);
            }
            Some(without_nothing(metadata))
        }
        _ => None,
    }
}

/// As in ECS, a task's CPU is in vCPUs, while a container's is in CPU units.
fn task_limits(TaskDefinition { content, .. }: &TaskDefinition) -> Option<Value> {
    let cpu = content.cpu_units.map(|units| f64::from(units) / 1024.0);
    let memory = content.memory_mib;
    (cpu.is_some() || memory.is_some())
        .then(|| without_nothing(json!({"CPU": cpu, "Memory": memory})))
}

fn container(
    state: &ClusterState,
    task: &Task,
    definition: &TaskDefinition,
    container: &ContainerDefinition,
    bridge_address: Option<IpAddr>,
) -> Value {
    let observed = task
        .containers
        .iter()
        .find(|candidate| candidate.name == container.name);
    let status = observed.map_or("PENDING", |observed| {
        convert::task::last_status(observed.last_status)
    });
    // A container can ask before its agent has reported this ID, so derive it as the agent does.
    let mut all = definition.content.containers.iter();
    let index = all.position(|other| other.name == container.name);
    let runtime_id = index.map(|index| format!("{}-{index}", task.id));
    let ports = observed
        .map_or(&[][..], |observed| observed.port_bindings.as_slice())
        .iter();
    let ports = ports.map(|binding| {
        json!({"ContainerPort": binding.container_port, "HostPort": binding.host_port, "Protocol": binding.protocol.name()})
    });
    let log = container.log_configuration.as_ref();
    let mut log_options = json!(log.map(|log| &log.options));
    if log.is_some_and(|log| log.driver == LogDriver::Awslogs) {
        log_options["awslogs-stream"] = container.log_stream(task).into();
    }
    let mut network = json!({
        "NetworkMode": convert::task_definition::network_mode(definition.content.network_mode),
        "IPv4Addresses": bridge_address.as_slice(),
    });
    if let Some(interface) = Interface::of_task(state, task) {
        network["IPv4Addresses"] = json!([interface.address]);
        network["AttachmentIndex"] = 0.into();
        network["MACAddress"] = interface.mac.into();
        network["PrivateDNSName"] = interface.dns_name.into();
    }
    let arn = state.arns().task(&task.cluster, &task.id);
    let own_labels = [
        ("cluster", task.cluster.to_string()),
        ("container-name", container.name.clone()),
        ("task-arn", arn),
        ("task-definition-family", definition.id.family.to_string()),
        (
            "task-definition-version",
            definition.id.revision.to_string(),
        ),
    ];
    let mut labels = container.docker_labels.clone();
    labels.extend(own_labels.map(|(key, value)| (format!("com.amazonaws.ecs.{key}"), value)));
    let health = container.health_check.as_ref().map(|_| {
        let status = match observed.map(|observed| observed.health) {
            Some(HealthStatus::Healthy) => "HEALTHY",
            Some(HealthStatus::Unhealthy) => "UNHEALTHY",
            Some(HealthStatus::Unknown) | None => "UNKNOWN",
        };
        json!({"status": status})
    });
    let volumes = container.advanced.mount_points.iter();
    let volumes = volumes.map(
        |mount| json!({"DockerName": mount.source_volume, "Destination": mount.container_path}),
    );
    let volumes: Vec<Value> = volumes.collect();
    without_nothing(json!({
        "DockerId": runtime_id,
        "DockerName": runtime_id,
        "Name": container.name,
        "Image": container.image,
        "ImageID": observed.and_then(|observed| observed.image_digest.clone()),
        "Labels": labels,
        "Health": health,
        "Volumes": (!volumes.is_empty()).then_some(volumes),
        "DesiredStatus": convert::task::desired_status(task.desired_status),
        "KnownStatus": status,
        "ExitCode": observed.and_then(|observed| observed.exit_code),
        "Limits": {"CPU": container.cpu_units, "Memory": container.memory_mib},
        "CreatedAt": date(Some(task.created_at)),
        "StartedAt": date(task.times.started),
        "Type": "NORMAL",
        "LogDriver": log.map(|log| log.driver.name()),
        "LogOptions": log_options,
        "ContainerARN": state.arns().container(&task.cluster, &task.id, &container.name),
        "Networks": [network],
        "Ports": ports.collect::<Vec<_>>(),
    }))
}

/// Removes null fields, as Amazon ECS omits unknown values.
fn without_nothing(mut value: Value) -> Value {
    if let Some(members) = value.as_object_mut() {
        members.retain(|_, member| !member.is_null());
    }
    value
}

#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SetProtectionBody {
    protection_enabled: bool,
    expires_in_minutes: Option<u32>,
}

/// Gets or sets the task's scale-in protection.
async fn protection(
    api: &Api,
    asking: &CallingTask<'_>,
    method: &Method,
    body: &[u8],
) -> Option<Value> {
    let id = &asking.task.id;
    let failure =
        |text: &str| Some(json!({"error": {"Code": "InvalidParameterException", "Message": text}}));
    if method == Method::PUT {
        let Ok(wanted) = serde_json::from_slice::<SetProtectionBody>(body) else {
            return failure("the body must have ProtectionEnabled, and may have ExpiresInMinutes");
        };
        let minutes = wanted.expires_in_minutes.unwrap_or(120);
        if !(1..=2880).contains(&minutes) || asking.task.service.is_none() {
            return failure("only tasks of services can be protected, for 1 to 2880 minutes");
        }
        let length = Duration::from_secs(u64::from(minutes) * 60);
        let length = wanted.protection_enabled.then_some(length);
        let Ok(failures) = task_protection::protect(api, &mut vec![id.clone()], length).await
        else {
            return failure("the control plane cannot accept the change now; try again");
        };
        if let Some(blocked) = failures.first() {
            return Some(
                json!({"failure": {"Arn": blocked.arn, "Reason": blocked.reason, "Detail": blocked.detail}}),
            );
        }
    }
    let state = api.newest();
    let task = state.tasks.get(id)?;
    let until = task.protection(clock::now());
    let protection = json!({
        "ProtectionEnabled": until.is_some(),
        "ExpirationDate": date(until),
        "TaskArn": state.arns().task(&task.cluster, id),
    });
    Some(json!({"protection": without_nothing(protection)}))
}
