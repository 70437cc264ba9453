//! CloudWatch's filter patterns for unstructured text. Other syntax is rejected, so that it is never searched for as text.

use roadstead_core::Rejection;

#[derive(Debug, Default)]
pub(super) struct Pattern {
    required: Vec<String>,
    /// Terms with `-`.
    excluded: Vec<String>,
    /// Terms with `?`, of which one must be present.
    alternatives: Vec<String>,
}

impl Pattern {
    pub(super) fn parse(text: &str) -> Result<Self, Rejection> {
        let mut pattern = Self::default();
        let mut rest = text.trim();
        // CloudWatch's documented way to match every event.
        if rest == "\" \"" {
            return Ok(pattern);
        }
        while !rest.is_empty() {
            let (terms, text) = if let Some(text) = rest.strip_prefix('-') {
                (&mut pattern.excluded, text)
            } else if let Some(text) = rest.strip_prefix('?') {
                (&mut pattern.alternatives, text)
            } else {
                (&mut pattern.required, rest)
            };
            let (term, after) = match text.strip_prefix('"') {
                Some(text) => quoted(text)?,
                None => word(text)?,
            };
            terms.push(term);
            rest = after.trim_start();
        }
        let has_others = !pattern.required.is_empty() || !pattern.excluded.is_empty();
        if has_others && !pattern.alternatives.is_empty() {
            return Err(invalid("terms with ? cannot be combined with other terms"));
        }
        Ok(pattern)
    }

    pub(super) fn matches(&self, message: &str) -> bool {
        let is_present = |term: &String| message.contains(term.as_str());
        self.required.iter().all(is_present)
            && !self.excluded.iter().any(is_present)
            && (self.alternatives.is_empty() || self.alternatives.iter().any(is_present))
    }
}

/// Reads a phrase after its opening quote. Returns the phrase and the text after it.
fn quoted(text: &str) -> Result<(String, &str), Rejection> {
    let mut phrase = String::new();
    let mut characters = text.chars();
    while let Some(character) = characters.next() {
        let rest = characters.as_str();
        match character {
            '"' if rest.is_empty() || rest.starts_with(char::is_whitespace) => {
                return Ok((phrase, rest));
            }
            '"' => return Err(invalid("a closing quote must be followed by a space")),
            '\\' if rest.starts_with(['"', '\\']) => phrase.extend(characters.next()),
            _ => phrase.push(character),
        }
    }
    Err(invalid("a closing quote is missing"))
}

/// Reads an unquoted term. Returns the term and the text after it.
fn word(text: &str) -> Result<(String, &str), Rejection> {
    let (word, rest) = text.split_once(char::is_whitespace).unwrap_or((text, ""));
    if word.is_empty() {
        return Err(invalid("- and ? must be followed by a term"));
    }
    if word.starts_with(['{', '[', '%', '-', '?']) || word.contains(['"', '*', '|']) || word == "&&"
    {
        return Err(invalid(&format!(
            "{word} is not a plain term. JSON patterns, space-delimited patterns, regular expressions and operators are not supported. To search for this text, put it in double quotes"
        )));
    }
    Ok((word.to_owned(), rest))
}

fn invalid(reason: &str) -> Rejection {
    Rejection::invalid(format!("Invalid filterPattern: {reason}."))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn terms_are_required_excluded_or_alternatives() {
        let message = r#"ERROR [main] "a.txt" not found"#;
        for (pattern, expected) in [
            ("", true),
            (r#"ERROR "not found""#, true),
            (r#"ERROR "found not""#, false),
            ("ERROR -timeout", true),
            (r#"ERROR -"not found""#, false),
            ("?WARN ?ERROR", true),
            ("?WARN ?INFO", false),
            (r#""[main] \"a.txt\"""#, true),
        ] {
            let matches = Pattern::parse(pattern).unwrap().matches(message);
            assert_eq!(matches, expected, "{pattern}");
        }
    }

    #[test]
    fn unsupported_syntax_is_rejected_in_any_position() {
        for (pattern, reason) in [
            (r#"{ $.level = "error" }"#, "not supported"),
            ("[ip, user]", "not supported"),
            ("ERROR %time.ut%", "not supported"),
            ("ERROR || WARN", "not supported"),
            ("ERROR ?WARN", "cannot be combined"),
            (r#"ERROR "not found"#, "quote is missing"),
            (r#""a"b"#, "followed by a space"),
            ("ERROR - WARN", "followed by a term"),
        ] {
            let message = Pattern::parse(pattern).unwrap_err().message;
            assert!(message.contains(reason), "{pattern}: {message}");
        }
    }
}
