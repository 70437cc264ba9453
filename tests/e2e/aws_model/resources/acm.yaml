actions:
  RenewCertificate: it has no settings
resources:
  - create: ImportCertificate
    key: "{CertificateArn: CertificateArn}"
    read: {GetCertificate: "@"}
    put: [ImportCertificate]
    delete: DeleteCertificate
    examples: [{Certificate: !pair [$pem, $pem2], PrivateKey: $private_key, CertificateChain: !pair [$pem2, $pem]}]
    not_read: {PrivateKey: it is secret}
  - create: RequestCertificate
    key: "{CertificateArn: CertificateArn}"
    read: {DescribeCertificate: "merge(Certificate.DomainValidationOptions[0], Certificate)"}
    delete: DeleteCertificate
    examples: [{DomainName: a.example, ValidationMethod: DNS, SubjectAlternativeNames: [a.example, b.example], KeyAlgorithm: EC_prime256v1}]
conditional_responses:
  CertificateDetail: FailureReason ImportedAt InUseBy IssuedAt Issuer NotAfter NotBefore Subject
