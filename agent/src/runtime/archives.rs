//! Unpacks the files that `ctl up` uploaded from a project's folder.
//!
//! A host path can hold a container's data, so a file there is replaced only if the project has changed it and the host has not. If both
//! have changed a file, none is replaced: a mix of two versions could corrupt a database.

mod destination;

use std::collections::BTreeMap;
use std::fs;
use std::io::{self, Read as _};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Component, Path, PathBuf};

use flate2::read::GzDecoder;
use parking_lot::Mutex;
use sha2::{Digest as _, Sha256};

use self::destination::Destination;
use crate::runtime::Launch;
use crate::runtime::secrets::{self, Secrets};
use crate::volumes::Source;

/// The container's secrets below this path are the parts of its archives.
pub(crate) const PARTS: &str = "/.roadstead/archives/";
/// Contains the writable bind mounts of delegated projects. The control plane's `delegation::HOST_FOLDER` is the same path.
const PROJECT_FOLDERS: &str = "/var/lib/roadstead-projects";
const MAX_UNPACKED_BYTES: u64 = 32 << 20;

/// Several containers can mount one host path.
static UNPACKING: Mutex<()> = Mutex::new(());

/// The hashes of files, by their paths relative to the destination's parent.
type Manifest = BTreeMap<PathBuf, Vec<u8>>;

struct Entry {
    path: PathBuf,
    header: tar::Header,
    /// `None` for a directory.
    content: Option<Vec<u8>>,
}

#[derive(Debug, thiserror::Error)]
#[error("both the project and the host have changed {}; remove the file from the project's folder, or make both copies equal", .0.display())]
struct Conflict(PathBuf);

pub(crate) async fn unpack_all(secrets: &Secrets, launch: &Launch) -> io::Result<()> {
    protect_project_folders(launch)?;
    let Some(extensions) = &launch.container.definition.roadstead else {
        return Ok(());
    };
    for (index, archive) in extensions.archives.iter().enumerate() {
        let mount = launch
            .volumes
            .iter()
            .find(|mount| mount.container_path == archive.container_path());
        let Some(Source::Host(path)) = mount.map(|mount| mount.source.clone()) else {
            return Err(io::Error::other(format!(
                "no host path is mounted at {}",
                archive.container_path()
            )));
        };
        let directory = secrets.directory_of(&launch.id);
        let is_new = launch.task.is_new_revision;
        let unpacked = roadstead_client::spawn_blocking(move || {
            let result = join_parts(&directory, index).and_then(|bytes| unpack(&bytes, &path));
            let result = result.or_else(|error| {
                // A restart or a rollback must not fail because the container has used its files.
                if is_new || !matches!(error.get_ref(), Some(cause) if cause.is::<Conflict>()) {
                    return Err(error);
                }
                tracing::warn!(%error, "the project's files do not replace those on this host");
                Ok(())
            });
            result.map_err(|error| {
                io::Error::other(format!(
                    "cannot copy the project's files to {}: {error}",
                    path.display()
                ))
            })
        });
        unpacked.await??;
    }
    Ok(())
}

/// A container can create a setuid program in its folder, so the host's other users must not reach it.
fn protect_project_folders(launch: &Launch) -> io::Result<()> {
    let mut sources = launch.volumes.iter().map(|mount| &mount.source);
    if sources
        .any(|source| matches!(source, Source::Host(path) if path.starts_with(PROJECT_FOLDERS)))
    {
        fs::create_dir_all(PROJECT_FOLDERS)?;
        fs::set_permissions(PROJECT_FOLDERS, fs::Permissions::from_mode(0o700))?;
    }
    Ok(())
}

fn join_parts(directory: &Path, index: usize) -> io::Result<Vec<u8>> {
    let prefix = format!("{PARTS}{index}/");
    let parts = secrets::files(directory)?
        .into_iter()
        .filter(|(_, name)| name.starts_with(&prefix));
    Ok(parts
        .map(|(file, _)| fs::read(file))
        .collect::<io::Result<Vec<_>>>()?
        .concat())
}

