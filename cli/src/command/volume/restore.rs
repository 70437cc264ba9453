//! `ctl volume restore`

use std::fs::File;
use std::io::{self, BufRead, BufReader, Read, Write as _};
use std::path::Path;

use flate2::bufread::MultiGzDecoder;
use roadstead_client::proto::stream::WriteVolume;
use roadstead_client::proto::stream::purpose::Purpose;
use serde::Serialize;

use super::free;
use crate::command::short_id;
use crate::connection::Connection;
use crate::error::Error;
use crate::output::{progress::Progress, terminal};
use crate::stream::{self, CHUNK, archive};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
No task may use the volume during a restore. The existing files are replaced only after the whole
archive has arrived, so the host needs space for both. Paths in the archive must be relative to the
volume's root, as `tar -C DIRECTORY -c .` writes them.

Examples:
  ctl service update shop-db --desired-count 0
  ctl volume restore shop-data shop-data.tar.gz
  ctl service update shop-db --desired-count 1")]
pub(crate) struct Restore {
    /// Name of the volume; created if it does not exist.
    #[arg(value_name = "VOLUME")]
    name: String,
    /// Tar archive to read, optionally gzip-compressed (`-` for standard input).
    file: String,
    /// Container instance to store the volume on (ID, ID prefix or ARN).
    ///
    /// Use this flag to move a volume to another host. It is required for a new volume if the cluster has several
    /// instances.
    #[arg(long)]
    instance: Option<String>,
}

/// What was read.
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
    } = restore;
    send(
        connection,
        name,
        instance,
        open(&file)?,
        terminal::plain(&file),
    )
    .await
}

/// Gives a volume the files of an archive, which people know as `shown`.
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
        move |error: io::Error| Error::Unfit(format!("cannot read {file}: {error}"))
    };
    let given = archive::give(opened, move |mut archive| {
        let mut progress = Progress::new("sent");
        let mut counted = progress.count(source);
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

/// Opens an archive, and looks at its beginning.
fn open(file: &str) -> Result<Box<dyn Read + Send>, Error> {
    let unfit = |text: String| Error::Unfit(format!("{}: {text}", terminal::plain(file)));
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
    if let Some(other) = compression(beginning) {
        return Err(unfit(format!(
            "it is compressed with {other}, and only gzip is supported; decompress it first: {other} -dc FILE | ctl volume restore VOLUME -"
        )));
    }
    if beginning.starts_with(&[0x1f, 0x8b]) {
        return Ok(Box::new(MultiGzDecoder::new(reader)));
    }
    Ok(Box::new(reader))
}

fn compression(beginning: &[u8]) -> Option<&'static str> {
    let known: [(&[u8], _); 3] = [
        (&[0x28, 0xb5, 0x2f, 0xfd], "zstd"),
        (&[0xfd, b'7', b'z', b'X', b'Z'], "xz"),
        (b"BZh", "bzip2"),
    ];
    let found = known.iter().find(|(magic, _)| beginning.starts_with(magic));
    found.map(|(_, name)| *name)
}
