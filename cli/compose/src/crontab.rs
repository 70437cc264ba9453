//! Converts crontab expressions to EventBridge's form, which the control plane stores.

use std::collections::BTreeSet;

use roadstead_base::error::Error;
use roadstead_core::Timestamp;
use roadstead_core::calendar::Calendar;

const WEEKDAYS: [&str; 7] = ["SUN", "MON", "TUE", "WED", "THU", "FRI", "SAT"];

/// Converts five crontab fields or a name such as `@daily`. Any expression with parentheses is returned unchanged.
///
/// # Errors
/// Fails if the text is not a crontab expression, or EventBridge's form cannot express it.
pub fn to_expression(when: &str) -> Result<String, Error> {
    if when.contains('(') {
        return Ok(when.to_owned());
    }
    let invalid = |why: &str| Error::InvalidInput(format!("--when `{when}`: {why}"));
    let fields = match when.trim() {
        "@hourly" => "0 * * * *",
        "@daily" | "@midnight" => "0 0 * * *",
        "@weekly" => "0 0 * * 0",
        "@monthly" => "0 0 1 * *",
        "@yearly" | "@annually" => "0 0 1 1 *",
        fields => fields,
    };
    let [minute, hour, day, month, weekday] = Vec::from_iter(fields.split_whitespace())[..] else {
        return Err(invalid(
            "expected five fields such as '0 3 * * *', or 'cron(0 3 * * ? *)', 'rate(15 minutes)' or 'at(2031-01-31T08:00:00)'",
        ));
    };
    let (day, weekday) = match (day, weekday) {
        (day, "*" | "?") if day != "?" => (day, "?".to_owned()),
        ("*" | "?", weekday) => {
            let days = weekdays(weekday);
            (
                "?",
                days.ok_or_else(|| invalid("the day of the week must be 0 to 7, or SUN to SAT"))?,
            )
        }
        _ => {
            return Err(invalid(
                "cannot restrict both the day of the month and the day of the week; use two schedules",
            ));
        }
    };
    let expression = format!("cron({minute} {hour} {day} {month} {weekday} *)");
    // The control plane's error would quote the converted expression, which the user never typed.
    match Calendar::parse(&expression, None, Timestamp(0)) {
        Ok(_) => Ok(expression),
        Err(_) => Err(invalid(
            "expected minute 0-59, hour 0-23, day 1-31, month 1-12 and day of the week 0-7",
        )),
    }
}

/// Lists the days by name, because Sunday is 0 or 7 in a crontab but 1 in EventBridge.
fn weekdays(field: &str) -> Option<String> {
    let number = |text: &str| {
        let named = WEEKDAYS
            .iter()
            .position(|name| name.eq_ignore_ascii_case(text));
        named.or_else(|| text.parse().ok().filter(|day| *day <= 7))
    };
    let mut days = BTreeSet::new();
    for part in field.split(',') {
        let (range, step) = part.split_once('/').unwrap_or((part, "1"));
        let step = step.parse().ok().filter(|step| *step > 0)?;
        let (first, last) = match range.split_once('-') {
            Some((first, last)) => (number(first)?, number(last)?),
            None if range == "*" => (0, 6),
            None if part.contains('/') => (number(range)?, 7),
            None => (number(range)?, number(range)?),
        };
        let last = if last < first { last + 7 } else { last };
        days.extend((first..=last).step_by(step).map(|day| day % 7));
    }
    Some(Vec::from_iter(days.into_iter().map(|day| WEEKDAYS[day])).join(","))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn crontab_expressions_keep_their_meaning() {
        for (crontab, expected) in [
            ("*/15 * * * *", "cron(*/15 * * * ? *)"),
            ("0 3 1,15 jan *", "cron(0 3 1,15 jan ? *)"),
            ("0 8 * * 1-5", "cron(0 8 ? * MON,TUE,WED,THU,FRI *)"),
            ("0 8 * * 7", "cron(0 8 ? * SUN *)"),
            ("0 8 * * fri-sun", "cron(0 8 ? * SUN,FRI,SAT *)"),
            ("0 8 * * */3", "cron(0 8 ? * SUN,WED,SAT *)"),
            ("@weekly", "cron(0 0 ? * SUN *)"),
            ("rate(1 day)", "rate(1 day)"),
        ] {
            assert_eq!(to_expression(crontab).unwrap(), expected);
        }
    }

    #[test]
    fn unconvertible_expressions_are_rejected() {
        for (crontab, why) in [
            ("0 3 1 * 1", "use two schedules"),
            ("0 3 * * 8", "0 to 7"),
            ("0 3 * * */0", "0 to 7"),
            ("0 25 * * *", "hour 0-23"),
            ("0 3 * *", "five fields"),
            ("@reboot", "five fields"),
        ] {
            let error = to_expression(crontab).unwrap_err().to_string();
            assert!(error.contains(why), "{error}");
        }
    }
}
