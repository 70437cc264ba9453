//! Finds a text in a log that passes by line by line, and keeps the newest matches with the lines around them.

use std::collections::VecDeque;

use serde::Serialize;

/// Lines before and after a match.
const CONTEXT: usize = 3;
/// Of one log.
const MOST_MATCHES: usize = 50;
/// In bytes. A page shows no more of a line.
const LONGEST_LINE: usize = 4096;

/// A line of a container's log.
#[derive(Debug, Clone, PartialEq, Serialize)]
pub struct Line {
    /// Seconds since the epoch.
    pub at: f64,
    pub text: String,
}

impl Line {
    /// Returns a line that is cut to what a page shows.
    #[must_use]
    pub fn new(at: f64, text: &str) -> Self {
        let text = text.trim_end_matches(['\r', '\n']);
        let (kept, rest) = text.split_at(text.floor_char_boundary(LONGEST_LINE));
        Self {
            at,
            text: [kept, if rest.is_empty() { "" } else { "…" }].concat(),
        }
    }
}

/// A line that has the text.
#[derive(Debug, Serialize)]
pub struct Match {
    before: VecDeque<Line>,
    line: Line,
    after: Vec<Line>,
}

/// A search of one log. Letter case does not count.
#[derive(Debug, Default)]
pub struct Search {
    wanted: String,
    recent: VecDeque<Line>,
    /// Oldest first.
    pub matches: VecDeque<Match>,
    /// All matches, also those that newer ones have pushed out.
    pub count: usize,
}

impl Search {
    #[must_use]
    pub fn new(text: &str) -> Self {
        Self {
            wanted: text.to_lowercase(),
            ..Self::default()
        }
    }

    /// Takes the next line.
    pub fn read(&mut self, at: f64, text: &str) {
        let line = Line::new(at, text);
        for open in self
            .matches
            .iter_mut()
            .rev()
            .take_while(|one| one.after.len() < CONTEXT)
        {
            open.after.push(line.clone());
        }
        if text.to_lowercase().contains(&self.wanted) {
            self.count += 1;
            let found = Match {
                before: self.recent.clone(),
                line: line.clone(),
                after: Vec::new(),
            };
            keep_newest(&mut self.matches, found, MOST_MATCHES);
        }
        keep_newest(&mut self.recent, line, CONTEXT);
    }
}

fn keep_newest<T>(kept: &mut VecDeque<T>, new: T, most: usize) {
    if kept.len() == most {
        kept.pop_front();
    }
    kept.push_back(new);
}

#[cfg(test)]
mod tests {
    use super::*;

    fn search(wanted: &str, log: &str) -> Search {
        let mut search = Search::new(wanted);
        log.split_whitespace()
            .for_each(|text| search.read(0.0, text));
        search
    }

    #[test]
    fn each_match_has_its_own_context_in_any_letter_case() {
        let found = search("ä", "1 2 3 4 Ä 5 ä 6 7 8 9");
        let shown = |one: &Match| {
            one.before
                .iter()
                .chain([&one.line])
                .chain(&one.after)
                .map(|line| line.text.as_str())
                .collect::<String>()
        };
        assert_eq!(
            found.matches.iter().map(shown).collect::<Vec<_>>(),
            ["234Ä5ä6", "4Ä5ä678"]
        );
    }

    #[test]
    fn the_newest_matches_stay_and_all_are_counted() {
        let found = search("x", &format!("{} newest-x", "x ".repeat(99)));
        assert_eq!((found.count, found.matches.len()), (100, MOST_MATCHES));
        assert_eq!(found.matches.back().unwrap().line.text, "newest-x");
    }

    #[test]
    fn a_long_line_is_searched_whole_and_cut_between_characters() {
        let found = search("end", &format!("{}end", "€".repeat(LONGEST_LINE)));
        assert_eq!(
            found.matches[0].line.text,
            "€".repeat(LONGEST_LINE / 3) + "…"
        );
    }
}
