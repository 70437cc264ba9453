//! Round trips on real files. restic itself checks the format, and GNU tar compares directories.

mod faults;
mod fixture;

use std::fs::{self, File};
use std::io::{self, BufRead as _, Write as _};
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::process::{Command, Stdio};
use std::sync::atomic::{AtomicUsize, Ordering};

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::draft::Change;
use crate::*;
use fixture::{Fixture, fingerprint, noise, shell};

const UNUSUAL_FILES: &str = r#"
    mkdir -p a/b/c empty a.b && echo text > a/b/c/file && : > nothing && ln a/b/c/file linked && ln -s /etc/passwd link && mkfifo pipe
    echo 1 > 'quote" back\slash' && echo 2 > $'new\nline' && echo 3 > $'latin-\xe9' && echo 4 > 日本語
    chown 999:998 . linked && chmod 4750 linked && chmod 1777 empty && chmod 700 . && touch -d '1969-01-02 03:04:05.678' nothing
    python3 -c 'import os; os.setxattr("linked", "user.note", b"\0\n\xff")'
    truncate -s 30M sparse && echo end >> sparse"#;

#[test]
#[ignore = "needs root and restic: `make test-extended`"]
fn restic_checks_and_restores_a_snapshot() -> io::Result<()> {
    let fixture = Fixture::new()?;
    shell(&fixture.volume, UNUSUAL_FILES)?;
    fs::write(fixture.volume.join("large"), noise(1, 10 << 20))?;
    let snapshot = fixture.snapshot()?;

    fixture.restic("check --read-data")?;
    fixture.restic("restore latest --target by-restic")?;
    let (expected, restored) = (fingerprint(&fixture.volume)?, fixture.restore(snapshot.id)?);
    assert_eq!(
        fingerprint(&fixture.root().join("by-restic/data"))?,
        expected
    );
    assert_eq!(fingerprint(&restored)?, expected);
    assert!(restored.join("sparse").metadata()?.blocks() < 1000);
    Ok(())
}

#[test]
#[ignore = "needs restic: `make test-extended`"]
fn a_second_snapshot_stores_only_changes_and_pruning_frees_the_first() -> io::Result<()> {
    let fixture = Fixture::new()?;
    let data = noise(1, 12 << 20);
    fs::write(fixture.volume.join("table"), &data)?;
    let first = fixture.snapshot()?;
    fs::write(
        fixture.volume.join("table"),
        [b"inserted", &data[..3 << 20]].concat(),
    )?;
    let second = fixture.snapshot()?;
    assert!(
        second.is_manual && second.added_bytes < 2 << 20,
        "{second:?}"
    );

    assert_eq!(
        fixture
            .repository()?
            .prune(&[first.id], &Progress::default())?,
        [second]
    );
    assert!(
        fixture
            .directory()
            .list(FileKind::Pack)?
            .iter()
            .map(|(_, size)| size)
            .sum::<u64>()
            < 4 << 20
    );
    fixture.restic("check --read-data")?;
    assert_eq!(
        fingerprint(&fixture.restore(second.id)?)?,
        fingerprint(&fixture.volume)?
    );

    fixture
        .repository()?
        .prune(&[second.id], &Progress::default())?;
    assert!(!fixture.directory().root.exists());
    Ok(())
}

#[test]
fn a_change_in_place_does_not_shift_later_chunks() -> io::Result<()> {
    let fixture = Fixture::new()?;
    // Repeated data has no cut points, and the odd length makes every chunk different.
    let mut data = noise(1, 20_001).repeat(2000);
    fs::write(fixture.volume.join("table"), &data)?;
    fixture.snapshot()?;
    data[..2 << 20].copy_from_slice(&noise(2, 2 << 20));
    fs::write(fixture.volume.join("table"), &data)?;
    let second = fixture.snapshot()?;
    assert!(second.added_bytes < (2 << 20) + 100_000, "{second:?}");
    assert!(fs::read(fixture.restore(second.id)?.join("table"))? == data);
    Ok(())
}

