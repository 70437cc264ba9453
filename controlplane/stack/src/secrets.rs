//! Removes secrets from the messages that users see.

pub(crate) const MASK: &str = "****";
/// An error may quote only a part of a value, so a part of this length is masked too.
const MIN_PART: usize = 8;
const MAX_MESSAGE: usize = 2000;

/// Masks each secret, and shortens the message to a length that an event can store.
pub(crate) fn mask(message: &str, secrets: &[String]) -> String {
    let message = &message[..message.floor_char_boundary(MAX_MESSAGE)];
    let mut is_hidden = vec![false; message.len()];

    for secret in secrets.iter().filter(|secret| !secret.is_empty()) {
        for (start, _) in message.char_indices() {
            let end = message.ceil_char_boundary(start + secret.len().min(MIN_PART));
            let part = &message[start..end];
            if part.len() >= secret.len().min(MIN_PART) && secret.contains(part) {
                is_hidden[start..end].fill(true);
            }
        }
    }

    let mut masked = String::new();
    for (index, letter) in message.char_indices() {
        if !is_hidden[index] {
            masked.push(letter);
        } else if index == 0 || !is_hidden[index - 1] {
            masked.push_str(MASK);
        }
    }
    masked
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn whole_and_truncated_secrets_are_masked() {
        let secrets = ["hunter2", "correct-horse-battery-stäple", ""].map(str::to_owned);
        assert_eq!(
            mask("hunter2 is not \"correct-horse-battery-stä…\"", &secrets),
            "**** is not \"****…\""
        );
    }
}
