//! Packs files for a container. They travel as secrets, because configuration files often contain passwords and keys.

use std::fs;
use std::io::{self, Read as _};
use std::os::unix::fs::MetadataExt as _;
use std::path::Path;

use flate2::Compression;
use flate2::write::GzEncoder;
use ring::hmac;
use roadstead_client::proto::ecs::{FileArchive, Secret};
use roadstead_core::state::document::project::files_prefix;
use tar::{Builder, EntryType, Header};

use super::Scope;
use super::workload::Workload;
use crate::load::Boundary;
use crate::project::{Project, SecretValue};

/// For all the files of one service.
const MAX_COMPRESSED_BYTES: usize = 1 << 20;
const MAX_BYTES: u64 = 16 << 20;
const MAX_ENTRIES: usize = 5000;
const MAX_DEPTH: usize = 32;
/// The size limit of a secret.
const PART_BYTES: usize = 64 << 10;
const ROOT: &str = "root";
/// The kind of error for a path that the project must not read.
pub(super) const OUT_OF_BOUNDS: io::ErrorKind = io::ErrorKind::InvalidInput;

#[derive(Debug, Clone, Copy)]
pub(super) struct Attributes {
    pub(super) mode: u32,
    pub(super) uid: u32,
    pub(super) gid: u32,
}

impl From<&fs::Metadata> for Attributes {
    fn from(metadata: &fs::Metadata) -> Self {
        Self {
            mode: metadata.mode() & 0o777,
            uid: metadata.uid(),
            gid: metadata.gid(),
        }
    }
}

/// A gzipped tar file without timestamps, so that the same files give the same bytes.
pub(super) struct Archive(Vec<u8>);

struct Packer {
    builder: Builder<GzEncoder<Vec<u8>>>,
    max_compressed_bytes: usize,
    bytes: u64,
    entries: usize,
}

impl Archive {
    /// Returns `None` if the path is missing or has no files. `directories` are added below it where they are missing.
    pub(super) fn from_path(
        path: &Path,
        read_only: bool,
        directories: &[&Path],
        boundary: &Boundary,
        workload: &Workload,
    ) -> io::Result<Option<Self>> {
        check(path, boundary)?;
        let is_placeholder = |entry: io::Result<fs::DirEntry>| {
            entry.is_ok_and(|entry| {
                [".gitkeep", ".gitignore", ".keep"]
                    .iter()
                    .any(|name| entry.file_name() == *name)
            })
        };
        if !path.try_exists()?
            || fs::read_dir(path).is_ok_and(|mut entries| entries.all(is_placeholder))
        {
            return Ok(None);
        }
        let mut packer = Packer::new(workload);
        packer.add_path(path, path, Path::new(ROOT), read_only, boundary)?;
        let missing = directories
            .iter()
            .flat_map(|directory| directory.ancestors())
            .filter(|directory| {
                let source = path.join(directory);
                read_only && path.is_dir() && (!source.exists() || boundary.is_live(&source))
            });
        for directory in std::collections::BTreeSet::from_iter(missing) {
            packer.add(
                &Path::new(ROOT).join(directory),
                Attributes {
                    mode: 0o755,
                    uid: 0,
                    gid: 0,
                },
                None,
            )?;
        }
        packer.finish().map(Some)
    }

    pub(super) fn digest(&self, scope: &Scope<'_>) -> String {
        salted_hash(scope, &self.0)
    }

    /// Packs only a directory's owner and mode. Fails if it is missing.
    pub(super) fn from_empty_directory(path: &Path, workload: &Workload) -> io::Result<Self> {
        let mut packer = Packer::new(workload);
        packer.add(
            Path::new(ROOT),
            Attributes::from(&fs::metadata(path)?),
            None,
        )?;
        packer.finish()
    }

    pub(super) fn from_content(
        content: &[u8],
        attributes: Attributes,
        workload: &Workload,
    ) -> io::Result<Self> {
        let mut packer = Packer::new(workload);
        packer.add(Path::new(ROOT), attributes, Some(content))?;
        packer.finish()
    }
}

impl Packer {
    fn new(workload: &Workload) -> Self {
        let builder = Builder::new(GzEncoder::new(Vec::new(), Compression::default()));
        Self {
            builder,
            max_compressed_bytes: MAX_COMPRESSED_BYTES.saturating_sub(workload.uploaded_bytes),
            bytes: 0,
            entries: 0,
        }
    }