fn change_randomly(fixture: &Fixture, random: &mut StdRng) -> io::Result<()> {
    for _ in 0..6 {
        let [path, other] =
            [(); 2].map(|()| fixture.volume.join(random.random_range(0..4).to_string()));
        let file = File::options()
            .write(true)
            .create(true)
            .truncate(false)
            .open(&path)?;
        let (offset, length) = (
            random.random_range(0..3 << 20),
            random.random_range(1..400_000),
        );
        let punch = rustix::fs::FallocateFlags::PUNCH_HOLE | rustix::fs::FallocateFlags::KEEP_SIZE;
        match random.random_range(0..9) {
            0 => fs::remove_file(path)?,
            1 => fs::rename(path, other)?,
            2 if !other.exists() => fs::hard_link(path, other)?,
            3 => file.set_len(offset)?,
            4 => rustix::fs::fallocate(&file, punch, offset / 2, offset + 1)?,
            _ => file.write_all_at(&noise(offset, length), offset)?,
        }
    }
    if random.random() {
        fixture.settle()
    } else {
        Ok(())
    }
}

#[test]
fn a_snapshot_has_exactly_the_files_at_the_freeze() -> io::Result<()> {
    check_freezes(&Fixture::new()?, 12)
}

#[test]
#[ignore = "needs root and XFS: `make test-extended`"]
fn a_snapshot_on_xfs_has_exactly_the_files_at_the_freeze() -> io::Result<()> {
    check_freezes(&Fixture::on("xfs")?, 30)
}

#[test]
#[ignore = "needs btrfs: `make test-long`"]
fn a_snapshot_on_btrfs_has_exactly_the_files_at_the_freeze() -> io::Result<()> {
    check_freezes(&Fixture::on("btrfs")?, 30)?;
    let without_copy_on_write = Fixture::on("btrfs")?;
    shell(&without_copy_on_write.volume, "chattr +C .")?;
    check_freezes(&without_copy_on_write, 30)
}

fn check_freezes(fixture: &Fixture, rounds: i64) -> io::Result<()> {
    let (mut random, progress) = (StdRng::seed_from_u64(44), Progress::default());
    for round in 0..rounds {
        let repository = fixture.repository()?;
        let mut capture =
            Capture::new(&fixture.volume, &fixture.new_path(), &repository, &progress)?;
        capture.store_quiet_files()?;
        change_randomly(fixture, &mut random)?;
        capture.prepare_pause()?;
        change_randomly(fixture, &mut random)?;
        capture.freeze()?;
        let expected = fingerprint(&fixture.volume)?;
        change_randomly(fixture, &mut random)?;
        assert_eq!(
            fingerprint(&fixture.restore(capture.finish(Origin {
                taken_at_ms: round,
                ..Origin::default()
            })?)?)?,
            expected,
            "round {round}"
        );
    }
    Ok(())
}

#[test]
#[ignore = "needs Python: `make test-extended`"]
fn a_write_through_a_memory_map_is_noticed() -> io::Result<()> {
    let fixture = Fixture::new()?;
    fs::write(fixture.volume.join("mapped"), "-")?;
    let script = "import mmap, sys\nfile = open('mapped', 'r+b')\npage = mmap.mmap(file.fileno(), 0)\nfor line in sys.stdin: page[0] = ord(line[0]); print(flush=True)";
    let mut writer = Command::new("python3")
        .args(["-c", script])
        .current_dir(&fixture.volume)
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()?;
    let mut confirmations = io::BufReader::new(writer.stdout.take().expect("piped")).lines();
    for letter in ["a", "b"] {
        writeln!(writer.stdin.as_ref().expect("piped"), "{letter}")?;
        confirmations.next().transpose()?;
        assert_eq!(
            fs::read_to_string(fixture.restore(fixture.snapshot()?.id)?.join("mapped"))?,
            letter
        );
    }
    writer.wait().map(drop)
}

