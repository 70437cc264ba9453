//! The main process in a container's OCI spec.

use std::collections::HashSet;

use oci_spec::runtime::{
    Capabilities, Capability, LinuxCapabilities, LinuxCapabilitiesBuilder, PosixRlimit,
    PosixRlimitBuilder, PosixRlimitType, Process, ProcessBuilder, UserBuilder,
};
use roadstead_client::proto::ecs::ContainerDefinition;

use super::{SpecError, SpecInputs};

/// The path of the init binary in a container with `initProcessEnabled`.
pub(super) const INIT: &str = "/sbin/docker-init";

const PATH: &str = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// Docker's default set.
const CAPABILITIES: [Capability; 14] = [
    Capability::AuditWrite,
    Capability::Chown,
    Capability::DacOverride,
    Capability::Fowner,
    Capability::Fsetid,
    Capability::Kill,
    Capability::Mknod,
    Capability::NetBindService,
    Capability::NetRaw,
    Capability::Setfcap,
    Capability::Setgid,
    Capability::Setpcap,
    Capability::Setuid,
    Capability::SysChroot,
];

pub(super) fn process(of: &SpecInputs) -> Result<Process, SpecError> {
    let config = of.image.config().as_ref();
    let own = of.definition.working_directory.clone();
    let own = own.filter(|directory| !directory.is_empty());
    let cwd = own.or_else(|| config.and_then(|config| config.working_dir().clone()));
    // The primary group is also a supplementary one, so that a setgid program cannot shed it (CVE-2022-36109).
    let mut groups = vec![of.user.gid];
    groups.extend_from_slice(&of.user.additional_gids);
    let user = UserBuilder::default()
        .uid(of.user.uid)
        .gid(of.user.gid)
        .additional_gids(groups);
    let process = ProcessBuilder::default()
        .terminal(of.definition.pseudo_terminal == Some(true))
        .user(user.build()?)
        .args(arguments(of)?)
        .env(environment(of))
        .cwd(cwd.filter(|cwd| !cwd.is_empty()).unwrap_or("/".into()))
        .capabilities(capabilities(of)?)
        .rlimits(limits(of)?)
        .no_new_privileges(has_no_new_privileges(of.definition))
        .oom_score_adj(crate::task::OutOfMemory::BASE_SCORE);
    let mut process = process.build()?;
    process.set_apparmor_profile(of.apparmor_profile.map(str::to_owned));
    Ok(process)
}

pub(in super::super) fn has_no_new_privileges(definition: &ContainerDefinition) -> bool {
    let mut options = definition.docker_security_options.iter();
    options.any(|option| option.starts_with("no-new-privileges"))
}

/// As in Docker, overriding the entry point also discards the image's command.
fn arguments(of: &SpecInputs) -> Result<Vec<String>, SpecError> {
    let config = of.image.config().as_ref();
    let entry_point = &of.definition.entry_point;
    let command = &of.definition.command;
    let image_entry_point = config.and_then(|config| config.entrypoint().clone());
    let image_command = config.and_then(|config| config.cmd().clone());
    let mut arguments = match entry_point.is_empty() {
        false => entry_point.clone(),
        true => image_entry_point.unwrap_or_default(),
    };
    // An entry point of one empty string means none.
    if arguments == [""] {
        arguments.clear();
    }
    match (command.is_empty(), entry_point.is_empty()) {
        (false, _) => arguments.extend_from_slice(command),
        (true, true) => arguments.extend(image_command.unwrap_or_default()),
        (true, false) => {}
    }
    if arguments.is_empty() {
        return Err(SpecError::NoCommand);
    }
    if of.has_init() {
        let init = [INIT, "container-init", "--"].map(str::to_owned);
        arguments.splice(0..0, init);
    }
    Ok(arguments)
}

