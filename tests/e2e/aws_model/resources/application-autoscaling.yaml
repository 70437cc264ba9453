resources:
  - create: RegisterScalableTarget
    key: "{ServiceNamespace: ServiceNamespace, ScalableDimension: ScalableDimension, ResourceId: ResourceId, ResourceIds: [ResourceId]}"
    read: {DescribeScalableTargets: "ScalableTargets[0]"}
    patch: [RegisterScalableTarget]
    delete: DeregisterScalableTarget
    examples:
      - <<: &ecs {ServiceNamespace: ecs, ScalableDimension: "ecs:service:DesiredCount"}
        ResourceId: service/default/$service
        MinCapacity: !pair [1, 0]
        RoleARN: !pair [$role, $role2]
  - create: PutScalingPolicy
    key: "{ServiceNamespace: ServiceNamespace, ScalableDimension: ScalableDimension, ResourceId: ResourceId, PolicyName: PolicyName}"
    read: {DescribeScalingPolicies: "ScalingPolicies[0]"}
    put: [PutScalingPolicy]
    convertible: true
    delete: DeleteScalingPolicy
    examples:
      - <<: &policy {<<: *ecs, ResourceId: $scalable, PolicyName: example, PolicyType: TargetTrackingScaling}
        TargetTrackingScalingPolicyConfiguration:
          TargetValue: !pair [50, 60.5]
          PredefinedMetricSpecification: {PredefinedMetricType: !pair [ECSServiceAverageCPUUtilization, ECSServiceAverageMemoryUtilization]}
      - {<<: *policy, TargetTrackingScalingPolicyConfiguration: {TargetValue: 5, CustomizedMetricSpecification: {Unit: !pair [Count, Bytes]}}}
      - <<: *policy
        PolicyType: StepScaling
        StepScalingPolicyConfiguration:
          AdjustmentType: PercentChangeInCapacity
          StepAdjustments: [{MetricIntervalLowerBound: !pair [0, 1], MetricIntervalUpperBound: 10, ScalingAdjustment: !pair [1, 2]}, {MetricIntervalLowerBound: 10, ScalingAdjustment: 5}]
  - create: PutScheduledAction
    key: "{ServiceNamespace: ServiceNamespace, ScalableDimension: ScalableDimension, ResourceId: ResourceId, ScheduledActionName: ScheduledActionName}"
    read: {DescribeScheduledActions: "ScheduledActions[0]"}
    put: [PutScheduledAction]
    delete: DeleteScheduledAction
    examples:
      - <<: *ecs
        ResourceId: $scalable
        ScheduledActionName: example
        Schedule: !pair [rate(1 day), rate(2 days)]
        Timezone: !pair [Europe/Paris, Asia/Tokyo]
        EndTime: !pair [2090-01-01T00:00:00Z, 2091-01-01T00:00:00Z]
        ScalableTargetAction: {MinCapacity: !pair [1, 2]}
    not_cleared: {Schedule Timezone: AWS keeps them too}
conditional_responses:
  ScalingActivity: EndTime StatusMessage
