//! Splits a command string into arguments. No shell runs, so nothing is expanded.

/// Splits a command in one of our own keys or flags.
///
/// # Errors
/// Rejects text that needs a shell, because only its first command would run.
pub fn split(text: &str) -> Result<Vec<String>, String> {
    let needs_shell =
        |what| format!("an unquoted {what} needs a shell; write sh -c 'FIRST && SECOND'");
    let text = text.trim().replace("\\\n", "");

    if let (_, Some(operator)) = split_as_compose(&text)? {
        return Err(needs_shell(operator.to_string()));
    }
    if let (_, Some(_)) = split_as_compose(&text.replace('\n', ";"))? {
        return Err(needs_shell("line break".to_owned()));
    }

    // A comment would swallow this word too.
    let mut words =
        shlex::split(&format!("{text} '\0'")).ok_or("the command has no closing quote")?;
    words
        .pop_if(|last| last == "\0")
        .ok_or("an unquoted # starts a comment; quote that word, or remove the comment")?;
    Ok(words)
}

/// Returns the arguments, and the unquoted shell operator at which Compose stops reading, if there is one.
pub(crate) fn split_as_compose(text: &str) -> Result<(Vec<String>, Option<char>), String> {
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_keep_words_together() {
        let words = split(r#"sh -c "echo \"a b\" $X && b\.c" 'c d'e "" \  end"#).unwrap();
        assert_eq!(
            words,
            [
                "sh",
                "-c",
                "echo \"a b\" $X && b\\.c",
                "c de",
                "",
                " ",
                "end"
            ]
        );
        assert_eq!(
            split("migrate \\\n  --all\n").unwrap(),
            ["migrate", "--all"]
        );
        assert!(split("a 'b").is_err());
        assert!(
            split("notify #deploys --wait")
                .unwrap_err()
                .contains("comment")
        );
        assert_eq!(split("a#b '#c'").unwrap(), ["a#b", "#c"]);
    }

    #[test]
    fn a_second_command_is_rejected() {
        for text in [
            "migrate && seed",
            "migrate; seed",
            "migrate | tee",
            "migrate\nseed\n",
        ] {
            assert!(split(text).unwrap_err().contains("sh -c"), "{text}");
        }
    }
}
