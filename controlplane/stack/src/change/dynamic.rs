//! Resolves `{{resolve:…}}`, with the permissions of the stack.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

use super::{Change, Progress, failure};
use crate::limits::MAX_DYNAMIC_REFERENCES;
use crate::resource::Instance;
use crate::value::{at, is_same, strings, text};

const OPENING: &str = "{{resolve:";
/// The start of both `ssm` and `ssm-secure`.
const PARAMETER: &str = "ssm";
/// A secret's ARN has this many parts between colons.
const ARN_PARTS: usize = 7;

/// Returns the text after each opening, which begins with a reference.
fn openings(properties: &Value) -> impl Iterator<Item = &str> {
    strings(properties).flat_map(|text| text.split(OPENING).skip(1))
}

/// Returns whether the properties can change although their text does not.
pub(crate) fn reads_parameters(properties: &Value) -> bool {
    openings(properties).any(|reference| reference.starts_with(PARAMETER))
}

impl Change<'_> {
    /// Replaces the references in the new properties. Returns the values of those that name SSM parameters.
    ///
    /// As in AWS, each update reads the parameters again, but reads a secret only if the resource changes for another reason. A
    /// rollback reads nothing if it returns to the properties of `earlier`.
    pub(crate) fn resolve(
        &mut self,
        earlier: Option<&Instance>,
    ) -> Progress<BTreeMap<String, String>> {
        let written = self.new.clone();
        if openings(&written).count() > MAX_DYNAMIC_REFERENCES {
            return Err(failure(format!(
                "a resource is limited to {MAX_DYNAMIC_REFERENCES} dynamic references"
            )));
        }
        let references: Option<BTreeSet<&str>> = openings(&written)
            .map(|rest| Some(rest.split_once("}}")?.0))
            .collect();
        let (parameters, secrets): (Vec<&str>, Vec<&str>) = references
            .ok_or_else(|| failure("a dynamic reference lacks its closing }}"))?
            .into_iter()
            .partition(|reference| reference.starts_with(PARAMETER));

        let earlier = earlier.filter(|earlier| is_same(&earlier.properties, &written));
        let parameters = match earlier {
            Some(earlier) if self.context.is_rollback => earlier.parameters.clone(),
            _ => self.read_all(&parameters)?,
        };

        if let Some(earlier) = earlier.filter(|earlier| earlier.parameters == parameters) {
            self.new.clone_from(earlier.sent());
            self.secrets.extend_from_slice(&earlier.secrets);
        } else {
            let mut values = self.read_all(&secrets)?;
            values.extend(parameters.clone());
            substitute(&mut self.new, &values);
        }
        Ok(parameters)
    }

    fn read_all(&mut self, references: &[&str]) -> Progress<BTreeMap<String, String>> {
        references
            .iter()
            .map(|reference| Ok(((*reference).to_owned(), self.read(reference)?)))
            .collect()
    }

    fn read(&mut self, reference: &str) -> Progress<String> {
        let value = match reference.split_once(':') {
            Some(("secretsmanager", secret)) => self.read_secret(secret)?,
            Some((service @ ("ssm" | "ssm-secure"), name)) => {
                let is_secure = service == "ssm-secure";
                let request = json!({"Name": name, "WithDecryption": is_secure});
                let response = self.call("ssm:GetParameter", request)?;
                if !is_secure && at(&response, "Parameter.Type") == "SecureString" {
                    return Err(failure(format!("{name} is a SecureString; use ssm-secure")));
                }

                let value = text(at(&response, "Parameter.Value"));
                if !is_secure {
                    return value.ok_or_else(|| failure(format!("{name} has no value")));
                }
                value
            }
            _ => {
                return Err(failure(
                    "a dynamic reference must name ssm, ssm-secure or secretsmanager",
                ));
            }
        };

        let value = value.ok_or_else(|| failure(format!("{reference} has no such value")))?;
        self.secrets.push(value.clone());
        Ok(value)
    }

    /// Reads `SECRET:SecretString:KEY:STAGE:VERSION`, in which all but the first part are optional.
    fn read_secret(&mut self, reference: &str) -> Progress<Option<String>> {
        let parts = Vec::from_iter(reference.split(':'));
        let length = if reference.starts_with("arn:") {
            ARN_PARTS.min(parts.len())
        } else {
            1
        };
        let option = |index: usize| parts.get(length + index).filter(|part| !part.is_empty());

        let request = json!({"SecretId": parts[..length].join(":"), "VersionStage": option(2), "VersionId": option(3)});
        let response = self.call("secretsmanager:GetSecretValue", request)?;
        let secret = text(at(&response, "SecretString"));

        Ok(match option(1) {
            None => secret,
            Some(key) => {
                secret.and_then(|secret| text(&serde_json::from_str::<Value>(&secret).ok()?[key]))
            }
        })
    }
}

/// `values` must have every reference in `value`.
fn substitute(value: &mut Value, values: &BTreeMap<String, String>) {
    match value {
        Value::String(text) => {
            let mut parts = text.split(OPENING);
            let mut resolved = parts.next().unwrap_or_default().to_owned();
            for (reference, after) in parts.filter_map(|part| part.split_once("}}")) {
                resolved.extend([values[reference].as_str(), after]);
            }
            *text = resolved;
        }
        Value::Array(items) => items.iter_mut().for_each(|item| substitute(item, values)),
        Value::Object(fields) => {
            for field in fields.values_mut() {
                substitute(field, values);
            }
        }
        Value::Null | Value::Bool(_) | Value::Number(_) => {}
    }
}
