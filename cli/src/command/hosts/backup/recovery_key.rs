//! Creates the cluster's recovery key, for `ctl backup key` and `ctl upgrade`.

use std::path::PathBuf;
use std::time::SystemTime;

use anyhow::Context as _;
use roadstead_backup::Key;
use roadstead_base::backup_file::RecoveryKey;
use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::context::{self, Environment};
use roadstead_base::error::Error;
use roadstead_client::proto::console::{
    CreateBackupRequest, PutBackupScheduleRequest, RecoveryStatus, backups_rpc, console_rpc,
};
use serde_json::json;

const EVERY_SECONDS: u64 = 3600;

pub(super) async fn run(connection: &Connection, yes: bool) -> Result<(), Error> {
    let Some(current) = describe(connection).await? else {
        return Err(Error::InvalidInput(
            "this server is too old for a recovery key; `ctl upgrade` creates one".to_owned(),
        ));
    };
    if current.recipient.is_some() {
        let question =
            "Replace the recovery key, so that the current one opens only earlier backups";
        confirm::ask(question, yes)?;
    }

    let key = RecoveryKey::generate();
    register(connection, &key.recipient, &current).await?;
    let result = json!({"recoveryKey": key.secret, "recipient": key.recipient});
    connection.show(&result, |_| RecoveryKey::notice(&key.secret))
}

/// Returns `None` for a server of 0.5.0.
async fn describe(connection: &Connection) -> Result<Option<RecoveryStatus>, Error> {
    let status = connection.get(console_rpc::DescribeControlPlane).await?;
    Ok(status.recovery)
}

/// Sets the key, and keeps the interval and the retention.
async fn register(
    connection: &Connection,
    recipient: &str,
    current: &RecoveryStatus,
) -> Result<(), Error> {
    let schedule = current.schedule.clone().unwrap_or_default();
    let request = PutBackupScheduleRequest {
        // Without an interval, a server of 0.5.0 would turn off the user's schedule instead of rejecting the destination.
        every_seconds: schedule.every_seconds.or(Some(EVERY_SECONDS)),
        destination: Some("hosts".to_owned()),
        keep: schedule.keep,
        recipient: Some(recipient.to_owned()),
        ..PutBackupScheduleRequest::default()
    };
    connection
        .call(backups_rpc::PutBackupSchedule, &request)
        .await
        .map(drop)
}

/// The backup that precedes an upgrade.
pub(in crate::command::hosts) struct UpgradeBackup {
    pub(in crate::command::hosts) file: PathBuf,
    /// The public half of a key that was created for this backup.
    new_recipient: Option<String>,
}

impl UpgradeBackup {
    /// Writes a backup beside the context file. Prints a new recovery key if the cluster has none.
    pub(in crate::command::hosts) async fn take(connection: &Connection) -> Result<Self, Error> {
        let current = describe(connection).await?.unwrap_or_default();
        let new_key = current.recipient.is_none().then(RecoveryKey::generate);
        let new_recipient = new_key.as_ref().map(|key| key.recipient.clone());
        let key = Key::recipient(new_recipient.as_deref().unwrap_or(current.recipient()))
            .context("the cluster's recovery key is invalid; run `ctl backup key`")?;

        let (context_file, _) = context::file_path(&Environment::read())?;
        let folder = context_file.with_file_name("backups");
        std::fs::create_dir_all(&folder)
            .with_context(|| format!("cannot create {}", folder.display()))?;
        let time = humantime::format_rfc3339_seconds(SystemTime::now()).to_string();
        let file = folder.join(format!("before-upgrade-{}.tar.age", time.replace(':', "")));
        let request = CreateBackupRequest::default();
        Box::pin(super::write(connection, &file, &key, request)).await?;

        eprintln!("wrote a backup to {}", file.display());
        // The key is shown now, because a failed upgrade is when the backup is needed.
        if let Some(key) = new_key {
            eprintln!("\n{}\n", RecoveryKey::notice(&key.secret));
        }
        Ok(Self {
            file,
            new_recipient,
        })
    }

    /// Gives a new key to the servers, which support one only after their upgrade.
    pub(in crate::command::hosts) async fn register_key(
        &self,
        connection: &Connection,
    ) -> Result<(), Error> {
        let Some(recipient) = &self.new_recipient else {
            return Ok(());
        };
        match describe(connection).await? {
            Some(current) => register(connection, recipient, &current).await,
            None => Ok(()),
        }
    }
}
