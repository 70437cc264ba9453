//! Network namespaces that outlive the agent. Each is pinned by a bind mount, as with `ip netns`.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};

use nix::errno::Errno;
use nix::mount::{MntFlags, MsFlags, mount, umount2};
use nix::sched::{CloneFlags, setns, unshare};
use rtnetlink::Handle;
use tokio::task::AbortHandle;

use super::NetworkError;
use crate::file::{failed, if_exists};
use crate::thread;

/// Handles for configuring a new namespace.
#[derive(Debug)]
pub(super) struct Namespace {
    /// The namespace's file descriptor.
    pub(super) file: File,
    /// A netlink connection inside the namespace. A socket stays in the namespace in which it was opened.
    pub(super) inside: Handle,
    connection: AbortHandle,
}

impl Drop for Namespace {
    fn drop(&mut self) {
        // An open socket would keep the namespace alive after its removal.
        self.connection.abort();
    }
}

/// Creates a namespace, held by a mount at `path`.
pub(super) async fn create(path: &Path) -> Result<Namespace, NetworkError> {
    let runtime = tokio::runtime::Handle::current();
    let target = path.to_owned();
    // Use a dedicated thread, because it never returns to its original namespace.
    let created = thread::dedicated("netns", move || create_here(&target, &runtime));
    created.await.map_err(NetworkError::Socket)?
}

fn create_here(path: &Path, runtime: &tokio::runtime::Handle) -> Result<Namespace, NetworkError> {
    let error = |operation| failed(operation, path);
    if let Some(directory) = path.parent() {
        fs::create_dir_all(directory).map_err(error("create a directory for"))?;
    }
    File::create(path).map_err(error("create"))?;
    unshare(CloneFlags::CLONE_NEWNET)
        .map_err(|errno| error("unshare the network for")(errno.into()))?;
    let this: Option<&Path> = Some(Path::new("/proc/thread-self/ns/net"));
    let none: Option<&str> = None;
    mount(this, path, none, MsFlags::MS_BIND, none)
        .map_err(|errno| error("mount")(errno.into()))?;
    let file = File::open(path).map_err(error("open"))?;
    // Applies to the veth interface that is added later.
    ignore_router_advertisements("default")?;
    let _context = runtime.enter();
    let (connection, inside, _) = rtnetlink::new_connection().map_err(NetworkError::Socket)?;
    let connection = runtime.spawn(connection).abort_handle();
    Ok(Namespace {
        file,
        inside,
        connection,
    })
}

/// Opens sockets in the namespace at `path`; they stay in it.
pub(crate) fn open_in<T: Send>(
    path: &Path,
    open: impl FnOnce() -> io::Result<T> + Send,
) -> io::Result<T> {
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().spawn_scoped(scope, || {
            setns(File::open(path)?, CloneFlags::CLONE_NEWNET)?;
            open()
        })?;
        thread
            .join()
            .unwrap_or_else(|panic| std::panic::resume_unwind(panic))
    })
}

/// Ignores IPv6 router advertisements on an interface in the current thread's namespace. `default` applies to future
/// interfaces.
pub(super) fn ignore_router_advertisements(interface: &str) -> Result<(), NetworkError> {
    set_ipv6(interface, "accept_ra", "0")
}

/// Security groups only cover IPv4, so an IPv6 link-local address could bypass them.
pub(super) fn disable_ipv6(interface: &str) -> Result<(), NetworkError> {
    set_ipv6(interface, "disable_ipv6", "1")
}

fn set_ipv6(interface: &str, setting: &str, value: &str) -> Result<(), NetworkError> {
    let path = PathBuf::from(format!("/proc/sys/net/ipv6/conf/{interface}/{setting}"));
    // The file is missing if the kernel has no IPv6.
    if_exists(fs::write(&path, value)).map_err(failed("write", &path))?;
    Ok(())
}

/// Removes a namespace if it exists.
pub(super) fn remove(path: &Path) -> Result<(), NetworkError> {
    match umount2(path, MntFlags::MNT_DETACH) {
        // Not a mount point if the launch was interrupted before the mount.
        Ok(()) | Err(Errno::ENOENT | Errno::EINVAL) => {}
        Err(errno) => return Err(failed("unmount", path)(errno.into()).into()),
    }
    if_exists(fs::remove_file(path)).map_err(failed("remove", path))?;
    Ok(())
}
