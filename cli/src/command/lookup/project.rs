//! Finds what a short name means in a project: `web` is the service `shop-web`, and `data` is the volume `shop_data`.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::ProjectWorkload;
use roadstead_core::state::document::project::slug;

use super::target::service_of_replica;
use crate::command::data::volume;
use crate::command::deploy::apply::target::{Selection, Target};
use crate::command::deploy::task_definition;

/// Returns the name in the cluster of a service, job or schedule. `exists` says which names the project has.
pub(crate) fn full_name(
    project: &str,
    typed: &str,
    exists: impl Fn(&str) -> bool,
) -> Option<String> {
    let prefixed = format!("{}-{}", slug(project), slug(typed));
    [prefixed, typed.to_owned()]
        .into_iter()
        .find(|name| exists(name))
}

/// A project with its services, jobs and schedules.
#[derive(Debug)]
pub(crate) struct Project {
    pub(crate) target: Target,
    pub(crate) workloads: Vec<ProjectWorkload>,
}

impl Project {
    pub(crate) async fn fetch(target: Target) -> Result<Self, Error> {
        let workloads = target.describe().await?.workloads;
        Ok(Self { target, workloads })
    }

    /// Returns `None` if no flag selects a project, and the folder has none that can be read.
    pub(crate) async fn selected(
        connection: &Connection,
        selection: &Selection,
    ) -> Result<Option<Self>, Error> {
        if selection.is_explicit() {
            let target = selection.require(connection).await?;
            return Self::fetch(target).await.map(Some);
        }
        Ok(match selection.resolve(connection).await {
            Ok(Some(target)) => Self::fetch(target).await.ok(),
            Ok(None) | Err(_) => None,
        })
    }

    pub(crate) fn workload(&self, typed: &str) -> Option<&ProjectWorkload> {
        let named = |name: &str| self.workloads.iter().find(|own| own.name() == name);
        named(&full_name(&self.target.name, typed, |name| {
            named(name).is_some()
        })?)
    }

    /// Returns the full name of a workload, or of a replica such as `db-1`.
    pub(crate) fn workload_name(&self, typed: &str) -> Option<String> {
        if let Some(workload) = self.workload(typed) {
            return workload.name.clone();
        }
        let service = service_of_replica(typed)?;
        Some(typed.replacen(service, self.workload(service)?.name(), 1))
    }

    /// Returns the full name of a volume, or that of a service's only volume.
    pub(crate) async fn volume_name(&self, typed: &str) -> Result<Option<String>, Error> {
        let connection = &self.target.connection;
        let prefix = format!("{}_", slug(&self.target.name));
        if typed.starts_with(&prefix) {
            return Ok(Some(typed.to_owned()));
        }

        let full = format!("{prefix}{}", typed.replace('.', "-"));
        let listed = volume::list(connection).await?;
        let exists = |name: &str| {
            listed.volumes.iter().any(|volume| volume.name() == name)
                || listed
                    .deleted_volumes
                    .iter()
                    .any(|volume| volume.name() == name)
        };
        // The project may mount a volume by that very name, beside an unused one with the prefix.
        if exists(typed) && self.mounts(typed).await? {
            return Ok(Some(typed.to_owned()));
        }
        if exists(&full) {
            return Ok(Some(full));
        }

        // A volume's own name wins over that of a service.
        let Some(workload) = self.workload(typed).filter(|_| !exists(typed)) else {
            return Ok(None);
        };
        let definition = task_definition::get(connection, workload.task_definition()).await?;
        let mut mounted = definition.volumes;
        mounted.retain(|own| listed.volumes.iter().any(|volume| volume.name == own.name));
        Ok(match mounted.as_slice() {
            [only] => only.name.clone(),
            _ => None,
        })
    }

