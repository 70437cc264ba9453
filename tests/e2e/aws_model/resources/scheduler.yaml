resources:
  - create: CreateSchedule
    key: "{Name: Name, GroupName: 'default'}"
    read: {GetSchedule: "@"}
    put: [UpdateSchedule]
    convertible: true
    delete: DeleteSchedule
    examples:
      - Name: example
        ScheduleExpression: !pair [rate(1 day), rate(2 days)]
        ScheduleExpressionTimezone: !pair [Europe/Paris, Asia/Tokyo]
        EndDate: !pair [2090-01-01T00:00:00Z, 2091-01-01T00:00:00Z]
        ActionAfterCompletion: NONE
        FlexibleTimeWindow: {Mode: FLEXIBLE}
        Target:
          Arn: $cluster
          RoleArn: !pair [$role, $role2]
          Input: !pair ['{"memory": "2048"}', '{"memory": "1024"}']
          EcsParameters:
            TaskDefinitionArn: !pair [$definition, $definition2]
            Tags: !pair [[{key: a, value: b}], [{key: c, value: d}]]
            LaunchType: !pair [EC2, FARGATE]
            NetworkConfiguration: {awsvpcConfiguration: {Subnets: !pair [[$subnet], [$subnet2]], SecurityGroups: !pair [[$group], [$group2]]}}
            PlacementConstraints: [{type: memberOf, expression: !pair ["attribute:disk == ssd", "attribute:disk == hdd"]}]
            PlacementStrategy: [{type: binpack, field: !pair [cpu, memory]}]
      - Name: example
        ScheduleExpression: at(2090-01-01T00:00:00)
        FlexibleTimeWindow: {Mode: "OFF"}
        Target:
          Arn: $cluster
          RoleArn: $role
          EcsParameters: {TaskDefinitionArn: $definition, NetworkConfiguration: {awsvpcConfiguration: {Subnets: [$subnet]}}, CapacityProviderStrategy: [{capacityProvider: !pair [FARGATE, FARGATE_SPOT]}]}
    not_sent: {"*.ReferenceId": RunTask rejects it}
  - create: CreateScheduleGroup
    key: "{Name: Name}"
    read: {GetScheduleGroup: "@"}
    delete: DeleteScheduleGroup
    examples: [{Name: example}]
