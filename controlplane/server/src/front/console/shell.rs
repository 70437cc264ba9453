//! A terminal in a container. The page presents an `ExecuteCommand` token, as AWS's session plugin does.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use roadstead_core::Rejection;
use roadstead_proto::stream::{TerminalSize, to_agent, to_client};
use serde::Deserialize;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::sleep;

use super::tab_call::{ConsoleCall, Outcome};
use crate::api::aws::ecs::execute_command::allowed;
use crate::front::terminal;

/// Output rate limit. A browser accepts data faster than its terminal can render it.
const BYTES_A_SECOND: f64 = 1e6;

#[derive(Default, Deserialize)]
#[serde(default)]
struct Opening {
    token: String,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Input {
    Keys(String),
    Size { columns: u32, rows: u32 },
}

pub(super) async fn open(call: &ConsoleCall, inputs: &mut mpsc::Receiver<String>) -> Outcome {
    let allowed = allowed(call.api(), &call.read::<Opening>()?.token).await;
    let mut allowed = allowed
        .ok_or_else(|| Rejection::invalid("The token of the shell has expired; open it again."))?;
    allowed.caller = call.tab.author();
    let (there, mut from_there) = terminal::open(&call.tab.monitor.socket, allowed).await?;
    let pass_input = async {
        while let Some(input) = inputs.recv().await {
            let message = match serde_json::from_str(&input)
                .map_err(|error| Rejection::invalid(error.to_string()))?
            {
                Input::Keys(keys) => to_agent::Message::Data(keys.into()),
                Input::Size { columns, rows } => {
                    to_agent::Message::TerminalSize(TerminalSize { columns, rows })
                }
            };
            // If the command has exited, the output stream reports it.
            drop(there.send(terminal::to_agent(message)).await);
        }
        Ok(())
    };
    let pass_output = async {
        while let Some(response) = from_there.message().await? {
            match response.message {
                Some(to_client::Message::Data(data) | to_client::Message::ErrorData(data)) => {
                    call.answer(json!({"output": STANDARD.encode(&data)}))
                        .await?;
                    sleep(Duration::from_secs_f64(data.len() as f64 / BYTES_A_SECOND)).await;
                }
                Some(to_client::Message::End(end)) => {
                    return call
                        .answer(json!({"exitCode": end.exit_code, "failure": end.failure}))
                        .await;
                }
                _ => {}
            }
        }
        Err(Rejection::client("The connection to the container was lost.").into())
    };
    tokio::select! {
        outcome = pass_input => outcome,
        outcome = pass_output => outcome,
    }
}
