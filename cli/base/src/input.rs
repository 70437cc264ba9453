//! Reads command input from a file or standard input. Requests use the AWS CLI's `--cli-input-json` format.
//!
//! bytes → text → JSON or YAML → a request, parsed by `roadstead_wire`
//!
//! Parsing is strict: a field that is neither supported nor known to have no effect is rejected with its path.

mod value;

use std::fs::File;
use std::io::{self, Read};

pub use roadstead_wire::json::Value;
pub use roadstead_wire::request::Problem;
use roadstead_wire::{json, request, text, yaml};
use serde::de::DeserializeOwned;
pub use value::{read_value, secret_argument};

/// Larger than any request or chain of certificates.
const MAX_INPUT_BYTES: u64 = 1 << 20;

/// Why a request cannot be read.
#[derive(Debug, thiserror::Error)]
pub enum InputError {
    #[error("cannot read {file}")]
    Read {
        file: String,
        #[source]
        cause: io::Error,
    },
    #[error("cannot read from the terminal")]
    Typed(#[source] io::Error),
    #[error("{file} is larger than the {} MiB limit", .limit >> 20)]
    Large { file: String, limit: u64 },
    #[error("{file} is not a readable text file: {what}")]
    Text { file: String, what: String },
    #[error("{file} is not valid JSON: {what}")]
    Json { file: String, what: String },
    #[error("{file} is not valid YAML: {what}")]
    Yaml { file: String, what: String },
    #[error("{file} is not valid:{}", lines(.problems))]
    Request {
        file: String,
        problems: Vec<Problem>,
    },
}

fn lines(problems: &[Problem]) -> String {
    let lines = problems.iter().map(|problem| format!("\n  {problem}"));
    lines.collect()
}

/// Reads one request. `-` is standard input.
///
/// # Errors
/// Fails if the file cannot be read or is not JSON or YAML. Otherwise reports every invalid value.
pub fn read<T: DeserializeOwned>(file: &str) -> Result<T, InputError> {
    request::read(&parse_document(file, &read_text(file)?)?).map_err(|problems| {
        InputError::Request {
            file: file.to_owned(),
            problems,
        }
    })
}

/// Parses a request nested at `path` in a document.
///
/// # Errors
/// Returns every invalid value.
pub fn read_part<T: DeserializeOwned>(value: &Value, path: &str) -> Result<T, Vec<Problem>> {
    request::read(value).map_err(|problems| {
        let within = |problem: Problem| problem.within(path);
        problems.into_iter().map(within).collect()
    })
}

/// Parses the text of a file: as JSON if its name ends in `.json`, and otherwise as JSON or YAML.
///
/// # Errors
/// Returns the syntax error and its location.
pub fn parse_document(file: &str, text: &str) -> Result<Value, InputError> {
    let file = file.to_owned();
    if file.to_ascii_lowercase().ends_with(".json") {
        json::parse(text).map_err(|what| InputError::Json { file, what })
    } else {
        // YAML alone would not do for standard input: libyaml rejects the surrogate pairs with which Python escapes an emoji.
        json::parse(text)
            .or_else(|_| yaml::parse(text))
            .map_err(|what| InputError::Yaml { file, what })
    }
}

/// Reads a text file, such as PEM. `-` is standard input.
///
/// # Errors
/// Fails if the file cannot be read, is too large, or is not text.
pub fn read_text(file: &str) -> Result<String, InputError> {
    read_text_up_to(file, MAX_INPUT_BYTES)
}

/// Like [`read_text`], for a file that a program has generated.
///
/// # Errors
/// Fails if the file cannot be read, has more than `limit` bytes, or is not text.
pub fn read_text_up_to(file: &str, limit: u64) -> Result<String, InputError> {
    let bytes = read_bytes(file, limit)?;
    text::decode(&bytes).map_err(|what| InputError::Text {
        file: file.to_owned(),
        what,
    })
}

fn read_bytes(file: &str, limit: u64) -> Result<Vec<u8>, InputError> {
    let mut bytes = Vec::new();
    let read = match file {
        "-" => io::stdin().take(limit + 1).read_to_end(&mut bytes),
        path => File::open(path).and_then(|file| file.take(limit + 1).read_to_end(&mut bytes)),
    };
    let file = file.to_owned();
    match read {
        Err(cause) => Err(InputError::Read { file, cause }),
        Ok(length) if length as u64 > limit => Err(InputError::Large { file, limit }),
        Ok(_) => Ok(bytes),
    }
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::ecs::RegisterTaskDefinitionRequest;

    use super::*;

    fn refusal(bytes: &[u8]) -> String {
        let folder = tempfile::tempdir().unwrap();
        let path = folder.path().join("web.json");
        std::fs::write(&path, bytes).unwrap();
        let path = path.to_str().unwrap();
        let error = read::<RegisterTaskDefinitionRequest>(path).unwrap_err();
        error.to_string().replace(path, "web.json")
    }

    #[test]
    fn the_extension_selects_the_syntax() {
        let expected = parse_document("web.JSON", "// web\r\n{\"a\": [1.10,]}").unwrap();
        for (file, text) in [
            ("-", "{\r\n\t\"a\": [1.10,]\r\n}"),
            ("web.yaml", "{a: [1.10]} # web"),
        ] {
            assert_eq!(parse_document(file, text).unwrap(), expected);
        }
    }

    #[test]
    fn json_on_standard_input_may_have_surrogate_pairs() {
        let value = parse_document("-", r#""\ud83d\udea2""#).unwrap();
        assert_eq!(value.text(), Some("🚢"));
    }

    #[test]
    fn an_input_error_names_the_file_and_its_problems() {
        assert_eq!(
            refusal(br#"{"family": "web", "enableFaultInjection": true, "famly": "web"}"#),
            "web.json is not valid:\n  enableFaultInjection: not supported yet\n  \
             famly: no such field here"
        );
        let message = refusal(b"{family: web}\n");
        assert!(
            message.starts_with("web.json is not valid JSON")
                && message.ends_with("line 1 column 2"),
            "{message}"
        );
        assert!(refusal(b"\xe9").starts_with("web.json is not a readable text file: line 1"));
        let large = vec![b' '; (1 << 20) + 1];
        assert_eq!(refusal(&large), "web.json is larger than the 1 MiB limit");
    }
}
