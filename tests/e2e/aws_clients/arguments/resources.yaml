# The Terraform resources that Roadstead serves, without the prefix `aws_`. check.py applies them in three steps: create, change and clear.
#
#   a -> b        The value changes. The last step removes the outermost optional argument or block that contains it.
#   a => b        The value changes. It stays in the last step, and so do the blocks around it.
#   $vpc.a.id     A reference.
#   _only         The steps in which a nested block exists.
#   _after        References that only order the resources.
#   _import       The format of the import ID, if it is not `{id}`. False if the resource cannot be imported.
#   _unreadable   The arguments that an import cannot read from AWS either.
#   _unclearable  The arguments whose removal the provider does not send or read back.
#   _ignored      The arguments that another resource manages.
#   _provider     The first major version of the provider that can apply the resource.
#
# Every resource also gets tags that change. A mapping or list in a string argument is encoded as JSON.

# IAM
iam_role.a:
  name: a
  assume_role_policy: &trust
    Version: "2012-10-17"
    Statement: [{Sid: A -> B, Effect: Allow, Action: "sts:AssumeRole", Principal: {Service: ecs-tasks.amazonaws.com}}]
iam_role.b: {name: b, assume_role_policy: *trust}
iam_policy.a:
  name: a
  path: /shop/
  description: a
  policy: &policy {Version: "2012-10-17", Statement: [{Effect: Allow, Action: "ecs:List* -> ecs:Describe*", Resource: "*"}]}
iam_policy.b: {name: b, policy: *policy}
iam_policy.exclusive: {name: exclusive, policy: *policy}
iam_role.full:
  name: full
  path: /shop/
  assume_role_policy: *trust
  description: a -> b
  max_session_duration: 7200 -> 10800
  permissions_boundary: &policies $iam_policy.a.arn -> $iam_policy.b.arn
  managed_policy_arns: [*policies]
  inline_policy: {name: a -> b, policy: *policy}
iam_role_policy.a: {name: a, role: $iam_role.a.name, policy: *policy}
iam_role_policy_attachment.a: {role: $iam_role.a.name, policy_arn: $iam_policy.a.arn, _import: "{role}/{policy_arn}"}
iam_user.a: {name: a}
iam_user.full: {name: full, path: /a/ -> /b/, permissions_boundary: *policies}
iam_user_policy.a: {name: a, user: $iam_user.a.name, policy: *policy}
iam_user_policy_attachment.a: {user: $iam_user.a.name, policy_arn: $iam_policy.a.arn, _import: "{user}/{policy_arn}"}
iam_user.b: {name: b}
iam_policy_attachment.a:
  name: a
  policy_arn: $iam_policy.exclusive.arn
  roles: [$iam_role.a.name => $iam_role.b.name]
  users: [$iam_user.a.name -> $iam_user.b.name]
  _import: false
# An import needs GetAccessKeyLastUsed, but Roadstead does not record the use of keys.
iam_access_key.a: {user: $iam_user.a.name, status: Active -> Inactive, _import: false}
iam_openid_connect_provider.a:
  url: https://login.example
  client_id_list: [a -> b]
  thumbprint_list: [aaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaaa -> bbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbbb]
iam_instance_profile.a: {name: a, role: $iam_role.a.name -> $iam_role.b.name}
iam_service_linked_role.a: {aws_service_name: ecs.amazonaws.com, description: a -> b}

# Keys, secrets and certificates
kms_key.a: {tags: {}}
kms_key.b: {tags: {}}
kms_key.full:
  description: a -> b
  enable_key_rotation: false -> true
  rotation_period_in_days: null -> 120
  policy: &resource_policy
    Version: "2012-10-17"
    Statement: [{Sid: A -> B, Effect: Allow, Action: "*", Resource: "*", Principal: {AWS: $iam_role.a.arn}}]
kms_key.disabled: {is_enabled: true -> false, tags: {}}
kms_key_policy.a: {key_id: $kms_key.b.id, policy: *resource_policy}
kms_alias.a: {name: alias/a, target_key_id: $kms_key.a.id -> $kms_key.b.id}
secretsmanager_secret.a: {name: ecr-pullthroughcache/a}
secretsmanager_secret.b: {name: ecr-pullthroughcache/b}
secretsmanager_secret.full:
  {name: full, _unclearable: kms_key_id, description: a -> b, kms_key_id: &keys $kms_key.a.arn -> $kms_key.b.arn, policy: *resource_policy}
secretsmanager_secret_version.a:
  secret_id: $secretsmanager_secret.a.id
  secret_string: {username: a, accessToken: a}
  version_stages: [AWSCURRENT, a -> b]
secretsmanager_secret_version.b: {secret_id: $secretsmanager_secret.b.id, secret_string: {username: b, accessToken: b}}
secretsmanager_secret_policy.a:
  {secret_arn: $secretsmanager_secret.a.arn, policy: *resource_policy, block_public_policy: false -> true, _unreadable: block_public_policy}
ssm_parameter.secure: {name: /shop/secure, type: SecureString, value: a => b, description: a -> b, key_id: *keys, tier: Standard -> Advanced}
ssm_parameter.plain: {name: plain, type: String -> StringList, insecure_value: a => b, _unreadable: insecure_value value}
acm_certificate.a: &certificate
  certificate_body: ${file("a.pem")} => ${file("b.pem")}
  private_key: ${file("a.key")} => ${file("b.key")}
  certificate_chain: ${file("a.pem")} -> ${file("b.pem")}
  _unreadable: certificate_body private_key certificate_chain
acm_certificate.b: *certificate
acm_certificate.c: *certificate
acm_certificate.requested: {domain_name: shop.example, subject_alternative_names: [www.shop.example], validation_method: DNS}

# Networks
vpc.a: {cidr_block: 10.0.0.0/16}
vpc.b: {cidr_block: 10.1.0.0/16, assign_generated_ipv6_cidr_block: true}
vpc.full:
  cidr_block: 10.2.0.0/16
  assign_generated_ipv6_cidr_block: false -> true
  enable_dns_hostnames: true -> false
  enable_dns_support: true -> false
  enable_network_address_usage_metrics: false -> true
vpc_ipv4_cidr_block_association.a: {vpc_id: $vpc.b.id, cidr_block: 10.3.0.0/16}
subnet.a: {vpc_id: $vpc.a.id, cidr_block: 10.0.1.0/24, availability_zone: eu-west-1a}
subnet.b: {vpc_id: $vpc.a.id, cidr_block: 10.0.2.0/24, availability_zone: eu-west-1b}
subnet.c: {vpc_id: $vpc.a.id, cidr_block: 10.0.3.0/24, availability_zone: eu-west-1c}
subnet.full:
  vpc_id: $vpc.b.id
  cidr_block: 10.1.1.0/24
  ipv6_cidr_block: ${cidrsubnet(aws_vpc.b.ipv6_cidr_block, 8, 1)}
  assign_ipv6_address_on_creation: false -> true
  enable_dns64: false -> true
  enable_resource_name_dns_a_record_on_launch: false -> true
  enable_resource_name_dns_aaaa_record_on_launch: false -> true
  map_public_ip_on_launch: false -> true
  private_dns_hostname_type_on_launch: ip-name -> resource-name
