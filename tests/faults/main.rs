//! Random work and random faults on three servers, three agents and two load balancers: docs/design/0037-fault-test.md.
//!
//! `schedule` turns a seed into faults, and `inject`, `copies`, `lost_host` and `maintenance` carry them out on the `testbed`. Meanwhile the clients in `work`
//! and the observers in `observe` and `usage` record a `history`. `settle` ends the run, and `check` judges the history.

mod check;
mod client;
mod copies;
mod history;
mod inject;
mod lost_host;
mod maintenance;
mod observe;
#[path = "../e2e/linearizability/register.rs"]
mod register;
mod schedule;
mod settle;
mod testbed;
mod usage;
mod work;

use std::fs;
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::net::UnixDatagram;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Context as _;
use roadstead_tests::{Hosts, binaries, ledger};

use check::{Guarantee, Violation};
use history::{History, seconds};
use schedule::{BALANCERS, HOSTS};
use testbed::{Testbed, block_on};
use work::{neighbours, on_call, operators, postgres, project, stack, state, volumes, web};

const SHOWN_PER_GUARANTEE: usize = 3;

#[derive(Debug)]
struct Options {
    seed: u64,
    length: Duration,
    restarts_roles: bool,
    runs_postgres: bool,
    fills_hosts: bool,
    /// The release from which the run upgrades before its faults begin.
    upgrades_from: Option<PathBuf>,
}

impl Options {
    fn from_environment() -> anyhow::Result<Self> {
        let variable = |name| std::env::var(name).ok().filter(|value| !value.is_empty());
        let seed = variable("SEED")
            .map_or_else(|| Ok(rand::random::<u32>().into()), |seed| seed.parse())
            .context("SEED")?;
        let restarts_roles = variable("SOAK").is_none();
        let runs_postgres = variable("POSTGRES").is_some();
        Ok(Self {
            seed,
            runs_postgres,
            fills_hosts: seed % 3 == 1,
            length: Duration::from_mins(
                variable("MINUTES")
                    .map_or(Ok(10), |minutes| minutes.parse())
                    .context("MINUTES")?,
            ),
            restarts_roles,
            upgrades_from: variable("ROADSTEAD_RELEASED_CTL")
                .filter(|_| restarts_roles && !runs_postgres && seed % 3 == 0)
                .map(PathBuf::from),
        })
    }
}

#[test]
#[ignore = "takes ten minutes or more: `make test-faults`, `make test-long`"]
fn the_guarantees_hold_under_random_faults() -> anyhow::Result<()> {
    let options = Options::from_environment()?;
    eprintln!("{options:?}");
    let (mut hosts, home) = (Hosts::new(HOSTS.end.try_into()?)?, tempfile::tempdir()?);
    let first_binary = options.upgrades_from.clone().unwrap_or_else(binaries::ctl);
    let testbed = Testbed::start(
        &mut hosts,
        &options,
        &first_binary.canonicalize()?,
        home.path(),
    )?;
    let logs = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join(format!("../target/test-logs/faults-{}", options.seed));
    fs::create_dir_all(&logs)?;
    let result = if options.runs_postgres {
        run_postgres(&testbed, &options, &logs).map(|()| Vec::new())
    } else {
        run(&testbed, &options, &logs)
    };
    save_history(&testbed, &logs)?;
    keep_logs(&testbed, &logs)?;
    let history = testbed.finish(&mut hosts);

    let mut violations = if options.runs_postgres {
        check::exits(&history)
    } else {
        check::all(&history)
    };
    let error = result.map(|more| violations.extend(more)).err();
    if let Err(error) = block_on(hosts.finish()) {
        violations.push(Guarantee::NoLeftovers.violated(Duration::ZERO, format!("{error:#}")));
    }
    report(&history, &mut violations);
    let again = format!(
        "`make test-faults SEED={} MINUTES={}{}` repeats the schedule. The logs are in {}",
        options.seed,
        options.length.as_secs() / 60,
        if options.runs_postgres {
            " POSTGRES=1"
        } else {
            ""
        },
        logs.display()
    );
    if let Some(error) = error {
        return Err(error.context(again));
    }
    anyhow::ensure!(
        violations.is_empty(),
        "{} violations. {again}",
        violations.len()
    );
    HOSTS
        .into_iter()
        .try_for_each(|host| Ok(fs::remove_file(logs.join(format!("host-{host}.log")))?))
}