    /// Symbolic links are replaced with their targets. Live files are omitted.
    fn add_path(
        &mut self,
        upload: &Path,
        path: &Path,
        name: &Path,
        read_only: bool,
        boundary: &Boundary,
    ) -> io::Result<()> {
        if boundary.is_live(path) {
            return Ok(());
        }
        boundary
            .check_entry(upload, path)
            .map_err(|problem| io::Error::new(OUT_OF_BOUNDS, problem))?;
        let metadata = fs::metadata(path).map_err(|error| unreadable(path, &error))?;
        let attributes = match metadata.mode() & 0o777 {
            // The owner makes no difference here, and would differ between one checkout and the next.
            mode if read_only && mode & 0o004 != 0 => Attributes {
                mode: if mode & 0o100 == 0 { 0o644 } else { 0o755 },
                uid: 0,
                gid: 0,
            },
            _ => Attributes::from(&metadata),
        };
        if !metadata.is_dir() {
            return self.add(name, attributes, Some(&read_file(path, boundary)?));
        }
        self.add(name, attributes, None)?;
        let entries = fs::read_dir(path)
            .map_err(|error| unreadable(path, &error))?
            .take(MAX_ENTRIES + 1);
        let mut children = entries
            .map(|entry| Ok(entry?.file_name()))
            .collect::<io::Result<Vec<_>>>()?;
        children.sort();
        children
            .iter()
            .filter(|child| *child != ".git")
            .try_for_each(|child| {
                self.add_path(
                    upload,
                    &path.join(child),
                    &name.join(child),
                    read_only,
                    boundary,
                )
            })
    }

    fn add(
        &mut self,
        name: &Path,
        attributes: Attributes,
        content: Option<&[u8]>,
    ) -> io::Result<()> {
        let data = content.unwrap_or_default();
        self.entries += 1;
        self.bytes += data.len() as u64;
        if self.entries > MAX_ENTRIES || name.components().count() > MAX_DEPTH {
            return Err(io::Error::other(format!(
                "it has more than {MAX_ENTRIES} files or {MAX_DEPTH} levels"
            )));
        }
        if self.bytes > MAX_BYTES
            || self.builder.get_ref().get_ref().len() > self.max_compressed_bytes
        {
            return Err(too_large());
        }
        let mut header = Header::new_gnu();
        header.set_entry_type(content.map_or(EntryType::Directory, |_| EntryType::Regular));
        header.set_size(data.len() as u64);
        header.set_mode(attributes.mode);
        header.set_uid(attributes.uid.into());
        header.set_gid(attributes.gid.into());
        self.builder.append_data(&mut header, name, data)
    }

    fn finish(self) -> io::Result<Archive> {
        let bytes = self.builder.into_inner()?.finish()?;
        if bytes.len() > self.max_compressed_bytes {
            Err(too_large())
        } else {
            Ok(Archive(bytes))
        }
    }
}

fn check(path: &Path, boundary: &Boundary) -> io::Result<()> {
    boundary
        .check(path)
        .map_err(|problem| io::Error::new(OUT_OF_BOUNDS, problem))
}

pub(super) fn read_file(path: &Path, boundary: &Boundary) -> io::Result<Vec<u8>> {
    check(path, boundary)?;
    let mut content = Vec::new();
    let read = fs::metadata(path).and_then(|metadata| match metadata.is_file() {
        true => fs::File::open(path)?
            .take(MAX_BYTES + 1)
            .read_to_end(&mut content),
        false => Err(io::Error::other("it is not a regular file")),
    });
    read.map(|_| content)
        .map_err(|error| unreadable(path, &error))
}

fn unreadable(path: &Path, error: &io::Error) -> io::Error {
    io::Error::other(format!("{} cannot be read: {error}", path.display()))
}

fn too_large() -> io::Error {
    io::Error::other(
        "it is larger than 16 MiB, or the service's files are larger than 1 MiB after compression",
    )
}

fn salted_hash(scope: &Scope<'_>, bytes: &[u8]) -> String {
    let key = hmac::Key::new(hmac::HMAC_SHA256, scope.context.salt.as_bytes());
    hex::encode(&hmac::sign(&key, bytes).as_ref()[..12])
}

/// Adds an archive to a container. The secrets are named by a salted hash, so a changed file causes a deployment.
pub(super) fn upload(
    scope: &Scope<'_>,
    archive: &Archive,
    files: FileArchive,
    workload: &mut Workload,
    project: &mut Project,
) {
    let index = workload.extensions().archives.len();
    workload.extensions().archives.push(files);
    workload.uploaded_bytes += archive.0.len();
    for (number, part) in archive.0.chunks(PART_BYTES).enumerate() {
        let hash = salted_hash(scope, part);
        let name = format!("{}{hash}", files_prefix(&scope.context.prefix));
        workload.container.secrets.push(Secret {
            name: Some(format!("/.roadstead/archives/{index}/{number:02}")),
            value_from: Some(name.clone()),
        });
        if !scope.context.secrets.contains(&name) {
            project.new_secrets.insert(name, SecretValue(part.to_vec()));
        }
    }
}
