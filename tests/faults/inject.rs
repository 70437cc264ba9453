//! Carries out the schedule. Each fault has a thread, which claims a part of a host, breaks it, waits and repairs it.

use std::fs;
use std::time::Duration;

use nix::sys::signal::Signal;
use rand::rngs::StdRng;
use rand::seq::IndexedRandom as _;
use rand::{RngExt as _, SeedableRng as _};
use roadstead_tests::Process;

use crate::history::{Fault, seconds};
use crate::schedule::{HOSTS, Kind, Planned, SERVERS};
use crate::testbed::{Claim, Part, Testbed, block_on, wait_until};
use crate::{copies, lost_host, maintenance};

const SERVER_CRASH_POINTS: &[&str] = &[
    "raft-snapshot-stored",
    "raft-snapshot-received",
    "log-before-purge",
    "learner-added",
    "membership-changed",
    "file-drafted",
];
const AGENT_CRASH_POINTS: &[&str] = &[
    "snapshot-tasks-paused",
    "snapshot-stored",
    "move-tasks-stopped",
    "move-committed",
    "restore-committed",
    "file-drafted",
];
const CLOCK_STEPS: &[i64] = &[-3600, -55, 25, 55, 3600, 365 * 86_400];

pub(crate) fn run(testbed: &Testbed, schedule: &[Planned]) -> anyhow::Result<()> {
    let start = testbed.now();
    std::thread::scope(|scope| {
        let due = schedule.iter().take_while(|fault| {
            testbed
                .time_is_up
                .pace((start + fault.at).saturating_sub(testbed.now()))
        });
        let threads = Vec::from_iter(due.map(|fault| {
            scope.spawn(move || {
                let result = inject(testbed, fault);
                testbed
                    .history()
                    .count(fault.kind.name(), matches!(result, Ok(true)));
                result
                    .map(drop)
                    .map_err(|error| error.context(format!("cannot inject {fault:?}")))
            })
        }));
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().expect("a fault has panicked"))
    })
}

/// Records a fault that lasts while `body` runs.
pub(crate) fn record<T>(
    testbed: &Testbed,
    kind: Kind,
    hosts: &[usize],
    detail: &str,
    body: impl FnOnce() -> T,
) -> T {
    let began = testbed.now();
    eprintln!(
        "{:5} s  {} on hosts {hosts:?} {detail}",
        began.as_secs(),
        kind.name()
    );
    let index = {
        let faults = &mut testbed.history().faults;
        faults.push(Fault {
            kind,
            hosts: hosts.to_vec(),
            span: began..Duration::MAX,
            detail: detail.to_owned(),
        });
        faults.len() - 1
    };
    let result = body();
    testbed.history().faults[index].span.end = testbed.now();
    result
}

pub(crate) fn whole(hosts: impl Iterator<Item = usize>) -> Vec<Part> {
    hosts
        .flat_map(|host| [Part::Process(host), Part::Disk(host), Part::Network(host)])
        .collect()
}

fn claim(testbed: &Testbed, kind: Kind, host: usize) -> Option<Claim<'_>> {
    let parts = match kind {
        Kind::Kill | Kind::Pause | Kind::Upgrade => vec![Part::Process(host)],
        Kind::KillContainerd | Kind::PauseContainerd | Kind::SlowDisk | Kind::FullDisk => {
            vec![Part::Disk(host)]
        }
        Kind::Isolate | Kind::OneWayPartition | Kind::PartialPartition | Kind::PacketLoss => {
            vec![Part::Network(host)]
        }
        Kind::ClockStep => vec![Part::Clock(host)],
        Kind::CrashPoint => Vec::new(),
        Kind::PowerLoss => whole(host..host + 1),
        Kind::Blackout => whole(HOSTS),
        Kind::RollBackServer => [whole(SERVERS), vec![Part::Membership]].concat(),
        Kind::DamagedFiles | Kind::ReplaceServer | Kind::ReplaceHost | Kind::CloneServer => {
            [whole(host..host + 1), vec![Part::Membership]].concat()
        }
        // A restore cannot protect a volume whose newer copy is on a host that stays silent. The backup guide states that limit.
        Kind::RestoreBackup => [whole(HOSTS), vec![Part::Membership]].concat(),
    };
    let timeout = seconds(if parts.len() > 3 { 90 } else { 15 });
    testbed
        .claim(parts, timeout)
        .filter(|_| !testbed.time_is_up.is_set())
}