fn unpack(archive: &[u8], path: &Path) -> io::Result<()> {
    let _exclusive = UNPACKING.lock();
    let (parent, name) = path
        .parent()
        .zip(path.file_name())
        .ok_or_else(|| io::Error::other("it is the root directory"))?;
    let entries = read(archive, Path::new(name))?;
    let wanted = Manifest::from_iter(
        entries
            .iter()
            .filter_map(|entry| Some((entry.path.clone(), hash(entry.content.as_ref()?)))),
    );

    let destination = Destination::open(parent)?;
    let manifest = PathBuf::from(format!(".{}.roadstead", name.display()));
    let stored: Option<Manifest> = destination
        .read(&manifest)?
        .and_then(|bytes| serde_json::from_slice(&bytes).ok());
    let is_populated =
        fs::read_dir(path).map_or_else(|_| path.exists(), |mut entries| entries.next().is_some());
    let is_foreign = stored.is_none() && is_populated;
    let mut written = stored.filter(|_| is_populated).unwrap_or_default();
    written.retain(|file, _| file.starts_with(name) && is_relative(file));
    if written == wanted && path.exists() {
        return Ok(());
    }
    let mut current = Manifest::new();
    for file in wanted.keys().chain(written.keys()) {
        current.extend(
            destination
                .read(file)?
                .map(|content| (file.clone(), hash(&content))),
        );
    }
    // SQLite's newest rows can be in a journal beside an unchanged file.
    let has_journal = |file: &Path| {
        ["-wal", "-journal"].iter().any(|suffix| {
            parent
                .join(format!("{}{suffix}", file.display()))
                .symlink_metadata()
                .is_ok()
        })
    };
    let is_used = |file: &PathBuf| {
        is_foreign
            || has_journal(file)
            || current
                .get(file)
                .is_some_and(|hash| Some(hash) != written.get(file))
    };
    // SQLite would replay an uploaded journal into the application's database.
    let is_journal_of_used = |file: &PathBuf| {
        let name = file.to_string_lossy();
        name.rsplit_once('-').is_some_and(|(database, suffix)| {
            ["wal", "shm", "journal"].contains(&suffix) && is_used(&database.into())
        })
    };
    let is_outdated = |file: &PathBuf| {
        ![&written, &current]
            .iter()
            .any(|files| files.get(file) == wanted.get(file))
    };
    if let Some(file) = wanted
        .keys()
        .find(|file| is_outdated(file) && (is_used(file) || is_journal_of_used(file)))
    {
        return Err(io::Error::other(Conflict(parent.join(file))));
    }

    // Marks the path as the agent's, in case the copy is interrupted.
    destination.write(&manifest, &serde_json::to_vec(&written)?, None)?;
    for entry in &entries {
        match &entry.content {
            None => destination.create_directory(&entry.path, &entry.header)?,
            Some(_) if !is_outdated(&entry.path) => {}
            Some(content) => destination.write(&entry.path, content, Some(&entry.header))?,
        }
    }

    // The unchanged files of a database belong to its changed ones, so they stay together.
    let removed = Vec::from_iter(current.keys().filter(|file| !wanted.contains_key(*file)));
    if !removed.iter().copied().any(is_used) {
        removed
            .into_iter()
            .try_for_each(|file| destination.remove(file))?;
    }
    destination.write(&manifest, &serde_json::to_vec(&wanted)?, None)
}

/// Reads the entries, and renames `root` to `name`.
fn read(archive: &[u8], name: &Path) -> io::Result<Vec<Entry>> {
    let mut entries = Vec::new();
    for entry in tar::Archive::new(GzDecoder::new(archive).take(MAX_UNPACKED_BYTES)).entries()? {
        let mut entry = entry?;
        let (header, path) = (entry.header().clone(), entry.path()?.into_owned());
        let kind = header.entry_type();
        let below = path
            .strip_prefix("root")
            .ok()
            .filter(|below| is_relative(below) && (kind.is_file() || kind.is_dir()));
        let below = below.ok_or_else(|| {
            io::Error::other(format!(
                "the archive has an invalid entry, {}",
                path.display()
            ))
        })?;
        let mut content = Vec::new();
        if entry.read_to_end(&mut content)? as u64 != entry.size() {
            return Err(io::Error::other(
                "the archive is incomplete, or larger than 32 MiB",
            ));
        }
        entries.push(Entry {
            path: name.iter().chain(below).collect(),
            header,
            content: kind.is_file().then_some(content),
        });
    }
    Ok(entries)
}

fn is_relative(path: &Path) -> bool {
    path.components()
        .all(|component| matches!(component, Component::Normal(_)))
}

