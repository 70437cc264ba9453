resources:
  - create: CreateIPSet
    key: &key "{Name: Name, Scope: Scope, Id: Summary.Id, LockToken: Summary.LockToken}"
    read: {GetIPSet: IPSet}
    put: [UpdateIPSet]
    delete: DeleteIPSet
    examples: [{Name: example, Scope: REGIONAL, Addresses: !pair [[10.0.0.0/8], [192.0.2.0/24]]}]
  - create: CreateWebACL
    key: *key
    read: {GetWebACL: WebACL}
    put: [UpdateWebACL]
    delete: DeleteWebACL
    examples:
      - Name: example
        Scope: REGIONAL
        DefaultAction: !pair [{Allow: {}}, {Block: {}}]
        Rules: [{Action: !pair [{Block: {}}, {Count: {}}], Statement: !pair [{RateBasedStatement: {Limit: 100, AggregateKeyType: IP}}, {RateBasedStatement: {Limit: 200, AggregateKeyType: IP}}]}]
    not_sent: {"*Action Rules.RuleLabels Rules.C*Config": "rules are stored whole, and their unsupported parts are rejected by value"}
  - create: PutLoggingConfiguration
    key: "{ResourceArn: LoggingConfiguration.ResourceArn}"
    read: {GetLoggingConfiguration: "@"}
    put: [PutLoggingConfiguration]
    delete: DeleteLoggingConfiguration
    examples: [{LoggingConfiguration: {ResourceArn: $web_acl, LogDestinationConfigs: !pair [[one], [two]], RedactedFields: !pair [[{Method: {}}], [{UriPath: {}}]]}}]
    not_sent: {"LoggingConfiguration.RedactedFields*": "the fields are stored whole"}
  - create: AssociateWebACL
    key: "{ResourceArn: ResourceArn}"
    read: {GetWebACLForResource: "{WebACLArn: WebACL.ARN}"}
    delete: DisassociateWebACL
    examples: [{WebACLArn: $web_acl, ResourceArn: $balancer}]
