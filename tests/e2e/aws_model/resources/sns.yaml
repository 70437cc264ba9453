actions:
  Publish: messages are not stored
resources:
  - create: CreateTopic
    key: "{TopicArn: TopicArn, Name: Name, AttributeName: 'DisplayName'}"
    read: {GetTopicAttributes: "merge(@, {AttributeValue: Attributes.DisplayName})"}
    patch: [SetTopicAttributes]
    delete: DeleteTopic
    examples: [{Name: example, Attributes: {SignatureVersion: "2", Policy: $grant}}]
  - create: Subscribe
    key: "{SubscriptionArn: SubscriptionArn, ReturnSubscriptionArn: `true`, AttributeName: 'FilterPolicy'}"
    read: {GetSubscriptionAttributes: "merge(@, Attributes, {AttributeValue: Attributes.FilterPolicy})"}
    patch: [SetSubscriptionAttributes]
    delete: Unsubscribe
    examples:
      - {TopicArn: $topic, Protocol: http, Endpoint: "http://192.0.2.1/", ReturnSubscriptionArn: true, Attributes: {RawMessageDelivery: "true"}, AttributeValue: !pair ['{"a": ["b"]}', '{"c": ["d"]}']}
