actions:
  StartQuery StopQuery PutLogEvents: queries and events cannot be changed
resources:
  - create: CreateLogGroup
    key: "{logGroupName: logGroupName, logGroupNamePrefix: logGroupName}"
    read: {DescribeLogGroups: "logGroups[0]"}
    patch: [PutRetentionPolicy, AssociateKmsKey, PutLogGroupDeletionProtection]
    toggles: {DeleteRetentionPolicy: {retentionInDays: null}, DisassociateKmsKey: {kmsKeyId: null}}
    aliases: {logGroupIdentifier: logGroupName}
    delete: DeleteLogGroup
    examples: [{logGroupName: example, retentionInDays: !pair [7, 14], logGroupClass: INFREQUENT_ACCESS}]
  - create: CreateLogStream
    key: "{logGroupName: logGroupName}"
    read: {DescribeLogStreams: "logStreams[0]"}
    delete: DeleteLogStream
    examples: [{logGroupName: $log_group}]
  - create: PutQueryDefinition
    key: "{queryDefinitionId: queryDefinitionId}"
    read: {DescribeQueryDefinitions: "queryDefinitions[0]"}
    put: [PutQueryDefinition]
    delete: DeleteQueryDefinition
    examples: [{queryString: !pair [limit 1, limit 2]}]
  - create: PutResourcePolicy
    key: "{policyName: policyName}"
    read: {DescribeResourcePolicies: "resourcePolicies[0]"}
    put: [PutResourcePolicy]
    delete: DeleteResourcePolicy
    examples: [{policyName: example, policyDocument: !pair [$grant, $grant2]}]
  - create: PutMetricFilter
    key: "{logGroupName: logGroupName, filterName: filterName}"
    read: {DescribeMetricFilters: "metricFilters[0]"}
    put: [PutMetricFilter]
    delete: DeleteMetricFilter
    examples:
      - {logGroupName: $log_group, filterName: example, applyOnTransformedLogs: false, filterPattern: !pair [one, two], metricTransformations: [{metricName: !pair [a, b], metricNamespace: !pair [A, B], metricValue: !pair ["1", "2"]}]}
      - {logGroupName: $log_group, filterName: example, filterPattern: "{ $.a = 1 }", metricTransformations: [{metricName: a, metricNamespace: A, metricValue: "1", dimensions: !pair [{a: $.a}, {b: $.b}]}]}
  - create: PutSubscriptionFilter
    key: "{logGroupName: logGroupName, filterName: filterName}"
    read: {DescribeSubscriptionFilters: "subscriptionFilters[0]"}
    put: [PutSubscriptionFilter]
    delete: DeleteSubscriptionFilter
    examples: [{logGroupName: $log_group, filterName: example}]
conditional_responses:
  LogStream: firstEventTimestamp lastEventTimestamp lastIngestionTime