type Worker<'a> = Box<dyn FnOnce() -> anyhow::Result<()> + Send + 'a>;

/// Runs `workers` beside `body`, and sets `stop` when the body or a worker has failed or the body has ended.
fn beside<T>(
    workers: Vec<Worker<'_>>,
    stop: &testbed::Flag,
    body: impl FnOnce() -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    struct SetOnDrop<'a>(&'a testbed::Flag);
    impl Drop for SetOnDrop<'_> {
        fn drop(&mut self) {
            self.0.set();
        }
    }
    std::thread::scope(|scope| {
        let threads = Vec::from_iter(
            workers
                .into_iter()
                .map(|worker| scope.spawn(|| worker().inspect_err(|_| stop.set()))),
        );
        let result = {
            let _stop = SetOnDrop(stop);
            body()
        };
        threads
            .into_iter()
            .try_for_each(|thread| thread.join().expect("a worker has panicked"))
            .and(result)
    })
}

/// Returns the violations that only the live cluster can show.
fn run(testbed: &Testbed, options: &Options, logs: &Path) -> anyhow::Result<Vec<Violation>> {
    let directory = tempfile::tempdir()?;
    let witness = directory.path();
    let (socket, listener) = (
        UnixDatagram::bind(witness.join(ledger::SOCKET))?,
        TcpListener::bind("0.0.0.0:0")?,
    );
    let observers: Vec<Worker<'_>> = vec![
        Box::new(|| testbed.supervise()),
        Box::new(|| observe::ledgers(testbed, &socket)),
        Box::new(|| observe::notifications(testbed, &listener)),
        Box::new(|| on_call::watch(testbed)),
        Box::new(|| {
            while testbed.is_finished.pace(seconds(60)) {
                save_history(testbed, logs)?;
            }
            Ok(())
        }),
    ];
    beside(observers, &testbed.is_finished, || {
        let [a, b, c, _] = testbed.addresses[0].octets();
        testbed.ctl.run(&format!(
            "notify add webhook http://{}:{}",
            Ipv4Addr::new(a, b, c, 1),
            listener.local_addr()?.port()
        ))?;
        operators::deploy(testbed, "first")?;
        if options.fills_hosts {
            neighbours::create(testbed)?;
        }
        let port = web::create(&testbed.client)?;
        volumes::create(testbed, witness)?;
        project::create(testbed, witness)?;
        let mut traffic: Vec<Worker<'_>> = vec![Box::new(|| state::registers(testbed))];
        traffic.extend(BALANCERS.map(|balancer| {
            Box::new(move || web::send_requests(testbed, balancer, port)) as Worker<'_>
        }));
        beside(traffic, &testbed.time_is_up, || {
            if options.upgrades_from.is_some() {
                maintenance::upgrade(testbed, &binaries::ctl().canonicalize()?)?;
            }
            work_under_faults(testbed, options, witness)
        })?;

        eprintln!("{:5} s  the faults have ended", testbed.now().as_secs());
        if options.fills_hosts {
            testbed::retry(seconds(240), || neighbours::shrink(testbed))?;
        }
        let settled =
            settle::converge(testbed, port).map_err(|failure| (Guarantee::Convergence, failure));
        let settled = settled.and_then(|()| {
            settle::clean_up(testbed).map_err(|failure| (Guarantee::NoLeftovers, failure))
        });
        Ok(Vec::from_iter(settled.err().map(|(guarantee, failure)| {
            guarantee.violated(testbed.now(), failure.message)
        })))
    })
}

