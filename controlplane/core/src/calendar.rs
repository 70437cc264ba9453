//! EventBridge schedule expressions: `cron(0 3 * * ? *)`, `rate(5 minutes)`, `at(2031-01-31T08:00:00)`.
//!
//! Expressions are evaluated only when proposing a command, never in `apply`, so time zone updates cannot affect log
//! replay.

use std::time::Duration;

use croner::Cron;
use croner::parser::{CronParser, FixedTimeRule};
use jiff::ZonedDateTime;
use jiff::civil::DateTime;

use crate::Timestamp;

/// How late a scheduled action may still run after a delay caused by a missing leader or insufficient capacity.
pub const MAX_SCHEDULE_DELAY: Duration = Duration::from_secs(60 * 60);
const MAX_EXPRESSION_LENGTH: usize = 256;

/// A parsed schedule expression.
#[derive(Debug, Clone)]
pub enum Calendar {
    At(Timestamp),
    Rate {
        origin: Timestamp,
        milliseconds: i64,
    },
    Cron {
        cron: Box<Cron>,
        timezone: String,
    },
}

impl Calendar {
    /// Parses an expression in a time zone (UTC by default). Rates count from `origin`.
    ///
    /// # Errors
    /// Returns a message that describes the expected input.
    pub fn parse(
        expression: &str,
        timezone: Option<&str>,
        origin: Timestamp,
    ) -> Result<Self, String> {
        let timezone = timezone.unwrap_or("UTC");
        if expression.len().max(timezone.len()) > MAX_EXPRESSION_LENGTH {
            return Err(format!(
                "a schedule expression and a time zone may have at most {MAX_EXPRESSION_LENGTH} characters"
            ));
        }
        if zoned(Timestamp(0), timezone).is_none() {
            return Err(format!(
                "time zone '{timezone}' is unknown; give a name such as Europe/Berlin"
            ));
        }
        let parts = expression
            .strip_suffix(')')
            .and_then(|rest| rest.split_once('('));
        let read = match parts {
            Some(("at", time)) => {
                at(time, timezone).ok_or_else(|| "expected at(yyyy-mm-ddThh:mm:ss)".to_owned())
            }
            Some(("rate", every)) => rate(every, origin).ok_or_else(|| {
                "expected a positive number of minutes, hours or days, as in rate(5 minutes)"
                    .to_owned()
            }),
            Some(("cron", fields)) => cron(fields, timezone),
            _ => {
                Err("expected cron(...), rate(...) or at(...), as in cron(0 3 * * ? *)".to_owned())
            }
        };
        read.map_err(|why| format!("schedule expression '{expression}' is not valid: {why}"))
    }

    /// Returns the first occurrence after `time`.
    #[must_use]
    pub fn next_after(&self, time: Timestamp) -> Option<Timestamp> {
        match self {
            Self::At(at) => Some(*at).filter(|at| time < *at),
            Self::Rate {
                origin,
                milliseconds,
            } => match self.last_until(time) {
                Some(last) => last.0.checked_add(*milliseconds).map(Timestamp),
                None => Some(*origin),
            },
            Self::Cron { cron, timezone } => {
                // The search fails if there are no more occurrences.
                let found = cron.find_next_occurrence(&zoned(time, timezone)?, false);
                found.ok().as_ref().map(stamp)
            }
        }
    }

    /// Returns the last occurrence at or before `time`.
    #[must_use]
    pub fn last_until(&self, time: Timestamp) -> Option<Timestamp> {
        match self {
            Self::At(at) => Some(*at).filter(|at| *at <= time),
            Self::Rate {
                origin,
                milliseconds,
            } => (*origin <= time)
                .then(|| Timestamp(time.0 - time.0.saturating_sub(origin.0) % milliseconds)),
            Self::Cron { cron, timezone } => {
                let found = cron.find_previous_occurrence(&zoned(time, timezone)?, true);
                found.ok().as_ref().map(stamp)
            }
        }
    }
}

fn zoned(time: Timestamp, timezone: &str) -> Option<ZonedDateTime> {
    let second = jiff::Timestamp::from_second(time.0 / 1000).ok()?;
    second.in_tz(timezone).ok()
}

fn stamp(time: &ZonedDateTime) -> Timestamp {
    Timestamp(time.timestamp().as_millisecond())
}

fn at(time: &str, timezone: &str) -> Option<Calendar> {
    // Check the length, because the parser would silently ignore a trailing UTC offset.
    let time: DateTime = time
        .parse()
        .ok()
        .filter(|_| time.len() == "yyyy-mm-ddThh:mm:ss".len())?;
    Some(Calendar::At(stamp(&time.in_tz(timezone).ok()?)))
}

