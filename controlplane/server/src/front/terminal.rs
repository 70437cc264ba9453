//! Exec sessions over the WebSocket protocol of AWS's session plugin. They reach the container the same way as `ctl
//! exec`.

use std::path::Path;
use std::time::Duration;

use futures_util::stream::{SplitSink, SplitStream};
use futures_util::{SinkExt as _, StreamExt as _};
use http::header::SEC_WEBSOCKET_KEY;
use http::{Request, Response};
use hyper::body::{Bytes, Incoming};
use roadstead_proto::stream::purpose::Purpose as Wanted;
use roadstead_proto::stream::to_agent::Message as ToThere;
use roadstead_proto::stream::to_client::Message as FromThere;
use roadstead_proto::stream::{Execute, Open, Purpose, TerminalSize, ToAgent, ToClient};
use roadstead_wire::data_channel::{ClientEvent, DataChannel};
use serde::Deserialize;
use tokio::sync::{Mutex, mpsc};
use tokio::time::{sleep, timeout};
use tokio_stream::wrappers::ReceiverStream;
use tokio_tungstenite::tungstenite::{Error, Message};
use tonic::{Status, Streaming};
use tracing::{debug, info};

use super::websocket::{WebSocket, WebSockets, next_message};
use crate::api::Api;
use crate::api::aws::ecs::execute_command::{Allowed, allowed};
use crate::clock;
use crate::front::http::Server;

const PREFIX: &str = "/v1/data-channel/";
/// Timeout for the plugin to authenticate and complete its handshake.
const DEADLINE: Duration = Duration::from_secs(10);
/// Message size limit, above anything that the plugin sends.
pub(super) const MAX_PLUGIN_MESSAGE: usize = 64 * 1024;
const QUEUE: usize = 16;
const BETWEEN_PINGS: Duration = Duration::from_secs(30);
/// Idle timeout, which spans two pings.
const PLUGIN_IDLE_TIMEOUT: Duration = Duration::from_secs(75);
/// The terminal size until the plugin reports one.
const DEFAULT_TERMINAL_SIZE: TerminalSize = TerminalSize {
    columns: 80,
    rows: 24,
};

/// The first message of a plugin.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Introduction {
    token_value: String,
}

/// Returns whether a request is a WebSocket upgrade for a session.
pub(super) fn is_wanted<B>(request: &Request<B>) -> bool {
    request.uri().path().starts_with(PREFIX) && request.headers().contains_key(SEC_WEBSOCKET_KEY)
}

/// Starts a session and returns the WebSocket upgrade response.
pub(super) fn begin(
    server: &Server,
    request: Request<Incoming>,
    terminals: &WebSockets,
) -> Response<Vec<u8>> {
    let session = request.uri().path()[PREFIX.len()..].to_owned();
    let (api, socket) = (server.api.clone(), server.socket.clone());
    terminals.accept(request, async move |stream| {
        if let Err(error) = serve(&api, &socket, &session, stream).await {
            debug!(session, %error, "a session of AWS's plugin has ended early");
        }
    })
}

