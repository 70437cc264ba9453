//! Cloud Map, Route 53 and certificates.

use serde_json::{Value, json};

use super::tags::{Form, Tags, style};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, Progress, failure, without};
use crate::resource::Wait;
use crate::value::{at, is_off, items, text};

macro_rules! cloud_map {
    ($operation:literal) => {
        concat!("servicediscovery:", $operation)
    };
}

const CLOUD_MAP_TAGS: Tags = style(
    cloud_map!("TagResource"),
    cloud_map!("UntagResource"),
    |change| json!({"ResourceARN": change.attribute("Arn")}),
);
const ZONE_TAGS: &str = "route53:ChangeTagsForResource";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::ServiceDiscovery::PrivateDnsNamespace",
        properties: properties! {
            Replacing: Name, Vpc;
            Updatable: Description;
        },
        attributes: &["Arn"],
        id_attribute: Some("Id"),
        tags: Some(CLOUD_MAP_TAGS),
        put: |change| {
            let create = cloud_map!("CreatePrivateDnsNamespace");
            put_namespace(change, create, cloud_map!("UpdatePrivateDnsNamespace"))
        },
        delete: |change| change.send_id(cloud_map!("DeleteNamespace"), "Id"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ServiceDiscovery::HttpNamespace",
        properties: properties! {
            Replacing: Name;
            Updatable: Description;
        },
        attributes: &["Arn"],
        id_attribute: Some("Id"),
        tags: Some(CLOUD_MAP_TAGS),
        put: |change| {
            let create = cloud_map!("CreateHttpNamespace");
            put_namespace(change, create, cloud_map!("UpdateHttpNamespace"))
        },
        delete: |change| change.send_id(cloud_map!("DeleteNamespace"), "Id"),
        ..BASE
    },
    ResourceType {
        name: "AWS::ServiceDiscovery::Service",
        properties: properties! {
            Replacing: Name, NamespaceId, DnsConfig.NamespaceId, Type, HealthCheckCustomConfig;
            Unchangeable: DnsConfig.RoutingPolicy = "MULTIVALUE";
            Updatable: Description, DnsConfig;
        },
        attributes: &["Arn", "Name"],
        id_attribute: Some("Id"),
        tags: Some(CLOUD_MAP_TAGS),
        put: put_service,
        delete: |change| change.send_id(cloud_map!("DeleteService"), "Id"),
        ..BASE
    },
    ResourceType {
        name: "AWS::Route53::HostedZone",
        properties: properties! {
            Replacing: Name;
            Updatable: HostedZoneConfig, VPCs;
        },
        attributes: &["NameServers"],
        id_attribute: Some("Id"),
        tags: Some(Tags {
            property: "HostedZoneTags",
            resource: |change| json!({"ResourceType": "hostedzone", "ResourceId": change.id}),
            add: (ZONE_TAGS, "AddTags"),
            remove: (ZONE_TAGS, "RemoveTagKeys"),
            form: Form::Pairs,
        }),
        put: put_zone,
        delete: |change| change.send_id("route53:DeleteHostedZone", "Id"),
        ..BASE
    },
    ResourceType {
        name: "AWS::Route53::RecordSet",
        properties: properties! {
            Replacing: HostedZoneId, HostedZoneName;
            Updatable: Name, Type, TTL, ResourceRecords, AliasTarget, SetIdentifier, Weight, Comment;
        },
        scope: &["HostedZoneId", "HostedZoneName", "Type", "SetIdentifier"],
        put: |change| {
            change.id = change.text("Name");
            let [old, new] = [&change.old, &change.new].map(|record| items(record).to_vec());
            replace_records(change, &old, &new)
        },
        delete: |change| replace_records(change, items(&change.old.clone()), &[]),
        ..BASE
    },
    ResourceType {
        name: "AWS::Route53::RecordSetGroup",
        properties: properties! {
            Replacing: HostedZoneId, HostedZoneName;
            Updatable: RecordSets, Comment;
        },
        id_attribute: Some("Id"),
        put: |change| {
            change.name("Id", 128);
            let (removed, added) = change.difference("RecordSets");
            replace_records(change, &removed, &added)
        },
        delete: |change| replace_records(change, items(&change.old["RecordSets"].clone()), &[]),
        ..BASE
    },
    ResourceType {
        name: "AWS::CertificateManager::Certificate",
        // Unlike in AWS, the validation method decides how each renewal is ordered.
        properties: properties! {
            Replacing: DomainName, SubjectAlternativeNames, DomainValidationOptions, KeyAlgorithm = "RSA_2048", ValidationMethod;
        },
        id_attribute: Some("CertificateArn"),
        tags: Some(Tags {
            property: "Tags",
            resource: |change| json!({"CertificateArn": change.id}),
            add: ("acm:AddTagsToCertificate", "Tags"),
            remove: ("acm:RemoveTagsFromCertificate", "Tags"),
            form: Form::Keyed,
        }),
        put: |change| {
            if change.is_new() {
                // Roadstead writes the validation records itself.
                let request = change.new.except(&["Tags", "DomainValidationOptions"]);
                let request = request.with("IdempotencyToken", change.context.nonce);
                change.create("acm:RequestCertificate", request, "CertificateArn")?;
                change.wait = Some(Wait::Certificate(change.id.clone()));
            }
            Ok(())
        },
        delete: |change| change.send_id("acm:DeleteCertificate", "CertificateArn"),
        ..BASE
    },
];

