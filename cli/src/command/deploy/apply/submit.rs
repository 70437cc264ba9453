//! Has the control plane plan a release, shows the plan, and submits it.

use std::time::Duration;

use roadstead_base::confirm;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::{self, Format, terminal};
use roadstead_client::proto::console::{
    ConfirmedDeletions, ProjectResource, Release, ReleaseFailure, ReleasePlan, ReleaseRequest,
    ReleaseStep, releases_rpc,
};
use roadstead_core::Cause;

use super::{Flags, record, view};

const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(super) async fn plan(
    connection: &Connection,
    request: &ReleaseRequest,
) -> Result<ReleasePlan, Error> {
    let plan = connection.call(releases_rpc::PlanRelease, request).await?;

    // An older server ignores the field, and would deploy the project without its routes.
    if plan.site.is_none() && request.spec.iter().any(|spec| spec.site.is_some()) {
        return Err(Error::InvalidInput(
            "nothing was changed, because the servers are older than this `ctl` and cannot plan its routes; use the `ctl` of their version, or upgrade them".to_owned(),
        ));
    }
    Ok(plan)
}

/// Returns the plan when no rollback or rotation of a secret runs.
pub(super) async fn plan_in_turn(
    connection: &Connection,
    request: &ReleaseRequest,
) -> Result<ReleasePlan, Error> {
    let mut announced = None;
    loop {
        let planned = plan(connection, request).await?;
        let Some(number) = planned.waits_for else {
            return Ok(planned);
        };
        if announced.replace(number) != Some(number) {
            eprintln!(
                "waiting for release {number}, which is a rollback or changes a secret; `ctl releases` shows its progress"
            );
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

pub(super) async fn send(
    connection: &Connection,
    request: &ReleaseRequest,
) -> Result<ReleasePlan, Error> {
    connection.call(releases_rpc::SubmitRelease, request).await
}

/// Fails unless the whole plan can be applied.
pub(super) fn verify(plan: &ReleasePlan, flags: &Flags) -> Result<(), Error> {
    if !plan.problems.is_empty() {
        let problems = plan.problems.join("\n  ");
        return Err(Error::InvalidInput(format!(
            "nothing was changed, because of these problems:\n  {problems}"
        )));
    }
    match plan.rejection.as_ref().map(rejection) {
        None => {}
        // Viewers can see a plan that they may not apply.
        Some(error) if error.is_denial() && flags.dry_run => {
            eprintln!("warning: the control plane has not checked all changes: {error}");
        }
        Some(error) => {
            eprintln!("nothing was changed");
            return Err(error);
        }
    }
    Ok(())
}

/// Asks on a terminal. Without one, the answer is no.
pub(super) fn raise_concerns(plan: &ReleasePlan, flags: &Flags) -> Result<(), Error> {
    if plan.concerns.is_empty() || flags.has_seen_concerns {
        return Ok(());
    }
    for concern in &plan.concerns {
        eprintln!("warning: {}", terminal::line(concern));
    }

    if !(flags.yes
        || flags.force
        || flags.dry_run
        || confirm::prompt("Deploy anyway?")? == Some(true))
    {
        return Err(Error::InvalidInput(
            "nothing was changed; to deploy anyway, pass --force".to_owned(),
        ));
    }
    Ok(())
}

pub(super) fn rejection(failure: &ReleaseFailure) -> Error {
    let (kind, name, reason) = (failure.kind(), failure.name(), failure.reason());
    let message = match required_role(reason) {
        Some(explanation) => format!("{kind} {name}: {explanation}\n  {reason}"),
        None => format!("{kind} {name}: {reason}"),
    };
    Error::Rejected {
        message,
        exception: failure.code().to_owned(),
        cause: failure.rejected_for.as_deref().map(Cause::from_name),
    }
}

/// Explains a missing IAM permission in terms of the project and the built-in roles.
fn required_role(reason: &str) -> Option<&'static str> {
    let (_, action) = reason.split_once("no identity-based policy allows the ")?;
    match action.split(':').next()? {
        "secretsmanager" | "elasticloadbalancing" | "acm" | "ecr" => Some(
            "this needs a global operator, who can also hand an existing project to its cluster's operators with `ctl up --delegate`",
        ),
        _ => action
            .starts_with("roadstead:UseHost")
            .then_some("this access to the host needs a global admin"),
    }
}

/// Returns the plan, and the release unless this is a dry run or there is nothing to do.
pub(super) async fn run(
    connection: &Connection,
    mut request: ReleaseRequest,
    flags: &Flags,
    is_brief: bool,
) -> Result<(ReleasePlan, Option<Release>), Error> {
    let planned = if flags.dry_run {
        plan(connection, &request).await?
    } else {
        plan_in_turn(connection, &request).await?
    };
    if let Some(number) = planned.restores {
        eprintln!("returning to {}", view::restored(number));
    }
    if connection.format == Format::Table {
        output::write_line(&view::plan(&planned, &request, is_brief))?;
    }
    verify(&planned, flags)?;
    let print = |remark: &String| eprintln!("{}", terminal::line(remark));
    planned.remarks.iter().for_each(print);
    raise_concerns(&planned, flags)?;
    if flags.dry_run {
        return Ok((planned, None));
    }
    if let Some(rollback) = &mut request.rollback {
        rollback.number = planned.restores;
    }
    if !flags.yes && (flags.prune || request.rollback.is_some()) {
        request.confirmed = Some(confirm(
            &planned.changes,
            if flags.prune {
                "--prune"
            } else {
                "the rollback"
            },
        )?);
    }
    request.force = Some(flags.force || !planned.concerns.is_empty());
    request.client_token = Some(record::random_hex());
    let submitted = send(connection, &request).await?;
    submitted
        .remarks
        .iter()
        .filter(|remark| !planned.remarks.contains(remark))
        .for_each(print);
    // The response to a repeated submission has only the release.
    let (release, mut plan) = (submitted.release, planned);
    if !submitted.changes.is_empty() {
        plan.changes = submitted.changes;
    }
    Ok((plan, release))
}

/// Asks before anything is deleted.
pub(super) fn confirm(changes: &[ReleaseStep], flag: &str) -> Result<ConfirmedDeletions, Error> {
    let deleted = changes.iter().filter(|change| change.action() == "delete");
    let resources = Vec::from_iter(deleted.map(|change| ProjectResource {
        kind: change.kind.clone(),
        name: change.name.clone(),
    }));
    let names = Vec::from_iter(
        resources
            .iter()
            .map(|resource| format!("{} {}", resource.kind(), resource.name())),
    )
    .join(", ");
    if resources.is_empty() {
        return Ok(ConfirmedDeletions { resources });
    }
    match confirm::prompt(&format!("Delete {names}?"))? {
        Some(true) => Ok(ConfirmedDeletions { resources }),
        Some(false) => Err(Error::InvalidInput("nothing was changed".to_owned())),
        None => Err(Error::InvalidInput(format!(
            "nothing was changed: {flag} would delete {names}; pass --yes to confirm"
        ))),
    }
}
