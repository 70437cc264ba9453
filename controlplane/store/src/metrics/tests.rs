use std::ops::Range;

use tempfile::{TempDir, tempdir};

use super::*;

const DAY: u64 = 86_400;
const START: u64 = 20_000 * DAY;

fn open(directory: &TempDir) -> MetricStore {
    MetricStore::new(directory.path().to_owned(), u64::MAX, |_| true)
}

fn web() -> Series {
    Series::new("cpu", &[("service", "web")])
}

/// A sample every ten seconds, whose value is its second.
fn samples(seconds: Range<u64>) -> Batch {
    let point = |second| (web(), Point::from_value(START + second, second as f64));
    Batch::from_points(&seconds.step_by(10).map(point).collect::<Vec<_>>())
}

fn points(store: &MetricStore, tier: Tier) -> Vec<Point> {
    let found = store.read(&Selection::new(&web(), tier, 0..u64::MAX));
    found.unwrap().into_values().flatten().collect()
}

fn counts(store: &MetricStore) -> [usize; 3] {
    [Tier::SECONDS, Tier::MINUTES, Tier::HOURS].map(|tier| points(store, tier).len())
}

fn copy(from: &MetricStore, to: &MetricStore) -> usize {
    let mut pages = 0;
    for window in from.windows().unwrap().into_keys() {
        let mut next = Some(String::new());
        while let Some(begin) = next {
            let page;
            (page, next) = from.export(window, begin).unwrap();
            to.import(window.tier, &page).unwrap();
            pages += 1;
        }
    }
    pages
}

#[test]
fn every_tier_has_all_samples_in_memory_after_a_restart_and_settled() {
    let check = |store: &MetricStore| {
        assert_eq!(counts(store), [370, 62, 2]);
        let hour = points(store, Tier::HOURS)[0];
        assert_eq!(
            (hour.count, hour.mean(), hour.minimum, hour.maximum),
            (360.0, 1795.0, 0.0, 3590.0)
        );
    };
    let directory = tempdir().unwrap();
    let store = open(&directory);
    store.record(&samples(0..90)).unwrap();
    store.settle(START).unwrap();
    store.record(&samples(90..3700)).unwrap();
    check(&store);
    drop(store);
    let store = open(&directory);
    check(&store);
    store.settle(START).unwrap();
    check(&store);
}

#[test]
fn a_prefix_selects_whole_values() {
    let directory = tempdir().unwrap();
    let store = open(&directory);
    let series = |service| {
        (
            Series::new("cpu", &[("service", service), ("task", "a")]),
            Point::from_value(START, 1.0),
        )
    };
    store
        .record(&Batch::from_points(&["we", "web", "web2"].map(series)))
        .unwrap();
    assert_eq!(counts(&store), [1, 1, 1]);
    store.settle(START).unwrap();
    assert_eq!(counts(&store), [1, 1, 1]);
}

#[test]
fn tiers_expire_one_after_the_other() {
    let directory = tempdir().unwrap();
    let store = open(&directory);
    store.record(&samples(0..120)).unwrap();
    for (days, left) in [
        (1, [12, 2, 1]),
        (2, [0, 2, 1]),
        (14, [0, 2, 1]),
        (15, [0, 0, 1]),
        (366, [0, 0, 1]),
        (371, [0, 0, 0]),
    ] {
        store.settle(START + days * DAY).unwrap();
        assert_eq!(counts(&store), left, "after {days} days");
    }
}

#[test]
fn the_oldest_points_of_the_largest_tier_make_room() {
    let directory = tempdir().unwrap();
    let store = MetricStore::new(directory.path().to_owned(), 3200, |_| true);
    store.record(&samples(0..7200)).unwrap();
    store.settle(START).unwrap();
    assert_eq!(counts(&store), [360, 120, 2]);
    assert_eq!(points(&store, Tier::SECONDS)[0].at, START + 3600);
}

#[test]
fn stores_with_different_gaps_become_equal() {
    let directories = [(); 2].map(|()| tempdir().unwrap());
    let [one, other] = directories.each_ref().map(open);
    for (store, seconds) in [(&one, 0..100), (&other, 80..200)] {
        store.record(&samples(seconds)).unwrap();
        store.settle(START).unwrap();
    }
    assert_ne!(one.windows().unwrap(), other.windows().unwrap());
    copy(&one, &other);
    copy(&other, &one);
    assert_eq!(one.windows().unwrap(), other.windows().unwrap());
    assert_eq!(points(&one, Tier::HOURS)[0].count, 20.0);
}

#[test]
fn a_large_window_is_copied_in_pages() {
    let directories = [(); 2].map(|()| tempdir().unwrap());
    let [one, other] = directories.each_ref().map(open);
    let long = |name: &str| {
        (
            Series::new(&name.repeat(PAGE_BYTES / 2), &[]),
            Point::from_value(START, 1.0),
        )
    };
    one.record(&Batch::from_points(&["a", "b", "c"].map(long)))
        .unwrap();
    one.settle(START).unwrap();
    assert_eq!(copy(&one, &other), 6);
    assert_eq!(one.windows().unwrap(), other.windows().unwrap());
}

