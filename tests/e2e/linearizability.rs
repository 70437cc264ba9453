//! Clients read and write concurrently through all three servers while servers are killed, partitioned in one or both
//! directions, or slowed. The observed history must be linearizable.

mod clients;
mod register;

use std::time::{Duration, Instant};

use nix::sys::signal::Signal;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom as _, SliceRandom as _};
use rand::{RngExt, SeedableRng};
use roadstead_tests::cluster::Role;
use roadstead_tests::hosts::FaultyDisk;
use roadstead_tests::load::{Load, Options};
use roadstead_tests::proto::secretsmanager::{CreateSecretRequest, DescribeSecretRequest, Tag};
use roadstead_tests::web::Web;
use roadstead_tests::{Client, Hosts, eventually};

use self::clients::Clients;

const SERVERS: [usize; 3] = [0, 1, 2];
const REGISTERS: usize = 4;
const DEADLINE: Duration = Duration::from_secs(30);
/// How many operations must succeed during each fault, and again before the next.
const CALLS_PER_FAULT: usize = 150;
/// Like `CALLS_PER_FAULT`, for the test with sixty faults.
const CALLS_PER_FAULT_LONG_RUN: usize = 20;
/// Set this variable to replay a sequence of faults. Their timing is not reproduced.
const SEED: &str = "ROADSTEAD_SEED";

#[derive(Debug, Clone, Copy)]
enum Fault {
    Kill,
    KillAll,
    CutOff,
    Deafen,
    Mute,
    SlowDisk,
    /// The victim and the next server cannot reach each other, but both can reach the third.
    Part,
    /// The victim receives nothing from the next server, but can still send to it.
    PartOneWay,
    Stop,
    BrokenDisk,
    FullDisk,
}

const ALL: [Fault; 6] = [
    Fault::Kill,
    Fault::KillAll,
    Fault::CutOff,
    Fault::Deafen,
    Fault::Mute,
    Fault::SlowDisk,
];

/// Each kind of fault once.
#[tokio::test]
#[ignore = "slow: `make test-long`"]
async fn concurrent_clients_are_linearizable_through_faults() -> anyhow::Result<()> {
    check_linearizability_under_faults(|mut random| {
        let mut faults = ALL;
        faults.shuffle(&mut random);
        faults.to_vec()
    })
    .await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn concurrent_clients_are_linearizable_through_many_faults() -> anyhow::Result<()> {
    check_linearizability_under_faults(|random| {
        let any = |_| *ALL.choose(random).expect("there are faults");
        (0..24).map(any).collect()
    })
    .await
}

#[tokio::test]
#[ignore = "takes minutes: `make test-long`"]
async fn fifty_kills_and_every_other_fault_cost_no_write_and_no_request() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(6)?;
    for server in SERVERS {
        hosts[server].limit_disk()?;
    }
    hosts.start_control_plane(&SERVERS).await?;
    for agent in [3, 4] {
        hosts.start_agent(agent).await?;
    }
    hosts.start_load_balancer(5).await?;
    let web = Web::start(&hosts.client()?, 4).await?;
    let load = Load::start(Options::new(web.url_at(hosts[5].address())))?;
    // A register has only 5,000 values, so each round uses new registers. `None` makes the leader the victim.
    let mut rounds = vec![vec![(Fault::Kill, None); 5]; 10];
    rounds.extend(
        [Fault::Part, Fault::PartOneWay]
            .map(|fault| SERVERS.map(|server| (fault, Some(server))).to_vec()),
    );
    rounds.extend(
        [
            Fault::Deafen,
            Fault::Mute,
            Fault::Stop,
            Fault::BrokenDisk,
            Fault::FullDisk,
        ]
        .map(|fault| vec![(fault, None)]),
    );
    for (round, faults) in rounds.into_iter().enumerate() {
        let clients = Clients::start(&hosts, round, REGISTERS).await?;
        for (fault, victim) in faults {
            let leader = hosts.leader().await?;
            go_through(
                &mut hosts,
                &clients,
                fault,
                victim.unwrap_or(leader),
                CALLS_PER_FAULT_LONG_RUN,
            )
            .await?;
            until_all_answer(&hosts).await?;
        }
        check(clients).await?;
    }
    let report = load.stop();
    eprintln!("{report:?}");
    assert_eq!(report.failed, 0);
    hosts.finish().await
}

/// The restarted server cannot ask the missing one which format it reads.
#[tokio::test]
#[ignore = "needs root: `make test-extended`"]
async fn writes_stay_atomic_after_a_restart_while_another_server_is_down() -> anyhow::Result<()> {
    let mut hosts = Hosts::new(3)?;
    hosts.start_control_plane(&SERVERS).await?;
    let secrets = hosts.client_of(0)?;
    let create = async |client: &Client, name: &str, tag: &str| {
        let request = CreateSecretRequest {
            name: Some(name.to_owned()),
            secret_string: Some("value".to_owned()),
            tags: vec![Tag {
                key: Some(tag.to_owned()),
                value: None,
            }],
            ..CreateSecretRequest::default()
        };
        anyhow::Ok(
            client
                .secrets_manager()
                .await?
                .create_secret(request)
                .await?,
        )
    };
    // Any server that has heard from the others by now makes an atomic write.
    for server in SERVERS {
        create(&hosts.client_of(server)?, &format!("first-{server}"), "a").await?;
    }
    hosts.host(2).lose_server()?;
    hosts.host(0).role(Role::Server)?.kill()?;
    hosts.host(0).role(Role::Server)?.start_again()?;
    eventually(DEADLINE, "a quorum", async || {
        secrets.clusters().await.map(Some)
    })
    .await?;

    for name in (0..20).map(|round| format!("secret-{round}")) {
        futures_util::future::join_all(["a", "b", "c"].map(|tag| create(&secrets, &name, tag)))
            .await;
        let request = DescribeSecretRequest {
            secret_id: Some(name),
        };
        let described = secrets
            .secrets_manager()
            .await?
            .describe_secret(request)
            .await?;
        assert_eq!(described.into_inner().tags.len(), 1);
    }
    hosts.finish().await
}

