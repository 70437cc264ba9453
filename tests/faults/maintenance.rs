//! An operator's rare procedures, as the manual describes them. Other faults continue meanwhile, so each step is retried.

use std::fs::{self, File};
use std::os::unix::fs::{FileExt as _, symlink};
use std::path::Path;
use std::time::Duration;

use anyhow::Context as _;
use rand::RngExt as _;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use roadstead_tests::Process;

use crate::client::{Attempt, Failure};
use crate::history::seconds;
use crate::inject::{record, whole};
use crate::schedule::{HOSTS, Kind, SERVERS};
use crate::testbed::{Claim, Part, Testbed, block_on, retry};

const TIMEOUT: Duration = Duration::from_mins(4);
const BACKUP_KEY: &str = "backup.key";

pub(crate) fn take_backups(testbed: &Testbed) -> anyhow::Result<()> {
    testbed.ctl.run(&format!("backup key {BACKUP_KEY}"))?;
    for number in 0.. {
        let line = format!("backup new.backup --key-file {BACKUP_KEY}");
        if testbed
            .attempt("backup", "", || testbed.ctl.run(&line))
            .is_ok()
        {
            fs::rename(
                testbed.ctl.home.join("new.backup"),
                testbed.ctl.home.join(format!("{}.backup", number % 3)),
            )?;
        }
        if !testbed.time_is_up.pace(seconds(50)) {
            break;
        }
    }
    Ok(())
}

/// Destroys all servers, restores one of the last backups, and adds two servers.
pub(crate) fn restore_backup(
    testbed: &Testbed,
    claim: &mut Claim<'_>,
    random: &mut StdRng,
) -> anyhow::Result<bool> {
    let backups = Vec::from_iter(
        (0..3)
            .map(|number| testbed.ctl.home.join(format!("{number}.backup")))
            .filter(|path| path.exists()),
    );
    let Some(backup) = backups.choose(random) else {
        return Ok(false);
    };
    let age = fs::metadata(backup)?.modified()?.elapsed()?.as_secs();
    // Nobody here would remove a replaced host for a second time.
    let since = testbed.now().saturating_sub(seconds(age + 10))..testbed.now();
    if testbed
        .history()
        .faults_in(&since, Duration::ZERO)
        .any(|fault| fault.kind == Kind::ReplaceHost)
    {
        return Ok(false);
    }
    record(
        testbed,
        Kind::RestoreBackup,
        &Vec::from_iter(SERVERS),
        &format!("({age} s old)"),
        || {
            whole(SERVERS.end..HOSTS.end)
                .into_iter()
                .filter(|part| matches!(part, Part::Process(_)))
                .for_each(|part| claim.release(part));
            SERVERS
                .into_iter()
                .try_for_each(|host| erase_server(testbed, host))?;
            {
                let mut host = testbed.host(0);
                let [backup, key, directory] = [
                    backup,
                    &testbed.ctl.home.join(BACKUP_KEY),
                    &host.data_directory("controlplane"),
                ]
                .map(|path| path.display().to_string());
                let address = host.address().to_string();
                host.ctl(
                    &[
                        "restore",
                        &backup,
                        "--key-file",
                        &key,
                        "--address",
                        &address,
                        "--data-dir",
                        &directory,
                        "--grace",
                        "10s",
                    ],
                    "",
                )?;
                host.start_server()?;
            }
            claim.release(Part::Process(0));
            Ok(SERVERS
                .skip(1)
                .filter(|host| !join(testbed, *host, claim))
                .count()
                == 0)
        },
    )
}

/// Overwrites or truncates a part of a server's log or snapshot. The server may refuse to start, but it must not spread the damage.
pub(crate) fn damage_server(
    testbed: &Testbed,
    host: usize,
    claim: &mut Claim<'_>,
    random: &mut StdRng,
) -> anyhow::Result<bool> {
    let directory = testbed.host(host).data_directory("controlplane");
    let files = Vec::from_iter(
        ["log.redb", "snapshot"]
            .into_iter()
            .filter(|name| directory.join(name).is_file()),
    );
    let Some(name) = files.choose(random) else {
        return Ok(false);
    };
    let is_truncated = random.random_bool(0.3);
    record(
        testbed,
        Kind::DamagedFiles,
        &[host],
        &format!("({name}, truncated: {is_truncated})"),
        || {
            testbed
                .host(host)
                .processes()
                .for_each(Process::kill_if_running);
            let file = File::options().write(true).open(directory.join(name))?;
            let length = file.metadata()?.len().max(1);
            if is_truncated {
                file.set_len(random.random_range(0..length))?;
            } else {
                (0..32).try_for_each(|_| {
                    file.write_all_at(&random.random::<[u8; 16]>(), random.random_range(0..length))
                })?;
            }
            drop(file);
            claim.release(Part::Process(host));
            testbed.time_is_up.pace(seconds(12));
            let mut process = testbed
                .claim(vec![Part::Process(host)], TIMEOUT)
                .context("the server stays claimed")?;
            Ok(replace_server(testbed, host, &mut process))
        },
    )
}

