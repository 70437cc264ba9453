# The values of `$name` in resources/. Each is [operation, request, expression], the output of a command, or a JSON document.
trust: {Version: "2012-10-17", Statement: [{Effect: Allow, Principal: {Service: ecs-tasks.amazonaws.com}, Action: "sts:AssumeRole"}]}
trust2: {Version: "2012-10-17", Statement: [{Effect: Allow, Principal: {Service: ec2.amazonaws.com}, Action: "sts:AssumeRole"}]}
allow: {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "ecs:*", Resource: "*"}]}
allow2: {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "logs:*", Resource: "*"}]}
account: [sts:GetCallerIdentity, {}, Account]
grant: {Version: "2012-10-17", Statement: [{Effect: Allow, Principal: {AWS: "arn:aws:iam::$account:root"}, Action: "*", Resource: "*"}]}
grant2: {Version: "2012-10-17", Statement: [{Sid: Two, Effect: Allow, Principal: {AWS: "arn:aws:iam::$account:root"}, Action: "*", Resource: "*"}]}
role: [iam:CreateRole, {RoleName: first, AssumeRolePolicyDocument: $trust}, Role.Arn]
role2: [iam:CreateRole, {RoleName: second, AssumeRolePolicyDocument: $trust}, Role.Arn]
role_name: [iam:CreateRole, {RoleName: third, AssumeRolePolicyDocument: $trust}, RoleName]
user: [iam:CreateUser, {UserName: first}, UserName]
policy: [iam:CreatePolicy, {PolicyName: first, PolicyDocument: $allow}, Policy.Arn]
policy2: [iam:CreatePolicy, {PolicyName: second, PolicyDocument: $allow}, Policy.Arn]
issuer: [iam:CreateOpenIDConnectProvider, {Url: "https://first.example", ClientIDList: [first]}, OpenIDConnectProviderArn]
profile: [iam:CreateInstanceProfile, {InstanceProfileName: first}, InstanceProfileName]
key: [kms:CreateKey, {}, KeyMetadata.Arn]
key2: [kms:CreateKey, {}, KeyMetadata.Arn]
key_id: [kms:DescribeKey, {KeyId: $key}, KeyMetadata.KeyId]
key_id2: [kms:DescribeKey, {KeyId: $key2}, KeyMetadata.KeyId]
secret: [secretsmanager:CreateSecret, {Name: ecr-pullthroughcache/first, SecretString: '{"username": "a", "accessToken": "b"}'}, ARN]
secret2: [secretsmanager:CreateSecret, {Name: ecr-pullthroughcache/second, SecretString: '{"username": "a", "accessToken": "b"}'}, ARN]
log_group: [logs:CreateLogGroup, {logGroupName: /first}, logGroupName]
topic: [sns:CreateTopic, {Name: first}, TopicArn]
topic2: [sns:CreateTopic, {Name: second}, TopicArn]
alarm:
  - monitoring:PutMetricAlarm
  - &alarm {AlarmName: first, Namespace: App, MetricName: m, Statistic: Sum, Period: 60, EvaluationPeriods: 1, Threshold: 1, ComparisonOperator: GreaterThanThreshold}
  - AlarmName
alarm2: [monitoring:PutMetricAlarm, {<<: *alarm, AlarmName: second}, AlarmName]

vpc: [ec2:CreateVpc, {CidrBlock: 10.20.0.0/16, AmazonProvidedIpv6CidrBlock: true}, Vpc.VpcId]
vpc2: [ec2:CreateVpc, {CidrBlock: 10.21.0.0/16}, Vpc.VpcId]
subnet: [ec2:CreateSubnet, {VpcId: $vpc, CidrBlock: 10.20.1.0/24, AvailabilityZone: us-east-1a}, Subnet.SubnetId]
subnet2: [ec2:CreateSubnet, {VpcId: $vpc, CidrBlock: 10.20.2.0/24, AvailabilityZone: us-east-1b}, Subnet.SubnetId]
zone_id: [ec2:DescribeAvailabilityZones, {}, "AvailabilityZones[1].ZoneId"]
group: [ec2:CreateSecurityGroup, {VpcId: $vpc, GroupName: first, Description: first}, GroupId]
group2: [ec2:CreateSecurityGroup, {VpcId: $vpc, GroupName: second, Description: second}, GroupId]
routes: [ec2:CreateRouteTable, {VpcId: $vpc}, RouteTable.RouteTableId]
routes2: [ec2:CreateRouteTable, {VpcId: $vpc}, RouteTable.RouteTableId]
acl: [ec2:CreateNetworkAcl, {VpcId: $vpc}, NetworkAcl.NetworkAclId]
gateway: [ec2:CreateInternetGateway, {}, InternetGateway.InternetGatewayId]
egress_gateway: [ec2:CreateEgressOnlyInternetGateway, {VpcId: $vpc}, EgressOnlyInternetGateway.EgressOnlyInternetGatewayId]
nat: [ec2:CreateNatGateway, {SubnetId: $subnet, ConnectivityType: private}, NatGateway.NatGatewayId]
nat2: [ec2:CreateNatGateway, {SubnetId: $subnet, ConnectivityType: private}, NatGateway.NatGatewayId]
address: [ec2:AllocateAddress, {}, AllocationId]
ipv6_range: [ec2:DescribeVpcs, {VpcIds: [$vpc]}, "Vpcs[0].Ipv6CidrBlockAssociationSet[0].Ipv6CidrBlock"]
template: [ec2:CreateLaunchTemplate, {LaunchTemplateName: first, LaunchTemplateData: {ImageId: ami-1}}, LaunchTemplate.LaunchTemplateId]
launch_configuration: [autoscaling:CreateLaunchConfiguration, {LaunchConfigurationName: first, ImageId: ami-1, InstanceType: t3.micro}, LaunchConfigurationName]
hosts:
  - autoscaling:CreateAutoScalingGroup
  - {AutoScalingGroupName: first, MinSize: 0, MaxSize: 9, LaunchConfigurationName: $launch_configuration, VPCZoneIdentifier: $subnet}
  - AutoScalingGroupName
