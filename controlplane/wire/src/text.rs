//! Decodes the bytes of a user's text file.

/// Decodes UTF-8, or the encoding that a byte order mark names, and removes the mark.
///
/// # Errors
/// Names the first line with an invalid byte or a null character.
pub fn decode(bytes: &[u8]) -> Result<String, String> {
    let (text, _, is_malformed) = encoding_rs::UTF_8.decode(bytes);

    // UTF-16 without a mark is often valid UTF-8, with a null character after each letter.
    let is_invalid =
        |next: char| next == '\0' || (is_malformed && next == char::REPLACEMENT_CHARACTER);
    match text.lines().position(|line| line.contains(is_invalid)) {
        Some(index) => Err(format!(
            "line {} has an invalid character; save the file as UTF-8",
            index + 1
        )),
        None => Ok(text.into_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf_16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        text.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn every_marked_encoding_gives_the_same_text() {
        let text = "{\"größe\":\r\n\"🚢\u{fffd}\"}";
        let marked = format!("\u{feff}{text}");
        assert_eq!(decode(text.as_bytes()).unwrap(), text);
        assert_eq!(decode(marked.as_bytes()).unwrap(), text);
        assert_eq!(decode(&utf_16(&marked, u16::to_le_bytes)).unwrap(), text);
        assert_eq!(decode(&utf_16(&marked, u16::to_be_bytes)).unwrap(), text);
    }

    #[test]
    fn other_encodings_are_rejected_with_the_line() {
        for (bytes, line) in [
            (b"{\n  \"name\": \"gr\xf6\xdfe\"\n}".to_vec(), "line 2 "),
            (utf_16("{}", u16::to_le_bytes), "line 1 "),
            (vec![0xff, 0xfe, b'{'], "line 1 "),
        ] {
            let message = decode(&bytes).unwrap_err();
            assert!(message.starts_with(line), "{message}");
        }
    }
}
