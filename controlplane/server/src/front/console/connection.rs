//! The WebSocket connection of one tab. The client is `web/connection.js` in `controlplane/console`.
//!
//! ```text
//! tab                                      server
//! {token} | {code} | {accessKey}      ──►  {token, name, now} | {error}
//! {call: {id, operation, input}}      ──►  {id, data}…  then {id} | {id, error}
//! {send: {id, input}} | {cancel: id}       {now}, every second
//! ```

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{SinkExt as _, StreamExt as _};
use roadstead_core::id::AccessKeyId;
use roadstead_core::state::document::console_session::ConsoleSession;
use roadstead_wire::Fault;
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::json;
use tokio::sync::mpsc;
use tokio::time::{Instant, MissedTickBehavior, interval, timeout};
use tokio_tungstenite::tungstenite::Message;
use tokio_util::sync::{CancellationToken, DropGuard};
use tracing::{debug, info};

use super::monitor::Monitor;
use super::operations;
use super::tab_call::{ConsoleCall, Tab};
use crate::access::permission::Origin;
use crate::access::policies;
use crate::api::Api;
use crate::api::roadstead::console_session;
use crate::error::ApiError;
use crate::front::credentials;
use crate::front::websocket::{WebSocket, next_message};
use crate::{actions, clock};

const HEARTBEAT: Duration = Duration::from_secs(1);
const TIME_TO_LOG_IN: Duration = Duration::from_secs(5);
/// A browser that stops reading or answering pings is disconnected after this timeout.
const TAB_IDLE_TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum concurrent calls per tab.
const MAX_CALLS: usize = 64;
/// Number of responses buffered for the browser.
const ANSWERS: usize = 8;
/// Number of input messages buffered for a shell.
const INPUTS: usize = 256;
const MAX_INPUT_SIZE: usize = 8 << 10;

type Broken = Box<dyn std::error::Error + Send + Sync>;

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum Login {
    Token(String),
    Code(String),
    AccessKey { id: String, secret: String },
}

/// A message from a tab. `input` is JSON in a string, so that the AWS request parser receives it exactly as typed.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
enum TabMessage {
    Call {
        id: u64,
        operation: String,
        input: String,
    },
    Send {
        id: u64,
        input: String,
    },
    Cancel(u64),
}

/// A call in progress.
struct Running {
    inputs: mpsc::Sender<String>,
    wanted: Option<DropGuard>,
}

pub(super) async fn serve(
    monitor: Arc<Monitor>,
    from: Origin,
    address: String,
    mut socket: WebSocket,
) {
    let served = async {
        let first = timeout(TIME_TO_LOG_IN, next_message(&mut socket))
            .await?
            .ok_or("no login")?;
        let (token, session) = match Box::pin(log_in(&monitor.api, read(&first)?)).await {
            Ok(known) => known,
            Err(refusal) => {
                let fault = Fault::from(refusal);
                info!(from = %from.address, reason = fault.message, "refused by the console");
                return send(&mut socket, ending(None, Some(fault))).await;
            }
        };
        info!(user = session.name, from = %from.address, "console session opened");
        let welcome = json!({"token": token, "name": session.name, "now": clock::now()});
        send(&mut socket, welcome.to_string()).await?;
        let (answers, to_send) = mpsc::channel(ANSWERS);
        let tab = Tab {
            monitor,
            token,
            session,
            from,
            address,
            answers,
        };
        converse(&mut socket, &Arc::new(tab), to_send).await
    };
    if let Err(error) = served.await {
        debug!(from = %from.address, %error, "a tab of the console has gone");
    }
}

/// A session that this server already knows needs no quorum, because operators use the console during outages.
async fn log_in(api: &Api, login: Login) -> Result<(String, ConsoleSession), ApiError> {
    let token = match login {
        Login::Token(token) => token,
        Login::Code(code) => console_session::begin(api, &code).await?,
        Login::AccessKey { id, secret } => {
            let principal =
                credentials::of_access_key(api, &*api.read().await?, &id, &secret).await?;
            let principal = principal.ok_or_else(|| {
                console_session::refusal(
                    "This access key is unknown or inactive, or the secret is wrong.",
                )
            })?;
            let code = console_session::link(api, principal, Some(AccessKeyId::new(id))).await?;
            console_session::begin(api, &code).await?
        }
    };
    let session = match console_session::of_token(&api.newest(), &token) {
        Ok(session) => session,
        Err(_) => console_session::of_token(&*api.read().await?, &token)?,
    };
    Ok((token, session))
}

