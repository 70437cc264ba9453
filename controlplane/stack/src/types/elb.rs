//! Load balancers, target groups, listeners and rules.

use serde_json::{Value, json};

use super::tags::{Tags, style};
use super::{BASE, ResourceType};
use crate::change::{Change, Progress, without};
use crate::resource::Wait;
use crate::value::{at, items};

macro_rules! elb {
    ($operation:literal) => {
        concat!("elasticloadbalancing:", $operation)
    };
}

const TAGS: Option<Tags> = Some(style(
    elb!("AddTags"),
    elb!("RemoveTags"),
    "ResourceArns[]=$",
));
const MAX_NAME: usize = 32;
const HEALTH_CHECK: &str = "HealthCheckEnabled HealthCheckIntervalSeconds HealthCheckPath HealthCheckPort HealthCheckProtocol \
    HealthCheckTimeoutSeconds HealthyThresholdCount UnhealthyThresholdCount Matcher";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::ElasticLoadBalancingV2::LoadBalancer",
        fixed: "Name Scheme Type",
        mutable: "Subnets SecurityGroups IpAddressType LoadBalancerAttributes",
        attributes: "LoadBalancerArn=$ LoadBalancerName LoadBalancerFullName DNSName CanonicalHostedZoneID SecurityGroups",
        tags: TAGS,
        put: put_load_balancer,
        delete: |change| change.send(elb!("DeleteLoadBalancer"), "LoadBalancerArn=$"),
    },
    ResourceType {
        name: "AWS::ElasticLoadBalancingV2::TargetGroup",
        fixed: "Name Port Protocol ProtocolVersion TargetType VpcId IpAddressType",
        mutable: "HealthCheckEnabled HealthCheckIntervalSeconds HealthCheckPath HealthCheckPort HealthCheckProtocol \
            HealthCheckTimeoutSeconds HealthyThresholdCount UnhealthyThresholdCount Matcher TargetGroupAttributes Targets",
        attributes: "TargetGroupArn=$ TargetGroupName TargetGroupFullName",
        tags: TAGS,
        put: put_target_group,
        delete: |change| change.send(elb!("DeleteTargetGroup"), "TargetGroupArn=$"),
    },
    ResourceType {
        name: "AWS::ElasticLoadBalancingV2::Listener",
        fixed: "LoadBalancerArn",
        mutable: "Port Protocol DefaultActions Certificates SslPolicy MutualAuthentication ListenerAttributes",
        attributes: "ListenerArn=$",
        tags: TAGS,
        put: put_listener,
        delete: |change| change.send(elb!("DeleteListener"), "ListenerArn=$"),
    },
    ResourceType {
        name: "AWS::ElasticLoadBalancingV2::ListenerRule",
        fixed: "ListenerArn",
        mutable: "Priority Conditions Actions Transforms",
        attributes: "RuleArn=$",
        tags: TAGS,
        put: put_rule,
        delete: |change| change.send(elb!("DeleteRule"), "RuleArn=$"),
    },
    ResourceType {
        name: "AWS::ElasticLoadBalancingV2::ListenerCertificate",
        fixed: "ListenerArn",
        mutable: "Certificates",
        put: |change| {
            change.id = format!(
                "{}|{}",
                change.text("ListenerArn"),
                change.context.logical_id
            );
            let calls = [
                elb!("RemoveListenerCertificates"),
                elb!("AddListenerCertificates"),
            ];
            sync_list(change, "Certificates", calls, "ListenerArn")
        },
        delete: |change| change.send(elb!("RemoveListenerCertificates"), "*"),
        ..BASE
    },
];

