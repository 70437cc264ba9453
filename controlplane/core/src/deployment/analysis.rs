//! Detects regressions in a new revision by comparing its load balancer counters with the old revision's.
//!
//! A difference must be both large enough to matter and statistically significant. See docs/design/0021. Both revisions
//! are measured over the same period, so a shared cause such as a slow database counts against neither.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use crate::Timestamp;
use crate::state::service::TrafficAnalysis;
use crate::state::service::comparison::{Comparison, Summary, Verdict};

const SLOT: Duration = Duration::from_secs(15);
/// Five minutes.
const MAX_SLOTS: usize = 20;
/// Minimum requests per revision for a verdict.
const MIN_REQUESTS: u64 = 30;
const MIN_ERRORS: u64 = 5;
/// If the old revision now gets little or no traffic, up to this many of its earlier requests form the baseline.
const BASELINE_REQUESTS: u64 = 1000;
/// Log-likelihood ratio threshold. Identical revisions reach it in about one of 250,000 comparisons.
const SIGNIFICANT: f64 = 10.0;
/// Minimum observation time for a latency verdict. Slow responses come in bursts, especially while caches are cold.
const MIN_LATENCY_WINDOW: Duration = Duration::from_secs(15);
/// Smaller latency increases are ignored, regardless of the ratio.
const NOTICEABLE_MICROSECONDS: u64 = 5_000;
pub(super) const DEFAULT_ERROR_PERMILLE: u32 = 10;
/// Between one and two steps of the load balancers' histogram buckets.
const DEFAULT_LATENCY_PERCENT: u32 = 180;

/// Response statistics for one deployment's tasks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ResponseStats {
    pub requests: u64,
    /// Requests that got a 5xx response or no response.
    pub errors: u64,
    /// Latency histogram, keyed by each bucket's lower and upper bound in microseconds.
    pub latencies: BTreeMap<(u64, u64), u64>,
}

/// A sliding window over the last minutes in which a deployment received requests.
#[derive(Debug, Clone, Default)]
pub struct Window {
    /// Newest first, each with the time of its first report.
    slots: VecDeque<(Timestamp, ResponseStats)>,
    newest: Timestamp,
    total: Rate,
}

impl Window {
    /// Adds the counts since the last report.
    pub fn add(&mut self, answers: &ResponseStats, now: Timestamp) {
        if answers.requests == 0 {
            return;
        }
        self.newest = now;
        self.total = self.total + answers.rate();
        match self.slots.front_mut() {
            Some((began, slot)) if now.distance(*began) < SLOT => slot.add(answers),
            Some(_) | None => self.slots.push_front((now, answers.clone())),
        }
        self.slots.truncate(MAX_SLOTS);
    }

    #[must_use]
    pub fn total(&self) -> Rate {
        self.total
    }

    /// Returns the errors in the latest slots that have enough requests together.
    #[must_use]
    pub fn latest(&self) -> Rate {
        let rates = self.slots.iter().map(|(_, slot)| slot.rate());
        rates.fold(Rate::default(), |sum, rate| {
            if sum.of < MIN_REQUESTS {
                sum + rate
            } else {
                sum
            }
        })
    }
}

/// Compares two revisions; `None` while the new one has had no request.
#[must_use]
pub fn compare(new: &Window, old: &Window, analysis: TrafficAnalysis) -> Option<Comparison> {
    let (began, _) = new.slots.back()?;
    let (mut ours, mut theirs) = (ResponseStats::default(), ResponseStats::default());
    for (_, slot) in &new.slots {
        ours.add(slot);
    }
    let wanted = ours.requests.clamp(MIN_REQUESTS, BASELINE_REQUESTS);
    for (at, slot) in &old.slots {
        if at.after(SLOT) > *began || theirs.requests < wanted {
            theirs.add(slot);
        }
    }
    let verdict = if ours.requests.min(theirs.requests) < MIN_REQUESTS {
        Verdict::TooFewRequests
    } else if has_more_errors(&ours, &theirs, analysis) {
        Verdict::MoreErrors
    } else if new.newest.since(*began) >= MIN_LATENCY_WINDOW && is_slower(&ours, &theirs, analysis)
    {
        Verdict::Slower
    } else {
        Verdict::NotWorse
    };
    Some(Comparison {
        new: ours.summary(),
        old: theirs.summary(),
        verdict,
    })
}

