//! The WebSocket protocol of AWS's Session Manager plugin. It carries a command's terminal in sequenced, acknowledged
//! messages.
//!
//! See `message/clientmessage.go` and `message/messageparser.go` in amazon-ssm-agent's session-manager-plugin.

use ring::digest;
use serde::Deserialize;
use serde_json::json;

/// The header size in bytes. Its last field is the payload length.
const HEADER: usize = 120;
/// The header's declared length, which excludes the payload length field.
const DECLARED_HEADER_LENGTH: u32 = 116;
const SCHEMA: u32 = 1;
const INPUT: &str = "input_stream_data";
const OUTPUT: &str = "output_stream_data";
const ACKNOWLEDGE: &str = "acknowledge";
const CLOSED: &str = "channel_closed";
/// Recent enough to pass all of the plugin's agent version checks.
const AGENT_VERSION: &str = "3.3.0.0";

/// The supported payload types.
mod payload {
    pub(super) const OUTPUT: u32 = 1;
    pub(super) const SIZE: u32 = 3;
    pub(super) const HANDSHAKE_REQUEST: u32 = 5;
    pub(super) const HANDSHAKE_RESPONSE: u32 = 6;
    pub(super) const HANDSHAKE_COMPLETE: u32 = 7;
    pub(super) const FLAG: u32 = 10;
}

/// The flag with which a client ends its session.
const TERMINATE: [u8; 4] = [0, 0, 0, 2];

/// A message from the client.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum ClientEvent {
    /// The client is ready for the terminal.
    Ready,
    Input(Vec<u8>),
    Size {
        columns: u32,
        rows: u32,
    },
    Terminate,
}

/// One end of the channel, with the sequence numbers for both directions.
#[derive(Debug, Default)]
pub struct DataChannel {
    next_to_come: i64,
    next_to_go: i64,
}

struct Message<'a> {
    kind: String,
    sequence: i64,
    id: [u8; 16],
    payload_type: u32,
    payload: &'a [u8],
}

#[derive(Deserialize)]
struct Size {
    cols: u32,
    rows: u32,
}

fn number<const N: usize>(bytes: &[u8], at: usize) -> Option<[u8; N]> {
    bytes.get(at..at + N)?.try_into().ok()
}

fn parse(frame: &[u8]) -> Option<Message<'_>> {
    let length = u32::from_be_bytes(number(frame, 0)?) as usize;
    let kind = std::str::from_utf8(frame.get(4..36)?).ok()?;
    let size = u32::from_be_bytes(number(frame, length)?) as usize;
    Some(Message {
        kind: kind.trim_matches(['\0', ' ']).to_owned(),
        sequence: i64::from_be_bytes(number(frame, 48)?),
        id: number(frame, 64)?,
        payload_type: u32::from_be_bytes(number(frame, 112)?),
        payload: frame.get(length + 4..)?.get(..size)?,
    })
}

/// Formats an id as a UUID. The wire format swaps its two halves.
fn text_of(id: [u8; 16]) -> String {
    let (low, high) = id.split_at(8);
    format!(
        "{}-{}-{}-{}-{}",
        hex::encode(&high[..4]),
        hex::encode(&high[4..6]),
        hex::encode(&high[6..]),
        hex::encode(&low[..2]),
        hex::encode(&low[2..])
    )
}

fn write(kind: &str, sequence: i64, at: u64, payload_type: u32, payload: &[u8]) -> Vec<u8> {
    let id: [u8; 16] = rand::random();
    let mut frame = Vec::with_capacity(HEADER + payload.len());
    frame.extend(DECLARED_HEADER_LENGTH.to_be_bytes());
    frame.extend(format!("{kind:<32}").into_bytes());
    frame.extend(SCHEMA.to_be_bytes());
    frame.extend(at.to_be_bytes());
    frame.extend(sequence.to_be_bytes());
    frame.extend(0_u64.to_be_bytes());
    frame.extend(id);
    frame.extend(digest::digest(&digest::SHA256, payload).as_ref());
    frame.extend(payload_type.to_be_bytes());
    let length = u32::try_from(payload.len()).unwrap_or(u32::MAX);
    frame.extend(length.to_be_bytes());
    frame.extend(payload);
    frame
}

