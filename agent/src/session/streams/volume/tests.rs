//! Backs up a directory and restores it, without a control plane.

use std::fs::File;
use std::os::unix::fs::{FileExt as _, FileTypeExt as _, symlink};
use std::os::unix::net::UnixListener;

use nix::sched::{CloneFlags, unshare};
use roadstead_archive::{ArchiveKind, Packer};
use rustix::fs::{XattrFlags, getxattr, setxattr};
use tar::{Builder, Header};
use tempfile::{TempDir, tempdir};

use super::*;

const MIB: u64 = 1 << 20;

/// Returns an archive of the named entries of `source`, and the warnings.
fn pack(source: &Path, names: &[&str], kind: ArchiveKind) -> (Vec<u8>, Vec<String>) {
    let mut bytes = Vec::new();
    let mut packer = Packer::new(&mut bytes, kind);
    for name in names {
        let (path, name) = (source.join(name), Path::new(name));
        match fs::read_link(&path) {
            Ok(target) => packer.add_symlink(&path.symlink_metadata().unwrap(), name, &target),
            Err(_) => packer.add(&path, name),
        }
        .unwrap();
    }
    let warnings = packer.finish().unwrap().lines();
    (bytes, warnings)
}

/// Packs the named entries of `source` and restores them. Returns the copy, and the warnings of both steps.
fn round_trip(source: &Path, names: &[&str], kind: ArchiveKind) -> (TempDir, Vec<String>) {
    let (bytes, mut warnings) = pack(source, names, kind);
    let copy = tempdir().unwrap();
    warnings.extend(unpack(bytes.as_slice(), copy.path()).unwrap().lines());
    (copy, warnings)
}

/// Returns the header of an empty entry that belongs to the owner of `directory`.
fn header(directory: &Path, entry_type: EntryType) -> Header {
    let mut header = Header::new_gnu();
    header.set_metadata(&directory.metadata().unwrap());
    header.set_entry_type(entry_type);
    header
}

#[test]
fn sparse_files_keep_their_content_and_their_holes() {
    // The header has room for 4 regions, and each extension for 21.
    for regions in [0, 3, 4, 30] {
        let source = tempdir().unwrap();
        let file = File::create(source.path().join("sparse")).unwrap();
        file.set_len(8 * MIB + 7).unwrap();
        for region in 0..regions {
            file.write_all_at(b"data", 8 * MIB - region * MIB / 4)
                .unwrap();
        }
        let (copy, warnings) = round_trip(source.path(), &["sparse"], ArchiveKind::Backup);
        assert!(warnings.is_empty(), "{warnings:?}");
        let restored = copy.path().join("sparse");
        assert!(restored.metadata().unwrap().blocks() * 512 < MIB);
        let same = fs::read(restored).unwrap() == fs::read(source.path().join("sparse")).unwrap();
        assert!(same, "{regions} regions");
    }
}

const TREE: [&str; 7] = [".", "d", "d/file", "link", "pipe", "socket", "symlink"];

fn tree() -> TempDir {
    let source = tempdir().unwrap();
    let path = |name: &str| source.path().join(name);
    fs::create_dir(path("d")).unwrap();
    let file = path("d/file");
    fs::write(&file, "content").unwrap();
    setxattr(file.as_path(), "user.raw", b"a\0b", XattrFlags::empty()).unwrap();
    setxattr(file.as_path(), "user.lines", b"a\n\nb", XattrFlags::empty()).unwrap();
    fs::set_permissions(&file, Permissions::from_mode(0o4750)).unwrap();
    fs::hard_link(&file, path("link")).unwrap();
    mkfifo(&path("pipe"), Mode::S_IRUSR).unwrap();
    UnixListener::bind(path("socket")).unwrap();
    symlink("d//./file", path("symlink")).unwrap();
    for (mtime, name) in (0..).zip(TREE) {
        set_mtime(&path(name), mtime).unwrap();
    }
    source
}

#[test]
fn a_backup_preserves_file_attributes_and_reports_sockets() {
    let source = tree();
    let (copy, warnings) = round_trip(source.path(), &TREE, ArchiveKind::Backup);
    assert_eq!(warnings, ["sockets were skipped: \"socket\""]);
    let attributes = |root: &TempDir, name: &str| {
        let metadata = root.path().join(name).symlink_metadata().unwrap();
        (metadata.mode(), metadata.mtime(), metadata.nlink())
    };
    for name in TREE.into_iter().filter(|name| *name != "socket") {
        assert_eq!(attributes(&copy, name), attributes(&source, name), "{name}");
    }
    let path = |name: &str| copy.path().join(name);
    assert!(path("pipe").metadata().unwrap().file_type().is_fifo());
    let target = fs::read_link(path("symlink")).unwrap();
    assert_eq!(target.to_str(), Some("d//./file"));
    for (name, value) in [("user.raw", "a\0b"), ("user.lines", "a\n\nb")] {
        let mut buffer = [0_u8; 16];
        let length: usize = getxattr(path("link"), name, buffer.as_mut_slice()).unwrap();
        assert_eq!(&buffer[..length], value.as_bytes());
    }
}

