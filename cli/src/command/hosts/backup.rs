//! `ctl backup`

pub(super) mod recovery_key;
#[cfg(feature = "roles")]
pub(crate) mod restore;
mod schedule;

use std::fs::File;
use std::io::Write as _;
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::{Path, PathBuf};

use anyhow::Context as _;
use clap::Subcommand;
use roadstead_backup::{Key, Writer};
use roadstead_base::connection::{Connection, with_request_id};
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_base::output::progress::byte_counter;
use roadstead_base::output::{self, Format};
use roadstead_client::proto::console::backup_files_client::BackupFilesClient;
use roadstead_client::proto::console::{BackupGaps, CreateBackupRequest};
use serde_json::json;
use tempfile::NamedTempFile;

const PASSPHRASE: &str = "ROADSTEAD_BACKUP_PASSPHRASE";

#[derive(Debug, clap::Args)]
#[command(
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    after_help = "\
A backup contains the cluster's state, the key that encrypts its secrets, the certificate authority
and the server's settings. The command lists the volumes, host paths and images that it leaves out.
Anyone who can decrypt a backup has full access to the cluster.

Set ROADSTEAD_BACKUP_PASSPHRASE, or pass --passphrase-file, --key-file or --recipient.

Examples:
  ctl backup monday.backup --passphrase-file /root/passphrase
  ctl backup monday.backup --key-file backup.key --registry --volumes"
)]
pub(crate) struct Backup {
    #[command(subcommand)]
    pub(crate) command: Option<Command>,
    /// Backup file to write.
    ///
    /// The file appears under this name only when the backup is complete.
    #[arg(required = true)]
    file: Option<PathBuf>,
    #[command(flatten)]
    key: KeyArgs,
    #[command(flatten)]
    content: Content,
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Check a backup's integrity and list its contents.
    ///
    /// Reads the whole file, and needs no control plane.
    #[command(after_help = "Examples:\n  ctl backup verify monday.backup --key-file backup.key")]
    #[command(mut_arg("recipient", |arg| arg.hide(true)))]
    #[cfg(feature = "roles")]
    Verify {
        /// Backup file to verify.
        file: PathBuf,
        #[command(flatten)]
        key: KeyArgs,
    },
    /// Schedule automatic backups to a directory or an S3 bucket.
    Schedule(schedule::Args),
    /// Create the cluster's recovery key, or a key pair for your own backups.
    ///
    /// Without FILE, prints a new recovery key once. The cluster then backs up its state to other hosts, encrypted for that key.
    ///
    /// With FILE, writes a private key to it, prints the public key for --recipient, and leaves the cluster unchanged.
    #[command(after_help = "Examples:\n  ctl backup key\n  ctl backup key backup.key")]
    Key {
        /// File to write the private key to.
        ///
        /// Store the file away from the servers.
        file: Option<PathBuf>,
        /// Replace an existing recovery key without confirmation.
        #[arg(short, long, conflicts_with = "file")]
        yes: bool,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct Content {
    /// Include container logs.
    #[arg(long)]
    logs: bool,
    /// Include the registry's images, except those stored in a bucket.
    #[arg(long)]
    registry: bool,
    /// Include volumes that outlive their tasks.
    ///
    /// A volume in use is read from a temporary snapshot, which needs free space on its host.
    #[arg(long)]
    volumes: bool,
}

impl Content {
    fn request(&self) -> CreateBackupRequest {
        CreateBackupRequest {
            logs: Some(self.logs),
            registry: Some(self.registry),
            volumes: Some(self.volumes),
        }
    }
}

#[derive(Debug, clap::Args)]
#[group(multiple = false)]
pub(crate) struct KeyArgs {
    /// Read the passphrase from the first line of this file (`-` for standard input).
    ///
    /// Without a passphrase or key flag, the passphrase is read from `ROADSTEAD_BACKUP_PASSPHRASE`.
    #[arg(long, value_name = "FILE")]
    passphrase_file: Option<String>,
    /// Use the private key in this file: the recovery key, or one from `ctl backup key` or age-keygen.
    #[arg(long, value_name = "FILE")]
    key_file: Option<String>,
    /// Encrypt with this public key (age1…).
    ///
    /// A public key cannot decrypt a backup.
    #[arg(long, value_name = "KEY")]
    recipient: Option<String>,
}

impl KeyArgs {
    /// Reads a key that can open a backup, which a public key cannot.
    #[cfg(feature = "roles")]
    fn read_private(&self) -> Result<Key, Error> {
        let has_file = self.passphrase_file.is_some() || self.key_file.is_some();
        let has_passphrase = passphrase(std::env::var(PASSPHRASE).ok().as_deref()).is_some();
        if self.recipient.is_some() || !has_file && !has_passphrase {
            return Err(Error::InvalidInput(format!(
                "opening a backup needs its private key or passphrase: pass --key-file or --passphrase-file, or set {PASSPHRASE}"
            )));
        }
        self.read()
    }

    fn read(&self) -> Result<Key, Error> {
        let (key, problem) = match (&self.passphrase_file, &self.key_file, &self.recipient) {
            (Some(file), ..) => (
                passphrase(input::read_text(file)?.lines().next()),
                format!("the first line of {file} is empty"),
            ),
            (_, Some(file), _) => (
                Key::identity(&input::read_text(file)?),
                format!(
                    "{file} contains no key: expected a line that starts with AGE-SECRET-KEY-1"
                ),
            ),
            (.., Some(text)) => (
                Key::recipient(text),
                "--recipient is not a valid public key: expected a key that starts with age1"
                    .to_owned(),
            ),
            (None, None, None) => (
                passphrase(std::env::var(PASSPHRASE).ok().as_deref()),
                format!(
                    "backups are encrypted and need a key: set {PASSPHRASE}, or pass --passphrase-file, --key-file or --recipient"
                ),
            ),
        };
        key.ok_or(Error::InvalidInput(problem))
    }
}

/// Strips trailing newlines, regardless of the passphrase's source.
fn passphrase(text: Option<&str>) -> Option<Key> {
    text.map(|text| text.trim_end_matches(['\r', '\n']))
        .filter(|text| !text.is_empty())
        .map(Key::passphrase)
}

/// Runs a subcommand that needs no control plane. Returns `None` for the others.
#[cfg_attr(
    not(feature = "roles"),
    expect(unused_variables, reason = "only `verify` has a JSON form")
)]
pub(crate) fn run_alone(backup: &Backup, format: Format) -> Option<Result<(), Error>> {
    match backup.command.as_ref()? {
        #[cfg(feature = "roles")]
        Command::Verify { file, key } => Some(verify(file, key, format)),
        Command::Key { file, .. } => file.as_deref().map(make_key),
        Command::Schedule(_) => None,
    }
}

