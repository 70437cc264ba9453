//! Imports images from a tar archive in OCI image layout or `docker save` format.
//!
//! The first pass indexes file offsets, and the second streams each blob. Files can therefore be in any order and need
//! not fit in memory.

mod docker;
mod spool;

use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::io::{self, Read};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::FutureExt as _;
use futures_util::stream::{self, Stream};
use oci_spec::image::{ImageIndex, ImageManifest};

use super::super::client::Lease;
use super::fetch::Documents;
use super::manifest::{Document, for_this_machine};
use super::{ImageError, ImageName, Images};

const CHUNK: usize = 256 << 10;
const MAX_DOCUMENT_SIZE: u64 = 4 << 20;
/// The annotations that hold an image's name, most complete first.
const NAMES: [&str; 2] = [
    "io.containerd.image.name",
    "org.opencontainers.image.ref.name",
];
const OCI_INDEX: &str = "index.json";

/// A file's location in the archive.
#[derive(Debug, Clone, Copy)]
struct Extent {
    offset: u64,
    size: u64,
}

/// A sequential reader for one file in the archive.
#[derive(Debug)]
struct Part {
    archive: Arc<File>,
    rest: Extent,
}

impl Read for Part {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        let max = usize::try_from(self.rest.size).unwrap_or(usize::MAX);
        let wanted = buffer.len().min(max);
        let length = self
            .archive
            .read_at(&mut buffer[..wanted], self.rest.offset)?;
        if length == 0 && wanted > 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
        self.rest.offset += length as u64;
        self.rest.size -= length as u64;
        Ok(length)
    }
}

/// An image in the archive, with the file names of its layers.
#[derive(Debug, Clone)]
struct Packed {
    name: ImageName,
    manifest: ImageManifest,
    bytes: Vec<u8>,
    config: Vec<u8>,
    layers: Vec<String>,
}

#[derive(Debug)]
struct Archive {
    path: PathBuf,
    file: Arc<File>,
    files: BTreeMap<String, Extent>,
}

impl Images {
    /// Imports every named image in the archive and returns their fully qualified names. A compressed or piped archive
    /// is first copied to a temporary file in `room`.
    ///
    /// # Errors
    /// Fails if the format is unsupported, a blob is missing, or containerd rejects a blob.
    pub async fn import(&self, path: &Path, room: &Path) -> Result<Vec<String>, ImageError> {
        let archive = Archive::open(path, room)?;
        let mut images = archive.by_oci()?;
        if images.is_empty() {
            images = archive.by_docker()?;
        }
        if images.is_empty() {
            let what = "image with a name: save it by its name and tag, not by its id";
            return Err(archive.lacks(what.to_owned()));
        }
        let mut names = Vec::new();
        for image in images {
            let lease = self.client.begin_lease().await?;
            let imported = self.import_one(&archive, &image, &lease).await;
            self.client.end_lease(lease).await;
            imported?;
            names.push(image.name.to_string());
        }
        Ok(names)
    }

    async fn import_one(
        &self,
        archive: &Archive,
        image: &Packed,
        lease: &Lease,
    ) -> Result<(), ImageError> {
        let Packed {
            name,
            manifest,
            bytes,
            config,
            layers,
        } = image;
        let mut copies = Vec::new();
        for (layer, file) in manifest.layers().iter().zip(layers) {
            let copy = async move {
                let chunks = archive.chunks(file)?;
                self.client
                    .write_blob(lease, layer, HashMap::new(), chunks)
                    .await
            };
            copies.push(copy.boxed());
        }
        let documents = Documents {
            manifest,
            bytes,
            config,
        };
        self.store(name, documents, true, lease, copies).await?;
        Ok(())
    }
}

impl Archive {
    fn open(path: &Path, room: &Path) -> Result<Self, ImageError> {
        let open = || {
            let file = spool::open_seekable(path, room)?;
            let files = index(&file)?;
            Ok((Arc::new(file), files))
        };
        let (file, files) = open().map_err(|cause| ImageError::Archive {
            path: path.to_owned(),
            cause,
        })?;
        Ok(Self {
            path: path.to_owned(),
            file,
            files,
        })
    }

    /// Returns the named images of an OCI layout. Empty if the archive has another format.
    fn by_oci(&self) -> Result<Vec<Packed>, ImageError> {
        let mut images = Vec::new();
        if !self.files.contains_key(OCI_INDEX) {
            return Ok(images);
        }
        let index: ImageIndex = self.json(OCI_INDEX)?;
        for descriptor in index.manifests() {
            let annotations = descriptor.annotations().as_ref();
            let name = annotations.and_then(|all| NAMES.iter().find_map(|key| all.get(*key)));
            let Some(name) = name else { continue };
            let (manifest, bytes) = self.manifest(descriptor.digest().as_ref())?;
            images.push(Packed {
                name: name.parse()?,
                config: self.blob(manifest.config().digest().as_ref())?,
                layers: manifest
                    .layers()
                    .iter()
                    .map(|layer| blob_path(layer.digest().as_ref()))
                    .collect(),
                manifest,
                bytes,
            });
        }
        Ok(images)
    }

    fn manifest(&self, digest: &str) -> Result<(ImageManifest, Vec<u8>), ImageError> {
        let bytes = self.blob(digest)?;
        match Document::parse(digest, &bytes)? {
            Document::Manifest(manifest) => Ok((*manifest, bytes)),
            Document::Index(index) => {
                let chosen = for_this_machine(&index)?.digest().as_ref();
                let bytes = self.blob(chosen)?;
                Ok((Document::parse_manifest(chosen, &bytes)?, bytes))
            }
        }
    }

