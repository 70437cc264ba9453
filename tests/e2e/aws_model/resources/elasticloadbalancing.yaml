actions:
  ModifyTargetGroupAttributes ModifyLoadBalancerAttributes ModifyListenerAttributes: the model has no keys of attributes, so the server's tests list them
resources:
  - create: CreateLoadBalancer
    key: "LoadBalancers[0].{LoadBalancerArn: LoadBalancerArn, LoadBalancerArns: [LoadBalancerArn]}"
    read: {DescribeLoadBalancers: "LoadBalancers[0] | merge(@, {Name: LoadBalancerName, Subnets: AvailabilityZones[].SubnetId, SubnetMappings: AvailabilityZones})"}
    patch: [SetSecurityGroups, SetSubnets, SetIpAddressType]
    delete: DeleteLoadBalancer
    examples:
      - {Name: example, Scheme: internal, Subnets: !pair [[$subnet], [$subnet, $subnet2]], SecurityGroups: !pair [[$group], [$group2]]}
      - {Name: network, Type: network, SubnetMappings: [{SubnetId: !pair [$subnet, $subnet2]}]}
  - create: CreateTargetGroup
    key: "TargetGroups[0].{TargetGroupArn: TargetGroupArn, TargetGroupArns: [TargetGroupArn]}"
    read: {DescribeTargetGroups: "TargetGroups[0] | merge(@, {Name: TargetGroupName})"}
    patch: [ModifyTargetGroup]
    delete: DeleteTargetGroup
    examples:
      - Name: example
        Protocol: HTTP
        Port: 80
        VpcId: $vpc
        HealthCheckProtocol: !pair [HTTP, HTTPS]
        HealthCheckEnabled: true
        HealthCheckPort: !pair ["81", "82"]
        HealthCheckPath: !pair [/a, /b]
        HealthCheckIntervalSeconds: !pair [20, 40]
        Matcher: {HttpCode: !pair ["200-299", "200,302"]}
      - {Name: grpc, Protocol: HTTP, Port: 80, VpcId: $vpc, ProtocolVersion: GRPC, Matcher: {GrpcCode: !pair ["0", "0-5"]}}
    not_cleared: {HealthCheckPort Matcher.*: they must have a value}
  - create: CreateListener
    key: "Listeners[0].{ListenerArn: ListenerArn, ListenerArns: [ListenerArn]}"
    read: {DescribeListeners: "Listeners[0]"}
    patch: [ModifyListener]
    convertible: true
    delete: DeleteListener
    examples:
      - LoadBalancerArn: $balancer
        Protocol: HTTPS
        Port: !pair [19443, 19444]
        SslPolicy: !pair [ELBSecurityPolicy-TLS13-1-2-2021-06, ELBSecurityPolicy-TLS13-1-3-2021-06]
        Certificates: [{CertificateArn: !pair [$certificate, $certificate2]}]
        MutualAuthentication: {Mode: "off"}
        DefaultActions: &login
          - Type: authenticate-oidc
            Order: !pair [1, 5]
            AuthenticateOidcConfig:
              Issuer: &url !pair ["https://a.example/", "https://b.example/"]
              AuthorizationEndpoint: *url
              Scope: !pair [openid, openid email]
              TokenEndpoint: *url
              UserInfoEndpoint: *url
          - {Type: forward, Order: !pair [10, 20], TargetGroupArn: !pair [$targets, $targets2]}
      - &http
        LoadBalancerArn: $balancer
        Protocol: HTTP
        Port: 19080
        DefaultActions: &redirect [{Type: redirect, RedirectConfig: {Protocol: HTTPS, Port: !pair ["443", "444"], Host: !pair [a.example, b.example], Path: !pair [/a, /b]}}]
      - <<: *http
        DefaultActions: &fixed [{Type: fixed-response, FixedResponseConfig: {StatusCode: !pair ["200", "404"], ContentType: !pair [text/plain, text/html]}}]
      - <<: *http
        DefaultActions: &forward [{Type: forward, ForwardConfig: {TargetGroups: [{TargetGroupArn: !pair [$targets, $targets2]}]}}]
    not_sent: &not_sent {"*.UseExistingClientSecret ResetTransforms": switches of one request, "*.IsDefault": only for responses}
    not_read: &not_read {"*.ClientSecret": it is secret}
    not_cleared: {DefaultActions Certificates* SslPolicy MutualAuthentication.Mode: they must have a value}
  - create: CreateRule
    key: "Rules[0].{RuleArn: RuleArn, RuleArns: [RuleArn]}"
    read: {DescribeRules: "Rules[0] | merge(@, {Priority: to_number(Priority)})"}
    patch: [ModifyRule]
    convertible: true
    delete: DeleteRule
    examples:
      - &rule
        ListenerArn: $listener
        Priority: 10
        Actions: *login
        Conditions: [{Field: host-header, Values: &hosts !pair [[a.example], [b.example]]}, {Field: path-pattern, RegexValues: &regex !pair [[^a], [^b]]}]
        Transforms: [{Type: host-header-rewrite, HostHeaderRewriteConfig: {}}, {Type: url-rewrite, UrlRewriteConfig: {Rewrites: [{Replace: !pair [/a, /b]}]}}]
      - &plain
        ListenerArn: $listener
        Priority: 11
        Actions: *forward
        Conditions:
          - {Field: host-header, HostHeaderConfig: {Values: *hosts}}
          - {Field: path-pattern, PathPatternConfig: {Values: !pair [[/a], [/b]]}}
          - {Field: http-header, HttpHeaderConfig: {HttpHeaderName: !pair [X-One, X-Two]}}
      - <<: *plain
        Actions: *fixed
        Conditions:
          - {Field: host-header, HostHeaderConfig: {RegexValues: *regex}}
          - {Field: path-pattern, PathPatternConfig: {RegexValues: *regex}}
          - {Field: http-header, HttpHeaderConfig: {HttpHeaderName: X-One, RegexValues: *regex}}
      - <<: *plain
        Actions: *redirect
        Conditions:
          - {Field: query-string, QueryStringConfig: {}}
          - {Field: http-request-method, HttpRequestMethodConfig: {Values: !pair [[GET], [PUT]]}}
          - {Field: source-ip, SourceIpConfig: {Values: !pair [[10.0.0.0/8], [192.0.2.0/24]]}}
    not_sent: *not_sent
    not_read: {<<: *not_read, ListenerArn: it is part of the ARN}
    not_cleared: {Actions Conditions: they must have a value, Transforms: ResetTransforms clears them}
  - create: SetRulePriorities
    key: "{RuleArns: RulePriorities[].RuleArn}"
    read: {DescribeRules: "{RulePriorities: Rules[].{RuleArn: RuleArn, Priority: to_number(Priority)}}"}
    examples: [{RulePriorities: [{RuleArn: $rule2}]}]
  - create: AddListenerCertificates
    key: "{ListenerArn: ListenerArn}"
    read: {DescribeListenerCertificates: "{Certificates: Certificates[?!IsDefault]}"}
    delete: RemoveListenerCertificates
    examples: [{ListenerArn: $listener, Certificates: [{CertificateArn: $certificate2}]}]
    not_sent: *not_sent
  - create: RegisterTargets
    key: "{TargetGroupArn: TargetGroupArn}"
    read: {DescribeTargetHealth: "{Targets: TargetHealthDescriptions[?TargetHealth.State != 'draining'].Target}"}
    delete: DeregisterTargets
    examples: [{TargetGroupArn: $targets, Targets: [{Id: 192.0.2.9, AvailabilityZone: all}]}]
    not_read: {Targets.AvailabilityZone: the compatibility page lists it as ignored}
