use proptest::prelude::*;
use tempfile::TempDir;

use super::*;
use crate::store::tests::{block, everything, numbered, open, stream, write};

pub(crate) fn search(folders: &[TempDir], matcher: Matcher) -> Search {
    let stores = Vec::from_iter(folders.iter().map(|folder| open(folder, u64::MAX)));
    let listings = stores
        .iter()
        .map(|store| store.list(&everything(), &(0..=i64::MAX), &matcher.prefilter()))
        .collect();
    let fetch: Fetch =
        Box::new(move |server, stream, offset| block(&stores[server], stream, offset));
    Search::new(
        Plan::new(listings, |_| Some(0)).unwrap(),
        matcher,
        0..=i64::MAX,
        fetch,
        Arc::default(),
    )
}

pub(crate) fn server_with(stream: &LogStream, lines: &str) -> TempDir {
    let folder = tempfile::tempdir().unwrap();
    write(&open(&folder, u64::MAX), stream, 0, lines, 0);
    folder
}

fn request() -> PageRequest {
    PageRequest {
        direction: Direction::OldestFirst,
        from: None,
        max_matches: usize::MAX,
        max_bytes: usize::MAX,
        context: 0,
        time: MAX_SCAN_TIME,
    }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(48))]

    /// Each line is missing on one of three servers, and the clock goes back and forth.
    #[test]
    fn pages_return_every_match_once_and_in_order(
        lines in prop::collection::vec((0..2_usize, 0..9_i64, 0..3_usize, "hit{1,20}|miss"), 1..25),
        (max_matches, max_bytes, is_backward, seconds) in (1..6_usize, 1..80_usize, any::<bool>(), 0..2_u64),
    ) {
        let folders = [(); 3].map(|()| tempfile::tempdir().unwrap());
        let stores = folders.each_ref().map(|folder| open(folder, u64::MAX));
        let (mut offsets, mut expected) = ([0; 2], Vec::new());
        for (number, (log, time, absent, text)) in lines.into_iter().enumerate() {
            let line = format!("{time} stdout {number:02} {text}\n");
            for server in (0..3).filter(|server| *server != absent) {
                write(&stores[server], &stream("web", &log.to_string()), offsets[log], &line, 0);
            }
            offsets[log] += line.len();
            expected.extend((text != "miss").then(|| (time, log, format!("{number:02} {text}"))));
        }
        expected.sort();
        let direction = if is_backward { Direction::NewestFirst } else { Direction::OldestFirst };
        let mut request = PageRequest { direction, max_matches, max_bytes, time: Duration::from_secs(seconds), ..request() };
        let (search, mut pages) = (search(&folders, Matcher::text("hit")), Vec::new());
        while pages.is_empty() || request.from.is_some() {
            let page = search.page(&request).unwrap();
            prop_assert!(page.matches.len() <= max_matches && pages.len() < 100);
            pages.insert(if is_backward { 0 } else { pages.len() }, Vec::from_iter(page.matches.into_iter().map(|found| found.line.message)));
            request.from = page.next.map(|next| Position::parse(&next.to_string()).unwrap());
        }
        prop_assert_eq!(search.histogram(10, 0).unwrap().counts.iter().sum::<u64>(), expected.len() as u64);
        prop_assert_eq!(pages.concat(), Vec::from_iter(expected.into_iter().map(|(_, _, message)| message)));
    }
}

#[test]
fn context_and_events_are_whole_at_the_edges_of_blocks() {
    let grouped = LogStream {
        multiline: Some("^line [0-9]*0 ".into()),
        ..stream("web", "1")
    };
    let folders = [server_with(&grouped, &numbered(0..20_000))];
    let matches = search(&folders, Matcher::text("line"))
        .page(&PageRequest {
            context: 2,
            ..request()
        })
        .unwrap()
        .matches;
    assert!(
        matches.len() == 2000
            && matches
                .iter()
                .all(|found| found.line.message.lines().count() == 10)
    );
    for found in &matches[2..1998] {
        let distances = found
            .before
            .iter()
            .chain(&found.after)
            .map(|line| line.timestamp - found.line.timestamp);
        assert_eq!(Vec::from_iter(distances), [-20, -10, 10, 20]);
    }
}

#[test]
fn a_damaged_block_is_read_from_the_other_copy_or_reported() {
    let folders = [(); 2].map(|()| server_with(&stream("web", "1"), &numbered(0..10_000)));
    let path = folders[0].path().join(format!("1/app/{:020}.blocks", 0));
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[500] ^= 1;
    std::fs::write(path, bytes).unwrap();
    for (servers, matches, unreadable) in [
        (2, 1, None),
        (1, 0, Some((1, "the block is damaged".to_owned()))),
    ] {
        let search = search(&folders[..servers], Matcher::text("line 7 "));
        assert_eq!(search.page(&request()).unwrap().matches.len(), matches);
        assert_eq!(*search.progress.unreadable.lock(), unreadable);
    }
}

#[test]
fn a_search_ends_at_its_time_limit_or_when_it_is_cancelled() {
    let folders = [server_with(&stream("web", "1"), &numbered(0..1))];
    let search = search(&folders, Matcher::default());
    *search.time_left.lock() = Duration::ZERO;
    assert_eq!(search.page(&request()).unwrap_err(), SearchError::Timeout);
    search.progress.is_cancelled.store(true, Relaxed);
    assert_eq!(search.histogram(1, 0).unwrap_err(), SearchError::Cancelled);
}

#[test]
fn events_of_one_millisecond_have_different_ids_across_blocks() {
    let folders = [server_with(
        &stream("web", "1"),
        &format!("5 stdout {:999}\n", "").repeat(2500),
    )];
    let matches = search(&folders, Matcher::default())
        .page(&request())
        .unwrap()
        .matches;
    assert_eq!(matches[1].id(), "1/app/5/2");
    assert_eq!(
        std::collections::BTreeSet::from_iter(matches.iter().map(Match::id)).len(),
        2500
    );
}