    fn blob(&self, digest: &str) -> Result<Vec<u8>, ImageError> {
        self.document(&blob_path(digest))
    }

    fn json<T: serde::de::DeserializeOwned>(&self, name: &str) -> Result<T, ImageError> {
        let document = self.document(name)?;
        serde_json::from_slice(&document).map_err(|cause| ImageError::Document {
            document: name.to_owned(),
            cause,
        })
    }

    fn document(&self, name: &str) -> Result<Vec<u8>, ImageError> {
        let mut part = self.part(name)?;
        if part.rest.size > MAX_DOCUMENT_SIZE {
            return Err(ImageError::TooLarge(name.to_owned()));
        }
        let mut document = Vec::new();
        part.read_to_end(&mut document)
            .map_err(|cause| self.broken(cause))?;
        Ok(document)
    }

    /// Streams a file in chunks. Reads block, but only briefly, because the archive is local.
    fn chunks(
        &self,
        name: &str,
    ) -> Result<impl Stream<Item = Result<Vec<u8>, ImageError>>, ImageError> {
        let mut part = self.part(name)?;
        let next = move || {
            let mut chunk = vec![0; CHUNK];
            match part.read(&mut chunk) {
                Ok(0) => None,
                Ok(length) => {
                    chunk.truncate(length);
                    Some(Ok(chunk))
                }
                Err(cause) => Some(Err(self.broken(cause))),
            }
        };
        Ok(stream::iter(std::iter::from_fn(next)))
    }

    fn part(&self, name: &str) -> Result<Part, ImageError> {
        let extent = self.files.get(name).copied();
        Ok(Part {
            archive: Arc::clone(&self.file),
            rest: extent.ok_or_else(|| self.lacks(name.to_owned()))?,
        })
    }

    fn lacks(&self, what: String) -> ImageError {
        ImageError::Incomplete {
            path: self.path.clone(),
            what,
        }
    }

    fn broken(&self, cause: io::Error) -> ImageError {
        ImageError::Archive {
            path: self.path.clone(),
            cause,
        }
    }
}

fn index(file: &File) -> io::Result<BTreeMap<String, Extent>> {
    let (mut files, mut links) = (BTreeMap::new(), Vec::new());
    let mut archive = tar::Archive::new(file);
    for entry in archive.entries_with_seek()? {
        let entry = entry?;
        let name = plain(&entry.path()?);
        if let Some(target) = entry.link_name()? {
            // Symlinks are relative to their directory, and hard links to the archive root.
            let from = match entry.header().entry_type() {
                tar::EntryType::Link => Path::new(""),
                _ => Path::new(&name).parent().unwrap_or(Path::new("")),
            };
            links.push((name.clone(), plain(&from.join(target))));
            continue;
        }
        let extent = Extent {
            offset: entry.raw_file_position(),
            size: entry.size(),
        };
        files.insert(name, extent);
    }
    for (name, target) in links {
        if let Some(extent) = files.get(&target).copied() {
            files.insert(name, extent);
        }
    }
    Ok(files)
}

/// Returns a path without `.` and `..`.
fn plain(path: &Path) -> String {
    use std::path::Component;
    let mut parts = Vec::new();
    for component in path.components() {
        match component {
            Component::Normal(part) => parts.push(part.to_string_lossy()),
            Component::ParentDir => drop(parts.pop()),
            Component::CurDir | Component::RootDir | Component::Prefix(_) => {}
        }
    }
    parts.join("/")
}

fn blob_path(digest: &str) -> String {
    format!("blobs/{}", digest.replacen(':', "/", 1))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::super::manifest::digest;
    use super::*;

    fn tar(files: &[(&str, &str)]) -> Vec<u8> {
        let mut builder = tar::Builder::new(Vec::new());
        for (name, content) in files {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            builder
                .append_data(&mut header, name, content.as_bytes())
                .unwrap();
        }
        builder.into_inner().unwrap()
    }

    fn oci_layout() -> Vec<u8> {
        let path = |blob: &str| blob_path(&digest(blob.as_bytes()));
        let describe = |kind: &str, blob: &str| {
            let kind = format!("application/vnd.oci.image.{kind}.v1+json");
            json!({"mediaType": kind, "digest": digest(blob.as_bytes()), "size": blob.len(), "annotations": {NAMES[1]: "web:v1"}})
        };
        let manifest =
            json!({"schemaVersion": 2, "config": describe("config", "{}"), "layers": []})
                .to_string();
        let index =
            json!({"schemaVersion": 2, "manifests": [describe("manifest", &manifest)]}).to_string();
        tar(&[
            (OCI_INDEX, &index),
            (&path(&manifest), &manifest),
            (&path("{}"), "{}"),
        ])
    }

    #[test]
    fn fuzz_image_archives() {
        let saved = r#"[{"Config": "c.json", "RepoTags": ["example.test:5000/web:v1"], "Layers": ["a/layer.tar"]}]"#;
        let docker = tar(&[
            ("manifest.json", saved),
            ("c.json", "{}"),
            ("./a/layer.tar", "layer"),
        ]);
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("image.tar");
        let count_images = |input: &[u8]| -> Result<usize, ImageError> {
            std::fs::write(&path, roadstead_fuzz::with_tar_checksums(input)).unwrap();
            let archive = Archive::open(&path, directory.path())?;
            Ok(archive.by_oci()?.len() + archive.by_docker()?.len())
        };
        let seeds = [oci_layout(), docker];
        assert!(seeds.iter().all(|seed| count_images(seed).unwrap() == 1));
        roadstead_fuzz::run(&seeds, |input| drop(count_images(input)));
    }
}
