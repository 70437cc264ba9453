//! Load balancers, target groups, listeners and rules.

use serde_json::{Value, json};

use super::tags::{Tags, style};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, without};
use crate::resource::Wait;
use crate::value::{at, items};

macro_rules! elb {
    ($operation:literal) => {
        concat!("elasticloadbalancing:", $operation)
    };
}

const TAGS: Tags = style(
    elb!("AddTags"),
    elb!("RemoveTags"),
    |change| json!({"ResourceArns": [change.id]}),
);
const LISTENER_CERTIFICATE: &str = "AWS::ElasticLoadBalancingV2::ListenerCertificate";
const LOGIN: &str = "AuthenticateOidcConfig";
const MAX_NAME: usize = 32;
const HEALTH_CHECK: &[&str] = &[
    "HealthCheckEnabled",
    "HealthCheckIntervalSeconds",
    "HealthCheckPath",
    "HealthCheckPort",
    "HealthCheckProtocol",
    "HealthCheckTimeoutSeconds",
    "HealthyThresholdCount",
    "UnhealthyThresholdCount",
    "Matcher",
];

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::ElasticLoadBalancingV2::LoadBalancer",
        properties: properties! {
            Replacing: Name, Scheme = "internet-facing", Type = "application";
            Updatable: Subnets, SecurityGroups, IpAddressType = "ipv4", LoadBalancerAttributes;
        },
        attributes: &[
            "LoadBalancerName",
            "LoadBalancerFullName",
            "DNSName",
            "CanonicalHostedZoneID",
            "SecurityGroups",
        ],
        id_attribute: Some("LoadBalancerArn"),
        tags: Some(TAGS),
        put: put_load_balancer,
        delete: |change| change.send_id(elb!("DeleteLoadBalancer"), "LoadBalancerArn"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ElasticLoadBalancingV2::TargetGroup",
        properties: properties! {
            Replacing: Name, Port, Protocol, ProtocolVersion = "HTTP1", TargetType = "instance", VpcId, IpAddressType = "ipv4";
            Updatable: HealthCheckEnabled = true, HealthCheckIntervalSeconds = 30, HealthCheckPath, HealthCheckPort = "traffic-port",
                HealthCheckProtocol, HealthCheckTimeoutSeconds, HealthyThresholdCount = 5, UnhealthyThresholdCount = 2, Matcher,
                TargetGroupAttributes, Targets;
        },
        attributes: &["TargetGroupName", "TargetGroupFullName", "LoadBalancerArns"],
        id_attribute: Some("TargetGroupArn"),
        tags: Some(TAGS),
        put: put_target_group,
        delete: |change| change.send_id(elb!("DeleteTargetGroup"), "TargetGroupArn"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ElasticLoadBalancingV2::Listener",
        properties: properties! {
            Replacing: LoadBalancerArn;
            Updatable: Port, Protocol, DefaultActions, Certificates, SslPolicy, MutualAuthentication = {"Mode": "off"}, ListenerAttributes;
        },
        id_attribute: Some("ListenerArn"),
        tags: Some(TAGS),
        put: put_listener,
        delete: |change| change.send_id(elb!("DeleteListener"), "ListenerArn"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ElasticLoadBalancingV2::ListenerRule",
        properties: properties! {
            Replacing: ListenerArn;
            Updatable: Priority, Conditions, Actions, Transforms;
        },
        id_attribute: Some("RuleArn"),
        tags: Some(TAGS),
        put: put_rule,
        delete: |change| change.send_id(elb!("DeleteRule"), "RuleArn"),
        ..BASE
    },
    ResourceType {
        name: LISTENER_CERTIFICATE,
        properties: properties! {
            Replacing: ListenerArn;
            Updatable: Certificates;
        },
        put: |change| {
            let listener = change.text("ListenerArn");
            change.id = format!("{listener}|{}", change.context.logical_id);
            sync_certificates(change)
        },
        delete: |change| {
            change.new = change.new.only(&["ListenerArn"]);
            sync_certificates(change)
        },
        ..BASE
    },
];

fn sync_certificates(change: &mut Change<'_>) -> Progress {
    let (mut removed, added) = change.difference("Certificates");
    for other in change.others() {
        if other.type_name == LISTENER_CERTIFICATE
            && other.sent()["ListenerArn"] == change["ListenerArn"]
        {
            removed = without(&removed, items(&other.sent()["Certificates"]));
        }
    }

    let listener = change.values(&["ListenerArn"]);
    let action = elb!("RemoveListenerCertificates");
    change.send_list(action, &listener, "Certificates", &removed)?;
    let action = elb!("AddListenerCertificates");
    change.send_list(action, &listener, "Certificates", &added)
}

/// An attribute that the template removes returns to the value that the resource was created with.
fn sync_attributes(
    change: &mut Change<'_>,
    property: &str,
    [describe, modify]: [&'static str; 2],
    resource: &Value,
) -> Progress {
    const DEFAULTS: &str = "default attributes";
    if !change.changed(&[property]) {
        return Ok(());
    }
    if change.attribute(DEFAULTS).is_null() {
        let response = change.call(describe, resource.clone())?;
        change.set(DEFAULTS, &response["Attributes"]);
    }

    let removed = change.removed_keys(property, "Key");
    let defaults = items(change.attribute(DEFAULTS))
        .iter()
        .filter(|pair| removed.contains(&pair["Key"]));
    let attributes = Vec::from_iter(items(&change[property]).iter().chain(defaults).cloned());
    change.send_list(modify, resource, "Attributes", &attributes)
}

/// Returns the end of an ARN, as CloudWatch's dimensions have it.
fn full_name(arn: &str) -> String {
    let resource = arn.rsplit(':').next().unwrap_or(arn);
    resource.trim_start_matches("loadbalancer/").to_owned()
}

fn put_load_balancer(change: &mut Change<'_>) -> Progress {
    change.name("Name", MAX_NAME);
    let names = json!({"Names": [change["Name"]]});
    change.require_absent(elb!("DescribeLoadBalancers"), names, "LoadBalancers.0")?;
    let request = change.new.except(&["Tags", "LoadBalancerAttributes"]);
    let id = "LoadBalancers.0.LoadBalancerArn";
    let response = change.create(elb!("CreateLoadBalancer"), request, id)?;

    let created = at(&response, "LoadBalancers.0");
    change.set("LoadBalancerName", at(created, "LoadBalancerName"));
    change.set("DNSName", at(created, "DNSName"));
    change.set(
        "CanonicalHostedZoneID",
        at(created, "CanonicalHostedZoneId"),
    );
    change.set("LoadBalancerFullName", full_name(&change.id));
    change.set("SecurityGroups", items(&change["SecurityGroups"]).to_vec());

    let balancer = json!({"LoadBalancerArn": change.id});
    if !change.is_new() {
        change.sync(&["Subnets"], elb!("SetSubnets"), &balancer)?;
        change.sync(&["SecurityGroups"], elb!("SetSecurityGroups"), &balancer)?;
        change.sync(&["IpAddressType"], elb!("SetIpAddressType"), &balancer)?;
    }
    let calls = [
        elb!("DescribeLoadBalancerAttributes"),
        elb!("ModifyLoadBalancerAttributes"),
    ];
    sync_attributes(change, "LoadBalancerAttributes", calls, &balancer)
}

fn put_target_group(change: &mut Change<'_>) -> Progress {
    change.name("Name", MAX_NAME);
    let names = json!({"Names": [change["Name"]]});
    change.require_absent(elb!("DescribeTargetGroups"), names, "TargetGroups.0")?;
    let request = change
        .new
        .except(&["Tags", "TargetGroupAttributes", "Targets"]);
    let id = "TargetGroups.0.TargetGroupArn";
    change.create(elb!("CreateTargetGroup"), request, id)?;
    change.set("TargetGroupName", change.text("Name"));
    change.set("TargetGroupFullName", full_name(&change.id));

    let group = json!({"TargetGroupArn": change.id});
    if change.updated(HEALTH_CHECK) {
        change.send(
            elb!("ModifyTargetGroup"),
            health_check(change).merged(&group),
        )?;
    }

    let (removed, added) = change.difference("Targets");
    change.send_list(elb!("DeregisterTargets"), &group, "Targets", &removed)?;
    change.send_list(elb!("RegisterTargets"), &group, "Targets", &added)?;
    let calls = [
        elb!("DescribeTargetGroupAttributes"),
        elb!("ModifyTargetGroupAttributes"),
    ];
    sync_attributes(change, "TargetGroupAttributes", calls, &group)
}

/// Adds the defaults that depend on the group's protocol.
fn health_check(change: &Change<'_>) -> Value {
    let protocol = change.text("Protocol");
    let (protocol, timeout) = if protocol.starts_with("HTTP") {
        (protocol.as_str(), 5)
    } else {
        ("TCP", 10)
    };
    let check = change
        .values(HEALTH_CHECK)
        .with_default("HealthCheckProtocol", protocol)
        .with_default("HealthCheckTimeoutSeconds", timeout);

    let (path, matcher) = match change.text("ProtocolVersion").as_str() {
        _ if check["HealthCheckProtocol"] == "TCP" => return check,
        "GRPC" => ("/AWS.ALB/healthcheck", json!({"GrpcCode": "12"})),
        _ => ("/", json!({"HttpCode": "200"})),
    };
    check
        .with_default("HealthCheckPath", path)
        .with_default("Matcher", matcher)
}

/// Returns the actions to send, or null to keep the live ones, which a blue/green deployment points at its other target group.
///
/// `describe` is the call that returns the resource, and `kind` is `Listener` or `Rule`.
fn changed_actions(
    change: &mut Change<'_>,
    property: &str,
    describe: &'static str,
    kind: &str,
) -> Progress<Value> {
    let mut response = Value::Null;
    if change.changed(&[property]) {
        response = change.call(describe, json!({format!("{kind}Arns"): [change.id]}))?;
    }
    let live = at(&response, &format!("{kind}s.0.{property}"));
    let mut actions = change.overwrite(property, live);

    // A description omits a login's secret. The previous template's secret must reach only its own endpoint.
    let restored = actions
        .as_array_mut()
        .filter(|_| change.context.is_rollback);
    for action in restored.into_iter().flatten() {
        if let Some(login) = action.get_mut(LOGIN) {
            let secret = items(&change[property])
                .iter()
                .map(|declared| at(declared, LOGIN))
                .find(|declared| at(declared, "TokenEndpoint") == at(login, "TokenEndpoint"))
                .map_or(&Value::Null, |declared| at(declared, "ClientSecret"));
            let fields =
                json!({"ClientSecret": secret, "UseExistingClientSecret": secret.is_null()});
            *login = login.take().merged(&fields);
        }
    }
    Ok(actions)
}

fn put_listener(change: &mut Change<'_>) -> Progress {
    let request = change.new.except(&["Tags", "ListenerAttributes"]);
    change.create(
        elb!("CreateListener"),
        request.clone(),
        "Listeners.0.ListenerArn",
    )?;

    let listener = json!({"ListenerArn": change.id});
    if change.updated(&["Port", "Protocol", "DefaultActions"])
        || change.updated(&["Certificates", "SslPolicy", "MutualAuthentication"])
    {
        let mut request = request.except(&["LoadBalancerArn"]).merged(&listener);
        request["DefaultActions"] = changed_actions(
            change,
            "DefaultActions",
            elb!("DescribeListeners"),
            "Listener",
        )?;
        if change.changed(&["SslPolicy"]) && change.has("Certificates") {
            request = request.with_default("SslPolicy", "ELBSecurityPolicy-2016-08");
        }
        if change.changed(&["MutualAuthentication"]) && change.has("Certificates") {
            request = request.merged(&change.values(&["MutualAuthentication"]));
        }
        change.send(elb!("ModifyListener"), request)?;
    }
    if change.changed(&["Port"]) {
        change.wait = change.text("Port").parse().ok().map(Wait::Port);
    }

    let calls = [
        elb!("DescribeListenerAttributes"),
        elb!("ModifyListenerAttributes"),
    ];
    sync_attributes(change, "ListenerAttributes", calls, &listener)
}

fn put_rule(change: &mut Change<'_>) -> Progress {
    let request = change.new.except(&["Tags"]);
    change.create(elb!("CreateRule"), request, "Rules.0.RuleArn")?;

    if change.updated(&["Conditions", "Actions", "Transforms"]) {
        let actions = changed_actions(change, "Actions", elb!("DescribeRules"), "Rule")?;
        let request = json!({
            "RuleArn": change.id,
            "Conditions": change["Conditions"],
            "Actions": actions,
            "Transforms": change["Transforms"],
            "ResetTransforms": change.changed(&["Transforms"]) && !change.has("Transforms"),
        });
        change.send(elb!("ModifyRule"), request)?;
    }
    if change.updated(&["Priority"]) {
        let request =
            json!({"RulePriorities": [{"RuleArn": change.id, "Priority": change["Priority"]}]});
        change.send(elb!("SetRulePriorities"), request)?;
    }
    Ok(())
}
