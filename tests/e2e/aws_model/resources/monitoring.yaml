actions:
  PutMetricData SetAlarmState: they report values and have no settings
resources:
  - create: PutMetricAlarm
    key: "{AlarmName: AlarmName, AlarmNames: [AlarmName]}"
    read: {DescribeAlarms: "MetricAlarms[0]"}
    put: [PutMetricAlarm]
    toggles: {EnableAlarmActions: {ActionsEnabled: true}, DisableAlarmActions: {ActionsEnabled: false}}
    convertible: true
    delete: DeleteAlarms
    examples:
      - &alarm
        AlarmName: example
        Namespace: !pair [One, Two]
        MetricName: !pair [one, two]
        Period: !pair [60, 120]
        EvaluationPeriods: !pair [10, 20]
        Threshold: !pair [1, 2.5]
        ComparisonOperator: !pair [GreaterThanThreshold, LessThanThreshold]
        TreatMissingData: !pair [ignore, notBreaching]
        OKActions: &topics !pair [[$topic], [$topic2]]
        AlarmActions: *topics
        InsufficientDataActions: *topics
      - {<<: *alarm, ExtendedStatistic: !pair [p90, p99], EvaluateLowSampleCountPercentile: !pair [ignore, evaluate]}
      - AlarmName: example
        EvaluationPeriods: 1
        Threshold: 1
        ComparisonOperator: GreaterThanThreshold
        Metrics:
          - {Id: a, ReturnData: false, AccountId: $account, MetricStat: {Period: 60, Stat: !pair [Sum, Average]}}
          - {Id: !pair [b, c], ReturnData: true, Period: 60, Expression: !pair [a * 2, a * 3]}
    not_sent: {ThresholdMetricId: anomaly detection is rejected}
  - create: PutDashboard
    key: "{DashboardName: DashboardName, DashboardNames: [DashboardName]}"
    read: {GetDashboard: "@"}
    put: [PutDashboard]
    delete: DeleteDashboards
    examples: [{DashboardName: example, DashboardBody: !pair ['{"widgets": [], "start": "-PT1H"}', '{"widgets": [], "start": "-PT2H"}']}]
