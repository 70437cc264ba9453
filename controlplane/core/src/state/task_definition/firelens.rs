//! FireLens: one container of a task routes the logs of the others.

use std::borrow::Cow;
use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::validate::refuse;
use super::{
    ContainerCondition, ContainerDefinition, ContainerDependency, LogConfiguration, LogDriver,
    NetworkMode, NewTaskDefinition, Secret,
};
use crate::Rejection;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum FirelensType {
    FluentBit,
    Fluentd,
}

impl FirelensType {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::FluentBit => "fluentbit",
            Self::Fluentd => "fluentd",
        }
    }

    fn reference(self, variable: &str) -> String {
        match self {
            Self::FluentBit => format!("${{{variable}}}"),
            Self::Fluentd => format!("\"#{{ENV['{variable}']}}\""),
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Firelens {
    pub kind: FirelensType,
    pub options: BTreeMap<String, String>,
}

impl Firelens {
    fn check(&self) -> Result<(), Rejection> {
        for (key, value) in &self.options {
            let (is_valid, expected) = match key.as_str() {
                "enable-ecs-log-metadata" => (
                    value.to_lowercase().parse::<bool>().is_ok(),
                    "must be true or false",
                ),
                "config-file-type" => (
                    value == "file" && self.options.contains_key("config-file-value"),
                    "must be file, with a config-file-value. Files in S3 are not supported: put the file in the image or on a volume",
                ),
                "config-file-value" => (!value.contains(char::is_control), "must be a path"),
                _ => (
                    false,
                    "is unknown. The options are enable-ecs-log-metadata, config-file-type and config-file-value",
                ),
            };
            if !is_valid {
                return refuse(format!(
                    "The firelensConfiguration option '{key}' {expected}."
                ));
            }
        }
        Ok(())
    }

    fn check_options(&self, container: &str, log: &LogConfiguration) -> Result<(), Rejection> {
        const NOT_FOR_PLUGIN: [&str; 5] = [
            "include-pattern",
            "exclude-pattern",
            "log-driver-buffer-limit",
            "mode",
            "max-buffer-size",
        ];
        let options = Vec::from_iter(
            log.options.iter().chain(
                log.secret_options
                    .iter()
                    .map(|secret| (&secret.name, &secret.value_from)),
            ),
        );
        let is_line = |text: &str| !text.trim().is_empty() && !text.contains(['\r', '\n', '\0']);
        if let Some((key, _)) = options
            .iter()
            .find(|(key, value)| !is_line(key) || !is_line(value))
        {
            return refuse(format!(
                "The log option {key:?} of container '{container}' needs a name and a value without line breaks."
            ));
        }
        let plugin = match self.kind {
            FirelensType::FluentBit => "Name",
            FirelensType::Fluentd => "@type",
        };
        if options
            .iter()
            .any(|(key, _)| !NOT_FOR_PLUGIN.contains(&key.as_str()))
            && !options
                .iter()
                .any(|(key, _)| key.eq_ignore_ascii_case(plugin))
        {
            return refuse(format!(
                "The log options of container '{container}' need '{plugin}', which names the output plugin."
            ));
        }
        Ok(())
    }
}

impl ContainerDefinition {
    /// Returns the references to all secrets and parameters that the container needs.
    pub fn secret_references(&self) -> impl Iterator<Item = &str> {
        let secrets = self.advanced.secrets.iter().chain(
            self.log_configuration
                .iter()
                .flat_map(|log| &log.secret_options),
        );
        secrets
            .map(|secret| secret.value_from.as_str())
            .chain(self.advanced.repository_credentials.as_deref())
    }

    fn routed_log(&self) -> Option<&LogConfiguration> {
        self.log_configuration
            .as_ref()
            .filter(|log| log.driver == LogDriver::Firelens)
    }
}

impl NewTaskDefinition {
    pub(crate) fn log_router(&self) -> Option<(usize, &Firelens)> {
        self.containers
            .iter()
            .enumerate()
            .find_map(|(index, container)| Some((index, container.advanced.firelens.as_ref()?)))
    }

    pub(super) fn check_firelens(&self) -> Result<(), Rejection> {
        let mut routed = self
            .containers
            .iter()
            .filter_map(|container| Some((&container.name, container.routed_log()?)));
        let Some((index, router)) = self.log_router() else {
            return routed.next().map_or(Ok(()), |(name, _)| refuse(format!("Container '{name}' uses the log driver awsfirelens, so another container needs a firelensConfiguration.")));
        };
        if self.containers[index + 1..]
            .iter()
            .any(|container| container.advanced.firelens.is_some())
            || self.containers[index].routed_log().is_some()
        {
            return refuse(
                "Only one container can have a firelensConfiguration, and it cannot use the log driver awsfirelens itself.",
            );
        }
        router.check()?;
        routed.try_for_each(|(name, log)| router.check_options(name, log))
    }

    /// Returns the containers as they run. With FireLens, the router starts first and gets the others' `secretOptions` as variables.
    #[must_use]
    pub fn containers_to_run(&self) -> Cow<'_, [ContainerDefinition]> {
        let Some((router, firelens)) = self.log_router() else {
            return Cow::Borrowed(&self.containers);
        };
        let (mut containers, mut secrets) = (self.containers.clone(), Vec::new());
        let router_name = &self.containers[router].name;
        let earlier = self.needed_by(router_name);
        for container in &mut containers {
            let Some(log) = container
                .log_configuration
                .as_mut()
                .filter(|log| log.driver == LogDriver::Firelens)
            else {
                continue;
            };
            for Secret { name, value_from } in std::mem::take(&mut log.secret_options) {
                let variable = format!("FIRELENS_SECRET_{}", secrets.len());
                log.options.insert(name, firelens.kind.reference(&variable));
                secrets.push(Secret {
                    name: variable,
                    value_from,
                });
            }
            // Its lines wait on the host until the router runs.
            if earlier.contains(&container.name.as_str()) {
                continue;
            }
            container.advanced.depends_on.push(ContainerDependency {
                container: router_name.clone(),
                condition: ContainerCondition::Start,
            });
            let host = match self.network_mode {
                NetworkMode::Awsvpc => "127.0.0.1",
                NetworkMode::Bridge => {
                    container.advanced.links.push(router_name.clone());
                    router_name
                }
                NetworkMode::Host | NetworkMode::None => continue,
            };
            for (name, value) in [("FLUENT_HOST", host), ("FLUENT_PORT", "24224")] {
                if container.environment.iter().all(|(own, _)| own != name) {
                    container
                        .environment
                        .push((name.to_owned(), value.to_owned()));
                }
            }
        }
        containers[router].advanced.secrets.extend(secrets);
        Cow::Owned(containers)
    }

    /// Returns a container and those that must start before it.
    fn needed_by<'a>(&'a self, name: &'a str) -> Vec<&'a str> {
        let (mut needed, mut open) = (Vec::new(), vec![name]);
        while let Some(name) = open.pop() {
            let Some(container) = self
                .containers
                .iter()
                .find(|container| container.name == name && !needed.contains(&name))
            else {
                continue;
            };
            needed.push(name);
            open.extend(container.waits_for());
        }
        needed
    }
}
