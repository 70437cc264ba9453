//! The cluster under test, and the state shared by all threads of a run.

use std::collections::BTreeSet;
use std::fs;
use std::net::Ipv4Addr;
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use anyhow::Context as _;
use roadstead_tests::{Client, Hosts, ledger};

use crate::client::{Attempt, Aws, Ctl, Failure, items, outcome, text};
use crate::history::{Exit, History, Operation, Span, Time, seconds};
use crate::schedule::{AGENTS, BALANCERS, HOSTS, Kind, SERVERS};
use crate::{Options, usage};

pub(crate) const AGENT_FLAGS: &[&str] = &["--stopped-task-retention", "10m"];
const DISK_MIB: u64 = 8192;
const POLL: Duration = Duration::from_millis(100);

/// Two faults can overlap on one host if they need different parts of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Part {
    /// The role is not restarted while this is claimed.
    Process(usize),
    Disk(usize),
    Network(usize),
    Clock(usize),
    /// At most one server may be without its data.
    Membership,
}

/// Holds parts until it is dropped.
pub(crate) struct Claim<'a> {
    testbed: &'a Testbed,
    parts: Vec<Part>,
}

impl Claim<'_> {
    pub(crate) fn release(&mut self, part: Part) {
        self.parts.retain(|own| *own != part);
        lock(&self.testbed.claimed).remove(&part);
    }
}

impl Drop for Claim<'_> {
    fn drop(&mut self) {
        lock(&self.testbed.claimed).retain(|part| !self.parts.contains(part));
    }
}

#[derive(Debug, Default)]
pub(crate) struct Flag(AtomicBool);

impl Flag {
    pub(crate) fn set(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    pub(crate) fn is_set(&self) -> bool {
        self.0.load(Ordering::Relaxed)
    }

    /// Paces a loop. Returns false, possibly early, if the flag is set.
    pub(crate) fn pace(&self, interval: Duration) -> bool {
        !wait_until(interval, || self.is_set())
    }
}

/// Returns whether the condition became true in time.
pub(crate) fn wait_until(timeout: Duration, mut condition: impl FnMut() -> bool) -> bool {
    let deadline = Instant::now() + timeout;
    while !condition() {
        let left = deadline.saturating_duration_since(Instant::now());
        if left.is_zero() {
            return false;
        }
        std::thread::sleep(left.min(POLL));
    }
    true
}

/// Repeats an attempt every second until it succeeds. After the timeout, it returns the last failure.
pub(crate) fn retry<T>(timeout: Duration, mut attempt: impl FnMut() -> Attempt<T>) -> Attempt<T> {
    let deadline = Instant::now() + timeout;
    loop {
        match attempt() {
            Err(_) if Instant::now() < deadline => std::thread::sleep(seconds(1)),
            result => return result,
        }
    }
}

pub(crate) fn block_on<T>(future: impl Future<Output = anyhow::Result<T>>) -> anyhow::Result<T> {
    tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()?
        .block_on(future)
}

fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(crate) struct Testbed {
    pub seed: u64,
    pub ctl: Ctl,
    /// A second user, who is an operator but no admin.
    pub colleague: Ctl,
    pub aws: Aws,
    /// Only for setting up.
    pub client: Client,
    pub addresses: Vec<Ipv4Addr>,
    pub fault_directories: Vec<PathBuf>,
    /// Ends the faults and the work.
    pub time_is_up: Flag,
    /// Ends the observers and the supervisor.
    pub is_finished: Flag,
    hosts: Vec<Mutex<roadstead_tests::Host>>,
    instance_ids: Mutex<Vec<Option<String>>>,
    history: Mutex<History>,
    claimed: Mutex<BTreeSet<Part>>,
    started: Duration,
}

impl Testbed {
    /// Starts all roles with `binary`, and takes the hosts until [`Self::finish`]. The operator's files are in `home`.
    pub(crate) fn start(
        hosts: &mut Hosts,
        options: &Options,
        binary: &Path,
        home: &Path,
    ) -> anyhow::Result<Self> {
        let started = ledger::monotonic();
        for number in HOSTS {
            let host = hosts.host(number);
            let is_small = !options.restarts_roles && SERVERS.contains(&number);
            host.share_one_disk(if is_small {
                usage::SERVER_DISK_MIB
            } else {
                DISK_MIB
            })?;
            fs::create_dir(host.fault_directory())?;
            // An upgrade changes the link.
            host.program = host.fault_directory().join("ctl");
            symlink(binary, &host.program)?;
            host.server_flags
                .extend(["--snapshot-after", "200", "--retention", "2m"]);
        }
        block_on(async {
            hosts.start_control_plane(&Vec::from_iter(SERVERS)).await?;
            for host in AGENTS {
                hosts.start_agent_with(host, AGENT_FLAGS).await?;
            }
            for host in BALANCERS {
                hosts.start_load_balancer(host).await?;
            }
            Ok(())
        })?;
        let mut ctl = Ctl {
            binary: home.join("ctl"),
            home: home.to_owned(),
            endpoints: Vec::new(),
        };
        symlink(binary, &ctl.binary)?;
        let token = hosts[0].ctl(&["token", "create", "--role", "operator"], "")?;
        ctl.run_with(
            &format!("join --server {}", hosts[0].endpoint()),
            &token,
            seconds(60),
        )?;
        ctl.endpoints = SERVERS
            .map(|host| hosts[host].endpoint().to_string())
            .collect();
        let key = ctl.json("access-key create")?;
        let field = |name: &str| {
            key["AccessKey"][name]
                .as_str()
                .map(str::to_owned)
                .context("no access key")
        };
        let names = Vec::from_iter(HOSTS.map(|host| hosts[host].namespace().to_owned()));
        Ok(Self {
            seed: options.seed,
            colleague: ctl.add_user("colleague")?,
            ctl,
            client: hosts.client()?,
            aws: Aws {
                namespaces: names.clone(),
                access_key: field("AccessKeyId")?,
                secret: field("SecretAccessKey")?,
            },
            addresses: HOSTS.map(|host| hosts[host].address()).collect(),
            instance_ids: Mutex::new(
                HOSTS
                    .map(|host| hosts[host].container_instance_id().ok())
                    .collect(),
            ),
            fault_directories: HOSTS.map(|host| hosts[host].fault_directory()).collect(),
            time_is_up: Flag::default(),
            is_finished: Flag::default(),
            hosts: hosts.lend().into_iter().map(Mutex::new).collect(),
            history: Mutex::new(History {
                host_names: names,
                ..History::default()
            }),
            claimed: Mutex::default(),
            started,
        })
    }

