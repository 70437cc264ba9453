//! The system calls that the standard library lacks, for 64-bit Linux.

#![expect(unsafe_code, reason = "this crate cannot depend on nix")]

use std::ffi::{c_int, c_short, c_ulong};
use std::fs::File;
use std::io;
use std::os::fd::{AsRawFd as _, FromRawFd as _};
use std::os::unix::process::ExitStatusExt as _;
use std::path::Path;
use std::process::ExitStatus;

const _: () = assert!(cfg!(all(target_os = "linux", target_pointer_width = "64")));
const SIGTERM: c_int = 15;
const SIG_IGN: usize = 1;
const POLLIN: c_short = 1;

#[repr(C)]
struct PollFd {
    descriptor: c_int,
    events: c_short,
    ready: c_short,
}

unsafe extern "C" {
    fn fork() -> c_int;
    fn fstatvfs(descriptor: c_int, fields: &mut [u64; 14]) -> c_int;
    fn poll(files: *mut PollFd, count: c_ulong, timeout: c_int) -> c_int;
    fn signal(number: c_int, handler: usize) -> usize;
    safe fn waitpid(process: c_int, status: &mut c_int, options: c_int) -> c_int;
}

fn check(result: c_int) -> io::Result<c_int> {
    if result < 0 {
        return Err(io::Error::last_os_error());
    }
    Ok(result)
}

/// Returns the container's standard output and error, and the pipe that tells the shim that the logger is ready.
pub(crate) fn inherited_pipes() -> [File; 3] {
    // SAFETY: the shim opened them for this process, which takes them once, at its start.
    [3, 4, 5].map(|number| unsafe { File::from_raw_fd(number) })
}

pub(crate) fn ignore_sigterm() {
    // SAFETY: this installs no handler.
    unsafe { signal(SIGTERM, SIG_IGN) };
}

/// Returns the child's ID in the parent, and `None` in the child.
pub(crate) fn fork_process() -> io::Result<Option<c_int>> {
    // SAFETY: the logger is single-threaded, so the child cannot inherit a lock that another thread holds.
    let child = check(unsafe { fork() })?;
    Ok((child != 0).then_some(child))
}

pub(crate) fn wait_for_exit(child: c_int) -> io::Result<ExitStatus> {
    let mut status = 0;
    check(waitpid(child, &mut status, 0))?;
    Ok(ExitStatus::from_raw(status))
}

/// Waits until a pipe is readable or closed, and returns which ones are.
pub(crate) fn wait_for_input(pipes: [Option<&File>; 2]) -> io::Result<[bool; 2]> {
    let mut files = pipes.map(|pipe| PollFd {
        descriptor: pipe.map_or(-1, File::as_raw_fd),
        events: POLLIN,
        ready: 0,
    });
    // SAFETY: the pointer and the count describe one array.
    match check(unsafe { poll(files.as_mut_ptr(), 2, -1) }) {
        Err(error) if error.kind() != io::ErrorKind::Interrupted => Err(error),
        _ => Ok(files.map(|file| file.ready != 0)),
    }
}

pub(crate) fn available_bytes(directory: &Path) -> io::Result<u64> {
    let (directory, mut fields) = (File::open(directory)?, [0; 14]);
    // SAFETY: the array has the size and alignment of `struct statvfs`.
    check(unsafe { fstatvfs(directory.as_raw_fd(), &mut fields) })?;
    let [_, fragment_size, _, _, available, ..] = fields;
    Ok(fragment_size * available)
}

#[cfg(test)]
mod tests {
    use std::mem::offset_of;

    use nix::libc;

    use super::*;

    #[test]
    fn the_declarations_match_the_c_library() {
        assert_eq!(
            (SIGTERM, SIG_IGN, POLLIN),
            (libc::SIGTERM, libc::SIG_IGN, libc::POLLIN)
        );
        assert_eq!(size_of::<PollFd>(), size_of::<libc::pollfd>());
        assert_eq!(size_of::<libc::statvfs>(), size_of::<[u64; 14]>());
        assert_eq!(offset_of!(libc::statvfs, f_frsize), 8);
        assert_eq!(offset_of!(libc::statvfs, f_bavail), 32);
        assert!(available_bytes(&std::env::temp_dir()).unwrap() > 0);
    }
}
