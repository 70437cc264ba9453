//! The planner's laws, for every field of a project file and every key of a Compose service.

mod cluster;
mod compose;
mod owners;
mod project_files;
mod restrictions;

use serde_json::Value;

use super::server::Server;
use cluster::Cluster;

async fn deployed(server: &Server, file: &Value) -> Cluster {
    let cluster = Cluster::new(server).await;
    cluster.apply(file).await.unwrap();
    cluster
}

/// Merges objects by key and lists of objects by position. Null removes a field.
fn merged(base: &Value, patch: &Value) -> Value {
    match (base.clone(), patch) {
        (Value::Object(mut fields), Value::Object(changes)) => {
            for (name, change) in changes {
                fields.insert(name.clone(), merged(&base[name], change));
            }
            fields.retain(|_, value| !value.is_null());
            fields.into()
        }
        (Value::Array(items), Value::Array(changes)) if patch[0].is_object() => {
            let changed = changes
                .iter()
                .enumerate()
                .map(|(index, change)| merged(&base[index], change));
            changed
                .chain(items.into_iter().skip(changes.len()))
                .collect()
        }
        _ => patch.clone(),
    }
}

/// Releases `first` and `second`, and rolls back. Each release must change what its plan prints, and its repetition nothing.
///
/// The result of `second` must equal that of `expected` in a new project. Returns the plan's paths, or its rejection.
async fn check_transition(
    empty: &Cluster,
    [first, second, expected]: [&Value; 3],
) -> Result<String, String> {
    let (cluster, fresh) = (empty.fork().await, empty.fork().await);
    cluster.apply(first).await.unwrap();
    fresh.apply(expected).await.unwrap();
    let before = cluster.snapshot();

    let paths = cluster.apply(second).await?;
    cluster.assert_has(&fresh.snapshot(), "a new project");
    cluster.fork().await.assert_plans_nothing(second).await;

    if cluster.snapshot() != before && cluster.roll_back().await {
        cluster.assert_has(&before, "the state before the release");
        cluster.apply(second).await.unwrap();
        cluster.assert_has(&fresh.snapshot(), "a new project, after a rollback");
    }
    Ok(paths)
}
