//! Cloud Map, Route 53 and certificates.

use serde_json::{Value, json};

use super::tags::{Tags, style};
use super::{BASE, ResourceType};
use crate::change::{Change, Progress, SCOPE, failure, unless_missing, without};
use crate::resource::Wait;
use crate::value::{at, is_off, items, text};

const CLOUD_MAP_TAGS: Option<Tags> = Some(style(
    "servicediscovery:TagResource",
    "servicediscovery:UntagResource",
    "ResourceARN=$Arn",
));
const ZONE_TAGS: &str = "route53:ChangeTagsForResource";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::ServiceDiscovery::PrivateDnsNamespace",
        fixed: "Name Vpc",
        mutable: "Description",
        attributes: "Id=$ Arn",
        tags: CLOUD_MAP_TAGS,
        put: |change| {
            put_namespace(
                change,
                "servicediscovery:CreatePrivateDnsNamespace",
                "servicediscovery:UpdatePrivateDnsNamespace",
            )
        },
        delete: |change| change.send("servicediscovery:DeleteNamespace", "Id=$"),
    },
    ResourceType {
        name: "AWS::ServiceDiscovery::HttpNamespace",
        fixed: "Name",
        mutable: "Description",
        attributes: "Id=$ Arn",
        tags: CLOUD_MAP_TAGS,
        put: |change| {
            put_namespace(
                change,
                "servicediscovery:CreateHttpNamespace",
                "servicediscovery:UpdateHttpNamespace",
            )
        },
        delete: |change| change.send("servicediscovery:DeleteNamespace", "Id=$"),
    },
    ResourceType {
        name: "AWS::ServiceDiscovery::Service",
        fixed: "Name NamespaceId Type HealthCheckCustomConfig",
        mutable: "Description DnsConfig",
        attributes: "Id=$ Arn Name",
        tags: CLOUD_MAP_TAGS,
        put: |change| {
            change.name("Name", 63);
            let service =
                change.create("servicediscovery:CreateService", "* -Tags", "Service.Id")?;
            change.keep(&service, "Arn=Service.Arn Name=Service.Name");
            if change.updated("Description DnsConfig") {
                let fields = "Id=$ Service.Description=Description Service.DnsConfig.DnsRecords=DnsConfig.DnsRecords";
                change.send("servicediscovery:UpdateService", fields)?;
            }
            Ok(())
        },
        delete: |change| change.send("servicediscovery:DeleteService", "Id=$"),
    },
    ResourceType {
        name: "AWS::Route53::HostedZone",
        fixed: "Name",
        mutable: "HostedZoneConfig VPCs",
        attributes: "Id=$ NameServers",
        tags: Some(Tags {
            property: "HostedZoneTags",
            add: (ZONE_TAGS, "AddTags"),
            remove: (ZONE_TAGS, "RemoveTagKeys"),
            ..style("", "", "ResourceType='hostedzone ResourceId=$")
        }),
        put: put_zone,
        delete: |change| change.send("route53:DeleteHostedZone", "Id=$"),
    },
    ResourceType {
        name: "AWS::Route53::RecordSet",
        fixed: "HostedZoneId HostedZoneName",
        mutable: "Name Type TTL ResourceRecords AliasTarget SetIdentifier Weight Comment",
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
        fixed: "HostedZoneId HostedZoneName",
        mutable: "RecordSets Comment",
        attributes: "Id=$",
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
        fixed: "DomainName SubjectAlternativeNames DomainValidationOptions KeyAlgorithm ValidationMethod",
        attributes: "CertificateArn=$",
        tags: Some(Tags {
            remove: ("acm:RemoveTagsFromCertificate", "Tags"),
            form: super::tags::Form::Keyed,
            ..style("acm:AddTagsToCertificate", "", "CertificateArn=$")
        }),
        // Roadstead writes the validation records itself, so DomainValidationOptions is not needed.
        put: |change| {
            if change.is_new() {
                let fields = format!(
                    "* -Tags -DomainValidationOptions IdempotencyToken='{}",
                    change.context.nonce
                );
                change.create("acm:RequestCertificate", &fields, "CertificateArn")?;
                change.wait = Some(Wait::Certificate(change.id.clone()));
            }
            Ok(())
        },
        delete: |change| change.send("acm:DeleteCertificate", "CertificateArn=$"),
        ..BASE
    },
];