/// Merges the environment variables. The container definition overrides the image.
fn environment(of: &SpecInputs) -> Vec<String> {
    let config = of.image.config().as_ref();
    let mut variables = vec![PATH.to_owned(), format!("HOSTNAME={}", of.hostname)];
    if of.definition.pseudo_terminal == Some(true) {
        variables.push("TERM=xterm".to_owned());
    }
    let image = config.and_then(|config| config.env().clone());
    let own = of.definition.environment.iter().map(|pair| {
        let name = pair.name.as_deref().unwrap_or_default();
        format!("{name}={}", pair.value.as_deref().unwrap_or_default())
    });
    for variable in image.unwrap_or_default().into_iter().chain(own) {
        let name = variable.split('=').next().unwrap_or_default();
        let same = |other: &String| other.split('=').next() == Some(name);
        match variables.iter().position(same) {
            Some(at) => variables[at] = variable,
            None => variables.push(variable),
        }
    }
    variables
}

/// Returns the container definition's ulimits, plus the default `nofile` limit if it sets none.
fn limits(of: &SpecInputs) -> Result<Vec<PosixRlimit>, SpecError> {
    let own = of.definition.ulimits.iter().filter_map(|limit| {
        let kind = limit_kind(limit.name.as_deref()?)?;
        // A negative value means unlimited.
        let value = |value: Option<i32>| u64::try_from(value.unwrap_or(0)).unwrap_or(u64::MAX);
        Some((kind, value(limit.soft_limit), value(limit.hard_limit)))
    });
    let mut limits: Vec<_> = own.collect();
    let files = PosixRlimitType::RlimitNofile;
    if !limits.iter().any(|(kind, ..)| *kind == files) {
        limits.push((files, of.open_files, of.open_files));
    }
    let built = limits.into_iter().map(|(kind, soft, hard)| {
        let limit = PosixRlimitBuilder::default().typ(kind);
        limit.soft(soft).hard(hard).build()
    });
    Ok(built.collect::<Result<_, _>>()?)
}

fn limit_kind(name: &str) -> Option<PosixRlimitType> {
    format!("RLIMIT_{}", name.to_ascii_uppercase()).parse().ok()
}

/// As with execve(2), root gets all allowed capabilities, and other users only have them in the bounding set. The empty
/// sets are explicit, because runc rejects the defaults.
fn capabilities(of: &SpecInputs) -> Result<LinuxCapabilities, SpecError> {
    let all = allowed(of);
    let held = if of.user.uid == 0 {
        all.clone()
    } else {
        HashSet::new()
    };
    let capabilities = LinuxCapabilitiesBuilder::default()
        .bounding(all)
        .effective(held.clone())
        .permitted(held)
        .inheritable(HashSet::new())
        .ambient(HashSet::new());
    Ok(capabilities.build()?)
}

/// Returns Docker's default capabilities, adjusted by the container definition's `drop` and `add`.
pub(super) fn allowed(of: &SpecInputs) -> Capabilities {
    if of.privileged() {
        return of.machine_capabilities.iter().copied().collect();
    }
    let own = of.definition.linux_parameters.as_ref();
    let own = own.and_then(|linux| linux.capabilities.clone());
    let own = own.unwrap_or_default();
    let named = |names: &[String]| -> Capabilities {
        if names.iter().any(|name| name == "ALL") {
            return of.machine_capabilities.iter().copied().collect();
        }
        names.iter().filter_map(|name| capability(name)).collect()
    };
    let dropped = named(&own.drop);
    if own.add.iter().any(|name| name == "ALL") {
        let excepted = own.drop.iter().filter_map(|name| capability(name));
        let excepted: Capabilities = excepted.collect();
        return &named(&own.add) - &excepted;
    }
    let kept = CAPABILITIES
        .into_iter()
        .filter(|capability| !dropped.contains(capability));
    kept.chain(named(&own.add)).collect()
}

/// Reads the name of a capability, without `CAP_`.
pub(in super::super) fn capability(name: &str) -> Option<Capability> {
    serde_json::from_value(format!("CAP_{name}").into()).ok()
}
