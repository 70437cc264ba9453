//! Copies an image from a builder's store to a directory, without the layers that the registry already has.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::{Output, Stdio};

use anyhow::{Context as _, Result, ensure};
use serde::Deserialize;
use serde::de::DeserializeOwned;

use super::builder::{Builder, Image};
use super::known_layers::{Descriptor, ImageManifest};

pub(super) struct Export {
    pub(super) config: Vec<u8>,
    /// In the image's order. The file of an omitted layer is empty or missing.
    pub(super) layers: Vec<PathBuf>,
}

/// An entry of the `manifest.json` that `docker save` writes. The values are paths in the archive.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct SavedImage {
    config: String,
    layers: Option<Vec<String>>,
}

#[derive(Deserialize)]
struct Index {
    manifests: Vec<Descriptor>,
}

impl Builder {
    /// `omitted` has the digests of the blobs that need no export.
    pub(super) fn export(self, image: &Image, omitted: &[String], to: &Path) -> Result<Export> {
        let id = image.id.trim_start_matches("sha256:");
        let omitted = BTreeSet::from_iter(omitted.iter().map(|digest| blob_path(digest)));
        let mut command = self.command(if self == Self::Buildah {
            "push"
        } else {
            "save"
        });
        command.stdout(Stdio::piped()).stderr(Stdio::piped());

        match self {
            Self::Docker => {
                let mut child = command.arg(&image.id).spawn()?;
                let archive = child.stdout.take().context("docker has no output")?;
                let unpacked = unpack(archive, &omitted, to);
                let output = child.wait_with_output()?;
                unpacked.context("cannot unpack the exported image")?;
                check(&output)?;
                return read_archive(to);
            }
            // Podman would compress with gzip, and since 4.7 it exports every layer again for another format.
            Self::Podman => {
                command.args(["--quiet", "--format=oci-dir", "--uncompressed", "--output"]);
                command.arg(to).arg(id);
            }
            // Buildah cannot write an uncompressed layout.
            Self::Buildah => {
                if self.help("push").contains("--force-compression") {
                    command.arg("--force-compression=false");
                }
                command.args(["--quiet", "--compression-format=zstd", id]);
                command.arg(format!("oci:{}", to.display()));
            }
        }

        // These builders do not write a blob whose file exists.
        fs::create_dir_all(to.join("blobs/sha256"))?;
        for path in &omitted {
            File::create(to.join(path))?;
        }
        check(&command.output()?)?;
        read_layout(to, image.health_check.as_ref())
    }
}

fn check(output: &Output) -> Result<()> {
    let message = String::from_utf8_lossy(&output.stderr);
    ensure!(
        output.status.success(),
        "cannot export the image: {}",
        message.trim()
    );
    Ok(())
}

fn blob_path(digest: &str) -> PathBuf {
    let name = digest.trim_start_matches("sha256:").replace('/', "");
    Path::new("blobs/sha256").join(name)
}

/// Docker always exports every layer. Since version 25, their names are their digests.
fn unpack(source: impl Read, omitted: &BTreeSet<PathBuf>, to: &Path) -> io::Result<()> {
    let mut archive = tar::Archive::new(source);
    for entry in archive.entries()? {
        let mut entry = entry?;
        let path = entry.path()?.into_owned();
        if !omitted.contains(&path) {
            entry.unpack_in(to)?;
        }
    }
    // Docker fails if it cannot write the padding.
    io::copy(&mut archive.into_inner(), &mut io::sink()).map(drop)
}

fn read_archive(directory: &Path) -> Result<Export> {
    let mut images: Vec<SavedImage> = read_json(&directory.join("manifest.json"))?;
    let image = images.pop().context("the export contains no image")?;
    let layers = image.layers.iter().flatten();
    Ok(Export {
        config: fs::read(directory.join(&image.config))?,
        layers: layers.map(|path| directory.join(path)).collect(),
    })
}

/// Restores the health check, which the conversion to an OCI layout drops.
fn read_layout(directory: &Path, health_check: Option<&serde_json::Value>) -> Result<Export> {
    let path = |blob: &Descriptor| directory.join(blob_path(&blob.digest));
    let index: Index = read_json(&directory.join("index.json"))?;
    let manifest = index.manifests.first();
    let manifest: ImageManifest =
        read_json(&path(manifest.context("the export contains no image")?))?;

    let mut config: serde_json::Value = read_json(&path(&manifest.config))?;
    if let Some(check) = health_check
        && let Some(serde_json::Value::Object(fields)) = config.get_mut("config")
    {
        fields.insert("Healthcheck".to_owned(), check.clone());
    }
    Ok(Export {
        config: serde_json::to_vec(&config)?,
        layers: manifest.layers.iter().map(path).collect(),
    })
}

fn read_json<T: DeserializeOwned>(path: &Path) -> Result<T> {
    let content = fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
    Ok(serde_json::from_slice(&content)?)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_omitted_layer_of_an_archive_is_not_written() {
        let manifest =
            r#"[{"Config": "blobs/sha256/c", "Layers": ["blobs/sha256/a", "blobs/sha256/b"]}]"#;
        let mut archive = tar::Builder::new(Vec::new());
        for (path, content) in [
            ("blobs/sha256/a", "old"),
            ("blobs/sha256/b", "new"),
            ("blobs/sha256/c", "{}"),
            ("manifest.json", manifest),
        ] {
            let mut header = tar::Header::new_gnu();
            header.set_size(content.len() as u64);
            header.set_mode(0o644);
            archive
                .append_data(&mut header, path, content.as_bytes())
                .unwrap();
        }
        let archive = archive.into_inner().unwrap();
        let directory = tempfile::tempdir().unwrap();

        let omitted = BTreeSet::from([blob_path("sha256:a")]);
        unpack(archive.as_slice(), &omitted, directory.path()).unwrap();
        let export = read_archive(directory.path()).unwrap();
        assert!(!export.layers[0].exists());
        assert_eq!(fs::read_to_string(&export.layers[1]).unwrap(), "new");
    }

    #[test]
    fn a_layout_gets_its_health_check_back() {
        let directory = tempfile::tempdir().unwrap();
        let blob =
            |name: &str| json!({"mediaType": "", "digest": format!("sha256:{name}"), "size": 0});
        fs::create_dir_all(directory.path().join("blobs/sha256")).unwrap();
        for (path, content) in [
            ("index.json", json!({"manifests": [blob("m")]})),
            (
                "blobs/sha256/m",
                json!({"config": blob("c"), "layers": [blob("a")]}),
            ),
            ("blobs/sha256/c", json!({"config": {"User": "app"}})),
        ] {
            fs::write(directory.path().join(path), content.to_string()).unwrap();
        }

        let check = json!({"Test": ["CMD", "ok"]});
        let export = read_layout(directory.path(), Some(&check)).unwrap();
        assert_eq!(
            serde_json::from_slice::<serde_json::Value>(&export.config).unwrap(),
            json!({"config": {"User": "app", "Healthcheck": check}})
        );
        assert_eq!(export.layers, [directory.path().join("blobs/sha256/a")]);
    }
}
