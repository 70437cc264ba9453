//! Resolves `valueFrom` to a secret or parameter, by name, local ARN or original AWS ARN.

use std::sync::Arc;

use super::{CURRENT, Secret};
use crate::arn::{self, secret_suffix};
use crate::id::{Family, ParameterName, SecretName};
use crate::state::sealed::Sealed;
use crate::state::secret::SecretVersion;
use crate::state::task_definition::TaskDefinition;
use crate::{ClusterState, advice};

/// The path under which Parameter Store shows the secrets of Secrets Manager.
const SECRETS_PATH: &str = "aws/reference/secretsmanager/";

/// The secret or parameter that holds a value.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Source<'a> {
    Secret {
        secret: &'a Secret,
        version: &'a SecretVersion,
        /// The field to extract. If set, the value must be a JSON object.
        json_key: Option<&'a str>,
    },
    Parameter {
        name: &'a ParameterName,
        value: &'a Sealed,
    },
}

impl Source<'_> {
    fn unless_deleted(self) -> Result<Self, ValueSourceError> {
        match self {
            Self::Secret { secret, .. } if secret.delete_at.is_some() => {
                Err(ValueSourceError::Deleted(secret.name.clone()))
            }
            found @ (Self::Secret { .. } | Self::Parameter { .. }) => Ok(found),
        }
    }
}

/// An error resolving `valueFrom`, with a suggested fix.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ValueSourceError {
    #[error("there is no secret {0}; create it with {step}", step = advice::secret("set", .0))]
    Secret(String),
    #[error("there is no parameter {0}; create it with {step}", step = advice::set_parameter(.0))]
    Parameter(String),
    #[error("there is neither a parameter nor a secret {0}; create one with {step}", step = advice::secret("set", .0))]
    Either(String),
    #[error("parameter {parameter} has no version {version}; it has {stored}")]
    ParameterVersion {
        parameter: ParameterName,
        version: String,
        stored: String,
    },
    #[error("secret {secret} has no {what}; {} lists its versions", advice::secret("describe", .secret.as_str()))]
    Version { secret: SecretName, what: String },
    #[error("secret {0} is deleted; {step} brings it back", step = advice::secret("restore", .0.as_str()))]
    Deleted(SecretName),
    #[error("`{0}` does not refer to a secret or a parameter")]
    Reference(String),
}

impl ClusterState {
    /// Resolves a `valueFrom`. Ignores the region and account, so that definitions copied from AWS work.
    ///
    /// # Errors
    /// Fails if the reference is malformed or its target is missing.
    pub fn value_source<'a>(&'a self, value_from: &'a str) -> Result<Source<'a>, ValueSourceError> {
        if let Some(reference) = secret_behind_parameter(value_from) {
            return self.referenced_secret(reference, value_from);
        }

        let Some(resource) = resource(value_from) else {
            let found = self.parameter_source(value_from)?;
            return found
                .or_else(|| {
                    let secret = self.secret_by_name(value_from)?;
                    Some(Source::Secret {
                        secret,
                        version: secret.staged(CURRENT)?,
                        json_key: None,
                    })
                })
                .ok_or_else(|| ValueSourceError::Either(value_from.to_owned()))
                .and_then(Source::unless_deleted);
        };
        match resource {
            ("secretsmanager", secret) => self
                .secret_source(secret, value_from)
                .and_then(Source::unless_deleted),
            ("ssm", parameter) => {
                let name = parameter
                    .strip_prefix("parameter")
                    .ok_or_else(|| ValueSourceError::Reference(value_from.to_owned()))?;
                let found = self.parameter_source(name)?;
                let name = name.split(':').next().unwrap_or(name);
                // In an ARN, exactly one slash precedes the name, whether or not the name starts with one.
                let shown = if name.matches('/').count() > 1 {
                    name
                } else {
                    name.trim_start_matches('/')
                };
                found.ok_or_else(|| ValueSourceError::Parameter(shown.to_owned()))
            }
            (_, _) => Err(ValueSourceError::Reference(value_from.to_owned())),
        }
    }

    /// Names an active service, a schedule or a listener that would fail without a secret. This scans all of them.
    #[must_use]
    pub fn user_of_secret(&self, name: &SecretName) -> Option<String> {
        let is_secret = |reference: &str| matches!(self.value_source(reference), Ok(Source::Secret { secret, .. }) if secret.name == *name);
        let needs_secret = |definition: &Arc<TaskDefinition>| {
            let mut containers = definition.content.containers.iter();
            containers.any(|container| container.secret_references().any(is_secret))
        };

        let service = self.active_services().find(|service| {
            let mut revisions = service
                .deployments
                .iter()
                .filter_map(|deployment| self.task_definitions.get(&deployment.task_definition));
            revisions.any(needs_secret)
        });
        let schedule = self.schedules.iter().find(|(_, schedule)| {
            let request: serde_json::Value = schedule.request.parse().unwrap_or_default();
            let named = arn::short_name(request["taskDefinition"].as_str().unwrap_or_default());
            let (family, number) = named.split_once(':').unwrap_or((named, ""));
            let revision = self.usable_task_definition(&Family::new(family), number.parse().ok());
            schedule.next.is_some() && revision.is_ok_and(needs_secret)
        });
        let listener = self.listeners.values().find(|listener| {
            let mut conditions = listener.rules.iter().flat_map(|(_, rule)| &rule.conditions);
            conditions.any(|condition| {
                condition
                    .secret()
                    .is_some_and(|secret| secret.name == name.as_str())
            })
        });

        let service =
            service.map(|own| format!("Service {} in cluster {}", own.id.service, own.id.cluster));
        let schedule =
            schedule.map(|(id, _)| format!("Schedule {} in cluster {}", id.name, id.cluster));
        service
            .or(schedule)
            .or(listener.map(|own| format!("The listener on port {}", own.port)))
    }

