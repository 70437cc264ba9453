# An example of each resource type, for types.rs. TYPE=TEXT in the environment selects types.
#
#   base      the fewest properties that the type needs
#   changes   each is laid over `base`, and then undone; null removes a property
#   read      the calls that show the resource; a + after an action lets it appear twice
#   unseen    properties that no call shows
#   lasting   properties whose removal leaves a value in place, or sets the default explicitly
#   lists     attributes that an output cannot show
#   logicalId the resource's name in the template, if it matters
#   beside    other resources of the template
#
# <Name> is the ID of a shared resource, the URL of a staged template, or an attribute of the tested resource. <Ref> is its ID.

# The fields that change with every write, and the generated parts of names.
noise: "(Time|Date|Timestamp|[a-z]At|^Version|VersionId|VersionIdsToStages|Token|RequestId|CallerReference|^revision|^deployments|^events|ersionNumber|\
  publicIp|IpAddress|privateIp|StateReason|StateValue|defaultVersion|NotAfter|NotBefore|^ARN)$"
generated: '[0-9a-f]{8}-[0-9a-f-]{27}|[0-9a-f]{16,}|[A-Z0-9]{12,}|-[a-z2-7]{12}\b|:[0-9]+$'

settings:
  accept-differences: encryption-at-rest,efs-backups,network-acl-filters,subscription-filters,vpc-endpoint-policies
  load-balancer-domain: lb.example

values:
  - &tags {Tags: [{Key: team, Value: shop}]}
  - &trust {Statement: [{Effect: Allow, Action: "sts:AssumeRole", Principal: {Service: ecs-tasks.amazonaws.com}}]}
  - &policy {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "ecs:ListTasks", Resource: "*"}]}
  - &policy2 {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "ecs:ListServices", Resource: "*"}]}
  - &open {Version: "2012-10-17", Statement: [{Effect: Allow, Principal: {AWS: "000000000000"}, Action: "*", Resource: "*"}]}
  - &tls {Version: "2012-10-17", Statement: [{Effect: Deny, Principal: "*", Action: "*", Resource: "*", Condition: {Bool: {"aws:SecureTransport": "false"}}}]}
  - &containers [{Name: web, Image: "web:1", Memory: 64, PortMappings: [{Name: http, ContainerPort: 80}], MountPoints: [{SourceVolume: data, ContainerPath: /data}]}]
  - &answer [{Type: fixed-response, FixedResponseConfig: {StatusCode: 200}}]
  - &visible {MetricName: a, CloudWatchMetricsEnabled: false, SampledRequestsEnabled: false}
  - &acl {Scope: REGIONAL, DefaultAction: {Allow: {}}, VisibilityConfig: *visible}
  - &elbTags {"elasticloadbalancing:DescribeTags": {ResourceArns: [<Ref>]}}

