use tempfile::TempDir;

use super::*;
use crate::Block;

const DAY: i64 = 86_400_000;

pub(crate) fn stream(group: &str, task: &str) -> LogStream {
    LogStream {
        cluster: "default".into(),
        group: group.into(),
        name: format!("app/{task}"),
        task: task.into(),
        container: "app".into(),
        ..LogStream::default()
    }
}

pub(crate) fn everything() -> Selector {
    Selector::Names {
        cluster: "default".into(),
        names: vec![EVERY_NAME.into()],
    }
}

pub(crate) fn open(folder: &TempDir, capacity: u64) -> LogStore {
    LogStore::open(folder.path().to_owned(), capacity).unwrap()
}

pub(crate) fn write(store: &LogStore, stream: &LogStream, begin: usize, lines: &str, now: i64) {
    store
        .append(
            stream,
            &Part {
                begin: begin as u64,
                lines: lines.into(),
            },
            now,
        )
        .unwrap();
    store.compress(None, now).unwrap();
    store.make_room(u64::MAX, now);
}

pub(crate) fn block(
    store: &LogStore,
    stream: &LogStream,
    offset: u64,
) -> io::Result<Option<Block>> {
    let decode = |stored| match stored {
        Stored::Plain(part) => Ok(Block::from_lines(
            part.begin,
            &part.lines,
            stream.multiline.as_deref(),
        )),
        Stored::Compressed { offsets, bytes } => Block::decompress(offsets, &bytes),
        Stored::Archived {
            offsets,
            object,
            bytes,
        } => Block::decompress(
            offsets,
            &segment::read_range(Path::new(&object.bucket), bytes)?,
        ),
    };
    store.read(&stream.key(), offset)?.map(decode).transpose()
}

fn whole(store: &LogStore, stream: &LogStream) -> String {
    let (mut text, mut from) = (Vec::new(), 0);
    while let Some(block) = block(store, stream, from).unwrap() {
        from = block.offsets.end;
        text.extend(block.to_lines());
    }
    String::from_utf8(text).unwrap()
}

/// Returns lines of about 120 bytes, with their number as the timestamp.
pub(crate) fn numbered(numbers: Range<u64>) -> String {
    Vec::from_iter(numbers.map(|number| {
        format!(
            "{number} stdout line {number} {:100x}\n",
            number.wrapping_mul(0x9e37_79b9_7f4a_7c15)
        )
    }))
    .concat()
}

#[test]
fn parts_that_repeat_or_overlap_are_stored_once() {
    let (folder, web) = (tempfile::tempdir().unwrap(), stream("web", "1"));
    let store = open(&folder, 1 << 20);
    for (begin, lines) in [
        (0, "a\nb\n"),
        (0, "a\nb\n"),
        (2, "b\nc\n"),
        (6, "d\n"),
        (100, "z\n"),
    ] {
        write(&store, &web, begin, lines, 0);
    }
    let store = open(&folder, 1 << 20);
    write(&store, &web, 100, "z\nend\n", 0);
    assert_eq!(whole(&store, &web), "a\nb\nc\nd\nz\nend\n");
}

#[test]
fn a_large_log_is_compressed_and_its_blocks_are_found_by_time_and_text() {
    let (folder, web) = (tempfile::tempdir().unwrap(), stream("web", "1"));
    let lines = numbered(0..20_000) + "20000 stderr segfault\n" + &numbered(20_000..50_000);
    let store = open(&folder, 1 << 30);
    write(&store, &web, 0, &lines, 0);
    store.compress(None, DAY).unwrap();
    let size = store.size();
    assert!(size < lines.len() as u64 / 4, "{size}");
    let store = open(&folder, 1 << 30);
    assert!(store.size() == size && whole(&store, &web) == lines);
    let blocks = |times, text: &str| {
        store.list(&everything(), &times, &Prefilter::Text(text.into()))[0]
            .spans
            .len()
    };
    assert_eq!(
        [
            blocks(0..=DAY, "line"),
            blocks(0..=DAY, "segfault"),
            blocks(5..=9, "")
        ],
        [6, 1, 1]
    );
}

#[test]
fn the_largest_group_loses_its_oldest_lines_and_they_are_counted() {
    let (folder, quiet, noisy) = (
        tempfile::tempdir().unwrap(),
        stream("quiet", "1"),
        stream("noisy", "2"),
    );
    let store = open(&folder, 1 << 20);
    write(&store, &quiet, 0, "1 stdout first\n", 1);
    let lines = numbered(0..100_000);
    write(&store, &noisy, 0, &lines, 2);
    let store = open(&folder, 1 << 20);
    assert!(store.size() <= 1 << 20);
    assert_eq!(whole(&store, &quiet), "1 stdout first\n");
    let (kept, usage) = (whole(&store, &noisy), store.usage());
    assert!(!kept.is_empty() && lines.ends_with(&kept));
    assert_eq!(
        usage["noisy"].losses.evicted_lines,
        100_000 - kept.lines().count() as u64
    );
    assert_eq!(
        usage["noisy"].oldest,
        Some(usage["noisy"].losses.evicted_until + 1)
    );
    assert_eq!(usage["quiet"].losses, Losses::default());
}