internet_gateway.a: {vpc_id: $vpc.a.id}
internet_gateway.moved: {vpc_id: $vpc.b.id -> $vpc.full.id}
egress_only_internet_gateway.a: {vpc_id: $vpc.a.id}
eip.a: {domain: vpc}
eip.b: {domain: vpc}
eip.c: {domain: vpc}
eip.d: {domain: vpc}
eip.e: {domain: vpc}
nat_gateway.a: {subnet_id: $subnet.a.id, allocation_id: $eip.a.id, secondary_allocation_ids: [$eip.b.id -> $eip.c.id]}
nat_gateway.private: {subnet_id: $subnet.a.id, connectivity_type: private, secondary_private_ip_addresses: [10.0.1.20 -> 10.0.1.21]}
nat_gateway.regional:
  _provider: 6
  _unreadable: secondary_allocation_ids secondary_private_ip_addresses
  availability_mode: regional
  vpc_id: $vpc.a.id
  availability_zone_address: {availability_zone: eu-west-1a => eu-west-1b, allocation_ids: [$eip.d.id => $eip.e.id]}
route_table.a: {vpc_id: $vpc.a.id}
route_table.b: {vpc_id: $vpc.a.id, route: [{cidr_block: 192.0.2.0/24 -> 0.0.0.0/0, gateway_id: $internet_gateway.a.id}]}
route.ipv4:
  route_table_id: $route_table.a.id
  destination_cidr_block: 0.0.0.0/0
  gateway_id: $internet_gateway.a.id => null
  nat_gateway_id: null => $nat_gateway.a.id
  _import: "{route_table_id}_{destination_cidr_block}"
route.peering:
  <<: &route {route_table_id: $route_table.a.id, _import: "{route_table_id}_{destination_cidr_block}"}
  destination_cidr_block: 10.10.0.0/16
  transit_gateway_id: tgw-0a => null
  vpc_peering_connection_id: null => pcx-0a
route.carrier: {<<: *route, destination_cidr_block: 10.11.0.0/16, carrier_gateway_id: cagw-0a => null, local_gateway_id: null => lgw-0a}
route.interface:
  <<: *route
  destination_cidr_block: 10.12.0.0/16
  core_network_arn: arn:aws:networkmanager::000000000000:core-network/core-network-0a => null
  network_interface_id: null => eni-0a
route.ipv6:
  route_table_id: $route_table.a.id
  destination_ipv6_cidr_block: ::/0
  gateway_id: $internet_gateway.a.id => null
  egress_only_gateway_id: null => $egress_only_internet_gateway.a.id
  _import: "{route_table_id}_{destination_ipv6_cidr_block}"
route_table_association.a:
  {subnet_id: $subnet.a.id, route_table_id: &tables $route_table.a.id -> $route_table.b.id, _import: "{subnet_id}/{route_table_id}"}
network_acl.a: {vpc_id: $vpc.a.id}
network_acl.full:
  vpc_id: $vpc.a.id
  subnet_ids: &subnets [$subnet.a.id, $subnet.b.id -> $subnet.c.id]
  ingress: &entries [{rule_no: 100 -> 200, action: allow, protocol: "-1", cidr_block: 0.0.0.0/0, from_port: 0, to_port: 0}]
  egress: *entries
network_acl_rule.a:
  network_acl_id: $network_acl.a.id
  rule_number: 100
  rule_action: allow
  protocol: "-1"
  cidr_block: 0.0.0.0/0
  _import: "{network_acl_id}:100:-1:false"
network_acl_rule.filter:
  network_acl_id: $network_acl.a.id
  rule_number: 90
  rule_action: deny
  protocol: tcp
  cidr_block: 10.0.0.0/8
  from_port: 22
  to_port: 23
  _import: "{network_acl_id}:90:6:false"
  _unreadable: protocol
vpc_peering_connection.a:
  vpc_id: $vpc.a.id
  peer_vpc_id: $vpc.b.id
  auto_accept: true
  requester: {allow_remote_vpc_dns_resolution: true => false}
  accepter: {allow_remote_vpc_dns_resolution: false => true}
vpc_dhcp_options.a: {domain_name: shop.example, domain_name_servers: [AmazonProvidedDNS], ntp_servers: [10.0.0.1, 10.0.0.2]}
vpc_dhcp_options.b: {domain_name: other.example}
vpc_dhcp_options_association.a: {vpc_id: $vpc.a.id, dhcp_options_id: $vpc_dhcp_options.a.id => $vpc_dhcp_options.b.id, _import: "{vpc_id}"}
ec2_managed_prefix_list.a: {name: a => b, address_family: IPv4, max_entries: 2 => 3, entry: [{cidr: 192.0.2.0/24 => 198.51.100.0/24, description: a => b}]}
ec2_managed_prefix_list.b: {name: c, address_family: IPv6, max_entries: 1, _ignored: entry}
ec2_managed_prefix_list_entry.a: {prefix_list_id: $ec2_managed_prefix_list.b.id, cidr: "2001:db8::/32", _import: "{prefix_list_id},{cidr}"}
security_group.a: {name: a, vpc_id: $vpc.a.id}
security_group.b: {name: b, vpc_id: $vpc.a.id}
security_group.full:
  name: full
  vpc_id: $vpc.a.id
  ingress: &rules
    - {protocol: tcp -> udp, from_port: 80 -> 81, to_port: 90 -> 91, cidr_blocks: [10.0.0.0/8 -> 10.0.0.0/16], description: a -> b}
    - {protocol: "-1", from_port: 0, to_port: 0, self: false -> true, security_groups: &groups [$security_group.a.id -> $security_group.b.id]}
  egress: *rules
security_group_rule.a:
  security_group_id: $security_group.b.id
  type: ingress
  protocol: tcp
  from_port: 22
  to_port: 22
  cidr_blocks: [10.0.0.0/8]
  description: a -> b
  _import: "{security_group_id}_ingress_tcp_22_22_10.0.0.0/8"
vpc_security_group_ingress_rule.ipv4: &ipv4_rule
  security_group_id: $security_group.a.id
  ip_protocol: tcp => udp
  from_port: 80 => 81
  to_port: 90 => 91
  cidr_ipv4: 10.0.0.0/8 => 10.0.0.0/16
  description: a -> b
vpc_security_group_ingress_rule.ipv6: &ipv6_rule {security_group_id: $security_group.a.id, ip_protocol: "-1", cidr_ipv6: "fd00::/8 => fd00::/16"}
vpc_security_group_ingress_rule.list: &list_rule {security_group_id: $security_group.a.id, ip_protocol: "-1", prefix_list_id: pl-0000000a => pl-0000000b}
vpc_security_group_ingress_rule.group: &group_rule
  {security_group_id: $security_group.a.id, ip_protocol: "-1", referenced_security_group_id: $security_group.a.id => $security_group.b.id}
vpc_security_group_egress_rule.ipv4: *ipv4_rule
vpc_security_group_egress_rule.ipv6: *ipv6_rule
vpc_security_group_egress_rule.list: *list_rule
vpc_security_group_egress_rule.group: *group_rule
vpc_endpoint.gateway: {vpc_id: $vpc.a.id, service_name: com.amazonaws.eu-west-1.s3, route_table_ids: [*tables]}
vpc_endpoint.interface:
  vpc_id: $vpc.a.id
  service_name: com.amazonaws.eu-west-1.logs
  vpc_endpoint_type: Interface
  private_dns_enabled: false -> true
  ip_address_type: ipv4 -> dualstack
  dns_options: {dns_record_ip_type: ipv4 -> dualstack}
  subnet_ids: *subnets
  security_group_ids: *groups