shared:
  Outputs:
    BalancerName: {Value: !GetAtt Balancer.DNSName}
    BalancerZone: {Value: !GetAtt Balancer.CanonicalHostedZoneID}
    AclArn: {Value: !GetAtt Firewall.Arn}
    AclArn2: {Value: !GetAtt Firewall2.Arn}
    AddressesArn: {Value: !GetAtt Addresses.Arn}
    RoleArn: {Value: !GetAtt Role.Arn}
    KeyArn: {Value: !GetAtt Key.Arn}
    Allocation: {Value: !GetAtt Address.AllocationId}
    Allocation2: {Value: !GetAtt Address2.AllocationId}
    GroupArn: {Value: !GetAtt Hosts.AutoScalingGroupARN}
    DefaultGroup: {Value: !GetAtt Vpc.DefaultSecurityGroup}
    DefaultGroup2: {Value: !GetAtt Vpc2.DefaultSecurityGroup}
  Resources:
    Vpc: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.1.0.0/16}}
    Vpc2: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.1.0.0/16}}
    Vpc3: {Type: AWS::EC2::VPC, Properties: {CidrBlock: 10.3.0.0/16}}
    Ipv6: {Type: AWS::EC2::VPCCidrBlock, Properties: {VpcId: !Ref Vpc3, AmazonProvidedIpv6CidrBlock: true}}
    Subnet6:
      Type: AWS::SSM::Parameter
      DependsOn: Ipv6
      Properties: {Name: /range, Type: String, Value: !Select [0, !Cidr [!Select [0, !GetAtt Vpc3.Ipv6CidrBlocks], 1, 64]]}
    Subnet: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.1.0/24, AvailabilityZone: !Select [0, !GetAZs ""]}}
    Subnet2: {Type: AWS::EC2::Subnet, Properties: {VpcId: !Ref Vpc, CidrBlock: 10.1.2.0/24, AvailabilityZone: !Select [1, !GetAZs ""]}}
    Gateway: {Type: AWS::EC2::InternetGateway}
    Gateway2: {Type: AWS::EC2::InternetGateway}
    Egress: {Type: AWS::EC2::EgressOnlyInternetGateway, Properties: {VpcId: !Ref Vpc}}
    Routes: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Vpc}}
    Routes2: {Type: AWS::EC2::RouteTable, Properties: {VpcId: !Ref Vpc}}
    Address: {Type: AWS::EC2::EIP}
    Address2: {Type: AWS::EC2::EIP}
    Nat: {Type: AWS::EC2::NatGateway, Properties: {SubnetId: !Ref Subnet, ConnectivityType: private}}
    Acl: {Type: AWS::EC2::NetworkAcl, Properties: {VpcId: !Ref Vpc}}
    Acl2: {Type: AWS::EC2::NetworkAcl, Properties: {VpcId: !Ref Vpc}}
    Group: {Type: AWS::EC2::SecurityGroup, Properties: {VpcId: !Ref Vpc, GroupDescription: a}}
    Group2: {Type: AWS::EC2::SecurityGroup, Properties: {VpcId: !Ref Vpc, GroupDescription: b}}
    Role: {Type: AWS::IAM::Role, Properties: {AssumeRolePolicyDocument: *trust}}
    Role2: {Type: AWS::IAM::Role, Properties: {AssumeRolePolicyDocument: *trust}}
    Policy: {Type: AWS::IAM::ManagedPolicy, Properties: {PolicyDocument: *policy}}
    Key: {Type: AWS::KMS::Key}
    Key2: {Type: AWS::KMS::Key}
    Secret: {Type: AWS::SecretsManager::Secret}
    Secret2: {Type: AWS::SecretsManager::Secret}
    Logs: {Type: AWS::Logs::LogGroup}
    Logs2: {Type: AWS::Logs::LogGroup}
    Topic: {Type: AWS::SNS::Topic}
    Topic2: {Type: AWS::SNS::Topic}
    Files: {Type: AWS::EFS::FileSystem}
    Files2: {Type: AWS::EFS::FileSystem}
    Zone: {Type: AWS::Route53::HostedZone, Properties: {Name: a.example}}
    Zone2: {Type: AWS::Route53::HostedZone, Properties: {Name: b.a.example}}
    Certificate: {Type: AWS::CertificateManager::Certificate, Properties: {DomainName: web.a.example, ValidationMethod: DNS}}
    Certificate2: {Type: AWS::CertificateManager::Certificate, Properties: {DomainName: api.a.example, ValidationMethod: DNS}}
    Certificate3: {Type: AWS::CertificateManager::Certificate, Properties: {DomainName: www.a.example, ValidationMethod: DNS}}
    Namespace: {Type: AWS::ServiceDiscovery::PrivateDnsNamespace, Properties: {Name: one.internal, Vpc: !Ref Vpc}}
    Namespace2: {Type: AWS::ServiceDiscovery::PrivateDnsNamespace, Properties: {Name: two.internal, Vpc: !Ref Vpc}}
    Registry: {Type: AWS::ServiceDiscovery::Service, Properties: {NamespaceId: !Ref Namespace, Name: shared, DnsConfig: {DnsRecords: [{Type: A, TTL: 10}]}}}
    RegistryArn: {Type: AWS::SSM::Parameter, Properties: {Name: /registry, Type: String, Value: !GetAtt Registry.Arn}}
    Balancer: {Type: AWS::ElasticLoadBalancingV2::LoadBalancer, Properties: {Subnets: [!Ref Subnet, !Ref Subnet2]}}
    Firewall: {Type: AWS::WAFv2::WebACL, Properties: *acl}
    Firewall2: {Type: AWS::WAFv2::WebACL, Properties: *acl}
    Addresses: {Type: AWS::WAFv2::IPSet, Properties: {Scope: REGIONAL, IPAddressVersion: IPV4, Addresses: []}}
    Balancer2: {Type: AWS::ElasticLoadBalancingV2::LoadBalancer, Properties: {Subnets: [!Ref Subnet, !Ref Subnet2]}}
    Targets: {Type: AWS::ElasticLoadBalancingV2::TargetGroup, Properties: {Port: 80, Protocol: HTTP, TargetType: ip, VpcId: !Ref Vpc}}
    Listener:
      Type: AWS::ElasticLoadBalancingV2::Listener
      Properties: {LoadBalancerArn: !Ref Balancer, Port: 443, Protocol: HTTPS, Certificates: [{CertificateArn: !Ref Certificate}], DefaultActions: [{Type: forward, TargetGroupArn: !Ref Targets}]}
    Listener2:
      Type: AWS::ElasticLoadBalancingV2::Listener
      Properties: {LoadBalancerArn: !Ref Balancer, Port: 444, Protocol: HTTPS, Certificates: [{CertificateArn: !Ref Certificate}], DefaultActions: *answer}
    Cluster: {Type: AWS::ECS::Cluster}
    Cluster2: {Type: AWS::ECS::Cluster, Properties: {CapacityProviders: [FARGATE]}}
    Definition: {Type: AWS::ECS::TaskDefinition, Properties: {NetworkMode: awsvpc, ContainerDefinitions: *containers, Volumes: [{Name: data}]}}
    Definition2: {Type: AWS::ECS::TaskDefinition, Properties: {NetworkMode: awsvpc, ContainerDefinitions: *containers, Volumes: [{Name: data, ConfiguredAtLaunch: true}]}}
    Service: &service
      Type: AWS::ECS::Service
      Properties: &serviceProperties {ServiceName: one, DesiredCount: 0, TaskDefinition: !Ref Definition, NetworkConfiguration: {AwsvpcConfiguration: {Subnets: [!Ref Subnet]}}}
    Service2: {<<: *service, Properties: {<<: *serviceProperties, ServiceName: two}}
    Service3: {<<: *service, Properties: {<<: *serviceProperties, ServiceName: three}}
    Scalable:
      Type: AWS::ApplicationAutoScaling::ScalableTarget
      Properties: {ResourceId: !Sub "service/default/${Service3.Name}", ScalableDimension: "ecs:service:DesiredCount", ServiceNamespace: ecs, MinCapacity: 0, MaxCapacity: 1}
    Launch: {Type: AWS::AutoScaling::LaunchConfiguration, Properties: {ImageId: ami-1, InstanceType: t3.small}}
    Template: {Type: AWS::EC2::LaunchTemplate, Properties: {LaunchTemplateData: {ImageId: ami-1}}}
    Hosts: &hosts {Type: AWS::AutoScaling::AutoScalingGroup, Properties: {MinSize: 0, MaxSize: 1, LaunchConfigurationName: !Ref Launch, VPCZoneIdentifier: [!Ref Subnet]}}
    Hosts2: *hosts
    ExpressDefinition:
      Type: AWS::ECS::TaskDefinition
      Properties: {NetworkMode: awsvpc, ContainerDefinitions: [{Name: Main, Image: "web:3", Memory: 64, PortMappings: [{Name: http, ContainerPort: 80}]}]}
    Application: {Type: AWS::CodeDeploy::Application, Properties: {ComputePlatform: ECS}}
    Application2: {Type: AWS::CodeDeploy::Application, Properties: {ComputePlatform: ECS}}
    Blue: {Type: AWS::ElasticLoadBalancingV2::TargetGroup, Properties: {Name: blue, Port: 80, Protocol: HTTP, TargetType: ip, VpcId: !Ref Vpc}}
    Green: {Type: AWS::ElasticLoadBalancingV2::TargetGroup, Properties: {Name: green, Port: 80, Protocol: HTTP, TargetType: ip, VpcId: !Ref Vpc}}
    BlueListener:
      Type: AWS::ElasticLoadBalancingV2::Listener
      Properties: {LoadBalancerArn: !Ref Balancer2, Port: 445, Protocol: HTTP, DefaultActions: [{Type: forward, TargetGroupArn: !Ref Blue}]}
    GreenListener:
      Type: AWS::ElasticLoadBalancingV2::Listener
      Properties: {LoadBalancerArn: !Ref Balancer2, Port: 446, Protocol: HTTP, DefaultActions: [{Type: forward, TargetGroupArn: !Ref Green}]}
    BlueService:
      Type: AWS::ECS::Service
      DependsOn: BlueListener
      Properties:
        <<: *serviceProperties
        ServiceName: blue
        DeploymentController: {Type: CODE_DEPLOY}
        LoadBalancers: [{TargetGroupArn: !Ref Blue, ContainerName: web, ContainerPort: 80}]
    GreenService:
      Type: AWS::ECS::Service
      DependsOn: GreenListener
      Properties:
        <<: *serviceProperties
        ServiceName: green
        DeploymentController: {Type: CODE_DEPLOY}
        LoadBalancers: [{TargetGroupArn: !Ref Green, ContainerName: web, ContainerPort: 80}]

staged:
  Child:
    Parameters: &childParameters {Value: {Type: String, Default: a}}
    Resources: {Copy: {Type: AWS::SSM::Parameter, Properties: {Name: /child, Type: String, Value: !Ref Value}}}
  Child2:
    Parameters: *childParameters
    Resources: {Copy: {Type: AWS::SSM::Parameter, Properties: {Name: /child, Type: StringList, Value: !Ref Value}}}