async fn converse(
    socket: &mut WebSocket,
    tab: &Arc<Tab>,
    mut answers: mpsc::Receiver<String>,
) -> Result<(), Broken> {
    let (api, principal) = (&tab.monitor.api, &tab.session.principal);
    let rights = policies::rights(&api.newest(), principal);
    let (mut running, mut heard) = (BTreeMap::new(), Instant::now());
    let mut heartbeat = interval(HEARTBEAT);
    heartbeat.set_missed_tick_behavior(MissedTickBehavior::Delay);
    loop {
        tokio::select! {
            Some(answer) = answers.recv() => send(socket, answer).await?,
            message = socket.next() => {
                let Some(message) = message.transpose()? else { return Ok(()) };
                heard = Instant::now();
                if message.is_text() && let Some(refusal) = take(tab, &mut running, read(&message)?) {
                    send(socket, refusal).await?;
                }
            }
            _ = heartbeat.tick() => {
                let state = api.newest();
                // Close the socket on a change: the tab reconnects immediately, and all its views are authorized again.
                let has_changed = console_session::of_token(&state, &tab.token).is_err() || policies::rights(&state, principal) != rights;
                if has_changed || heard.elapsed() > TAB_IDLE_TIMEOUT {
                    return send(socket, Message::Close(None)).await;
                }
                send(socket, Message::Ping(Vec::new().into())).await?;
                send(socket, json!({"now": clock::now()}).to_string()).await?;
            }
        }
    }
}

/// Handles a message from a tab. Returns the error response if it is rejected.
fn take(
    tab: &Arc<Tab>,
    running: &mut BTreeMap<u64, Running>,
    message: TabMessage,
) -> Option<String> {
    let refuse = |id, text: &str| {
        Some(ending(
            Some(id),
            Some(Fault::new("ThrottlingException", text)),
        ))
    };
    running.retain(|_, call| !call.inputs.is_closed());
    match message {
        TabMessage::Call { id, .. } if running.len() >= MAX_CALLS || running.contains_key(&id) => {
            return refuse(
                id,
                &format!("A tab may have {MAX_CALLS} calls at once; try again."),
            );
        }
        TabMessage::Call {
            id,
            operation,
            input,
        } => {
            running.insert(id, start(tab, id, operation, input));
        }
        TabMessage::Send { id, input } => {
            let call = running.get_mut(&id)?;
            if input.len() > MAX_INPUT_SIZE || call.inputs.try_send(input).is_err() {
                call.wanted = None;
                return refuse(
                    id,
                    "The command is not reading its input fast enough; use `ctl cp` to copy files.",
                );
            }
        }
        TabMessage::Cancel(id) => running.get_mut(&id)?.wanted = None,
    }
    None
}

fn start(tab: &Arc<Tab>, id: u64, operation: String, input: String) -> Running {
    let (inputs, mut more) = mpsc::channel(INPUTS);
    let cancelled = CancellationToken::new();
    let wanted = Some(cancelled.clone().drop_guard());
    let call = ConsoleCall {
        tab: Arc::clone(tab),
        id,
        input,
    };
    roadstead_client::spawn(actions::by(tab.author(), async move {
        let outcome = Box::pin(operations::carry_out(
            &call, &operation, &mut more, &cancelled,
        ))
        .await;
        call.tab
            .say(ending(Some(id), outcome.err().map(Fault::from)))
            .await;
    }));
    Running { inputs, wanted }
}

fn ending(id: Option<u64>, fault: Option<Fault>) -> String {
    let error = fault.map(|fault| json!({"code": fault.code, "message": fault.message}));
    json!({"id": id, "error": error}).to_string()
}

fn read<T: DeserializeOwned>(message: &Message) -> Result<T, Broken> {
    // Serde's error message could contain a secret.
    serde_json::from_str(message.to_text()?).map_err(|_| "a message cannot be read".into())
}

async fn send(socket: &mut WebSocket, message: impl Into<Message>) -> Result<(), Broken> {
    Ok(timeout(TAB_IDLE_TIMEOUT, socket.send(message.into())).await??)
}
