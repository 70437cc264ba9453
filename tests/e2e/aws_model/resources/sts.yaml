actions:
  AssumeRole AssumeRoleWithWebIdentity: sessions are not stored
resources: []
more_responses: [$session]