flow_log.a: {vpc_id: $vpc.a.id, traffic_type: ALL, iam_role_arn: $iam_role.a.arn, log_destination: $cloudwatch_log_group.a.arn}
ec2_tag.a: {resource_id: $vpc.a.default_security_group_id, key: team, value: a -> b}
vpc.adopted: {cidr_block: 10.4.0.0/16}
subnet.adopted: {vpc_id: $vpc.adopted.id, cidr_block: 10.4.1.0/24}
internet_gateway.detached: {}
internet_gateway_attachment.a: {internet_gateway_id: $internet_gateway.detached.id, vpc_id: $vpc.adopted.id}
default_security_group.a:
  vpc_id: $vpc.adopted.id
  ingress: &default_rules [{protocol: tcp, from_port: 80, to_port: 80 -> 81, self: true}]
  egress: *default_rules
default_route_table.a:
  default_route_table_id: $vpc.adopted.default_route_table_id
  route: [{cidr_block: 192.0.2.0/24 -> 0.0.0.0/0, gateway_id: $internet_gateway_attachment.a.internet_gateway_id}]
  _import: "{vpc_id}"
default_network_acl.a: {default_network_acl_id: $vpc.adopted.default_network_acl_id, subnet_ids: [$subnet.adopted.id], ingress: *entries, egress: *entries}
network_acl.b: {vpc_id: $vpc.b.id}
network_acl_association.a: {network_acl_id: $network_acl.b.id, subnet_id: $subnet.full.id}
vpc_endpoint.plain: {vpc_id: $vpc.a.id, service_name: com.amazonaws.eu-west-1.dynamodb}
vpc_endpoint_route_table_association.a:
  {vpc_endpoint_id: $vpc_endpoint.plain.id, route_table_id: $route_table.a.id, _import: "{vpc_endpoint_id}/{route_table_id}"}

# EC2 capacity
key_pair.a:
  {key_name: a, public_key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA, _unreadable: public_key}
launch_template.a: {name: plain, image_id: ami-0000000a}
launch_template.full:
  name: full
  update_default_version: true
  description: a -> b
  disable_api_stop: false -> true
  disable_api_termination: false -> true
  ebs_optimized: false -> true
  image_id: ami-0000000a => ami-0000000b
  instance_initiated_shutdown_behavior: stop -> terminate
  instance_type: t3.small -> t3.large
  kernel_id: aki-a -> aki-b
  key_name: a -> b
  ram_disk_id: ari-a -> ari-b
  user_data: YQ== -> Yg==
  vpc_security_group_ids: *groups
  block_device_mappings: {device_name: /dev/xvda -> /dev/xvdb, ebs: {volume_size: 30 -> 40, volume_type: gp2 -> gp3}}
  capacity_reservation_specification: {capacity_reservation_preference: open -> none}
  cpu_options: {core_count: 1 -> 2}
  enclave_options: {enabled: false -> true}
  hibernation_options: {configured: false -> true}
  iam_instance_profile: {name: a -> b}
  instance_market_options: {market_type: spot, spot_options: {max_price: 0.1 -> 0.2}}
  license_specification: {license_configuration_arn: &roles $iam_role.a.arn -> $iam_role.b.arn}
  maintenance_options: {auto_recovery: default -> disabled}
  metadata_options: {http_tokens: optional -> required, http_put_response_hop_limit: 1 -> 2}
  monitoring: {enabled: false -> true}
  network_interfaces: {security_groups: *groups, ipv4_addresses: [10.0.1.5 -> 10.0.1.6], ipv4_prefixes: [10.0.1.16/28 -> 10.0.1.32/28]}
  network_performance_options: {bandwidth_weighting: vpc-1 -> ebs-1}
  placement: {tenancy: default -> dedicated}
  private_dns_name_options: {hostname_type: ip-name -> resource-name}
  tag_specifications: {resource_type: instance -> volume, tags: {team: a -> b}}
launch_template.flexible:
  name: flexible
  security_group_names: [a -> b]
  instance_requirements: {vcpu_count: {min: 1 => 2}, memory_mib: {min: 512 -> 1024}, cpu_manufacturers: [amd -> intel]}
launch_configuration.a: {name: a, image_id: ami-0000000a, instance_type: t3.small}
launch_configuration.b: {name: b, image_id: ami-0000000a, instance_type: t3.large}
autoscaling_group.a:
  name: a
  wait_for_capacity_timeout: "0"
  min_size: 0
  max_size: 1
  availability_zones: [eu-west-1a => eu-west-1b]
  launch_configuration: $launch_configuration.a.name => $launch_configuration.b.name
autoscaling_group.full:
  name: full
  wait_for_capacity_timeout: "0"
  min_size: 0 -> 1
  max_size: 2 -> 3
  desired_capacity: 1 -> 2
  context: a -> b
  desired_capacity_type: units -> vcpu
  placement_group: a -> b
  suspended_processes: [AZRebalance -> HealthCheck]
  target_group_arns: [$lb_target_group.c.arn -> $lb_target_group.d.arn]
  availability_zone_distribution: {capacity_distribution_strategy: balanced-best-effort -> balanced-only}
  capacity_reservation_specification: {capacity_reservation_preference: default -> none}
  instance_refresh: {strategy: Rolling, preferences: {min_healthy_percentage: 50 -> 60}}
  warm_pool: {max_group_prepared_capacity: 2 -> 3, min_size: 0 -> 1, pool_state: Stopped -> Running, instance_reuse_policy: {reuse_on_scale_in: false -> true}}
  _unreadable: instance_refresh
  capacity_rebalance: false -> true
  default_cooldown: 100 -> 200
  default_instance_warmup: 10 -> 20
  enabled_metrics: [GroupMinSize -> GroupMaxSize]
  health_check_grace_period: 10 -> 20
  health_check_type: EC2 -> ELB
  max_instance_lifetime: 86400 -> 172800
  protect_from_scale_in: false -> true
  service_linked_role_arn: *roles
  termination_policies: [OldestInstance -> NewestInstance]
  vpc_zone_identifier: *subnets
  instance_maintenance_policy: {min_healthy_percentage: 50 -> 90, max_healthy_percentage: 110 -> 120}
  launch_template: {id: $launch_template.a.id => $launch_template.full.id, version: $Default -> $Latest}
  tag: {key: a -> b, value: a -> b, propagate_at_launch: false -> true}
autoscaling_group.mixed:
  name: mixed
  wait_for_capacity_timeout: "0"
  min_size: 0
  max_size: 1
  vpc_zone_identifier: *subnets
  traffic_source: {type: elbv2, identifier: $lb_target_group.c.arn -> $lb_target_group.d.arn}
  mixed_instances_policy:
    instances_distribution: {on_demand_base_capacity: 1 -> 2}
    launch_template: {launch_template_specification: {launch_template_id: $launch_template.a.id}, override: {instance_type: t3.small => t3.large}}
autoscaling_policy.simple:
  <<: &group_part {autoscaling_group_name: $autoscaling_group.a.name, _import: "a/{name}"}
  name: simple
  adjustment_type: ChangeInCapacity => PercentChangeInCapacity
  scaling_adjustment: 1 => 2
  cooldown: 10 -> 20
  enabled: true -> false
  min_adjustment_magnitude: null -> 2
