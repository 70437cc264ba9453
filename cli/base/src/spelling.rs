//! Suggests corrections for misspelt names.

/// Returns the closest candidate that starts with `typed` or is within one typo per three letters (two at most).
pub fn closest<'a>(typed: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    const MAX_ERRORS: usize = 2;
    const MIN_PREFIX: usize = 3;
    let lower = typed.to_lowercase();
    let allowed = (lower.len() / 3).min(MAX_ERRORS);
    let errors = |candidate: &str| {
        let candidate = candidate.to_lowercase();
        if lower.len() >= MIN_PREFIX && candidate.starts_with(&lower) {
            return Some((candidate.len() - lower.len()).min(MAX_ERRORS));
        }
        let is_near = candidate.len().abs_diff(lower.len()) <= allowed;
        let errors = is_near.then(|| strsim::osa_distance(&lower, &candidate));
        errors.filter(|errors| *errors <= allowed)
    };
    let others = candidates
        .into_iter()
        .filter(|candidate| *candidate != typed);
    let scored = others.filter_map(|candidate| Some((errors(candidate)?, candidate)));
    scored.min().map(|(_, candidate)| candidate)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn typing_errors_are_corrected_and_other_words_are_not() {
        let names = ["web", "worker", "rebalancing", "lb", "billing-api"];
        for (typed, meant) in [
            ("wbe", Some("web")),
            ("Web", Some("web")),
            ("wroker", Some("worker")),
            ("billing", Some("billing-api")),
            ("replicas", None),
            ("rollback", None),
            ("db", None),
            ("web", None),
        ] {
            assert_eq!(closest(typed, names), meant, "{typed}");
        }
    }
}
