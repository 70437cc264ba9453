//! On full hosts, only the service of low priority loses its place.

use super::{Guarantee, Violation};
use crate::history::History;
use crate::work::neighbours::FILLER;

pub(super) fn places(history: &History) -> Vec<Violation> {
    let others = history
        .lost_places
        .iter()
        .filter(|(loss, _)| !loss.starts_with(&format!("service:{FILLER} ")));
    others
        .map(|(loss, at)| Guarantee::KeptPlace.violated(*at, loss.clone()))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::super::fixture::violated;
    use super::*;
    use crate::history::seconds;

    #[test]
    fn a_displaced_task_of_normal_priority_is_found() {
        let losses = ["service:filler lost task a", "service:web lost task b"];
        let history = History {
            lost_places: losses.map(|loss| (loss.to_owned(), seconds(1))).into(),
            ..History::default()
        };

        assert_eq!(violated(places, &history), [Guarantee::KeptPlace]);
    }
}