fn put_namespace(change: &mut Change<'_>, create: &'static str, update: &'static str) -> Progress {
    if change.is_new() {
        let started = change.call(create, change.new.except(&["Tags"]))?;
        let operation = change.call(cloud_map!("GetOperation"), started)?;
        change.take_id(&operation, "Operation.Targets.NAMESPACE")?;
        let resource = format!("namespace/{}", change.id);
        change.set("Arn", change.arn("servicediscovery", &resource));
    }
    if change.updated(&["Description"]) {
        let request = json!({"Id": change.id, "Namespace": {"Description": change["Description"]}});
        change.send(update, request)?;
    }
    Ok(())
}

fn put_service(change: &mut Change<'_>) -> Progress {
    change.name("Name", 63);
    let request = change.new.except(&["Tags"]);
    let created = change.create(cloud_map!("CreateService"), request, "Service.Id")?;
    change.set("Arn", at(&created, "Service.Arn"));
    change.set("Name", at(&created, "Service.Name"));

    if change.updated(&["Description", "DnsConfig"]) {
        let service = json!({"Description": change["Description"], "DnsConfig": {"DnsRecords": change["DnsConfig.DnsRecords"]}});
        let request = json!({"Id": change.id, "Service": service});
        change.send(cloud_map!("UpdateService"), request)?;
    }
    Ok(())
}

fn put_zone(change: &mut Change<'_>) -> Progress {
    let (removed, mut added) = change.difference("VPCs");
    if change.is_new() {
        let request = json!({
            "Name": change["Name"],
            "HostedZoneConfig": change["HostedZoneConfig"],
            "VPC": change["VPCs.0"],
            "CallerReference": change.context.nonce,
        });
        let zone = change.create("route53:CreateHostedZone", request, "HostedZone.Id")?;
        change.id = change.id.trim_start_matches("/hostedzone/").to_owned();
        change.set("NameServers", at(&zone, "DelegationSet.NameServers"));
        added = without(&added, items(&change["VPCs.0"]));
    }
    if change.updated(&["HostedZoneConfig"]) {
        let request = json!({"Id": change.id, "Comment": change["HostedZoneConfig.Comment"]});
        change.send("route53:UpdateHostedZoneComment", request)?;
    }

    // A private zone cannot lose its last VPC, so the new ones come first.
    for (action, vpcs) in [
        ("route53:AssociateVPCWithHostedZone", added),
        ("route53:DisassociateVPCFromHostedZone", removed),
    ] {
        for vpc in vpcs {
            change.send(action, json!({"Id": change.id, "VPC": vpc}))?;
        }
    }
    Ok(())
}

fn replace_records(change: &mut Change<'_>, removed: &[Value], added: &[Value]) -> Progress {
    const ACTION: &str = "route53:ChangeResourceRecordSets";
    let zone = zone_id(change)?;
    let request = |action: &str, record: &Value| {
        let mut set = record.except(&["HostedZoneId", "HostedZoneName", "Comment"]);
        if !is_off(&record["ResourceRecords"]) {
            let values = items(&record["ResourceRecords"]).iter();
            set["ResourceRecords"] = values.map(|value| json!({"Value": value})).collect();
        }
        json!({"Id": zone, "ChangeBatch": {"Changes": [{"Action": action, "ResourceRecordSet": set}]}})
    };

    for record in removed {
        change.remove(ACTION, request("DELETE", record))?;
    }
    for record in added {
        change.send(ACTION, request("CREATE", record))?;
    }
    Ok(())
}

fn zone_id(change: &mut Change<'_>) -> Progress<String> {
    if change.has("HostedZoneId") {
        return Ok(change.text("HostedZoneId"));
    }

    let name = change.text("HostedZoneName").to_lowercase();
    let name = format!("{}.", name.trim_end_matches('.'));
    let response = change.call("route53:ListHostedZonesByName", json!({"DNSName": name}))?;
    let zones = items(&response["HostedZones"]).iter();
    match Vec::from_iter(zones.filter(|zone| zone["Name"] == *name))[..] {
        [zone] => text(&zone["Id"]).ok_or_else(|| failure("the zone has no ID")),
        [] => Err(failure(format!("No hosted zone is named {name}"))),
        _ => Err(failure(format!(
            "Several hosted zones are named {name} Use HostedZoneId."
        ))),
    }
}