autoscaling_policy.retyped:
  <<: *group_part
  name: retyped
  policy_type: StepScaling => TargetTrackingScaling
  adjustment_type: ChangeInCapacity => null
  metric_aggregation_type: Maximum => null
  estimated_instance_warmup: 10 -> 20
  step_adjustment: {_only: create, metric_interval_lower_bound: 1, metric_interval_upper_bound: 2, scaling_adjustment: 1}
  target_tracking_configuration:
    {_only: change clear, target_value: 50, predefined_metric_specification: {predefined_metric_type: ASGAverageCPUUtilization}}
autoscaling_policy.predictive:
  <<: *group_part
  name: predictive
  policy_type: PredictiveScaling
  predictive_scaling_configuration:
    metric_specification: {target_value: 50 => 60, predefined_metric_pair_specification: {predefined_metric_type: ASGCPUUtilization}}
autoscaling_schedule.a:
  <<: *group_part
  scheduled_action_name: a
  min_size: 0 -> 1
  max_size: 2 -> 3
  desired_capacity: 1 -> 2
  recurrence: 0 3 * * * -> 0 4 * * *
  time_zone: Europe/Berlin -> Asia/Tokyo
  start_time: 2090-01-01T00:00:00Z -> 2091-01-01T00:00:00Z
  end_time: 2098-01-01T00:00:00Z -> 2099-01-01T00:00:00Z
  _import: a/a
autoscaling_lifecycle_hook.a:
  <<: *group_part
  name: a
  lifecycle_transition: autoscaling:EC2_INSTANCE_LAUNCHING -> autoscaling:EC2_INSTANCE_TERMINATING
  default_result: ABANDON -> CONTINUE
  heartbeat_timeout: 100 -> 200
  notification_metadata: a -> b
  notification_target_arn: $sns_topic.a.arn -> $sns_topic.b.arn
  role_arn: *roles

# Load balancers
lb.a: {name: a, subnets: [$subnet.a.id, $subnet.b.id]}
lb.full:
  name: full
  subnets: [$subnet.a.id, $subnet.b.id => $subnet.c.id]
  security_groups: *groups
  client_keep_alive: 100 -> 200
  desync_mitigation_mode: monitor -> strictest
  drop_invalid_header_fields: false -> true
  enable_deletion_protection: false -> true
  enable_http2: true -> false
  enable_tls_version_and_cipher_suite_headers: false -> true
  enable_waf_fail_open: false -> true
  enable_xff_client_port: false -> true
  enable_zonal_shift: false -> true
  idle_timeout: 30 -> 90
  ip_address_type: ipv4 -> dualstack
  preserve_host_header: false -> true
  xff_header_processing_mode: append -> preserve
  access_logs: &bucket {enabled: false -> true, bucket: a -> b, prefix: a -> b}
  connection_logs: *bucket
  health_check_logs: *bucket
lb.network:
  name: network
  load_balancer_type: network
  subnets: [$subnet.a.id]
  dns_record_client_routing_policy: any_availability_zone -> availability_zone_affinity
  enable_cross_zone_load_balancing: false -> true
  secondary_ips_auto_assigned_per_subnet: 0 => 1
lb_target_group.a: &target_group {name: a, port: 80, protocol: HTTP, target_type: ip, vpc_id: $vpc.a.id}
lb_target_group.b: {<<: *target_group, name: b}
lb_target_group.c: {<<: *target_group, name: c}
lb_target_group.d: {<<: *target_group, name: d}
lb_target_group.full:
  <<: *target_group
  name: full
  deregistration_delay: 10 -> 20
  load_balancing_cross_zone_enabled: false -> true
  slow_start: 30 -> 60
  health_check:
    healthy_threshold: 2 -> 4
    unhealthy_threshold: 2 -> 4
    interval: 10 -> 20
    timeout: 3 -> 4
    matcher: 200 -> 200-299
    path: /a -> /b
    port: 81 -> 82
    protocol: HTTP -> HTTPS
  stickiness: {enabled: false -> true, type: lb_cookie -> app_cookie, cookie_name: null -> session, cookie_duration: 100 -> 200}
lb_target_group.balanced:
  <<: *target_group
  name: balanced
  load_balancing_algorithm_type: round_robin -> least_outstanding_requests
  stickiness: {enabled: true -> false, type: lb_cookie, cookie_duration: 100}
  target_group_health: {dns_failover: {minimum_healthy_targets_count: 1 -> off}, unhealthy_state_routing: {minimum_healthy_targets_count: 1}}
lb_target_group.tcp:
  <<: *target_group
  name: tcp
  protocol: TCP
  connection_termination: false -> true
  proxy_protocol_v2: false -> true
lb_target_group_attachment.a: {target_group_arn: $lb_target_group.full.arn, target_id: 10.0.1.9, port: 80, _import: false}
lb_listener.a:
  load_balancer_arn: $lb.a.arn
  port: 80
  default_action: &forward
    type: forward
    forward:
      target_group: [{arn: $lb_target_group.a.arn, weight: 2 => 3}, {arn: $lb_target_group.b.arn => $lb_target_group.c.arn, weight: 4 -> 5}]
      stickiness: {enabled: false -> true, duration: 100 -> 200}
lb_listener.https:
  load_balancer_arn: $lb.a.arn
  port: 443
  routing_http_response_server_enabled: true -> false
  protocol: HTTPS
  certificate_arn: $acm_certificate.a.arn => $acm_certificate.b.arn
  ssl_policy: ELBSecurityPolicy-2016-08 -> ELBSecurityPolicy-TLS13-1-2-2021-06
  default_action: &login
    - type: authenticate-oidc
      order: 1 -> 10
      authenticate_oidc:
        issuer: &urls https://a.example => https://b.example
        authorization_endpoint: *urls
        token_endpoint: *urls
        user_info_endpoint: *urls
        client_id: a -> b
        client_secret: a -> b
        authentication_request_extra_params: {prompt: login -> consent}
        on_unauthenticated_request: allow -> deny
        scope: openid -> openid email
        session_cookie_name: a -> b
        session_timeout: 100 -> 200
    - {type: forward, order: 2 -> 20, target_group_arn: $lb_target_group.a.arn => $lb_target_group.b.arn}
  _unreadable: default_action[0].authenticate_oidc[0].client_secret default_action[1].forward
lb_listener.fixed:
  load_balancer_arn: $lb.a.arn
  port: 8080 => 8443
  protocol: HTTP => HTTPS
  certificate_arn: null => $acm_certificate.a.arn
  default_action: &fixed
    {type: fixed-response, fixed_response: {content_type: text/plain => text/html, message_body: a -> b, status_code: 200 -> 404}}
lb_listener.redirect:
  load_balancer_arn: $lb.a.arn
  port: 81
  default_action: &redirect
    type: redirect
    redirect: {host: a.example => b.example, path: /a -> /b, port: 1 -> 2, protocol: HTTP -> HTTPS, query: a -> b, status_code: HTTP_301 -> HTTP_302}
lb_listener.retyped:
  load_balancer_arn: $lb.a.arn
  port: 82
  default_action: &retyped
    type: fixed-response => forward
    fixed_response: {_only: create, content_type: text/plain, status_code: 503}
    target_group_arn: null => $lb_target_group.d.arn
  _unreadable: default_action[0].forward
lb_listener.tcp:
  load_balancer_arn: $lb.network.arn
  port: 5432
  protocol: TCP
  default_action: {type: forward, target_group_arn: $lb_target_group.tcp.arn}
  _unreadable: default_action[0].forward