/// Returns whether the fault took place.
fn inject(testbed: &Testbed, fault: &Planned) -> anyhow::Result<bool> {
    let (kind, mut random) = (fault.kind, StdRng::seed_from_u64(fault.seed));
    let members = (fault.prefers_leader && SERVERS.contains(&fault.host))
        .then(|| testbed.members().ok())
        .flatten();
    let leader = members
        .into_iter()
        .flatten()
        .find(|member| member.is_leader);
    let host = leader.map_or(fault.host, |leader| leader.host);
    let Some(mut claim) = claim(testbed, kind, host) else {
        return Ok(false);
    };
    let hold = |detail: &str| {
        record(testbed, kind, &[host], detail, || {
            testbed.time_is_up.pace(fault.duration)
        })
    };
    let signal = |signal| testbed.signal(host, signal);
    match kind {
        Kind::Kill => record(testbed, kind, &[host], "", || {
            testbed
                .host(host)
                .processes()
                .for_each(Process::kill_if_running);
            testbed.time_is_up.pace(fault.duration);
        }),
        Kind::Pause => {
            return Ok(record(testbed, kind, &[host], "", || {
                let is_paused = signal(Signal::SIGSTOP);
                testbed.time_is_up.pace(fault.duration);
                is_paused && signal(Signal::SIGCONT)
            }));
        }
        Kind::KillContainerd | Kind::PauseContainerd => {
            let signal = if kind == Kind::KillContainerd {
                Signal::SIGKILL
            } else {
                Signal::SIGSTOP
            };
            if testbed.host(host).signal_containerd(signal).is_err() {
                return Ok(false);
            }
            hold("");
            // It may have been replaced meanwhile.
            testbed.host(host).signal_containerd(Signal::SIGCONT).ok();
        }
        Kind::PowerLoss => power_cycle(testbed, kind, &[host], fault.duration)?,
        Kind::Blackout => power_cycle(testbed, kind, &Vec::from_iter(HOSTS), fault.duration)?,
        Kind::Isolate | Kind::OneWayPartition | Kind::PartialPartition | Kind::PacketLoss => {
            let (incoming, outgoing) = dropped_packets(testbed, kind, host, &mut random);
            let chain = |hook, interface, which: &Option<String>| {
                let rule = which
                    .as_ref()
                    .map(|which| format!("{interface} eth0 {which} drop;"))
                    .unwrap_or_default();
                format!("chain {hook} {{ type filter hook {hook} priority -400; {rule} }};")
            };
            let rules = [
                chain("prerouting", "iifname", &incoming),
                chain("postrouting", "oifname", &outgoing),
            ]
            .concat();
            record(
                testbed,
                kind,
                &[host],
                &format!("(in: {incoming:?}, out: {outgoing:?})"),
                || {
                    testbed
                        .host(host)
                        .change_firewall(&format!("table inet rh_faults {{ {rules} }}"))?;
                    testbed.time_is_up.pace(fault.duration);
                    testbed.host(host).heal()
                },
            )?;
        }
        Kind::ClockStep => {
            let (step, file) = (
                CLOCK_STEPS.choose(&mut random).unwrap_or(&0),
                testbed.fault_directories[host].join("clock"),
            );
            fs::write(&file, (step * 1000).to_string())?;
            hold(&format!("({step} s)"));
            fs::remove_file(file)?;
        }
        Kind::SlowDisk => {
            let delay = Duration::from_millis(random.random_range(50..1500));
            let Ok(_slow) = block_on(testbed.host(host).slow_disk(delay)) else {
                return Ok(false);
            };
            hold(&format!("({delay:?} for each sync)"));
        }
        Kind::FullDisk => record(testbed, kind, &[host], "", || {
            testbed.host(host).fill_shared_disk()?;
            testbed.time_is_up.pace(fault.duration);
            testbed.host(host).free_shared_disk()
        })?,
        Kind::CrashPoint => return crash(testbed, fault, &mut random),
        Kind::DamagedFiles => {
            return maintenance::damage_server(testbed, host, &mut claim, &mut random);
        }
        Kind::ReplaceServer => {
            return Ok(record(testbed, kind, &[host], "", || {
                maintenance::replace_server(testbed, host, &mut claim)
            }));
        }
        Kind::ReplaceHost => {
            return record(testbed, kind, &[host], "", || {
                lost_host::replace(testbed, host, &mut claim)
            });
        }
        Kind::CloneServer => {
            return copies::clone_server(testbed, host, random.random(), fault.duration);
        }
        Kind::RollBackServer => {
            return copies::roll_back_server(testbed, host, &mut claim, fault.duration);
        }
        Kind::RestoreBackup => {
            return maintenance::restore_backup(testbed, &mut claim, &mut random);
        }
        Kind::Upgrade => anyhow::bail!("an upgrade is not part of the schedule"),
    }
    Ok(true)
}

