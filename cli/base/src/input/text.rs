//! Decodes text files in the encodings that editors commonly use.

pub(super) const UTF_8: &[u8] = &[0xef, 0xbb, 0xbf];
const UTF_16_LITTLE: &[u8] = &[0xff, 0xfe];
const UTF_16_BIG: &[u8] = &[0xfe, 0xff];

/// Decodes UTF-8 with an optional byte-order mark, or UTF-16 with one. Other encodings are not guessed.
///
/// # Errors
/// Reports the line that cannot be decoded.
pub(super) fn decode(mut bytes: Vec<u8>) -> Result<String, String> {
    let text = if let Some(rest) = bytes.strip_prefix(UTF_16_LITTLE) {
        utf_16(rest, u16::from_le_bytes)?
    } else if let Some(rest) = bytes.strip_prefix(UTF_16_BIG) {
        utf_16(rest, u16::from_be_bytes)?
    } else {
        if bytes.starts_with(UTF_8) {
            bytes.drain(..UTF_8.len());
        }
        String::from_utf8(bytes).map_err(|error| {
            let (good, bad) = error.as_bytes().split_at(error.utf8_error().valid_up_to());
            let line = 1 + good.iter().filter(|byte| **byte == b'\n').count();
            format!(
                "line {line} is not UTF-8 (byte 0x{:02x}); save the file as UTF-8",
                bad[0]
            )
        })?
    };
    if text.contains('\0') {
        return Err(
            "it contains null characters, so it may be UTF-16 without a byte-order mark; save it as UTF-8"
                .to_owned(),
        );
    }
    Ok(text)
}

fn utf_16(bytes: &[u8], unit: fn([u8; 2]) -> u16) -> Result<String, String> {
    let (pairs, odd) = bytes.as_chunks();
    let text = char::decode_utf16(pairs.iter().map(|pair| unit(*pair))).collect();
    match text {
        Ok(text) if odd.is_empty() => Ok(text),
        Ok(_) | Err(_) => Err(
            "it has a UTF-16 byte-order mark but is not valid UTF-16; save it as UTF-8".to_owned(),
        ),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn utf_16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
        let marked = format!("\u{feff}{text}");
        marked.encode_utf16().flat_map(bytes).collect()
    }

    #[test]
    fn every_marked_encoding_gives_the_same_text() {
        let text = "{\"größe\": \"🚢\"}";
        assert_eq!(decode(text.into()).unwrap(), text);
        assert_eq!(decode(format!("\u{feff}{text}").into()).unwrap(), text);
        assert_eq!(decode(utf_16(text, u16::to_le_bytes)).unwrap(), text);
        assert_eq!(decode(utf_16(text, u16::to_be_bytes)).unwrap(), text);
    }

    #[test]
    fn an_encoding_that_can_only_be_guessed_is_refused_with_its_line() {
        let latin = b"{\n  \"name\": \"gr\xf6\xdfe\"\n}".to_vec();
        let message = decode(latin).unwrap_err();
        assert!(
            message.starts_with("line 2 is not UTF-8 (byte 0xf6)"),
            "{message}"
        );
        let unmarked = utf_16("{}", u16::to_le_bytes).split_off(2);
        assert!(decode(unmarked).unwrap_err().contains("UTF-16"));
        assert!(
            decode(vec![0xff, 0xfe, b'{'])
                .unwrap_err()
                .contains("UTF-16")
        );
    }
}
