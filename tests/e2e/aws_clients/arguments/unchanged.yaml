# The arguments that resources.yaml does not change in place, by reason and resource type. A block's name covers its contents.

it follows from other values:
  "*": id tags_all timeouts
  default_network_acl: subnet_ids
  route53_zone: vpc.vpc_region
  ssm_parameter: arn

# The import ignores these.
only Terraform uses it:
  "*": force_delete force_destroy skip_destroy
  acm_certificate: early_renewal_duration
  autoscaling_group: force_delete_warm_pool ignore_failed_scaling_activities min_elb_capacity wait_for_capacity_timeout wait_for_elb_capacity
  ecs_service: force_new_deployment sigint_rollback triggers wait_for_steady_state
  ecs_task_definition: track_latest
  efs_file_system_policy: bypass_policy_lockout_safety_check
  iam_policy: delay_after_policy_creation_in_ms
  iam_role: force_detach_policies
  kms_key*: bypass_policy_lockout_safety_check deletion_window_in_days
  launch_template: update_default_version
  route53_record: allow_overwrite
  secretsmanager_secret: force_overwrite_replica_secret recovery_window_in_days
  "*security_group": revoke_rules_on_delete
  sns_topic_subscription: confirmation_timeout_in_minutes endpoint_auto_confirms
  ssm_parameter: overwrite
  vpc_endpoint: auto_accept
  vpc_peering_connection: auto_accept

a change replaces the resource:
  "*": region name_prefix
  acm_certificate: certificate_authority_arn domain_name key_algorithm subject_alternative_names validation_method validation_option
  appautoscaling_*: name resource_id scalable_dimension service_namespace
  autoscaling_*: name autoscaling_group_name initial_lifecycle_hook scheduled_action_name
  cloudwatch_dashboard: dashboard_name
  cloudwatch_event_*: name event_bus_name rule target_id
  cloudwatch_log_*: name log_group_class log_group_name policy_name resource_arn
  cloudwatch_log_subscription_filter: destination_arn
  cloudwatch_metric_alarm: alarm_name
  codedeploy_app: compute_platform
  codedeploy_deployment_group: app_name
  default_*: default_* vpc_id
  ec2_managed_prefix_list: address_family
  ec2_managed_prefix_list_entry: "*"
  ec?_tag: key resource_*
  ecr_lifecycle_policy: policy repository
  ecr_pull_through_cache_rule: ecr_repository_prefix upstream_*
  ecr_repository*: name encryption_configuration repository
  ecs_account_setting_default: name
  ecs_capacity_provider: name cluster *.auto_scaling_group_arn *.capacity_option_type
  ecs_cluster*: name cluster_name
  ecs_service: name cluster iam_role launch_type scheduling_strategy
  ecs_task_definition: >-
    container_definitions cpu enable_fault_injection ephemeral_storage family inference_accelerator memory placement_constraints
    proxy_configuration requires_compatibilities runtime_platform volume *_mode *_role_arn
  efs_*: file_system_id
  efs_access_point: posix_user root_directory
  efs_file_system: availability_zone_name creation_token encrypted kms_key_id performance_mode
  efs_mount_target: subnet_id ip*
  egress_only_internet_gateway: vpc_id
  eip: address domain ipam_pool_id network_border_group public_ipv4_pool vpc
  flow_log: deliver_cross_account_role destination_options iam_role_arn max_aggregation_interval traffic_type log_* *_id
  iam_*_attachment: name policy_arn role user
  iam_*_policy: name role user
  iam_access_key: pgp_key user
  iam_instance_profile: name path
  iam_openid_connect_provider: url
  iam_policy: name description path
  iam_role: name path
  iam_service_linked_role: aws_service_name custom_suffix
  internet_gateway_attachment: "*"
  key_pair: key_name* public_key
  kms_*: name custom_key_store_id customer_master_key_spec key_id key_usage multi_region xks_key_id
  launch_configuration: "*"
  launch_template: name
  lb: name customer_owned_ipv4_pool internal load_balancer_type
  lb_listener: load_balancer_arn
  lb_listener_certificate: "*"
  lb_listener_rule: listener_arn
  lb_target_group: name ip_address_type port protocol protocol_version target_control_port target_type vpc_id
  lb_target_group_attachment: "*"
  nat_gateway: allocation_id availability_mode connectivity_type private_ip subnet_id vpc_id
  network_acl: vpc_id
  network_acl_*: "*"
  route: destination_* route_table_id
  route53_*: name delegation_set_id type zone_id
  route_table*: gateway_id subnet_id vpc_id
  scheduler_*: name group_name
  secretsmanager_*: name secret_*
  security_group: name description vpc_id
  security_group_rule: protocol prefix_list_ids self type *_blocks *_id *_port
  service_discovery_*: name health_check_custom_config vpc *namespace_id *.routing_policy *type
  service_discovery_http_namespace: description
  sns_*: name arn endpoint fifo_topic protocol topic_arn
  ssm_parameter: name data_type
  subnet: availability_zone* cidr_block ipv6_native outpost_arn vpc_id
  vpc: cidr_block ipv4_*
  vpc_endpoint: resource_configuration_arn service_* vpc_endpoint_type vpc_id
  vpc_*_association: "*"
  vpc_dhcp_options: domain_* ipv6_* netbios_* ntp_servers
  vpc_peering_connection: peer_* vpc_id
  vpc_security_group_*: security_group_id
  wafv2_*: name ip_address_version resource_arn scope web_acl_arn

