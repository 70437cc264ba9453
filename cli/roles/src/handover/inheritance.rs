//! Passes open file descriptors to a successor, with an environment variable that identifies them.

use std::fs::File;
use std::net::TcpListener;
use std::os::fd::{AsFd, AsRawFd as _, OwnedFd, RawFd};
use std::os::unix::net::UnixStream;
use std::os::unix::process::parent_id;
use std::sync::Arc;
use std::{env, io};

use nix::unistd::dup;
use serde::{Deserialize, Serialize};

use crate::descriptor::inherited;

/// Later versions read this variable, so new fields need a default and unknown fields are ignored.
pub(super) const VARIABLE: &str = "ROADSTEAD_SUCCESSION";

/// The resources inherited from a predecessor.
#[derive(Debug)]
pub(crate) struct Inheritance {
    pub(crate) predecessor: Predecessor,
    /// The lock of the data directory, where the predecessor had one.
    pub(crate) lock: Option<File>,
}

/// The process that has started this one, and serves until this one can.
#[derive(Debug)]
pub(crate) struct Predecessor {
    pub(super) link: UnixStream,
    pub(super) sockets: Vec<TcpListener>,
}

/// The variable was not set by a predecessor of this process.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InheritanceError {
    #[error("{VARIABLE} is not in the format that a predecessor sets")]
    Malformed(#[source] serde_json::Error),
    #[error("the environment names a descriptor that is not open")]
    Closed(#[source] io::Error),
}

/// The variable's value.
#[derive(Debug, Serialize, Deserialize)]
struct DescriptorManifest {
    /// The predecessor's PID. The variable is ignored unless this is the parent process.
    predecessor: u32,
    link: RawFd,
    #[serde(default)]
    lock: Option<RawFd>,
    #[serde(default)]
    listeners: Vec<RawFd>,
}

impl Inheritance {
    /// Takes ownership of the inherited resources, if any. Call this once, at startup.
    ///
    /// # Errors
    /// Fails if the variable is malformed or names a closed descriptor.
    pub(crate) fn take() -> Result<Option<Self>, InheritanceError> {
        let Some(text) = env::var_os(VARIABLE) else {
            return Ok(None);
        };
        let will: DescriptorManifest =
            serde_json::from_slice(text.as_encoded_bytes()).map_err(InheritanceError::Malformed)?;
        if will.predecessor != parent_id() {
            return Ok(None);
        }
        let inherited = |number| inherited(number).map_err(InheritanceError::Closed);
        let link = inherited(will.link)?;
        let lock = will.lock.map(inherited).transpose()?;
        let listeners = will.listeners.into_iter().map(inherited);
        let listeners = listeners.collect::<Result<Vec<_>, _>>()?;
        Ok(Some(Self {
            predecessor: Predecessor {
                link: link.into(),
                sockets: listeners.into_iter().map(TcpListener::from).collect(),
            },
            lock: lock.map(File::from),
        }))
    }
}

/// The descriptors that the next spawned process inherits, and the variable that describes them.
#[derive(Debug)]
pub(super) struct InheritableFds {
    pub(super) variable: String,
    _open: Vec<OwnedFd>,
}

impl InheritableFds {
    pub(super) fn new(
        link: &UnixStream,
        lock: Option<&File>,
        sockets: &[Arc<TcpListener>],
    ) -> io::Result<Self> {
        let mut open = Vec::new();
        // A duplicate stays open over exec, unlike its original.
        let mut leave = |descriptor: &dyn AsFd| -> io::Result<RawFd> {
            let duplicate = dup(descriptor.as_fd())?;
            let number = duplicate.as_raw_fd();
            open.push(duplicate);
            Ok(number)
        };
        let will = DescriptorManifest {
            predecessor: std::process::id(),
            link: leave(link)?,
            lock: lock.map(|lock| leave(lock)).transpose()?,
            listeners: sockets
                .iter()
                .map(|socket| leave(socket.as_ref()))
                .collect::<io::Result<_>>()?,
        };
        Ok(Self {
            variable: serde_json::to_string(&will).map_err(io::Error::other)?,
            _open: open,
        })
    }
}

#[cfg(test)]
mod tests {
    use nix::fcntl::FcntlArg;
    use nix::fcntl::FdFlag;
    use nix::fcntl::fcntl;

    use super::*;

    #[test]
    fn a_will_that_knows_more_or_less_than_this_version_is_read() {
        let will: DescriptorManifest =
            serde_json::from_str(r#"{"predecessor": 7, "link": 3, "weather": "fine"}"#).unwrap();
        assert_eq!((will.predecessor, will.link), (7, 3));
        assert_eq!((will.lock, will.listeners.len()), (None, 0));
    }

    #[test]
    fn inherited_descriptors_are_listed_and_stay_open_across_exec() {
        let (link, _other) = UnixStream::pair().unwrap();
        let socket = Arc::new(TcpListener::bind("127.0.0.1:0").unwrap());
        let legacy = InheritableFds::new(&link, None, &[Arc::clone(&socket)]).unwrap();
        let will: DescriptorManifest = serde_json::from_str(&legacy.variable).unwrap();
        assert_eq!(will.predecessor, std::process::id());
        assert_eq!(will.listeners.len(), 1);
        for descriptor in &legacy._open {
            let flags = fcntl(descriptor, FcntlArg::F_GETFD).unwrap();
            assert!(!FdFlag::from_bits_retain(flags).contains(FdFlag::FD_CLOEXEC));
        }
    }
}
