//! Tracks how much of a log was printed, to skip duplicates when a disconnected log is read again from the start.

/// Timestamps are microseconds since the epoch. Several lines may share one.
#[derive(Debug, Clone, Default)]
pub(super) struct Printed {
    time: i64,
    /// The number of printed lines with timestamp `time`.
    lines: usize,
    /// How many of those lines are still to be skipped after a reopen.
    again: usize,
}

impl Printed {
    /// Returns whether no line has been printed.
    pub(super) fn is_empty(&self) -> bool {
        self.lines == 0
    }

    /// Returns the timestamp of the last printed line.
    pub(super) fn time(&self) -> Option<i64> {
        (!self.is_empty()).then_some(self.time)
    }

    /// Prepares for reading the log again from the start.
    pub(super) fn reopen(&mut self) {
        self.again = self.lines;
    }

    /// Returns whether the next line is new.
    pub(super) fn pass(&mut self, time: i64) -> bool {
        if self.again > 0 {
            if time < self.time {
                return false;
            }
            if time == self.time {
                self.again -= 1;
                return false;
            }
            self.again = 0;
        }
        if time == self.time {
            self.lines += 1;
        } else {
            (self.time, self.lines) = (time, 1);
        }
        true
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reopening_a_log_prints_no_line_twice() {
        let mut printed = Printed::default();
        assert!(printed.is_empty());
        let mut read = |times: &[i64]| {
            printed.reopen();
            let new = times.iter().filter(|time| printed.pass(**time));
            new.copied().collect::<Vec<_>>()
        };
        assert_eq!(read(&[1, 2, 2]), [1, 2, 2]);
        assert_eq!(read(&[1, 2, 2, 2, 3]), [2, 3]);
        assert_eq!(read(&[1, 2, 2, 2, 3]), [0_i64; 0]);
        // The start of the log has since been discarded.
        assert_eq!(read(&[5, 5, 6]), [5, 5, 6]);
    }
}
