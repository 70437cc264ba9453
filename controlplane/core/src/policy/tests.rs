use super::*;

fn policy(text: &str) -> Policy {
    serde_json::from_str(text).unwrap()
}

fn context(pairs: &[(&str, &str)]) -> Context {
    let pair = |(key, value): &(&str, &str)| ((*key).to_owned(), vec![(*value).to_owned()]);
    pairs.iter().map(pair).collect()
}

fn decision(text: &str, action: &str, resource: &str, pairs: &[(&str, &str)]) -> Decision {
    let request = Request {
        action,
        resource,
        context: &context(pairs),
    };
    evaluate([&policy(text)], &request)
}

#[test]
fn an_explicit_deny_wins_and_the_default_is_to_deny() {
    let text = r#"{"Version": "2012-10-17", "Statement": [
        {"Effect": "Allow", "Action": ["ecs:*", "logs:Get*"], "Resource": "*"},
        {"Effect": "Deny", "Action": "ecs:DeleteService", "Resource": "arn:aws:ecs:*:*:service/prod/*"}
    ]}"#;
    let shop = "arn:aws:ecs:us-east-1:1:service/prod/shop";
    assert_eq!(
        decision(text, "ecs:UpdateService", shop, &[]),
        Decision::Allowed
    );
    assert_eq!(
        decision(text, "ecs:DeleteService", shop, &[]),
        Decision::Denied
    );
    let test = "arn:aws:ecs:us-east-1:1:service/test/shop";
    assert_eq!(
        decision(text, "ECS:deleteservice", test, &[]),
        Decision::Allowed
    );
    assert_eq!(
        decision(text, "iam:CreateRole", "*", &[]),
        Decision::Nothing
    );
}

#[test]
fn not_action_and_not_resource_match_everything_else() {
    let text =
        r#"{"Statement": {"Effect": "Allow", "NotAction": "iam:*", "NotResource": "arn:secret"}}"#;
    assert_eq!(
        decision(text, "ecs:RunTask", "arn:a", &[]),
        Decision::Allowed
    );
    assert_eq!(
        decision(text, "iam:GetRole", "arn:a", &[]),
        Decision::Nothing
    );
    assert_eq!(
        decision(text, "ecs:RunTask", "arn:secret", &[]),
        Decision::Nothing
    );
}

