//! Resolves `{{resolve:…}}`, with the permissions of the stack.

use serde_json::{Value, json};

use super::{Change, Progress, failure};
use crate::limits::MAX_DYNAMIC_REFERENCES;
use crate::resource::Instance;
use crate::value::{at, fields, is_same, strings, text};

const OPENING: &str = "{{resolve:";
/// A secret's ARN has this many parts between colons.
const ARN_PARTS: usize = 7;

impl Change<'_> {
    /// As in AWS, a reference is read again only when its property changes.
    pub(crate) fn resolve(&mut self, old: Option<&Instance>) -> Progress {
        let written = self.new.clone();
        let count: usize = strings(&written)
            .map(|text| text.matches(OPENING).count())
            .sum();
        if count > MAX_DYNAMIC_REFERENCES {
            return Err(failure(format!(
                "a resource is limited to {MAX_DYNAMIC_REFERENCES} dynamic references"
            )));
        }

        for (name, value) in fields(&written).filter(|_| count > 0) {
            self.new[name] = match old.filter(|old| is_same(&old.properties[name], value)) {
                Some(old) => old.sent()[name].clone(),
                None => self.resolve_in(value.clone())?,
            };
        }
        Ok(())
    }

    fn resolve_in(&mut self, mut value: Value) -> Progress<Value> {
        match &mut value {
            Value::String(text) => *text = self.resolve_text(text)?,
            Value::Array(items) => {
                for item in items {
                    *item = self.resolve_in(item.take())?;
                }
            }
            Value::Object(fields) => {
                for field in fields.values_mut() {
                    *field = self.resolve_in(field.take())?;
                }
            }
            Value::Null | Value::Bool(_) | Value::Number(_) => {}
        }
        Ok(value)
    }

    fn resolve_text(&mut self, mut rest: &str) -> Progress<String> {
        let mut resolved = String::new();
        while let Some((before, after)) = rest.split_once(OPENING) {
            let (reference, after) = after
                .split_once("}}")
                .ok_or_else(|| failure("a dynamic reference lacks its closing }}"))?;
            resolved.push_str(before);
            resolved += &self.read(reference)?;
            rest = after;
        }
        Ok(resolved + rest)
    }

    fn read(&mut self, reference: &str) -> Progress<String> {
        let value = match reference.split_once(':') {
            Some(("secretsmanager", secret)) => self.read_secret(secret)?,
            Some((service @ ("ssm" | "ssm-secure"), name)) => {
                let is_secure = service == "ssm-secure";
                let request = json!({"Name": name, "WithDecryption": is_secure});
                let response = self.call_with("ssm:GetParameter", "", request)?;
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
        let response = self.call_with("secretsmanager:GetSecretValue", "", request)?;
        let secret = text(at(&response, "SecretString"));

        Ok(match option(1) {
            None => secret,
            Some(key) => {
                secret.and_then(|secret| text(&serde_json::from_str::<Value>(&secret).ok()?[key]))
            }
        })
    }
}