    async fn mounts(&self, volume: &str) -> Result<bool, Error> {
        let connection = &self.target.connection;
        for workload in &self.workloads {
            let definition = task_definition::get(connection, workload.task_definition()).await?;
            if definition.volumes.iter().any(|own| own.name() == volume) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    pub(crate) async fn no_such_workload(&self, typed: &str) -> Error {
        if self.workloads.is_empty() {
            return Error::InvalidInput(self.target.not_running().await);
        }
        let project = &self.target.name;
        let prefix = format!("{}-", slug(project));
        let names = self.workloads.iter().map(|workload| {
            let name = workload.name();
            name.strip_prefix(&prefix).unwrap_or(name)
        });
        Error::InvalidInput(format!(
            "{project} has no service {typed}; it has {}",
            Vec::from_iter(names).join(", ")
        ))
    }
}

#[cfg(test)]
mod tests {
    use roadstead_base::runtime;
    use roadstead_client::proto::{console, ecs};

    use super::*;
    use crate::fake_server::{Script, Server};

    /// Looks a name up in the project `shop`. The cluster has the `existing` volumes, and the service `db` has the `mounted` ones.
    fn find_volume(typed: &str, existing: &[&str], mounted: &[&str]) -> Option<String> {
        let mut script = Script::default();
        for name in existing {
            script.volumes.volumes.push(console::Volume {
                name: Some((*name).to_owned()),
                ..Default::default()
            });
        }
        let definition = script.definition.task_definition.get_or_insert_default();
        for name in mounted {
            definition.volumes.push(ecs::Volume {
                name: Some((*name).to_owned()),
                ..Default::default()
            });
        }

        let directory = tempfile::tempdir().unwrap();
        let (_server, connection) = Server::start(directory.path(), script);
        let find = async {
            let selection = Selection::new(Some("shop".to_owned()), None, None);
            let project = Project {
                target: selection.require(&connection).await?,
                workloads: vec![ProjectWorkload {
                    name: Some("shop-db".to_owned()),
                    task_definition: Some("shop-db:1".to_owned()),
                    ..Default::default()
                }],
            };
            project.volume_name(typed).await
        };
        runtime::block_on(Box::pin(find)).unwrap()
    }

    #[test]
    fn a_short_name_means_the_volume_with_the_projects_prefix() {
        let existing = ["shop_data", "shop_my-files", "blog_uploads"];
        let find = |typed| find_volume(typed, &existing, &[]);
        assert_eq!(find("data").unwrap(), "shop_data");
        assert_eq!(find("shop_data").unwrap(), "shop_data");
        assert_eq!(find("my.files").unwrap(), "shop_my-files");
        assert_eq!(find("uploads"), None);
    }

    #[test]
    fn a_services_name_means_its_only_volume() {
        let existing = ["shop_data", "shop_logs"];
        // A bind mount is in the task definition, but is not one of the cluster's volumes.
        let only = find_volume("db", &existing, &["bind", "shop_data"]);
        assert_eq!(only.unwrap(), "shop_data");
        assert_eq!(find_volume("db", &existing, &existing), None);
        assert_eq!(find_volume("db", &existing, &[]), None);
    }

    #[test]
    fn an_exact_name_wins_over_the_prefix_only_if_the_project_mounts_it() {
        let existing = ["db", "shop_db"];
        assert_eq!(find_volume("db", &existing, &["db"]).unwrap(), "db");
        assert_eq!(find_volume("db", &existing, &[]).unwrap(), "shop_db");
    }

    #[test]
    fn an_exact_name_wins_over_a_services_only_volume() {
        // Without a result, the command uses the name as it was typed.
        assert_eq!(
            find_volume("db", &["db", "shop_data"], &["shop_data"]),
            None
        );
    }

    #[test]
    fn a_short_name_means_the_projects_service_first() {
        let find = |typed| {
            full_name("Shop", typed, |name| {
                ["web", "shop-web", "shop-my-db", "cron"].contains(&name)
            })
        };
        assert_eq!(find("web").unwrap(), "shop-web");
        assert_eq!(find("shop-web").unwrap(), "shop-web");
        assert_eq!(find("my_db").unwrap(), "shop-my-db");
        assert_eq!(find("cron").unwrap(), "cron");
        assert_eq!(find("api"), None);
    }
}
