//! The resource types of Terraform's AWS provider, and the difference that each type or argument meets. Names omit `aws_`.

use roadstead_core::difference::{self as differences, Difference};
use roadstead_core::wildcard;

/// tests/e2e/aws_clients/arguments applies these.
const SUPPORTED: &str = "\
    acm_certificate acm_certificate_validation appautoscaling_policy appautoscaling_scheduled_action appautoscaling_target \
    autoscaling_group autoscaling_lifecycle_hook autoscaling_policy autoscaling_schedule cloudwatch_dashboard cloudwatch_event_rule \
    cloudwatch_event_target cloudwatch_log_group cloudwatch_log_metric_filter cloudwatch_log_resource_policy cloudwatch_log_stream \
    cloudwatch_log_subscription_filter cloudwatch_metric_alarm cloudwatch_query_definition codedeploy_app codedeploy_deployment_group \
    default_network_acl default_route_table default_security_group ec2_managed_prefix_list ec2_managed_prefix_list_entry ec2_tag \
    ecr_lifecycle_policy ecr_pull_through_cache_rule ecr_repository ecr_repository_policy ecs_account_setting_default \
    ecs_capacity_provider ecs_cluster ecs_cluster_capacity_providers ecs_express_gateway_service ecs_service ecs_tag ecs_task_definition \
    efs_access_point efs_backup_policy efs_file_system efs_file_system_policy efs_mount_target egress_only_internet_gateway eip flow_log \
    iam_access_key iam_instance_profile iam_openid_connect_provider iam_policy iam_policy_attachment iam_role iam_role_policy \
    iam_role_policy_attachment iam_service_linked_role iam_user iam_user_policy iam_user_policy_attachment internet_gateway \
    internet_gateway_attachment key_pair kms_alias kms_key kms_key_policy launch_configuration launch_template lb lb_listener \
    lb_listener_certificate lb_listener_rule lb_target_group lb_target_group_attachment nat_gateway network_acl network_acl_association \
    network_acl_rule route route53_record route53_zone route_table route_table_association scheduler_schedule scheduler_schedule_group \
    secretsmanager_secret secretsmanager_secret_policy secretsmanager_secret_version security_group security_group_rule \
    service_discovery_http_namespace service_discovery_private_dns_namespace service_discovery_service sns_topic sns_topic_policy \
    sns_topic_subscription ssm_parameter subnet vpc vpc_dhcp_options vpc_dhcp_options_association vpc_endpoint \
    vpc_endpoint_route_table_association vpc_ipv4_cidr_block_association vpc_peering_connection vpc_peering_connection_accepter \
    vpc_peering_connection_options vpc_security_group_egress_rule vpc_security_group_ingress_rule wafv2_ip_set wafv2_web_acl \
    wafv2_web_acl_association wafv2_web_acl_logging_configuration";

/// Every type of the services that Roadstead serves.
const OF_SUPPORTED_SERVICES: &str = "\
    acm_* ami* appautoscaling_* autoscaling_* availability_zone* caller_identity cloudwatch_* codedeploy_* default_* ec2_* ecr_* ecs_* efs_* \
    eip* iam_* kms_* lb lb_* main_route_table_association network_* partition prefix_list region* route53_* route_table* scheduler_* \
    secretsmanager_* security_group* service_discovery_* service_principal sns_* ssm_parameter* subnet* vpc* wafv2_* arn";

/// Selects resources or their arguments.
///
/// Both lists are separated by spaces, and can use `*`. An argument is a path without indexes. `PATH=A|B` lists the values that meet
/// no difference, in addition to null, empty values, false and 0. Without arguments, the whole resource meets the difference.
pub(super) struct Rule {
    kinds: &'static str,
    pub(super) arguments: &'static str,
    pub(super) difference: &'static Difference,
}

macro_rules! rules {
    ($($difference:ident { $($kinds:literal: $arguments:literal,)+ })+) => {
        const RULES: &[Rule] = &[$($(Rule { kinds: $kinds, arguments: $arguments, difference: &differences::$difference },)+)+];
    };
}