fn rate(every: &str, origin: Timestamp) -> Option<Calendar> {
    let (count, unit) = every.split_once(' ')?;
    let count = count
        .parse::<u32>()
        .ok()
        .filter(|count| (1..=1_000_000).contains(count))?;
    let minutes = match unit {
        "minute" | "minutes" => 1,
        "hour" | "hours" => 60,
        "day" | "days" => 24 * 60,
        _ => return None,
    };
    let milliseconds = i64::from(count) * minutes * 60_000;
    Some(Calendar::Rate {
        origin,
        milliseconds,
    })
}

fn cron(text: &str, timezone: &str) -> Result<Calendar, String> {
    let mut fields: Vec<&str> = text.split_whitespace().collect();
    // The year is optional in Application Auto Scaling.
    let ([_, _, day, _, weekday] | [_, _, day, _, weekday, _]) = fields[..] else {
        return Err("expected cron(minutes hours day-of-month month day-of-week year)".to_owned());
    };
    if (day == "?") == (weekday == "?") {
        return Err(
            "either day-of-month or day-of-week must be ?, as in cron(0 3 * * ? *)".to_owned(),
        );
    }
    let hours = Vec::from_iter(fields[1].split(',').map(split_at_midnight)).join(",");
    fields[1] = &hours;
    // Sunday is 1, and 0/15 means every 15, starting at 0.
    let parser = CronParser::builder()
        .alternative_weekdays(true)
        .sloppy_ranges(true)
        .fixed_time_rule(FixedTimeRule::NoWildcard)
        .build();
    let cron = parser
        .parse(&format!("0 {}", fields.join(" ")))
        .map_err(|error| error.to_string())?;
    Ok(Calendar::Cron {
        cron: Box::new(cron),
        timezone: timezone.to_owned(),
    })
}

/// Splits an hour range that wraps, such as `20-2`, in two. EventBridge accepts these, but the parser does not.
fn split_at_midnight(hours: &str) -> String {
    let ends = hours
        .split_once('-')
        .map(|(from, to)| (from.parse::<u8>(), to.parse::<u8>()));
    match ends {
        Some((Ok(from), Ok(to))) if from > to => format!("{from}-23,0-{to}"),
        _ => hours.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn time(text: &str) -> Timestamp {
        let time: jiff::Timestamp = format!("2030-{text}:00Z").parse().unwrap();
        Timestamp(time.as_millisecond())
    }

    #[test]
    fn expressions_have_the_semantics_of_eventbridge() {
        let tuesday = time("01-01T12:07");
        for (expression, next) in [
            ("cron(0/15 * * * ? *)", "01-01T12:15"),
            ("cron(0 10 * * ? *)", "01-02T10:00"),
            ("cron(0 18 ? * MON-FRI *)", "01-01T18:00"),
            ("cron(0 8 ? * 1 *)", "01-06T08:00"),
            ("cron(0 8 L FEB ? 2030)", "02-28T08:00"),
            ("cron(0 8 ? * 6L *)", "01-25T08:00"),
            ("cron(0 8 ? * 3#2 *)", "01-08T08:00"),
            ("cron(0 8 5W * ? *)", "01-04T08:00"),
            ("cron(0/30 20-2 ? * MON-FRI *)", "01-01T20:00"),
            ("rate(2 hours)", "01-01T14:07"),
            ("at(2030-05-06T07:08:00)", "05-06T07:08"),
        ] {
            let calendar = Calendar::parse(expression, None, tuesday).unwrap();
            let next = time(next);
            assert_eq!(calendar.next_after(tuesday), Some(next), "{expression}");
            assert_eq!(
                calendar.last_until(Timestamp(next.0 + 500)),
                Some(next),
                "{expression}"
            );
            assert_ne!(calendar.next_after(next), Some(next), "{expression}");
        }
    }

    #[test]
    fn a_daily_time_comes_once_on_the_days_when_clocks_change() {
        let calendar =
            Calendar::parse("cron(30 2 * * ? *)", Some("Europe/Berlin"), Timestamp(0)).unwrap();
        let next = |after| calendar.next_after(time(after)).unwrap();
        assert_eq!(next("03-30T12:00"), time("03-31T01:00"));
        assert_eq!(next("10-26T12:00"), time("10-27T00:30"));
        assert_eq!(next("10-27T00:30"), time("10-28T01:30"));
    }

    #[test]
    fn mistakes_are_refused() {
        for expression in [
            "0 3 * * *",
            "cron(0 3 * * *)",
            "cron(61 3 * * ? *)",
            "cron(*/0 3 * * ? *)",
            "rate(0 days)",
            "rate(5 seconds)",
            "at(2030-05-06T07:08:00+02:00)",
        ] {
            assert!(
                Calendar::parse(expression, None, Timestamp(0)).is_err(),
                "{expression}"
            );
        }
        assert!(Calendar::parse("rate(1 day)", Some("Mars/Olympus"), Timestamp(0)).is_err());
    }
}
