//! Encrypts (seals) secrets before they enter the log. The current key is never stored in the log, the state or a
//! snapshot.
//!
//! The key is generated with the first secret, and persisted on a majority of servers before the state refers to it.
//! Any server that lacks the key fetches it from another in a level-triggered loop.

mod cipher;
mod kms;
mod rotation;
mod store;

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::BoxFuture;
use ring::hmac;
use roadstead_client::Endpoint;
use roadstead_core::Command;
use roadstead_core::id::{AccessKeyId, CertificateId, ParameterName, SecretName};
use roadstead_core::state::sealed::Sealed;
use roadstead_proto::raft::{GetSealingKeyRequest, KeepSealingKeyRequest};
use tokio::sync::Mutex;
use tokio_util::sync::CancellationToken;
use tonic::{Code, Status};
use tracing::info;

pub(crate) use cipher::CipherError;
use cipher::Key;
pub(crate) use store::Store;

use crate::RaftError;
use crate::raft::{Node, within};

/// A member that does not respond within this time is skipped.
const DEADLINE: Duration = Duration::from_secs(2);
const FIRST_PAUSE: Duration = Duration::from_millis(100);
const MAX_PAUSE: Duration = Duration::from_secs(5);

/// Why a secret cannot be sealed or opened.
#[derive(Debug, thiserror::Error)]
pub(crate) enum SealingError {
    #[error(transparent)]
    Raft(#[from] RaftError),
    #[error("the sealing key cannot be kept in this server's data directory")]
    Disk(#[from] std::io::Error),
    #[error(
        "a new sealing key is on {kept} of {members} servers; it must be on a majority before it seals anything"
    )]
    NoMajority { kept: usize, members: usize },
    #[error("no server that answers has the sealing key {0}; start the others")]
    Unreachable(String),
    #[error(
        "no server has the sealing key {0} any more: restore a backup, or import the certificates and set the secrets again"
    )]
    Lost(String),
    #[error("KMS key {id} {problem}")]
    KmsKey { id: String, problem: &'static str },
    #[error(transparent)]
    Cipher(#[from] CipherError),
}

impl SealingError {
    /// Returns whether the error is permanent.
    pub(crate) fn is_final(&self) -> bool {
        match self {
            Self::Lost(_) | Self::Cipher(_) | Self::KmsKey { .. } => true,
            Self::Raft(_) | Self::Disk(_) | Self::NoMajority { .. } | Self::Unreachable(_) => false,
        }
    }
}

/// Manages the sealing key on this server.
#[derive(Debug)]
pub(crate) struct Sealing {
    node: Arc<Node>,
    store: Arc<Store>,
    /// Serializes key fetching and generation.
    turn: Mutex<()>,
}

impl Sealing {
    pub(crate) fn new(node: &Arc<Node>, store: &Arc<Store>) -> Self {
        Self {
            node: Arc::clone(node),
            store: Arc::clone(store),
            turn: Mutex::new(()),
        }
    }

    /// Seals a secret, bound to `name`. Opening it requires the same name.
    pub(crate) async fn seal(&self, name: &str, secret: &[u8]) -> Result<Sealed, SealingError> {
        let key = self.key_to_seal().await?;
        Ok(Sealed {
            bytes: key.seal(name, secret)?,
            with: key.fingerprint().to_owned(),
            kms_key: None,
        })
    }

    /// Opens a secret that was sealed under `name`.
    pub(crate) async fn open(&self, name: &str, sealed: &Sealed) -> Result<Vec<u8>, SealingError> {
        match &sealed.kms_key {
            Some(id) => Box::pin(self.open_with_kms(id, name, sealed)).await,
            None => self.open_with(name, &sealed.bytes, &sealed.with).await,
        }
    }

    /// Like [`Self::open`], for text. Invalid UTF-8 is replaced.
    pub(crate) async fn open_text(
        &self,
        name: &str,
        sealed: &Sealed,
    ) -> Result<String, SealingError> {
        Ok(String::from_utf8_lossy(&self.open(name, sealed).await?).into_owned())
    }

    /// Opens a secret that was sealed under `name`, using the key with fingerprint `with`.
    pub(crate) async fn open_with(
        &self,
        name: &str,
        sealed: &[u8],
        with: &str,
    ) -> Result<Vec<u8>, SealingError> {
        let key = self.named(with).await?;
        Ok(key.open(name, sealed)?)
    }

    /// Derives a key for `purpose`. Every server derives the same one.
    pub(crate) async fn derive(
        &self,
        fingerprint: &str,
        purpose: &[u8],
    ) -> Result<Vec<u8>, SealingError> {
        let key = hmac::Key::new(hmac::HMAC_SHA256, self.named(fingerprint).await?.bytes());
        Ok(hmac::sign(&key, purpose).as_ref().to_vec())
    }

    /// Derives a password from the named key, or else from the current one.
    pub(crate) async fn password(
        &self,
        fingerprint: Option<&str>,
        purpose: &str,
    ) -> Result<String, SealingError> {
        let key = match fingerprint {
            Some(fingerprint) => self.named(fingerprint).await?,
            None => self.key_to_seal().await?,
        };
        Ok(hex::encode(
            self.derive(key.fingerprint(), purpose.as_bytes()).await?,
        ))
    }

    /// Returns the raw key, for a backup.
    pub(crate) async fn export(&self, fingerprint: &str) -> Result<Vec<u8>, SealingError> {
        Ok(self.named(fingerprint).await?.bytes().to_vec())
    }

    /// Fetches the current key whenever it changes, until `stop`.
    pub(crate) async fn keep(&self, stop: &CancellationToken) {
        stop.run_until_cancelled(Box::pin(self.keep_files())).await;
    }

    /// Returns the current key. Generates one if there is none or all servers have lost it.
    fn key_to_seal(&self) -> BoxFuture<'_, Result<Arc<Key>, SealingError>> {
        Box::pin(async move {
            let named = self.node.read().await?.sealing_key.clone();
            match named {
                None => self.make(None).await?,
                Some(fingerprint) => match self.named(&fingerprint).await {
                    Err(SealingError::Lost(lost)) => self.make(Some(lost)).await?,
                    found => return found,
                },
            }
            let state = self.node.newest();
            let fingerprint = state.sealing_key.as_deref().unwrap_or_default();
            self.named(fingerprint).await
        })
    }

    /// Returns a key from this server's disk, from the retired keys in the state, or from another server.
    fn named<'a>(&'a self, fingerprint: &'a str) -> BoxFuture<'a, Result<Arc<Key>, SealingError>> {
        Box::pin(async move {
            if let Some(key) = self.store.load(fingerprint)? {
                return Ok(key);
            }
            let retired = self.node.newest().retired_key(fingerprint).cloned();
            let Some(retired) = retired else {
                return self.load_or_fetch(fingerprint).await;
            };
            let current = self.load_or_fetch(&retired.with).await?;
            let bytes = current.open(&rotation::retired_key_name(fingerprint), &retired.bytes)?;
            Ok(Arc::new(Key::from_bytes(&bytes)?))
        })
    }

    async fn load_or_fetch(&self, fingerprint: &str) -> Result<Arc<Key>, SealingError> {
        if let Some(key) = self.store.load(fingerprint)? {
            return Ok(key);
        }
        let _turn = self.turn.lock().await;
        if let Some(key) = self.store.load(fingerprint)? {
            return Ok(key);
        }
        let mut all_answered = true;
        for member in self.node.other_endpoints() {
            match self.fetch(&member, fingerprint).await {
                Ok(bytes) => {
                    let key = Key::from_bytes(&bytes)?;
                    if key.fingerprint() == fingerprint {
                        info!(%member, fingerprint, "fetched the sealing key");
                        return Ok(self.store.save(key)?);
                    }
                }
                Err(status) => all_answered &= status.code() == Code::NotFound,
            }
        }
        let fingerprint = fingerprint.to_owned();
        Err(if all_answered {
            SealingError::Lost(fingerprint)
        } else {
            SealingError::Unreachable(fingerprint)
        })
    }

    /// Generates the first key or replaces a lost one. If servers race, the log order picks the winner.
    async fn make(&self, replaces: Option<String>) -> Result<(), SealingError> {
        let _turn = self.turn.lock().await;
        if self.node.newest().sealing_key != replaces {
            return Ok(());
        }
        let key = self.distribute_new_key().await?;
        let fingerprint = key.fingerprint().to_owned();
        let command = Command::NameSealingKey {
            fingerprint,
            replaces,
        };
        match self.node.write(command).await? {
            Ok(()) => info!(
                fingerprint = key.fingerprint(),
                "secrets are sealed with a new key"
            ),
            Err(_another_was_first) => self.store.forget(key.fingerprint())?,
        }
        Ok(())
    }

    /// Generates a key, and returns it once a majority of the servers have it on disk.
    async fn distribute_new_key(&self) -> Result<Arc<Key>, SealingError> {
        let key = self.store.save(Key::generate()?)?;
        let members = self.node.members().len();
        let mut kept = 1;
        for member in self.node.other_endpoints() {
            kept += usize::from(self.give(&member, &key).await.is_ok());
        }
        if kept * 2 <= members {
            self.store.forget(key.fingerprint())?;
            return Err(SealingError::NoMajority { kept, members });
        }
        Ok(key)
    }

    async fn fetch(&self, member: &Endpoint, fingerprint: &str) -> Result<Vec<u8>, Status> {
        let mut client = self.node.client(member)?;
        let fingerprint = fingerprint.to_owned();
        let response = client.get_sealing_key(GetSealingKeyRequest { fingerprint });
        Ok(within(DEADLINE, response).await?.into_inner().key)
    }

    async fn give(&self, member: &Endpoint, key: &Key) -> Result<(), Status> {
        let mut client = self.node.client(member)?;
        let key = key.bytes().to_vec();
        let given = client.keep_sealing_key(KeepSealingKeyRequest { key });
        within(DEADLINE, given).await.map(drop)
    }
}

