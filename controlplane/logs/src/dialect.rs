//! Translates regular expressions that were written for CloudWatch or Docker. Their engines read some characters as text that the regex
//! crate rejects or treats as syntax: a brace that starts no repetition, a bracket inside a class, and `\<` and `\>`.

pub(crate) fn translate(expression: &str) -> String {
    let (mut translated, mut rest, mut is_in_class) = (String::new(), expression, false);
    while let Some(first) = rest.chars().next() {
        let through = |end: char| rest.find(end).map_or(rest.len(), |at| at + 1);
        let length = match rest.as_bytes() {
            [b'\\', b'p' | b'P' | b'x', b'{', ..] => through('}'),
            [b'\\', next, ..] if next.is_ascii() => 2,
            [b'[', b':', b'a'..=b'z', ..] if is_in_class => through(']'),
            [b'[', b'^', b']', ..] if !is_in_class => 3,
            [b'[', b']', ..] if !is_in_class => 2,
            [b'{', b'0'..=b'9', ..] => 2,
            _ => first.len_utf8(),
        };
        let token;
        (token, rest) = rest.split_at(length);
        translated.push_str(match token {
            r"\<" | r"\>" => &token[1..],
            "{" => r"\{",
            "[" if is_in_class => r"\[",
            _ => token,
        });
        is_in_class = first == '[' || is_in_class && first != ']';
    }
    translated
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_differences_are_translated() {
        assert_eq!(
            translate(r#"^{"a":\[[^[]+\]\<é\>"#),
            r#"^\{"a":\[[^\[]+\]<é>"#
        );
        let common = r"\p{Lu}{2,3}[[:alpha:]\]][^]a][b]\\<\{\";
        assert_eq!(translate(common), common);
    }
}