#[cfg(feature = "roles")]
fn verify(file: &Path, key: &KeyArgs, format: Format) -> Result<(), Error> {
    let contents = roadstead_base::backup_file::Opened::new(file, || key.read_private())?
        .read(roadstead_roles::backup::verify)?;
    match format {
        Format::Json => output::write_json(&contents),
        Format::Table => output::write_line(&format!(
            "{} is intact.\n\n{}",
            file.display(),
            roadstead_roles::backup::contents(&contents)
        )),
    }
}

fn make_key(path: &Path) -> Result<(), Error> {
    let (text, recipient) = Key::generate();
    let file = File::options()
        .write(true)
        .create_new(true)
        .mode(0o600)
        .open(path);
    let written = file.and_then(|mut file| {
        file.write_all(text.as_bytes())
            .and_then(|()| file.sync_all())
    });
    written.with_context(|| format!("cannot create {}", path.display()))?;
    output::write_line(&recipient)
}

pub(crate) async fn run(connection: &Connection, backup: Backup) -> Result<(), Error> {
    if let Some(Command::Schedule(args)) = &backup.command {
        return schedule::run(connection, args).await;
    }
    if let Some(Command::Key { yes, .. }) = &backup.command {
        return recovery_key::run(connection, *yes).await;
    }

    let path = backup.file.unwrap_or_default();
    let key = backup.key.read()?;
    // Cancellation drops the future, which deletes the temporary file.
    let stop = roadstead_base::stop::on_signal()?;
    let writing = Box::pin(write(connection, &path, &key, backup.content.request()));
    let (bytes, gaps) = stop.run_until_cancelled(writing).await.unwrap_or_else(|| {
        Err(Error::Interrupted(
            "interrupted; no backup was written".to_owned(),
        ))
    })?;

    let result = json!({"file": path, "bytes": bytes, "notCovered": gaps});
    connection.show(&result, |_| {
        let size = output::grid::size(bytes);
        let summary = format!("wrote the backup to {} ({size})", path.display());
        roadstead_base::backup_file::with_gaps(summary, gaps.as_ref())
    })
}

/// Writes a backup, and returns its size and the data that it does not cover.
async fn write(
    connection: &Connection,
    path: &Path,
    key: &Key,
    request: CreateBackupRequest,
) -> Result<(u64, Option<BackupGaps>), Error> {
    let cannot = || format!("cannot write {}", path.display());
    if path.metadata().is_ok_and(|found| !found.is_file()) {
        return Err(Error::InvalidInput(format!(
            "{}: it exists and is not a regular file",
            cannot()
        )));
    }
    let folder = path
        .parent()
        .filter(|folder| !folder.as_os_str().is_empty());
    let draft = NamedTempFile::new_in(folder.unwrap_or(Path::new("."))).with_context(cannot)?;
    let mut writer = Writer::new(draft, key).with_context(cannot)?;
    let mut parts = connection
        .with_channel(async |to| {
            BackupFilesClient::new(to)
                .create_backup(with_request_id(request))
                .await
        })
        .await?;
    let progress = byte_counter("written");
    let mut warnings = Vec::new();
    let mut gaps: Option<BackupGaps> = None;
    while let Some(part) = parts.message().await.map_err(Error::from_stream)? {
        writer.add(part.name(), part.data()).with_context(cannot)?;
        progress.inc(part.data().len() as u64);
        warnings.extend(part.warnings);
        if let Some(page) = part.not_covered {
            let all = gaps.get_or_insert_default();
            all.volumes.extend(page.volumes);
            all.host_paths.extend(page.host_paths);
            all.images.extend(page.images);
        }
    }
    drop(progress);
    crate::stream::archive::print_warnings(&warnings);
    let draft = writer.finish().with_context(cannot)?;
    let bytes = draft
        .as_file()
        .sync_all()
        .and_then(|()| draft.persist(path)?.metadata())
        .with_context(cannot)?
        .len();
    Ok((bytes, gaps))
}