hosts_arn: [autoscaling:DescribeAutoScalingGroups, {AutoScalingGroupNames: [$hosts]}, "AutoScalingGroups[0].AutoScalingGroupARN"]
ssh_key: {shell: "ssh-keygen -q -t ed25519 -N '' -f ssh && head -c -1 ssh.pub"}

private_key: {shell: "openssl genpkey -algorithm ec -pkeyopt ec_paramgen_curve:P-256"}
pem: {shell: "echo '$private_key' | openssl req -x509 -key /dev/stdin -subj /CN=a.example -addext subjectAltName=DNS:a.example"}
pem2: {shell: "echo '$private_key' | openssl req -x509 -key /dev/stdin -subj /CN=a.example -addext subjectAltName=DNS:a.example"}
certificate: [acm:ImportCertificate, {Certificate: $pem, PrivateKey: $private_key}, CertificateArn]
certificate2: [acm:ImportCertificate, {Certificate: $pem2, PrivateKey: $private_key}, CertificateArn]
balancer: [elasticloadbalancing:CreateLoadBalancer, {Name: first, Subnets: [$subnet, $subnet2]}, "LoadBalancers[0].LoadBalancerArn"]
blue: [elasticloadbalancing:CreateTargetGroup, &targets {Name: blue, Protocol: HTTP, Port: 80, VpcId: $vpc, TargetType: ip}, &arn "TargetGroups[0].TargetGroupArn"]
green: [elasticloadbalancing:CreateTargetGroup, {<<: *targets, Name: green}, *arn]
targets: [elasticloadbalancing:CreateTargetGroup, {<<: *targets, Name: first}, *arn]
targets2: [elasticloadbalancing:CreateTargetGroup, {<<: *targets, Name: second}, *arn]
listener:
  - elasticloadbalancing:CreateListener
  - &listener {LoadBalancerArn: $balancer, Protocol: HTTPS, Port: 18443, Certificates: [{CertificateArn: $certificate}], DefaultActions: [{Type: forward, TargetGroupArn: $blue}]}
  - Listeners[0].ListenerArn
listener2: [elasticloadbalancing:CreateListener, {<<: *listener, Port: 18444}, "Listeners[0].ListenerArn"]
rule:
  - elasticloadbalancing:CreateRule
  - &rule
    ListenerArn: $listener
    Priority: 1
    Conditions: [{Field: path-pattern, Values: [/]}]
    Actions: [{Type: forward, ForwardConfig: {TargetGroups: [{TargetGroupArn: $blue, Weight: 1}, {TargetGroupArn: $green, Weight: 0}]}}]
  - Rules[0].RuleArn
rule2: [elasticloadbalancing:CreateRule, {<<: *rule, Priority: 2}, "Rules[0].RuleArn"]
routed: [elasticloadbalancing:CreateRule, {<<: *rule, Priority: 3, Actions: [{Type: forward, TargetGroupArn: $targets}]}, "Actions[0].TargetGroupArn"]
routed2: [elasticloadbalancing:CreateRule, {<<: *rule, Priority: 4, Actions: [{Type: forward, TargetGroupArn: $targets2}]}, "Actions[0].TargetGroupArn"]
web_acl:
  - wafv2:CreateWebACL
  - {Name: first, Scope: REGIONAL, DefaultAction: {Allow: {}}, VisibilityConfig: {SampledRequestsEnabled: false, CloudWatchMetricsEnabled: false, MetricName: m}}
  - Summary.ARN
zone: [route53:CreateHostedZone, {Name: first.example, CallerReference: first}, HostedZone.Id]
private_zone: [route53:CreateHostedZone, {Name: second.example, CallerReference: second, VPC: {VPCRegion: us-east-1, VPCId: $vpc}}, HostedZone.Id]
balancer_name: [elasticloadbalancing:DescribeLoadBalancers, {LoadBalancerArns: [$balancer]}, "LoadBalancers[0].DNSName"]
balancer_zone: [elasticloadbalancing:DescribeLoadBalancers, {LoadBalancerArns: [$balancer]}, "LoadBalancers[0].CanonicalHostedZoneId"]

