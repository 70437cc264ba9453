actions:
  StartInstanceRefresh: a group has no instances to replace
resources:
  - create: CreateAutoScalingGroup
    key: "{AutoScalingGroupName: AutoScalingGroupName, AutoScalingGroupNames: [AutoScalingGroupName], ForceDelete: `true`}"
    read: {DescribeAutoScalingGroups: "AutoScalingGroups[0]", DescribeLifecycleHooks: "{LifecycleHookSpecificationList: LifecycleHooks}"}
    not_sent: {SkipZonalShiftValidation: a switch of one request}
    patch: [UpdateAutoScalingGroup]
    convertible: true
    delete: DeleteAutoScalingGroup
    examples:
      - <<: &group {AutoScalingGroupName: example, MinSize: !pair [0, 1], MaxSize: !pair [10, 20]}
        LaunchTemplate: {LaunchTemplateId: $template, LaunchTemplateName: first, Version: !pair ["1", $Latest]}
        VPCZoneIdentifier: !pair [$subnet, $subnet2]
        DeletionProtection: none
        TargetGroupARNs: [$targets]
      - {<<: *group, LaunchConfigurationName: $launch_configuration, AvailabilityZones: !pair [[us-east-1a], [us-east-1b]]}
      - {<<: *group, MixedInstancesPolicy: {LaunchTemplate: {LaunchTemplateSpecification: {LaunchTemplateId: $template, LaunchTemplateName: first}}}}
  - create: EnableMetricsCollection
    key: "{AutoScalingGroupName: AutoScalingGroupName, AutoScalingGroupNames: [AutoScalingGroupName]}"
    read: {DescribeAutoScalingGroups: "AutoScalingGroups[0].EnabledMetrics[0].{Metrics: [Metric], Granularity: Granularity}"}
    delete: DisableMetricsCollection
    examples: [{AutoScalingGroupName: $hosts, Granularity: 1Minute}]
  - create: CreateLaunchConfiguration
    key: "{LaunchConfigurationNames: [LaunchConfigurationName]}"
    read: {DescribeLaunchConfigurations: "LaunchConfigurations[0]"}
    delete: DeleteLaunchConfiguration
    examples: [{}]
    not_read: {UserData: the SDK encodes it in Base64}
  - create: PutScalingPolicy
    key: "{AutoScalingGroupName: AutoScalingGroupName, PolicyName: PolicyName}"
    read: {DescribePolicies: "ScalingPolicies[0]"}
    put: [PutScalingPolicy]
    delete: DeletePolicy
    examples: [{AutoScalingGroupName: $hosts, PolicyName: example}]
  - create: PutScheduledUpdateGroupAction
    key: "{AutoScalingGroupName: AutoScalingGroupName, ScheduledActionName: ScheduledActionName}"
    read: {DescribeScheduledActions: "ScheduledUpdateGroupActions[0]"}
    put: [PutScheduledUpdateGroupAction]
    delete: DeleteScheduledAction
    examples: [{AutoScalingGroupName: $hosts, ScheduledActionName: example}]
  - create: PutLifecycleHook
    key: "{AutoScalingGroupName: AutoScalingGroupName, LifecycleHookName: LifecycleHookName}"
    read: {DescribeLifecycleHooks: "LifecycleHooks[0]"}
    put: [PutLifecycleHook]
    delete: DeleteLifecycleHook
    examples: [{AutoScalingGroupName: $hosts, LifecycleHookName: example}]
  - create: PutWarmPool
    key: "{AutoScalingGroupName: AutoScalingGroupName}"
    read: {DescribeWarmPool: "WarmPoolConfiguration"}
    put: [PutWarmPool]
    delete: DeleteWarmPool
    examples: [{AutoScalingGroupName: $hosts}]
  - create: AttachLoadBalancerTargetGroups
    key: "{AutoScalingGroupName: AutoScalingGroupName}"
    read: {DescribeLoadBalancerTargetGroups: "{TargetGroupARNs: LoadBalancerTargetGroups[].LoadBalancerTargetGroupARN}"}
    delete: DetachLoadBalancerTargetGroups
    examples: [{AutoScalingGroupName: $hosts}]
  - create: AttachTrafficSources
    key: "{AutoScalingGroupName: AutoScalingGroupName}"
    read: {DescribeTrafficSources: "{TrafficSources: TrafficSources}"}
    delete: DetachTrafficSources
    examples: [{AutoScalingGroupName: $hosts}]
    not_sent: {SkipZonalShiftValidation: a switch of one request}
  - create: SuspendProcesses
    key: "{AutoScalingGroupName: AutoScalingGroupName}"
    read: {DescribeAutoScalingGroups: "{ScalingProcesses: AutoScalingGroups[].SuspendedProcesses[].ProcessName}"}
    delete: ResumeProcesses
    examples: [{AutoScalingGroupName: $hosts}]