lb_listener_certificate.a: {listener_arn: $lb_listener.https.arn, certificate_arn: $acm_certificate.c.arn}
lb_listener_rule.a:
  listener_arn: $lb_listener.a.arn
  priority: 1 -> 11
  action: *forward
  condition: [host_header: {values: [a.example => b.example]}, http_header: {http_header_name: a => b, values: [a => b]}]
  transform:
    - {type: url-rewrite, url_rewrite_config: {rewrite: {regex: ^/a -> ^/b, replace: /c -> /d}}}
    - {_only: change, type: host-header-rewrite, host_header_rewrite_config: {rewrite: {regex: ^b, replace: c}}}
lb_listener_rule.login:
  listener_arn: $lb_listener.https.arn
  action: *login
  condition: {path_pattern: {values: [/a => /b]}}
  _unreadable: action[0].authenticate_oidc[0].client_secret action[1].forward
lb_listener_rule.fixed: {listener_arn: $lb_listener.a.arn, priority: 2, action: *fixed, condition: {http_request_method: {values: [GET => PUT]}}}
lb_listener_rule.redirect: {listener_arn: $lb_listener.a.arn, priority: 3, action: *redirect, condition: {query_string: {key: a -> b, value: a => b}}}
lb_listener_rule.retyped:
  listener_arn: $lb_listener.a.arn
  priority: 4
  action: *retyped
  condition: {source_ip: {values: [10.0.0.0/8 => 10.0.0.0/16]}}
  _unreadable: action[0].forward
lb_listener_rule.regex:
  _provider: 6
  listener_arn: $lb_listener.a.arn
  priority: 5
  action: *fixed
  condition: [host_header: &regex {regex_values: [a.* => b.*]}, path_pattern: *regex, http_header: {<<: *regex, http_header_name: a}]
wafv2_ip_set.a:
  {name: a, scope: REGIONAL, ip_address_version: IPV4, description: old -> new, addresses: [10.0.0.0/8 -> 10.0.0.0/16], _import: "{id}/a/REGIONAL"}
wafv2_web_acl.a:
  name: a
  scope: REGIONAL
  description: old -> new
  default_action: {block: {custom_response: {response_code: 403 => 404}}}
  visibility_config: &visibility {cloudwatch_metrics_enabled: false -> true, sampled_requests_enabled: false -> true, metric_name: a -> b}
  rule:
    name: a -> b
    priority: 1 -> 2
    action: {block: {custom_response: {response_code: 429 -> 503}}}
    statement: {rate_based_statement: {limit: 100 -> 200, evaluation_window_sec: 60 -> 120}}
    visibility_config: *visibility
  _import: "{id}/a/REGIONAL"
wafv2_web_acl_association.a: {web_acl_arn: $wafv2_web_acl.a.arn, resource_arn: $lb.a.arn}

# Names
route53_zone.a: {name: shop.example, comment: a -> b}
route53_zone.private: {name: shop.internal, vpc: {vpc_id: $vpc.a.id => $vpc.b.id}}
route53_record.a:
  zone_id: $route53_zone.a.id
  name: a.shop.example
  type: A
  ttl: 60 => 120
  records: [192.0.2.1 => 192.0.2.2]
  set_identifier: a -> b
  weighted_routing_policy: {weight: 1 -> 0}
route53_record.alias:
  zone_id: $route53_zone.a.id
  name: shop.example
  type: A
  alias: {name: $lb.a.dns_name => $lb.full.dns_name, zone_id: $lb.a.zone_id, evaluate_target_health: false -> true}
service_discovery_http_namespace.a: {name: a, description: a}
service_discovery_http_namespace.b: {name: b}
service_discovery_private_dns_namespace.a: {name: shop.local, vpc: $vpc.a.id, _import: "{id}:{vpc}"}
service_discovery_private_dns_namespace.full: {name: full.local, vpc: $vpc.a.id, description: a -> b, _import: "{id}:{vpc}"}
service_discovery_service.a: &name
  name: a
  description: a -> b
  dns_config: {namespace_id: $service_discovery_private_dns_namespace.a.id, dns_records: {type: SRV, ttl: 10 => 20}}
service_discovery_service.b: {<<: *name, name: b}

# ECS
ecs_account_setting_default.a: {name: containerInsights, value: enabled -> disabled, _import: "{name}"}
ecs_cluster.a: {name: a, _import: a}
ecs_cluster.b: {name: b, _import: b}
ecs_cluster.full:
  _import: full
  _unclearable: configuration service_connect_defaults
  name: full
  setting: {name: containerInsights, value: disabled -> enabled}
  service_connect_defaults: {namespace: &namespaces $service_discovery_http_namespace.a.arn -> $service_discovery_http_namespace.b.arn}
  configuration:
    execute_command_configuration:
      logging: DEFAULT -> OVERRIDE
      log_configuration: {_only: change, cloud_watch_log_group_name: b, s3_bucket_name: b, s3_key_prefix: b}
    managed_storage_configuration: {kms_key_id: *keys, fargate_ephemeral_storage_kms_key_id: *keys}
ecs_capacity_provider.a:
  name: a
  auto_scaling_group_provider:
    auto_scaling_group_arn: $autoscaling_group.a.arn
    managed_draining: ENABLED -> DISABLED
    managed_termination_protection: DISABLED -> ENABLED
    managed_scaling:
      status: DISABLED => ENABLED
      instance_warmup_period: 10 -> 20
      minimum_scaling_step_size: 1 -> 2
      maximum_scaling_step_size: 3 -> 4
      target_capacity: 80 -> 90
ecs_cluster_capacity_providers.a: {cluster_name: $ecs_cluster.a.name, capacity_providers: [FARGATE, FARGATE_SPOT]}
ecs_cluster_capacity_providers.b:
  cluster_name: $ecs_cluster.b.name
  capacity_providers: [FARGATE -> FARGATE_SPOT]
  default_capacity_provider_strategy: &strategy {capacity_provider: FARGATE -> FARGATE_SPOT, base: 1 -> 2, weight: 1 -> 2}
ecs_task_definition.a: &definition
  family: a
  network_mode: awsvpc
  requires_compatibilities: [EC2, FARGATE]
  cpu: 256
  memory: 512
  task_role_arn: $iam_role.a.arn
  execution_role_arn: $iam_role.b.arn
  runtime_platform: {cpu_architecture: X86_64, operating_system_family: LINUX}
  ephemeral_storage: {size_in_gib: 30}
  volume: {name: scratch}
  container_definitions:
    - {name: a, image: shop, portMappings: [{name: a, containerPort: 80}]}
    - {name: b, image: shop, portMappings: [{name: b, containerPort: 81}]}
  _import: "{arn}"
ecs_task_definition.b: {<<: *definition, family: b}
ecs_service.a: &service
  name: a
  cluster: $ecs_cluster.a.arn
  task_definition: $ecs_task_definition.a.family:1
  network_configuration: {subnets: [$subnet.a.id]}
  _import: a/{name}
