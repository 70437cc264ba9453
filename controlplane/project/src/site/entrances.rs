//! Reads the listeners through which a deployed project is reached.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::elb::{self, Listener, Rule, elb_rpc};
use roadstead_compose::project::record::Record;
use roadstead_project::site::RULE_PRIORITY;

use crate::command::route::load_balancer;

/// The main listener of one of a project's load balancers.
#[derive(Debug)]
pub(super) struct Entrance {
    pub(super) load_balancer: String,
    /// The load balancer is internal, or has security groups or a web ACL.
    pub(super) is_filtered: bool,
    pub(super) listener: Listener,
    /// In the order in which they apply.
    pub(super) rules: Vec<Rule>,
}

impl Entrance {
    /// The last of the generated rules names the host. An operator's rules may name others.
    pub(super) fn serves(&self, host: &str) -> bool {
        let mut rules = self.rules.iter().filter(|rule| {
            rule.priority()
                .parse()
                .is_ok_and(|priority: i32| priority <= RULE_PRIORITY)
        });
        let mut conditions = rules
            .next_back()
            .into_iter()
            .flat_map(|rule| &rule.conditions);
        conditions.any(|condition| {
            condition.field() == "host-header" && condition.values.iter().any(|name| name == host)
        })
    }
}

/// `main` is read even if the record lacks it, as it does if the project is in another cluster.
pub(super) async fn all(
    connection: &Connection,
    record: &Record,
    main: &str,
) -> Result<Vec<Entrance>, Error> {
    let mut entrances = Vec::new();
    for name in [main]
        .into_iter()
        .chain(record.names("load balancer").filter(|name| *name != main))
    {
        entrances.extend(fetch(connection, name).await?);
    }
    Ok(entrances)
}

async fn fetch(connection: &Connection, name: &str) -> Result<Option<Entrance>, Error> {
    let balancer = match load_balancer::list(connection, vec![name.to_owned()]).await {
        Err(Error::Rejected { exception, .. }) if exception == "LoadBalancerNotFound" => None,
        response => response?.load_balancers.pop(),
    };
    let Some(balancer) = balancer else {
        return Ok(None);
    };

    let request = elb::DescribeListenersRequest {
        load_balancer_arn: balancer.load_balancer_arn.clone(),
        ..Default::default()
    };
    let listeners = connection
        .call(elb_rpc::DescribeListeners, &request)
        .await?
        .listeners;
    let is_web = |listener: &Listener| ["HTTPS", "HTTP"].contains(&listener.protocol());
    // Without a host name, the project's published port has its restrictions.
    let is_loopback = |listener: &Listener| {
        listener
            .attributes
            .iter()
            .any(|attribute| attribute.value() == "127.0.0.0/8,::1/128")
    };
    let candidates = listeners
        .into_iter()
        .filter(|listener| !is_loopback(listener));
    let Some(listener) = candidates.min_by_key(|listener| {
        (
            listener.protocol() != "HTTPS",
            !is_web(listener),
            listener.port(),
        )
    }) else {
        return Ok(None);
    };

    let request = elb::DescribeRulesRequest {
        listener_arn: listener.listener_arn.clone(),
        ..Default::default()
    };
    let mut rules = connection
        .call(elb_rpc::DescribeRules, &request)
        .await?
        .rules;
    rules.sort_by_key(|rule| rule.priority().parse().unwrap_or(i32::MAX));
    Ok(Some(Entrance {
        load_balancer: name.to_owned(),
        is_filtered: balancer.scheme() == "internal"
            || !balancer.security_groups.is_empty()
            || balancer.web_acl_id.is_some(),
        listener,
        rules,
    }))
}
