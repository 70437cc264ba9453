//! The class of every field of every resource. A new field does not compile until it is listed here.
//!
//! | Class | Meaning |
//! |---|---|
//! | `updatable` | A release replaces the value. |
//! | `entries` | A list whose entries have their own owners. The function returns an entry's key. |
//! | `nested` | A message whose fields have their own owners. |
//! | `immutable` | A release that would change it is rejected. |
//! | `external` | It identifies the resource, or is no part of it. |

use roadstead_proto::console::PutScheduleRequest;
use roadstead_proto::{ecs, elb};

use super::{Fields, Value, Values, read_entries, read_value, write_entries};

macro_rules! classes {
    ($($type:ty {
        updatable: $($updatable:ident)*;
        $(entries: $($list:ident by $key:expr),+;)?
        $(nested: $($nested:ident)+;)?
        $(immutable: $($immutable:ident)+;)?
        $(external: $($external:ident)+;)?
    })+) => {$(
        impl Fields for $type {
            const IMMUTABLE: &'static [&'static str] = &[$($(stringify!($immutable)),+)?];

            fn read(&self, prefix: &str, values: &mut Values) {
                let Self { $($updatable,)* $($($list,)+)? $($($nested,)+)? $($($immutable,)+)? $($($external: _,)+)? } = self;
                $(read_value($updatable, [prefix, stringify!($updatable)].concat(), values);)*
                $($(read_value($immutable, [prefix, stringify!($immutable)].concat(), values);)+)?
                $($(read_entries($list, $key, &[prefix, stringify!($list), "."].concat(), values);)+)?
                $($(if let Some(message) = $nested {
                    message.read(&[prefix, stringify!($nested), "."].concat(), values);
                })+)?
            }

            fn write(&mut self, prefix: &str, values: &Values) {
                $(self.$updatable = values.get(&[prefix, stringify!($updatable)].concat()).map(Value::get).unwrap_or_default();)*
                $($(self.$immutable = values.get(&[prefix, stringify!($immutable)].concat()).map(Value::get).unwrap_or_default();)+)?
                $($(write_entries(&mut self.$list, $key, &[prefix, stringify!($list), "."].concat(), values);)+)?
                $($(
                    self.$nested.get_or_insert_default().write(&[prefix, stringify!($nested), "."].concat(), values);
                    self.$nested.take_if(|message| *message == Default::default());
                )+)?
            }
        }
    )+};
}

classes! {
    ecs::CreateServiceRequest {
        updatable: task_definition desired_count placement_strategy health_check_grace_period_seconds platform_version
            capacity_provider_strategy enable_ecs_managed_tags propagate_tags enable_execute_command availability_zone_rebalancing
            service_registries service_connect_configuration volume_configurations;
        entries: load_balancers by ecs::LoadBalancer::target_group_arn, placement_constraints by constraint_key, tags by ecs::Tag::key;
        nested: deployment_configuration network_configuration;
        immutable: launch_type scheduling_strategy deployment_controller role;
        external: cluster service_name client_token;
    }
    ecs::DeploymentConfiguration {
        updatable: maximum_percent minimum_healthy_percent deployment_circuit_breaker alarms strategy bake_time_in_minutes
            bake_time_in_seconds lifecycle_hooks linear_configuration canary_configuration early_success_criteria min_ready_seconds;
        nested: traffic_analysis;
    }
    ecs::TrafficAnalysis {
        updatable: rollback error_percent latency_percent;
    }
    ecs::NetworkConfiguration {
        updatable: ;
        nested: awsvpc_configuration;
    }
    ecs::AwsVpcConfiguration {
        updatable: subnets security_groups assign_public_ip;
    }
    elb::CreateTargetGroupRequest {
        // The protocol and its version change only between TCP and HTTP.
        updatable: protocol protocol_version health_check_path health_check_interval_seconds health_check_timeout_seconds
            healthy_threshold_count unhealthy_threshold_count matcher health_check_protocol health_check_enabled health_check_port;
        entries: attributes by elb::TargetGroupAttribute::key, tags by elb::Tag::key;
        immutable: port vpc_id target_type ip_address_type;
        external: name;
    }
    elb::CreateLoadBalancerRequest {
        updatable: ;
        entries: tags by elb::Tag::key;
        immutable: r#type subnets security_groups scheme ip_address_type;
        external: name;
    }
    elb::CreateListenerRequest {
        updatable: protocol certificates mutual_authentication ssl_policy;
        entries: default_actions by action_key, attributes by elb::ListenerAttribute::key, tags by elb::Tag::key;
        // `share_port` only lets a new listener open a port that another one has.
        external: load_balancer_arn port share_port;
    }
    elb::CreateRuleRequest {
        updatable: transforms;
        entries: conditions by condition_key, actions by action_key, tags by elb::Tag::key;
        external: listener_arn priority;
    }
    PutScheduleRequest {
        updatable: schedule_expression timezone skip_if_running;
        nested: run_task;
        external: name;
    }
    ecs::RunTaskRequest {
        updatable: task_definition count group launch_type overrides placement_strategy started_by network_configuration platform_version
            capacity_provider_strategy enable_ecs_managed_tags propagate_tags enable_execute_command tags volume_configurations;
        entries: placement_constraints by constraint_key;
        external: cluster client_token;
    }
}

/// The user's expressions are one entry, because those of two owners could exclude every host.
fn constraint_key(constraint: &ecs::PlacementConstraint) -> &str {
    constraint.r#type()
}

pub(crate) fn condition_key(condition: &elb::RuleCondition) -> &str {
    condition
        .http_header_config
        .as_ref()
        .map_or(condition.field(), |header| header.http_header_name())
}

fn action_key(action: &elb::Action) -> &str {
    if action.authenticate_oidc_config.is_some() {
        "login"
    } else {
        "route"
    }
}
