//! Reads a cluster and the resources that its services use. Responses stay untyped, so that unknown fields can be reported.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::{Result, ensure};
use roadstead_aws::Client as Aws;
use roadstead_aws::api::{ACM, CLOUDWATCH, EC2, ECS, ELB, SCALING, WAF};
use serde_json::{Value as Json, json};

use super::{items, text};
use crate::views::arn::last_part;

/// The limit of `DescribeServices`.
const SERVICES_PER_REQUEST: usize = 10;

#[derive(Default)]
pub(super) struct Snapshot {
    pub(super) cluster: String,
    pub(super) services: Vec<Json>,
    /// Responses of `DescribeTaskDefinition`, by ARN.
    pub(super) definitions: BTreeMap<String, Json>,
    pub(super) target_groups: Vec<Resource>,
    pub(super) load_balancers: Vec<LoadBalancer>,
    pub(super) scalable_targets: Vec<Json>,
    pub(super) policies: Vec<Json>,
    pub(super) scheduled_actions: Vec<Json>,
    pub(super) alarms: Vec<Json>,
}

#[derive(Default)]
pub(super) struct Resource {
    pub(super) description: Json,
    pub(super) attributes: Vec<Json>,
}

#[derive(Default)]
pub(super) struct LoadBalancer {
    pub(super) resource: Resource,
    /// The ingress rules of all its security groups.
    pub(super) ingress: Vec<Json>,
    pub(super) web_acl: Option<String>,
    pub(super) listeners: Vec<Listener>,
}

#[derive(Default)]
pub(super) struct Listener {
    pub(super) resource: Resource,
    pub(super) rules: Vec<Json>,
    /// Domain names, starting with that of the default certificate.
    pub(super) certificates: Vec<String>,
}

pub(super) async fn read(aws: &Aws, cluster: &str) -> Result<Snapshot> {
    let mut snapshot = Snapshot {
        cluster: last_part(cluster).to_owned(),
        ..Snapshot::default()
    };
    eprintln!(
        "reading cluster {cluster} from {}",
        aws.settings().url(ECS, &aws.region().await?)?
    );
    let input = json!({"cluster": cluster, "maxResults": 100});
    let arns = aws.list(ECS, "ListServices", input, "serviceArns").await?;
    ensure!(
        !arns.is_empty(),
        "cluster {cluster} has no services; check the account and --region"
    );
    for batch in arns.chunks(SERVICES_PER_REQUEST) {
        let input = json!({"cluster": cluster, "services": batch, "include": ["TAGS"]});
        let response = aws.call(ECS, "DescribeServices", &input).await?;
        let services = items(&response["services"]);
        ensure!(
            services.len() == batch.len(),
            "cannot describe all services: {}",
            response["failures"]
        );
        snapshot.services.extend_from_slice(services);
    }
    snapshot
        .services
        .sort_by_key(|service| text(&service["serviceName"]).to_owned());
    let definitions = snapshot
        .services
        .iter()
        .filter_map(|service| service["taskDefinition"].as_str());
    for arn in BTreeSet::from_iter(definitions) {
        eprintln!("reading task definition {}", last_part(arn));
        let input = json!({"taskDefinition": arn, "include": ["TAGS"]});
        let response = aws.call(ECS, "DescribeTaskDefinition", &input).await?;
        snapshot.definitions.insert(arn.to_owned(), response);
    }
    Box::pin(routing(aws, &mut snapshot)).await?;

    eprintln!("reading auto scaling");
    for (field, list) in [
        ("ScalableTargets", &mut snapshot.scalable_targets),
        ("ScalingPolicies", &mut snapshot.policies),
        ("ScheduledActions", &mut snapshot.scheduled_actions),
    ] {
        *list = aws
            .list(
                SCALING,
                &format!("Describe{field}"),
                json!({"ServiceNamespace": "ecs"}),
                field,
            )
            .await?;
    }
    if snapshot
        .policies
        .iter()
        .any(|policy| policy["PolicyType"] == "StepScaling")
    {
        snapshot.alarms = aws
            .list(CLOUDWATCH, "DescribeAlarms", json!({}), "metricAlarms")
            .await?;
    }
    Ok(snapshot)
}

