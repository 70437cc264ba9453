//! Chooses a container's AppArmor profile, and loads the agent's own profiles into the kernel.

use std::path::Path;

use roadstead_client::proto::ecs::{ContainerDefinition, ContainerExtensions};
use tokio::sync::Mutex;
use tracing::warn;

use crate::host::apparmor::{is_enabled, is_loaded};
use crate::network::program;
use crate::volumes::VolumeMount;

const PROFILES: &str = include_str!("apparmor/profiles");
const DEFAULT: &str = "roadstead-default";
const EXTENDED: &str = "roadstead-extended";

/// Under this version of the policy language, later kernels deny no operation that our profiles do not know.
const ABI: &str = "/etc/apparmor.d/abi/3.0";

#[derive(Debug, thiserror::Error)]
#[error(
    "the AppArmor profile {0} is not loaded on this host; load it with `apparmor_parser --replace FILE`"
)]
pub(super) struct MissingProfile(String);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Choice<'a> {
    Unconfined,
    /// One of our profiles. The container also runs on a host that cannot load it.
    Preferred(&'static str),
    /// The profile that the definition names.
    Required(&'a str),
}

#[derive(Debug, Default)]
pub(super) struct AppArmor {
    /// The result of this process's last attempt to load the profiles. The first attempt replaces those of an older version.
    last_load_succeeded: Mutex<Option<bool>>,
}

impl AppArmor {
    /// Returns the loaded profile under which the container must run, if any.
    pub(super) async fn profile<'a>(
        &self,
        definition: &'a ContainerDefinition,
        volumes: &[VolumeMount],
    ) -> Result<Option<&'a str>, MissingProfile> {
        match choose(definition, volumes) {
            Choice::Unconfined => Ok(None),
            Choice::Preferred(name) => Ok(self.provide(name).await.then_some(name)),
            Choice::Required(name) if self.provide(name).await => Ok(Some(name)),
            Choice::Required(name) => Err(MissingProfile(name.to_owned())),
        }
    }

    /// Returns whether the kernel has this profile. Loads ours if necessary, because `aa-remove-unknown` unloads them.
    async fn provide(&self, name: &str) -> bool {
        if !is_enabled() {
            return false;
        }

        let mut last_load_succeeded = self.last_load_succeeded.lock().await;
        let is_ours = [DEFAULT, EXTENDED].contains(&name);
        if is_ours && (last_load_succeeded.is_none() || !is_loaded(name)) {
            let result = load().await;
            if let Err(error) = &result
                && *last_load_succeeded != Some(false)
            {
                warn!(
                    error = error as &dyn std::error::Error,
                    "cannot load the AppArmor profiles for containers; check that the apparmor package is installed"
                );
            }
            *last_load_succeeded = Some(result.is_ok());
        }
        is_loaded(name)
    }
}

async fn load() -> Result<(), crate::network::NetworkError> {
    let source = match Path::new(ABI).exists() {
        true => format!("abi \"{ABI}\",\n{PROFILES}"),
        false => PROFILES.to_owned(),
    };
    let arguments = ["--replace", "--skip-cache", "--quiet"];
    program::run("apparmor_parser", &arguments, &source)
        .await
        .map(drop)
}

fn choose<'a>(definition: &'a ContainerDefinition, volumes: &[VolumeMount]) -> Choice<'a> {
    let named = definition
        .docker_security_options
        .iter()
        .find_map(|option| option.strip_prefix("apparmor")?.strip_prefix([':', '=']));
    match named {
        Some("unconfined") => return Choice::Unconfined,
        // Only a host that runs Docker has Docker's profile.
        Some("docker-default") => return Choice::Required(DEFAULT),
        Some(name) => return Choice::Required(name),
        None if definition.privileged() => return Choice::Unconfined,
        None => {}
    }

    let linux = definition.linux_parameters.as_ref();
    let capabilities = linux.and_then(|linux| linux.capabilities.as_ref());
    let added = capabilities.map_or(&[][..], |capabilities| &capabilities.add);
    // Without the seccomp filter, a process can mount file systems in a user namespace of its own.
    let can_mount = added
        .iter()
        .any(|name| name == "SYS_ADMIN" || name == "ALL")
        || (definition.roadstead.as_ref()).is_some_and(ContainerExtensions::seccomp_unconfined);
    let tmpfs = linux.iter().flat_map(|linux| &linux.tmpfs);
    let mut mount_paths = tmpfs.map(|tmpfs| Path::new(tmpfs.container_path())).chain(
        volumes
            .iter()
            .map(|volume| Path::new(&volume.container_path)),
    );
    let has_kernel_files =
        mount_paths.any(|path| path.starts_with("/sys") || path.starts_with("/proc"));

    Choice::Preferred(if can_mount || has_kernel_files {
        EXTENDED
    } else {
        DEFAULT
    })
}

#[cfg(test)]
mod tests {
    use roadstead_client::proto::ecs::{KernelCapabilities, LinuxParameters};

    use super::*;
    use crate::volumes::Source;

    fn with_option(option: &str) -> ContainerDefinition {
        ContainerDefinition {
            docker_security_options: vec!["no-new-privileges".to_owned(), option.to_owned()],
            ..ContainerDefinition::default()
        }
    }

    fn with_capability(name: &str) -> ContainerDefinition {
        let capabilities = KernelCapabilities {
            add: vec![name.to_owned()],
            ..KernelCapabilities::default()
        };
        ContainerDefinition {
            linux_parameters: Some(LinuxParameters {
                capabilities: Some(capabilities),
                ..LinuxParameters::default()
            }),
            ..ContainerDefinition::default()
        }
    }

    #[test]
    fn the_default_profile_allows_the_capabilities_of_a_definition() {
        let privileged = ContainerDefinition {
            privileged: Some(true),
            ..ContainerDefinition::default()
        };
        for (definition, expected) in [
            (ContainerDefinition::default(), Choice::Preferred(DEFAULT)),
            (with_capability("NET_ADMIN"), Choice::Preferred(DEFAULT)),
            (with_capability("SYS_ADMIN"), Choice::Preferred(EXTENDED)),
            (with_capability("ALL"), Choice::Preferred(EXTENDED)),
            (privileged, Choice::Unconfined),
        ] {
            assert_eq!(choose(&definition, &[]), expected);
        }

        for (path, expected) in [("/sys/class/gpio", EXTENDED), ("/system", DEFAULT)] {
            let volume = VolumeMount {
                container_path: path.to_owned(),
                source: Source::Host(path.into()),
                read_only: false,
                inherited: false,
                is_ebs: false,
            };
            let definition = ContainerDefinition::default();
            assert_eq!(choose(&definition, &[volume]), Choice::Preferred(expected));
        }
    }

    #[test]
    fn a_named_profile_overrides_the_default() {
        for (option, expected) in [
            ("apparmor:unconfined", Choice::Unconfined),
            ("apparmor=strict", Choice::Required("strict")),
            ("apparmor:docker-default", Choice::Required(DEFAULT)),
        ] {
            assert_eq!(choose(&with_option(option), &[]), expected);
        }
    }

    #[tokio::test]
    async fn a_container_does_not_start_without_the_profile_that_it_names() {
        let definition = with_option("apparmor:no-such-profile");
        let error = AppArmor::default().profile(&definition, &[]).await;
        let error = error.unwrap_err().to_string();
        assert!(error.contains("no-such-profile is not loaded"), "{error}");
    }
}
