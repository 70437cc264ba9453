//! Decides which builds and pushes can run at the same time.

/// Splits the numbers below `count` into rounds of at most `limit`. `waits_for(later, earlier)` puts them in successive rounds.
pub(super) fn rounds(
    count: usize,
    limit: usize,
    waits_for: impl Fn(usize, usize) -> bool,
) -> Vec<Vec<usize>> {
    let mut rounds: Vec<Vec<usize>> = Vec::new();
    for item in 0..count {
        let last_awaited = rounds
            .iter()
            .rposition(|round| round.iter().any(|earlier| waits_for(item, *earlier)));
        let mut allowed = rounds
            .iter_mut()
            .skip(last_awaited.map_or(0, |index| index + 1));
        match allowed.find(|round| round.len() < limit) {
            Some(round) => round.push(item),
            None => rounds.push(vec![item]),
        }
    }
    rounds
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_item_runs_in_the_first_round_that_it_may() {
        let after_first = |later: usize, earlier: usize| (later, earlier) == (1, 0);
        assert_eq!(rounds(4, 2, after_first), [[0, 2], [1, 3]]);
        assert_eq!(rounds(3, 1, |_, _| false), [[0], [1], [2]]);
        assert_eq!(rounds(3, 4, |_, _| true), [[0], [1], [2]]);
    }
}
