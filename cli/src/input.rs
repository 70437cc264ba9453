//! Reads what a command is given in a file or on standard input; a request in the shape of the AWS CLI's
//! `--cli-input-json`.
//!
//! bytes → `text` → JSON or YAML → a request, as the wire reads it
//!
//! A request is never half understood: what is neither read nor known to say nothing is refused by its path.

mod text;
mod value;

use std::fs::File;
use std::io::{self, Read};

use roadstead_wire::{json, request};
use serde::de::DeserializeOwned;

pub(crate) use roadstead_wire::json::Value;
pub(crate) use roadstead_wire::request::Problem;
pub(crate) use value::{read_value, secret_argument};

/// Larger than any request or chain of certificates.
const LARGEST: u64 = 1 << 20;

/// Why a request cannot be read.
#[derive(Debug, thiserror::Error)]
pub(crate) enum InputError {
    #[error("cannot read {file}")]
    Read {
        file: String,
        #[source]
        cause: io::Error,
    },
    #[error("cannot read from the terminal")]
    Typed(#[source] io::Error),
    #[error("{file} is larger than the 1 MiB limit")]
    Large { file: String },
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

/// Reads one request; `-` is standard input.
///
/// # Errors
/// Fails when the file cannot be read, is no JSON or YAML, or has values that do not fit the request: all of them are told.
pub(crate) fn read<T: DeserializeOwned>(file: &str) -> Result<T, InputError> {
    request::read(&read_document(file)?).map_err(|problems| InputError::Request {
        file: file.to_owned(),
        problems,
    })
}

/// Reads a request that stands at `path` of a file.
///
/// # Errors
/// Returns every value that does not fit.
pub(crate) fn read_part<T: DeserializeOwned>(value: &Value, path: &str) -> Result<T, Vec<Problem>> {
    request::read(value).map_err(|problems| {
        let within = |problem: Problem| problem.within(path);
        problems.into_iter().map(within).collect()
    })
}

/// Reads the one value of a file; `-` is standard input. JSON begins with a brace or a bracket, and YAML does not.
///
/// # Errors
/// Fails when the file cannot be read, or is neither.
pub(crate) fn read_document(file: &str) -> Result<Value, InputError> {
    parse_document(file, &read_text(file)?)
}

/// Parses the text of a file that has been read already.
pub(crate) fn parse_document(file: &str, text: &str) -> Result<Value, InputError> {
    parse(text).map_err(|what| {
        let file = file.to_owned();
        if json::begins(text) {
            InputError::Json { file, what }
        } else {
            InputError::Yaml { file, what }
        }
    })
}

/// Reads the one value of a text.
///
/// # Errors
/// Says where it is neither JSON nor YAML.
pub(crate) fn parse(text: &str) -> Result<Value, String> {
    if json::begins(text) {
        json::parse(text)
    } else {
        roadstead_wire::yaml::parse(text)
    }
}

/// Reads a text, such as PEM; `-` is standard input.
///
/// # Errors
/// Fails when the file cannot be read, is too large, or is no text.
pub(crate) fn read_text(file: &str) -> Result<String, InputError> {
    let bytes = read_bytes(file)?;
    text::decode(bytes).map_err(|what| InputError::Text {
        file: file.to_owned(),
        what,
    })
}

fn read_bytes(file: &str) -> Result<Vec<u8>, InputError> {
    let mut bytes = Vec::new();
    let read = match file {
        "-" => io::stdin().take(LARGEST + 1).read_to_end(&mut bytes),
        path => File::open(path).and_then(|file| file.take(LARGEST + 1).read_to_end(&mut bytes)),
    };
    let file = file.to_owned();
    match read {
        Err(cause) => Err(InputError::Read { file, cause }),
        Ok(length) if length as u64 > LARGEST => Err(InputError::Large { file }),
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
    fn a_refusal_names_the_file_and_what_is_wrong_with_it() {
        assert_eq!(
            refusal(br#"{"family": "web", "enableFaultInjection": true, "famly": "web"}"#),
            "web.json is not valid:\n  enableFaultInjection: not supported yet\n  \
             famly: there is no such member here"
        );
        assert_eq!(
            refusal(b"{family: web}\n"),
            "web.json is not valid JSON: line 1, column 2: expected the name of a member in \"\", or }, found f"
        );
        assert!(refusal(b"\xe9").starts_with("web.json is not a readable text file: line 1"));
        let large = vec![b' '; (1 << 20) + 1];
        assert_eq!(refusal(&large), "web.json is larger than the 1 MiB limit");
    }
}