async fn routing(aws: &Aws, snapshot: &mut Snapshot) -> Result<()> {
    let mut groups: BTreeSet<&str> = BTreeSet::new();
    for target in snapshot
        .services
        .iter()
        .flat_map(|service| items(&service["loadBalancers"]))
    {
        groups.extend(target["targetGroupArn"].as_str());
        groups.extend(target["advancedConfiguration"]["alternateTargetGroupArn"].as_str());
    }
    if groups.is_empty() {
        return Ok(());
    }
    eprintln!("reading target groups");
    let mut balancers = Vec::new();
    for group in aws
        .list(ELB, "DescribeTargetGroups", json!({}), "targetGroups")
        .await?
    {
        if groups.contains(text(&group["targetGroupArn"])) {
            balancers.extend_from_slice(items(&group["loadBalancerArns"]));
            snapshot
                .target_groups
                .push(with_attributes(aws, "TargetGroup", group).await?);
        }
    }
    for balancer in aws
        .list(ELB, "DescribeLoadBalancers", json!({}), "loadBalancers")
        .await?
    {
        if balancers.contains(&balancer["loadBalancerArn"]) {
            snapshot
                .load_balancers
                .push(load_balancer(aws, balancer).await?);
        }
    }
    Ok(())
}

async fn with_attributes(aws: &Aws, kind: &str, description: Json) -> Result<Resource> {
    let field = format!("{kind}Arn");
    let mut input = json!({});
    input[field.as_str()] = description[super::camel_case(&field)].clone();
    let attributes = aws
        .list(
            ELB,
            &format!("Describe{kind}Attributes"),
            input,
            "attributes",
        )
        .await?;
    Ok(Resource {
        description,
        attributes,
    })
}

/// Fails if a restriction cannot be read, because the load balancer would look unrestricted.
async fn load_balancer(aws: &Aws, description: Json) -> Result<LoadBalancer> {
    eprintln!(
        "reading load balancer {}",
        text(&description["loadBalancerName"])
    );
    let arn = &description["loadBalancerArn"];
    let mut ingress = Vec::new();
    for id in items(&description["securityGroups"]) {
        let input = json!({"Filter.1.Name": "group-id", "Filter.1.Value.1": id});
        for group in aws
            .list(EC2, "DescribeSecurityGroups", input, "securityGroupInfo")
            .await?
        {
            if group["groupId"] == *id {
                ingress.extend_from_slice(items(&group["ipPermissions"]));
            }
        }
    }
    let mut web_acl = None;
    if description["type"] != "network" {
        match aws
            .call(WAF, "GetWebACLForResource", &json!({"ResourceArn": arn}))
            .await
        {
            Ok(response) if response["WebACL"].is_null() => {}
            Ok(response) => web_acl = Some(text(&response["WebACL"]["Name"]).to_owned()),
            Err(error) if error.to_string().contains("Roadstead does not serve") => {}
            Err(error) => return Err(error.into()),
        }
    }
    let mut listeners = Vec::new();
    for found in aws
        .list(
            ELB,
            "DescribeListeners",
            json!({"LoadBalancerArn": arn}),
            "listeners",
        )
        .await?
    {
        listeners.push(listener(aws, found).await?);
    }
    let resource = with_attributes(aws, "LoadBalancer", description).await?;
    Ok(LoadBalancer {
        resource,
        ingress,
        web_acl,
        listeners,
    })
}

async fn listener(aws: &Aws, description: Json) -> Result<Listener> {
    let input = json!({"ListenerArn": description["listenerArn"]});
    let rules = aws
        .list(ELB, "DescribeRules", input.clone(), "rules")
        .await?;
    let mut attached = items(&description["certificates"]).to_vec();
    if !attached.is_empty() {
        attached.extend(
            aws.list(ELB, "DescribeListenerCertificates", input, "certificates")
                .await?,
        );
    }
    let mut certificates = Vec::new();
    for certificate in &attached {
        let arn = text(&certificate["certificateArn"]);
        let name = if arn.contains(":acm:") {
            let response = aws
                .call(ACM, "DescribeCertificate", &json!({"CertificateArn": arn}))
                .await?;
            text(&response["Certificate"]["DomainName"]).to_owned()
        } else {
            last_part(arn).to_owned()
        };
        if !certificates.contains(&name) {
            certificates.push(name);
        }
    }
    let resource = with_attributes(aws, "Listener", description).await?;
    Ok(Listener {
        resource,
        rules,
        certificates,
    })
}