#[test]
fn added_samples_count_once_regardless_of_replication_order() {
    let directories = [(); 2].map(|()| tempdir().unwrap());
    let [one, other] = directories.each_ref().map(open);
    let first = one
        .add(vec![(web(), Point::from_value(START + 1, 2.0)); 2])
        .unwrap();
    one.settle(START).unwrap();
    let late = one
        .add(vec![(web(), Point::from_value(START + 7, -9.0))])
        .unwrap();
    for batch in [&late, &late, &first] {
        other.record(batch).unwrap();
    }
    for store in [one, other] {
        let point = points(&store, Tier::MINUTES)[0];
        assert_eq!((point.count, point.sum), (3.0, -5.0));
    }
}

#[test]
fn known_series_take_samples_when_new_ones_are_refused() {
    let directory = tempdir().unwrap();
    let store = open(&directory);
    let sample = |id: usize| {
        (
            Series::new("jobs", &[("id", &id.to_string())]),
            Point::from_value(START, 1.0),
        )
    };
    store
        .record(&Batch::from_points(
            &(0..MAX_ADDED).map(sample).collect::<Vec<_>>(),
        ))
        .unwrap();
    assert!(matches!(
        store.add(vec![sample(MAX_ADDED)]),
        Err(MetricsError::TooManyAdded)
    ));
    store.add(vec![sample(0)]).unwrap();
}

#[test]
fn without_room_the_last_half_hour_stays_in_memory() {
    let directory = tempdir().unwrap();
    let store = MetricStore::new(directory.path().to_owned(), u64::MAX, |_| false);
    assert!(matches!(
        store.record(&samples(0..3600)),
        Err(MetricsError::NoRoom)
    ));
    assert!(store.settle(START + 3600).is_err());
    assert_eq!(counts(&store), [180, 30, 1]);
}

#[test]
fn a_damaged_file_is_set_aside() {
    let damages: [fn(&mut Vec<u8>); 2] = [|file| file.fill(7), |file| file.truncate(5000)];
    for damage in damages {
        let directory = tempdir().unwrap();
        open(&directory).record(&samples(0..100)).unwrap();
        let path = directory.path().join(FILE);
        let mut file = fs::read(&path).unwrap();
        damage(&mut file);
        fs::write(&path, file).unwrap();
        let store = open(&directory);
        store.record(&samples(100..110)).unwrap();
        assert_eq!(counts(&store), [1, 1, 1]);
        assert!(directory.path().join(DAMAGED_FILE).exists());
    }
}

/// Runs of equal samples, each with its value and its number of rounds.
const RUNS: [(f64, u64); 7] = [
    (2.0, 3),
    (0.0, 40),
    (1.0, 1),
    (0.0, 2),
    (5.0, 8),
    (0.0, 700),
    (3.0, 2),
];

#[test]
fn a_repeating_zero_reads_like_a_zero_in_every_round() {
    let values = RUNS
        .into_iter()
        .chain([(0.0, 31)])
        .flat_map(|(value, rounds)| (0..rounds).map(move |_| value));
    let (directories, clock) = (
        [(); 2].map(|()| tempdir().unwrap()),
        Series::new("clock", &[]),
    );
    let [plain, sparse] = [&directories[0], &directories[1]].map(open);

    let (mut last, mut all, mut marked) = (None, Vec::new(), Vec::new());
    for (at, value) in (START..).step_by(10).zip(values) {
        let point = Point::from_value(at, value);
        all.push((web(), point));
        marked.push((clock.clone(), Point::from_value(at, 1.0)));
        if value != 0.0 {
            marked.push((web(), point));
        } else if last != Some(0.0) || at % 3600 == 0 {
            marked.push((web(), point.repeating()));
        }
        last = Some(value);

        // Rounds end up in memory, in the file, and on both sides of a flush.
        if (at - START).is_multiple_of(370) {
            plain
                .record(&Batch::from_points(&std::mem::take(&mut all)))
                .unwrap();
            sparse
                .record(&Batch::from_points(&std::mem::take(&mut marked)))
                .unwrap();
            compare(&plain, &sparse, at);
        }
        if (at - START).is_multiple_of(1110) {
            plain.settle(at).unwrap();
            sparse.settle(at).unwrap();
            compare(&plain, &sparse, at);
        }
    }
}

fn compare(plain: &MetricStore, sparse: &MetricStore, now: u64) {
    for tier in [Tier::SECONDS, Tier::MINUTES, Tier::HOURS] {
        for start in [START, START + 300, now - now % tier.step] {
            let (prefix, range) = (web(), start..now + 5000);
            let selection = Selection::new(&prefix, tier, range);
            assert_eq!(
                sparse.read(&selection).unwrap(),
                plain.read(&selection).unwrap(),
                "{selection:?} at {now}"
            );
        }
    }
}