#[test]
fn a_copy_reports_everything_that_it_drops() {
    let source = tree();
    let (copy, warnings) = round_trip(source.path(), &TREE, ArchiveKind::Copy);
    let expected = [
        "sockets were skipped: \"socket\"",
        "named pipes were skipped: \"pipe\"",
        "hard links became separate files: \"link\"",
        "extended attributes were dropped: \"d/file\" and 1 more",
    ];
    assert_eq!(warnings, expected);
    assert_eq!(fs::read(copy.path().join("link")).unwrap(), b"content");
}

#[test]
fn a_plain_archive_is_restored_and_its_devices_are_reported() {
    let copy = tempdir().unwrap();
    let mut builder = Builder::new(Vec::new());
    for (name, entry_type) in [
        (".", EntryType::Directory),
        ("file", EntryType::Regular),
        ("device", EntryType::Char),
    ] {
        let mut header = header(copy.path(), entry_type);
        builder.append_data(&mut header, name, io::empty()).unwrap();
    }
    let bytes = builder.into_inner().unwrap();
    let warnings = unpack(bytes.as_slice(), copy.path()).unwrap();
    assert_eq!(warnings.lines(), ["device files were skipped: \"device\""]);
    assert!(copy.path().join("file").is_file());
    assert!(!copy.path().join("device").exists());
}

#[test]
fn a_sparse_file_in_pax_format_is_rejected() {
    let copy = tempdir().unwrap();
    let mut builder = Builder::new(Vec::new());
    let records = [("GNU.sparse.major", "1".as_bytes())];
    builder.append_pax_extensions(records).unwrap();
    let mut header = header(copy.path(), EntryType::Regular);
    builder.append_data(&mut header, "a", io::empty()).unwrap();
    let bytes = builder.into_inner().unwrap();
    let error = unpack(bytes.as_slice(), copy.path()).unwrap_err();
    assert!(error.to_string().contains("--format=gnu"), "{error}");
}

#[test]
fn nothing_is_extracted_from_an_entry_that_is_nested_too_deeply() {
    let copy = tempdir().unwrap();
    let mut builder = Builder::new(Vec::new());
    let mut header = header(copy.path(), EntryType::Regular);
    let name = format!("{}file", "d/".repeat(257));
    builder.append_data(&mut header, name, io::empty()).unwrap();
    let bytes = builder.into_inner().unwrap();
    let error = unpack(bytes.as_slice(), copy.path()).unwrap_err();
    assert!(error.to_string().contains("limit of 256 levels"), "{error}");
    assert_eq!(fs::read_dir(copy.path()).unwrap().count(), 0);
}

#[test]
#[ignore = "needs root: `make test`"]
fn fuzz_volume_archives() {
    let source = tree();
    let sparse = File::create(source.path().join("sparse")).unwrap();
    sparse.write_all_at(b"data", MIB).unwrap();
    symlink("..", source.path().join("e")).unwrap();
    symlink("/file", source.path().join("f")).unwrap();
    let seeds = [&TREE[..], &["sparse"], &["e", "f", "d", "d/file", "link"]]
        .map(|names| pack(source.path(), names, ArchiveKind::Backup).0);
    roadstead_fuzz::run(&seeds, |input| {
        let root = tempfile::tempdir_in("/dev/shm").unwrap();
        let outside = root.path().join("file");
        fs::create_dir(root.path().join("volume")).unwrap();
        fs::write(&outside, "content").unwrap();
        let attributes = || {
            [root.path(), &outside].map(|path| {
                let found = path.symlink_metadata().unwrap();
                (
                    found.mode(),
                    found.uid(),
                    found.nlink(),
                    found.size(),
                    found.mtime_nsec(),
                    found.ctime_nsec(),
                )
            })
        };
        let before = attributes();
        std::thread::scope(|scope| {
            // The thread has its own root directory, so that an entry that escapes cannot damage this machine.
            scope.spawn(|| {
                unshare(CloneFlags::CLONE_FS).unwrap();
                std::os::unix::fs::chroot(root.path()).expect("this test runs as root");
                std::env::set_current_dir("/").unwrap();
                unpack(
                    &roadstead_fuzz::with_tar_checksums(input)[..],
                    Path::new("/volume"),
                )
                .ok();
            });
        });
        assert_eq!(attributes(), before);
    });
}
