//! Trees: one JSON blob for each directory. The field names, mode bits and escapes are those of restic, which is written in Go.

use std::fmt::Write as _;
use std::io;
use std::os::unix::ffi::OsStrExt as _;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rustix::fs::FileType;
use serde::{Deserialize, Serialize};

use super::{BlobKind, Id, Reader, Repository};
use crate::source::{Entry, FileId, NANOS, Stamp};
use crate::work::damage;

/// The name of the volume's directory in a snapshot.
pub(super) const ROOT: &str = "data";
const TYPES: [(FileType, &str, u32); 6] = [
    (FileType::RegularFile, "file", 0),
    (FileType::Directory, "dir", 1 << 31),
    (FileType::Symlink, "symlink", 1 << 27),
    (FileType::Fifo, "fifo", 1 << 25),
    (FileType::BlockDevice, "dev", 1 << 26),
    (FileType::CharacterDevice, "chardev", 1 << 26 | 1 << 21),
];
/// Setuid, setgid and sticky, in Unix and in Go.
const SPECIAL_BITS: [(u32, u32); 3] = [(0o4000, 1 << 23), (0o2000, 1 << 22), (0o1000, 1 << 20)];

#[derive(Deserialize)]
struct Tree {
    nodes: Vec<Node>,
}

#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
pub(super) struct Node {
    name: String,
    r#type: String,
    mode: u32,
    mtime: String,
    atime: String,
    /// Absent if the next snapshot must read the file again.
    #[serde(skip_serializing_if = "Option::is_none")]
    ctime: Option<String>,
    uid: u32,
    gid: u32,
    inode: u64,
    device_id: u64,
    size: u64,
    links: u64,
    device: u64,
    #[serde(skip_serializing_if = "String::is_empty")]
    linktarget: String,
    #[serde(skip_serializing_if = "Option::is_none")]
    linktarget_raw: Option<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    extended_attributes: Vec<Xattr>,
    pub content: Option<Vec<Id>>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub subtree: Option<Id>,
}

#[derive(Serialize, Deserialize)]
struct Xattr {
    name: String,
    value: String,
}

/// Stores a listing, and returns its root tree.
pub(crate) fn save(
    repository: &Repository,
    mut listing: &[Entry],
    chunks: &dyn Fn(FileId) -> Vec<Id>,
) -> io::Result<Id> {
    save_children(repository, None, &mut listing, chunks)
}

fn save_children(
    repository: &Repository,
    parent: Option<&std::path::Path>,
    rest: &mut &[Entry],
    chunks: &dyn Fn(FileId) -> Vec<Id>,
) -> io::Result<Id> {
    let mut json = br#"{"nodes":["#.to_vec();
    while let Some((entry, following)) = rest
        .split_first()
        .filter(|(entry, _)| entry.path().parent() == parent)
    {
        *rest = following;
        let mut node = Node::from_entry(entry)?;
        match entry.file_type() {
            FileType::Directory => {
                node.subtree = Some(save_children(repository, Some(entry.path()), rest, chunks)?);
            }
            FileType::RegularFile => node.content = Some(chunks(entry.id)),
            _ => {}
        }
        serde_json::to_writer(&mut json, &node)?;
        json.push(b',');
    }
    json.pop_if(|last| *last == b',');
    json.extend(b"]}\n");
    repository.add_blob(BlobKind::Tree, &json)
}

pub(super) fn read(reader: &mut Reader<'_>, tree: Id) -> io::Result<Vec<Node>> {
    Ok(
        serde_json::from_slice::<Tree>(&reader.read(BlobKind::Tree, tree)?)
            .map_err(io::Error::other)?
            .nodes,
    )
}

/// Visits each entry of a snapshot with its chunks, after its parent.
pub(crate) fn walk(
    repository: &Repository,
    snapshot: Id,
    visit: &mut dyn FnMut(Entry, Vec<Id>),
) -> io::Result<()> {
    let mut reader = Reader::new(repository);
    let mut pending: Vec<(Option<Vec<u8>>, Id)> = vec![(None, repository.root_tree(snapshot)?)];
    while let Some((parent, tree)) = pending.pop() {
        for node in read(&mut reader, tree)? {
            let entry = node.to_entry(parent.as_deref()).ok_or_else(|| {
                damage(format!(
                    "the snapshot's entry {:?} was not written by Roadstead",
                    node.name
                ))
            })?;
            pending.extend(
                node.subtree
                    .map(|subtree| (Some(entry.path.clone()), subtree)),
            );
            visit(entry, node.content.unwrap_or_default());
        }
    }
    Ok(())
}

