//! `ctl volume restore`

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write as _};
use std::path::Path;

use flate2::bufread::MultiGzDecoder;
use roadstead_archive::Compression;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::progress::byte_counter;
use roadstead_client::proto::console::StartVolumeJobRequest;
use roadstead_client::proto::stream::WriteVolume;
use roadstead_client::proto::stream::purpose::Purpose;
use serde::Serialize;

use super::{free, job};
use crate::command::lookup::short_id;
use crate::stream::{self, CHUNK, archive};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
A snapshot is restored while the tasks run. They then restart with its files, and the replaced files are kept: see
`ctl volume copies`.

To restore an archive, first stop all tasks that use the volume. The existing files are replaced only after the whole
archive has arrived. Paths must be relative to the volume's root, as `tar -C DIRECTORY -c .` writes them.

In both cases, the host needs space for the old and the new files.

Examples:
  ctl volume restore shop-data --snapshot 3f9a1c2e
  ctl volume restore shop-data --snapshot latest --as shop-data-test
  ctl service update shop-db --desired-count 0
  ctl volume restore shop-data shop-data.tar.gz
  ctl service update shop-db --desired-count 1")]
pub(crate) struct Restore {
    /// Name of the volume; created if it does not exist.
    #[arg(value_name = "VOLUME")]
    name: String,
    /// Tar archive to read, optionally gzip-compressed (`-` for standard input).
    #[arg(required_unless_present = "snapshot", conflicts_with_all = ["snapshot", "new_name", "yes"])]
    file: Option<String>,
    /// Snapshot to restore: an ID from `ctl volume snapshots`, or `latest`.
    #[arg(long, value_name = "ID")]
    snapshot: Option<String>,
    /// Restore the snapshot as a new volume with this name.
    #[arg(long = "as", value_name = "NAME")]
    new_name: Option<String>,
    /// Do not ask for confirmation before restoring a snapshot in place.
    #[arg(long)]
    yes: bool,
    /// Container instance to store the volume on (ID, ID prefix or ARN).
    ///
    /// It is required to create a volume from an archive if the cluster has several instances.
    #[arg(long)]
    instance: Option<String>,
}

/// The result of a restore.
#[derive(Debug, Serialize)]
struct Restored {
    volume: String,
    file: String,
    bytes: u64,
}

pub(super) async fn run(connection: &Connection, restore: Restore) -> Result<(), Error> {
    let Restore {
        name,
        file,
        instance,
        snapshot,
        new_name,
        yes,
    } = restore;
    let Some(file) = file else {
        let request = StartVolumeJobRequest {
            snapshot,
            new_name,
            host: instance,
            ..job::request(connection, &name, "restore")
        };
        return super::snapshot::restore(connection, request, yes).await;
    };
    let is_snapshot = file == "latest" || file.bytes().all(|byte| byte.is_ascii_hexdigit());
    if is_snapshot && !Path::new(&file).exists() {
        return Err(Error::InvalidInput(format!(
            "there is no file {file}; to restore a snapshot, use `--snapshot {file}`"
        )));
    }
    send(connection, name, instance, open(&file)?, file).await
}

/// Uploads an archive into a volume. `shown` is the archive's display name.
pub(in crate::command) async fn send(
    connection: &Connection,
    name: String,
    instance: Option<String>,
    source: Box<dyn Read + Send>,
    shown: String,
) -> Result<(), Error> {
    free::wait(connection, &name).await?;
    let instance = short_id::instances(connection, instance.into_iter().collect()).await?;
    let purpose = Purpose::WriteVolume(WriteVolume {
        name: name.clone(),
        container_instance: instance.concat(),
        generation: 0,
    });
    let opened = stream::open_without_task(connection, purpose).await?;
    let about = {
        let file = shown.clone();
        move |error: io::Error| Error::InvalidInput(format!("cannot read {file}: {error}"))
    };
    let given = archive::give(opened, move |mut archive| {
        let mut counted = byte_counter("sent").wrap_read(source);
        let mut chunk = vec![0; CHUNK];
        let mut bytes = 0;
        loop {
            let read = counted.read(&mut chunk).map_err(&about)?;
            if read == 0 {
                return Ok(bytes);
            }
            archive.write_all(&chunk[..read])?;
            bytes += read as u64;
        }
    });
    let restored = Restored {
        volume: name,
        file: shown,
        bytes: given.await?,
    };
    connection.show(&restored, |restored| {
        format!("restored volume {} from {}", restored.volume, restored.file)
    })
}

/// Opens an archive and checks its format from the first bytes.
fn open(file: &str) -> Result<Box<dyn Read + Send>, Error> {
    let unfit = |text: String| Error::InvalidInput(format!("{file}: {text}"));
    let reader: Box<dyn Read + Send> = if file == "-" {
        Box::new(io::stdin())
    } else {
        let opened = File::open(Path::new(file));
        Box::new(opened.map_err(|error| unfit(error.to_string()))?)
    };
    let mut reader = BufReader::with_capacity(CHUNK, reader);
    let beginning = reader
        .fill_buf()
        .map_err(|error| unfit(error.to_string()))?;
    match Compression::detect(beginning) {
        None => Ok(Box::new(reader)),
        Some(Compression::Gzip) => Ok(Box::new(MultiGzDecoder::new(reader))),
        Some(other) => {
            let other = other.name();
            Err(unfit(format!(
                "it is compressed with {other}, and only gzip is supported; decompress it first: {other} -dc FILE | ctl volume restore VOLUME -"
            )))
        }
    }
}