    /// Gives the hosts back, and returns the history.
    pub(crate) fn finish(self, hosts: &mut Hosts) -> History {
        hosts.take_back(
            self.hosts
                .into_iter()
                .map(|host| host.into_inner().unwrap_or_else(PoisonError::into_inner))
                .collect(),
        );
        self.history
            .into_inner()
            .unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn host(&self, number: usize) -> MutexGuard<'_, roadstead_tests::Host> {
        lock(&self.hosts[number])
    }

    pub(crate) fn instance_id(&self, host: usize) -> Option<String> {
        lock(&self.instance_ids)[host].clone()
    }

    pub(crate) fn set_instance_id(&self, host: usize, id: String) {
        lock(&self.instance_ids)[host] = Some(id);
    }

    /// Signals the roles of a host, and returns whether all of them run.
    pub(crate) fn signal(&self, host: usize, signal: nix::sys::signal::Signal) -> bool {
        self.host(host)
            .processes()
            .all(|process| process.signal(signal).is_ok())
    }

    pub(crate) fn history(&self) -> MutexGuard<'_, History> {
        lock(&self.history)
    }

    pub(crate) fn now(&self) -> Time {
        self.time_of(ledger::monotonic())
    }

    pub(crate) fn time_of(&self, monotonic: Duration) -> Time {
        monotonic.saturating_sub(self.started)
    }

    /// Runs an operation, and records it.
    pub(crate) fn attempt<T>(
        &self,
        kind: &'static str,
        subject: &str,
        operation: impl FnOnce() -> Attempt<T>,
    ) -> Attempt<T> {
        let (began, result) = (self.now(), operation());
        let mut history = self.history();
        history.count(kind, result.is_ok());
        history.operations.push(Operation {
            kind,
            subject: subject.to_owned(),
            span: began..self.now(),
            outcome: outcome(&result),
            error: result
                .as_ref()
                .err()
                .map(ToString::to_string)
                .unwrap_or_default(),
        });
        result
    }

    /// Returns whether a backup was being restored in `span`. That legitimately undoes acknowledged writes.
    pub(crate) fn was_restored(&self, span: &Span) -> bool {
        self.history()
            .faults_in(span, Duration::ZERO)
            .any(|fault| fault.kind == Kind::RestoreBackup)
    }

    /// Waits until all these parts are free.
    pub(crate) fn claim(&self, parts: Vec<Part>, timeout: Duration) -> Option<Claim<'_>> {
        let take = || {
            let mut claimed = lock(&self.claimed);
            let is_free = parts.iter().all(|part| !claimed.contains(part));
            claimed.extend(parts.iter().filter(|_| is_free));
            is_free
        };
        wait_until(timeout, take).then(|| Claim {
            testbed: self,
            parts,
        })
    }

    /// Returns the servers that `ctl status` lists.
    pub(crate) fn members(&self) -> Attempt<Vec<Member>> {
        let status = self.ctl.json("status")?;
        let member = |member: &serde_json::Value| {
            let host = self
                .ctl
                .endpoints
                .iter()
                .position(|endpoint| endpoint == text(&member["endpoint"]));
            Ok(Member {
                host: host
                    .ok_or_else(|| Failure::unknown(format!("an unknown server: {member}")))?,
                id: member["id"].to_string().replace('"', ""),
                is_leader: member["leader"] == true,
                is_healthy_voter: member["voter"] == true && member["trouble"].is_null(),
            })
        };
        items(&status["members"]).iter().map(member).collect()
    }

    /// Restarts the roles that are not running, as systemd would, and records those that exit by themselves.
    pub(crate) fn supervise(&self) -> anyhow::Result<()> {
        while self.is_finished.pace(Duration::from_millis(700)) {
            for number in HOSTS {
                let Some(_claim) = self.claim(vec![Part::Process(number)], Duration::ZERO) else {
                    continue;
                };
                let Ok(mut host) = self.hosts[number].try_lock() else {
                    continue;
                };
                for process in host.processes() {
                    if let Some(status) = process.supervise()? {
                        let tail = process.log_tail();
                        let lines = Vec::from_iter(tail.lines());
                        let last_lines = lines[lines.len().saturating_sub(6)..].join("\n");
                        let exit = Exit {
                            at: self.now(),
                            host: number,
                            status: status.to_string(),
                            last_lines,
                        };
                        self.history().exits.push(exit);
                    }
                }
            }
        }
        Ok(())
    }
}

#[derive(Debug)]
pub(crate) struct Member {
    pub host: usize,
    pub id: String,
    pub is_leader: bool,
    pub is_healthy_voter: bool,
}
