//! `ExecuteCommand` for the AWS CLI. Returns a URL and a token, which the session plugin uses to connect.

use std::time::Duration;

use roadstead_core::state::document::user;
use roadstead_core::state::principal::Principal;
use roadstead_core::{ClusterState, Rejection, Timestamp};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::task;
use crate::access::container::check_execute_is_enabled;
use crate::api::aws::sealed_token;
use crate::api::roadstead::live::container_of;
use crate::api::{Api, operations};
use crate::convert::given;
use crate::error::ApiError;
use crate::{clock, id};

operations! {
    [aws(Ecs)] {
        ExecuteCommand: execute,
            write(InCluster(Operator)).on(&[on::ecs::task, on::ecs::cluster]).in_cluster().also(needs::to_execute);
    }
}

/// Token lifetime. It is short because the plugin connects immediately.
const EXEC_TOKEN_LIFETIME: Duration = Duration::from_secs(60);
/// The name under which tokens are sealed.
const NAME: &str = "execute-command";
/// Shell metacharacters.
const SHELL_METACHARACTERS: [char; 17] = [
    '|', '&', ';', '<', '>', '(', ')', '$', '`', '\\', '"', '\'', '*', '?', '[', '#', '~',
];

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ExecuteCommandRequest {
    cluster: Option<String>,
    task: Option<String>,
    container: Option<String>,
    command: Option<String>,
    interactive: Option<bool>,
}

#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct Session {
    session_id: String,
    stream_url: String,
    token_value: String,
}

/// The command that a token authorizes.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct Allowed {
    pub(crate) cluster: String,
    pub(crate) task: String,
    pub(crate) container: String,
    pub(crate) command: Vec<String>,
    /// The caller that requested the session.
    pub(crate) caller: String,
    /// The caller's name and unique ID, if the caller is a user.
    user: Option<(String, String)>,
    until: Timestamp,
}

impl Allowed {
    /// Returns whether the requesting user has been deleted.
    pub(crate) fn is_withdrawn(&self, state: &ClusterState) -> bool {
        let user = self.user.as_ref();
        user.is_some_and(|(name, id)| user::unique_id(state, name).as_ref() != Some(id))
    }
}

async fn execute(api: &Api, request: ExecuteCommandRequest) -> Result<Value, ApiError> {
    let command = given(request.command.as_deref(), "command")?;
    if !request.interactive.unwrap_or(false) {
        return Err(Rejection::invalid("Interactive is the only mode supported currently.").into());
    }
    let state = api.read().await?;
    let task = task::find(&state, request.cluster.as_deref(), request.task.as_deref())?;
    check_execute_is_enabled(&state, task)?;
    let container = container_of(
        &state,
        task,
        request.container.filter(|name| !name.is_empty()),
    )?;
    let host = state.container_instances.get(&task.container_instance);
    let is_connected = host.is_some_and(|host| host.agent_connected);
    if task.stopped() || (task.times.started.is_some() && !is_connected) {
        let text = format!(
            "Task {0} has stopped, or its host's agent is disconnected. See `ctl why {0}`.",
            task.id
        );
        return Err(crate::error::fault("TargetNotConnectedException", text));
    }
    let session_id = format!("ecs-execute-command-{}", id::hex32());
    let allowed = Allowed {
        cluster: task.cluster.to_string(),
        task: task.id.to_string(),
        container: container.clone(),
        command: arguments(command),
        caller: api.context.caller.arn(&state),
        user: match &api.context.caller {
            Principal::User(name) => user::unique_id(&state, name).map(|id| (name.clone(), id)),
            Principal::Operator(_) | Principal::Session(_) => None,
        },
        until: clock::now().after(EXEC_TOKEN_LIFETIME),
    };
    let token_value = sealed_token::seal(api, NAME, &allowed).await?;
    let arns = state.arns();
    Ok(json!({
        "clusterArn": arns.cluster(&task.cluster),
        "taskArn": arns.task(&task.cluster, &task.id),
        "containerArn": arns.container(&task.cluster, &task.id, &container),
        "containerName": container,
        "interactive": true,
        "session": Session {
            stream_url: format!(
                "{}/v1/data-channel/{session_id}?role=publish_subscribe",
                api.context.address
            ),
            token_value,
            session_id,
        },
    }))
}

/// Runs a plain command without a shell, because some images have none.
fn arguments(command: &str) -> Vec<String> {
    if command.contains(SHELL_METACHARACTERS) {
        return ["sh", "-c", command].map(str::to_owned).into();
    }
    command.split_whitespace().map(str::to_owned).collect()
}

/// Returns the command that a token authorizes, if the token is still valid.
pub(crate) async fn allowed(api: &Api, token: &str) -> Option<Allowed> {
    let allowed: Allowed = sealed_token::open(api, NAME, token).await?;
    (clock::now() < allowed.until && !allowed.is_withdrawn(&api.newest())).then_some(allowed)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_with_shell_syntax_run_in_a_shell() {
        assert_eq!(arguments("/bin/sh"), ["/bin/sh"]);
        assert_eq!(arguments("cat  /etc/hosts"), ["cat", "/etc/hosts"]);
        assert_eq!(arguments("ls | wc"), ["sh", "-c", "ls | wc"]);
    }
}
