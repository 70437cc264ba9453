//! Converts target groups, load balancers and listeners.

use anyhow::{Result, ensure};
use roadstead_client::proto::ecs;
use roadstead_client::proto::elb::{
    Certificate, CreateListenerRequest, CreateRuleRequest, CreateTargetGroupRequest,
    ListenerAttribute, TargetGroupAttribute,
};
use serde::Serialize;

use super::{access, attributes, fields, rule};
use crate::command::deploy::import::snapshot::{self, Resource, Snapshot};
use crate::command::deploy::import::{Report, text};

const ALLOWED: &str = "roadstead.source_ips.allowed";
const GROUP_ATTRIBUTES: [&str; 9] = [
    "deregistration_delay.timeout_seconds",
    "load_balancing.algorithm.type",
    "load_balancing.cross_zone.",
    "proxy_protocol_v2.enabled",
    "roadstead.capacity.",
    "roadstead.health_check.",
    "roadstead.proxy_protocol_v1.",
    "slow_start.",
    "stickiness.",
];

#[derive(Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Routing {
    target_groups: Vec<CreateTargetGroupRequest>,
    load_balancers: Vec<LoadBalancer>,
}

#[derive(Serialize)]
struct LoadBalancer {
    name: String,
    listeners: Vec<Listener>,
}

#[derive(Serialize)]
struct Listener {
    #[serde(flatten)]
    request: CreateListenerRequest,
    rules: Vec<CreateRuleRequest>,
}

pub(super) fn convert(snapshot: &Snapshot, report: &mut Report) -> Routing {
    let mut routing = Routing::default();
    for source in &snapshot.target_groups {
        let resource = format!(
            "target group {}",
            text(&source.description["targetGroupName"])
        );
        let group = target_group(source, &resource, report);
        routing.target_groups.extend(report.keep(&resource, group));
    }
    for balancer in &snapshot.load_balancers {
        let name = text(&balancer.resource.description["loadBalancerName"]).to_owned();
        let resource = format!("load balancer {name}");
        if let Some(acl) = &balancer.web_acl {
            report.note(
                &resource,
                format!("left out: web ACL {acl} cannot be imported"),
            );
            continue;
        }
        attributes::convert(&balancer.resource.attributes, &[], &resource, report);
        if balancer.resource.description["addresses"].is_array() {
            report.note(&resource, "left out: it is restricted to its own addresses");
            continue;
        }
        let mut listeners = Vec::new();
        for source in &balancer.listeners {
            let resource = format!(
                "listener {name}:{}",
                text(&source.resource.description["port"])
            );
            let listener = routing.listener(balancer, source, &resource, report);
            listeners.extend(report.keep(&resource, listener));
        }
        routing
            .load_balancers
            .push(LoadBalancer { name, listeners });
    }
    routing
}

fn target_group(
    source: &Resource,
    resource: &str,
    report: &mut Report,
) -> Result<CreateTargetGroupRequest> {
    let skip = [
        "targetGroupArn",
        "targetGroupName",
        "loadBalancerArns",
        "vpcId",
        "attributes",
    ];
    let (mut group, unsupported) =
        fields::partial::<CreateTargetGroupRequest>(&source.description, &skip)?;
    ensure!(
        ["HTTP", "HTTPS", "TCP"].contains(&group.protocol()),
        "protocol {} is not supported",
        group.protocol()
    );
    report.left_out(resource, &unsupported);
    group.name = Some(text(&source.description["targetGroupName"]).to_owned());
    let mut attributes =
        attributes::convert(&source.attributes, &GROUP_ATTRIBUTES, resource, report);
    if attributes
        .get("stickiness.type")
        .is_some_and(|kind| kind.starts_with("source_ip"))
    {
        attributes.remove("stickiness.type");
        if attributes.remove("stickiness.enabled").is_some() {
            report.note(resource, "left out stickiness by source address");
        }
    }
    for (key, value) in attributes {
        group.attributes.push(TargetGroupAttribute {
            key: Some(key),
            value: Some(value),
        });
    }
    Ok(group)
}