impl DataChannel {
    /// Handles a client frame, returning its message and an acknowledgement. A duplicate is only acknowledged. A frame
    /// that arrives early is dropped, and the client retransmits it.
    ///
    /// # Errors
    /// Fails if the frame is malformed.
    pub fn receive(
        &mut self,
        frame: &[u8],
        at: u64,
    ) -> Result<(Option<ClientEvent>, Option<Vec<u8>>), &'static str> {
        let message = parse(frame).ok_or("a frame is not a valid session message")?;
        if message.kind != INPUT {
            return Ok((None, None));
        }
        if message.sequence > self.next_to_come {
            return Ok((None, None));
        }
        let is_new = message.sequence == self.next_to_come;
        let acknowledgement = json!({
            "AcknowledgedMessageType": message.kind,
            "AcknowledgedMessageId": text_of(message.id),
            "AcknowledgedMessageSequenceNumber": message.sequence,
            "IsSequentialMessage": true,
        });
        let acknowledgement = acknowledgement.to_string();
        let acknowledged = write(ACKNOWLEDGE, 0, at, 0, acknowledgement.as_bytes());
        if !is_new {
            return Ok((None, Some(acknowledged)));
        }
        self.next_to_come += 1;
        let event = match message.payload_type {
            payload::OUTPUT => Some(ClientEvent::Input(message.payload.to_vec())),
            payload::HANDSHAKE_RESPONSE => Some(ClientEvent::Ready),
            payload::SIZE => {
                let size: Option<Size> = serde_json::from_slice(message.payload).ok();
                size.map(|size| ClientEvent::Size {
                    columns: size.cols,
                    rows: size.rows,
                })
            }
            payload::FLAG if message.payload == TERMINATE => Some(ClientEvent::Terminate),
            _ => None,
        };
        Ok((event, Some(acknowledged)))
    }

    fn send(&mut self, payload_type: u32, payload: &[u8], at: u64) -> Vec<u8> {
        let sequence = self.next_to_go;
        self.next_to_go += 1;
        write(OUTPUT, sequence, at, payload_type, payload)
    }

    /// Returns the handshake request, which opens the session.
    pub fn handshake(&mut self, at: u64) -> Vec<u8> {
        let parameters = json!({"SessionType": "Standard_Stream", "Properties": null});
        let action = json!({"ActionType": "SessionType", "ActionParameters": parameters});
        let request = json!({"AgentVersion": AGENT_VERSION, "RequestedClientActions": [action]});
        let request = request.to_string();
        self.send(payload::HANDSHAKE_REQUEST, request.as_bytes(), at)
    }

    /// Returns the answer to a client that is ready.
    pub fn handshake_complete(&mut self, at: u64) -> Vec<u8> {
        let complete = json!({"HandshakeTimeToComplete": 0, "CustomerMessage": ""});
        let complete = complete.to_string();
        self.send(payload::HANDSHAKE_COMPLETE, complete.as_bytes(), at)
    }

    /// Returns a frame with the command's output.
    pub fn output(&mut self, data: &[u8], at: u64) -> Vec<u8> {
        self.send(payload::OUTPUT, data, at)
    }

    /// Returns the session's closing frame, with a message for the user.
    #[must_use]
    pub fn closed(&self, session: &str, output: &str, at: u64) -> Vec<u8> {
        let closed = json!({
            "MessageType": CLOSED,
            "SessionId": session,
            "SchemaVersion": SCHEMA,
            "Output": output,
        });
        write(CLOSED, 0, at, 0, closed.to_string().as_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn typed(sequence: i64, payload_type: u32, payload: &[u8]) -> Vec<u8> {
        write(INPUT, sequence, 0, payload_type, payload)
    }

    #[test]
    fn each_message_is_delivered_once_and_acknowledged_each_time() {
        let mut channel = DataChannel::default();
        let ready = typed(0, payload::HANDSHAKE_RESPONSE, b"{}");
        let size = typed(1, payload::SIZE, br#"{"cols": 80, "rows": 24}"#);
        let (event, acknowledged) = channel.receive(&size, 0).unwrap();
        assert!(
            event.is_none() && acknowledged.is_none(),
            "it came too early"
        );
        assert_eq!(
            channel.receive(&ready, 0).unwrap().0,
            Some(ClientEvent::Ready)
        );
        let (event, acknowledged) = channel.receive(&ready, 0).unwrap();
        assert!(event.is_none() && acknowledged.is_some());
        let wanted = ClientEvent::Size {
            columns: 80,
            rows: 24,
        };
        assert_eq!(channel.receive(&size, 0).unwrap().0, Some(wanted));
        let input = typed(2, payload::OUTPUT, b"ls\r");
        let (event, acknowledged) = channel.receive(&input, 0).unwrap();
        assert_eq!(event, Some(ClientEvent::Input(b"ls\r".to_vec())));
        let acknowledged = acknowledged.unwrap();
        let message = parse(&acknowledged).unwrap();
        assert_eq!(message.kind, ACKNOWLEDGE);
        let content: serde_json::Value = serde_json::from_slice(message.payload).unwrap();
        let id = parse(&input).unwrap().id;
        assert_eq!(content["AcknowledgedMessageId"], text_of(id));
        let end = typed(3, payload::FLAG, &TERMINATE);
        assert_eq!(
            channel.receive(&end, 0).unwrap().0,
            Some(ClientEvent::Terminate)
        );
    }

    #[test]
    fn messages_are_laid_out_as_the_plugin_reads_them() {
        let mut channel = DataChannel::default();
        channel.handshake(7);
        let frame = channel.output(b"hello", 7);
        assert_eq!(frame.len(), HEADER + 5);
        assert_eq!(frame[..4], 116_u32.to_be_bytes());
        assert_eq!(frame[4..36], *b"output_stream_data              ");
        assert_eq!(frame[48..56], 1_i64.to_be_bytes());
        assert_eq!(frame[112..120], [0, 0, 0, 1, 0, 0, 0, 5]);
        assert_eq!(
            text_of(*b"\x08\x09\x0a\x0b\x0c\x0d\x0e\x0f\x00\x01\x02\x03\x04\x05\x06\x07"),
            "00010203-0405-0607-0809-0a0b0c0d0e0f"
        );
    }

    #[test]
    fn truncated_and_oversized_messages_are_rejected() {
        let whole = typed(0, payload::OUTPUT, b"abc");
        for length in [0, 3, 35, 119, 122] {
            assert!(
                DataChannel::default().receive(&whole[..length], 0).is_err(),
                "{length}"
            );
        }
        let mut long = whole;
        long[..4].copy_from_slice(&u32::MAX.to_be_bytes());
        assert!(DataChannel::default().receive(&long, 0).is_err());
    }
}
