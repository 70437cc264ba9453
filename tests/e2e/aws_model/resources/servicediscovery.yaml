resources:
  - &namespace
    create: CreateHttpNamespace
    key: "{OperationId: OperationId}"
    read: {GetOperation: "{Id: Operation.Targets.NAMESPACE}", GetNamespace: Namespace}
    delete: DeleteNamespace
    lingers: true
    examples: [{Name: example}]
  - {<<: *namespace, create: CreatePrivateDnsNamespace, examples: [{Name: example.local, Vpc: $vpc}], not_read: {Vpc: Cloud Map does not return it}}
  - create: CreateService
    key: "{Id: Service.Id, ServiceId: Service.Id}"
    read: {GetService: Service}
    delete: DeleteService
    examples: [{Name: dns, NamespaceId: $namespace_id, DnsConfig: {NamespaceId: $namespace_id}}, {Name: http, NamespaceId: $namespace_id, Type: HTTP}]
  - create: UpdateService
    key: "{Id: Id}"
    read: {GetService: "@"}
    put: [UpdateService]
    examples: [{Id: $registry, Service: {DnsConfig: {DnsRecords: [{Type: SRV}]}}}]
    not_cleared: {"*.DnsRecords": it must have a value}
  - &update
    create: UpdatePrivateDnsNamespace
    key: "{Id: Id}"
    read: {GetNamespace: "@"}
    put: [UpdatePrivateDnsNamespace]
    examples: [{Id: $namespace_id}]
  - {<<: *update, create: UpdateHttpNamespace, put: [UpdateHttpNamespace]}
