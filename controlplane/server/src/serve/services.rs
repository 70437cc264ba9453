//! Creates the long-lived parts of a server on a running raft node, and starts their background jobs. Nothing listens yet.

use std::sync::Arc;
use std::time::Duration;

use futures_util::TryFutureExt as _;
use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::access::audit::Audit;
use crate::access::aws_roles::AwsRoles;
use crate::api::aws::{cloudformation, staging};
use crate::api::roadstead::{patching, problems, project};
use crate::api::{Api, Services};
use crate::backup::resume::Resumption;
use crate::container_logs::ContainerLogs;
use crate::hosts::Hosts;
use crate::issuer::Issuers;
use crate::jobs::{self, Job, JobError};
use crate::leader::LeaderTerm;
use crate::metrics::Metrics;
use crate::raft::Node;
use crate::registry::Registry;
use crate::sealing::{self, Sealing};
use crate::session::{LogRelay, StreamRelay};
use crate::{Config, acme, backup, effects, reconcile, renewal, sealed_url};

/// The jobs run on `tasks` until `stop`.
pub(crate) fn start(
    node: &Arc<Node>,
    config: &Arc<Config>,
    sealing_keys: &Arc<sealing::Store>,
    tasks: &TaskTracker,
    stop: &CancellationToken,
) -> Api {
    let metrics = Arc::new(Metrics::new(node, config));
    let sealing = Arc::new(Sealing::new(node, sealing_keys));
    let dependencies = reconcile::Dependencies {
        outages: reconcile::Outages::default(),
        metrics: metrics.reader(),
        webhooks: sealed_url::Client::new(&sealing),
    };
    let leader_terms = reconcile::follow(node, config, dependencies, tasks, stop.clone());
    let registry = Arc::new(Registry::new(node, &sealing, config, stop.clone()));
    let services = Services {
        config: Arc::clone(config),
        audit: Arc::new(Audit::new(node, config)),
        logs: Arc::new(ContainerLogs::new(
            node, config, &sealing, &registry, &metrics,
        )),
        registry,
        hosts: Arc::new(Hosts::new(node, &leader_terms, config, stop.clone())),
        issuers: Issuers::default(),
        aws_roles: Arc::new(AwsRoles::new(&config.aws_client, &sealing)),
        log_relay: LogRelay::default(),
        streams: StreamRelay::default(),
        outbox: Arc::default(),
        resumption: Resumption::default(),
        retry_turn: tokio::sync::Semaphore::new(1),
        reports: problems::Reports::default(),
        stop: stop.clone(),
        metrics,
        leader_terms,
        sealing,
    };
    let api = Api::new(node, services);
    for job in background(&api) {
        tasks.spawn(job);
    }
    api
}

type JobGroup = for<'a> fn(&'a Api, &Arc<LeaderTerm>) -> Vec<Job<'a>>;

/// Each group has its own task, so that a busy one delays no other.
const LEADER_JOBS: &[JobGroup] = &[
    |api, term| {
        vec![jobs::releases::job(term, |decision| {
            Box::pin(project::release::runner::step(api, decision))
        })]
    },
    |api, _| project::removal::jobs(api),
    |api, _| vec![cloudformation::runner::job(api), staging::expiry(api)],
    |api, _| vec![patching::runner::job(api)],
    |api, _| {
        vec![
            backup::schedule::job(api.backup_sources()),
            backup::recovery_key::job(api.backup_sources(), Arc::clone(&api.services.hosts)),
        ]
    },
    |api, term| {
        vec![
            acme::Orders::job(api, &api.services.sealing, term),
            acme::renewal::job(api, &api.services.sealing),
        ]
    },
    |api, term| {
        vec![reconcile::capacity::job(
            &api.node,
            &api.services.config,
            &api.services.hosts,
            term,
        )]
    },
    |api, term| vec![api.services.metrics.job(term)],
    |api, _| api.services.registry.jobs(),
    |api, _| {
        vec![
            Job::every("key rotation", Duration::from_secs(1), || {
                Box::pin(
                    api.services
                        .sealing
                        .continue_rotation()
                        .map_err(JobError::new),
                )
            }),
            Job::every("log stream expiry", Duration::from_hours(1), || {
                Box::pin(
                    api.services
                        .logs
                        .delete_empty_streams()
                        .map_err(|status| JobError::new(status.message())),
                )
            }),
        ]
    },
];

async fn lead(api: Api, group: JobGroup) {
    jobs::drive(api.services.leader_terms.clone(), &|term| group(&api, term)).await;
}

async fn notify(api: Api) {
    api.notifier()
        .run(&|| Box::pin(problems::observe(&api)))
        .await;
}

async fn check_server_hosts(api: Api) {
    reconcile::check_server_hosts(&*api.node, api.services.leader_terms.clone()).await;
}

fn background(api: &Api) -> Vec<BoxFuture<'static, ()>> {
    let Services {
        config,
        sealing,
        audit,
        logs,
        metrics,
        registry,
        hosts,
        resumption,
        stop,
        ..
    } = &*api.services;
    let node = &api.node;
    let until_stop = |job: BoxFuture<'static, ()>| -> BoxFuture<'static, ()> {
        let job = stop.clone().run_until_cancelled_owned(job);
        Box::pin(async { job.await.unwrap_or_default() })
    };
    let resume = resumption
        .clone()
        .run(Arc::clone(node), Arc::clone(hosts), Arc::clone(config));
    let (sealing, stop_sealing) = (Arc::clone(sealing), stop.clone());

    let mut jobs: Vec<BoxFuture<'static, ()>> = vec![
        Box::pin(Arc::clone(metrics).run(stop.clone())),
        Box::pin(Arc::clone(registry).run()),
        Box::pin(Arc::clone(audit).run(config.audit_destination.clone(), stop.clone())),
        Box::pin(async move { sealing.keep(&stop_sealing).await }),
    ];
    // Without `resume` its restore never finishes, so the leader's loops and sessions do not start either.
    if config.is_rehearsal {
        return jobs;
    }

    jobs.extend(
        LEADER_JOBS
            .iter()
            .map(|group| until_stop(Box::pin(lead(api.clone(), *group)))),
    );
    jobs.extend([
        until_stop(Box::pin(resume)),
        until_stop(Box::pin(effects::automation::audit_runs(
            Arc::clone(node),
            Arc::clone(audit),
        ))),
        until_stop(Box::pin(notify(api.clone()))),
        until_stop(Box::pin(check_server_hosts(api.clone()))),
        until_stop(Box::pin(renewal::keep(
            Arc::clone(config),
            Arc::clone(node),
        ))),
        until_stop(Box::pin(Arc::clone(logs).run())),
    ]);
    jobs
}
