//! Service discovery for tasks on the host's bridge. Each container's `/etc/hosts` maps a service name to the service's
//! healthy tasks on the bridge. These addresses are local to the host; `resolver` handles all other tasks.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, OpenOptions};
use std::io::{self, Write};
use std::net::Ipv4Addr;
use std::path::Path;

use crate::file::if_exists;
use crate::task::health::Status;
use crate::task::{Container, Phase, Task, TaskId};

/// The agent manages the lines between these markers. A container may add lines outside them.
const MARK: &str = "# services on this host";
const END: &str = "# end of services";
/// Docker Compose's container labels. Services in the same project reach each other by short name.
const PROJECT: &str = "com.docker.compose.project";
const SERVICE: &str = "com.docker.compose.service";
/// The prefix of the ECS task group of a service's tasks.
const SERVICE_GROUP_PREFIX: &str = "service:";

type Addresses = BTreeMap<String, BTreeSet<Ipv4Addr>>;

/// Service names by cluster. Tasks of several clusters can share a host.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct Names(BTreeMap<String, ClusterNames>);

#[derive(Debug, Default, PartialEq, Eq)]
struct ClusterNames {
    everywhere: Addresses,
    /// Keyed by Docker Compose project.
    projects: BTreeMap<String, Addresses>,
}

impl Names {
    /// Collects the names of the tasks that can receive traffic.
    #[must_use]
    pub(crate) fn from_tasks(tasks: &BTreeMap<TaskId, Task>) -> Self {
        let mut clusters = BTreeMap::<String, ClusterNames>::new();
        for task in tasks
            .values()
            .filter(|task| !task.is_ending() && !task.awaits_ports())
        {
            let Some(service) = task.definition.group.strip_prefix(SERVICE_GROUP_PREFIX) else {
                continue;
            };
            let Some((container, address)) = task.containers.iter().find_map(reachable) else {
                continue;
            };
            // A Compose task that version 0.2.0 deployed must still find the services that have moved to a named network.
            let is_on_bridge = task.definition.assigned_address.is_none();
            if !is_on_bridge && project(container).is_none() {
                continue;
            }
            let cluster = &task.definition.cluster;
            let names = clusters.entry(cluster.clone()).or_default();
            for name in [service.to_owned(), format!("{service}.{cluster}.internal")]
                .into_iter()
                .filter(|_| is_on_bridge)
            {
                names.everywhere.entry(name).or_default().insert(address);
            }
            if let Some((project, name)) = project(container).zip(label(container, SERVICE)) {
                let project = names.projects.entry(project.to_owned()).or_default();
                project.entry(name.to_owned()).or_default().insert(address);
            }
        }
        Self(clusters)
    }

    /// Returns the lines for the hosts file of a container.
    #[must_use]
    pub(crate) fn lines(&self, task: &Task, container: &Container) -> String {
        let Some(names) = self.0.get(&task.definition.cluster) else {
            return String::new();
        };
        let own = project(container)
            .filter(|_| container.definition.roadstead.is_none())
            .and_then(|project| names.projects.get(project));
        let own = own.into_iter().flatten();
        // A short name in the container's project overrides another service with that name.
        let hidden = |name: &String| own.clone().any(|(other, _)| other == name);
        let others = names.everywhere.iter().filter(|(name, _)| !hidden(name));
        // Names in the container definition override both.
        let declared = declared_names(container);
        let all = own.clone().chain(others);
        let all = all.filter(|(name, _)| !declared.contains(name.as_str()));
        let lines = all.flat_map(|(name, addresses)| {
            let addresses = addresses.iter();
            addresses.map(move |address| format!("{address}\t{name}\n"))
        });
        lines.collect()
    }
}

/// Returns the host names set by the container definition.
fn declared_names(container: &Container) -> BTreeSet<&str> {
    let definition = &container.definition;
    let hosts = definition.extra_hosts.iter();
    let hosts = hosts.filter_map(|entry| entry.hostname.as_deref());
    let links = definition.links.iter().flat_map(|link| link.split(':'));
    hosts
        .chain(links)
        .chain(definition.hostname.as_deref())
        .chain(
            definition
                .roadstead
                .iter()
                .flat_map(|extensions| extensions.network_names.iter().chain(&extensions.own_names))
                .map(String::as_str),
        )
        .collect()
}

/// Returns the container and its address if it is essential, running, and either healthy or without a health check.
fn reachable(container: &Container) -> Option<(&Container, Ipv4Addr)> {
    let health = container.health.as_ref();
    let well = health.is_none_or(|health| health.status == Status::Healthy);
    let usable = container.essential() && container.phase == Phase::Running && well;
    let address = container.network.as_ref()?.address?;
    usable.then_some((container, address))
}

fn project(container: &Container) -> Option<&str> {
    label(container, PROJECT)
}

fn label<'a>(container: &'a Container, name: &str) -> Option<&'a str> {
    let labels = &container.definition.docker_labels;
    labels.get(name).map(String::as_str)
}

