//! EC2 Auto Scaling. Groups and launch configurations are stored, and launch no instances.

mod group;
mod launch_configuration;
mod part;

use roadstead_core::ClusterState;
use roadstead_core::arn::name_id;

use crate::api::operations;

operations! {
    [aws(AutoScaling)] {
        CreateAutoScalingGroup: group::create, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribeAutoScalingGroups: group::describe, read(Global(Viewer));
        UpdateAutoScalingGroup: group::update, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribeScalingActivities: group::activities, read(Global(Viewer));
        EnableMetricsCollection: part::enable_metrics, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DisableMetricsCollection: part::disable_metrics, write(Global(Operator)).on(&[on::auto_scaling_group]);
        PutScalingPolicy: part::put_policy, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribePolicies: part::policies, read(Global(Viewer));
        DeletePolicy: part::delete_policy, write(Global(Operator)).on(&[on::auto_scaling_group]);
        PutScheduledUpdateGroupAction: part::put_action, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribeScheduledActions: part::actions, read(Global(Viewer));
        DeleteScheduledAction: part::delete_action, write(Global(Operator)).on(&[on::auto_scaling_group]);
        PutLifecycleHook: part::put_hook, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribeLifecycleHooks: part::hooks, read(Global(Viewer));
        DeleteLifecycleHook: part::delete_hook, write(Global(Operator)).on(&[on::auto_scaling_group]);
        AttachLoadBalancerTargetGroups: part::attach_groups, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribeLoadBalancerTargetGroups: part::target_groups, read(Global(Viewer));
        DetachLoadBalancerTargetGroups: part::detach_groups, write(Global(Operator)).on(&[on::auto_scaling_group]);
        AttachTrafficSources: part::attach_sources, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribeTrafficSources: part::sources, read(Global(Viewer));
        DetachTrafficSources: part::detach_sources, write(Global(Operator)).on(&[on::auto_scaling_group]);
        SuspendProcesses: part::suspend, write(Global(Operator)).on(&[on::auto_scaling_group]);
        ResumeProcesses: part::resume, write(Global(Operator)).on(&[on::auto_scaling_group]);
        PutWarmPool: part::put_pool, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribeWarmPool: part::pool, read(Global(Viewer));
        DeleteWarmPool: part::delete_pool, write(Global(Operator)).on(&[on::auto_scaling_group]);
        StartInstanceRefresh: part::refresh, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DescribeTags: group::describe_tags, read(Global(Viewer));
        CreateOrUpdateTags: group::add_tags, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DeleteTags: group::remove_tags, write(Global(Operator)).on(&[on::auto_scaling_group]);
        DeleteAutoScalingGroup: group::delete, write(Global(Operator)).on(&[on::auto_scaling_group]);
        CreateLaunchConfiguration: launch_configuration::create, write(Global(Operator)).on(&[on::launch_configuration]);
        // User data often contains credentials.
        DescribeLaunchConfigurations: launch_configuration::describe, read(Global(Operator));
        DeleteLaunchConfiguration: launch_configuration::delete, write(Global(Operator)).on(&[on::launch_configuration]);
    }
}

pub(in crate::api) fn arn(state: &ClusterState, kind: &str, name: &str) -> String {
    state.arns().of(
        "autoscaling",
        &format!("{kind}:{}:{kind}Name/{name}", name_id(name)),
    )
}