namespace_operation: [servicediscovery:CreatePrivateDnsNamespace, {Name: first.local, Vpc: $vpc}, OperationId]
namespace_id: [servicediscovery:GetOperation, {OperationId: $namespace_operation}, Operation.Targets.NAMESPACE]
namespace: [servicediscovery:GetNamespace, {Id: $namespace_id}, Namespace.Arn]
registry: [servicediscovery:CreateService, {Name: first, NamespaceId: $namespace_id, DnsConfig: {DnsRecords: [{Type: SRV, TTL: 1}]}}, Service.Arn]
file_system: [elasticfilesystem:CreateFileSystem, {CreationToken: first}, FileSystemId]
access_point: [elasticfilesystem:CreateAccessPoint, {FileSystemId: $file_system}, AccessPointId]

provider: [ecs:CreateCapacityProvider, {name: first, autoScalingGroupProvider: {autoScalingGroupArn: $hosts_arn}}, capacityProvider.capacityProviderArn]
cluster: [ecs:CreateCluster, {clusterName: first, capacityProviders: [FARGATE, FARGATE_SPOT]}, cluster.clusterArn]
provider_name: [ecs:DescribeCapacityProviders, {capacityProviders: [$provider]}, "capacityProviders[0].name"]
daemon_cluster: [ecs:CreateCluster, {clusterName: second, capacityProviders: [$provider_name]}, cluster.clusterArn]
instance: [ecs:ListContainerInstances, {}, "containerInstanceArns[0]"]
definition:
  - ecs:RegisterTaskDefinition
  - &definition
    family: first
    networkMode: awsvpc
    requiresCompatibilities: [EC2, FARGATE]
    cpu: "256"
    memory: "512"
    containerDefinitions: [{name: web, image: "sample:v1", stopTimeout: 2, portMappings: [{name: http, containerPort: 8080}, {name: admin, containerPort: 8081}]}]
  - taskDefinition.taskDefinitionArn
definition2: [ecs:RegisterTaskDefinition, *definition, taskDefinition.taskDefinitionArn]
ebs_definition: [ecs:RegisterTaskDefinition, {<<: *definition, family: ebs, volumes: [{name: data, configuredAtLaunch: true}]}, taskDefinition.taskDefinitionArn]
express_definition:
  - ecs:RegisterTaskDefinition
  - {<<: *definition, family: express, containerDefinitions: [{name: Main, image: "sample:v1", portMappings: [{name: http, containerPort: 8080}]}]}
  - taskDefinition.taskDefinitionArn
daemon_definition: [ecs:RegisterDaemonTaskDefinition, &daemon {family: agent, containerDefinitions: [{name: agent, image: "sample:v1", memory: 32}]}, daemonTaskDefinitionArn]
daemon_definition2: [ecs:RegisterDaemonTaskDefinition, *daemon, daemonTaskDefinitionArn]
service:
  - ecs:CreateService
  - &service {serviceName: first, taskDefinition: $definition, desiredCount: 0, networkConfiguration: {awsvpcConfiguration: {subnets: [$subnet]}}}
  - serviceName
service2: [ecs:CreateService, {<<: *service, serviceName: second}, serviceName]
code_deploy_service:
  - ecs:CreateService
  - {<<: *service, serviceName: third, deploymentController: {type: CODE_DEPLOY}, loadBalancers: [{targetGroupArn: $blue, containerName: web, containerPort: 8080}]}
  - serviceName
scalable:
  - application-autoscaling:RegisterScalableTarget
  - {ServiceNamespace: ecs, ScalableDimension: "ecs:service:DesiredCount", ResourceId: service/default/$service2, MinCapacity: 0, MaxCapacity: 9}
  - ResourceId
application: [codedeploy:CreateApplication, {applicationName: first, computePlatform: ECS}, applicationName]
green_name: [elasticloadbalancing:DescribeTargetGroups, {TargetGroupArns: [$green]}, "TargetGroups[0].TargetGroupName"]
event_rule: [events:PutRule, {Name: first, EventPattern: '{"source": ["aws.ecs"]}', State: DISABLED}, Name]

host: [ecs:DescribeContainerInstances, {containerInstances: [$instance], include: [CONTAINER_INSTANCE_HEALTH]}, "containerInstances[0].status"]
deployment: [ecs:ListServiceDeployments, {service: $service}, "serviceDeployments[0].serviceDeploymentArn"]
revision: [ecs:DescribeServiceDeployments, {serviceDeploymentArns: [$deployment]}, "serviceDeployments[0].targetServiceRevision.arn"]
revision_definition: [ecs:DescribeServiceRevisions, {serviceRevisionArns: [$revision]}, "serviceRevisions[0].taskDefinition"]
session: [sts:AssumeRole, {RoleArn: $assumable, RoleSessionName: first}, AssumedRoleUser.Arn]
account_trust: {Version: "2012-10-17", Statement: [{Effect: Allow, Principal: {AWS: "arn:aws:iam::$account:root"}, Action: "sts:AssumeRole"}]}
assumable: [iam:CreateRole, {RoleName: fourth, AssumeRolePolicyDocument: $account_trust}, Role.Arn]
