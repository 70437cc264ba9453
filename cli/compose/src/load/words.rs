//! Splits a command string into arguments. No shell runs, so nothing is expanded.

/// Returns the arguments, and the unquoted shell operator at which Compose stops reading, if there is one.
pub(super) fn split(text: &str) -> Result<(Vec<String>, Option<char>), String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut closing: Option<char> = None;
    let mut characters = text.chars();
    while let Some(next) = characters.next() {
        let literal = match (closing, next) {
            (_, '\\') if closing != Some('\'') => match characters.next() {
                Some('n') => Some('\n'),
                Some('t') => Some('\t'),
                None => return Err("the command ends with a backslash".to_owned()),
                escaped => escaped,
            },
            (Some(end), _) if end == next => {
                closing = None;
                matches!(next, '`' | ')').then_some(next)
            }
            (None, ' ' | '\t' | '\r' | '\n') => {
                words.extend(word.take());
                continue;
            }
            (None, '"' | '\'' | '`') => {
                closing = Some(next);
                (next == '`').then_some(next)
            }
            (None, '(') if word.as_ref().is_some_and(|word| word.ends_with('$')) => {
                closing = Some(')');
                Some(next)
            }
            (None, ';' | '&' | '|' | '<' | '>') => {
                // In `2>file`, the number belongs to the operator.
                words.extend(word.filter(|word| next != '>' || word.parse::<u32>().is_err()));
                return Ok((words, Some(next)));
            }
            _ => Some(next),
        };
        word.get_or_insert_default().extend(literal);
    }
    if let Some(end) = closing {
        return Err(format!("the command has no closing {end}"));
    }
    words.extend(word);
    Ok((words, None))
}