/// Returns the nft matches of the incoming and the outgoing packets to drop.
fn dropped_packets(
    testbed: &Testbed,
    kind: Kind,
    host: usize,
    random: &mut StdRng,
) -> (Option<String>, Option<String>) {
    let all = Some(String::new());
    match kind {
        Kind::OneWayPartition if random.random() => (all, None),
        Kind::OneWayPartition => (None, all),
        Kind::PacketLoss => (
            Some(format!(
                "numgen random mod 100 < {}",
                random.random_range(5..40)
            )),
            None,
        ),
        Kind::PartialPartition => {
            let peers = SERVERS
                .filter(|other| !SERVERS.contains(&host) || *other == (host + 1) % SERVERS.end);
            let peers =
                Vec::from_iter(peers.map(|other| testbed.addresses[other].to_string())).join(", ");
            (
                Some(format!("ip saddr {{ {peers} }}")),
                Some(format!("ip daddr {{ {peers} }}")),
            )
        }
        _ => (all.clone(), all),
    }
}

fn power_cycle(
    testbed: &Testbed,
    kind: Kind,
    hosts: &[usize],
    duration: Duration,
) -> anyhow::Result<()> {
    record(testbed, kind, hosts, "", || {
        // All hosts stop at the same moment.
        for host in hosts {
            testbed
                .host(*host)
                .processes()
                .for_each(|process| drop(process.signal(Signal::SIGSTOP)));
        }
        hosts
            .iter()
            .try_for_each(|host| block_on(testbed.host(*host).lose_power()))?;
        testbed.time_is_up.pace(duration);
        hosts
            .iter()
            .try_for_each(|host| block_on(testbed.host(*host).boot()))
    })
}

/// Arms some crash points on all hosts of a role, until the first is reached. Half of the crashes are followed by a loss of power.
fn crash(testbed: &Testbed, fault: &Planned, random: &mut StdRng) -> anyhow::Result<bool> {
    let (hosts, points) = if SERVERS.contains(&fault.host) {
        (SERVERS, SERVER_CRASH_POINTS)
    } else {
        (crate::schedule::AGENTS, AGENT_CRASH_POINTS)
    };
    let (points, loses_power) = (
        Vec::from_iter(points.sample(random, 2)),
        random.random::<bool>(),
    );
    let armed = hosts.flat_map(|host| {
        points
            .iter()
            .map(move |point| (host, **point, testbed.fault_directories[host].join(point)))
    });
    // Another fault may have armed the same point.
    let armed = Vec::from_iter(armed.filter(|(.., file)| fs::File::create_new(file).is_ok()));
    wait_until(fault.duration, || {
        testbed.time_is_up.is_set() || armed.iter().any(|(.., file)| !file.exists())
    });
    let reached = Vec::from_iter(
        armed
            .iter()
            .filter(|(.., file)| fs::remove_file(file).is_err()),
    );
    for (host, point, _) in &reached {
        record(testbed, Kind::CrashPoint, &[*host], point, || ());
        if let Some(_claim) = loses_power
            .then(|| testbed.claim(whole(*host..*host + 1), Duration::from_millis(300)))
            .flatten()
        {
            power_cycle(testbed, Kind::PowerLoss, &[*host], seconds(1))?;
            testbed.history().count(Kind::PowerLoss.name(), true);
        }
    }
    Ok(!reached.is_empty())
}
