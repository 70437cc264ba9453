//! Extended attributes as pax records.

use std::io::{self, Read};
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use rustix::fs::{XattrFlags, getxattr, listxattr, listxattr_query, lsetxattr};
use rustix::io::Errno;
use tar::Entry;

/// GNU tar's prefix, for a raw value.
const RAW: &str = "SCHILY.xattr.";
/// bsdtar's prefix, for a value in base64. The `tar` crate cannot read a raw value that contains a newline.
const BASE64: &str = "LIBARCHIVE.xattr.";
/// Linux's limit for a value, and for the list of names.
const MAX_SIZE: usize = 64 << 10;
/// Each host assigns its own labels, so a copy neither carries them nor warns about them.
const HOST_LABEL: &[u8] = b"security.selinux";

/// Lists the attributes of a file.
pub(super) fn names(path: &Path) -> io::Result<Vec<Vec<u8>>> {
    match listxattr_query(path) {
        Ok(0) | Err(Errno::NOTSUP) => return Ok(Vec::new()),
        Ok(_) => {}
        Err(errno) => return Err(errno.into()),
    }
    let mut list = vec![0_u8; MAX_SIZE];
    let length: usize = listxattr(path, list.as_mut_slice())?;
    let names = list[..length].split(|byte| *byte == 0);
    let names = names.filter(|name| !name.is_empty() && *name != HOST_LABEL);
    Ok(names.map(<[u8]>::to_vec).collect())
}

/// Returns the name if a backup carries this attribute. Others, such as `trusted.*`, need privileges on the host.
pub(super) fn portable(name: &[u8]) -> Option<&str> {
    let name = std::str::from_utf8(name).ok()?;
    let allowed = name.starts_with("user.")
        || name.starts_with("system.posix_acl_")
        || name == "security.capability";
    // Other implementations of tar escape these characters in different ways.
    (allowed && !name.contains(['=', '%', '\n'])).then_some(name)
}

/// Returns an attribute's pax record, or `None` if the attribute has just been removed.
pub(super) fn record(path: &Path, name: &str) -> io::Result<Option<(String, Vec<u8>)>> {
    let mut buffer = vec![0_u8; MAX_SIZE];
    let length: usize = match getxattr(path, name, buffer.as_mut_slice()) {
        Ok(length) => length,
        Err(Errno::NODATA) => return Ok(None),
        Err(errno) => return Err(errno.into()),
    };
    let value = &buffer[..length];
    Ok(Some(if value.contains(&b'\n') {
        let encoded = STANDARD_NO_PAD.encode(value);
        (format!("{BASE64}{name}"), encoded.into_bytes())
    } else {
        (format!("{RAW}{name}"), value.to_vec())
    }))
}

/// The attributes of one archive entry.
#[derive(Debug, Default)]
pub struct Xattrs {
    values: Vec<(String, Vec<u8>)>,
    /// The entry has more, which are unreadable or not portable.
    incomplete: bool,
}

impl Xattrs {
    pub fn from_entry(entry: &mut Entry<'_, impl Read>) -> io::Result<Self> {
        let mut xattrs = Self::default();
        for record in entry.pax_extensions()?.into_iter().flatten() {
            let Ok(record) = record else {
                xattrs.incomplete = true;
                continue;
            };
            let (key, value) = (record.key_bytes(), record.value_bytes());
            let (name, value) = if let Some(name) = key.strip_prefix(RAW.as_bytes()) {
                (name, Some(value.to_vec()))
            } else if let Some(name) = key.strip_prefix(BASE64.as_bytes()) {
                (name, STANDARD_NO_PAD.decode(value).ok())
            } else {
                // `tar --acls` stores ACLs as text.
                xattrs.incomplete |= key.starts_with(b"SCHILY.acl.");
                continue;
            };
            match portable(name).zip(value) {
                Some((name, value)) => xattrs.values.push((name.to_owned(), value)),
                None => xattrs.incomplete |= name != HOST_LABEL,
            }
        }
        Ok(xattrs)
    }

    /// Sets the attributes without following a symbolic link. Returns whether the file now has all of them.
    pub fn apply(&self, path: &Path) -> io::Result<bool> {
        let mut complete = !self.incomplete;
        for (name, value) in &self.values {
            match lsetxattr(path, name.as_str(), value, XattrFlags::empty()) {
                Ok(()) => {}
                Err(Errno::NOTSUP | Errno::PERM) => complete = false,
                Err(errno) => return Err(errno.into()),
            }
        }
        Ok(complete)
    }
}
