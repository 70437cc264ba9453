//! Daemon task definitions, which have fewer fields than ordinary ones and their own ARNs. These operations are not
//! served over gRPC, so their messages are defined here.

use roadstead_core::id::TaskDefinitionId;
use roadstead_core::state::keys::RevisionKey;
use roadstead_core::state::task_definition::{NewTaskDefinition, TaskDefinition};
use roadstead_core::{ClusterState, Command, Rejection};
use roadstead_proto::ecs::{ContainerDefinition, RegisterTaskDefinitionRequest, Tag, Volume};
use serde::{Deserialize, Serialize, Serializer, ser};
use serde_json::{Value, json};

use crate::api::aws::ecs::task_definition::{checked, is_descending, sort_key, store};
use crate::api::aws::{keyed_page, without_nulls};
use crate::api::page::PaginationParams;
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::{enum_value, given, name, passes, seconds, task_definition as convert};
use crate::error::ApiError;

operations! {
    [aws(Ecs)] {
        RegisterDaemonTaskDefinition: register,
            write(InAnyCluster(Operator)).on(&[on::ecs::daemon_family]).also(needs::to_register_daemon);
        DescribeDaemonTaskDefinition: describe, read(WhereUsed(Viewer)).on(&[on::ecs::daemon_definition]);
        ListDaemonTaskDefinitions: list, read(InAnyCluster(Viewer));
        DeleteDaemonTaskDefinition: delete, write(Global(Operator)).on(&[on::ecs::daemon_definition]);
    }
}

/// Returns the ARN of a daemon's revision, which may be an ordinary task definition too.
pub(super) fn arn(state: &ClusterState, id: &TaskDefinitionId) -> String {
    if state
        .task_definitions
        .get(id)
        .is_some_and(|definition| !definition.content.for_daemons)
    {
        return state.arns().task_definition(id);
    }
    state
        .arns()
        .of("ecs", &format!("daemon-task-definition/{id}"))
}

/// Finds a revision. A bare family name means its newest active revision.
pub(in crate::api) fn find<'a>(
    state: &'a ClusterState,
    reference: Option<&str>,
) -> Result<&'a TaskDefinition, Rejection> {
    let text = given(reference, "daemonTaskDefinition")?;
    let (family, revision) = name::task_definition(Some(text))?;
    let found = state.revisions(&family).rfind(|definition| {
        definition.content.for_daemons
            && revision.map_or(definition.active(), |wanted| {
                wanted == definition.id.revision
            })
    });
    found.map(AsRef::as_ref).ok_or_else(|| {
        Rejection::client(format!("'{text}' does not match a daemon task definition."))
    })
}

/// The fields of a register request, also used in describe responses.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(crate) struct RegisterDaemonTaskDefinitionRequest {
    family: Option<String>,
    #[serde(serialize_with = "as_daemon_containers")]
    container_definitions: Vec<ContainerDefinition>,
    volumes: Vec<Volume>,
    #[serde(skip_serializing_if = "Option::is_none")]
    task_role_arn: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    execution_role_arn: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    cpu: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    memory: Option<String>,
    pid_mode: Option<String>,
    ipc_mode: Option<String>,
    #[serde(skip_serializing)]
    tags: Vec<Tag>,
}

/// Leaves out the two lists that an ordinary container always shows, and a daemon's does not have.
fn as_daemon_containers<S: Serializer>(
    containers: &[ContainerDefinition],
    serializer: S,
) -> Result<S::Ok, S::Error> {
    let mut described = serde_json::to_value(containers).map_err(ser::Error::custom)?;
    let each = described.as_array_mut().into_iter().flatten();
    for members in each.filter_map(Value::as_object_mut) {
        members.remove("portMappings");
        members.remove("volumesFrom");
    }
    described.serialize(serializer)
}

/// Converts a register request into a task definition.
pub(crate) fn content(
    request: RegisterDaemonTaskDefinitionRequest,
) -> Result<NewTaskDefinition, Rejection> {
    let mode = |given: Option<String>, field| {
        let is_shared = enum_value(field, [("none", false), ("shared", true)], given.as_deref())?;
        Ok::<_, Rejection>((is_shared == Some(true)).then(|| "host".to_owned()))
    };
    let ordinary = checked(RegisterTaskDefinitionRequest {
        family: request.family,
        container_definitions: request.container_definitions,
        volumes: request.volumes,
        task_role_arn: request.task_role_arn,
        execution_role_arn: request.execution_role_arn,
        cpu: request.cpu,
        memory: request.memory,
        pid_mode: mode(request.pid_mode, "pidMode")?,
        ipc_mode: mode(request.ipc_mode, "ipcMode")?,
        tags: request.tags,
        ..Default::default()
    })?;
    Ok(NewTaskDefinition {
        for_daemons: true,
        ..ordinary
    })
}

