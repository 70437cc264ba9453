//! Plans target groups, load balancers, listeners and rules.

use roadstead_core::state::release::{Difference, Kind};
use roadstead_proto::console::SwitchProtocolRequest;
use roadstead_proto::elb::{
    self, CreateListenerRequest, CreateRuleRequest, CreateTargetGroupRequest,
    ModifyListenerRequest, ModifyRuleRequest, ModifyTargetGroupRequest,
};

use super::Change;
use super::merge::Resource;
use super::prune::groups;
use super::restrictions::{denies, is_safeguard, opens};
use crate::fields::{Fields as _, root};
use crate::{Action, Current, Spec, live, normal, spec};

/// Allows the same connections as a listener without a security policy.
const DEFAULT_SSL_POLICY: &str = "ELBSecurityPolicy-TLS13-1-2-2021-06";
const DEFAULT_STICKINESS: [(&str, &str); 2] = [
    ("stickiness.enabled", "false"),
    ("stickiness.lb_cookie.duration_seconds", "86400"),
];

pub(super) fn plan(project: &Spec, current: &Current) -> Vec<Change> {
    let mut changes = Vec::from_iter(
        project
            .target_groups
            .iter()
            .map(|group| target_group(project, group, current)),
    );

    for balancer in &project.load_balancers {
        changes.push(load_balancer(project, balancer, current));
        for file in &balancer.listeners {
            let change = listener(project, &balancer.name, file, current);
            let first_rule = changes.len();
            changes.extend(
                file.rules
                    .iter()
                    .map(|file| rule(project, &change.name, file, current)),
            );

            // A new rule may take over the requests of the listener's old default action.
            let is_replaced =
                file.request.share_port() && matches!(change.action, Action::ModifyListener(_));
            changes.insert(
                if is_replaced {
                    changes.len()
                } else {
                    first_rule
                },
                change,
            );
        }
    }

    let returning = project.rollback.iter().flat_map(|rollback| &rollback.rules);
    changes.extend(returning.map(|(listener, file)| rule(project, listener, file, current)));
    changes
}

fn load_balancer(project: &Spec, file: &spec::LoadBalancer, current: &Current) -> Change {
    let resource = Resource::new(project, current, Kind::LoadBalancer, &file.name);
    let declared = normal::load_balancer(file.settings.clone());
    match live::load_balancer(current, &file.name) {
        Some(live) => resource
            .merge(&declared, &live)
            .update(Action::ModifyLoadBalancer),
        None => resource.create(
            &declared,
            Action::CreateLoadBalancer(file.settings.clone().into()),
        ),
    }
}

fn target_group(project: &Spec, file: &CreateTargetGroupRequest, current: &Current) -> Change {
    let resource = Resource::new(project, current, Kind::TargetGroup, file.name());
    let Some(live) = live::target_group(current, file.name()) else {
        return resource.create(file, Action::CreateTargetGroup(file.clone().into()));
    };

    let matcher = Some(elb::Matcher {
        http_code: Some("200".to_owned()),
        grpc_code: None,
    });
    let attributes = DEFAULT_STICKINESS.map(|(key, value)| elb::TargetGroupAttribute {
        key: Some(key.to_owned()),
        value: Some(value.to_owned()),
    });
    let defaults = CreateTargetGroupRequest {
        matcher,
        attributes: attributes.into(),
        health_check_path: (file.health_check_protocol() != "TCP").then(|| "/".to_owned()),
        ..Default::default()
    }
    .values();
    let merge = Resource {
        defaults,
        ..resource
    }
    .merge(file, &live);

    let (desired, patch) = (&merge.desired, merge.patch.clone());
    let modify = Box::new(ModifyTargetGroupRequest {
        target_group_arn: current.arn(Kind::TargetGroup, file.name()),
        health_check_path: patch.health_check_path,
        health_check_interval_seconds: patch.health_check_interval_seconds,
        health_check_timeout_seconds: patch.health_check_timeout_seconds,
        healthy_threshold_count: patch.healthy_threshold_count,
        unhealthy_threshold_count: patch.unhealthy_threshold_count,
        matcher: patch.matcher,
        attributes: patch.attributes,
        health_check_protocol: patch.health_check_protocol,
        health_check_enabled: patch.health_check_enabled,
        health_check_port: patch.health_check_port,
    });

    match [&live, desired].map(|group| {
        (
            group.protocol(),
            group.protocol_version.as_deref().unwrap_or("HTTP1"),
        )
    }) {
        [old, new] if old == new => merge.update(Action::ModifyTargetGroup(modify)),
        [("TCP" | "HTTP", "HTTP1"), ("TCP" | "HTTP", "HTTP1")] => {
            let switch = SwitchProtocolRequest {
                target_group_arn: modify.target_group_arn.clone(),
                protocol: patch.protocol,
            };
            merge.update(Action::SwitchProtocol(switch.into(), modify))
        }
        [(old, _), (new, _)] if old == new => merge.reject("protocolVersion"),
        _ => merge.reject("protocol"),
    }
}

