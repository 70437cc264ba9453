use super::*;
use crate::id::CertificateId;
use crate::state::certificate::Certificate;
use crate::state::document::sns::TopicMessage;
use crate::state::document::{self, DocumentId, DocumentKind};
use crate::{Command, Exception};

const OLD: &str = "old-key";
const NEW: &str = "new-key";
const AT: Timestamp = Timestamp(1);

fn sealed(byte: u8, with: &str) -> Sealed {
    Sealed {
        bytes: vec![byte; 30],
        with: with.to_owned(),
        kms_key: None,
    }
}

fn start(fingerprint: &str, replaces: &str) -> Command {
    Command::RotateSealingKey(RotationStep::Start {
        fingerprint: fingerprint.to_owned(),
        replaces: replaces.to_owned(),
        retired_keys: BTreeMap::from([(replaces.to_owned(), sealed(0, fingerprint))]),
        at: AT,
    })
}

fn reseal(state: &ClusterState, with: &str) -> Command {
    let replacement = |old: &Sealed| Replacement {
        nonce: old.nonce().to_vec(),
        value: sealed(old.bytes[0] + 100, with),
    };
    Command::RotateSealingKey(RotationStep::Reseal {
        values: state
            .values_to_reseal()
            .unwrap()
            .iter()
            .map(replacement)
            .collect(),
        remaining: 0,
    })
}

fn finish() -> Command {
    Command::RotateSealingKey(RotationStep::Finish { at: AT })
}

fn put_file(state: &mut ClusterState, name: &str, content: Sealed) {
    state
        .put_environment_file(name.to_owned(), content, AT)
        .unwrap();
}

fn rotating() -> ClusterState {
    let mut state = ClusterState {
        sealing_key: Some(OLD.to_owned()),
        ..ClusterState::default()
    };
    put_file(&mut state, "bucket/a", sealed(1, OLD));
    state.apply(start(NEW, OLD)).unwrap();
    state
}

#[track_caller]
fn assert_stale(state: &mut ClusterState, command: Command) {
    let before = state.clone();
    assert_eq!(
        state.apply(command).unwrap_err().exception,
        Exception::Stale
    );
    assert_eq!(*state, before);
}

#[test]
fn values_are_resealed_in_the_state_in_documents_in_certificates_and_in_messages() {
    let mut state = rotating();
    put_file(&mut state, "bucket/copy", sealed(1, OLD));
    put_file(&mut state, "bucket/lost", sealed(2, "lost-key"));
    let id = DocumentId {
        kind: DocumentKind::MetricAlarm,
        name: "any".to_owned(),
    };
    let text = |value: &Sealed| {
        format!(
            r#"{{"z":1,"a":[{}]}}"#,
            serde_json::to_string(value).unwrap()
        )
    };
    state
        .documents
        .insert(id.clone(), text(&sealed(3, OLD)).into());
    let certificate = Certificate {
        id: CertificateId::new("web"),
        chain: String::new(),
        sealed_key: vec![4; 30],
        sealed_with: OLD.to_owned(),
        domains: Vec::new(),
        subject: String::new(),
        issuer: String::new(),
        not_before: AT,
        not_after: AT,
        imported_at: AT,
        tags: Vec::new(),
    };
    state.import_certificate(certificate, false).unwrap();
    let message = TopicMessage {
        topic: "topic".to_owned(),
        id: "1".to_owned(),
        at: AT,
        content: "BQUF".to_owned(),
        sealed_with: OLD.to_owned(),
        kms_key: None,
        pending: std::collections::BTreeSet::new(),
    };
    let publish = document::replacement(&state, "topic:1", &message).unwrap();
    state.apply(publish).unwrap();

    state.apply(reseal(&state, NEW)).unwrap();
    assert_eq!(state.routing_version, state.version);
    state.apply(finish()).unwrap();

    for (name, expected) in [
        ("bucket/a", sealed(101, NEW)),
        ("bucket/copy", sealed(101, NEW)),
        ("bucket/lost", sealed(2, "lost-key")),
    ] {
        assert_eq!(state.environment_file(name).unwrap().content, expected);
    }
    assert_eq!(state.documents[&id].to_string(), text(&sealed(103, NEW)));
    let certificate = &state.certificates[&CertificateId::new("web")];
    assert_eq!(certificate.sealed_key, [104; 30]);
    assert_eq!(certificate.sealed_with, NEW);
    let message: TopicMessage = document::find(&state, "topic:1").unwrap().unwrap();
    assert_eq!(message.content, "aWlp".repeat(10));
    assert_eq!(message.sealed_with, NEW);
    assert_eq!(state.key_rotation.unwrap().resealed, 4);
}

#[test]
fn concurrent_writes_are_kept_and_delay_the_end() {
    let mut state = rotating();
    let batch = reseal(&state, NEW);
    put_file(&mut state, "bucket/a", sealed(2, OLD));
    state.apply(batch).unwrap();
    let content =
        |state: &ClusterState| state.environment_file("bucket/a").unwrap().content.clone();
    assert_eq!(content(&state), sealed(2, OLD));
    assert_stale(&mut state, finish());
    state.apply(reseal(&state, NEW)).unwrap();
    state.apply(finish()).unwrap();
    assert_eq!(content(&state), sealed(102, NEW));
}

#[test]
fn one_rotation_runs_at_a_time() {
    let mut state = rotating();
    assert_stale(&mut state, start("third-key", NEW));
    let batch = reseal(&state, NEW);
    state.apply(batch.clone()).unwrap();
    state.apply(finish()).unwrap();
    assert_stale(&mut state, finish());
    assert_stale(&mut state, start("third-key", OLD));
    let forgetful = state.apply(start("third-key", NEW)).unwrap_err();
    assert!(forgetful.message.contains("would lose a key"));
    let retired_keys = [OLD, NEW].map(|key| (key.to_owned(), sealed(0, "third-key")));
    let third = RotationStep::Start {
        fingerprint: "third-key".to_owned(),
        replaces: NEW.to_owned(),
        retired_keys: retired_keys.into(),
        at: AT,
    };
    state.apply(Command::RotateSealingKey(third)).unwrap();
    assert_stale(&mut state, batch);
}

#[test]
fn replacing_a_lost_key_ends_the_rotation() {
    let mut state = rotating();
    state
        .name_sealing_key("third-key".to_owned(), Some(NEW))
        .unwrap();
    assert_eq!(state.key_rotation, None);
}
