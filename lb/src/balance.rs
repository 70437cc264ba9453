//! Selects an eligible target from a group, using the group's algorithm.
//!
//! Selection is a pure function of each target's standing, a round-robin counter and a random number. If no target is
//! healthy, it fails open to all non-draining targets, as ALB does: a misconfigured health check must not take down a
//! whole service.

/// How a group's requests are spread over its targets, as ALB names it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum Algorithm {
    #[default]
    RoundRobin,
    LeastOutstandingRequests,
    WeightedRandom,
}

/// A target's eligibility for the current request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Standing {
    Healthy,
    /// Healthy, but in another zone. Used when no target in the load balancer's zone is healthy.
    Far,
    /// Passes health checks, but has failed requests. Used when no better target exists.
    Ejected,
    /// Initial or unhealthy: used when there are none of the above.
    Doubtful,
    /// Healthy, but at its concurrency limit. Not used for now.
    Full,
    /// At its concurrency limit, and also ejected or doubtful.
    Crowded,
    /// Draining, or this request could not reach it: never used.
    Out,
}

/// The weight of a target that gets its full share. A target in slow start has less.
pub(crate) const FULL_WEIGHT: u32 = 100;

/// The state of a group's targets, by index.
pub(crate) trait Targets {
    fn count(&self) -> usize;
    fn standing(&self, index: usize) -> Standing;
    /// Returns 1 to `FULL_WEIGHT`.
    fn weight(&self, index: usize) -> u32;
    /// Returns the number of in-flight requests.
    fn requests(&self, index: usize) -> u64;
}

/// Returns the index of the target that gets the request; `None` when every one is full or out.
pub(crate) fn pick(
    targets: &impl Targets,
    algorithm: Algorithm,
    turn: usize,
    draw: u32,
) -> Option<usize> {
    let (wanted, fit) = fit(targets)?;
    let chosen = match algorithm {
        Algorithm::RoundRobin if !any_in_slow_start(targets, wanted) => {
            of_standing(targets, wanted).nth(turn % fit)
        }
        Algorithm::RoundRobin | Algorithm::WeightedRandom => by_weight(targets, wanted, draw),
        Algorithm::LeastOutstandingRequests => {
            // Rotate the starting point, so that ties do not always favor the same target.
            let first = turn % fit;
            let turned = of_standing(targets, wanted).skip(first);
            let turned = turned.chain(of_standing(targets, wanted).take(first));
            turned.min_by_key(|index| targets.requests(*index))
        }
    };
    // If another core changed a target concurrently, fall back to any eligible one.
    let unfit = [Standing::Full, Standing::Crowded, Standing::Out];
    let fit = |index: &usize| !unfit.contains(&targets.standing(*index));
    chosen.or_else(|| (0..targets.count()).find(fit))
}

/// Returns the best standing and the number of targets with it, or `None` if no target can be used now.
fn fit(targets: &impl Targets) -> Option<(Standing, usize)> {
    let (mut healthy, mut far, mut full, mut ejected, mut doubtful) = (0, 0, 0, 0, 0);
    for index in 0..targets.count() {
        match targets.standing(index) {
            Standing::Healthy => healthy += 1,
            Standing::Far => far += 1,
            Standing::Ejected => ejected += 1,
            Standing::Doubtful => doubtful += 1,
            Standing::Full => full += 1,
            Standing::Crowded | Standing::Out => {}
        }
    }
    let best_first = [
        (Standing::Healthy, healthy),
        (Standing::Far, far),
        // Unusable now, but ranked above ejected and doubtful targets, so that overflow is not sent to targets likely
        // to fail.
        (Standing::Full, full),
        (Standing::Ejected, ejected),
        (Standing::Doubtful, doubtful),
    ];
    let best = best_first.into_iter().find(|(_, count)| *count > 0);
    best.filter(|(standing, _)| *standing != Standing::Full)
}

fn of_standing(targets: &impl Targets, wanted: Standing) -> impl Iterator<Item = usize> + Clone {
    (0..targets.count()).filter(move |index| targets.standing(*index) == wanted)
}

fn any_in_slow_start(targets: &impl Targets, wanted: Standing) -> bool {
    // The weight is checked first, because without slow start it is a constant, and the standing is not.
    (0..targets.count())
        .any(|index| targets.weight(index) < FULL_WEIGHT && targets.standing(index) == wanted)
}

fn by_weight(targets: &impl Targets, wanted: Standing, draw: u32) -> Option<usize> {
    let weighted = of_standing(targets, wanted).map(|index| (index, targets.weight(index)));
    drawn(draw, weighted)
}