#[derive(Debug, thiserror::Error)]
enum SessionError {
    #[error(transparent)]
    WebSocket(#[from] Error),
    #[error("{0}")]
    Message(&'static str),
}

/// Returns the message timestamp, which the protocol carries but does not use.
fn now() -> u64 {
    clock::now().0.unsigned_abs()
}

/// The sending half of a session, with the channel state that both halves share.
struct PluginSender {
    plugin: Mutex<SplitSink<WebSocket, Message>>,
    channel: parking_lot::Mutex<DataChannel>,
}

impl PluginSender {
    async fn send(&self, frame: Vec<u8>) -> Result<(), SessionError> {
        self.say(Message::binary(frame)).await
    }

    async fn say(&self, message: Message) -> Result<(), SessionError> {
        Ok(self.plugin.lock().await.send(message).await?)
    }

    /// Returns the plugin's next message, or `None` once it disconnects.
    async fn hear(
        &self,
        plugin: &mut SplitStream<WebSocket>,
    ) -> Result<Option<ClientEvent>, SessionError> {
        loop {
            let silent = SessionError::Message("the plugin stopped responding");
            let frame = timeout(PLUGIN_IDLE_TIMEOUT, plugin.next())
                .await
                .map_err(|_| silent)?;
            let frame = match frame.transpose()? {
                None | Some(Message::Close(_)) => return Ok(None),
                Some(Message::Binary(frame)) => frame,
                Some(_) => continue,
            };
            let received = self.channel.lock().receive(&frame, now());
            let (event, acknowledgement) = received.map_err(SessionError::Message)?;
            if let Some(acknowledgement) = acknowledgement {
                self.send(acknowledgement).await?;
            }
            if event.is_some() {
                return Ok(event);
            }
        }
    }

    async fn shake_hands(&self, plugin: &mut SplitStream<WebSocket>) -> Result<(), SessionError> {
        let request = self.channel.lock().handshake(now());
        self.send(request).await?;
        let ready = async {
            while let Some(event) = self.hear(plugin).await? {
                if event == ClientEvent::Ready {
                    return Ok(());
                }
            }
            Err(SessionError::Message("the plugin disconnected"))
        };
        let late = SessionError::Message("the plugin did not become ready");
        timeout(DEADLINE, ready).await.unwrap_or(Err(late))?;
        let complete = self.channel.lock().handshake_complete(now());
        self.send(complete).await
    }

    async fn close(&self, id: &str, output: &str) -> Result<(), SessionError> {
        let closed = self.channel.lock().closed(id, output, now());
        self.send(closed).await
    }
}

async fn serve(
    api: &Api,
    socket: &Path,
    id: &str,
    mut plugin: WebSocket,
) -> Result<(), SessionError> {
    let introduced = match timeout(DEADLINE, next_message(&mut plugin)).await {
        Ok(Some(Message::Text(text))) => serde_json::from_str::<Introduction>(&text).ok(),
        _ => None,
    };
    let allowed = match introduced {
        Some(introduced) => allowed(api, &introduced.token_value).await,
        None => None,
    };
    let (to_plugin, mut plugin) = plugin.split();
    let speaker = PluginSender {
        plugin: Mutex::new(to_plugin),
        channel: parking_lot::Mutex::default(),
    };
    let Some(allowed) = allowed else {
        let text = "The token of the session is not valid any more.";
        return speaker.close(id, text).await;
    };
    speaker.shake_hands(&mut plugin).await?;
    let output = match open(socket, allowed.clone()).await {
        // Run both directions concurrently: a command that does not read its input can still write output.
        Ok((there, from_there)) => tokio::select! {
            output = pass_input(&speaker, &mut plugin, there) => output?,
            output = pass_output(&speaker, from_there) => output?,
            output = until_withdrawn(api, &allowed) => output,
            error = keep_awake(&speaker) => return Err(error),
        },
        Err(status) => status.message().to_owned(),
    };
    speaker.close(id, &output).await?;
    speaker.say(Message::Close(None)).await?;
    // Wait for the plugin to disconnect. Closing while it still sends acknowledgments would discard its unread output.
    let gone = async { while let Some(Ok(_)) = plugin.next().await {} };
    // A timeout is harmless: all output has been sent.
    let _ = timeout(DEADLINE, gone).await;
    Ok(())
}

/// Waits until the session's user is deleted. Returns the closing message for the user.
async fn until_withdrawn(api: &Api, allowed: &Allowed) -> String {
    let mut states = api.node.watch();
    match states.wait_for(|state| allowed.is_withdrawn(state)).await {
        Ok(_) => format!("{} was removed.", allowed.caller),
        Err(_) => "The server stops.".to_owned(),
    }
}

/// Pings the plugin regularly, so that a dead connection is detected.
async fn keep_awake(speaker: &PluginSender) -> SessionError {
    loop {
        sleep(BETWEEN_PINGS).await;
        if let Err(error) = speaker.say(Message::Ping(Bytes::new())).await {
            return error;
        }
    }
}

/// Starts the command through this server's socket, which reaches the agent through the current leader.
pub(super) async fn open(
    socket: &Path,
    allowed: Allowed,
) -> Result<(mpsc::Sender<ToAgent>, Streaming<ToClient>), Status> {
    info!(
        caller = allowed.caller,
        task = allowed.task,
        "a terminal is opened"
    );
    let execute = Execute {
        command: allowed.command,
        input: true,
        terminal: Some(DEFAULT_TERMINAL_SIZE),
        ..Execute::default()
    };
    let open = ToThere::Open(Open {
        cluster: allowed.cluster,
        task: allowed.task,
        container: allowed.container,
        purpose: Some(Purpose {
            purpose: Some(Wanted::Execute(execute)),
        }),
    });
    let (there, to_there) = mpsc::channel(QUEUE);
    let opened = there.send(to_agent(open)).await;
    opened.map_err(|_| Status::internal("the stream was not opened"))?;
    let mut console = crate::own_socket::console(socket).await?;
    let stream = console.open_stream(ReceiverStream::new(to_there)).await?;
    Ok((there, stream.into_inner()))
}

pub(super) fn to_agent(message: ToThere) -> ToAgent {
    ToAgent {
        message: Some(message),
    }
}

/// Forwards the plugin's input until it disconnects. Returns the closing message for the user.
async fn pass_input(
    speaker: &PluginSender,
    plugin: &mut SplitStream<WebSocket>,
    there: mpsc::Sender<ToAgent>,
) -> Result<String, SessionError> {
    loop {
        let message = match speaker.hear(plugin).await? {
            None | Some(ClientEvent::Terminate) => return Ok(String::new()),
            Some(ClientEvent::Ready) => continue,
            Some(ClientEvent::Input(data)) => ToThere::Data(data),
            Some(ClientEvent::Size { columns, rows }) => {
                ToThere::TerminalSize(TerminalSize { columns, rows })
            }
        };
        // If the command has exited, the output stream reports it.
        let _ = there.send(to_agent(message)).await;
    }
}

/// Forwards the command's output until it exits. Returns the closing message for the user.
async fn pass_output(
    speaker: &PluginSender,
    mut from_there: Streaming<ToClient>,
) -> Result<String, SessionError> {
    loop {
        let message = match from_there.message().await {
            Ok(Some(message)) => message.message,
            Ok(None) => return Ok("The connection to the container was lost.".to_owned()),
            Err(status) => return Ok(status.message().to_owned()),
        };
        match message {
            Some(FromThere::Data(data) | FromThere::ErrorData(data)) => {
                let output = speaker.channel.lock().output(&data, now());
                speaker.send(output).await?;
            }
            Some(FromThere::End(end)) => return Ok(end.failure.unwrap_or_default()),
            Some(FromThere::Join(_) | FromThere::Opened(_) | FromThere::EndOfData(_)) | None => {}
        }
    }
}