impl Node {
    fn from_entry(entry: &Entry) -> io::Result<Self> {
        let found = TYPES
            .iter()
            .find(|(file_type, ..)| *file_type == entry.file_type());
        let (_, name, type_bits) = found.ok_or_else(|| {
            io::Error::other(format!("{:?} has an unknown file type", entry.path()))
        })?;
        let special: u32 = SPECIAL_BITS
            .iter()
            .filter(|(unix, _)| entry.mode & unix != 0)
            .map(|(_, go)| go)
            .sum();
        Ok(Self {
            name: entry
                .path()
                .file_name()
                .map_or(ROOT.to_owned(), |name| escape(name.as_bytes())),
            r#type: (*name).to_owned(),
            mode: entry.mode & 0o777 | special | type_bits,
            mtime: format_time(entry.stamp.mtime),
            atime: format_time(entry.stamp.mtime),
            ctime: entry.is_settled.then(|| format_time(entry.stamp.ctime)),
            uid: entry.uid,
            gid: entry.gid,
            inode: entry.id.inode,
            device_id: entry.id.device,
            size: entry.stamp.size,
            links: entry.links,
            device: entry.rdev,
            linktarget: String::from_utf8_lossy(&entry.link_target).into_owned(),
            linktarget_raw: str::from_utf8(&entry.link_target)
                .is_err()
                .then(|| STANDARD.encode(&entry.link_target)),
            extended_attributes: entry
                .xattrs
                .iter()
                .map(|(name, value)| Xattr {
                    name: name.clone(),
                    value: STANDARD.encode(value),
                })
                .collect(),
            content: None,
            subtree: None,
        })
    }

    fn to_entry(&self, parent: Option<&[u8]>) -> Option<Entry> {
        let (file_type, ..) = TYPES.iter().find(|(_, name, _)| *name == self.r#type)?;
        let special: u32 = SPECIAL_BITS
            .iter()
            .filter(|(_, go)| self.mode & go != 0)
            .map(|(unix, _)| unix)
            .sum();
        let parse_time = |text: &str| Some(text.parse::<jiff::Timestamp>().ok()?.as_nanosecond());
        Some(Entry {
            path: match parent {
                None => (self.name == ROOT).then(Vec::new)?,
                Some([]) => unescape(&self.name)?,
                Some(parent) => [parent, b"/", &unescape(&self.name)?].concat(),
            },
            id: FileId {
                device: self.device_id,
                inode: self.inode,
            },
            stamp: Stamp {
                size: self.size,
                mtime: parse_time(&self.mtime)?,
                ctime: self.ctime.as_deref().map_or(Some(0), parse_time)?,
            },
            is_settled: self.ctime.is_some(),
            mode: file_type.as_raw_mode() | special | self.mode & 0o777,
            uid: self.uid,
            gid: self.gid,
            links: self.links,
            rdev: self.device,
            link_target: self
                .linktarget_raw
                .as_ref()
                .map_or(Some(self.linktarget.clone().into_bytes()), |raw| {
                    STANDARD.decode(raw).ok()
                })?,
            xattrs: self
                .extended_attributes
                .iter()
                .map(|xattr| Some((xattr.name.clone(), STANDARD.decode(&xattr.value).ok()?)))
                .collect::<Option<_>>()?,
        })
    }
}

/// Go reads only years of four digits.
fn format_time(nanos: i128) -> String {
    jiff::Timestamp::from_nanosecond(nanos.clamp(-62_000_000_000 * NANOS, 253_000_000_000 * NANOS))
        .expect("the time was clamped")
        .to_string()
}

/// Writes a name as the inside of a Go string literal.
fn escape(name: &[u8]) -> String {
    let mut escaped = String::new();
    for &byte in name {
        if matches!(byte, b' '..=b'~') && !matches!(byte, b'"' | b'\\') {
            escaped.push(byte.into());
        } else {
            write!(escaped, "\\x{byte:02x}").expect("writing to a string cannot fail");
        }
    }
    escaped
}

fn unescape(escaped: &str) -> Option<Vec<u8>> {
    let mut parts = escaped.split('\\');
    let mut name = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (digits, text) = part.strip_prefix('x')?.split_at_checked(2)?;
        name.push(u8::from_str_radix(digits, 16).ok()?);
        name.extend(text.as_bytes());
    }
    Some(name)
}
