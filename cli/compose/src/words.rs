//! Splits a command as a shell splits words, without running anything.

/// Returns the words, or `None` if a quote is unterminated.
pub fn split(text: &str) -> Option<Vec<String>> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote: Option<char> = None;
    let mut letters = text.chars();
    while let Some(letter) = letters.next() {
        match (quote, letter) {
            (Some(open), _) if letter == open => quote = None,
            (Some('"'), '\\') => {
                let next = letters.next()?;
                let word = word.get_or_insert_default();
                if !"\"\\$`".contains(next) {
                    word.push('\\');
                }
                word.push(next);
            }
            (Some(_), _) => word.get_or_insert_default().push(letter),
            (None, '\'' | '"') => {
                quote = Some(letter);
                word.get_or_insert_default();
            }
            (None, '\\') => word.get_or_insert_default().push(letters.next()?),
            (None, _) if letter.is_whitespace() => words.extend(word.take()),
            (None, _) => word.get_or_insert_default().push(letter),
        }
    }
    words.extend(word);
    quote.is_none().then_some(words)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_keep_words_together() {
        let words = split(r#"sh -c "echo \"a b\" $X" 'c d'e "" \  end"#).unwrap();
        assert_eq!(
            words,
            ["sh", "-c", "echo \"a b\" $X", "c de", "", " ", "end"]
        );
        assert_eq!(split("a 'b"), None);
        assert_eq!(split("  "), Some(Vec::new()));
    }
}
