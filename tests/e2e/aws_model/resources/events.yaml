resources:
  - create: PutRule
    key: "{Name: Name, EventBusName: 'default'}"
    read: {DescribeRule: "@"}
    put: [PutRule]
    toggles: {DisableRule: {State: DISABLED}, EnableRule: {State: ENABLED}}
    convertible: true
    delete: DeleteRule
    examples:
      - {Name: example, ScheduleExpression: !pair [rate(1 day), rate(2 days)], State: !pair [ENABLED, DISABLED], RoleArn: !pair [$role, $role2]}
      - {Name: example, EventPattern: !pair ['{"source": ["aws.ecs"]}', '{"source": ["aws.ecr"]}']}
  - create: PutTargets
    key: "{Rule: Rule, EventBusName: 'default', Ids: Targets[].Id}"
    read: {ListTargetsByRule: "{Targets: Targets}"}
    put: [PutTargets]
    convertible: true
    delete: RemoveTargets
    examples:
      - Rule: $event_rule
        Targets:
          - Id: example
            Arn: $cluster
            RoleArn: !pair [$role, $role2]
            Input: !pair ['{"memory": "2048"}', '{"memory": "1024"}']
            EcsParameters:
              TaskDefinitionArn: !pair [$definition, $definition2]
              LaunchType: !pair [EC2, FARGATE]
              NetworkConfiguration: {awsvpcConfiguration: {Subnets: !pair [[$subnet], [$subnet2]], SecurityGroups: !pair [[$group], [$group2]]}}
              PlacementConstraints: [{type: memberOf, expression: !pair ["attribute:disk == ssd", "attribute:disk == hdd"]}]
              PlacementStrategy: [{type: binpack, field: !pair [cpu, memory]}]
      - Rule: $event_rule
        Targets:
          - Id: example
            Arn: $cluster
            EcsParameters: {TaskDefinitionArn: $definition, NetworkConfiguration: {awsvpcConfiguration: {Subnets: [$subnet]}}, CapacityProviderStrategy: [{capacityProvider: !pair [FARGATE, FARGATE_SPOT]}]}
      - {Rule: $event_rule, Targets: [{Id: example, Arn: !pair [$topic, $topic2], InputPath: !pair [$.detail, $.id]}]}
      - {Rule: $event_rule, Targets: [{Id: example, Arn: $topic, InputTransformer: {InputPathsMap: !pair [{a: $.id}, {a: $.time}], InputTemplate: !pair ['"<a>"', '"<a>!"']}}]}
    not_sent: {"*.ReferenceId": RunTask rejects it}
conditional_responses:
  Rule: EventPattern