rules! {
    ENCRYPTION_AT_REST {
        "cloudwatch_log_group": "kms_key_id",
        "ecr_repository": "encryption_configuration.encryption_type=AES256",
        "ecs_cluster": "configuration.managed_storage_configuration.*",
        "ecs_service": "*.managed_ebs_volume.encrypted *.managed_ebs_volume.kms_key_id",
        "efs_file_system": "encrypted kms_key_id",
    }
    EFS_BACKUPS { "efs_backup_policy": "backup_policy.status=DISABLED", }
    MANAGED_WAF_RULES { "wafv2_web_acl": "rule.statement.managed_rule_group_statement", }
    NETWORK_ACL_FILTERS {
        "*network_acl network_acl_rule": "*protocol=-1|all *ipv6_cidr_block=::/0 *.cidr_block=0.0.0.0/0 cidr_block=0.0.0.0/0",
    }
    SUBSCRIPTION_FILTERS { "cloudwatch_log_subscription_filter": "", }
    VPC_ENDPOINT_POLICIES { "vpc_endpoint": "policy", }

    COGNITO_LOGIN { "lb_listener*": "*.authenticate_cognito *.jwt_validation", }
    DEAD_LETTER_QUEUES {
        "cloudwatch_event_target scheduler_schedule": "*dead_letter_config",
        "sns_topic_subscription": "redrive_policy",
    }
    EBS_SNAPSHOTS { "ecs_service": "*.snapshot_id", }
    EC2_INSTANCES {
        "instance spot_* ebs_* volume_attachment network_interface* eip_association": "",
        "eip": "instance network_interface associate_with_private_ip",
    }
    EXEC_ENCRYPTION { "ecs_cluster": "*.execute_command_configuration.kms_key_id *_encryption_enabled", }
    SERVICE_MESHES {
        "ecs_service": "vpc_lattice_configurations *.tls",
        "ecs_task_definition": "proxy_configuration",
    }
    UNSUPPORTED_ARGUMENTS {
        "acm_certificate": "certificate_authority_arn validation_option options.export=DISABLED",
        "appautoscaling_*": "service_namespace=ecs predictive_scaling_policy_configuration *.metrics",
        "autoscaling_group": "load_balancers",
        "cloudwatch_event_*": "event_bus_name=default appsync_target batch_target http_target kinesis_target redshift_target \
            run_command_targets sagemaker_pipeline_target sqs_target",
        "cloudwatch_log_metric_filter": "apply_on_transformed_logs",
        "cloudwatch_metric_alarm": "evaluation_criteria evaluation_interval metric_query.account_id threshold_metric_id",
        "codedeploy_app": "compute_platform=ECS",
        "codedeploy_deployment_group": "autoscaling_groups ec2_* on_premises_* *.elb_info *.green_fleet_provisioning_option *.target_group_info",
        "ecr_pull_through_cache_rule": "custom_role_arn upstream_repository_prefix",
        "ecs_service": "deployment_controller.type=ECS|CODE_DEPLOY launch_type=EC2|FARGATE *.access_log_configuration *.elb_name *.test_traffic_rules",
        "ecs_task_definition": "enable_fault_injection inference_accelerator volume.fsx_* volume.s3files_*",
        "eip": "address customer_owned_ipv4_pool",
        "iam_policy_attachment": "groups",
        "iam_service_linked_role": "custom_suffix",
        "kms_key": "custom_key_store_id customer_master_key_spec=SYMMETRIC_DEFAULT key_usage=ENCRYPT_DECRYPT multi_region xks_key_id",
        "launch_template": "credit_specification",
        "lb": "customer_owned_ipv4_pool enforce_security_group_*=on ipam_pools load_balancer_type=application|network minimum_load_balancer_capacity subnet_mapping",
        "lb_listener": "alpn_policy mutual_authentication.mode=off routing_http_*_header_* tcp_idle_timeout_seconds=350",
        "lb_target_group": "load_balancing_anomaly_mitigation=off protocol=HTTP|HTTPS|TCP|UDP|TCP_UDP target_control_port target_type=ip|instance",
        "route *route_table": "*vpc_endpoint_id propagating_vgws",
        "route_table_association": "gateway_id",
        "route53_record": "cidr_routing_policy failover_routing_policy geo* health_check_id latency_routing_policy multivalue_answer_routing_policy",
        "route53_zone": "delegation_set_id enable_accelerated_recovery",
        "scheduler_schedule": "action_after_completion=NONE kms_key_arn *.eventbridge_parameters *.kinesis_parameters *.reference_id *.sagemaker_* *.sqs_parameters",
        "secretsmanager_secret": "replica",
        "service_discovery_service": "health_check_config",
        "sns_topic": "archive_policy content_based_deduplication fifo_*",
        "sns_topic_subscription": "protocol=http|https|email|email-json replay_policy subscription_role_arn",
        "ssm_parameter": "allowed_pattern",
        "subnet": "enable_lni_at_device_index ipv6_native outpost_arn *customer_owned* *_ipam_pool_id *_netmask_length",
        "vpc": "instance_tenancy=default *_ipam_pool_id *_netmask_length",
        "vpc_endpoint": "subnet_configuration",
        "wafv2_*": "scope=REGIONAL association_config custom_response_body data_protection_config token_domains rule.rule_label *captcha_config \
            *challenge_config *.asn_match_statement *.geo_match_statement *.label_match_statement *.regex*_statement *.rule_group_reference_statement \
            *.size_constraint_statement *.sqli_match_statement *.xss_match_statement *.aggregate_key_type=IP",
    }

    ALIAS_TARGET_HEALTH { "route53_record": "alias.evaluate_target_health", }
    AUTO_SCALING_GROUPS { "autoscaling_* launch_* iam_instance_profile key_pair": "", }
    DASHBOARDS { "cloudwatch_dashboard": "", }
    DEPLOYMENT_TRIGGERS { "codedeploy_deployment_group": "trigger_configuration", }
    DHCP_OPTIONS { "vpc_dhcp_options": "", }
    ELASTIC_IPS { "eip": "", }
    EXEC_LOGGING { "ecs_cluster": "*.execute_command_configuration.log_configuration.*_name", }
    FLOW_LOGS { "flow_log": "", }
    WAF_LOGGING { "wafv2_web_acl_logging_configuration": "", }
    LOAD_BALANCER_ATTRIBUTES { "lb": "*_logs.enabled", }
    LOG_RESOURCE_POLICIES { "cloudwatch_log_resource_policy": "", }
    PUBLIC_IPS { "ecs_service": "network_configuration.assign_public_ip", }
    ROUTES { "route_table *internet_gateway nat_gateway vpc_endpoint": "", }
}

fn lists(patterns: &str, kind: &str) -> bool {
    patterns
        .split(' ')
        .any(|pattern| wildcard::matches(pattern, kind))
}

pub(super) fn rules(kind: &str) -> impl Iterator<Item = &'static Rule> {
    RULES.iter().filter(move |rule| lists(rule.kinds, kind))
}

/// Returns the difference that rejects a type as a whole, or `None` if Roadstead serves it.
pub(super) fn rejection(kind: &str, is_data_source: bool) -> Option<&'static Difference> {
    if lists(SUPPORTED, kind) {
        return None;
    }
    if let Some(rule) = rules(kind).find(|rule| rule.difference == &differences::EC2_INSTANCES) {
        return Some(rule.difference);
    }
    match (lists(OF_SUPPORTED_SERVICES, kind), is_data_source) {
        (false, _) => Some(&differences::OTHER_SERVICES),
        (true, false) => Some(&differences::UNSUPPORTED_RESOURCES),
        (true, true) => None,
    }
}