/// Returns the agent's section of a hosts file.
#[must_use]
pub(crate) fn section(lines: &str) -> String {
    format!("{MARK}\n{lines}{END}\n")
}

/// Updates the agent's section of a hosts file. Writes in place, because the file is mounted in the container.
///
/// # Errors
/// Fails if the file cannot be written. A missing file is not an error.
pub(crate) fn write(hosts: &Path, lines: &str) -> io::Result<()> {
    let Some(before) = if_exists(fs::read_to_string(hosts))? else {
        return Ok(());
    };
    let (above, rest) = before.split_once(MARK).unwrap_or((&before, ""));
    let below = rest.split_once(END).map_or("", |(_, below)| below);
    let (above, below) = (above.trim_end(), below.trim());
    let mut text = format!("{above}\n{}{below}", section(lines));
    if !below.is_empty() {
        text.push('\n');
    }
    // Pad instead of truncating, and write once, so that a concurrent reader sees either the old or the new lines.
    while text.len() < before.len() {
        text.push('\n');
    }
    let mut file = OpenOptions::new().write(true).open(hosts)?;
    file.write_all(text.as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::task::Attachment;
    use crate::task::fixture::{desired, now};

    fn task(id: &str, group: &str, project: Option<&str>, address: [u8; 4]) -> (TaskId, Task) {
        let mut desired = desired(id, &["app"]);
        desired.group = group.to_owned();
        desired.cluster = "default".to_owned();
        desired.network_mode = "bridge".to_owned();
        if let Some(project) = project {
            let labels = [(PROJECT, project), (SERVICE, "db")];
            let labels = labels.map(|(name, value)| (name.to_owned(), value.to_owned()));
            desired.containers[0].docker_labels = labels.into();
        }
        let mut task = Task::admit(&desired, now()).unwrap();
        let address = Some(address.into());
        let bindings = Vec::new();
        task.launch_begins(0, Attachment { address, bindings });
        task.launched(0, now());
        (task.definition.id.clone(), task)
    }

    #[test]
    fn a_service_stands_for_its_tasks_and_a_project_s_own_come_first() {
        let mut tasks: BTreeMap<_, _> = [
            task("a1", "service:db", None, [10, 0, 0, 1]),
            task("a2", "service:db", None, [10, 0, 0, 2]),
            task("a3", "service:shop-db", Some("shop"), [10, 0, 0, 3]),
            task("a4", "family:once", None, [10, 0, 0, 4]),
        ]
        .into();
        let seen = |tasks: &BTreeMap<TaskId, Task>, id: &str| {
            let of = &tasks[&TaskId::parse(id).unwrap()];
            Names::from_tasks(tasks).lines(of, &of.containers[0])
        };
        let elsewhere = "10.0.0.1\tdb\n10.0.0.2\tdb\n10.0.0.1\tdb.default.internal\n\
                         10.0.0.2\tdb.default.internal\n10.0.0.3\tshop-db\n\
                         10.0.0.3\tshop-db.default.internal\n";
        assert_eq!(seen(&tasks, "a4"), elsewhere);
        let in_shop = seen(&tasks, "a3");
        assert!(
            in_shop.starts_with("10.0.0.3\tdb\n10.0.0.1\tdb.default"),
            "{in_shop}"
        );
        let (id, mut borrower) = task("b1", "service:db", Some("shop"), [10, 0, 0, 9]);
        borrower.definition.cluster = "staging".to_owned();
        tasks.insert(id, borrower);
        assert_eq!(
            [seen(&tasks, "a4"), seen(&tasks, "a3")],
            [elsewhere, &in_shop]
        );
        assert_eq!(
            seen(&tasks, "b1"),
            "10.0.0.9\tdb\n10.0.0.9\tdb.staging.internal\n"
        );
        // A stopping task is no longer listed.
        let second = tasks.get_mut(&TaskId::parse("a2").unwrap()).unwrap();
        second.want(crate::task::DesiredTaskState::Stopped, now());
        assert!(!seen(&tasks, "a4").contains("10.0.0.2"));
    }

    #[test]
    fn a_hosts_file_is_updated_in_place_and_keeps_the_containers_entries() {
        let directory = tempfile::tempdir().unwrap();
        let hosts = directory.path().join("hosts");
        write(&hosts, "x").unwrap();
        assert!(!hosts.exists());
        fs::write(&hosts, "127.0.0.1\tlocalhost\n").unwrap();
        write(&hosts, "10.0.0.1\ta\n10.0.0.2\tb\n").unwrap();
        let mut text = fs::read_to_string(&hosts).unwrap();
        text.push_str("10.0.0.9\tadded\n");
        fs::write(&hosts, text).unwrap();
        write(&hosts, "10.0.0.1\ta\n").unwrap();
        let text = fs::read_to_string(&hosts).unwrap();
        let expected = format!("127.0.0.1\tlocalhost\n{MARK}\n10.0.0.1\ta\n{END}\n10.0.0.9\tadded");
        assert_eq!(text.trim_end(), expected);
    }
}