fn sync_list(
    change: &mut Change<'_>,
    property: &str,
    [remove, add]: [&'static str; 2],
    resource: &str,
) -> Progress {
    let (removed, added) = change.difference(property);
    for (action, entries) in [(remove, removed), (add, added)] {
        if !entries.is_empty() {
            change.call_with(action, resource, json!({property: entries}))?;
        }
    }
    Ok(())
}

/// An attribute that the template removes returns to the value that the resource was created with.
fn sync_attributes(
    change: &mut Change<'_>,
    property: &str,
    [describe, modify]: [&'static str; 2],
    resource: &str,
) -> Progress {
    const DEFAULTS: &str = "default attributes";
    if !change.changed(property) {
        return Ok(());
    }
    if !change.attributes.contains_key(DEFAULTS) {
        let response = change.call(describe, resource)?;
        change.set(DEFAULTS, response["Attributes"].clone());
    }

    let keys = |properties: &Value| {
        Vec::from_iter(
            items(&properties[property])
                .iter()
                .map(|pair| at(pair, "Key").clone()),
        )
    };
    let removed = without(&keys(&change.old), &keys(&change.new));
    let defaults = items(&change.attributes[DEFAULTS])
        .iter()
        .filter(|pair| removed.contains(&pair["Key"]));
    let attributes = Vec::from_iter(items(&change.new[property]).iter().chain(defaults).cloned());

    if !attributes.is_empty() {
        change.call_with(modify, resource, json!({"Attributes": attributes}))?;
    }
    Ok(())
}

/// Returns the end of an ARN, as CloudWatch's dimensions have it.
fn full_name(arn: &str) -> String {
    let resource = arn.rsplit(':').next().unwrap_or(arn);
    resource.trim_start_matches("loadbalancer/").to_owned()
}

fn put_load_balancer(change: &mut Change<'_>) -> Progress {
    change.name("Name", MAX_NAME);
    change.require_absent(
        elb!("DescribeLoadBalancers"),
        "Names[]=Name",
        "LoadBalancers.0",
    )?;
    let created = change.create(
        elb!("CreateLoadBalancer"),
        "* -Tags -LoadBalancerAttributes",
        "LoadBalancers.0.LoadBalancerArn",
    )?;
    change.keep(
        at(&created, "LoadBalancers.0"),
        "LoadBalancerName=LoadBalancerName DNSName=DNSName CanonicalHostedZoneID=CanonicalHostedZoneId",
    );
    change.set("LoadBalancerFullName", full_name(&change.id));
    change.set(
        "SecurityGroups",
        items(&change.new["SecurityGroups"]).to_vec(),
    );

    if !change.is_new() {
        change.sync("Subnets", elb!("SetSubnets"), "LoadBalancerArn=$ Subnets")?;
        change.sync(
            "SecurityGroups",
            elb!("SetSecurityGroups"),
            "LoadBalancerArn=$ SecurityGroups",
        )?;
        change.sync(
            "IpAddressType",
            elb!("SetIpAddressType"),
            "LoadBalancerArn=$ IpAddressType|ipv4",
        )?;
    }
    let calls = [
        elb!("DescribeLoadBalancerAttributes"),
        elb!("ModifyLoadBalancerAttributes"),
    ];
    sync_attributes(change, "LoadBalancerAttributes", calls, "LoadBalancerArn=$")
}

fn put_target_group(change: &mut Change<'_>) -> Progress {
    change.name("Name", MAX_NAME);
    change.require_absent(
        elb!("DescribeTargetGroups"),
        "Names[]=Name",
        "TargetGroups.0",
    )?;
    change.create(
        elb!("CreateTargetGroup"),
        "* -Tags -TargetGroupAttributes -Targets",
        "TargetGroups.0.TargetGroupArn",
    )?;
    change.set("TargetGroupName", change.text("Name"));
    change.set("TargetGroupFullName", full_name(&change.id));

    if change.updated(HEALTH_CHECK) {
        let protocol = if change.text("Protocol").starts_with("HTTP") {
            change.text("Protocol")
        } else {
            "TCP".to_owned()
        };
        let is_tcp = change.text("HealthCheckProtocol") == "TCP"
            || (!change.has("HealthCheckProtocol") && protocol == "TCP");
        let http = match (is_tcp, change.text("ProtocolVersion") == "GRPC") {
            (true, _) => "HealthCheckPath Matcher",
            (false, true) => r#"HealthCheckPath|/AWS.ALB/healthcheck Matcher|{"GrpcCode":"12"}"#,
            (false, false) => r#"HealthCheckPath|/ Matcher|{"HttpCode":"200"}"#,
        };
        let fields = format!(
            "TargetGroupArn=$ HealthCheckEnabled|true HealthCheckIntervalSeconds|30 HealthCheckPort|traffic-port \
             HealthCheckProtocol|{protocol} HealthCheckTimeoutSeconds|5 HealthyThresholdCount|5 UnhealthyThresholdCount|2 {http}"
        );
        change.send(elb!("ModifyTargetGroup"), &fields)?;
    }

    sync_list(
        change,
        "Targets",
        [elb!("DeregisterTargets"), elb!("RegisterTargets")],
        "TargetGroupArn=$",
    )?;
    let calls = [
        elb!("DescribeTargetGroupAttributes"),
        elb!("ModifyTargetGroupAttributes"),
    ];
    sync_attributes(change, "TargetGroupAttributes", calls, "TargetGroupArn=$")
}

fn put_listener(change: &mut Change<'_>) -> Progress {
    change.create(
        elb!("CreateListener"),
        "* -Tags -ListenerAttributes",
        "Listeners.0.ListenerArn",
    )?;

    if change.updated("Port Protocol DefaultActions Certificates SslPolicy MutualAuthentication") {
        let mut fields = "* -Tags -ListenerAttributes -LoadBalancerArn ListenerArn=$".to_owned();
        if change.changed("SslPolicy") && change.has("Certificates") {
            fields += " SslPolicy|ELBSecurityPolicy-2016-08";
        }
        if change.changed("MutualAuthentication") && change.has("Certificates") {
            fields += r#" MutualAuthentication|{"Mode":"off"}"#;
        }
        change.send(elb!("ModifyListener"), &fields)?;
    }
    if change.changed("Port") {
        change.wait = change.text("Port").parse().ok().map(Wait::Port);
    }

    let calls = [
        elb!("DescribeListenerAttributes"),
        elb!("ModifyListenerAttributes"),
    ];
    sync_attributes(change, "ListenerAttributes", calls, "ListenerArn=$")
}

fn put_rule(change: &mut Change<'_>) -> Progress {
    change.create(elb!("CreateRule"), "* -Tags", "Rules.0.RuleArn")?;

    if change.updated("Conditions Actions Transforms") {
        let reset = change.changed("Transforms") && !change.has("Transforms.0");
        change.call_with(
            elb!("ModifyRule"),
            "RuleArn=$ Conditions Actions Transforms",
            json!({"ResetTransforms": reset}),
        )?;
    }
    if change.updated("Priority") {
        change.send(
            elb!("SetRulePriorities"),
            "RulePriorities[].RuleArn=$ RulePriorities[].Priority=Priority",
        )?;
    }
    Ok(())
}