#[test]
fn old_lines_expire_while_their_container_keeps_writing() {
    let (folder, web) = (tempfile::tempdir().unwrap(), stream("web", "1"));
    let store = open(&folder, 1 << 30);
    for day in 0..5_u8 {
        write(
            &store,
            &web,
            usize::from(day) * 11,
            &format!("1 stdout {day}\n"),
            i64::from(day) * DAY,
        );
    }
    store.expire(|_| None, 0);
    store.expire(|_| Some(3 * DAY), 0);
    assert_eq!(whole(&store, &web), "1 stdout 3\n1 stdout 4\n");
    store.expire(|_| Some(9 * DAY), 0);
    assert!(store.size() == 0 && store.usage().is_empty() && !folder.path().join("1").exists());
}

#[test]
fn a_crash_at_any_step_of_a_compression_loses_and_repeats_nothing() {
    for damaged in [None, Some("index"), Some("blocks"), Some("filters")] {
        let (folder, web, lines) = (
            tempfile::tempdir().unwrap(),
            stream("web", "1"),
            numbered(0..1000),
        );
        let (store, plain) = (
            open(&folder, 1 << 30),
            folder.path().join(format!("1/app/{:020}", 0)),
        );
        write(&store, &web, 0, &lines, 0);
        store.compress(None, DAY).unwrap();
        fs::write(&plain, lines.clone() + "1000 std").unwrap();
        if let Some(extension) = damaged {
            fs::write(plain.with_extension(extension), "").unwrap();
        }
        let store = open(&folder, 1 << 30);
        write(&store, &web, lines.len(), &numbered(1000..1001), 0);
        store.compress(None, DAY).unwrap();
        assert!(
            whole(&open(&folder, 1 << 30), &web) == numbered(0..1001),
            "{damaged:?}"
        );
        assert_eq!(
            store.list(&everything(), &(0..=9), &Prefilter::Text("line".into()))[0]
                .spans
                .len(),
            1
        );
    }
}

#[test]
fn names_cannot_leave_the_folder_and_a_deleted_log_starts_again() {
    let (folder, web) = (tempfile::tempdir().unwrap(), stream("web", "1"));
    fs::write(folder.path().join("lost+found"), "").unwrap();
    let store = open(&folder, 1000);
    for task in ["..", "", "a/b"] {
        assert!(
            store
                .append(&stream("web", task), &Part::default(), 0)
                .is_err()
        );
    }
    write(&store, &web, 0, "a\n", 0);
    fs::remove_dir_all(folder.path().join("1")).unwrap();
    write(&store, &web, 2, "b\n", 0);
    assert_eq!((whole(&store, &web), store.size()), ("b\n".into(), 2));
}

#[test]
fn an_archived_segment_is_read_from_its_bucket_and_deleted_there() {
    let (folder, web, lines) = (
        tempfile::tempdir().unwrap(),
        stream("web", "1"),
        numbered(0..20_000),
    );
    let store = open(&folder, 1 << 30);
    write(&store, &web, 0, &lines, 5);
    assert!(store.next_upload(5).is_none());
    let (upload, before) = (store.next_upload(6).unwrap(), store.size());
    let object = Object {
        bucket: folder.path().join("a.bucket").display().to_string(),
        name: "a".into(),
    };
    let moved = fs::copy(&upload.file, &object.bucket).unwrap();
    store.finish_upload(&upload, &object).unwrap();
    let store = open(&folder, 1 << 30);
    assert!(store.size() == before - moved && whole(&store, &web) == lines);
    store.expire(|_| Some(6), 0);
    assert_eq!(store.pending_deletions().unwrap(), [object]);
}

/// The files are part of the stored format. `UPDATE=1` writes them; never change those of a release.
#[test]
fn blocks_of_format_12_are_read_and_their_filters_still_match() {
    let (folder, web) = (
        Path::new(env!("CARGO_MANIFEST_DIR")).join("fixtures/12"),
        stream("web", "1"),
    );
    let lines = "# 0 0\n7 stderr Segfault in 4bf92f3577b34da6a3ce929d0e0e4736\n7 more x\n"
        .to_owned()
        + &numbered(0..300);
    let store = LogStore::open(folder.clone(), 1 << 30).unwrap();
    if std::env::var_os("UPDATE").is_some() && !folder.exists() {
        write(&store, &web, 0, &lines, 0);
        store.compress(None, DAY).unwrap();
    }
    assert!(whole(&store, &web) == lines);
    let blocks = |text: &str| {
        store.list(&everything(), &(0..=DAY), &Prefilter::Text(text.into()))[0]
            .spans
            .len()
    };
    assert_eq!(
        ["segfault", "4bf92f3577b34da6a3ce929d0e0e4736", "deadlock"].map(blocks),
        [1, 1, 0]
    );
}