    /// Finds a secret by name or ARN, with or without AWS's random suffix.
    #[must_use]
    pub fn find_secret(&self, reference: &str) -> Option<&Secret> {
        match resource(reference) {
            Some(("secretsmanager", resource)) => {
                self.secret_by_arn(resource.strip_prefix("secret:")?)
            }
            Some((_, _)) => None,
            None => self.secret_by_name(reference),
        }
    }

    /// Resolves `secret:NAME-XXXXXX:JSON-KEY:VERSION-STAGE:VERSION-ID`. The parts after the name may be empty or
    /// omitted.
    fn secret_source<'a>(
        &'a self,
        resource: &'a str,
        value_from: &str,
    ) -> Result<Source<'a>, ValueSourceError> {
        let mut parts = resource.split(':');
        let (kind, name) = (parts.next(), parts.next().unwrap_or_default());
        let mut part = || parts.next().filter(|part| !part.is_empty());
        let (json_key, stage, id) = (part(), part(), part());
        if kind != Some("secret") || name.is_empty() || parts.next().is_some() {
            return Err(ValueSourceError::Reference(value_from.to_owned()));
        }
        let secret = self.secret_by_arn(name).ok_or_else(|| {
            ValueSourceError::Secret(without_suffix(name).unwrap_or(name).to_owned())
        })?;
        let stage = stage.or_else(|| id.is_none().then_some(CURRENT));
        let staged = stage.map(|stage| (secret.staged(stage), format!("version {stage}")));
        let named = id.map(|id| (secret.version(id), format!("version {id}")));
        let mut version = None;
        for (found, what) in staged.into_iter().chain(named) {
            let both = version.is_none_or(|other| found == Some(other));
            version = found.filter(|_| both);
            if version.is_none() {
                let secret = secret.name.clone();
                return Err(ValueSourceError::Version { secret, what });
            }
        }
        Ok(Source::Secret {
            secret,
            version: version.ok_or_else(|| ValueSourceError::Reference(value_from.to_owned()))?,
            json_key,
        })
    }

    /// Reads `NAME`, `NAME:STAGE` or `NAME:VERSION-ID`, where the name may be an ARN.
    fn referenced_secret<'a>(
        &'a self,
        reference: &'a str,
        value_from: &str,
    ) -> Result<Source<'a>, ValueSourceError> {
        if let Some(("secretsmanager", secret)) = resource(reference) {
            return self.secret_source(secret, value_from)?.unless_deleted();
        }

        let (name, label) = reference.split_once(':').unwrap_or((reference, CURRENT));
        let secret = self
            .secret_by_name(name)
            .ok_or_else(|| ValueSourceError::Secret(name.to_owned()))?;
        let version = secret.staged(label).or_else(|| secret.version(label));
        let source = Source::Secret {
            secret,
            version: version.ok_or_else(|| ValueSourceError::Version {
                secret: secret.name.clone(),
                what: format!("version {label}"),
            })?,
            json_key: None,
        };
        source.unless_deleted()
    }

    /// Reads `NAME` or `NAME:VERSION`.
    fn parameter_source(&self, reference: &str) -> Result<Option<Source<'_>>, ValueSourceError> {
        let (name, version) = reference.split_once(':').unzip();
        let name = ParameterName::new(name.unwrap_or(reference).trim_start_matches('/'));
        let Some((name, parameter)) = self.parameters.get_key_value(&name) else {
            return Ok(None);
        };
        let value =
            parameter
                .value_at(version)
                .ok_or_else(|| ValueSourceError::ParameterVersion {
                    parameter: name.clone(),
                    version: version.into_iter().collect(),
                    stored: parameter.version_range(),
                })?;
        Ok(Some(Source::Parameter { name, value }))
    }

    fn secret_by_arn(&self, name: &str) -> Option<&Secret> {
        self.secret_by_name(name)
            .or_else(|| self.secret_by_name(without_suffix(name)?))
    }

    fn secret_by_name(&self, name: &str) -> Option<&Secret> {
        self.secrets.get(&SecretName::new(name)).map(AsRef::as_ref)
    }
}

/// Returns the secret that a parameter's name or ARN stands for, such as `db` for `/aws/reference/secretsmanager/db`.
#[must_use]
pub fn secret_behind_parameter(parameter: &str) -> Option<&str> {
    let name = match resource(parameter) {
        Some(("ssm", resource)) => resource.strip_prefix("parameter")?,
        Some((_, _)) => return None,
        None => parameter,
    };
    name.trim_start_matches('/').strip_prefix(SECRETS_PATH)
}

/// Splits an ARN into service and resource. Returns `None` if it is not an ARN.
fn resource(arn: &str) -> Option<(&str, &str)> {
    let mut parts = arn.splitn(6, ':');
    if parts.next()? != "arn" {
        return None;
    }
    let service = parts.nth(1)?;
    Some((service, parts.nth(2)?))
}

/// Strips the hyphen and six characters that Secrets Manager appends to an ARN.
fn without_suffix(name: &str) -> Option<&str> {
    let (name, suffix) = name.rsplit_once('-')?;
    // A word such as `backup` is part of the name. AWS's suffix is random and rarely all lowercase.
    let word = suffix.bytes().all(|byte| byte.is_ascii_lowercase());
    let letters = suffix.bytes().all(|byte| byte.is_ascii_alphanumeric());
    let sound = suffix.len() == 6 && letters && (!word || suffix == secret_suffix(name));
    sound.then_some(name)
}
