//! Creates the long-lived parts of a server on a running raft node, and starts their background jobs. Nothing listens yet.

use std::sync::Arc;

use futures_util::future::BoxFuture;
use tokio_util::sync::CancellationToken;
use tokio_util::task::TaskTracker;

use crate::access::audit::Audit;
use crate::access::aws_roles::AwsRoles;
use crate::api::roadstead::problems;
use crate::api::{Api, Services};
use crate::backup::resume::Resumption;
use crate::container_logs::ContainerLogs;
use crate::hosts::Hosts;
use crate::issuer::Issuers;
use crate::metrics::Metrics;
use crate::raft::Node;
use crate::registry::Registry;
use crate::sealing::{self, Sealing};
use crate::session::{LogRelay, StreamRelay};
use crate::store::Store;
use crate::{Config, acme, backup, effects, notify, reconcile, renewal, sealed_url};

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
        unreadable: parking_lot::Mutex::default(),
        stop: stop.clone(),
        metrics,
        leader_terms,
        sealing,
    };
    reconcile::capacity::spawn(
        node,
        config,
        &services.hosts,
        &services.leader_terms,
        tasks,
        stop,
    );
    let api = Api::new(node, services);
    for job in jobs(&api) {
        tasks.spawn(job);
    }
    api
}

fn jobs(api: &Api) -> Vec<BoxFuture<'static, ()>> {
    let Services {
        config,
        sealing,
        leader_terms,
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
    let observer = api.clone();
    let observe: notify::Observe = Box::new(move || {
        let api = observer.clone();
        Box::pin(async move { problems::observe(&api).await })
    });
    let orders = acme::Orders::new(Store::new(node, None), sealing, leader_terms);
    let resume = resumption
        .clone()
        .run(Arc::clone(node), Arc::clone(hosts), Arc::clone(config));
    let (sealing, stop_sealing) = (Arc::clone(sealing), stop.clone());

    let mut jobs: Vec<BoxFuture<'static, ()>> = vec![
        Box::pin(Arc::clone(metrics).run(leader_terms.clone(), stop.clone())),
        Box::pin(Arc::clone(registry).run()),
        Box::pin(Arc::clone(audit).run(config.audit_destination.clone(), stop.clone())),
        Box::pin(async move { sealing.keep(&stop_sealing).await }),
    ];
    // Without `resume` its restore never finishes, so the leader's loops and sessions do not start either.
    if config.is_rehearsal {
        return jobs;
    }

    jobs.push(Box::pin(orders.run(stop.clone())));
    jobs.extend([
        until_stop(Box::pin(resume)),
        until_stop(Box::pin(effects::automation::audit_runs(
            Arc::clone(node),
            Arc::clone(audit),
        ))),
        until_stop(Box::pin(
            crate::api::roadstead::project::removal::expire_previews(api.clone()),
        )),
        until_stop(Box::pin(
            crate::api::roadstead::project::release::runner::run(api.clone()),
        )),
        until_stop(Box::pin(crate::api::roadstead::patching::runner::run(
            api.clone(),
        ))),
        until_stop(Box::pin(api.notifier().run(observe))),
        until_stop(Box::pin(backup::schedule::run(api.backup_sources()))),
        until_stop(Box::pin(renewal::keep(
            Arc::clone(config),
            Arc::clone(node),
        ))),
        until_stop(Box::pin(Arc::clone(logs).run())),
    ]);
    jobs
}