ecs_service.full:
  <<: *service
  name: full
  task_definition: $ecs_task_definition.a.family:1 => $ecs_task_definition.b.family:1
  availability_zone_rebalancing: DISABLED -> ENABLED
  deployment_maximum_percent: 150 -> 300
  deployment_minimum_healthy_percent: 0 -> 50
  desired_count: 1 -> 2
  enable_ecs_managed_tags: false -> true
  enable_execute_command: false -> true
  health_check_grace_period_seconds: 10 -> 20
  propagate_tags: SERVICE -> TASK_DEFINITION
  alarms: {alarm_names: &alarms [$cloudwatch_metric_alarm.a.id -> $cloudwatch_metric_alarm.math.id], enable: false -> true, rollback: false -> true}
  deployment_circuit_breaker: {enable: false -> true, rollback: false -> true}
  load_balancer: {container_name: a -> b, container_port: 80 -> 81, target_group_arn: $lb_target_group.a.arn -> $lb_target_group.b.arn}
  network_configuration: &network {subnets: [$subnet.a.id => $subnet.b.id], security_groups: *groups, assign_public_ip: false -> true}
  ordered_placement_strategy: &placement {type: binpack -> spread, field: "memory -> attribute:ecs.availability-zone"}
  placement_constraints: &constraint {type: distinctInstance -> memberOf, expression: "null -> attribute:disk == ssd"}
  service_registries:
    {registry_arn: $service_discovery_service.a.arn -> $service_discovery_service.b.arn, port: 80 -> null, container_name: null -> b, container_port: null -> 81}
  _unclearable: alarms propagate_tags
  _after: $lb_listener.a.id $lb_listener.https.id
ecs_service.fargate:
  <<: *service
  name: fargate
  force_new_deployment: true
  platform_version: 1.3.0 -> 1.4.0
  capacity_provider_strategy: {<<: *strategy, weight: 1 => 2}
  _after: $ecs_cluster_capacity_providers.a.id
ecs_service.connected:
  <<: *service
  name: connected
  service_connect_configuration:
    enabled: true
    namespace: *namespaces
    log_configuration: {log_driver: json-file -> awslogs, options: {awslogs-group: a -> b}, secret_option: {name: a -> b, value_from: a -> b}}
    service:
      port_name: a -> b
      discovery_name: a -> b
      ingress_port_override: 1000 -> 2000
      client_alias: {dns_name: a -> b, port: 80 -> 81}
      timeout: {idle_timeout_seconds: 100 -> 200, per_request_timeout_seconds: 10 -> 20}
ecs_service.client:
  {<<: *service, name: client, service_connect_configuration: {enabled: false -> true, namespace: $service_discovery_http_namespace.a.arn}}
ecs_service.gradual:
  <<: *service
  _provider: 6
  name: gradual
  deployment_configuration:
    strategy: CANARY -> LINEAR
    bake_time_in_minutes: 1 -> 2
    canary_configuration: {_only: create, canary_percent: 10, canary_bake_time_in_minutes: 1}
    linear_configuration: {_only: change, step_percent: 20, step_bake_time_in_minutes: 2}
  load_balancer:
    container_name: a
    container_port: 80
    target_group_arn: $lb_target_group.e.arn
    advanced_configuration:
      alternate_target_group_arn: $lb_target_group.f.arn => $lb_target_group.g.arn
      production_listener_rule: $lb_listener_rule.blue.arn -> $lb_listener_rule.green.arn
      test_listener_rule: $lb_listener_rule.green.arn -> $lb_listener_rule.blue.arn
      role_arn: *roles
lb_target_group.e: {<<: *target_group, name: e}
lb_target_group.f: {<<: *target_group, name: f}
lb_target_group.g: {<<: *target_group, name: g}
lb_listener_rule.blue: &blue
  _provider: 6
  listener_arn: $lb_listener.redirect.arn
  priority: 1
  condition: {path_pattern: {values: [/]}}
  action:
    type: forward
    forward:
      target_group: [{arn: $lb_target_group.e.arn, weight: 100}, {arn: $lb_target_group.f.arn, weight: 0}, {arn: $lb_target_group.g.arn, weight: 0}]
lb_listener_rule.green: {<<: *blue, priority: 2}
ecs_service.canary:
  <<: *service
  _provider: 6
  name: canary
  deployment_configuration: {strategy: CANARY, canary_configuration: {canary_percent: 10 -> 20, canary_bake_time_in_minutes: 1 -> 2}}
  load_balancer:
    container_name: a
    container_port: 80
    target_group_arn: $lb_target_group.h.arn
    advanced_configuration:
      {alternate_target_group_arn: $lb_target_group.i.arn, production_listener_rule: $lb_listener_rule.canary.arn, role_arn: $iam_role.a.arn}
lb_target_group.h: {<<: *target_group, name: h}
lb_target_group.i: {<<: *target_group, name: i}
lb_listener_rule.canary:
  <<: *blue
  priority: 3
  action: {type: forward, forward: {target_group: [{arn: $lb_target_group.h.arn, weight: 100}, {arn: $lb_target_group.i.arn, weight: 0}]}}
ecs_task_definition.disk_a: {<<: *definition, family: disk_a, volume: {name: a, configure_at_launch: true}}
ecs_task_definition.disk_b: {<<: *definition, family: disk_b, volume: {name: b, configure_at_launch: true}}
ecs_service.disk:
  <<: *service
  name: disk
  task_definition: $ecs_task_definition.disk_a.family:1 => $ecs_task_definition.disk_b.family:1
  volume_configuration:
    name: a => b
    managed_ebs_volume:
      role_arn: *roles
      size_in_gb: 10 => 20
      encrypted: false -> true
      kms_key_id: null -> $kms_key.a.arn
      file_system_type: xfs -> ext4
      volume_type: io1 -> gp3
      iops: 3000 -> 4000
      throughput: null -> 200
      volume_initialization_rate: 100 -> 200
      tag_specifications: {resource_type: volume, propagate_tags: SERVICE -> TASK_DEFINITION, tags: {team: a -> b}}
ecs_cluster.tagged: {name: tagged, tags: null, _ignored: tags tags_all, _import: tagged}
ecs_tag.a: {resource_arn: $ecs_cluster.tagged.arn, key: team, value: a -> b}
ecs_capacity_provider.managed:
  _provider: 6
  name: managed
  cluster: $ecs_cluster.tagged.name
  managed_instances_provider:
    infrastructure_role_arn: *roles
    propagate_tags: NONE -> CAPACITY_PROVIDER
    infrastructure_optimization: {scale_in_after: 100 -> 200}
    instance_launch_template:
      ec2_instance_profile_arn: *roles
      monitoring: BASIC -> DETAILED
      network_configuration: *network
      storage_configuration: {storage_size_gib: 50 -> 60}
      instance_requirements: {vcpu_count: {min: 1 -> 2}, memory_mib: {min: 512 -> 1024}}

# CodeDeploy
lb_target_group.j: {<<: *target_group, name: j}
lb_target_group.k: {<<: *target_group, name: k}
lb_target_group.l: {<<: *target_group, name: l}
lb_target_group.m: {<<: *target_group, name: m}
lb_listener.j: &plain_listener
  load_balancer_arn: $lb.a.arn
  port: 83
  default_action: {type: forward, target_group_arn: $lb_target_group.j.arn}
  _unreadable: default_action[0].forward
lb_listener.l: {<<: *plain_listener, port: 84, default_action: {type: forward, target_group_arn: $lb_target_group.l.arn}}
lb_listener.test: {<<: *plain_listener, port: 85, default_action: {type: forward, target_group_arn: $lb_target_group.l.arn}}
ecs_service.deployed: &deployed
  <<: *service
  name: deployed
  launch_type: EC2
  deployment_controller: {type: CODE_DEPLOY}
  load_balancer: {container_name: a, container_port: 80, target_group_arn: $lb_target_group.j.arn}
  _after: $lb_listener.j.id $lb_listener.l.id $lb_target_group.k.id $lb_target_group.m.id
ecs_service.other:
  <<: *deployed
  name: other
  cluster: $ecs_cluster.b.arn
  load_balancer: {container_name: a, container_port: 80, target_group_arn: $lb_target_group.l.arn}
  _import: b/other