/// The claim must include the host's process.
pub(crate) fn replace_server(testbed: &Testbed, host: usize, claim: &mut Claim<'_>) -> bool {
    testbed
        .host(host)
        .processes()
        .for_each(Process::kill_if_running);
    join(testbed, host, claim)
}

fn erase_server(testbed: &Testbed, host: usize) -> anyhow::Result<()> {
    let mut host = testbed.host(host);
    host.processes().for_each(Process::kill_if_running);
    let directory = host.data_directory("controlplane");
    if directory.exists() {
        fs::remove_dir_all(directory)?;
    }
    Ok(())
}

/// Deletes the server that was on a host, and adds a new one.
fn join(testbed: &Testbed, host: usize, claim: &mut Claim<'_>) -> bool {
    let attempt = || -> Attempt<()> {
        erase_server(testbed, host).map_err(Failure::unknown)?;
        let members = testbed.members()?;
        if let Some(old) = members.iter().find(|member| member.host == host) {
            testbed.attempt("server: delete", &old.id, || {
                testbed.ctl.run(&format!("server delete {}", old.id))
            })?;
        }
        let leader = members
            .iter()
            .find(|member| member.is_leader)
            .ok_or_else(|| Failure::rejected("no leader"))?;
        let endpoint = testbed.ctl.endpoints[leader.host]
            .parse()
            .map_err(Failure::unknown)?;
        let token = testbed
            .ctl
            .run("token create --role server")?
            .trim()
            .parse()
            .map_err(Failure::unknown)?;
        if has_server_far_ahead(testbed) {
            return Err(Failure::rejected("a server's clock is wrong"));
        }
        testbed.attempt("server: join", &host.to_string(), || {
            testbed
                .host(host)
                .join_as_server(&endpoint, &token)
                .map_err(Failure::unknown)
        })
    };
    let joined = retry(TIMEOUT, attempt);
    claim.release(Part::Process(host));
    joined.is_ok()
        && testbed
            .attempt("server: become a voter", &host.to_string(), || {
                await_voter(testbed, host)
            })
            .is_ok()
}

/// A server that is more than a day ahead signs certificates that are not valid yet. The manual states that limit.
pub(crate) fn has_server_far_ahead(testbed: &Testbed) -> bool {
    testbed.fault_directories[SERVERS].iter().any(|directory| {
        let offset_ms = fs::read_to_string(directory.join("clock"));
        offset_ms.is_ok_and(|offset| offset.parse().is_ok_and(|offset: i64| offset > 86_400_000))
    })
}

fn await_voter(testbed: &Testbed, host: usize) -> Attempt<()> {
    retry(TIMEOUT, || {
        let members = testbed.members()?;
        let is_voter = members
            .iter()
            .any(|member| member.host == host && member.is_healthy_voter);
        is_voter
            .then_some(())
            .ok_or_else(|| Failure::unknown(format!("{members:?}")))
    })
}

/// Replaces the binary of one host after another, servers first, as a package upgrade does.
pub(crate) fn upgrade(testbed: &Testbed, binary: &Path) -> anyhow::Result<()> {
    let relink = |link: &Path| {
        let draft = link.with_extension("new");
        symlink(binary, &draft).and_then(|()| fs::rename(draft, link))
    };
    for host in HOSTS {
        record(testbed, Kind::Upgrade, &[host], "", || {
            let claim = testbed
                .claim(vec![Part::Process(host)], TIMEOUT)
                .context("the role stays claimed")?;
            let mut locked = testbed.host(host);
            relink(&locked.program)?;
            for process in locked.processes() {
                block_on(process.terminate())?;
                process.start_again()?;
            }
            drop((locked, claim));
            anyhow::Ok(await_voter(testbed, host % SERVERS.end)?)
        })?;
    }
    testbed.history().count(Kind::Upgrade.name(), true);
    Ok(relink(&testbed.ctl.binary)?)
}