fn hash(content: &[u8]) -> Vec<u8> {
    Sha256::digest(content).to_vec()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A name that ends with a slash is a directory.
    fn archive(files: &[(&str, &str)]) -> Vec<u8> {
        let mut builder = tar::Builder::new(flate2::write::GzEncoder::new(
            Vec::new(),
            flate2::Compression::fast(),
        ));
        for (name, content) in [("root/", "")].iter().chain(files) {
            let mut header = tar::Header::new_gnu();
            header.set_entry_type(if name.ends_with('/') {
                tar::EntryType::Directory
            } else {
                tar::EntryType::Regular
            });
            header.set_size(content.len() as u64);
            header.set_mode(0o755);
            header.set_uid(nix::unistd::getuid().as_raw().into());
            header.set_gid(nix::unistd::getgid().as_raw().into());
            builder
                .append_data(&mut header, name, content.as_bytes())
                .unwrap();
        }
        builder.into_inner().unwrap().finish().unwrap()
    }

    #[test]
    fn a_file_that_both_sides_have_changed_is_a_conflict() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("conf");
        let content = |name| fs::read_to_string(path.join(name)).ok();
        unpack(&archive(&[("root/a", "1"), ("root/b", "1")]), &path).unwrap();
        fs::write(path.join("log"), "written by the container").unwrap();

        unpack(&archive(&[("root/a", "2"), ("root/c", "2")]), &path).unwrap();
        assert_eq!((content("a").unwrap().as_str(), content("b")), ("2", None));
        assert!(content("log").is_some());

        fs::write(path.join("c"), "rows").unwrap();
        let error = unpack(&archive(&[("root/a", "3"), ("root/c", "3")]), &path).unwrap_err();
        assert!(error.to_string().contains("conf/c;"), "{error}");
        assert_eq!(
            [content("a").unwrap(), content("c").unwrap()],
            ["2", "rows"]
        );
    }

    #[test]
    fn a_journal_is_not_added_to_a_database_in_use() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("data");
        unpack(&archive(&[("root/app.db", "empty")]), &path).unwrap();
        fs::write(path.join("app.db"), "rows").unwrap();

        let files = archive(&[("root/app.db", "empty"), ("root/app.db-wal", "pages")]);
        let error = unpack(&files, &path).unwrap_err();
        assert!(error.to_string().contains("app.db-wal"), "{error}");
        assert!(!path.join("app.db-wal").exists());
    }

    #[test]
    fn a_changed_file_is_deployed_beside_the_changes_of_the_application() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("conf");
        let content = |name| fs::read_to_string(path.join(name)).ok();
        let files = |page| {
            archive(&[
                ("root/page", page),
                ("root/state", "0"),
                ("root/setup", "0"),
            ])
        };
        unpack(&files("1"), &path).unwrap();
        fs::write(path.join("state"), "rows").unwrap();
        fs::remove_file(path.join("setup")).unwrap();

        unpack(&files("2"), &path).unwrap();
        assert_eq!(content("page").as_deref(), Some("2"));
        assert_eq!(content("state").as_deref(), Some("rows"));
        assert_eq!(content("setup"), None);
    }

    #[test]
    fn data_that_leaves_the_project_stays_whole_on_the_host() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("data");
        unpack(
            &archive(&[("root/version", "1"), ("root/rows", "0")]),
            &path,
        )
        .unwrap();
        fs::write(path.join("rows"), "7").unwrap();

        unpack(&archive(&[("root/.gitkeep", "")]), &path).unwrap();
        assert!(path.join("version").exists() && path.join("rows").exists());
    }

    #[test]
    fn fuzz_project_archives() {
        let long = format!("root/{}", "a".repeat(120));
        let mut seed = Vec::new();
        let files = archive(&[("root/a/", ""), ("root/a/b", "1"), (&long, "2")]);
        GzDecoder::new(&files[..]).read_to_end(&mut seed).unwrap();
        roadstead_fuzz::run(&[seed], |input| {
            let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::none());
            io::Write::write_all(&mut gzip, &roadstead_fuzz::with_tar_checksums(input)).unwrap();
            let entries = read(&gzip.finish().unwrap(), Path::new("conf"));
            for entry in entries.unwrap_or_default() {
                assert!(entry.path.starts_with("conf") && is_relative(&entry.path));
            }
        });
    }

    #[test]
    fn nothing_is_added_to_existing_data() {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("data");
        fs::create_dir(&path).unwrap();
        fs::write(path.join("journal"), "rows").unwrap();
        unpack(&archive(&[("root/dump", "test data")]), &path).unwrap_err();
        assert!(!path.join("dump").exists());
    }

    #[test]
    fn a_link_that_the_container_made_is_not_followed() {
        let (folder, outside) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let path = folder.path().join("conf");
        unpack(&archive(&[("root/a", "1")]), &path).unwrap();
        std::os::unix::fs::symlink(outside.path(), path.join("sub")).unwrap();
        unpack(&archive(&[("root/sub/", ""), ("root/sub/a", "1")]), &path).unwrap_err();
        assert_eq!(fs::read_dir(outside.path()).unwrap().count(), 0);
    }
}