fn run_postgres(testbed: &Testbed, options: &Options, logs: &Path) -> anyhow::Result<()> {
    let witness = tempfile::tempdir()?;
    let schedule = schedule::plan(options.seed, options.length, options.restarts_roles);
    let observers: Vec<Worker<'_>> = vec![
        Box::new(|| testbed.supervise()),
        Box::new(|| on_call::watch(testbed)),
    ];
    let workers: Vec<Worker<'_>> = vec![
        Box::new(|| inject::run(testbed, &schedule)),
        Box::new(|| postgres::change(testbed)),
        Box::new(|| maintenance::take_backups(testbed)),
    ];
    let result = beside(observers, &testbed.is_finished, || {
        postgres::create(testbed, witness.path())?;
        beside(workers, &testbed.time_is_up, || {
            Ok(testbed.time_is_up.pace(options.length))
        })?;
        eprintln!("{:5} s  the faults have ended", testbed.now().as_secs());
        postgres::check(testbed, witness.path(), options.length)
    });
    let outputs = ["status", "logs --since 1d"].map(|line| {
        testbed
            .ctl
            .run(line)
            .unwrap_or_else(|failure| failure.message)
    });
    fs::write(logs.join("postgres.log"), outputs.concat())?;
    result
}

fn work_under_faults(testbed: &Testbed, options: &Options, witness: &Path) -> anyhow::Result<()> {
    let schedule = schedule::plan(options.seed, options.length, options.restarts_roles);
    let mut workers: Vec<Worker<'_>> = vec![
        Box::new(|| inject::run(testbed, &schedule)),
        Box::new(|| state::secrets(testbed)),
        Box::new(|| web::change(testbed)),
        Box::new(|| stack::change(testbed)),
        Box::new(|| project::change(testbed, witness)),
        Box::new(|| operators::change(testbed)),
        Box::new(|| maintenance::take_backups(testbed)),
    ];
    workers.extend(
        volumes::DATABASES
            .map(|name| Box::new(move || volumes::change(testbed, name)) as Worker<'_>),
    );
    if options.fills_hosts {
        workers.push(Box::new(|| neighbours::watch(testbed)));
    }
    if !options.restarts_roles {
        workers.push(Box::new(|| usage::watch(testbed)));
    }
    beside(workers, &testbed.time_is_up, || {
        testbed.time_is_up.pace(options.length);
        Ok(())
    })
}

fn keep_logs(testbed: &Testbed, to: &Path) -> anyhow::Result<()> {
    for host in HOSTS {
        for process in testbed.host(host).processes() {
            fs::copy(process.log(), to.join(format!("host-{host}.log")))?;
        }
    }
    Ok(())
}

fn save_history(testbed: &Testbed, to: &Path) -> anyhow::Result<()> {
    let (timeline, usage) = {
        let history = testbed.history();
        (
            history.timeline(&(Duration::ZERO..Duration::MAX)),
            history.usage_table(),
        )
    };
    fs::write(to.join("timeline"), timeline)?;
    if !usage.is_empty() {
        fs::write(to.join("usage"), usage)?;
    }
    let start = std::time::SystemTime::now() - testbed.now();
    Ok(fs::write(
        to.join("start"),
        format!("{}\n", humantime::format_rfc3339_millis(start)),
    )?)
}

fn report(history: &History, violations: &mut [Violation]) {
    eprintln!("\n{:48} {:>7} {:>9}", "KIND", "TRIED", "SUCCEEDED");
    for (kind, (tried, succeeded)) in &history.counts {
        eprintln!("{kind:48} {tried:7} {succeeded:9}");
    }
    eprint!("{}", history.usage_table());
    violations.sort_by_key(|violation| (violation.guarantee, violation.at));
    for group in violations.chunk_by(|a, b| a.guarantee == b.guarantee) {
        eprintln!(
            "\nVIOLATED {} times. {}",
            group.len(),
            group[0].guarantee.title()
        );
        for violation in group.iter().take(SHOWN_PER_GUARANTEE) {
            eprintln!("  at {:.1?}: {}", violation.at, violation.description);
        }
        eprint!(
            "{}",
            history.timeline(&(group[0].at.saturating_sub(seconds(30))..group[0].at))
        );
    }
}