/// Makes a weighted choice with the random number `draw`. Returns `None` if all weights are 0.
pub(crate) fn drawn<T>(draw: u32, mut each: impl Iterator<Item = (T, u32)> + Clone) -> Option<T> {
    let sum = each.clone().map(|(_, weight)| u64::from(weight)).sum();
    let mut left = u64::from(draw).checked_rem(sum)?;
    each.find_map(|(item, weight)| match left.checked_sub(u64::from(weight)) {
        Some(rest) => {
            left = rest;
            None
        }
        None => Some(item),
    })
}

#[cfg(test)]
mod tests {
    use super::Algorithm::{LeastOutstandingRequests, RoundRobin, WeightedRandom};
    use super::Standing::{Crowded, Doubtful, Ejected, Full, Healthy, Out};
    use super::*;

    /// The standing, weight and request count of each target.
    struct Given(Vec<(Standing, u32, u64)>);

    impl Targets for Given {
        fn count(&self) -> usize {
            self.0.len()
        }

        fn standing(&self, index: usize) -> Standing {
            self.0[index].0
        }

        fn weight(&self, index: usize) -> u32 {
            self.0[index].1
        }

        fn requests(&self, index: usize) -> u64 {
            self.0[index].2
        }
    }

    fn standing(standings: &[Standing]) -> Given {
        let each = standings.iter();
        Given(each.map(|standing| (*standing, FULL_WEIGHT, 0)).collect())
    }

    fn picks(targets: &Given, turns: usize) -> Vec<Option<usize>> {
        (0..turns)
            .map(|turn| pick(targets, RoundRobin, turn, 0))
            .collect()
    }

    /// Returns how often each target is picked, over every remainder that a draw can leave.
    fn shares(targets: &Given, algorithm: Algorithm) -> Vec<usize> {
        let mut shares = vec![0; targets.count()];
        for draw in 0..600 {
            let turn = usize::try_from(draw).unwrap();
            shares[pick(targets, algorithm, turn, draw).unwrap()] += 1;
        }
        shares
    }

    #[test]
    fn healthy_targets_take_turns() {
        let targets = standing(&[Healthy, Doubtful, Healthy, Out]);
        assert_eq!(picks(&targets, 4), [Some(0), Some(2), Some(0), Some(2)]);
    }

    #[test]
    fn without_a_healthy_target_the_group_fails_open_to_all_but_those_that_are_out() {
        let targets = standing(&[Doubtful, Out, Doubtful]);
        assert_eq!(picks(&targets, 3), [Some(0), Some(2), Some(0)]);
        for algorithm in [LeastOutstandingRequests, WeightedRandom] {
            assert_eq!(shares(&targets, algorithm), [300, 0, 300]);
        }
    }

    #[test]
    fn an_ejected_target_is_better_than_one_whose_probes_fail() {
        let targets = standing(&[Doubtful, Ejected, Doubtful]);
        assert_eq!(picks(&targets, 2), [Some(1), Some(1)]);
        assert_eq!(picks(&standing(&[Ejected, Healthy]), 2), [Some(1), Some(1)]);
    }

    #[test]
    fn nothing_is_picked_when_every_target_is_out_or_there_is_none() {
        for algorithm in [RoundRobin, LeastOutstandingRequests, WeightedRandom] {
            assert_eq!(pick(&standing(&[Out, Out]), algorithm, 1, 1), None);
            assert_eq!(pick(&standing(&[]), algorithm, 1, 1), None);
        }
    }

    #[test]
    fn overflow_from_a_healthy_target_never_goes_to_a_worse_one() {
        for worse in [Ejected, Doubtful, Crowded, Out] {
            assert_eq!(
                pick(&standing(&[Full, worse]), RoundRobin, 0, 0),
                None,
                "{worse:?}"
            );
        }
        assert_eq!(picks(&standing(&[Full, Healthy]), 2), [Some(1), Some(1)]);
        assert_eq!(
            picks(&standing(&[Crowded, Doubtful]), 2),
            [Some(1), Some(1)]
        );
    }

    #[test]
    fn a_target_that_starts_slowly_has_its_share_of_the_draws() {
        let targets = Given(vec![(Healthy, 100, 0), (Healthy, 20, 0), (Doubtful, 1, 0)]);
        for algorithm in [RoundRobin, WeightedRandom] {
            assert_eq!(shares(&targets, algorithm), [500, 100, 0]);
        }
    }

    #[test]
    fn the_fewest_outstanding_requests_win_and_equals_take_turns() {
        let targets = Given(vec![
            (Healthy, 100, 7),
            (Healthy, 100, 3),
            (Out, 100, 0),
            (Healthy, 100, 3),
        ]);
        let shares = shares(&targets, LeastOutstandingRequests);
        assert_eq!((shares[0], shares[2]), (0, 0));
        assert!(shares[1] >= 200 && shares[3] >= 200, "{shares:?}");
    }
}