fn has_more_errors(new: &ResponseStats, old: &ResponseStats, analysis: TrafficAnalysis) -> bool {
    let margin = f64::from(analysis.error_permille.unwrap_or(DEFAULT_ERROR_PERMILLE)) / 1000.0;
    let [ours, theirs] = [new, old].map(ResponseStats::rate);
    new.errors >= MIN_ERRORS && ours.share() - theirs.share() >= margin && ours.exceeds(theirs)
}

fn is_slower(new: &ResponseStats, old: &ResponseStats, analysis: TrafficAnalysis) -> bool {
    let percent = u64::from(analysis.latency_percent.unwrap_or(DEFAULT_LATENCY_PERCENT));
    let usual = old.p95();
    let limit = (usual.saturating_mul(percent) / 100).max(usual + NOTICEABLE_MICROSECONDS);
    // If the old revision sent no responses, there is no baseline latency.
    usual > 0 && new.p95() >= limit && new.slower_than(usual).exceeds(old.slower_than(usual))
}

impl ResponseStats {
    fn rate(&self) -> Rate {
        Rate {
            count: self.errors,
            of: self.requests,
        }
    }

    fn add(&mut self, more: &Self) {
        self.requests += more.requests;
        self.errors += more.errors;
        for (bucket, count) in &more.latencies {
            *self.latencies.entry(*bucket).or_default() += count;
        }
    }

    /// Estimates the 95th percentile, assuming a uniform distribution within each bucket.
    fn p95(&self) -> u64 {
        let mut rank = (self.latencies.values().sum::<u64>() * 95).div_ceil(100);
        for (&(from, to), &count) in &self.latencies {
            if rank <= count {
                return from + (to - from) * rank / count.max(1);
            }
            rank -= count;
        }
        0
    }

    fn slower_than(&self, microseconds: u64) -> Rate {
        let slow = self.latencies.range((microseconds, 0)..);
        Rate {
            count: slow.map(|(_, count)| count).sum(),
            of: self.latencies.values().sum(),
        }
    }

    fn summary(&self) -> Summary {
        Summary {
            requests: self.requests,
            errors: self.errors,
            p95_microseconds: self.p95(),
        }
    }
}

/// How often something happened, of how many requests.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Rate {
    pub count: u64,
    pub of: u64,
}

impl std::ops::Add for Rate {
    type Output = Self;

    fn add(self, other: Self) -> Self {
        Self {
            count: self.count + other.count,
            of: self.of + other.of,
        }
    }
}

impl Rate {
    /// Returns the growth of a total.
    #[must_use]
    pub fn since(self, earlier: Self) -> Self {
        let growth = |now: u64, before| now.saturating_sub(before).min(u32::MAX.into());
        Self {
            count: growth(self.count, earlier.count),
            of: growth(self.of, earlier.of),
        }
    }

    pub(super) fn share(self) -> f64 {
        self.count as f64 / self.of.max(1) as f64
    }

    /// Returns whether this rate is significantly higher than `other`.
    fn exceeds(self, other: Self) -> bool {
        self.evidence_above(other) >= SIGNIFICANT
    }

    /// Returns the log-likelihood ratio of a G-test, or 0 unless this rate is the higher one.
    pub(super) fn evidence_above(self, other: Self) -> f64 {
        if self.share() <= other.share() {
            return 0.0;
        }
        self.log_likelihood() + other.log_likelihood() - (self + other).log_likelihood()
    }

    fn log_likelihood(self) -> f64 {
        let counts = [self.count, self.of.saturating_sub(self.count)]
            .into_iter()
            .filter(|count| *count > 0);
        counts
            .map(|count| count as f64 * Self { count, ..self }.share().ln())
            .sum()
    }
}

#[cfg(test)]
mod tests;
