use super::*;

const CLIENT: Duration = Duration::from_secs(60);
const TARGET: Duration = Duration::from_secs(10);

/// Returns a clock that began a while ago.
fn clock() -> Clock {
    let mut clock = Clock::new(Limits {
        idle: CLIENT,
        silence: TARGET,
        least_rate: 1000,
    });
    clock.born = clock.born.checked_sub(2 * CLIENT).unwrap();
    clock.end();
    clock
}

/// Sets the last activity to `by` ago.
fn lag(clock: &Clock, by: Duration) -> Instant {
    let since = Instant::now().checked_sub(by).unwrap();
    clock.quiet_since.store(clock.since_born(since), Relaxed);
    clock.quiet_since()
}

#[test]
fn a_client_that_sends_nothing_is_over_after_its_timeout() {
    let clock = clock();
    let since = clock.quiet_since();
    assert_eq!(clock.latest(since), since + TARGET);
    assert_eq!(clock.due(since + TARGET), Due::At(since + 2 * TARGET));
    let late = since + CLIENT - TARGET / 2;
    assert_eq!(clock.due(late), Due::At(since + CLIENT));
    assert_eq!(clock.due(since + CLIENT), Due::Over(Stage::Idle));
    clock.read(1);
    assert_eq!(clock.due(since + CLIENT), Due::Over(Stage::Head));
}

#[test]
fn a_connection_is_unused_when_nothing_is_half_done() {
    let clock = clock();
    let second = Duration::from_secs(1);
    let later = clock.quiet_since() + second;
    assert!(clock.is_unused(later, second) && !clock.is_unused(later, 2 * second));
    clock.read(1);
    assert!(!clock.is_unused(later, second), "a head has begun");
    clock.end();
    assert!(clock.is_unused(later + second, second));
    clock.begin();
    assert!(!clock.is_unused(later, second), "a request is under way");
}

#[test]
fn a_request_on_which_nothing_moves_expires_and_then_loses_its_connection() {
    let clock = clock();
    let begun = clock.begin();
    assert!(matches!(clock.due(begun + TARGET / 2), Due::At(_)));
    assert!(!clock.is_expired());
    let late = begun + TARGET + Duration::from_millis(1);
    assert_eq!(clock.due(late), Due::Expired(late + TARGET));
    assert!(clock.is_expired());
    assert!(matches!(clock.due(late + TARGET / 2), Due::At(_)));
    assert_eq!(clock.due(late + TARGET), Due::Over(Stage::Expired));
    assert_eq!(clock.stage(), Stage::Over);
}

#[test]
fn a_client_that_has_ended_its_side_has_less_time_unless_it_still_reads() {
    let clock = clock();
    clock.half_close();
    let since = clock.begin();
    assert_eq!(clock.due(since), Due::At(since + HALF_CLOSED));
    assert_eq!(clock.due(since + HALF_CLOSED), Due::Over(Stage::Exchange));
    let since = clock.begin();
    clock.wrote(&Poll::Pending);
    assert!(matches!(clock.due(since + HALF_CLOSED), Due::At(_)));
    assert_eq!(clock.due(since + TARGET), Due::Over(Stage::Blocked));
}

#[test]
fn a_client_that_does_not_read_ends_without_a_word() {
    let clock = clock();
    let begun = clock.begin();
    clock.wrote(&Poll::Pending);
    assert!(matches!(clock.due(begun + TARGET / 2), Due::At(_)));
    assert_eq!(clock.due(begun + TARGET), Due::Over(Stage::Blocked));
    assert_eq!(clock.stage(), Stage::Over);
}

#[test]
fn a_byte_of_a_body_that_trickles_in_buys_its_time_and_no_more() {
    let clock = clock();
    clock.begin();
    clock.upload();
    let before = lag(&clock, TARGET);
    clock.read(1);
    assert_eq!(clock.quiet_since(), before + Duration::from_millis(1));
    clock.read(1_000_000);
    assert!(
        clock.quiet_since() > before + TARGET,
        "nobody buys the future"
    );
    assert!(clock.quiet_since() <= Instant::now());
    let before = lag(&clock, TARGET);
    clock.uploaded();
    assert!(
        clock.quiet_since() >= before + TARGET,
        "the target has its whole time"
    );
}

#[test]
fn a_client_that_takes_little_lags_and_one_that_is_given_little_does_not() {
    let clock = clock();
    clock.begin();
    let before = lag(&clock, TARGET);
    clock.wrote(&Poll::Ready(Ok(1)));
    assert!(clock.quiet_since() >= before + TARGET);
    let before = lag(&clock, TARGET);
    clock.wrote(&Poll::Pending);
    clock.wrote(&Poll::Ready(Ok(1)));
    assert_eq!(clock.quiet_since(), before + Duration::from_millis(1));
}

#[test]
fn a_client_that_sends_before_it_reads_buys_time_by_what_it_sends() {
    let clock = clock();
    clock.begin();
    clock.upload();
    let before = lag(&clock, TARGET);
    clock.wrote(&Poll::Pending);
    clock.read(1);
    assert_eq!(clock.quiet_since(), before + Duration::from_millis(1));
}

#[test]
fn a_request_that_may_be_silent_does_not_expire() {
    let clock = clock();
    let begun = clock.begin();
    clock.stop();
    clock.wrote(&Poll::Pending);
    assert!(matches!(clock.due(begun + 10 * TARGET), Due::At(_)));
    clock.begin();
    let late = Instant::now() + 10 * TARGET;
    assert!(matches!(clock.due(late), Due::Expired(_)));
}

#[test]
fn the_idle_timeout_starts_when_a_slow_client_has_its_response() {
    let clock = clock();
    clock.begin();
    lag(&clock, TARGET);
    let before = Instant::now();
    clock.end();
    assert!(clock.quiet_since() >= before);
}
