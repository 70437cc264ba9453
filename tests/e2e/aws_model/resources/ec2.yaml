actions:
  ReplaceNetworkAclAssociation ReplaceRouteTableAssociation ModifyLaunchTemplate: their fields are not settings; the Terraform test changes these resources
  AcceptVpcPeeringConnection AssociateDhcpOptions ReplaceNetworkAclEntry: they have no settings of their own
  ModifySecurityGroupRules: the Terraform test changes rules
  DeleteLaunchTemplateVersions: it has no settings
  AssociateNatGatewayAddress DisassociateNatGatewayAddress AssignPrivateNatGatewayAddress UnassignPrivateNatGatewayAddress: the Terraform test changes addresses
resources:
  - create: CreateVpc
    key: "Vpc.{VpcId: VpcId, VpcIds: [VpcId]}"
    read:
      DescribeVpcs: "Vpcs[0] | merge(@, {AmazonProvidedIpv6CidrBlock: Ipv6CidrBlockAssociationSet[0] != null})"
      DescribeVpcAttribute Attribute=enableDnsSupport: "@"
      DescribeVpcAttribute Attribute=enableDnsHostnames: "@"
      DescribeVpcAttribute Attribute=enableNetworkAddressUsageMetrics: "@"
    patch: [ModifyVpcAttribute]
    delete: DeleteVpc
    examples: [{CidrBlock: 10.30.0.0/16}]
  - create: AssociateVpcCidrBlock
    key: "{VpcId: VpcId, VpcIds: [VpcId], AssociationId: (CidrBlockAssociation || Ipv6CidrBlockAssociation).AssociationId}"
    read: {DescribeVpcs: "Vpcs[0].{CidrBlock: CidrBlockAssociationSet[1].CidrBlock, AmazonProvidedIpv6CidrBlock: Ipv6CidrBlockAssociationSet[0] != null}"}
    delete: DisassociateVpcCidrBlock
    examples: [{VpcId: $vpc2, CidrBlock: 10.31.0.0/16}, {VpcId: $vpc2, AmazonProvidedIpv6CidrBlock: true}]
  - create: CreateSubnet
    key: "Subnet.{SubnetId: SubnetId, SubnetIds: [SubnetId]}"
    read:
      DescribeSubnets: >-
        Subnets[0] | merge(@, {Ipv6CidrBlock: Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock, EnableDns64: {Value: EnableDns64},
        AssignIpv6AddressOnCreation: {Value: AssignIpv6AddressOnCreation}, MapPublicIpOnLaunch: {Value: MapPublicIpOnLaunch}},
        PrivateDnsNameOptionsOnLaunch.{PrivateDnsHostnameTypeOnLaunch: HostnameType,
        EnableResourceNameDnsARecordOnLaunch: {Value: EnableResourceNameDnsARecord},
        EnableResourceNameDnsAAAARecordOnLaunch: {Value: EnableResourceNameDnsAAAARecord}})
    patch: [ModifySubnetAttribute]
    delete: DeleteSubnet
    examples:
      - {VpcId: $vpc, CidrBlock: 10.20.9.0/24, AvailabilityZone: us-east-1b, Ipv6CidrBlock: $ipv6_range}
      - {VpcId: $vpc, CidrBlock: 10.20.8.0/24, AvailabilityZoneId: $zone_id}
  - create: CreateRouteTable
    key: "RouteTable.{RouteTableId: RouteTableId, RouteTableIds: [RouteTableId]}"
    read: {DescribeRouteTables: "RouteTables[0]"}
    delete: DeleteRouteTable
    examples: [{VpcId: $vpc}]
  - create: CreateRoute
    key: "{RouteTableId: RouteTableId, RouteTableIds: [RouteTableId]}"
    read: {DescribeRouteTables: "RouteTables[0].Routes[?GatewayId != 'local'] | [0]"}
    put: [ReplaceRoute]
    delete: DeleteRoute
    examples:
      - {RouteTableId: $routes, DestinationCidrBlock: 0.0.0.0/0, NatGatewayId: !pair [$nat, $nat2]}
      - {RouteTableId: $routes, DestinationCidrBlock: 0.0.0.0/0, GatewayId: $gateway}
      - {RouteTableId: $routes, DestinationCidrBlock: 0.0.0.0/0, NetworkInterfaceId: !pair [eni-1, eni-2]}
      - {RouteTableId: $routes, DestinationPrefixListId: pl-1, InstanceId: !pair ["i-1", "i-2"]}
      - {RouteTableId: $routes, DestinationPrefixListId: pl-1, TransitGatewayId: !pair ["tgw-1", "tgw-2"]}
      - {RouteTableId: $routes, DestinationPrefixListId: pl-1, VpcPeeringConnectionId: !pair ["pcx-1", "pcx-2"]}
      - {RouteTableId: $routes, DestinationPrefixListId: pl-1, LocalGatewayId: !pair ["lgw-1", "lgw-2"]}
      - {RouteTableId: $routes, DestinationPrefixListId: pl-1, CarrierGatewayId: !pair ["cagw-1", "cagw-2"]}
      - {RouteTableId: $routes, DestinationPrefixListId: pl-1, CoreNetworkArn: !pair ["arn:aws:networkmanager:1", "arn:aws:networkmanager:2"]}
      - {RouteTableId: $routes, DestinationPrefixListId: pl-1, OdbNetworkArn: !pair ["arn:aws:odb:1", "arn:aws:odb:2"]}
      - {RouteTableId: $routes, DestinationIpv6CidrBlock: "::/0", EgressOnlyInternetGatewayId: $egress_gateway}
  - create: AssociateRouteTable
    key: "{AssociationId: AssociationId, RouteTableIds: [RouteTableId]}"
    read: {DescribeRouteTables: "RouteTables[0].Associations[0]"}
    delete: DisassociateRouteTable
    examples: [{RouteTableId: $routes, SubnetId: $subnet}]
  - create: CreateNetworkAcl
    key: "NetworkAcl.{NetworkAclId: NetworkAclId, NetworkAclIds: [NetworkAclId]}"
    read: {DescribeNetworkAcls: "NetworkAcls[0]"}
    delete: DeleteNetworkAcl
    examples: [{VpcId: $vpc}]
  - create: CreateNetworkAclEntry
    key: "{NetworkAclId: NetworkAclId, NetworkAclIds: [NetworkAclId]}"
    read: {DescribeNetworkAcls: "NetworkAcls[0].Entries[?RuleNumber == `5`] | [0]"}
    delete: DeleteNetworkAclEntry
    examples:
      - {NetworkAclId: $acl, RuleNumber: 5, Protocol: "-1", RuleAction: allow, Egress: true, CidrBlock: 0.0.0.0/0}
      - {NetworkAclId: $acl, RuleNumber: 5, Protocol: "-1", RuleAction: allow, Egress: false, Ipv6CidrBlock: "::/0"}
      - {NetworkAclId: $acl, RuleNumber: 5, Protocol: "6", RuleAction: deny, Egress: false, CidrBlock: 10.0.0.0/8, PortRange: {From: 22, To: 23}}
      - {NetworkAclId: $acl, RuleNumber: 5, Protocol: "1", RuleAction: allow, Egress: false, CidrBlock: 10.0.0.0/8, IcmpTypeCode: {Type: 3, Code: 4}}
  - create: CreateVpcPeeringConnection
    key: "VpcPeeringConnection.{VpcPeeringConnectionId: VpcPeeringConnectionId, VpcPeeringConnectionIds: [VpcPeeringConnectionId]}"
    read:
      DescribeVpcPeeringConnections: >-
        VpcPeeringConnections[0] | @ && merge(@, RequesterVpcInfo.{VpcId: VpcId, RequesterPeeringConnectionOptions: PeeringOptions},
        AccepterVpcInfo.{PeerVpcId: VpcId, PeerOwnerId: OwnerId, PeerRegion: Region, AccepterPeeringConnectionOptions: PeeringOptions})
    patch: [ModifyVpcPeeringConnectionOptions]
    delete: DeleteVpcPeeringConnection
    examples: [{VpcId: $vpc, PeerVpcId: $vpc2, PeerOwnerId: "000000000000", PeerRegion: us-east-1}]
  - create: CreateDhcpOptions
    key: "DhcpOptions.{DhcpOptionsId: DhcpOptionsId, DhcpOptionsIds: [DhcpOptionsId]}"
    read: {DescribeDhcpOptions: "DhcpOptions[0] | @ && merge(@, {DhcpConfigurations: DhcpConfigurations[].{Key: Key, Values: Values[].Value}})"}
    delete: DeleteDhcpOptions
    examples: [{DhcpConfigurations: [{Key: ntp-servers, Values: [10.0.0.1, 10.0.0.2]}]}]
  - create: CreateManagedPrefixList
    key: "PrefixList.{PrefixListId: PrefixListId, PrefixListIds: [PrefixListId]}"
    read: {DescribeManagedPrefixLists: "PrefixLists[0]", GetManagedPrefixListEntries: "@"}
    patch: [ModifyManagedPrefixList]
    delete: DeleteManagedPrefixList
    examples: [{PrefixListName: office, AddressFamily: IPv4, MaxEntries: !pair [2, 3], Entries: [{Cidr: 192.0.2.0/24, Description: Paris}]}]
    not_sent: {AddEntries RemoveEntries CurrentVersion: the Terraform test changes entries}
    not_cleared: {PrefixListName: a prefix list needs a name}
  - create: CreateInternetGateway
    key: "InternetGateway.{InternetGatewayId: InternetGatewayId, InternetGatewayIds: [InternetGatewayId]}"
    read: {DescribeInternetGateways: "InternetGateways[0]"}
    delete: DeleteInternetGateway
    examples: [{}]
  - create: AttachInternetGateway
    key: "{InternetGatewayId: InternetGatewayId, InternetGatewayIds: [InternetGatewayId]}"
    read: {DescribeInternetGateways: "InternetGateways[0].Attachments[0]"}
    delete: DetachInternetGateway
    examples: [{InternetGatewayId: $gateway, VpcId: $vpc}]
  - create: CreateEgressOnlyInternetGateway
    key: "EgressOnlyInternetGateway.EgressOnlyInternetGatewayId.{EgressOnlyInternetGatewayId: @, EgressOnlyInternetGatewayIds: [@]}"
    read: {DescribeEgressOnlyInternetGateways: "EgressOnlyInternetGateways[0].Attachments[0]"}
    delete: DeleteEgressOnlyInternetGateway
    examples: [{VpcId: $vpc2}]
  - create: CreateNatGateway
    key: "NatGateway.{NatGatewayId: NatGatewayId, NatGatewayIds: [NatGatewayId]}"
    read:
      DescribeNatGateways: >-
        NatGateways[0] | merge(@, NatGatewayAddresses.{AllocationId: [0].AllocationId, PrivateIpAddress: [0].PrivateIp,
        SecondaryAllocationIds: [1:].AllocationId, SecondaryPrivateIpAddresses: [1:].PrivateIp, SecondaryPrivateIpAddressCount: length([1:]),
        AvailabilityZoneAddresses: [*].merge(@, {AllocationIds: [AllocationId]})})
    delete: DeleteNatGateway
    examples:
      - {SubnetId: $subnet, AllocationId: $address, ConnectivityType: public, SecondaryAllocationIds: [$address], SecondaryPrivateIpAddresses: [10.20.1.9]}
      - {SubnetId: $subnet, ConnectivityType: private, PrivateIpAddress: 10.20.1.8, SecondaryPrivateIpAddressCount: 2}
      - {VpcId: $vpc, AvailabilityMode: regional, AvailabilityZoneAddresses: [{AvailabilityZone: us-east-1a, AllocationIds: [$address]}]}
      - {VpcId: $vpc, AvailabilityMode: regional, AvailabilityZoneAddresses: [{AvailabilityZoneId: $zone_id, AllocationIds: [$address]}]}
  - create: AllocateAddress
    key: "{AllocationId: AllocationId, AllocationIds: [AllocationId]}"
    read: {DescribeAddresses: "Addresses[0] | merge(@, {IpamPoolId: PublicIpv4Pool})"}
    delete: ReleaseAddress
    examples: [{}, {IpamPoolId: ipam-pool-1}]
  - create: CreateVpcEndpoint
    key: "VpcEndpoint.{VpcEndpointId: VpcEndpointId, VpcEndpointIds: [VpcEndpointId]}"
    read: {DescribeVpcEndpoints: "VpcEndpoints[0] | merge(@, {SecurityGroupIds: Groups[].GroupId})"}
    patch: [ModifyVpcEndpoint]
    delete: DeleteVpcEndpoints
    examples:
      - {VpcEndpointType: Interface, VpcId: $vpc, ServiceName: com.amazonaws.us-east-1.logs, SubnetIds: [$subnet], SecurityGroupIds: [$group]}
      - {VpcEndpointType: Gateway, VpcId: $vpc, ServiceName: com.amazonaws.us-east-1.s3, RouteTableIds: [$routes2]}
    not_sent: {Add* Remove* Reset*: they edit other fields}
    not_cleared: {PolicyDocument: ResetPolicy clears it}
  - create: CreateFlowLogs
    key: "{FlowLogIds: FlowLogIds}"
    read: {DescribeFlowLogs: "FlowLogs[0] | @ && merge(@, {ResourceIds: [ResourceId]})"}
    delete: DeleteFlowLogs
    examples: [{ResourceIds: [$vpc]}]
    not_read: {ResourceType: EC2 does not return it}
  - create: CreateSecurityGroup
    key: "{GroupId: GroupId, GroupIds: [GroupId]}"
    read: {DescribeSecurityGroups: "SecurityGroups[0]"}
    delete: DeleteSecurityGroup
    examples: [{VpcId: $vpc}]
  - &rule
    create: AuthorizeSecurityGroupIngress
    key: "{GroupId: GroupId, GroupIds: [GroupId]}"
    read: {DescribeSecurityGroups: "SecurityGroups[0].IpPermissions | @ && merge([0], [0].IpRanges[0], {IpPermissions: @})"}
    put: [UpdateSecurityGroupRuleDescriptionsIngress]
    delete: RevokeSecurityGroupIngress
    examples:
      - GroupId: $group2
        IpPermissions:
          - IpProtocol: tcp
            FromPort: 80
            ToPort: 81
            UserIdGroupPairs: [{UserId: $account, GroupId: $group, VpcId: $vpc}]
            IpRanges: [{CidrIp: 10.0.0.0/8}]
            Ipv6Ranges: [{CidrIpv6: "::/0"}]
            PrefixListIds: [{PrefixListId: pl-1}]
      - {GroupId: $group2, IpProtocol: tcp, FromPort: 80, ToPort: 81, CidrIp: 10.0.0.0/8}
    not_sent: {GroupName SecurityGroupRuleDescriptions: other ways to name the group and its rules}
    not_read: {"*.VpcId": EC2 returns it only for peered VPCs}
    not_cleared: {"*.UserId *.VpcId *.GroupId *.CidrIp* *.PrefixListId": they select the rule}
  - <<: *rule
    create: AuthorizeSecurityGroupEgress
    read: {DescribeSecurityGroups: "SecurityGroups[0].IpPermissionsEgress[?FromPort] | @ && merge([0], [0].IpRanges[0], {IpPermissions: @})"}
    put: [UpdateSecurityGroupRuleDescriptionsEgress]
    delete: RevokeSecurityGroupEgress
  - create: ImportKeyPair
    key: "{KeyNames: [KeyName], IncludePublicKey: `true`}"
    read: {DescribeKeyPairs: "KeyPairs[0] | merge(@, {PublicKeyMaterial: PublicKey})"}
    delete: DeleteKeyPair
    examples: [{PublicKeyMaterial: $ssh_key}]
  - create: CreateLaunchTemplate
    key: "{LaunchTemplateName: LaunchTemplateName}"
    read: {DescribeLaunchTemplateVersions: "LaunchTemplateVersions[0]"}
    delete: DeleteLaunchTemplate
    examples: [{LaunchTemplateName: example}]
  - create: CreateLaunchTemplateVersion
    key: "{LaunchTemplateId: LaunchTemplateId, Versions: ['2']}"
    read: {DescribeLaunchTemplateVersions: "LaunchTemplateVersions[0]"}
    examples: [{LaunchTemplateId: $template, SourceVersion: "1", LaunchTemplateData: {KeyName: one}}]
    not_sent: {LaunchTemplateName LaunchTemplateData: the previous entry sends them}
    not_read: {SourceVersion: EC2 does not return it}
