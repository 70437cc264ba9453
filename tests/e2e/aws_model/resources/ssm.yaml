resources:
  - &parameter
    create: PutParameter
    key: "{Name: Name, Names: [Name], Overwrite: `true`, WithDecryption: `true`}"
    read: {DescribeParameters: "Parameters[0]", GetParameter: Parameter}
    put: [PutParameter]
    delete: DeleteParameter
    examples: [{Name: example, Type: SecureString, KeyId: !pair [$key, $key2], Tier: !pair [Standard, Advanced], DataType: text}]
    not_cleared: {Tier KeyId DataType: AWS keeps them too}
  - <<: *parameter
    delete: DeleteParameters
    examples: [{Name: example, Type: !pair [StringList, String], DataType: !pair [text, "aws:ec2:image"]}]
    not_sent: {KeyId Tier: the previous entry sends them}
    not_cleared: {Type DataType: AWS keeps them too}
conditional_responses:
  Parameter: Selector
