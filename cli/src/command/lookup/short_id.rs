//! Resolves unique ID prefixes to full IDs.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;

use crate::command::deploy::task;
use crate::command::hosts::instance;
use crate::views::arn::last_part;

/// The maximum number of matches listed in an ambiguity error.
const MAX_CANDIDATES: usize = 10;
/// The minimum prefix length. Shorter text may be the name of something else.
const MIN_PREFIX_LEN: usize = 4;
/// The length of a full ID.
const FULL_ID_LEN: usize = 32;

/// Resolves a task ID prefix.
pub(crate) async fn task(connection: &Connection, given: String) -> Result<String, Error> {
    Ok(tasks(connection, vec![given]).await?.remove(0))
}

/// Resolves task ID prefixes.
pub(crate) async fn tasks(
    connection: &Connection,
    given: Vec<String>,
) -> Result<Vec<String>, Error> {
    if !given.iter().any(|id| may_be_short(id)) {
        return Ok(given);
    }
    let arns = task::every_arn(connection).await?;
    let ids = given.into_iter().map(|id| only("task", id, &arns));
    ids.collect()
}

/// Returns the IDs of container instances, which may also be given by host name.
pub(crate) async fn instances(
    connection: &Connection,
    given: Vec<String>,
) -> Result<Vec<String>, Error> {
    let is_complete = |id: &String| {
        id.starts_with("arn:")
            || (id.len() == FULL_ID_LEN && id.bytes().all(|byte| byte.is_ascii_hexdigit()))
    };
    if given.iter().all(is_complete) {
        return Ok(given);
    }
    let mut arns = instance::arns(connection, None).await?;
    if arns.is_empty()
        && let Some(pool) = instance::pool(connection).await
    {
        // Without access to the pool, only a full ID works.
        arns = instance::arns(&connection.in_cluster(pool), None)
            .await
            .unwrap_or_default();
    }
    let needs_names = given.iter().any(|id| !is_complete(id) && !may_be_short(id));
    let hosts = instance::describe_all(connection, if needs_names { &arns } else { &[] }).await?;
    let resolve = |identifier: String| {
        let named = hosts
            .iter()
            .filter(|host| host.ec2_instance_id() == identifier && !may_be_short(&identifier));
        match Vec::from_iter(named)[..] {
            [] => only("container instance", identifier, &arns),
            [host] => Ok(last_part(host.container_instance_arn()).to_owned()),
            _ => Err(Error::InvalidInput(format!(
                "several container instances have the host name {identifier}; use an ID from `ctl instance list`"
            ))),
        }
    };
    given.into_iter().map(resolve).collect()
}

fn may_be_short(text: &str) -> bool {
    (MIN_PREFIX_LEN..FULL_ID_LEN).contains(&text.len())
        && text.bytes().all(|byte| byte.is_ascii_hexdigit())
}

/// Returns the only ID that starts with `given`. An unmatched prefix is passed through, because the control plane may
/// still recognize it.
fn only(kind: &str, given: String, arns: &[String]) -> Result<String, Error> {
    if !may_be_short(&given) {
        return Ok(given);
    }
    let ids = arns.iter().map(|arn| last_part(arn));
    let ids: Vec<&str> = ids.filter(|id| id.starts_with(&given)).collect();
    match ids.as_slice() {
        [] => Ok(given),
        [only] => Ok((*only).to_owned()),
        several => {
            let shown = several[..several.len().min(MAX_CANDIDATES)].join("\n  ");
            Err(Error::InvalidInput(format!(
                "{kind} {given} is ambiguous ({} matches); use a longer ID prefix:\n  {shown}",
                several.len()
            )))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_beginning_of_an_id_is_enough_when_it_means_one() {
        let arn = |id: &str| format!("arn:aws:ecs:r:1:task/default/{id}");
        let arns = [arn("00aa11"), arn("00aa22"), arn("00bb33")];
        let found = |given: &str| only("task", given.to_owned(), &arns);
        assert_eq!(found("00bb").unwrap(), "00bb33");
        assert_eq!(found("ffff").unwrap(), "ffff");
        assert_eq!(found("00b").unwrap(), "00b");
        assert_eq!(found("web").unwrap(), "web");
        let error = found("00aa").unwrap_err().to_string();
        assert_eq!(
            error,
            "task 00aa is ambiguous (2 matches); use a longer ID prefix:\n  00aa11\n  00aa22"
        );
    }
}
