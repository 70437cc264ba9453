//! File descriptors that this process has inherited.

use std::io;
use std::os::fd::{FromRawFd as _, OwnedFd, RawFd};

use nix::fcntl::{FcntlArg, FdFlag, fcntl};

/// Takes ownership of an inherited descriptor and marks it close-on-exec.
///
/// # Errors
/// Fails if the descriptor is not open.
pub(crate) fn inherited(number: RawFd) -> io::Result<OwnedFd> {
    #[expect(
        unsafe_code,
        reason = "a descriptor that was inherited has no owner yet"
    )]
    // SAFETY: the parent opened the descriptor for this process, and it is taken only once, at startup.
    let descriptor = unsafe { OwnedFd::from_raw_fd(number) };
    match fcntl(&descriptor, FcntlArg::F_SETFD(FdFlag::FD_CLOEXEC)) {
        Ok(_) => Ok(descriptor),
        Err(errno) => {
            // It is not open: there is nothing to close.
            std::mem::forget(descriptor);
            Err(errno.into())
        }
    }
}
