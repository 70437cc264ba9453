//! Every key of the Compose specification, with the shape of its value.

use self::Shape::{
    Any, Bool, Choice, ComposeFile, Context, Dependencies, Fields, Hosts, Inherited, Keyed, Label,
    List, Map, Mode, Names, Number, NumberOr, OneOrMore, Pairs, Path, Required, Short, Text,
};
use super::EXTENSION;
use super::syntax::Syntax;

/// Each row lists the keys that share a shape, separated by spaces.
pub(super) type Table = &'static [(&'static str, Shape)];

#[derive(Clone, Copy)]
pub(super) enum Shape {
    Any,
    Text,
    Bool,
    /// A number, size or duration. A string is left for the conversion to parse.
    Number,
    /// File permissions.
    Mode,
    /// One of these space-separated words.
    Choice(&'static str),
    /// Any scalar, as a string. Null is the empty string.
    Label,
    /// Like `Label`, but null stands for the variable that the key names.
    Inherited,
    Path,
    /// A path that must not be a URL.
    ComposeFile,
    /// A build context: a path, a URL or another service.
    Context,
    Hosts,
    List(&'static Shape),
    OneOrMore(&'static Shape),
    Fields(Table),
    /// A mapping whose keys the user chooses.
    Map(&'static Shape),
    /// A `Map`, or a list of `key=value`.
    Pairs(&'static Shape),
    /// A `Map`, or a list of its keys.
    Names(&'static Shape),
    /// Like `Names`, but a list also sets each dependency's condition.
    Dependencies(&'static Shape),
    /// A mapping that must have these space-separated keys.
    Required(&'static str, &'static Shape),
    /// A mapping, or only the value of this key.
    Keyed(&'static str, &'static Shape),
    /// The long syntax, or a string in the short syntax.
    Short(Syntax, &'static Shape),
    NumberOr(&'static Shape),
}

const TEXTS: Shape = List(&Text);
const LABELS: Shape = Pairs(&Label);
const COMMAND: Shape = Short(Syntax::Command, &TEXTS);
const EXTERNAL: Shape = Short(Syntax::External, &Fields(&[("name", Text)]));
const ULIMITS: Shape = Map(&NumberOr(&Required(
    "soft hard",
    &Fields(&[("soft hard", Number)]),
)));

pub(super) const PROJECT: Shape = Fields(&[
    ("name version", Text),
    ("include", List(&Keyed("path", &Required("path", &INCLUDE)))),
    ("services", Map(&SERVICE)),
    ("networks", Map(&NETWORK)),
    ("volumes", Map(&VOLUME)),
    ("secrets", Map(&SECRET)),
    ("configs", Map(&CONFIG)),
    ("models", Map(&MODEL)),
    (EXTENSION, Any),
]);

const INCLUDE: Shape = Fields(&[
    ("path", OneOrMore(&ComposeFile)),
    ("env_file", OneOrMore(&Path)),
    ("project_directory", Path),
]);

pub(super) const SERVICE: Shape = Fields(&[
    // Image and process
    ("image platform pull_policy pull_refresh_after", Text),
    ("build", Keyed("context", &BUILD)),
    ("command entrypoint", COMMAND),
    ("container_name user working_dir runtime isolation", Text),
    ("attach init stdin_open tty", Bool),
    ("environment", Pairs(&Inherited)),
    (
        "env_file",
        OneOrMore(&Keyed("path", &Required("path", &ENV_FILE))),
    ),
    ("annotations labels sysctls", LABELS),
    ("label_file", OneOrMore(&Path)),
    (
        "logging",
        Fields(&[("driver", Text), ("options", Map(&Label))]),
    ),
    // Lifecycle
    ("extends", Keyed("service", &Required("service", &EXTENDS))),
    ("profiles", TEXTS),
    ("depends_on", Dependencies(&DEPENDENCY)),
    ("restart stop_signal", Text),
    ("scale stop_grace_period", Number),
    ("healthcheck", HEALTHCHECK),
    ("deploy", DEPLOY),
    ("pre_start", List(&PRE_START)),
    ("post_start pre_stop", List(&Required("command", &HOOK))),
    ("develop", Fields(&[("watch", List(&WATCH))])),
    (
        "provider",
        Fields(&[("type", Text), ("options", Map(&OneOrMore(&Label)))]),
    ),
    (
        "models",
        Names(&Fields(&[("endpoint_var model_var", Text)])),
    ),
    // Network
    ("hostname domainname mac_address network_mode", Text),
    ("dns dns_search", OneOrMore(&Text)),
    ("dns_opt expose links external_links", TEXTS),
    ("extra_hosts", Hosts),
    ("networks", Names(&ATTACHMENT)),
    (
        "ports",
        List(&Short(Syntax::Port, &Required("target", &PORT))),
    ),
    // Storage
    (
        "volumes",
        List(&Short(Syntax::Mount, &Required("type target", &MOUNT))),
    ),
    ("volumes_from", TEXTS),
    ("tmpfs", OneOrMore(&Text)),
    ("configs secrets", FILE_MOUNTS),
    ("storage_opt", Map(&Label)),
    // Resources
    ("cpus cpu_count cpu_percent cpu_shares cpu_quota", Number),
    ("cpu_period cpu_rt_period cpu_rt_runtime pids_limit", Number),
    ("mem_limit mem_reservation mem_swappiness", Number),
    ("memswap_limit shm_size oom_score_adj", Number),
    ("cpuset cgroup_parent", Text),
    ("oom_kill_disable", Bool),
    ("ulimits", ULIMITS),
    ("blkio_config", BLOCK_IO),
    ("devices", List(&Short(Syntax::Device, &DEVICE))),
    ("gpus", Short(Syntax::Gpus, &List(&DEVICE_REQUEST))),
    // Isolation
    ("cap_add cap_drop group_add security_opt", TEXTS),
    ("device_cgroup_rules", TEXTS),
    ("privileged read_only use_api_socket", Bool),
    ("ipc pid uts userns_mode", Text),
    ("cgroup", Choice("host private")),
    ("credential_spec", Fields(&[("config file registry", Text)])),
    (EXTENSION, Any),
]);

const BUILD: Shape = Fields(&[
    ("context", Context),
    ("additional_contexts", Pairs(&Context)),
    ("dockerfile dockerfile_inline target", Text),
    ("network isolation provenance sbom", Text),
    ("args", Pairs(&Inherited)),
    ("labels ssh", LABELS),
    ("cache_from cache_to entitlements platforms tags", TEXTS),
    ("no_cache privileged pull", Bool),
    ("no_cache_filter", OneOrMore(&Text)),
    ("shm_size", Number),
    ("extra_hosts", Hosts),
    ("secrets", FILE_MOUNTS),
    ("ulimits", ULIMITS),
]);
const ENV_FILE: Shape = Fields(&[
    ("path", Path),
    ("format", Choice("raw")),
    ("required", Bool),
]);
const EXTENDS: Shape = Fields(&[("service", Text), ("file", ComposeFile)]);
const CONDITION: Shape = Choice("service_started service_healthy service_completed_successfully");
const DEPENDENCY: Shape = Fields(&[("condition", CONDITION), ("required restart", Bool)]);
const HEALTHCHECK: Shape = Fields(&[
    ("test", Short(Syntax::HealthTest, &TEXTS)),
    ("interval timeout retries", Number),
    ("start_period start_interval", Number),
    ("disable", Bool),
]);
const HOOK: Shape = Fields(&[
    ("command", COMMAND),
    ("user working_dir", Text),
    ("privileged", Bool),
    ("environment", Pairs(&Inherited)),
]);
const PRE_START: Shape = Fields(&[
    ("command", COMMAND),
    ("image user working_dir", Text),
    ("privileged per_replica", Bool),
    ("environment", Pairs(&Inherited)),
]);
const WATCH: Shape = Fields(&[
    ("path", Path),
    ("action target", Text),
    ("ignore include", OneOrMore(&Text)),
    ("exec", HOOK),
    ("initial_sync", Bool),
]);

const ATTACHMENT: Shape = Fields(&[
    ("aliases link_local_ips", TEXTS),
    ("interface_name ipv4_address ipv6_address mac_address", Text),
    ("driver_opts", Map(&Label)),
    ("priority gw_priority", Number),
]);
const PORT: Shape = Fields(&[
    ("target published host_ip protocol", Text),
    ("name mode app_protocol", Text),
]);

const MOUNT: Shape = Fields(&[
    ("type", Choice("bind volume tmpfs image cluster npipe")),
    ("source target consistency", Text),
    ("read_only", Bool),
    ("bind", BIND),
    (
        "volume",
        Fields(&[("labels", LABELS), ("nocopy", Bool), ("subpath", Text)]),
    ),
    ("tmpfs", Fields(&[("size mode", Number)])),
    ("image", Fields(&[("subpath", Text)])),
]);
const BIND: Shape = Fields(&[
    ("propagation", Text),
    ("create_host_path", Bool),
    ("recursive", Choice("enabled disabled writable readonly")),
    ("selinux", Choice("z Z")),
]);
const FILE_MOUNTS: Shape = List(&Keyed("source", &Required("source", &FILE_MOUNT)));
const FILE_MOUNT: Shape = Fields(&[("source target uid gid", Text), ("mode", Mode)]);

const BLOCK_IO: Shape = Fields(&[
    ("device_read_bps device_read_iops", RATES),
    ("device_write_bps device_write_iops", RATES),
    ("weight", Number),
    (
        "weight_device",
        List(&Fields(&[("path", Text), ("weight", Number)])),
    ),
]);
const RATES: Shape = List(&Fields(&[("path", Text), ("rate", Number)]));
const DEVICE: Shape = Fields(&[("source target permissions", Text)]);
const DEVICE_REQUEST: Shape = Fields(&[
    ("capabilities device_ids", TEXTS),
    ("count", Number),
    ("driver", Text),
    ("options", LABELS),
]);

const DEPLOY: Shape = Fields(&[
    ("mode endpoint_mode", Text),
    ("replicas", Number),
    ("labels", LABELS),
    ("update_config rollback_config", ROLLOUT),
    ("resources", RESOURCES),
    ("restart_policy", RESTART),
    ("placement", PLACEMENT),
]);
const ROLLOUT: Shape = Fields(&[
    ("parallelism delay monitor max_failure_ratio", Number),
    ("failure_action", Text),
    ("order", Choice("start-first stop-first")),
]);
const RESOURCES: Shape = Fields(&[
    ("limits", Fields(&[("cpus memory pids", Number)])),
    ("reservations", RESERVATIONS),
]);
const RESERVATIONS: Shape = Fields(&[
    ("cpus memory", Number),
    ("devices", List(&DEVICE_REQUEST)),
    (
        "generic_resources",
        List(&Fields(&[("discrete_resource_spec", DISCRETE)])),
    ),
]);
const DISCRETE: Shape = Fields(&[("kind", Text), ("value", Number)]);
const RESTART: Shape = Fields(&[("condition", Text), ("delay max_attempts window", Number)]);
const PLACEMENT: Shape = Fields(&[
    ("constraints", TEXTS),
    ("preferences", List(&Fields(&[("spread", Text)]))),
    ("max_replicas_per_node", Number),
]);

const NETWORK: Shape = Fields(&[
    ("name driver", Text),
    ("driver_opts", Map(&Label)),
    ("attachable internal enable_ipv4 enable_ipv6", Bool),
    ("ipam", IPAM),
    ("external", EXTERNAL),
    ("labels", LABELS),
]);
const IPAM: Shape = Fields(&[
    ("driver", Text),
    ("config", List(&SUBNET)),
    ("options", Map(&Label)),
]);
const SUBNET: Shape = Fields(&[
    ("subnet ip_range gateway", Text),
    ("aux_addresses", Map(&Label)),
]);
const VOLUME: Shape = Fields(&[
    ("name driver", Text),
    ("driver_opts", Map(&Label)),
    ("external", EXTERNAL),
    ("labels", LABELS),
]);
const SECRET: Shape = Fields(&[
    ("name environment driver template_driver", Text),
    ("file", Path),
    ("driver_opts", Map(&Label)),
    ("external", EXTERNAL),
    ("labels", LABELS),
]);
const CONFIG: Shape = Fields(&[
    ("name content environment template_driver", Text),
    ("file", Path),
    ("external", EXTERNAL),
    ("labels", LABELS),
]);
const MODEL: Shape = Fields(&[
    ("name model", Text),
    ("context_size", Number),
    ("runtime_flags", TEXTS),
]);