fn listener(project: &Spec, balancer: &str, file: &spec::Listener, current: &Current) -> Change {
    let name = &format!("{balancer}:{}", file.request.port());
    let resource = Resource::new(project, current, Kind::Listener, name);
    let mut declared = file.request.clone();
    declared.default_actions.iter_mut().for_each(normal::action);
    let interim = interim_protocol(project, &file.request, current);
    let Some(live) = live::listener(current, name) else {
        let request = CreateListenerRequest {
            load_balancer_arn: Some(balancer.to_owned()),
            protocol: interim.or(file.request.protocol.clone()),
            ..file.request.clone()
        };
        return resource.create(&declared, Action::CreateListener(request.into()));
    };

    if project.policy.names_resources && denies(&live.default_actions) {
        declared.default_actions.clear();
    }

    let mut cleared = CreateListenerRequest {
        attributes: live.attributes.clone(),
        ..Default::default()
    };
    for attribute in &mut cleared.attributes {
        let is_number = attribute.key().starts_with("roadstead.rate_limit.");
        attribute.value = Some(if is_number { "0" } else { "" }.to_owned());
    }
    let resource = Resource {
        defaults: cleared.values(),
        adopted: &|path| {
            file.outdated.iter().any(|attribute| {
                path.ends_with(attribute.key()) && live.attributes.contains(attribute)
            })
        },
        ..resource
    };
    let merge = resource.merge(&declared, &live);

    let (desired, patch) = (merge.desired.clone(), merge.patch.clone());
    let loses_policy = live.ssl_policy.is_some()
        && desired.ssl_policy.is_none()
        && !desired.certificates.is_empty();
    let is_rerouted = desired.default_actions != merge.live.default_actions;
    let modify = ModifyListenerRequest {
        listener_arn: current.arn(Kind::Listener, name),
        default_actions: if is_rerouted {
            desired.default_actions
        } else {
            Vec::new()
        },
        protocol: interim.filter(|_| is_rerouted).or(patch.protocol),
        certificates: patch.certificates,
        mutual_authentication: patch.mutual_authentication,
        ssl_policy: patch
            .ssl_policy
            .or(loses_policy.then(|| DEFAULT_SSL_POLICY.to_owned())),
        attributes: patch.attributes,
        port: None,
    };
    Change {
        undescribed: new_secret(&modify.default_actions),
        opens: opens(&merge.live.values(), &merge.desired.values()),
        ..merge.update(Action::ModifyListener(modify.into()))
    }
}

/// A TCP listener joins a target group as HTTP if the group has not switched to TCP yet. The switch then converts both.
fn interim_protocol(
    project: &Spec,
    listener: &CreateListenerRequest,
    current: &Current,
) -> Option<String> {
    let targets = groups(&listener.default_actions);
    let switches = project.target_groups.iter().any(|group| {
        targets.contains(group.name())
            && group.protocol() == "TCP"
            && live::target_group(current, group.name())
                .is_some_and(|live| live.protocol() == "HTTP")
    });
    (switches && listener.protocol() == "TCP").then(|| "HTTP".to_owned())
}

fn rule(project: &Spec, listener: &str, file: &CreateRuleRequest, current: &Current) -> Change {
    let name = &format!("{listener}:{}", file.priority());
    let resource = Resource::new(project, current, Kind::Rule, name);
    let mut declared = normal::rule(file.clone());
    let Some(live) = live::rule(current, name) else {
        let request = CreateRuleRequest {
            listener_arn: Some(listener.to_owned()),
            ..file.clone()
        };
        return resource.create(&declared, Action::CreateRule(request.into()));
    };

    let route = live.values().remove("actions.route");
    let is_own_route = route.is_some_and(|route| resource.is_own("actions.route", &route));
    if project.policy.names_resources && denies(&live.actions) && !is_own_route {
        declared.actions.clear();
    }

    let merge = Resource {
        adopted: &|path| is_adopted_in_rule(project, path),
        ..resource
    }
    .merge(&declared, &live);
    let desired = merge.desired.clone();
    let modify = ModifyRuleRequest {
        rule_arn: current.arn(Kind::Rule, name),
        reset_transforms: (desired.transforms.is_empty() && !live.transforms.is_empty())
            .then_some(true),
        conditions: if desired.conditions == merge.live.conditions {
            Vec::new()
        } else {
            desired.conditions
        },
        actions: desired.actions,
        transforms: desired.transforms,
    };
    Change {
        undescribed: new_secret(&modify.actions),
        opens: opens(&merge.live.values(), &merge.desired.values()),
        ..merge.update(Action::ModifyRule(modify.into()))
    }
}

/// A condition on a header or an address may restrict access, so only a file that can never record its fields removes it.
fn is_adopted_in_rule(project: &Spec, path: &str) -> bool {
    !project.policy.names_resources
        && root(path) != "tags"
        && (!is_safeguard(path) || project.record.name.is_empty())
}

/// The API never returns a login's secret, so one in the file always counts as a change.
fn new_secret(actions: &[elb::Action]) -> Vec<Difference> {
    let secrets = actions.iter().filter_map(|action| {
        action
            .authenticate_oidc_config
            .as_ref()?
            .client_secret
            .as_ref()
    });
    secrets
        .map(|_| Difference {
            path: "authenticateOidcConfig.clientSecret".to_owned(),
            from: None,
            to: Some("(hidden)".to_owned()),
        })
        .collect()
}