#[test]
fn conditions_look_at_the_request() {
    let with = |condition: &str| {
        format!(
            r#"{{"Statement": [{{"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": {condition}}}]}}"#
        )
    };
    let known = [
        ("aws:SourceIp", "10.1.2.3"),
        ("ecs:cluster", "arn:aws:ecs:r:1:cluster/prod"),
        ("aws:username", "ci"),
    ];
    for (condition, holds) in [
        (
            r#"{"IpAddress": {"aws:SourceIp": ["192.168.0.0/16", "10.0.0.0/8"]}}"#,
            true,
        ),
        (r#"{"IpAddress": {"aws:SourceIp": "10.1.2.3"}}"#, true),
        (r#"{"NotIpAddress": {"aws:SourceIp": "10.0.0.0/8"}}"#, false),
        (r#"{"IpAddress": {"aws:SourceIp": "0.0.0.0/0"}}"#, true),
        (r#"{"IpAddress": {"aws:SourceIp": "::/0"}}"#, false),
        (
            r#"{"ArnLike": {"ecs:cluster": "arn:*:cluster/prod"}}"#,
            true,
        ),
        (
            r#"{"StringEquals": {"AWS:UserName": "${aws:username}"}}"#,
            true,
        ),
        (r#"{"StringEquals": {"aws:unknown": "a"}}"#, false),
        (r#"{"StringEqualsIfExists": {"aws:unknown": "a"}}"#, true),
        (r#"{"StringNotEquals": {"aws:unknown": "a"}}"#, true),
        (r#"{"Null": {"aws:unknown": true}}"#, true),
        (r#"{"Bool": {"aws:SecureTransport": false}}"#, false),
        (
            r#"{"ForAllValues:StringEquals": {"aws:TagKeys": ["a"]}}"#,
            true,
        ),
        (
            r#"{"ForAnyValue:StringEquals": {"aws:TagKeys": ["a"]}}"#,
            false,
        ),
        (
            r#"{"StringEquals": {"aws:username": "ci"}, "IpAddress": {"aws:SourceIp": "1.1.1.1"}}"#,
            false,
        ),
    ] {
        let expected = if holds {
            Decision::Allowed
        } else {
            Decision::Nothing
        };
        let found = decision(&with(condition), "ecs:RunTask", "*", &known);
        assert_eq!(found, expected, "{condition}");
    }
}

#[test]
fn an_unknown_operator_allows_nothing_and_lifts_no_denial() {
    let text = |effect: &str| {
        format!(
            r#"{{"Statement": [{{"Effect": "{effect}", "Action": "*", "Resource": "*", "Condition": {{"Guess": {{"a": "b"}}}}}}]}}"#
        )
    };
    assert_eq!(decision(&text("Allow"), "a:b", "*", &[]), Decision::Nothing);
    assert_eq!(decision(&text("Deny"), "a:b", "*", &[]), Decision::Denied);
    assert!(
        policy(&text("Allow"))
            .check(false)
            .unwrap_err()
            .contains("Guess")
    );
}

#[test]
fn only_trusted_principals_can_assume_a_role() {
    let trust = policy(
        r#"{"Statement": [
            {"Effect": "Allow", "Action": "sts:AssumeRole", "Principal": {"AWS": ["arn:aws:iam::1:user/ci"], "Service": "ecs-tasks.amazonaws.com"}},
            {"Effect": "Allow", "Action": "sts:AssumeRoleWithWebIdentity", "Principal": {"Federated": "arn:issuer"},
             "Condition": {"StringLike": {"issuer:sub": "repo:shop/*:ref:refs/heads/main"}}}
        ]}"#,
    );
    trust.check(true).unwrap();
    let trusts = |kind: &str, name: &str, action: &str, sub: &str| {
        let names = [name.to_owned()];
        let taker = RequestPrincipal {
            kind,
            names: &names,
        };
        trust.trusts(taker, action, &context(&[("issuer:sub", sub)])) == Decision::Allowed
    };
    assert!(trusts(
        "AWS",
        "arn:aws:iam::1:user/ci",
        "sts:AssumeRole",
        ""
    ));
    assert!(!trusts(
        "AWS",
        "arn:aws:iam::1:user/other",
        "sts:AssumeRole",
        ""
    ));
    assert!(trusts(
        "Service",
        "ecs-tasks.amazonaws.com",
        "sts:AssumeRole",
        ""
    ));
    let web = "sts:AssumeRoleWithWebIdentity";
    assert!(trusts(
        "Federated",
        "arn:issuer",
        web,
        "repo:shop/web:ref:refs/heads/main"
    ));
    assert!(!trusts(
        "Federated",
        "arn:issuer",
        web,
        "repo:shop/web:pull_request"
    ));
    assert!(!trusts(
        "Federated",
        "arn:other",
        web,
        "repo:shop/web:ref:refs/heads/main"
    ));
}

#[test]
fn an_invalid_policy_is_rejected_with_a_reason() {
    for (text, is_trust, says) in [
        (
            r#"{"Statement": [{"Effect": "Allow", "Resource": "*"}]}"#,
            false,
            "Action",
        ),
        (
            r#"{"Statement": [{"Effect": "Allow", "Action": "*"}]}"#,
            false,
            "Resource",
        ),
        (
            r#"{"Statement": [{"Effect": "Allow", "Action": "*"}]}"#,
            true,
            "Principal",
        ),
    ] {
        let refused = policy(text).check(is_trust).unwrap_err();
        assert!(refused.contains(says), "{refused}");
    }
    assert!(serde_json::from_str::<Policy>(r#"{"Statement": [{"Effect": "Maybe"}]}"#).is_err());
}
