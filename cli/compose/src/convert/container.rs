//! The keys that describe a container's process and its privileges.

use roadstead_client::proto::ecs::{
    Device, KernelCapabilities, LogConfiguration, PreStopCommand, RuntimePlatform, SystemControl,
    Ulimit,
};
use serde_json::Value;

use super::fields::Fields;
use super::gpu;
use super::workload::Workload;

const DEFAULT_STOP_SECONDS: i32 = 10;

pub(super) fn convert(fields: &mut Fields<'_>, workload: &mut Workload) {
    // The loader has applied profiles. The others concern only Compose's own output and its `watch` command.
    fields.skip(&["profiles", "attach", "develop"]);
    process(fields, workload);
    privileges(fields, workload);
    devices(fields, workload);
    platform(fields, workload);
    logging(fields.child("logging"), workload);
}

fn process(fields: &mut Fields<'_>, workload: &mut Workload) {
    let container = &mut workload.container;
    let has_entrypoint = fields.remaining().contains_key("entrypoint");
    container.entry_point = fields.texts("entrypoint");
    if has_entrypoint && container.entry_point.is_empty() {
        // One empty string resets the image's entrypoint.
        container.entry_point.push(String::new());
    }
    container.command = fields.texts("command");
    container.user = fields.text("user");
    container.working_directory = fields.text("working_dir");
    container.pseudo_terminal = fields.flag("tty");
    container.interactive = fields.flag("stdin_open");
    container.docker_labels = fields.pairs("labels");
    container.stop_timeout = fields
        .seconds("stop_grace_period")
        .or(Some(DEFAULT_STOP_SECONDS));
    container.ulimits = ulimits(fields.child("ulimits"));
    workload.linux().init_process_enabled = fields.flag("init");
    workload.linux().shared_memory_size = fields.mebibytes("shm_size");
    workload.extensions().stop_signal = fields.text("stop_signal");
    workload.extensions().groups = fields.texts("group_add");
    let user = workload.container.user.clone();
    workload.extensions().pre_stop = fields
        .children("pre_stop")
        .into_iter()
        .filter_map(|hook| pre_stop(hook, user.as_deref()))
        .collect();
}

/// A command that asks for another user or environment must not run without it.
fn pre_stop(mut fields: Fields<'_>, user: Option<&str>) -> Option<PreStopCommand> {
    let command = fields.command("command")?;
    fields.one_of("privileged", &["false"]);
    fields.one_of("user", user.as_slice());

    if let Some(key) = fields.keys().first() {
        fields.leave_out(
            "",
            format!("the command does not run, because it cannot have its own `{key}`"),
        );
        fields.discard();
        return None;
    }
    Some(PreStopCommand { command })
}

fn ulimits(mut fields: Fields<'_>) -> Vec<Ulimit> {
    let number = |fields: &mut Fields<'_>, key: &str| {
        fields.parsed(key, "a number up to 2147483647, or -1", |text| {
            text.parse().ok()
        })
    };
    let convert = |name: String, fields: &mut Fields<'_>| {
        let [soft_limit, hard_limit] =
            if fields.remaining().get(&name).is_some_and(Value::is_object) {
                let mut limits = fields.child(&name);
                ["soft", "hard"].map(|key| number(&mut limits, key))
            } else {
                [number(fields, &name); 2]
            };
        Ulimit {
            name: Some(name),
            soft_limit,
            hard_limit,
        }
    };
    fields
        .keys()
        .into_iter()
        .map(|name| convert(name, &mut fields))
        .collect()
}

fn privileges(fields: &mut Fields<'_>, workload: &mut Workload) {
    workload.container.privileged = fields.flag("privileged");
    workload.container.readonly_root_filesystem = fields.flag("read_only");
    let controls = fields.pairs("sysctls").into_iter();
    workload.container.system_controls = controls
        .map(|(name, value)| SystemControl {
            namespace: Some(name),
            value: Some(value),
        })
        .collect();
    let [add, drop] = ["cap_add", "cap_drop"].map(|key| {
        Vec::from_iter(
            fields
                .texts(key)
                .iter()
                .map(|name| name.to_uppercase().replace("CAP_", "")),
        )
    });
    workload.linux().capabilities = Some(KernelCapabilities { add, drop })
        .filter(|capabilities| *capabilities != KernelCapabilities::default());
    workload.definition.pid_mode = fields.one_of("pid", &["host"]).map(str::to_owned);
    workload.definition.ipc_mode = fields.one_of("ipc", &["host", "none"]).map(str::to_owned);
    // These values are the defaults here.
    fields.one_of("ipc", &["private", "shareable"]);
    fields.one_of("userns_mode", &["host"]);
    fields.one_of("runtime", &["runc"]);
    for option in fields.texts("security_opt") {
        match option.replacen('=', ":", 1).as_str() {
            "no-new-privileges" | "no-new-privileges:true" => workload.container.docker_security_options.push(option),
            "seccomp:unconfined" => workload.extensions().seccomp_unconfined = Some(true),
            profile if profile.starts_with("apparmor:") => workload.container.docker_security_options.push(profile.to_owned()),
            // Containers have no SELinux label to switch off.
            "no-new-privileges:false" | "label:disable" => {}
            _ => fields.reject("security_opt", format!("`{option}` is not supported: custom seccomp profiles and SELinux labels cannot be applied")),
        }
    }
}

fn devices(fields: &mut Fields<'_>, workload: &mut Workload) {
    for mut device in fields.children("devices") {
        let [host_path, container_path, letters] =
            ["source", "target", "permissions"].map(|key| device.text(key));
        if host_path
            .as_ref()
            .is_some_and(|name| name.contains("/gpu="))
        {
            gpu::reserve_by_id(&device, "", 1, workload);
            continue;
        }
        let allowed = [('r', "read"), ('w', "write"), ('m', "mknod")]
            .into_iter()
            .filter(|(letter, _)| {
                letters
                    .as_ref()
                    .is_some_and(|letters| letters.contains(*letter))
            });
        workload.linux().devices.push(Device {
            host_path,
            container_path,
            permissions: allowed.map(|(_, name)| name.to_owned()).collect(),
        });
    }
}

fn platform(fields: &mut Fields<'_>, workload: &mut Workload) {
    fields.one_of("platform", &["", "linux"]);
    let architecture = fields.parsed(
        "platform",
        "linux/amd64 or linux/arm64",
        |text| match text {
            "linux/amd64" | "linux/x86_64" => Some("X86_64"),
            "linux/arm64" | "linux/arm64/v8" | "linux/aarch64" => Some("ARM64"),
            _ => None,
        },
    );
    workload.definition.runtime_platform = architecture.map(|name| RuntimePlatform {
        cpu_architecture: Some(name.to_owned()),
        operating_system_family: None,
    });
}

fn logging(mut fields: Fields<'_>, workload: &mut Workload) {
    let (driver, options) = (fields.text("driver"), fields.pairs("options"));
    let log_driver = match driver.as_deref() {
        None if options.is_empty() => return,
        None | Some("json-file" | "local") => "json-file",
        Some("awslogs") => "awslogs",
        Some(_) => {
            return fields.leave_out(
                "",
                "the cluster stores the logs; `ctl log-destination` forwards them",
            );
        }
    };
    if log_driver == "json-file" && !options.is_empty() {
        fields.remark(
            "options",
            "the retention of the log group decides how long logs are kept",
        );
    }
    workload.container.log_configuration = Some(LogConfiguration {
        log_driver: Some(log_driver.to_owned()),
        options,
        ..LogConfiguration::default()
    });
}
