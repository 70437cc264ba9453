//! Notices the commands that would succeed without doing what the user means.

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::ecs::UpdateServiceRequest;

use crate::command::deploy::apply::target::Selection;

/// Checks the name of a new secret that looks like a variable.
pub(super) async fn check_name(connection: &Connection, name: &str) -> Result<(), Error> {
    let (variable, value) = name.split_once('=').unzip();
    let variable = variable.unwrap_or(name);
    let last = variable.rsplit('/').next().unwrap_or(variable);
    let is_variable = last.starts_with(|first: char| first.is_ascii_uppercase())
        && last
            .bytes()
            .all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit() || byte == b'_');

    if is_variable && value.is_some() && !super::exists(connection, name).await.unwrap_or(false) {
        return Err(Error::InvalidInput(format!(
            "the value would become a part of the secret's name, which every role can read\n\
             hint: run `ctl env set --secret {last}` for a project's variable, or `ctl secret set {variable}`; both ask for the value"
        )));
    }
    if !is_variable || last != name {
        return Ok(());
    }

    let Ok(Some(target)) = Selection::default().resolve(connection).await else {
        return Ok(());
    };
    let is_deployed = target
        .describe()
        .await
        .is_ok_and(|status| status.project.is_some());
    if is_deployed && !super::exists(connection, name).await.unwrap_or(true) {
        eprintln!(
            "warning: this secret is no variable of {}; `ctl env set --secret {name}` stores one",
            target.name
        );
        if confirm::prompt("Create it anyway?")? == Some(false) {
            return Err(Error::InvalidInput("nothing was changed".to_owned()));
        }
    }
    Ok(())
}

/// Returns the updates if the user wants them. A task reads its secrets only when it starts.
pub(super) fn offer_redeployment(
    updates: Vec<UpdateServiceRequest>,
) -> Result<Vec<UpdateServiceRequest>, Error> {
    let names = Vec::from_iter(updates.iter().map(UpdateServiceRequest::service)).join(", ");
    if updates.is_empty()
        || confirm::prompt(&format!("Redeploy {names} with the previous value?"))? == Some(true)
    {
        return Ok(updates);
    }
    eprintln!(
        "warning: the tasks of {names} keep their value until they restart; `ctl restart` replaces them, and so does --redeploy"
    );
    Ok(Vec::new())
}