fn put_namespace(change: &mut Change<'_>, create: &'static str, update: &'static str) -> Progress {
    if change.is_new() {
        let started = change.call(create, "* -Tags")?;
        let operation = change.call_with("servicediscovery:GetOperation", "", started)?;
        change.take_id(&operation, "Operation.Targets.NAMESPACE")?;
        change.set(
            "Arn",
            change.arn("servicediscovery", &format!("namespace/{}", change.id)),
        );
    }
    if change.updated("Description") {
        change.send(update, "Id=$ Namespace.Description=Description")?;
    }
    Ok(())
}

fn put_zone(change: &mut Change<'_>) -> Progress {
    let (removed, mut added) = change.difference("VPCs");
    if change.is_new() {
        let fields = format!(
            "Name HostedZoneConfig VPC=VPCs.0 CallerReference='{}",
            change.context.nonce
        );
        let zone = change.create("route53:CreateHostedZone", &fields, "HostedZone.Id")?;
        change.id = change.id.trim_start_matches("/hostedzone/").to_owned();
        change.keep(&zone, "NameServers=DelegationSet.NameServers");
        added = without(&added, items(at(&change.new, "VPCs.0")));
    } else {
        change.sync(
            "HostedZoneConfig",
            "route53:UpdateHostedZoneComment",
            "Id=$ Comment=HostedZoneConfig.Comment",
        )?;
    }

    // A private zone cannot lose its last VPC, so the new ones come first.
    for (action, vpcs) in [
        ("route53:AssociateVPCWithHostedZone", added),
        ("route53:DisassociateVPCFromHostedZone", removed),
    ] {
        for vpc in vpcs {
            change.call_with(action, "Id=$", json!({"VPC": vpc}))?;
        }
    }
    Ok(())
}

fn replace_records(change: &mut Change<'_>, removed: &[Value], added: &[Value]) -> Progress {
    let zone = zone_id(change)?;
    change.set(SCOPE, zone.as_str());
    for (action, records) in [("DELETE", removed), ("CREATE", added)] {
        for record in records {
            let mut set = change.request("* -HostedZoneId -HostedZoneName -Comment", record);
            if !is_off(&record["ResourceRecords"]) {
                set["ResourceRecords"] = items(&record["ResourceRecords"])
                    .iter()
                    .map(|value| json!({"Value": value}))
                    .collect();
            }

            let request = json!({"Id": zone, "ChangeBatch": {"Changes": [{"Action": action, "ResourceRecordSet": set}]}});
            let response = change.call_with("route53:ChangeResourceRecordSets", "", request);
            if action == "DELETE" {
                unless_missing(response)
            } else {
                response
            }?;
        }
    }
    Ok(())
}

fn zone_id(change: &mut Change<'_>) -> Progress<String> {
    if change.has("HostedZoneId") {
        return Ok(change.text("HostedZoneId"));
    }

    let name = format!(
        "{}.",
        change
            .text("HostedZoneName")
            .trim_end_matches('.')
            .to_lowercase()
    );
    let zones = change.call_with(
        "route53:ListHostedZonesByName",
        "",
        json!({"DNSName": name}),
    )?;
    match Vec::from_iter(
        items(&zones["HostedZones"])
            .iter()
            .filter(|zone| zone["Name"] == *name),
    )[..]
    {
        [zone] => text(&zone["Id"]).ok_or_else(|| failure("the zone has no ID")),
        [] => Err(failure(format!("No hosted zone is named {name}"))),
        _ => Err(failure(format!(
            "Several hosted zones are named {name} Use HostedZoneId."
        ))),
    }
}