async fn check_linearizability_under_faults(
    choose: impl FnOnce(&mut StdRng) -> Vec<Fault>,
) -> anyhow::Result<()> {
    let seed = match std::env::var(SEED) {
        Ok(text) => text.parse()?,
        Err(_) => rand::random::<u32>().into(),
    };
    eprintln!("{SEED}={seed}");
    let mut random = StdRng::seed_from_u64(seed);
    let mut hosts = Hosts::new(3)?;
    hosts.start_control_plane(&SERVERS).await?;
    let clients = Clients::start(&hosts, 0, REGISTERS).await?;

    for fault in choose(&mut random) {
        // Pick the leader half of the time, since it makes most decisions.
        let mut victim = random.random_range(0..SERVERS.len());
        if random.random_bool(0.5) {
            victim = hosts.leader().await?;
        }
        go_through(&mut hosts, &clients, fault, victim, CALLS_PER_FAULT).await?;
    }
    until_all_answer(&hosts).await?;
    check(clients).await?;
    hosts.finish().await
}

async fn go_through(
    hosts: &mut Hosts,
    clients: &Clients,
    fault: Fault,
    victim: usize,
    between: usize,
) -> anyhow::Result<()> {
    let disk = begin(hosts, fault, victim).await?;
    let begun = Instant::now();
    if !matches!(fault, Fault::KillAll) {
        // More calls than were in flight when the fault began.
        clients.go_on(SERVERS.len() * REGISTERS + 1).await?;
        eprintln!(
            "{fault:?} on {victim}: calls succeed after {} ms",
            begun.elapsed().as_millis()
        );
        clients.go_on(between).await?;
    }
    let min = match fault {
        Fault::Stop => Duration::from_secs(10),
        // Longer than elections take.
        Fault::Part | Fault::PartOneWay | Fault::FullDisk => Duration::from_secs(3),
        _ => Duration::ZERO,
    };
    while begun.elapsed() < min {
        clients.go_on(1).await?;
    }
    end(hosts, fault, victim).await?;
    drop(disk);
    clients.go_on(between).await
}

async fn until_all_answer(hosts: &Hosts) -> anyhow::Result<()> {
    let client = hosts.client()?;
    eventually(DEADLINE, "all three servers", async || {
        let members = client.members().await?;
        Ok(members
            .iter()
            .all(|member| member.trouble.is_none())
            .then_some(()))
    })
    .await
}

async fn check(clients: Clients) -> anyhow::Result<()> {
    let histories = clients.stop().await?;
    for (register, history) in histories.into_iter().enumerate() {
        eprintln!("register {register}: {history}");
        assert!(
            history.has_both(),
            "too little was seen of register {register}"
        );
        assert!(
            history.is_linearizable(),
            "register {register} is not linearizable: {:#?}",
            history.contradictions()
        );
    }
    Ok(())
}

async fn begin(
    hosts: &mut Hosts,
    fault: Fault,
    victim: usize,
) -> anyhow::Result<Option<FaultyDisk>> {
    match fault {
        Fault::Kill => hosts.host(victim).role(Role::Server)?.kill()?,
        Fault::KillAll => {
            for server in SERVERS {
                hosts.host(server).role(Role::Server)?.kill()?;
            }
        }
        Fault::CutOff => hosts.host(victim).cut_off()?,
        Fault::Deafen => hosts.host(victim).deafen()?,
        Fault::Mute => hosts.host(victim).mute()?,
        Fault::Part => {
            hosts[victim].ignore(hosts[next(victim)].address())?;
            hosts[next(victim)].ignore(hosts[victim].address())?;
        }
        Fault::PartOneWay => hosts[victim].ignore(hosts[next(victim)].address())?,
        Fault::Stop => hosts
            .host(victim)
            .role(Role::Server)?
            .signal(Signal::SIGSTOP)?,
        Fault::BrokenDisk => return Ok(Some(hosts.host(victim).break_disk().await?)),
        Fault::FullDisk => hosts[victim].fill_disk()?,
        Fault::SlowDisk => {
            let delay = Duration::from_millis(300);
            return Ok(Some(hosts.host(victim).slow_disk(delay).await?));
        }
    }
    Ok(None)
}

fn next(server: usize) -> usize {
    (server + 1) % SERVERS.len()
}

async fn end(hosts: &mut Hosts, fault: Fault, victim: usize) -> anyhow::Result<()> {
    match fault {
        Fault::Kill => hosts.host(victim).role(Role::Server)?.start_again()?,
        Fault::KillAll => {
            for server in SERVERS {
                hosts.host(server).role(Role::Server)?.start_again()?;
            }
        }
        Fault::CutOff | Fault::Deafen | Fault::Mute => hosts.host(victim).heal()?,
        Fault::Part | Fault::PartOneWay => [victim, next(victim)]
            .into_iter()
            .try_for_each(|host| hosts[host].heal())?,
        Fault::Stop => hosts
            .host(victim)
            .role(Role::Server)?
            .signal(Signal::SIGCONT)?,
        // A server exits if it cannot write its log.
        Fault::BrokenDisk => {
            let server = hosts.host(victim).role(Role::Server)?;
            assert!(!server.ended(DEADLINE).await?.success());
            server.start_again()?;
        }
        Fault::FullDisk => hosts[victim].free_disk()?,
        Fault::SlowDisk => {}
    }
    Ok(())
}
