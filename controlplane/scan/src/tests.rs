//! Public API tests, checked against the real dpkg, rpm, SQLite and Berkeley DB where possible.

mod damage;
mod findings;
mod images;
mod import;
mod rpm;
mod versions;

use std::{fs, io::Write, path::Path, process::Command};

use proptest::test_runner::{Config, RngSeed, TestRunner};
use serde_json::{Value, json};
use tar::{Builder, EntryType, Header};

use crate::{Advisories, Import, Inventory, Layers, ScanError};

type File<'a> = (&'a str, &'a [u8]);

const DEBIAN: File = ("etc/os-release", b"ID=debian\nVERSION_ID=\"12\"\n");
const ROCKY: File = ("etc/os-release", b"ID=\"rocky\"\nVERSION_ID=\"9.4\"\n");
const STATUS: File = (
    "./var/lib/dpkg/status",
    b"Package: liba\nSource: a (1-1)\nVersion: 1-1+b1\n",
);

/// Makes a tar archive. The path `a -> b` is a symbolic link, and `a => b` a hard one.
fn layer(files: &[File]) -> Vec<u8> {
    let mut archive = Builder::new(Vec::new());
    for &(path, content) in files {
        let mut header = Header::new_gnu();
        header.set_size(content.len() as u64);
        if let [path, arrow, target] = path.split(' ').collect::<Vec<_>>()[..] {
            header.set_entry_type(if arrow == "->" {
                EntryType::Symlink
            } else {
                EntryType::Link
            });
            archive.append_link(&mut header, path, target).unwrap();
        } else {
            archive.append_data(&mut header, path, content).unwrap();
        }
    }
    archive.into_inner().unwrap()
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder.write_all(bytes).unwrap();
    encoder.finish().unwrap()
}

fn zstd(bytes: &[u8]) -> Vec<u8> {
    zstd::encode_all(bytes, 1).unwrap()
}

fn scan(image: &[Vec<u8>]) -> Result<Option<Inventory>, ScanError> {
    let mut layers = Layers::default();
    image
        .iter()
        .try_for_each(|layer| layers.apply(&layer[..]))?;
    layers.inventory()
}

fn packages(image: &[Vec<u8>]) -> Vec<String> {
    let packages = scan(image).unwrap().unwrap().packages;
    packages
        .iter()
        .map(|p| format!("{} {} {} {}", p.name, p.version, p.source, p.source_version))
        .collect()
}

fn sorted_lines(text: &str) -> Vec<String> {
    let mut lines: Vec<_> = text.lines().map(str::to_owned).collect();
    lines.sort();
    lines.dedup();
    lines
}

fn shell(directory: impl AsRef<Path>, script: &str) -> String {
    let output = Command::new("sh")
        .args(["-ec", script])
        .current_dir(directory)
        .output()
        .unwrap();
    assert!(output.status.success(), "{script}: {output:?}");
    String::from_utf8(output.stdout).unwrap()
}

fn runner(cases: u32) -> TestRunner {
    TestRunner::new(Config {
        cases,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..Config::default()
    })
}

fn record(id: &str, ecosystem: &str, package: &str, fixed: &str) -> Value {
    json!({"id": id, "affected": [{
        "package": {"ecosystem": ecosystem, "name": package},
        "ranges": [{"type": "ECOSYSTEM", "events": [{"introduced": "0"}, {"fixed": fixed}]}],
    }]})
}

fn read(path: &Path) -> Result<Vec<Advisories>, ScanError> {
    let mut import = Import::default();
    import.read(path, &mut |_| {})?;
    import
        .finish()
        .iter()
        .map(|advisories| Advisories::decode(&advisories.encode()))
        .collect()
}

fn import(records: &[Value]) -> Vec<Advisories> {
    let file = tempfile::NamedTempFile::new().unwrap();
    fs::write(&file, json!(records).to_string()).unwrap();
    read(file.path()).unwrap()
}

#[test]
fn the_types_can_cross_threads() {
    fn shared<T: Send + Sync>() {}
    shared::<(Layers, Import, Advisories, ScanError)>();
}
