//! The next steps that messages recommend. `state` and `apply` report the facts, and take the `ctl` commands and flags from here.

mod step;

use crate::id::VolumeId;
pub use step::{Step, VolumeStep};

pub const NO_MAIL_SERVER: &str =
    "Mail subscriptions need an SMTP server. Add one with `ctl notify add mail`";

pub(crate) const RUN_DOCTOR: &str = "Run `ctl doctor` for the next step.";
pub(crate) const CREATE_REPOSITORY: &str = "`ctl repository create` makes one";
pub(crate) const LIST_VOLUMES: &str = "See `ctl volume list`.";
pub(crate) const FAIL_OVER: &str = "run `ctl volume failover`";
pub(crate) const LIST_IMAGES: &str = "`ctl repository images` lists its images.";
pub(crate) const FORCE_DELETION: &str = "--force deletes them too.";
pub(crate) const DESCRIBE_REGISTRY: &str = "`ctl registry describe` lists them.";
pub(crate) const IMPORT_ADVISORIES: &str = "`ctl registry import-advisories` imports them";
pub(crate) const LARGEST_USERS: &str = "Delete some: `ctl status` names the largest users.";
pub(crate) const DELETE_PROJECT: &str = "Delete one with `ctl down`.";
pub(crate) const DELETE_VOLUME: &str = "Delete one with `ctl volume delete`.";
pub(crate) const SKIP_IF_RUNNING: &str = "--skip-if-running";
pub(crate) const SET_ADDRESS: &str = "`ctl load-balancer update NAME --address IP`";
pub(crate) const DELETE_TOKENS: &str = "Delete some with `ctl token delete`.";
pub(crate) const PURGE_VOLUMES: &str = "Remove some with `ctl volume delete NAME --purge`.";
pub(crate) const DECLARE_ENCRYPTION: &str = "run `ctl setting set encrypted-disks true`";
pub(crate) const DELETE_AGENT: &str = "run `ctl agent delete`";
pub(crate) const NO_ACME_ACCOUNT: &str = "there is no account with a certificate authority; make one with `ctl certificate register --directory URL`";

/// Names a `ctl secret` subcommand for one secret.
pub(crate) fn secret(verb: &str, name: &str) -> String {
    format!("`ctl secret {verb} {name}`")
}

pub(crate) fn set_parameter(name: &str) -> String {
    format!("`ctl parameter set {name}`")
}

pub(crate) fn drain(host: &str) -> String {
    format!("`ctl instance drain {host}`")
}

/// Names the command that takes volumes off a host.
pub(crate) fn evacuate(is_connected: bool) -> &'static str {
    if is_connected {
        "`ctl volume move`"
    } else {
        "`ctl volume failover`"
    }
}

pub(crate) fn copy_volume(from: &str, to: &str) -> String {
    format!(
        "`ctl volume snapshot {from}` and `ctl volume restore {from} --snapshot latest --as {to}`"
    )
}

/// How a copy of a volume contradicts a restored backup.
pub(crate) enum Dispute {
    /// The newest copy may be on one of these hosts, which have not reported.
    SilentHosts(String),
    /// The backup does not have the volume.
    NotInBackup,
    /// The backup's copy was replaced or deleted later.
    Replaced,
    /// The copy is newer than the backup's, which has this generation.
    NewerThan(u64),
}

impl Dispute {
    /// Describes the dispute about generation `copy` on `host`, and the operator's choices.
    pub(crate) fn describe(&self, id: &VolumeId, copy: u64, host: &str) -> String {
        let (name, list) = (&id.name, Step::ListCopies(id.cluster.clone()));
        let choose = |copy| id.step(VolumeStep::UseCopy(copy));
        let own = choose(copy);
        match self {
            Self::SilentHosts(silent) => format!(
                "Volume {name} has changed since the restored backup, and its newest copy may be on a host that has not reported: {silent}. \
                 Bring the host back. If it is lost, make sure that it is off, compare the copies with {list}, and choose one with \
                 `ctl volume use` to accept older data."
            ),
            Self::NotInBackup => format!(
                "Host {host} has data of volume {name}, which is not in the restored backup. Run {own} to keep it, or {}.",
                id.step(VolumeStep::DeleteCopy(copy))
            ),
            Self::Replaced => format!(
                "Volume {name} was replaced or deleted after the restored backup, so its copy on host {host} may be outdated. Bring back the host \
                 with the newer copy, or run {own} to accept the older data."
            ),
            Self::NewerThan(older) => format!(
                "Host {host} has a copy of volume {name} that is newer than the restored backup. Compare the copies with {list}. \
                 Then run {own}, or {} to accept the older data. \
                 If tasks have used the older copy since the restore, only it has their writes.",
                choose(*older)
            ),
        }
    }
}