/// Returns the fingerprint of a key that was exported.
pub(crate) fn fingerprint(key: &[u8]) -> Result<String, CipherError> {
    Ok(Key::from_bytes(key)?.fingerprint().to_owned())
}

/// The name under which the client secret of an `authenticate-oidc` action is sealed.
pub(crate) const LOGIN_SECRET: &str = "listener-login";

/// Returns the name under which the private key of a certificate is sealed.
pub(crate) fn certificate(id: &CertificateId) -> String {
    format!("certificate/{id}")
}

/// Returns the name under which one version of a secret is sealed.
pub(crate) fn secret(name: &SecretName, version: &str) -> String {
    format!("secret/{name}/{version}")
}

/// Returns the name under which a parameter's value is sealed.
pub(crate) fn parameter(name: &ParameterName) -> String {
    format!("parameter/{name}")
}

/// Returns the name under which the secret of an access key is sealed.
pub(crate) fn access_key(id: &AccessKeyId) -> String {
    format!("access-key/{id}")
}

/// Returns the name under which the session of a temporary access key is sealed.
pub(crate) fn session(id: &AccessKeyId) -> String {
    format!("session/{id}")
}

/// Returns the name under which a token of the registry is sealed.
pub(crate) fn registry_token(scope: &str) -> String {
    format!("registry token {scope}")
}

/// Returns the name under which an environment file is sealed.
pub(crate) fn environment_file(object: &str) -> String {
    format!("environment-file/{object}")
}

impl From<SealingError> for Status {
    fn from(error: SealingError) -> Self {
        let text = error.to_string();
        match error {
            SealingError::Raft(error) => error.into(),
            SealingError::NoMajority { .. } | SealingError::Unreachable(_) => {
                Self::unavailable(text)
            }
            SealingError::Lost(_) | SealingError::KmsKey { .. } => Self::failed_precondition(text),
            SealingError::Disk(cause) => Self::internal(format!("{text}: {cause}")),
            SealingError::Cipher(_) => Self::internal(text),
        }
    }
}
