//! The quoted form of TXT values.

pub(super) fn quote(text: &str) -> String {
    format!("\"{}\"", text.replace('\\', r"\\").replace('"', "\\\""))
}

/// Joins the quoted strings of a value, as SPF and DKIM do. A backslash escapes a character or starts three octal digits.
pub(super) fn unquote(value: &str) -> Option<String> {
    let (mut text, mut is_quoted) = (Vec::new(), false);
    let mut bytes = value.bytes();
    while let Some(byte) = bytes.next() {
        match (byte, is_quoted) {
            (b'"', _) => is_quoted = !is_quoted,
            (b' ', false) => {}
            (_, false) => return None,
            (b'\\', true) => text.push(match bytes.next()? {
                digit @ b'0'..=b'9' => u8::from_str_radix(
                    str::from_utf8(&[digit, bytes.next()?, bytes.next()?]).ok()?,
                    8,
                )
                .ok()?,
                escaped => escaped,
            }),
            (_, true) => text.push(byte),
        }
    }
    String::from_utf8(text)
        .ok()
        .filter(|text| !is_quoted && !text.contains(char::is_control))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn strings_are_joined_and_unescaped() {
        assert_eq!(unquote(r#""v=1 " "a\"b""\100""#).unwrap(), "v=1 a\"b@");
        assert_eq!(unquote(&quote(r#"\"é"#)).unwrap(), r#"\"é"#);
        for invalid in ["bare", "\"open", r#""\999""#, r#""\012""#] {
            assert_eq!(unquote(invalid), None, "{invalid}");
        }
    }
}
