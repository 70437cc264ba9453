resources:
  - create: CreateHostedZone
    key: "HostedZone.{Id: Id, HostedZoneId: Id}"
    read: {GetHostedZone: "merge(HostedZone, {HostedZoneConfig: HostedZone.Config, VPC: VPCs[0]})"}
    delete: DeleteHostedZone
    examples: [{Name: zone.example., VPC: {VPCRegion: us-east-1, VPCId: $vpc}}]
  - create: UpdateHostedZoneComment
    key: "{Id: Id}"
    read: {GetHostedZone: HostedZone.Config}
    put: [UpdateHostedZoneComment]
    examples: [{Id: $zone}]
  - create: AssociateVPCWithHostedZone
    key: "{Id: HostedZoneId, HostedZoneId: HostedZoneId}"
    read: {GetHostedZone: "{VPC: VPCs[?VPCId == '$vpc2'] | [0]}"}
    delete: DisassociateVPCFromHostedZone
    examples: [{HostedZoneId: $private_zone, VPC: {VPCRegion: us-east-1, VPCId: $vpc2}}]
    not_read: {Comment: it describes the request}
  - create: ChangeResourceRecordSets
    key: "{HostedZoneId: HostedZoneId, StartRecordName: ChangeBatch.Changes[0].ResourceRecordSet.Name}"
    read: {ListResourceRecordSets: "{ChangeBatch: {Changes: [{ResourceRecordSet: ResourceRecordSets[0]}]}}"}
    put: [ChangeResourceRecordSets]
    examples:
      - HostedZoneId: $zone
        ChangeBatch: {Changes: [{Action: UPSERT, ResourceRecordSet: {Name: a.first.example., Type: A, SetIdentifier: one, ResourceRecords: [{Value: !pair [192.0.2.1, 192.0.2.2]}]}}]}
      - HostedZoneId: $zone
        ChangeBatch: {Changes: [{Action: UPSERT, ResourceRecordSet: {Name: b.first.example., Type: A, AliasTarget: {HostedZoneId: $balancer_zone, DNSName: $balancer_name.}}}]}
    not_read: {"*.Comment *.Action": they describe the request}
conditional_responses:
  ListHostedZonesByNameResponse: NextDNSName NextHostedZoneId
  ListResourceRecordSetsResponse: NextRecordIdentifier NextRecordName NextRecordType