codedeploy_app.a: {name: a, compute_platform: ECS, _import: a}
codedeploy_deployment_group.a:
  app_name: $codedeploy_app.a.name
  deployment_group_name: a
  service_role_arn: *roles
  deployment_config_name: CodeDeployDefault.ECSAllAtOnce => CodeDeployDefault.ECSCanary10Percent5Minutes
  outdated_instances_strategy: UPDATE -> IGNORE
  alarm_configuration: {alarms: *alarms, enabled: false -> true, ignore_poll_alarm_failure: false -> true}
  auto_rollback_configuration: {enabled: false -> true, events: [DEPLOYMENT_FAILURE -> DEPLOYMENT_STOP_ON_ALARM]}
  blue_green_deployment_config:
    deployment_ready_option: {action_on_timeout: CONTINUE_DEPLOYMENT -> STOP_DEPLOYMENT, wait_time_in_minutes: 0 -> 5}
    terminate_blue_instances_on_deployment_success: {action: TERMINATE, termination_wait_time_in_minutes: 1 -> 2}
  deployment_style: {deployment_option: WITH_TRAFFIC_CONTROL, deployment_type: BLUE_GREEN}
  ecs_service: {cluster_name: a => b, service_name: $ecs_service.deployed.name => $ecs_service.other.name}
  load_balancer_info:
    target_group_pair_info:
      prod_traffic_route: {listener_arns: [$lb_listener.j.arn => $lb_listener.l.arn]}
      test_traffic_route: {_only: change, listener_arns: [$lb_listener.test.arn]}
      target_group: [name: j => l, name: k => m]
  trigger_configuration:
    {trigger_name: a -> b, trigger_events: [DeploymentStart -> DeploymentFailure], trigger_target_arn: &topics $sns_topic.a.arn -> $sns_topic.b.arn}
  _import: a:a

# Service scaling
appautoscaling_target.a:
  service_namespace: ecs
  scalable_dimension: ecs:service:DesiredCount
  resource_id: service/a/$ecs_service.a.name
  min_capacity: 0
  max_capacity: 2 -> 3
  suspended_state: {dynamic_scaling_in_suspended: false -> true, dynamic_scaling_out_suspended: false -> true, scheduled_scaling_suspended: false -> true}
  _import: ecs/{resource_id}/{scalable_dimension}
ecs_service.scaled: {<<: *service, name: scaled, desired_count: 2}
appautoscaling_target.b:
  service_namespace: ecs
  scalable_dimension: ecs:service:DesiredCount
  resource_id: service/a/$ecs_service.scaled.name
  min_capacity: 1 -> 2
  max_capacity: 2
  _import: ecs/{resource_id}/{scalable_dimension}
appautoscaling_policy.steps:
  <<: &scaled
    service_namespace: ecs
    scalable_dimension: ecs:service:DesiredCount
    resource_id: $appautoscaling_target.a.resource_id
    _import: ecs/{resource_id}/{scalable_dimension}/{name}
  name: steps
  step_scaling_policy_configuration:
    adjustment_type: ChangeInCapacity => PercentChangeInCapacity
    cooldown: 10 -> 20
    metric_aggregation_type: Average -> Maximum
    min_adjustment_magnitude: null -> 2
    step_adjustment: &steps
      [{metric_interval_upper_bound: 10 => 20, scaling_adjustment: 1 => 2}, {metric_interval_lower_bound: 10 => 20, scaling_adjustment: 3}]
appautoscaling_policy.predefined:
  <<: *scaled
  name: predefined
  policy_type: TargetTrackingScaling
  target_tracking_scaling_policy_configuration:
    target_value: 50 -> 60
    disable_scale_in: false -> true
    scale_in_cooldown: 10 -> 20
    scale_out_cooldown: 10 -> 20
    predefined_metric_specification:
      predefined_metric_type: ECSServiceAverageCPUUtilization => ALBRequestCountPerTarget
      resource_label: null => $lb.a.arn_suffix/$lb_target_group.a.arn_suffix
appautoscaling_policy.custom:
  <<: *scaled
  name: custom
  policy_type: TargetTrackingScaling
  target_tracking_scaling_policy_configuration:
    target_value: 50
    customized_metric_specification:
      {metric_name: a => b, namespace: a => b, statistic: Average => Sum, unit: Count -> Percent, dimensions: {name: a -> b, value: a -> b}}
appautoscaling_policy.retyped:
  <<: *scaled
  name: retyped
  policy_type: StepScaling => TargetTrackingScaling
  step_scaling_policy_configuration: {_only: create, adjustment_type: ChangeInCapacity, step_adjustment: *steps}
  target_tracking_scaling_policy_configuration:
    {_only: change clear, target_value: 50, predefined_metric_specification: {predefined_metric_type: ECSServiceAverageMemoryUtilization}}
appautoscaling_scheduled_action.a:
  <<: *scaled
  name: a
  schedule: &schedules cron(0 3 1 1 ? *) => cron(0 4 1 1 ? *)
  timezone: &zones Europe/Berlin -> Asia/Tokyo
  start_time: &starts 2090-01-01T00:00:00Z -> 2091-01-01T00:00:00Z
  end_time: &ends 2098-01-01T00:00:00Z -> 2099-01-01T00:00:00Z
  scalable_target_action: {min_capacity: 0 -> 1, max_capacity: 2 => 3}
  _unclearable: start_time end_time
  _import: false

# Images and files
ecr_repository.a: {name: shop, image_tag_mutability: MUTABLE -> IMMUTABLE, image_scanning_configuration: {scan_on_push: false -> true}}
ecr_repository.filtered:
  _provider: 6
  name: filtered
  image_tag_mutability: MUTABLE_WITH_EXCLUSION -> IMMUTABLE_WITH_EXCLUSION
  image_tag_mutability_exclusion_filter: {filter: a* -> b*, filter_type: WILDCARD}
ecr_lifecycle_policy.a:
  repository: $ecr_repository.a.name
  policy: {rules: [{rulePriority: 1, action: {type: expire}, selection: {tagStatus: any, countType: imageCountMoreThan, countNumber: 5}}]}
ecr_repository_policy.a: {repository: $ecr_repository.a.name, policy: *resource_policy}
ecr_pull_through_cache_rule.a:
  ecr_repository_prefix: cache
  upstream_registry_url: registry.example
  credential_arn: $secretsmanager_secret_version.a.secret_id => $secretsmanager_secret_version.b.secret_id
efs_file_system.a:
  encrypted: true
  throughput_mode: elastic -> provisioned
  provisioned_throughput_in_mibps: null -> 10
  protection: {replication_overwrite: ENABLED -> DISABLED}
  lifecycle_policy:
    - transition_to_ia: AFTER_7_DAYS -> AFTER_14_DAYS
    - {_only: create, transition_to_archive: AFTER_90_DAYS}
    - {_only: change, transition_to_primary_storage_class: AFTER_1_ACCESS}
efs_backup_policy.a: {file_system_id: $efs_file_system.a.id, backup_policy: {status: DISABLED -> ENABLED}}
efs_file_system_policy.a: {file_system_id: $efs_file_system.a.id, policy: *resource_policy}
efs_access_point.a:
  file_system_id: $efs_file_system.a.id
  posix_user: {uid: 1000, gid: 1000}
  root_directory: {path: /shop, creation_info: {owner_uid: 1000, owner_gid: 1000, permissions: "0750"}}
