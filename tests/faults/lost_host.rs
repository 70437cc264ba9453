//! Replaces an agent's host that is lost for good, with the commands that `ctl status` suggests.

use std::time::Duration;

use anyhow::Context as _;
use roadstead_tests::sample;

use crate::client::{Attempt, Failure, items, text};
use crate::history::seconds;
use crate::testbed::{AGENT_FLAGS, Claim, Part, Testbed, block_on, retry};
use crate::work::{on_call, volumes, web};

/// After this time without a way to remove the host, as when a volume has no snapshot yet, the operator repairs it instead.
const GIVE_UP_AFTER: Duration = Duration::from_mins(1);
const TIMEOUT: Duration = Duration::from_mins(4);

/// Returns whether the host was replaced.
pub(crate) fn replace(
    testbed: &Testbed,
    host: usize,
    claim: &mut Claim<'_>,
) -> anyhow::Result<bool> {
    let id = testbed.instance_id(host).context("the host has no agent")?;
    block_on(testbed.host(host).lose_power())?;

    let mut may_be_removed = false;
    let mut removal = retry(GIVE_UP_AFTER, || {
        take_next_step(testbed, &id, &mut may_be_removed)
    });
    if removal.is_err() && may_be_removed {
        removal = Ok(retry(TIMEOUT, || {
            take_next_step(testbed, &id, &mut may_be_removed)
        })?);
    }
    block_on(testbed.host(host).boot())?;
    if removal.is_err() {
        return Ok(false);
    }

    retry(TIMEOUT, || join(testbed, host))?;
    claim.release(Part::Process(host));
    for version in ["v1", "v2"] {
        let archive = sample::archive(version)?;
        retry(TIMEOUT, || {
            testbed
                .host(host)
                .import_archive(&archive)
                .map_err(Failure::unknown)
        })?;
    }
    let new = testbed.host(host).container_instance_id()?;
    testbed.set_instance_id(host, new);
    Ok(true)
}

/// Succeeds once the instance is deregistered.
fn take_next_step(testbed: &Testbed, id: &str, may_be_removed: &mut bool) -> Attempt<()> {
    if !web::instances(testbed)?.iter().any(|arn| arn.ends_with(id)) {
        return Ok(());
    }

    let listed = testbed.ctl.json("volume list")?;
    let is_there = |name: &str| {
        let mut volumes = items(&listed["volumes"]).iter();
        volumes.any(|volume| {
            volume["name"] == name && text(&volume["containerInstanceArn"]).ends_with(id)
        })
    };
    let has_volumes = items(&listed["volumes"])
        .iter()
        .any(|volume| is_there(text(&volume["name"])));
    for problem in items(&testbed.ctl.json("status")?["problems"]) {
        let (command, name) = (text(&problem["command"]), text(&problem["name"]));
        if command == format!("ctl volume failover {name} --cluster default") && is_there(name) {
            let ledger = name.trim_start_matches("shop_");
            testbed.attempt(volumes::FAILOVER, ledger, || {
                on_call::run_command(testbed, problem)
            })?;
        } else if command.starts_with(&format!("ctl instance deregister {id} ")) && !has_volumes {
            *may_be_removed = true;
            on_call::run_command(testbed, problem)?;
        }
    }
    Err(Failure::unknown(format!(
        "instance {id} is still registered"
    )))
}

/// Erases the host, and joins it as a new one.
fn join(testbed: &Testbed, host: usize) -> Attempt<()> {
    let members = testbed.members()?;
    let leader = members.iter().find(|member| member.is_leader);
    let leader = leader.ok_or_else(|| Failure::rejected("no leader"))?;
    let endpoint = testbed.ctl.endpoints[leader.host]
        .parse()
        .map_err(Failure::unknown)?;
    let token = testbed
        .ctl
        .run_with("token create --role agent", "", seconds(20))?;
    let token = token.trim().parse().map_err(Failure::unknown)?;
    if crate::maintenance::has_server_far_ahead(testbed) {
        return Err(Failure::rejected("a server's clock is wrong"));
    }

    let mut host = testbed.host(host);
    host.erase_agent().map_err(Failure::unknown)?;
    host.join_as_agent(&endpoint, &token, AGENT_FLAGS)
        .map_err(Failure::unknown)
}
