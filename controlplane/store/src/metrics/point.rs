//! Points, the tiers that they are kept in, and how they combine.

const HOUR: u64 = 3600;
const DAY: u64 = 24 * HOUR;

/// The samples of one series in one step of a tier. The samples of a counter are its increases.
#[derive(Debug, Clone, Copy, Default, PartialEq)]
pub struct Point {
    /// The time of the last sample, in seconds since the epoch. See also [`Self::repeating`].
    pub at: u64,
    /// Zero for the point at which a counter begins.
    pub count: f64,
    pub sum: f64,
    pub minimum: f64,
    pub maximum: f64,
    /// The value for Prometheus queries: a gauge's last value or a counter's running total.
    pub value: f64,
}

impl Point {
    /// Returns the point of one sample.
    #[must_use]
    pub fn from_value(at: u64, value: f64) -> Self {
        Self {
            at,
            count: 1.0,
            sum: value,
            minimum: value,
            maximum: value,
            value,
        }
    }

    /// Marks a sample of zero as repeating in every step, until the series' next point or the end of the hour.
    ///
    /// The mark is a time one second after the step's start, so older versions read it as an ordinary point.
    #[must_use]
    pub fn repeating(self) -> Self {
        Self {
            at: self.at + 1,
            ..self
        }
    }

    pub(super) fn repeats(&self) -> bool {
        self.at % Tier::SECONDS.step == 1 && self.minimum == 0.0
    }

    /// Returns `at` without the mark.
    pub(super) fn time(&self) -> u64 {
        self.at - u64::from(self.repeats())
    }

    /// Accumulates the samples of a later point.
    pub fn add(&mut self, later: &Self) {
        if self.count == 0.0 {
            (self.minimum, self.maximum) = (later.minimum, later.maximum);
        } else if later.count > 0.0 {
            self.minimum = self.minimum.min(later.minimum);
            self.maximum = self.maximum.max(later.maximum);
        }
        self.count += later.count;
        self.sum += later.sum;
        (self.at, self.value) = (later.at, later.value);
    }

    /// Returns the mean of the samples, or zero without any.
    #[must_use]
    pub fn mean(&self) -> f64 {
        if self.count > 0.0 {
            self.sum / self.count
        } else {
            0.0
        }
    }

    fn rank(&self) -> impl PartialOrd {
        (
            self.count,
            self.at,
            self.sum,
            self.minimum,
            self.maximum,
            self.value,
        )
    }
}

/// A resolution, and how long its points are kept.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Tier {
    /// Seconds between two points.
    pub step: u64,
    /// Seconds for which a point is kept.
    pub retention: u64,
    /// Seconds that one chunk spans. It divides the window of the next tier, and that tier's step divides it.
    pub(super) window: u64,
}

impl Tier {
    pub const SECONDS: Self = Self {
        step: 10,
        retention: DAY,
        window: HOUR,
    };
    pub const MINUTES: Self = Self {
        step: 60,
        retention: 14 * DAY,
        window: 2 * HOUR,
    };
    pub const HOURS: Self = Self {
        step: HOUR,
        retention: 366 * DAY,
        window: 4 * DAY,
    };
    const ALL: [Self; 3] = [Self::SECONDS, Self::MINUTES, Self::HOURS];

    /// Returns the tier with this step.
    #[must_use]
    pub fn of_step(step: u64) -> Option<Self> {
        Self::ALL.into_iter().find(|tier| tier.step == step)
    }

    /// Returns the finest tier that keeps points for `age` seconds, or a coarser one if its step is `enough` for the caller.
    #[must_use]
    pub fn choose(age: u64, enough: impl Fn(u64) -> bool) -> Self {
        let finest = Self::ALL.into_iter().find(|tier| age <= tier.kept());
        let coarsest = Self::ALL.into_iter().rfind(|tier| enough(tier.step));
        finest
            .unwrap_or(Self::HOURS)
            .max(coarsest.unwrap_or(Self::SECONDS))
    }

    /// Returns the retention plus an hour, because a query for "the last day" reaches slightly further back.
    pub(super) fn kept(self) -> u64 {
        self.retention + HOUR
    }

    pub(super) fn coarser(self) -> Option<Self> {
        Self::ALL.into_iter().find(|tier| *tier > self)
    }

    pub(super) fn finer(self) -> Option<Self> {
        Self::ALL.into_iter().rfind(|tier| *tier < self)
    }

    /// Writes out the repetitions of points. Those of the last point are known only up to `until`, and without that it stays marked.
    pub(super) fn expand(self, points: &[Point], from: u64, until: Option<u64>) -> Vec<Point> {
        let round = Self::SECONDS.step;
        let mut expanded = Vec::with_capacity(points.len());
        for (index, point) in points.iter().enumerate() {
            let next_step = points
                .get(index + 1)
                .map(|next| next.at - next.at % self.step);
            let Some(end) = next_step.or(until).filter(|_| point.repeats()) else {
                expanded.push(*point);
                continue;
            };
            let first = point.time();
            let end = end.clamp(first + 1, first - first % HOUR + HOUR);
            let last_in = |start: u64| (end.min(start + self.step) - 1) / round * round;

            let own_start = first - first % self.step;
            let at = last_in(own_start);
            expanded.push(Point {
                at,
                count: point.count + ((at - first) / round) as f64,
                ..*point
            });

            let later = (own_start + self.step).max(from) / self.step..end.div_ceil(self.step);
            expanded.extend(later.map(|number| number * self.step).map(|start| Point {
                at: last_in(start),
                count: ((last_in(start) - start) / round + 1) as f64,
                value: point.value,
                ..Point::default()
            }));
        }
        expanded
    }

    /// Aggregates points of a finer tier to this tier's step.
    pub(super) fn roll_up(self, finer: &[Point]) -> Vec<Point> {
        let mut points = finer.to_vec();
        points.dedup_by(|later, point| {
            let same = later.at / self.step == point.at / self.step;
            if same {
                point.add(later);
            }
            same
        });
        points
    }

    /// Merges two replicas of a series. Within a step, the point with more samples wins, so merging is commutative and
    /// idempotent.
    pub(super) fn merge(self, points: &mut Vec<Point>, more: &[Point]) {
        points.extend(more);
        points.sort_by_key(|point| point.at);
        points.dedup_by(|other, point| {
            let same = other.at / self.step == point.at / self.step;
            if same && other.rank() > point.rank() {
                *point = *other;
            }
            same
        });
    }
}