/// A draft behind the encoding that agents use.
struct Remote(Draft, AtomicUsize);

impl Sink for Remote {
    fn apply(&self, batch: Batch) -> io::Result<()> {
        let encoded = batch.encode()?;
        self.1.fetch_add(encoded.len(), Ordering::Relaxed);
        self.0.apply(Batch::decode(&encoded)?)
    }
}

#[test]
#[ignore = "needs root and Python: `make test-extended`"]
fn a_mirror_is_exact_and_its_last_pass_sends_only_changed_blocks() -> io::Result<()> {
    let (fixture, mut random, progress) = (
        Fixture::new()?,
        StdRng::seed_from_u64(45),
        Progress::default(),
    );
    shell(&fixture.volume, UNUSUAL_FILES)?;
    fs::write(fixture.volume.join("table"), noise(1, 3 << 20))?;
    for round in 0..4 {
        let (mut mirror, mut source, remote) = (
            Mirror::default(),
            Source::open(&fixture.volume)?,
            Remote(Draft::create(fixture.new_path())?, 0.into()),
        );
        for _ in 0..8 {
            change_randomly(&fixture, &mut random)?;
            mirror.catch_up(&mut source, &remote, &progress)?;
        }
        File::options()
            .write(true)
            .open(fixture.volume.join("table"))?
            .write_all_at(&[round; 9], 1 << 20)?;
        remote.1.store(0, Ordering::Relaxed);
        mirror.finish(&source, &remote, &progress)?;
        assert!(remote.1.load(Ordering::Relaxed) < 16 << 10);
        let copy = fixture.new_path();
        remote.0.commit(&copy)?;
        assert_eq!(
            fingerprint(&copy)?,
            fingerprint(&fixture.volume)?,
            "round {round}"
        );
    }
    Ok(())
}

#[test]
fn symbolic_links_lead_out_of_neither_a_source_nor_a_draft() -> io::Result<()> {
    let fixture = Fixture::new()?;
    shell(
        &fixture.volume,
        "mkdir directory && echo secret > directory/file",
    )?;
    let source = Source::open(&fixture.volume)?;
    let before = source.list()?;
    shell(
        &fixture.volume,
        r#"mv directory ../outside && ln -s "$PWD/../outside" directory"#,
    )?;
    assert!(source.open_file(&before[2])?.is_none());

    let draft = Draft::create(fixture.new_path())?;
    Batch::send_all(
        source
            .list()?
            .into_iter()
            .map(|entry| Change::Add(Box::new(entry))),
        &draft,
    )?;
    for path in [
        "directory/new",
        "../new",
        "..",
        &fixture.new_path().to_string_lossy(),
    ] {
        let entry = source::Entry {
            path: path.into(),
            ..before[1].clone()
        };
        let error = Batch::send_all([Change::Add(Box::new(entry))], &draft).expect_err(path);
        assert!(error.to_string().ends_with("outside the volume"), "{error}");
    }
    Ok(())
}

/// The archive must never be replaced: users' repositories depend on this key derivation and layout.
#[test]
#[ignore = "needs root and restic: `make test-extended`"]
fn a_repository_of_version_0_3_0_is_restored_and_extended() -> io::Result<()> {
    let fixture = Fixture::new()?;
    let archive = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/src/tests/repository-0.3.0.tar.gz"
    );
    shell(fixture.root(), &format!("tar -xf '{archive}'"))?;
    let stored = fixture.repository()?.checked_snapshots()?.remove(0);
    assert!(stored.is_manual && !stored.is_damaged);
    let attributes = shell(
        &fixture.restore(stored.id)?,
        "seq 1000 | cmp - link && stat -c '%u %g %a' tables/rows",
    )?;
    assert_eq!(attributes, "999 998 640\n");
    fixture.snapshot()?;
    fixture.restic("check --read-data").map(drop)
}
