//! `ctl server recover`: makes a server the only member after a permanent loss of quorum.

use std::path::PathBuf;

use anyhow::Context as _;
use roadstead_base::error::Error;
use roadstead_base::join::{self, Record};
use roadstead_base::output::grid::time;
use roadstead_base::{config, confirm, logging, output, runtime};
use roadstead_client::Endpoint;
use roadstead_server::backup::Recovery;

use super::controlplane::DEFAULT_DATA_DIR;
use super::{absolute, data_dir, program};

#[derive(Debug, clap::Args)]
#[command(after_help = "\
Run this command on the surviving host, with its server stopped. First confirm that the other
servers are permanently lost: recovering during a network partition creates two control planes.

The command shows the last log entry, and changes nothing until you confirm. If several servers
survive, run it on each without confirming, and recover the one with the latest entry.

Examples:
  systemctl stop roadstead-controlplane
  ctl server recover")]
pub struct Args {
    /// Data directory of the surviving server.
    #[arg(long, env = "ROADSTEAD_DATA_DIR", default_value = DEFAULT_DATA_DIR)]
    data_dir: PathBuf,
    /// New address of this server, if the host's address has changed [default port: 7443].
    #[arg(long, value_name = "HOST[:PORT]")]
    address: Option<String>,
    /// Grace period before tasks unknown to this server are stopped.
    #[arg(long, default_value = "5m", value_name = "DURATION")]
    grace: String,
    /// Do not ask for confirmation.
    #[arg(long)]
    yes: bool,
}

/// Warns about possible data loss, then makes the server the only member.
///
/// # Errors
/// Fails if the server is running, a quorum is reachable, or the operator does not confirm.
pub fn run(args: &Args) -> Result<(), Error> {
    logging::start(logging::Level::WARN)?;
    let (directory, grace) = (
        absolute("data_dir", &args.data_dir)?,
        config::duration("grace", &args.grace)?,
    );
    let mut record = Record::load(&directory)?;
    let member = record.member.clone();
    let mut member = member.ok_or_else(|| {
        Error::InvalidInput(format!(
            "{} is not the data directory of a server that has joined others",
            directory.display()
        ))
    })?;
    let own_endpoint: Endpoint = match &args.address {
        Some(address) => config::parse("address", &format!("https://{address}"))?,
        None => config::parse("endpoint", &member.endpoint)?,
    };
    data_dir::become_owner(&directory)?;
    program::become_newest(&directory)?;
    let _claim = data_dir::claim(&directory)
        .context("stop this server first: `systemctl stop roadstead-controlplane`")?;
    let recovery = Recovery::read(&directory, member.id)
        .with_context(|| format!("cannot recover server {}", member.id))?;
    let others = recovery.others();
    if others.is_empty() && args.address.is_none() {
        return Err(Error::InvalidInput(format!(
            "server {} is the only member and needs no recovery; start it normally",
            member.id
        )));
    }
    let credentials = join::credentials(&directory)?;
    let responds = |endpoint: &str| {
        let endpoint: Endpoint = config::parse("endpoint", endpoint)?;
        runtime::block_on(async { Ok(endpoint.connect(credentials.as_ref()).await.is_ok()) })
    };
    if responds(&member.endpoint)? {
        return Err(Error::InvalidInput(format!(
            "a server still runs at {}, so this machine is a clone; shut the original down permanently first",
            member.endpoint
        )));
    }

    let mut alive = Vec::new();
    for (id, endpoint) in &others {
        if responds(endpoint)? {
            alive.push(id.to_string());
        }
    }
    if !alive.is_empty() {
        return Err(Error::InvalidInput(format!(
            "server {} is still responding. If the running servers and this one form a majority, start this server: no data is lost. \
             Otherwise, stop them too, and recover the one with the latest log entry",
            alive.join(" and ")
        )));
    }
    if others.is_empty() {
        output::write_line(&format!(
            "Server {} will move to {own_endpoint}. No data is lost.",
            member.id
        ))?;
    } else {
        output::write_line(&losses(member.id, &recovery).context("cannot read the sealing key")?)?;
    }
    confirm::ask("Recover", args.yes)?;
    let before = recovery
        .carry_out(&own_endpoint, grace)
        .context("cannot recover")?;
    member.endpoint = own_endpoint.to_string();
    record.servers = vec![member.endpoint.clone()];
    record.member = Some(member.clone());
    record.save(&directory)?;
    if args.address.is_some() {
        output::write_line(&format!(
            "On each host with a new address, set `endpoints = [\"{own_endpoint}\"]` in agent.toml and lb.toml, and restart those roles."
        ))?;
    }
    output::write_line(&format!(
        "Server {} is now the only member; its previous log is in {}.\nStart it, check `ctl status`, and join two new servers.",
        member.id,
        before.display()
    ))
}

fn losses(id: u64, recovery: &Recovery) -> std::io::Result<String> {
    let ((index, written_at), blobs) = (recovery.end(), recovery.missing_blobs());
    let others = Vec::from_iter(
        recovery
            .others()
            .iter()
            .map(|(id, endpoint)| format!("{id} ({endpoint})")),
    );
    let mut lines = vec![
        format!("The log of server {id} ends with entry {index}; its last write was at {}.", time(written_at)),
        format!("Servers {} are not responding. They will be removed and permanently revoked.", others.join(" and ")),
        "What may be lost:".to_owned(),
        "  - every write that the other servers acknowledged after that time, and the tasks that those writes started".to_owned(),
        "  - container logs stored only on the other servers".to_owned(),
    ];
    lines.extend((blobs > 0).then(|| {
        format!("  - {blobs} image blobs stored only on the other servers; push those images again")
    }));
    lines.extend(recovery.lacks_sealing_key()?.then(|| {
        "  - ALL SECRETS: only the other servers had the key; copy their `sealing` directory here first"
            .to_owned()
    }));
    lines.push(
        "A write that was in progress and never acknowledged may still be applied.".to_owned(),
    );
    Ok(lines.join("\n"))
}