types:
  AWS::CloudFormation::Stack:
    base: {TemplateURL: <Child>}
    changes: [{TemplateURL: <Child2>}, {Parameters: {Value: b}}, {TimeoutInMinutes: 5}, *tags]
    unseen: TimeoutInMinutes
    lists: "Outputs.*"
    read: {"ssm:GetParameter": {Name: /child}, "ssm:ListTagsForResource": {ResourceType: Parameter, ResourceId: /child}}
  AWS::S3::Bucket:
    logicalId: StagingBucket
    beside: &bootstrap {CdkBootstrapVersion: {Type: AWS::SSM::Parameter, Properties: {Type: String, Value: "1"}}}
    base: {BucketName: first}
    changes:
      - {BucketName: second}
      - AccessControl: Private
        BucketEncryption: {ServerSideEncryptionConfiguration: [{ServerSideEncryptionByDefault: {SSEAlgorithm: AES256}}]}
        PublicAccessBlockConfiguration: {BlockPublicAcls: true}
        VersioningConfiguration: {Status: Enabled}
        LifecycleConfiguration: {Rules: [{Status: Enabled, ExpirationInDays: 7}]}
    unseen: BucketName AccessControl
  AWS::S3::BucketPolicy:
    logicalId: StagingBucketPolicy
    beside: *bootstrap
    base: {Bucket: first, PolicyDocument: *tls}
    changes: [{Bucket: second, PolicyDocument: *tls}]
    unseen: Bucket
  Custom::ECRAutoDeleteImages:
    base: {RepositoryName: first}
    changes: [{RepositoryName: second, ServiceToken: a}]
    unseen: RepositoryName
  Custom::VpcRestrictDefaultSG:
    base: {DefaultSecurityGroupId: <DefaultGroup>}
    changes: [{DefaultSecurityGroupId: <DefaultGroup2>, ServiceToken: a, Account: b}]
    read: {"ec2:DescribeSecurityGroupRules": {}}
  Custom::LogRetention:
    base: {LogGroupName: retained, RemovalPolicy: destroy}
    changes: [{RetentionInDays: 7, ServiceToken: a, SdkRetry: {maxRetries: 1}}, {LogGroupName: retained2, RemovalPolicy: destroy}]
    read: {"logs:DescribeLogGroups": {logGroupNamePrefix: retained}}

  AWS::EC2::VPC:
    base: {CidrBlock: 10.9.0.0/16}
    changes: [{CidrBlock: 10.8.0.0/16, InstanceTenancy: default}, {EnableDnsHostnames: true}, {EnableDnsSupport: false}, *tags]
    lists: Ipv6CidrBlocks
    read:
      ec2:DescribeVpcs: {}
      ec2:DescribeVpcAttribute: {VpcId: <Ref>, Attribute: enableDnsSupport}
      ec2:DescribeVpcAttribute+: {VpcId: <Ref>, Attribute: enableDnsHostnames}
  AWS::EC2::VPCCidrBlock:
    base: {VpcId: <Vpc>, CidrBlock: 10.7.0.0/16}
    changes: [{VpcId: <Vpc2>}, {CidrBlock: 10.6.0.0/16}, {CidrBlock: null, AmazonProvidedIpv6CidrBlock: true}]
    lists: Ipv6CidrBlock
    read: {"ec2:DescribeVpcs": {}}
  AWS::EC2::Subnet:
    base: {VpcId: <Vpc>, CidrBlock: 10.1.9.0/24}
    changes:
      - {VpcId: <Vpc2>}
      - {CidrBlock: 10.1.8.0/24, AvailabilityZone: us-east-1b}
      - {CidrBlock: 10.1.8.0/24, AvailabilityZoneId: use1-az2}
      - {VpcId: <Vpc3>, CidrBlock: 10.3.0.0/24, Ipv6CidrBlock: "{{resolve:ssm:/range}}"}
      - {MapPublicIpOnLaunch: true}
      - {AssignIpv6AddressOnCreation: true}
      - {EnableDns64: true}
      - *tags
    read: {"ec2:DescribeSubnets": {}}
  AWS::EC2::VPCPeeringConnection:
    base: {VpcId: <Vpc>, PeerVpcId: <Vpc3>}
    changes: [{VpcId: <Vpc3>, PeerVpcId: <Vpc2>, PeerOwnerId: "000000000000", PeerRegion: us-east-1}, *tags]
    read: {"ec2:DescribeVpcPeeringConnections": {VpcPeeringConnectionId: [<Ref>]}}
  AWS::EC2::InternetGateway: {changes: [*tags], read: {"ec2:DescribeInternetGateways": {}}}
  AWS::EC2::EgressOnlyInternetGateway: {base: {VpcId: <Vpc2>}, changes: [{VpcId: <Vpc3>}, *tags], read: {"ec2:DescribeEgressOnlyInternetGateways": {}}}
  AWS::EC2::VPCGatewayAttachment:
    base: {VpcId: <Vpc>, InternetGatewayId: <Gateway>}
    changes: [{VpcId: <Vpc2>}, {InternetGatewayId: <Gateway2>}]
    read: {"ec2:DescribeInternetGateways": {}}
  AWS::EC2::RouteTable: {base: {VpcId: <Vpc>}, changes: [{VpcId: <Vpc2>}, *tags], read: {"ec2:DescribeRouteTables": {}}}
  AWS::EC2::Route:
    base: {RouteTableId: <Routes>, DestinationCidrBlock: 0.0.0.0/0, NatGatewayId: <Nat>}
    changes:
      - {RouteTableId: <Routes2>}
      - {DestinationCidrBlock: null, DestinationIpv6CidrBlock: "::/0", NatGatewayId: null, EgressOnlyInternetGatewayId: <Egress>}
      - {DestinationCidrBlock: null, DestinationPrefixListId: pl-63a5400a}
      - {NatGatewayId: null, GatewayId: <Gateway>}
      - {NatGatewayId: null, TransitGatewayId: tgw-1}
      - {NatGatewayId: null, VpcPeeringConnectionId: pcx-1}
      - {NatGatewayId: null, InstanceId: i-1}
      - {NatGatewayId: null, NetworkInterfaceId: eni-1}
    read: {"ec2:DescribeRouteTables": {}}
  AWS::EC2::SubnetRouteTableAssociation:
    base: {SubnetId: <Subnet>, RouteTableId: <Routes>}
    changes: [{SubnetId: <Subnet2>}, {RouteTableId: <Routes2>}]
    read: {"ec2:DescribeRouteTables": {}}
  AWS::EC2::EIP: {changes: [{Domain: vpc}, {NetworkBorderGroup: us-east-1-bos-1}, *tags], unseen: Domain, read: {"ec2:DescribeAddresses": {}}}
  AWS::EC2::NatGateway:
    base: {SubnetId: <Subnet>, AllocationId: <Allocation>}
    changes: [{SubnetId: <Subnet2>, AllocationId: <Allocation2>}, {AllocationId: null, ConnectivityType: private}, *tags]
    read: {"ec2:DescribeNatGateways": {NatGatewayId: [<Ref>]}}
  AWS::EC2::NetworkAcl: {base: {VpcId: <Vpc>}, changes: [{VpcId: <Vpc2>}, *tags], read: {"ec2:DescribeNetworkAcls": {}}}
  AWS::EC2::NetworkAclEntry:
    base: {NetworkAclId: <Acl>, RuleNumber: 1, Protocol: -1, RuleAction: allow, CidrBlock: 0.0.0.0/0}
    changes:
      - {NetworkAclId: <Acl2>}
      - {RuleNumber: 2}
      - {Egress: true}
      - {RuleAction: deny}
      - {CidrBlock: null, Ipv6CidrBlock: "::/0"}
      - {Protocol: 6, PortRange: {From: 1, To: 2}}
      - {Protocol: 1, Icmp: {Type: 8, Code: -1}}
    read: {"ec2:DescribeNetworkAcls": {}}
  AWS::EC2::SubnetNetworkAclAssociation:
    base: {SubnetId: <Subnet>, NetworkAclId: <Acl>}
    changes: [{SubnetId: <Subnet2>}, {NetworkAclId: <Acl2>}]
    read: {"ec2:DescribeNetworkAcls": {}}
  AWS::EC2::VPCEndpoint:
    base: {VpcId: <Vpc>, ServiceName: com.amazonaws.us-east-1.ecs, VpcEndpointType: Interface}
    changes:
      - {VpcId: <Vpc2>}
      - {ServiceName: com.amazonaws.us-east-1.s3, VpcEndpointType: null, RouteTableIds: [<Routes>]}
      - {PolicyDocument: *tls}
      - {PrivateDnsEnabled: true}
      - {SecurityGroupIds: [<Group>]}
      - {SubnetIds: [<Subnet>]}
      - *tags
    read: {"ec2:DescribeVpcEndpoints": {VpcEndpointId: [<Ref>]}}
  AWS::EC2::FlowLog:
    base: {ResourceId: <Vpc>, ResourceType: VPC, TrafficType: ALL, LogGroupName: a, DeliverLogsPermissionArn: <RoleArn>}
    changes:
      - {ResourceId: <Subnet>, ResourceType: Subnet}
      - {TrafficType: REJECT}
      - {LogGroupName: null, DeliverLogsPermissionArn: null, LogDestinationType: s3, LogDestination: "arn:aws:s3:::flows"}
      - {LogFormat: "${version}"}
      - {MaxAggregationInterval: 60}
      - *tags
    read: {"ec2:DescribeFlowLogs": {}}
  AWS::EC2::SecurityGroup:
    base: {GroupDescription: a}
    changes:
      - {GroupName: named}
      - {GroupDescription: b}
      - {VpcId: <Vpc>}
      - SecurityGroupIngress: [{IpProtocol: tcp, FromPort: 80, ToPort: 80, CidrIp: 0.0.0.0/0, Description: web}, {IpProtocol: -1, CidrIpv6: "::/0"}]
      - *tags
      - SecurityGroupEgress: [{IpProtocol: icmp, FromPort: 252, ToPort: 86, CidrIp: 255.255.255.255/32}]
    lasting: SecurityGroupEgress
    read: {"ec2:DescribeSecurityGroups": {}}
  AWS::EC2::SecurityGroupIngress:
    base: &rule {GroupId: <Group>, IpProtocol: tcp, FromPort: 80, ToPort: 80, CidrIp: 10.0.0.0/8}
    changes:
      - {GroupId: <Group2>}
      - {IpProtocol: udp, FromPort: 1, ToPort: 2}
      - {CidrIp: null, CidrIpv6: "::/0"}
      - {CidrIp: null, SourceSecurityGroupId: <Group2>, SourceSecurityGroupOwnerId: "000000000000"}
      - {CidrIp: null, SourcePrefixListId: pl-63a5400a}
      - {Description: web}
    read: {"ec2:DescribeSecurityGroupRules": {}}
  AWS::EC2::SecurityGroupEgress:
    base: *rule
    changes:
      - {IpProtocol: udp, FromPort: 1, ToPort: 2}
      - {CidrIp: null, CidrIpv6: "::/0"}
      - {CidrIp: null, DestinationSecurityGroupId: <Group2>}
      - {CidrIp: null, DestinationPrefixListId: pl-63a5400a}
      - {Description: web}
      - {GroupId: <Group2>}
    lasting: GroupId
    read: {"ec2:DescribeSecurityGroupRules": {}}

  AWS::ECS::Cluster:
    changes:
      - {ClusterName: named}
      - {Configuration: {ExecuteCommandConfiguration: {Logging: NONE}}}
      - {ServiceConnectDefaults: {Namespace: one.internal}}
      - {CapacityProviders: [FARGATE], DefaultCapacityProviderStrategy: [{CapacityProvider: FARGATE, Weight: 1}]}
      - *tags
      - {ClusterSettings: [{Name: containerInsights, Value: enabled}]}
    read: {"ecs:DescribeClusters": {clusters: [<Ref>], include: [TAGS, SETTINGS, CONFIGURATIONS]}}
  AWS::ECS::ClusterCapacityProviderAssociations:
    base: {Cluster: <Cluster>, CapacityProviders: [FARGATE], DefaultCapacityProviderStrategy: []}
    changes: [{Cluster: default}, {CapacityProviders: [FARGATE_SPOT]}, {DefaultCapacityProviderStrategy: [{CapacityProvider: FARGATE, Weight: 1}]}]
    read: {"ecs:DescribeClusters": {clusters: [<Cluster>, default]}}
  AWS::ECS::CapacityProvider:
    base: {AutoScalingGroupProvider: {AutoScalingGroupArn: <GroupArn>, ManagedScaling: {Status: ENABLED, TargetCapacity: 80}}}
    changes: [{Name: named}, {AutoScalingGroupProvider: {AutoScalingGroupArn: <GroupArn>, ManagedScaling: {Status: ENABLED, TargetCapacity: 50}}}, *tags]
    lasting: AutoScalingGroupProvider
    read: {"ecs:DescribeCapacityProviders": {capacityProviders: [<Ref>], include: [TAGS]}}
  AWS::ECS::TaskDefinition:
    base: {ContainerDefinitions: [{Name: web, Image: "web:1", Memory: 64}]}
    changes:
      - {Family: named}
      - {ContainerDefinitions: *containers, Volumes: [{Name: data, EFSVolumeConfiguration: {FilesystemId: <Files>}}]}
      - {Cpu: 256, Memory: 512, NetworkMode: awsvpc, RequiresCompatibilities: [FARGATE], EphemeralStorage: {SizeInGiB: 30}}
      - {ExecutionRoleArn: <RoleArn>}
      - {TaskRoleArn: <RoleArn>}
      - {PlacementConstraints: [{Type: memberOf, Expression: "attribute:a exists"}]}
      - {RuntimePlatform: {CpuArchitecture: ARM64, OperatingSystemFamily: LINUX}}
      - {IpcMode: task}
      - {PidMode: task}
      - *tags
    read: {"ecs:DescribeTaskDefinition": {taskDefinition: <Ref>, include: [TAGS]}}
  AWS::ECS::Service:
    base: {Cluster: <Cluster2>, DesiredCount: 0, TaskDefinition: <Definition>, NetworkConfiguration: {AwsvpcConfiguration: {Subnets: [<Subnet>]}}}
    changes:
      - {ServiceName: named, DesiredCount: "0"}
      - {LaunchType: FARGATE}
      - {Role: <RoleArn>, LoadBalancers: &balancers [{TargetGroupArn: <Targets>, ContainerName: web, ContainerPort: 80}]}
      - {SchedulingStrategy: DAEMON, DesiredCount: null}
      - {DeploymentController: {Type: ECS}, Cluster: <Cluster>}
      - {ForceNewDeployment: {EnableForceNewDeployment: true, ForceNewDeploymentNonce: a}}
      - {TaskDefinition: <Definition2>, VolumeConfigurations: [{Name: data, ManagedEBSVolume: {SizeInGiB: 1, RoleArn: <RoleArn>}}]}
      - DeploymentConfiguration: {MinimumHealthyPercent: 50, MaximumPercent: 150, DeploymentCircuitBreaker: {Enable: true, Rollback: false}}
      - DeploymentConfiguration: {Alarms: {AlarmNames: [], Enable: false, Rollback: false}, BakeTimeInMinutes: 0, Strategy: ROLLING}
      - {LoadBalancers: *balancers, HealthCheckGracePeriodSeconds: 60}
      - {NetworkConfiguration: {AwsvpcConfiguration: {Subnets: [<Subnet2>], SecurityGroups: [<Group>]}}}
      - {PlacementConstraints: [{Type: distinctInstance}]}
      - {PlacementStrategies: [{Type: binpack, Field: memory}]}
      - {PlatformVersion: 1.4.0}
      - {ServiceRegistries: [{RegistryArn: "{{resolve:ssm:/registry}}"}]}
      - {ServiceConnectConfiguration: {Enabled: true, Namespace: one.internal}}
      - {EnableECSManagedTags: true}
      - {EnableExecuteCommand: true}
      - {PropagateTags: SERVICE}
      - *tags
      - {AvailabilityZoneRebalancing: DISABLED}
      - {CapacityProviderStrategy: [{CapacityProvider: FARGATE, Weight: 1}]}
    lasting: AvailabilityZoneRebalancing
    unseen: ServiceConnectConfiguration ForceNewDeployment
    read: {"ecs:DescribeServices": {cluster: <Cluster2>, services: [<Name>], include: [TAGS]}}
  AWS::ECS::ExpressGatewayService:
    base: {InfrastructureRoleArn: <RoleArn>, PrimaryContainer: {Image: "web:1"}, ScalingTarget: {MinTaskCount: 0}}
    changes:
      - {PrimaryContainer: {Image: "web:2", Command: [serve], Environment: [{Name: A, Value: b}]}}
      - {Cpu: "512", Memory: "1024"}
      - {ExecutionRoleArn: <RoleArn>, TaskRoleArn: <RoleArn>}
      - {HealthCheckPath: /health}
      - {ScalingTarget: {MinTaskCount: 0, MaxTaskCount: 2, AutoScalingMetric: AVERAGE_MEMORY}}
      - *tags
      - {ServiceName: named, Cluster: <Cluster>, InfrastructureRoleArn: <RoleArn>, NetworkConfiguration: {Subnets: [<Subnet>, <Subnet2>]}}
      - {PrimaryContainer: null, TaskDefinitionArn: <ExpressDefinition>}
    lasting: ServiceName TaskDefinitionArn
    read: {"ecs:DescribeExpressGatewayService": {serviceArn: <Ref>, include: [TAGS]}}
  AWS::CodeDeploy::Application:
    base: {ComputePlatform: ECS}
    changes: [{ApplicationName: named, ComputePlatform: ECS}, *tags]
    read:
      codedeploy:GetApplication: {applicationName: <Ref>}
      codedeploy:ListTagsForResource: {ResourceArn: "arn:aws:codedeploy:us-east-1:000000000000:application:<Ref>"}
  AWS::CodeDeploy::DeploymentGroup:
    base:
      ApplicationName: <Application>
      ServiceRoleArn: <RoleArn>
      ECSServices: [{ClusterName: default, ServiceName: blue}]
      LoadBalancerInfo: {TargetGroupPairInfoList: [{TargetGroups: &pair [{Name: blue}, {Name: green}], ProdTrafficRoute: {ListenerArns: [<BlueListener>]}}]}
      BlueGreenDeploymentConfiguration:
        DeploymentReadyOption: &continue {ActionOnTimeout: CONTINUE_DEPLOYMENT}
        TerminateBlueInstancesOnDeploymentSuccess: {Action: TERMINATE, TerminationWaitTimeInMinutes: 0}
    changes:
      - {ApplicationName: <Application2>, DeploymentGroupName: named, ServiceRoleArn: <RoleArn>, ECSServices: [{ClusterName: default, ServiceName: green}]}
      - LoadBalancerInfo: {TargetGroupPairInfoList: [{TargetGroups: *pair, ProdTrafficRoute: {ListenerArns: [<GreenListener>]}}]}
      - BlueGreenDeploymentConfiguration:
          DeploymentReadyOption: *continue
          TerminateBlueInstancesOnDeploymentSuccess: {Action: TERMINATE, TerminationWaitTimeInMinutes: 5}
      - DeploymentConfigName: CodeDeployDefault.ECSCanary10Percent5Minutes
        DeploymentStyle: {DeploymentType: BLUE_GREEN, DeploymentOption: WITH_TRAFFIC_CONTROL}
      - {AlarmConfiguration: {Enabled: false, Alarms: [{Name: errors}]}}
      - {AutoRollbackConfiguration: {Enabled: true, Events: [DEPLOYMENT_FAILURE]}}
      - {TriggerConfigurations: [{TriggerName: a, TriggerTargetArn: <Topic>, TriggerEvents: [DeploymentFailure]}]}
      - *tags
    read:
      codedeploy:GetDeploymentGroup: {applicationName: <Application>, deploymentGroupName: <Ref>}
      codedeploy:ListTagsForResource: {ResourceArn: "arn:aws:codedeploy:us-east-1:000000000000:deploymentgroup:<Application>/<Ref>"}
  AWS::ECR::Repository:
    changes:
      - {RepositoryName: named}
      - {EncryptionConfiguration: {EncryptionType: KMS}}
      - {ImageTagMutability: IMMUTABLE}
      - {ImageScanningConfiguration: {ScanOnPush: true}}
      - LifecyclePolicy:
          LifecyclePolicyText: '{"rules": [{"rulePriority": 1, "selection": {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 5}, "action": {"type": "expire"}}]}'
      - {RepositoryPolicyText: {Statement: [{Effect: Allow, Principal: {AWS: "000000000000"}, Action: "ecr:BatchGetImage"}]}}
      - {EmptyOnDelete: true}
      - *tags
    unseen: EmptyOnDelete
    read:
      ecr:DescribeRepositories: {}
      ecr:GetLifecyclePolicy: {repositoryName: <Ref>}
      ecr:GetRepositoryPolicy: {repositoryName: <Ref>}
      ecr:ListTagsForResource: {resourceArn: <Arn>}

  AWS::ElasticLoadBalancingV2::LoadBalancer:
    base: {Subnets: [<Subnet>]}
    changes:
      - {Name: named}
      - {Scheme: internal}
      - {Type: network}
      - {Subnets: [<Subnet>, <Subnet2>]}
      - {SecurityGroups: [<Group>]}
      - {IpAddressType: dualstack}
      - {LoadBalancerAttributes: [{Key: idle_timeout.timeout_seconds, Value: 10}]}
      - *tags
    lists: SecurityGroups
    read:
      <<: *elbTags
      elasticloadbalancing:DescribeLoadBalancers: {LoadBalancerArns: [<Ref>]}
      elasticloadbalancing:DescribeLoadBalancerAttributes: {LoadBalancerArn: <Ref>}
  AWS::ElasticLoadBalancingV2::TargetGroup:
    base: {Port: 80, Protocol: HTTP, TargetType: ip, VpcId: <Vpc>}
    changes:
      - {Name: named}
      - {Port: 81, Protocol: TCP, TargetType: instance, VpcId: <Vpc2>, IpAddressType: ipv4}
      - {ProtocolVersion: HTTP2}
      - {HealthCheckEnabled: true, HealthCheckIntervalSeconds: 10}
      - {HealthCheckPath: /health}
      - {HealthCheckPort: 9000}
      - {HealthCheckProtocol: HTTPS}
      - {HealthCheckTimeoutSeconds: 2}
      - {HealthyThresholdCount: 2}
      - {UnhealthyThresholdCount: 7}
      - {Matcher: {HttpCode: 204}}
      - {TargetGroupAttributes: [{Key: deregistration_delay.timeout_seconds, Value: 10}]}
      - {Targets: [{Id: 192.0.2.1, Port: 80}]}
      - *tags
    lists: LoadBalancerArns
    read:
      <<: *elbTags
      elasticloadbalancing:DescribeTargetGroups: {TargetGroupArns: [<Ref>]}
      elasticloadbalancing:DescribeTargetGroupAttributes: {TargetGroupArn: <Ref>}
      elasticloadbalancing:DescribeTargetHealth: {TargetGroupArn: <Ref>}
  AWS::ElasticLoadBalancingV2::Listener:
    base: {LoadBalancerArn: <Balancer>, Port: 8443, Protocol: HTTPS, Certificates: [{CertificateArn: <Certificate>}], DefaultActions: *answer}
    changes:
      - {LoadBalancerArn: <Balancer2>}
      - {Port: 9443}
      - {DefaultActions: [{Type: redirect, RedirectConfig: {StatusCode: HTTP_301, Port: 443}}]}
      - {Certificates: [{CertificateArn: <Certificate2>}]}
      - {MutualAuthentication: {Mode: "off"}}
      - {ListenerAttributes: [{Key: routing.http.response.server.enabled, Value: false}]}
      - *tags
      - {SslPolicy: ELBSecurityPolicy-TLS13-1-3-2021-06}
      - {Protocol: HTTP, Certificates: null}
    unseen: MutualAuthentication
    lasting: SslPolicy
    read:
      <<: *elbTags
      elasticloadbalancing:DescribeListeners: {ListenerArns: [<Ref>]}
      elasticloadbalancing:DescribeListenerAttributes: {ListenerArn: <Ref>}
  AWS::ElasticLoadBalancingV2::ListenerRule:
    base: {ListenerArn: <Listener>, Priority: 1, Conditions: [{Field: path-pattern, Values: [/a]}], Actions: *answer}
    changes:
      - {ListenerArn: <Listener2>}
      - {Priority: 2}
      - {Conditions: [{Field: host-header, HostHeaderConfig: {Values: [a.example]}}]}
      - {Actions: [{Type: forward, TargetGroupArn: <Targets>}]}
      - {Actions: [{Type: forward, TargetGroupArn: <Targets>}], Transforms: [{Type: url-rewrite, UrlRewriteConfig: {Rewrites: [{Regex: ^/a, Replace: /b}]}}]}
      - *tags
    read: {<<: *elbTags, "elasticloadbalancing:DescribeRules": {ListenerArn: <Listener>}}
  AWS::ElasticLoadBalancingV2::ListenerCertificate:
    base: {ListenerArn: <Listener>, Certificates: [{CertificateArn: <Certificate2>}]}
    changes: [{ListenerArn: <Listener2>}, {Certificates: [{CertificateArn: <Certificate3>}]}]
    read: {"elasticloadbalancing:DescribeListenerCertificates": {ListenerArn: <Listener>}}

  AWS::IAM::Role:
    base: {AssumeRolePolicyDocument: *trust}
    changes:
      - {RoleName: named}
      - {Path: /team/}
      - {AssumeRolePolicyDocument: {Statement: [{Effect: Allow, Action: "sts:AssumeRole", Principal: {Service: ecs.amazonaws.com}}]}}
      - {Description: a}
      - {MaxSessionDuration: 7200}
      - {PermissionsBoundary: <Policy>}
      - {ManagedPolicyArns: [<Policy>]}
      - {Policies: [{PolicyName: a, PolicyDocument: *policy}]}
      - *tags
    read: {"iam:GetRole": {RoleName: <Ref>}, "iam:ListRolePolicies": {RoleName: <Ref>}, "iam:ListAttachedRolePolicies": {RoleName: <Ref>}}
  AWS::IAM::User:
    changes:
      - {UserName: named}
      - {Path: /team/}
      - {PermissionsBoundary: <Policy>}
      - {ManagedPolicyArns: [<Policy>]}
      - {Policies: [{PolicyName: a, PolicyDocument: *policy}]}
      - *tags
    read:
      iam:GetUser: &user {UserName: <Ref>}
      iam:ListUserPolicies: *user
      iam:ListAttachedUserPolicies: *user
      iam:ListUserTags: *user
  AWS::IAM::Policy:
    base: {PolicyName: a, PolicyDocument: *policy, Roles: [<Role>]}
    changes: [{PolicyName: b}, {PolicyDocument: *policy2}, {Roles: [<Role2>]}, {Users: [alice]}]
    read: {"iam:GetRolePolicy": {RoleName: <Role>, PolicyName: a}, "iam:ListRolePolicies": {RoleName: <Role2>}, "iam:ListUserPolicies": {UserName: alice}}
  AWS::IAM::RolePolicy:
    base: {PolicyName: a, PolicyDocument: *policy, RoleName: <Role>}
    changes: [{PolicyName: b}, {PolicyDocument: *policy2}, {RoleName: <Role2>}]
    read: {"iam:GetRolePolicy": {RoleName: <Role>, PolicyName: a}, "iam:ListRolePolicies": {RoleName: <Role2>}}
  AWS::IAM::ManagedPolicy:
    base: {PolicyDocument: *policy}
    changes: [{ManagedPolicyName: named}, {Path: /team/}, {Description: a}, {Roles: [<Role>]}, {Users: [alice]}, {PolicyDocument: *policy2}]
    lasting: PolicyDocument
    read: {"iam:GetPolicy": {PolicyArn: <Ref>}, "iam:ListEntitiesForPolicy": {PolicyArn: <Ref>}, "iam:GetPolicyVersion": {PolicyArn: <Ref>, VersionId: v1}}
  AWS::IAM::InstanceProfile:
    changes: [{InstanceProfileName: named}, {Path: /team/}, {Roles: [<Role>]}]
    read: {"iam:GetInstanceProfile": {InstanceProfileName: <Ref>}}

  AWS::Logs::LogGroup:
    changes: [{LogGroupName: named, LogGroupClass: INFREQUENT_ACCESS}, {RetentionInDays: 7}, {KmsKeyId: <KeyArn>}, {DeletionProtectionEnabled: true}, *tags]
    read: {"logs:DescribeLogGroups": {}, "logs:ListTagsForResource": {resourceArn: <LogGroupArn>}}
  AWS::Logs::MetricFilter:
    base: {LogGroupName: <Logs>, FilterPattern: ERROR, MetricTransformations: [{MetricName: a, MetricNamespace: App, MetricValue: 1}]}
    changes:
      - {LogGroupName: <Logs2>}
      - {FilterName: named}
      - FilterPattern: "{ $.level = 1 }"
        MetricTransformations: [{MetricName: a, MetricNamespace: App, MetricValue: 1, Dimensions: [{Key: level, Value: $.level}]}]
    read: {"logs:DescribeMetricFilters": {}}
  AWS::Logs::SubscriptionFilter:
    base: {LogGroupName: <Logs>, FilterPattern: "", DestinationArn: "arn:aws:lambda:us-east-1:000000000000:function:a"}
    changes:
      - {LogGroupName: <Logs2>}
      - {FilterName: named}
      - {FilterPattern: ERROR}
      - {DestinationArn: "arn:aws:kinesis:us-east-1:000000000000:stream/a", RoleArn: <RoleArn>, Distribution: Random}
    read: {"logs:DescribeSubscriptionFilters": {logGroupName: <Logs>}}
  AWS::CloudWatch::Alarm:
    base: {Namespace: App, MetricName: a, Statistic: Sum, Period: 60, EvaluationPeriods: 2, Threshold: 1, ComparisonOperator: GreaterThanThreshold}
    changes:
      - {AlarmName: named}
      - {AlarmDescription: a}
      - {ActionsEnabled: false}
      - {AlarmActions: [<Topic>], OKActions: [<Topic>], InsufficientDataActions: [<Topic>]}
      - {Namespace: Other, MetricName: b, Period: 120, EvaluationPeriods: 3, Threshold: 2.5, ComparisonOperator: LessThanThreshold}
      - {Dimensions: [{Name: a, Value: b}]}
      - {Statistic: null, ExtendedStatistic: p99, EvaluateLowSampleCountPercentile: ignore}
      - {Unit: Count}
      - {DatapointsToAlarm: 1}
      - {TreatMissingData: breaching}
      - {Namespace: null, MetricName: null, Statistic: null, Period: null, Metrics: [{Id: a, MetricStat: {Metric: {Namespace: App, MetricName: a}, Period: 60, Stat: Sum}}]}
      - *tags
    read: {"cloudwatch:DescribeAlarms": {}, "cloudwatch:ListTagsForResource": {ResourceARN: <Arn>}}
  AWS::CloudWatch::Dashboard:
    base: {DashboardBody: '{"widgets": []}'}
    changes: [{DashboardName: named}, {DashboardBody: '{"start": "-PT1H", "widgets": []}'}]
    read: {"cloudwatch:GetDashboard": {DashboardName: <Ref>}}

  AWS::ApplicationAutoScaling::ScalableTarget:
    base: {ResourceId: service/default/one, ScalableDimension: "ecs:service:DesiredCount", ServiceNamespace: ecs, MinCapacity: 0, MaxCapacity: 1}
    changes:
      - {ResourceId: service/default/two, ScalableDimension: "ecs:service:DesiredCount", ServiceNamespace: ecs}
      - {MinCapacity: "0", MaxCapacity: 2}
      - {SuspendedState: {DynamicScalingInSuspended: true}}
      - ScheduledActions: [{ScheduledActionName: a, Schedule: rate(1 day), StartTime: "2040-01-31T12:00:00.000Z", ScalableTargetAction: {MaxCapacity: 2}}]
      - *tags
      - {RoleARN: <RoleArn>}
    unseen: Tags
    lasting: RoleARN
    read:
      application-autoscaling:DescribeScalableTargets: {ServiceNamespace: ecs}
      application-autoscaling:DescribeScheduledActions: {ServiceNamespace: ecs}
  AWS::ApplicationAutoScaling::ScalingPolicy:
    base:
      PolicyName: a
      ScalingTargetId: <Scalable>
      PolicyType: StepScaling
      StepScalingPolicyConfiguration: {AdjustmentType: ChangeInCapacity, StepAdjustments: [{MetricIntervalLowerBound: 0, ScalingAdjustment: 1}]}
    changes:
      - {PolicyName: b, ScalingTargetId: null, ResourceId: service/default/three, ScalableDimension: "ecs:service:DesiredCount", ServiceNamespace: ecs}
      - PolicyType: TargetTrackingScaling
        StepScalingPolicyConfiguration: null
        TargetTrackingScalingPolicyConfiguration: {TargetValue: 50, PredefinedMetricSpecification: {PredefinedMetricType: ECSServiceAverageCPUUtilization}}
    read: {"application-autoscaling:DescribeScalingPolicies": {ServiceNamespace: ecs}}

  AWS::SecretsManager::Secret:
    base: {SecretString: a}
    changes:
      - {Name: named}
      - {Description: a}
      - {KmsKeyId: <Key>}
      - {SecretString: b}
      - {SecretString: null, GenerateSecretString: {SecretStringTemplate: '{"user": "a"}', GenerateStringKey: password, ExcludePunctuation: true}}
      - *tags
    read: {"secretsmanager:DescribeSecret": {SecretId: <Ref>}, "secretsmanager:GetSecretValue": {SecretId: <Ref>}}
  AWS::SecretsManager::ResourcePolicy:
    base: {SecretId: <Secret>, ResourcePolicy: *open}
    changes: [{SecretId: <Secret2>}, {ResourcePolicy: *tls, BlockPublicPolicy: true}]
    read: {"secretsmanager:GetResourcePolicy": {SecretId: <Secret>}}
  AWS::SSM::Parameter:
    base: {Type: String, Value: a}
    changes: [{Name: /named}, {Type: StringList}, {Value: b, Tier: Standard, DataType: text}, {Description: a}, {Tags: {team: shop}}]
    read:
      ssm:GetParameter: {Name: <Ref>}
      ssm:DescribeParameters: {}
      ssm:ListTagsForResource: {ResourceType: Parameter, ResourceId: <Ref>}
  AWS::KMS::Key:
    changes:
      - {Description: a, PendingWindowInDays: 7}
      - {Enabled: false}
      - {EnableKeyRotation: true, RotationPeriodInDays: 90}
      - *tags
      - {KeyPolicy: *open}
    lasting: KeyPolicy
    read: {"kms:DescribeKey": &key {KeyId: <Ref>}, "kms:GetKeyPolicy": *key, "kms:GetKeyRotationStatus": *key, "kms:ListResourceTags": *key}
  AWS::KMS::Alias:
    base: {AliasName: alias/a, TargetKeyId: <Key>}
    changes: [{AliasName: alias/b}, {TargetKeyId: <Key2>}]
    read: {"kms:ListAliases": {}}

  AWS::ServiceDiscovery::PrivateDnsNamespace:
    base: {Name: a.internal, Vpc: <Vpc>}
    changes: [{Name: b.internal, Vpc: <Vpc2>}, {Description: a}, *tags]
    read: &namespace {"servicediscovery:GetNamespace": {Id: <Ref>}, "servicediscovery:ListTagsForResource": {ResourceARN: <Arn>}}
  AWS::ServiceDiscovery::HttpNamespace: {base: {Name: a}, changes: [{Name: b}, {Description: a}, *tags], read: *namespace}
  AWS::ServiceDiscovery::Service:
    base: {NamespaceId: <Namespace>, Name: a, DnsConfig: {DnsRecords: [{Type: A, TTL: 10}]}}
    changes:
      - {Name: b, HealthCheckCustomConfig: {FailureThreshold: 1}}
      - {NamespaceId: <Namespace2>, Type: HTTP, DnsConfig: null}
      - {Description: a}
      - {DnsConfig: {DnsRecords: [{Type: A, TTL: 20}]}}
      - {NamespaceId: null, DnsConfig: {NamespaceId: <Namespace2>, DnsRecords: [{Type: A, TTL: 10}]}}
      - *tags
    read: {"servicediscovery:GetService": {Id: <Ref>}, "servicediscovery:ListTagsForResource": {ResourceARN: <Arn>}}
  AWS::Route53::HostedZone:
    base: {Name: c.example, VPCs: [{VPCId: <Vpc>, VPCRegion: us-east-1}]}
    changes: [{Name: d.example, VPCs: null}, {HostedZoneConfig: {Comment: a}}, {VPCs: [{VPCId: <Vpc2>, VPCRegion: us-east-1}]}, {HostedZoneTags: [{Key: a, Value: b}]}]
    lists: NameServers
    read: {"route53:GetHostedZone": {Id: <Ref>}, "route53:ListTagsForResource": {ResourceType: hostedzone, ResourceId: <Ref>}}
  AWS::Route53::RecordSet:
    base: {HostedZoneId: <Zone>, Name: x.b.a.example, Type: A, TTL: 60, ResourceRecords: [192.0.2.1]}
    changes:
      - {HostedZoneId: null, HostedZoneName: b.a.example.}
      - {Name: y.a.example, Comment: a}
      - {Type: TXT, TTL: 30, ResourceRecords: ['"a"']}
      - {SetIdentifier: a, Weight: 1}
      - {TTL: null, ResourceRecords: null, AliasTarget: {DNSName: <BalancerName>, HostedZoneId: <BalancerZone>}}
    read: &records {"route53:ListResourceRecordSets": {Id: <Zone>}, "route53:ListResourceRecordSets+": {Id: <Zone2>}}
  AWS::Route53::RecordSetGroup:
    base: {HostedZoneId: <Zone>, RecordSets: [{Name: x.b.a.example, Type: A, TTL: 60, ResourceRecords: [192.0.2.1]}]}
    changes:
      - {HostedZoneId: null, HostedZoneName: b.a.example.}
      - {Comment: a, RecordSets: [{Name: x.b.a.example, Type: A, TTL: 60, ResourceRecords: [192.0.2.2]}]}
    read: *records
  AWS::CertificateManager::Certificate:
    base: {DomainName: x.a.example, ValidationMethod: DNS}
    changes:
      - {DomainName: y.a.example, ValidationMethod: DNS, DomainValidationOptions: [{DomainName: y.a.example, HostedZoneId: <Zone>}]}
      - {SubjectAlternativeNames: [z.a.example]}
      - {KeyAlgorithm: EC_secp384r1}
      - *tags
    unseen: KeyAlgorithm
    read: {"acm:ListCertificates": {}, "acm:ListTagsForCertificate": {CertificateArn: <Ref>}}

  AWS::SNS::Topic:
    changes: [{TopicName: named}, {DisplayName: a}, {KmsMasterKeyId: <Key>}, {Subscription: [{Protocol: https, Endpoint: "https://hook.example/a"}]}, *tags]
    read: {"sns:GetTopicAttributes": {TopicArn: <Ref>}, "sns:ListSubscriptions": {}, "sns:ListTagsForResource": {ResourceArn: <Ref>}}
  AWS::SNS::Subscription:
    base: {TopicArn: <Topic>, Protocol: https, Endpoint: "https://hook.example/a"}
    changes:
      - {TopicArn: <Topic2>}
      - {Protocol: http, Endpoint: "http://hook.example/b"}
      - {RawMessageDelivery: true}
      - {FilterPolicy: {kind: [a]}, FilterPolicyScope: MessageBody}
    lasting: FilterPolicyScope
    read: {"sns:GetSubscriptionAttributes": {SubscriptionArn: <Ref>}}
  AWS::SNS::TopicPolicy:
    base: {Topics: [<Topic>], PolicyDocument: *open}
    changes: [{Topics: [<Topic2>]}, {PolicyDocument: *tls}]
    read: {"sns:GetTopicAttributes": {TopicArn: <Topic>}, "sns:GetTopicAttributes+": {TopicArn: <Topic2>}}
  AWS::Events::Rule:
    base: {ScheduleExpression: rate(1 day)}
    changes:
      - {Name: named, EventBusName: default}
      - {Description: a}
      - {ScheduleExpression: null, EventPattern: {source: [aws.ecs]}}
      - {State: DISABLED}
      - {RoleArn: <RoleArn>}
      - {ScheduleExpression: null, EventPattern: {source: [aws.ecs]}, Targets: [{Id: a, Arn: <Topic>}]}
      - *tags
    read: {"events:DescribeRule": {Name: <Ref>}, "events:ListTargetsByRule": {Rule: <Ref>}, "events:ListTagsForResource": {ResourceARN: <Arn>}}
  AWS::Scheduler::Schedule:
    base:
      ScheduleExpression: rate(1 day)
      FlexibleTimeWindow: {Mode: "OFF"}
      Target: &target
        Arn: arn:aws:ecs:us-east-1:000000000000:cluster/default
        RoleArn: <RoleArn>
        EcsParameters: {TaskDefinitionArn: <Definition>, NetworkConfiguration: {AwsvpcConfiguration: {Subnets: [<Subnet>]}}}
    changes:
      - {Name: named, GroupName: default}
      - {Description: a}
      - {ScheduleExpression: cron(0 3 * * ? *), ScheduleExpressionTimezone: Europe/Berlin}
      - {StartDate: "2040-01-01T00:00:00Z", EndDate: "2041-01-01T00:00:00Z", State: DISABLED}
      - {FlexibleTimeWindow: {Mode: FLEXIBLE, MaximumWindowInMinutes: 5}}
      - {Target: {<<: *target, Input: '{"cpu": "256"}'}}
    read: {"scheduler:GetSchedule": {Name: <Ref>}}

  AWS::EFS::FileSystem:
    changes:
      - {Encrypted: true, KmsKeyId: <KeyArn>}
      - {PerformanceMode: maxIO}
      - {AvailabilityZoneName: us-east-1a}
      - {ThroughputMode: provisioned, ProvisionedThroughputInMibps: 10}
      - {BackupPolicy: {Status: ENABLED}}
      - {FileSystemPolicy: *tls}
      - {LifecyclePolicies: [{TransitionToIA: AFTER_30_DAYS}]}
      - {FileSystemTags: [{Key: a, Value: b}]}
    read:
      elasticfilesystem:DescribeFileSystems: &files {FileSystemId: <Ref>}
      elasticfilesystem:DescribeBackupPolicy: *files
      elasticfilesystem:DescribeFileSystemPolicy: *files
      elasticfilesystem:DescribeLifecycleConfiguration: *files
  AWS::EFS::MountTarget:
    base: {FileSystemId: <Files>, SubnetId: <Subnet>, SecurityGroups: [<Group>]}
    changes: [{FileSystemId: <Files2>}, {SubnetId: <Subnet2>, IpAddress: 10.1.2.9}, {SecurityGroups: [<Group2>]}]
    read: {"elasticfilesystem:DescribeMountTargets": {FileSystemId: <Files>}, "elasticfilesystem:DescribeMountTargetSecurityGroups": {MountTargetId: <Ref>}}
  AWS::EFS::AccessPoint:
    base: {FileSystemId: <Files>}
    changes:
      - {FileSystemId: <Files2>, ClientToken: a}
      - {PosixUser: {Uid: "1000", Gid: "1000"}, RootDirectory: {Path: /a, CreationInfo: {OwnerUid: "1000", OwnerGid: "1000", Permissions: "0755"}}}
      - {AccessPointTags: [{Key: a, Value: b}]}
    read: {"elasticfilesystem:DescribeAccessPoints": {}}

  AWS::AutoScaling::AutoScalingGroup:
    base: {MinSize: 0, MaxSize: 1, DesiredCapacity: 0, LaunchConfigurationName: <Launch>, VPCZoneIdentifier: [<Subnet>]}
    changes:
      - {AutoScalingGroupName: named}
      - {MinSize: 1, MaxSize: 2, DesiredCapacity: 2}
      - {Cooldown: 60, HealthCheckType: ELB, HealthCheckGracePeriod: 30, NewInstancesProtectedFromScaleIn: true, CapacityRebalance: true}
      - {MaxInstanceLifetime: 86400, TerminationPolicies: [OldestInstance]}
      - {Tags: [{Key: a, Value: b, PropagateAtLaunch: true}]}
      - {LaunchConfigurationName: null, LaunchTemplate: &template {LaunchTemplateId: <Template>, Version: "1"}}
      - {LaunchConfigurationName: null, MixedInstancesPolicy: {LaunchTemplate: {LaunchTemplateSpecification: *template}}}
      - {VPCZoneIdentifier: null, AvailabilityZones: [us-east-1b]}
      - {MetricsCollection: [{Granularity: 1Minute}], NotificationConfigurations: [{TopicARN: <Topic>}]}
    unseen: MetricsCollection NotificationConfigurations
    read: {"autoscaling:DescribeAutoScalingGroups": {AutoScalingGroupNames: [<Ref>]}}
  AWS::AutoScaling::LaunchConfiguration:
    base: {ImageId: ami-1, InstanceType: t3.small}
    changes:
      - {LaunchConfigurationName: named}
      - {ImageId: ami-2, InstanceType: t3.large, IamInstanceProfile: a, KeyName: a, SecurityGroups: [<Group>], UserData: YQ==, SpotPrice: "0.1"}
      - {AssociatePublicIpAddress: true, EbsOptimized: true, InstanceMonitoring: false, MetadataOptions: {HttpTokens: required}}
      - {BlockDeviceMappings: [{DeviceName: /dev/xvda, Ebs: {VolumeSize: 30}}]}
    read: {"autoscaling:DescribeLaunchConfigurations": {}}
  AWS::AutoScaling::LifecycleHook:
    base: {AutoScalingGroupName: <Hosts>, LifecycleTransition: "autoscaling:EC2_INSTANCE_TERMINATING"}
    changes:
      - {AutoScalingGroupName: <Hosts2>}
      - {LifecycleHookName: named}
      - {LifecycleTransition: "autoscaling:EC2_INSTANCE_LAUNCHING", DefaultResult: CONTINUE, HeartbeatTimeout: 60, NotificationMetadata: a}
      - {NotificationTargetARN: <Topic>, RoleARN: <RoleArn>}
    read: {"autoscaling:DescribeLifecycleHooks": {AutoScalingGroupName: <Hosts>}}
  AWS::AutoScaling::ScalingPolicy:
    base: {AutoScalingGroupName: <Hosts>, AdjustmentType: ChangeInCapacity, ScalingAdjustment: 1}
    changes:
      - {AutoScalingGroupName: <Hosts2>}
      - {AdjustmentType: ExactCapacity, Cooldown: 60}
      - {AdjustmentType: PercentChangeInCapacity, MinAdjustmentMagnitude: 2}
      - {PolicyType: StepScaling, ScalingAdjustment: null, EstimatedInstanceWarmup: 60, MetricAggregationType: Maximum, StepAdjustments: [{ScalingAdjustment: 1}]}
      - {PolicyType: TargetTrackingScaling, TargetTrackingConfiguration: {TargetValue: 50}}
    read: {"autoscaling:DescribePolicies": {AutoScalingGroupName: <Hosts>}}
  AWS::EC2::LaunchTemplate:
    base: {LaunchTemplateData: {ImageId: ami-1}}
    changes:
      - {LaunchTemplateName: named}
      - {TagSpecifications: [{ResourceType: launch-template, Tags: [{Key: a, Value: b}]}]}
      - {LaunchTemplateData: {ImageId: ami-2, SecurityGroupIds: [<Group>]}}
      - {VersionDescription: a}
    read:
      ec2:DescribeLaunchTemplates: {}
      ec2:DescribeLaunchTemplateVersions: {LaunchTemplateId: <Ref>, LaunchTemplateVersion: [<LatestVersionNumber>]}
  AWS::WAFv2::IPSet:
    base: {Name: a, Scope: REGIONAL, IPAddressVersion: IPV4, Addresses: [10.0.0.0/8]}
    changes:
      - {Name: b, Scope: REGIONAL, IPAddressVersion: IPV6, Addresses: []}
      - {Description: a, Addresses: [10.1.0.0/16]}
      - *tags
    read:
      wafv2:GetIPSet: {Name: a, Scope: REGIONAL, Id: <Id>}
      wafv2:ListTagsForResource: {ResourceARN: <Arn>}
  AWS::WAFv2::WebACL:
    base: {Name: a, Scope: REGIONAL, DefaultAction: {Allow: {}}, VisibilityConfig: *visible}
    changes:
      - {Name: b, Scope: REGIONAL}
      - {Description: a, DefaultAction: {Block: {}}, VisibilityConfig: {MetricName: b, CloudWatchMetricsEnabled: false, SampledRequestsEnabled: false}}
      - Rules:
          - {Name: a, Priority: "1", Action: {Block: {}}, VisibilityConfig: *visible, Statement: {IPSetReferenceStatement: {Arn: <AddressesArn>}}}
          - Name: b
            Priority: 2
            Action: {Block: {}}
            VisibilityConfig: *visible
            Statement:
              ByteMatchStatement:
                {SearchString: /admin, FieldToMatch: {UriPath: {}}, PositionalConstraint: STARTS_WITH, TextTransformations: [{Priority: 0, Type: NONE}]}
      - *tags
    read:
      wafv2:GetWebACL: {Name: a, Scope: REGIONAL, Id: <Id>}
      wafv2:ListTagsForResource: {ResourceARN: <Arn>}
  AWS::WAFv2::WebACLAssociation:
    base: {ResourceArn: <Balancer>, WebACLArn: <AclArn>}
    changes:
      - {ResourceArn: <Balancer2>}
      - {WebACLArn: <AclArn2>}
    read: {"wafv2:GetWebACLForResource": {ResourceArn: <Balancer>}}