impl Routing {
    /// Returns whether a route forwards to a service's target group or its alternate.
    pub(super) fn reaches(&self, target: &ecs::LoadBalancer) -> bool {
        let alternate = target
            .advanced_configuration
            .as_ref()
            .and_then(|advanced| advanced.alternate_target_group_arn.as_deref());
        self.listeners().any(|listener| {
            let actions = listener
                .rules
                .iter()
                .flat_map(|rule| &rule.actions)
                .chain(&listener.request.default_actions);
            actions
                .flat_map(rule::targets)
                .any(|name| name == target.target_group_arn() || Some(name) == alternate)
        })
    }

    fn listeners(&self) -> impl Iterator<Item = &Listener> {
        self.load_balancers
            .iter()
            .flat_map(|balancer| &balancer.listeners)
    }

    fn listener(
        &self,
        balancer: &snapshot::LoadBalancer,
        source: &snapshot::Listener,
        resource: &str,
        report: &mut Report,
    ) -> Result<Listener> {
        let description = &source.resource.description;
        let mut skip = vec![
            "listenerArn",
            "loadBalancerArn",
            "defaultActions",
            "certificates",
            "attributes",
            "portRank",
        ];
        match text(&description["mutualAuthentication"]["mode"]) {
            "off" => skip.push("mutualAuthentication"),
            mode => ensure!(
                mode != "passthrough",
                "mutual TLS passthrough is not supported"
            ),
        }
        // An unknown field may be a restriction, such as a trust store.
        let mut request: CreateListenerRequest = fields::exact(description, &skip)?;
        let protocol = text(&description["protocol"]);
        ensure!(
            ["HTTP", "HTTPS", "TCP", "TLS"].contains(&protocol),
            "protocol {protocol} is not supported"
        );
        if !["HTTPS", "TLS"].contains(&protocol) {
            // It restricts nothing without TLS, and `CreateListener` rejects it.
            request.ssl_policy = None;
        }
        let is_http = protocol.starts_with("HTTP");
        if let Some(other) = self
            .listeners()
            .find(|other| other.request.port == request.port)
        {
            ensure!(
                is_http && other.request.protocol() == protocol,
                "another load balancer uses this port, and they cannot share it"
            );
            report.note(resource, "shares its port with another load balancer; a host rule or certificate must name each of its domains");
            request.share_port = Some(true);
        }

        let mut attributes = attributes::convert(
            &source.resource.attributes,
            &["roadstead."],
            resource,
            report,
        );
        let own = attributes.remove(ALLOWED);
        if let Some(list) =
            access::allow_list(balancer, request.port(), own.as_deref(), resource, report)?
        {
            attributes.insert(ALLOWED.to_owned(), list);
        }
        for (key, value) in attributes {
            request.attributes.push(ListenerAttribute {
                key: Some(key),
                value: Some(value),
            });
        }
        request
            .certificates
            .extend(default_certificate(source, resource, report));
        request.default_actions = match rule::actions(
            &description["defaultActions"],
            &self.target_groups,
            resource,
            report,
        ) {
            Err(error) if is_http => {
                report.note(resource, format!("returns 403 by default: {error}"));
                rule::deny()
            }
            result => result?,
        };
        let mut rules = Vec::new();
        for found in source
            .rules
            .iter()
            .filter(|found| found["priority"] != "default")
        {
            rules.push(rule::convert(found, &self.target_groups, resource, report)?);
        }
        Ok(Listener { request, rules })
    }
}

fn default_certificate(
    source: &snapshot::Listener,
    resource: &str,
    report: &mut Report,
) -> Option<Certificate> {
    let (domain, others) = source.certificates.split_first()?;
    report.note(
        resource,
        format!("needs a certificate for {domain}; add one with `ctl certificate import`"),
    );
    if !others.is_empty() {
        report.note(
            resource,
            format!(
                "left out the additional certificates for {}",
                others.join(", ")
            ),
        );
    }
    Some(Certificate {
        certificate_arn: Some(domain.clone()),
        ..Default::default()
    })
}