async fn register(
    api: &Api,
    request: RegisterDaemonTaskDefinitionRequest,
) -> Result<Value, ApiError> {
    let mut content = content(request)?;
    content.resolve_file_systems(&*api.read().await?)?;
    let state = store(api, &content).await?;

    // Another client may have registered since.
    let found = state
        .revisions(&content.family)
        .rfind(|definition| definition.content == content);
    Ok(json!({"daemonTaskDefinitionArn": found.map(|definition| arn(&state, &definition.id))}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct OneDefinitionRequest {
    daemon_task_definition: Option<String>,
}

async fn delete(api: &Api, request: OneDefinitionRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let reference = request.daemon_task_definition.as_deref();
    let (id, at) = (find(&state, reference)?.id.clone(), clock::now());
    if name::task_definition(reference)?.1.is_none() {
        return Err(Rejection::invalid(format!(
            "daemonTaskDefinition must name a revision, such as {id}."
        ))
        .into());
    }
    let daemon_task_definition_arn = Some(arn(&state, &id));
    let deregister = Command::DeregisterTaskDefinition { id: id.clone(), at };
    api.write_all(vec![deregister, Command::DeleteTaskDefinition { id, at }])
        .await?;
    Ok(json!({"daemonTaskDefinitionArn": daemon_task_definition_arn}))
}

/// Lifecycle fields common to summaries and descriptions.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DefinitionLifecycle {
    status: &'static str,
    registered_at: f64,
    #[serde(skip_serializing_if = "Option::is_none")]
    delete_requested_at: Option<f64>,
}

fn life(definition: &TaskDefinition) -> DefinitionLifecycle {
    DefinitionLifecycle {
        status: if definition.active() {
            "ACTIVE"
        } else {
            "DELETE_IN_PROGRESS"
        },
        registered_at: seconds(definition.registered_at),
        delete_requested_at: definition.deleted_at.map(seconds),
    }
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct DaemonDefinitionDescription {
    daemon_task_definition_arn: String,
    revision: u32,
    #[serde(flatten)]
    content: RegisterDaemonTaskDefinitionRequest,
    #[serde(flatten)]
    life: DefinitionLifecycle,
}

async fn describe(api: &Api, request: OneDefinitionRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let found = find(&state, request.daemon_task_definition.as_deref())?;
    let ordinary = convert::to_proto(&state.arns(), found);
    let mode = |mode: Option<String>| Some(mode.map_or("none", |_| "shared").to_owned());
    let daemon_task_definition = DaemonDefinitionDescription {
        daemon_task_definition_arn: arn(&state, &found.id),
        revision: found.id.revision.get(),
        content: RegisterDaemonTaskDefinitionRequest {
            family: ordinary.family,
            container_definitions: ordinary.container_definitions,
            volumes: ordinary.volumes,
            task_role_arn: ordinary.task_role_arn,
            execution_role_arn: ordinary.execution_role_arn,
            cpu: ordinary.cpu,
            memory: ordinary.memory,
            pid_mode: mode(ordinary.pid_mode),
            ipc_mode: mode(ordinary.ipc_mode),
            tags: Vec::new(),
        },
        life: life(found),
    };
    Ok(json!({"daemonTaskDefinition": daemon_task_definition}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ListDaemonTaskDefinitionsRequest {
    family_prefix: String,
    family: Option<String>,
    revision: Option<String>,
    status: Option<String>,
    sort: Option<String>,
    next_token: Option<String>,
    max_results: Option<i32>,
}

#[derive(Debug, Serialize)]
struct Summary {
    arn: String,
    #[serde(flatten)]
    life: DefinitionLifecycle,
}

async fn list(api: &Api, request: ListDaemonTaskDefinitionsRequest) -> Result<Value, ApiError> {
    let statuses = ["ACTIVE", "DELETE_IN_PROGRESS", "ALL"].map(|name| (name, name));
    let status = enum_value("status", statuses, request.status.as_deref())?.unwrap_or("ACTIVE");
    let revision = request.revision.as_deref();
    let only_last = enum_value("revision", [("LAST_REGISTERED", ())], revision)?.is_some();
    let descending = is_descending(request.sort.as_deref())?;
    let state = api.read().await?;
    let wanted = state
        .task_definitions
        .find(RevisionKey::ForDaemons)
        .filter(|definition| {
            let family = &definition.id.family;
            family.as_str().starts_with(&request.family_prefix)
                && passes(request.family.as_ref(), family.as_str())
                && (status == "ALL" || status == life(definition).status)
                && (!only_last
                    || state
                        .revisions(family)
                        .next_back()
                        .is_some_and(|last| last.id == definition.id))
        });
    let items = wanted.map(|definition| (sort_key(&definition.id), definition));
    let pages = PaginationParams {
        descending,
        ..PaginationParams::hundred(request.next_token.as_deref(), request.max_results)
    };
    let (definitions, next_token) = keyed_page(items, &pages)?;
    let summaries = definitions.into_iter().map(|definition| Summary {
        arn: arn(&state, &definition.id),
        life: life(definition),
    });
    Ok(without_nulls(json!({
        "daemonTaskDefinitions": Vec::from_iter(summaries),
        "nextToken": next_token,
    })))
}