only one value is possible with ECS:
  appautoscaling_target: role_arn
  autoscaling_group: metrics_granularity
  codedeploy_deployment_group: deployment_style termination_hook_enabled *.terminate_blue_instances_on_deployment_success.action
  ecr_repository: "*.filter_type"
  ecs_cluster: setting.name
  ecs_service: "*.resource_type"
  lb_target_group: health_check.enabled lambda_multi_value_headers_enabled target_failover
  route53_record: alias.zone_id

another argument sends the same field:
  nat_gateway: secondary_private_ip_address_count *.availability_zone_id
  ssm_parameter: value_wo*
  wafv2_web_acl: rule_json

the block is written as a whole, and the test changes some of its arguments:
  autoscaling_group: capacity_reservation_specification instance_refresh mixed_instances_policy traffic_source
  autoscaling_policy: predictive_scaling_configuration target_tracking_configuration
  cloudwatch_log_subscription_filter: apply_on_transformed_logs emit_system_fields
  cloudwatch_metric_alarm: metric_query.return_data
  default_network_acl: egress ingress
  ecs_capacity_provider: "*.instance_requirements"
  launch_template: "*.*"
  vpc_endpoint: dns_options
  wafv2_web_acl: default_action rule.action rule.statement

the provider requires an ARN, and Roadstead a URL:
  ecs_service: deployment_configuration.lifecycle_hook

Roadstead does not support it:
  acm_certificate: options
  appautoscaling_policy: predictive_scaling_policy_configuration *.metrics
  autoscaling_group: load_balancers
  cloudwatch_event_target: appsync_target batch_target dead_letter_config http_target kinesis_target redshift_target run_command_targets sagemaker_* sqs_target
  cloudwatch_log_metric_filter: apply_on_transformed_logs
  cloudwatch_metric_alarm: evaluation_criteria evaluation_interval metric_query.account_id threshold_metric_id
  codedeploy_app: name
  codedeploy_deployment_group: autoscaling_groups deployment_group_name ec2_* on_premises_* *.elb_info *.green_fleet_provisioning_option *.target_group_info
  ecr_pull_through_cache_rule: custom_role_arn
  ecs_cluster: "*.execute_command_configuration.kms_key_id *_encryption_enabled"
  ecs_service: deployment_controller vpc_lattice_configurations *.access_log_configuration *.elb_name *.snapshot_id *.test_traffic_rules *.tls
  eip: associate_with_private_ip customer_owned_ipv4_pool instance network_interface
  iam_policy_attachment: groups
  iam_user: name
  launch_template: credit_specification
  lb: enforce_security_group_* ipam_pools minimum_load_balancer_capacity subnet_mapping
  lb_listener*: alpn_policy mutual_authentication routing_http_*_header_* tcp_idle_timeout_seconds *.authenticate_cognito *.jwt_validation
  lb_target_group: load_balancing_anomaly_mitigation preserve_client_ip target_health_state *_percentage *.unhealthy_state_routing
  route: vpc_endpoint_id
  route53_record: cidr_routing_policy failover_routing_policy geo* health_check_id latency_routing_policy multivalue_answer_routing_policy
  route53_zone: enable_accelerated_recovery
  "*route_table": propagating_vgws
  scheduler_schedule: >-
    action_after_completion kms_key_arn *.dead_letter_config *.eventbridge_parameters *.kinesis_parameters *.reference_id *.sagemaker_* *.sqs_parameters
  secretsmanager_secret: replica
  service_discovery_service: health_check_config
  sns_topic: archive_policy content_based_deduplication fifo_throughput_scope
  sns_topic_subscription: redrive_policy replay_policy subscription_role_arn
  ssm_parameter: allowed_pattern
  subnet: enable_lni_at_device_index ipv6_cidr_block *customer_owned* *_ipam_pool_id *_netmask_length
  vpc: instance_tenancy ipv6_ipam_pool_id ipv6_netmask_length
  vpc_endpoint: policy subnet_configuration
  wafv2_web_acl: association_config custom_response_body data_protection_config token_domains rule.override_action rule.rule_label *captcha_config *challenge_config
