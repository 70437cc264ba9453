//! Parses an image's stop signal.

use nix::sys::signal::Signal;
use tracing::warn;

/// Docker's numbers for the real-time signals, independent of this binary's libc.
const RTMIN: i32 = 34;
const RTMAX: i32 = 64;

/// Returns the number of a signal written `SIGQUIT`, `QUIT`, `3` or `SIGRTMIN+3`; SIGTERM for anything else.
#[must_use]
pub(crate) fn stop_signal(text: Option<&str>) -> i32 {
    let Some(text) = text.filter(|text| !text.is_empty()) else {
        return Signal::SIGTERM as i32;
    };
    parse(text).unwrap_or_else(|| {
        warn!(
            signal = text,
            "the image's stop signal is unknown; using SIGTERM"
        );
        Signal::SIGTERM as i32
    })
}

fn parse(text: &str) -> Option<i32> {
    let text = text.to_ascii_uppercase();
    let name = text.strip_prefix("SIG").unwrap_or(&text);
    for (prefix, base) in [("RTMIN", RTMIN), ("RTMAX", RTMAX)] {
        if let Some(offset) = name.strip_prefix(prefix) {
            let offset: i32 = if offset.is_empty() {
                0
            } else {
                offset.parse().ok()?
            };
            let number = base.saturating_add(offset);
            return (RTMIN..=RTMAX).contains(&number).then_some(number);
        }
    }
    if let Ok(number) = name.parse::<i32>() {
        return (1..=RTMAX).contains(&number).then_some(number);
    }
    let signal: Signal = format!("SIG{name}").parse().ok()?;
    Some(signal as i32)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn signals_are_read_in_every_spelling() {
        for text in ["SIGQUIT", "QUIT", "sigquit", "3"] {
            assert_eq!(stop_signal(Some(text)), 3);
        }
        assert_eq!(stop_signal(None), 15);
        assert_eq!(stop_signal(Some("SIGNONSENSE")), 15);
    }

    #[test]
    fn real_time_signals_are_read() {
        for text in ["SIGRTMIN+3", "RTMAX-27", "37"] {
            assert_eq!(stop_signal(Some(text)), 37);
        }
        assert_eq!(stop_signal(Some("SIGRTMIN")), 34);
        assert_eq!(stop_signal(Some("SIGRTMAX+1")), 15);
    }
}
