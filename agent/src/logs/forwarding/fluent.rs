//! The Fluent forward protocol, with the tag and the fields that FireLens uses.

use std::io;
use std::os::fd::AsRawFd as _;
use std::path::Path;

use rmp::encode;
use rustix::fs::{FileType, Mode, OFlags};
use tokio::net::UnixStream;

use super::{Source, stream};
use crate::logs::Line;

pub(super) async fn send(socket: &Path, source: &Source, lines: &[Line]) -> io::Result<()> {
    let connection = connect(socket).await.map_err(|error| {
        io::Error::other(format!(
            "it does not listen on /var/run/fluent.sock: {error}"
        ))
    })?;
    stream::send(connection, &encode(source, lines)?).await
}

/// The router can write to the directory, so a link to one of the host's sockets must not be followed.
async fn connect(path: &Path) -> io::Result<UnixStream> {
    let socket = rustix::fs::open(
        path,
        OFlags::PATH | OFlags::NOFOLLOW | OFlags::CLOEXEC,
        Mode::empty(),
    )?;
    if FileType::from_raw_mode(rustix::fs::fstat(&socket)?.st_mode) != FileType::Socket {
        return Err(io::Error::other("the file is not a socket"));
    }
    UnixStream::connect(format!("/proc/self/fd/{}", socket.as_raw_fd())).await
}

fn encode(source: &Source, lines: &[Line]) -> io::Result<Vec<u8>> {
    const EVENT_TIME: i8 = 0;
    let mut bytes = Vec::new();
    encode::write_array_len(&mut bytes, 2)?;
    encode::write_str(
        &mut bytes,
        &format!("{}-firelens-{}", source.container, source.task),
    )?;
    encode::write_array_len(
        &mut bytes,
        lines.len().try_into().map_err(io::Error::other)?,
    )?;
    for line in lines {
        encode::write_array_len(&mut bytes, 2)?;
        encode::write_ext_meta(&mut bytes, 8, EVENT_TIME)?;
        let (seconds, nanoseconds) = (line.timestamp / 1000, line.timestamp % 1000 * 1_000_000);
        bytes.extend((seconds << 32 | nanoseconds).to_be_bytes());
        encode::write_map_len(&mut bytes, 4)?;
        for text in [
            "container_id",
            &source.container_id,
            "container_name",
            &source.container,
            "source",
            line.stream.name(),
            "log",
            &line.text,
        ] {
            encode::write_str(&mut bytes, text)?;
        }
    }
    Ok(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_link_to_another_socket_is_not_followed() {
        let folder = tempfile::tempdir().unwrap();
        let (socket, link) = (folder.path().join("socket"), folder.path().join("link"));
        let _listener = tokio::net::UnixListener::bind(&socket).unwrap();
        std::os::unix::fs::symlink(&socket, &link).unwrap();
        assert!(connect(&socket).await.is_ok() && connect(&link).await.is_err());
    }
}
