//! Suggests an existing name after a command failed because a name was not found.

use std::time::Duration;

use roadstead_base::connection::Connection;
use roadstead_base::error::{self, Error};
use roadstead_base::spelling;
use roadstead_client::proto::ecs::{ListClustersRequest, ecs_rpc};
use roadstead_core::Cause;

use super::project::full_name;
use crate::command::deploy::apply::target::Selection;
use crate::command::deploy::{service, task_definition};
use crate::command::route::{load_balancer, target_group};
use crate::views::arn::last_part;

const MAX_CLUSTERS: usize = 3;
const SEARCH_TIMEOUT: Duration = Duration::from_secs(3);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Kind {
    Service,
    TaskDefinition,
    TargetGroup,
    LoadBalancer,
}

/// Returns the error, with a suggestion if a similar name exists.
pub(crate) async fn add(error: Error, connection: &Connection) -> Error {
    let Some((kind, typed)) = not_found(&error) else {
        return error;
    };
    // The original error matters more than a failure to list the names.
    let names = names(kind, connection).await.unwrap_or_default();
    if names.iter().any(|name| name == typed) {
        return error;
    }
    if kind == Kind::Service {
        let clusters = clusters_with_service(connection, |name| name == typed).await;
        if !clusters.is_empty() {
            return Error::WrongCluster {
                error: Box::new(error),
                clusters,
            };
        }
    }
    // A project's services and families start with its name.
    let target = Selection::default()
        .resolve(connection)
        .await
        .ok()
        .flatten();
    let in_project = target.and_then(|target| {
        full_name(&target.name, typed, |full| {
            names.iter().any(|name| name == full)
        })
    });
    match in_project
        .as_deref()
        .or_else(|| spelling::closest(typed, names.iter().map(String::as_str)))
    {
        Some(meant) => Error::Misspelt {
            meant: meant.to_owned(),
            error: Box::new(error),
        },
        None => error,
    }
}

/// Returns a few clusters that have a matching service. This is for a hint, so it skips clusters that it cannot read.
pub(crate) async fn clusters_with_service(
    connection: &Connection,
    matches: impl Fn(&str) -> bool,
) -> Vec<String> {
    let mut found = Vec::new();
    let search = async {
        let listed = connection
            .call(ecs_rpc::ListClusters, &ListClustersRequest::default())
            .await;
        for arn in listed.into_iter().flat_map(|page| page.cluster_arns) {
            let cluster = last_part(&arn).to_owned();
            let services = service::arns(&connection.in_cluster(cluster.clone())).await;
            if services.iter().flatten().any(|arn| matches(last_part(arn))) {
                found.push(cluster);
            }
            if found.len() == MAX_CLUSTERS {
                break;
            }
        }
    };
    tokio::time::timeout(SEARCH_TIMEOUT, Box::pin(search))
        .await
        .ok();
    found
}

/// Returns the kind and name of the resource in a not-found error.
fn not_found(error: &Error) -> Option<(Kind, &str)> {
    match error {
        Error::UnknownName { name, .. } => Some((Kind::Service, name)),
        Error::Failures(failures) => match error::missing(failures.first()?)? {
            ("service", name) => Some((Kind::Service, name)),
            _ => None,
        },
        Error::Rejected {
            message,
            exception,
            cause,
        } => {
            let kind = match exception.as_str() {
                "ServiceNotFoundException" => Kind::Service,
                "TargetGroupNotFound" => Kind::TargetGroup,
                "LoadBalancerNotFound" => Kind::LoadBalancer,
                _ if matches!(
                    cause,
                    Some(Cause::NoActiveTaskDefinition | Cause::UnknownTaskDefinition)
                ) =>
                {
                    Kind::TaskDefinition
                }
                _ => return None,
            };
            let quoted = message.split('\'').nth(1);
            let name = quoted.or_else(|| Some(message.rsplit_once(": ")?.1))?;
            Some((kind, family(name)))
        }
        _ => None,
    }
}

fn family(name: &str) -> &str {
    name.split_once(':').map_or(name, |(family, _)| family)
}

async fn names(kind: Kind, connection: &Connection) -> Result<Vec<String>, Error> {
    let of_arns = |arns: Vec<String>| {
        arns.iter()
            .map(|arn| family(last_part(arn)).to_owned())
            .collect()
    };
    Ok(match kind {
        Kind::Service => of_arns(service::arns(connection).await?),
        Kind::TaskDefinition => of_arns(task_definition::list(connection, None, None).await?),
        Kind::TargetGroup => {
            let groups = target_group::list(connection, Vec::new())
                .await?
                .target_groups
                .into_iter();
            groups.filter_map(|group| group.target_group_name).collect()
        }
        Kind::LoadBalancer => {
            let all = load_balancer::list(connection, Vec::new())
                .await?
                .load_balancers;
            all.into_iter()
                .filter_map(|balancer| balancer.load_balancer_name)
                .collect()
        }
    })
}
