//! Interrupted jobs and damaged repositories.

use std::ops::Range;
use std::path::PathBuf;
use std::sync::atomic::{AtomicIsize, Ordering};
use std::{fs, io};

use super::fixture::{Fixture, PASSWORD, fingerprint, noise};
use crate::*;

/// After a number of changes, it corrupts every write and fails every deletion.
struct Failing(Directory, AtomicIsize);

impl Backend for Failing {
    fn list(&self, kind: FileKind) -> io::Result<Vec<(Id, u64)>> {
        self.0.list(kind)
    }

    fn read(&self, file: RepositoryFile, range: Range<u64>) -> io::Result<Vec<u8>> {
        self.0.read(file, range)
    }

    fn write(&self, file: RepositoryFile, mut data: Vec<u8>) -> io::Result<()> {
        data[0] ^= u8::from(self.1.fetch_sub(1, Ordering::Relaxed) <= 0);
        self.0.write(file, data)
    }

    fn remove(&self, file: RepositoryFile) -> io::Result<()> {
        if self.1.fetch_sub(1, Ordering::Relaxed) <= 0 {
            Err(io::Error::other("lost in transit"))
        } else {
            self.0.remove(file)
        }
    }
}

fn largest(fixture: &Fixture, kind: FileKind) -> io::Result<PathBuf> {
    let (id, _) = fixture
        .directory()
        .list(kind)?
        .into_iter()
        .max_by_key(|(_, size)| *size)
        .expect("there is a file");
    Ok(fixture.directory().root.join(kind.file(id).to_string()))
}

fn flip_bit(path: PathBuf) -> io::Result<()> {
    let mut data = fs::read(&path)?;
    data[100] ^= 1;
    fs::write(path, data)
}

#[test]
fn a_failure_at_any_step_of_a_snapshot_or_a_prune_leaves_other_snapshots_usable() -> io::Result<()>
{
    for steps in 0.. {
        let fixture = Fixture::new()?;
        fs::write(fixture.volume.join("kept"), noise(1, 1000))?;
        let write_and_snapshot = |seed, repository: &Repository| {
            fs::write(fixture.volume.join("changed"), noise(seed, 9000))?;
            fixture.snapshot_to(repository)
        };
        let (expired, kept) = (
            write_and_snapshot(2, &fixture.repository()?)?,
            write_and_snapshot(3, &fixture.repository()?)?,
        );
        let expected = fingerprint(&fixture.volume)?;
        let failing = Repository::open(
            Box::new(Failing(fixture.directory(), steps.into())),
            PASSWORD,
        )?;
        let outcome = write_and_snapshot(4, &failing)
            .and_then(|_| failing.prune(&[expired.id], &Progress::default()));

        assert_eq!(
            fingerprint(&fixture.restore(kept.id)?)?,
            expected,
            "after {steps} steps"
        );
        assert_eq!(
            fixture
                .repository()?
                .scrub(usize::MAX, &Progress::default())?,
            0,
            "after {steps} steps"
        );
        assert!(
            fixture
                .repository()?
                .prune(&[expired.id], &Progress::default())?
                .iter()
                .all(|snapshot| !snapshot.is_damaged)
        );
        let Err(error) = outcome else {
            assert!(steps > 10);
            break;
        };
        assert!(error.to_string().contains("in transit"), "{error}");
    }
    Ok(())
}

#[test]
#[ignore = "needs restic: `make test-extended`"]
fn the_next_snapshot_repairs_a_damaged_truncated_or_deleted_pack() -> io::Result<()> {
    let faults: [fn(PathBuf) -> io::Result<()>; 3] = [
        flip_bit,
        |path| fs::File::options().write(true).open(path)?.set_len(1 << 20),
        fs::remove_file,
    ];
    for fault in faults {
        let fixture = Fixture::new()?;
        fs::write(fixture.volume.join("table"), noise(1, 2 << 20))?;
        let first = fixture.snapshot()?;
        fault(largest(&fixture, FileKind::Pack)?)?;
        let error = fixture.restore(first.id).expect_err("it is damaged");
        assert!(
            is_damage(&error)
                && error
                    .to_string()
                    .starts_with("cannot restore \"table\": chunk "),
            "{error}"
        );

        let repository = fixture.repository()?;
        assert_eq!(repository.scrub(usize::MAX, &Progress::default())?, 1);
        assert!(repository.checked_snapshots()?[0].is_damaged);
        fixture.snapshot_to(&repository)?;
        assert!(!repository.checked_snapshots()?[0].is_damaged);
        assert_eq!(
            fingerprint(&fixture.restore(first.id)?)?,
            fingerprint(&fixture.volume)?
        );
        fixture.restic("check --read-data")?;
    }
    Ok(())
}

#[test]
fn a_damaged_index_or_key_file_loses_nothing_and_a_wrong_password_opens_nothing() -> io::Result<()>
{
    let fixture = Fixture::new()?;
    fs::write(fixture.volume.join("table"), "rows")?;
    let snapshot = fixture.snapshot()?;
    for kind in [FileKind::Key, FileKind::Index] {
        flip_bit(largest(&fixture, kind)?)?;
        assert_eq!(
            fingerprint(&fixture.restore(snapshot.id)?)?,
            fingerprint(&fixture.volume)?
        );
        let error = Repository::open(Box::new(fixture.directory()), "wrong")
            .expect_err("the password is wrong");
        assert!(error.to_string().contains("another key"), "{error}");
    }
    Ok(())
}