efs_mount_target.a: {file_system_id: $efs_file_system.a.id, subnet_id: $subnet.a.id, security_groups: *groups}

# Logs and alarms
cloudwatch_log_group.a: {name: a}
cloudwatch_log_group.full: {name: full, retention_in_days: 7 -> 14, kms_key_id: *keys, deletion_protection_enabled: true -> false}
cloudwatch_log_stream.a: {name: a, log_group_name: $cloudwatch_log_group.a.name, _import: "a:a"}
cloudwatch_query_definition.a:
  {name: a -> b, query_string: limit 1 -> limit 2, log_group_names: [a -> b], _import: "arn:aws:logs:eu-west-1:000000000000:query-definition:{id}"}
cloudwatch_log_resource_policy.a: {policy_name: a, policy_document: *resource_policy}
cloudwatch_log_subscription_filter.a:
  name: a
  log_group_name: $cloudwatch_log_group.a.name
  destination_arn: arn:aws:kinesis:eu-west-1:000000000000:stream/a
  filter_pattern: a => b
  distribution: Random -> ByLogStream
  role_arn: $iam_role.a.arn => $iam_role.b.arn
  _import: "a|a"
cloudwatch_log_metric_filter.a:
  name: a
  log_group_name: $cloudwatch_log_group.a.name
  pattern: error -> { $.level = "error" }
  metric_transformation:
    {name: a -> b, namespace: a -> b, value: 1 -> 2, unit: Count -> Bytes, default_value: 0 -> null}
  _import: a:a
cloudwatch_log_metric_filter.b:
  name: b
  log_group_name: $cloudwatch_log_group.a.name
  pattern: '{ $.level = "error" }'
  metric_transformation: {name: c, namespace: c, value: 1, dimensions: {a -> b: $.level}}
  _import: a:b
cloudwatch_metric_alarm.a:
  alarm_name: a
  alarm_description: a -> b
  actions_enabled: true -> false
  alarm_actions: [*topics]
  ok_actions: [*topics]
  insufficient_data_actions: [*topics]
  comparison_operator: GreaterThanThreshold => LessThanThreshold
  evaluation_periods: 3 => 4
  datapoints_to_alarm: 1 -> 2
  namespace: Shop => AWS/ApplicationELB
  metric_name: a => TargetResponseTime
  dimensions: {LoadBalancer: a -> b}
  period: 60 => 120
  statistic: Sum => null
  extended_statistic: null => p99
  evaluate_low_sample_count_percentiles: null -> ignore
  threshold: 1 -> 2
  treat_missing_data: ignore -> notBreaching
  unit: Count -> Seconds
cloudwatch_metric_alarm.math:
  alarm_name: math
  comparison_operator: GreaterThanThreshold
  evaluation_periods: 1
  metric_query:
    - {id: a => b, expression: m * 2 => m * 3, label: a -> b, period: 60 -> 120, return_data: true}
    - id: m
      metric: {namespace: a => b, metric_name: a -> b, period: 60 -> 120, stat: Sum -> Average, unit: Count -> Bytes, dimensions: {team: a -> b}}
cloudwatch_dashboard.a: {dashboard_name: a, dashboard_body: {widgets: [{type: text, properties: {markdown: a -> b}}]}}

# Events
sns_topic.a: {name: a}
sns_topic.b: {name: b}
sns_topic.full:
  name: full
  display_name: a -> b
  kms_master_key_id: *keys
  policy: *resource_policy
  signature_version: 1 -> 2
  tracing_config: PassThrough -> Active
  delivery_policy: {http: {defaultHealthyRetryPolicy: &retries {numRetries: 1 -> 2, minDelayTarget: 20, maxDelayTarget: 20}}}
  application_failure_feedback_role_arn: *roles
  application_success_feedback_role_arn: *roles
  application_success_feedback_sample_rate: 10 -> 20
  firehose_failure_feedback_role_arn: *roles
  firehose_success_feedback_role_arn: *roles
  firehose_success_feedback_sample_rate: 10 -> 20
  http_failure_feedback_role_arn: *roles
  http_success_feedback_role_arn: *roles
  http_success_feedback_sample_rate: 10 -> 20
  lambda_failure_feedback_role_arn: *roles
  lambda_success_feedback_role_arn: *roles
  lambda_success_feedback_sample_rate: 10 -> 20
  sqs_failure_feedback_role_arn: *roles
  sqs_success_feedback_role_arn: *roles
  sqs_success_feedback_sample_rate: 10 -> 20
sns_topic_policy.a: {arn: $sns_topic.a.arn, policy: *resource_policy}
sns_topic_subscription.a:
  topic_arn: $sns_topic.a.arn
  protocol: https
  endpoint: https://hooks.shop.example/a
  raw_message_delivery: false -> true
  delivery_policy: {healthyRetryPolicy: *retries}
  filter_policy: {team: [a -> b]}
  filter_policy_scope: MessageAttributes -> MessageBody
cloudwatch_event_rule.a:
  name: a
  description: a -> b
  role_arn: *roles
  state: ENABLED -> DISABLED
  event_pattern: {source: [aws.ecs], detail: {lastStatus: [RUNNING => STOPPED]}}
cloudwatch_event_rule.b: {name: b, schedule_expression: *schedules}
cloudwatch_event_target.path: &target
  {rule: $cloudwatch_event_rule.a.name, target_id: path, arn: *topics, input_path: $.detail -> $.id, _import: "{rule}/{target_id}"}
cloudwatch_event_target.template:
  {<<: *target, target_id: template, input_path: null, input_transformer: {input_paths: {a -> b: $.id}, input_template: <a> -> <b>}}
cloudwatch_event_target.task:
  rule: $cloudwatch_event_rule.b.name
  arn: $ecs_cluster.a.arn
  role_arn: $iam_role.a.arn => $iam_role.b.arn
  input: &overrides {containerOverrides: [{name: a, command: [a -> b]}]}
  retry_policy: &retry {maximum_event_age_in_seconds: 100 -> 200, maximum_retry_attempts: 1 -> 2}
  ecs_target:
    <<: &task
      task_definition_arn: $ecs_task_definition.a.arn => $ecs_task_definition.b.arn
      enable_ecs_managed_tags: false -> true
      enable_execute_command: false -> true
      group: a -> b
      launch_type: EC2 -> null
      capacity_provider_strategy: {<<: *strategy, _only: change}
      platform_version: null -> LATEST
      propagate_tags: null -> TASK_DEFINITION
      tags: {team: a -> b}
      task_count: 2 -> 3
      network_configuration: *network
    ordered_placement_strategy: *placement
    placement_constraint: *constraint
  _after: $ecs_cluster_capacity_providers.a.id
  _import: "{rule}/{target_id}"
scheduler_schedule_group.a: {name: a}
scheduler_schedule.a:
  name: a
  group_name: $scheduler_schedule_group.a.name
  description: a -> b
  schedule_expression: *schedules
  schedule_expression_timezone: *zones
  start_date: *starts
  end_date: *ends
  state: ENABLED -> DISABLED
  flexible_time_window: {mode: OFF => FLEXIBLE, maximum_window_in_minutes: null => 5}
  target:
    arn: $ecs_cluster.b.arn -> $ecs_cluster.a.arn
    role_arn: *roles
    input: *overrides
    retry_policy: *retry
    ecs_parameters: {<<: *task, placement_strategy: *placement, placement_constraints: *constraint}
  _after: $ecs_cluster_capacity_providers.a.id
