//! Validation and permissions of channels, SNS, EventBridge and Scheduler.

use roadstead_core::notify::rate::{Limit, Usage};
use roadstead_proto::console::notifications_rpc::{PutChannel, TestChannels};
use roadstead_proto::console::{ChannelRequest, PutChannelRequest};
use roadstead_wire::protocol::Protocol;
use serde_json::json;
use tokio::io::{AsyncBufReadExt as _, AsyncWriteExt as _, BufReader};
use tokio::net::TcpListener;
use tokio::sync::mpsc;

use super::permissions::user;
use super::server::Server;
use crate::front::json_call::Via;

const URL: &str = "https://hooks.example/T0/hunter2";

#[tokio::test]
async fn an_unsafe_mail_channel_is_rejected_without_repeating_its_password() {
    let server = Server::start().await;
    for (url, to, reason) in [
        (
            "smtp://me:hunter2@mail.example?tls=none",
            "a@b.example",
            "unencrypted",
        ),
        (
            "smtp://me:hunter2@mail.example?tls=maybe",
            "a@b.example",
            "The only option",
        ),
        (
            "smtp://me:hunter2/@mail.example",
            "a@b.example",
            "percent-encoded",
        ),
        (
            "smtp://mail.example",
            "a@b.example\r\nBcc: c@d.example",
            "not a mail address",
        ),
    ] {
        let request = PutChannelRequest {
            kind: Some("mail".into()),
            url: Some(url.into()),
            mail_from: Some("me@b.example".into()),
            mail_to: vec![to.into()],
            ..PutChannelRequest::default()
        };
        let error = server.grpc(&PutChannel.0, &request).await.unwrap_err();
        assert!(
            error.message().contains(reason) && !error.message().contains("hunter2"),
            "{error}"
        );
    }
}

#[tokio::test]
async fn readers_do_not_see_the_urls_of_alarms_and_subscriptions() {
    let server = Server::start().await;
    let topic = server
        .field("sns:CreateTopic", json!({"Name": "ops"}), "/TopicArn")
        .await;
    server
        .ok(
            "sns:Subscribe",
            json!({"TopicArn": topic, "Protocol": "https", "Endpoint": URL}),
        )
        .await;
    let alarm = json!({
        "AlarmName": "a", "Namespace": "Shop", "MetricName": "Jobs", "Statistic": "Sum",
        "ComparisonOperator": "GreaterThanThreshold", "Threshold": 1, "AlarmActions": [URL],
    });
    server.ok("cloudwatch:PutMetricAlarm", alarm).await;
    let actions = ["sns:ListSubscriptions", "cloudwatch:DescribeAlarms"];
    let reader = user(&server, "reader", &actions, &[]).await;
    for action in actions {
        assert!(server.ok(action, json!({})).await.to_string().contains(URL));
        let masked = server
            .call(reader.clone(), Via::Aws(Protocol::Json), action, json!({}))
            .await
            .unwrap()
            .to_string();
        assert!(
            masked.contains("hooks.example/****") && !masked.contains("hunter2"),
            "{masked}"
        );
    }
}

#[tokio::test]
async fn a_target_needs_the_permissions_of_its_action() {
    let server = Server::start().await;
    let author = user(&server, "author", &["events:*", "scheduler:*"], &[]).await;
    server
        .ok(
            "events:PutRule",
            json!({"Name": "a", "EventPattern": r#"{"source": ["aws.ecs"]}"#}),
        )
        .await;
    let arn = |service, resource| server.api.newest().arns().of(service, resource);
    let task = json!({"Id": "1", "Arn": arn("ecs", "cluster/default"), "EcsParameters": {"TaskDefinitionArn": "job"}});
    let schedule = json!({"Name": "a", "ScheduleExpression": "rate(1 day)", "Target": task});
    server
        .expect(
            &author,
            "scheduler:CreateSchedule",
            &schedule,
            Err("ecs:RunTask"),
        )
        .await;
    for (target, reason) in [
        (task, "ecs:RunTask"),
        (json!({"Id": "1", "Arn": arn("sns", "ops")}), "sns:Publish"),
        (
            json!({"Id": "1", "Arn": arn("logs", "log-group:a")}),
            "logs:PutLogEvents",
        ),
        (
            json!({"Id": "1", "Arn": arn("lambda", "function:a")}),
            "not supported",
        ),
    ] {
        server
            .expect(
                &author,
                "events:PutTargets",
                &json!({"Rule": "a", "Targets": [target]}),
                Err(reason),
            )
            .await;
    }
}

#[tokio::test]
async fn settings_that_cannot_take_effect_are_rejected() {
    let server = Server::start().await;
    let topic = server
        .field("sns:CreateTopic", json!({"Name": "ops"}), "/TopicArn")
        .await;
    let denial = json!({"Statement": [{"Effect": "Deny", "Principal": "*", "Action": "sns:*", "Resource": "*"}]});
    for (action, input, reason) in [
        ("sns:CreateTopic", json!({"Name": "a.fifo"}), "FIFO"),
        (
            "logs:PutResourcePolicy",
            json!({"policyName": "a", "policyDocument": denial.to_string()}),
            "only have Allow",
        ),
        (
            "sns:CreateTopic",
            json!({"Name": "a", "Attributes": {"Policy": denial.to_string()}}),
            "can only deny",
        ),
        (
            "sns:CreateTopic",
            json!({"Name": "a", "Attributes": {"KmsMasterKeyId": "alias/none"}}),
            "KMSNotFound",
        ),
        (
            "sns:CreateTopic",
            json!({"Name": "a", "DataProtectionPolicy": "{}"}),
            "DataProtectionPolicy",
        ),
        (
            "sns:Subscribe",
            json!({"TopicArn": topic, "Protocol": "sms", "Endpoint": "1"}),
            "sms is not supported",
        ),
        (
            "sns:Publish",
            json!({"TopicArn": topic, "Message": "a".repeat(50_000)}),
            "40 KiB",
        ),
        (
            "events:PutRule",
            json!({"Name": "a", "EventPattern": r#"{"source": "aws.ecs"}"#}),
            "InvalidEventPattern",
        ),
        (
            "events:PutRule",
            json!({"Name": "a", "ScheduleExpression": "rate(1 day)", "EventBusName": "b"}),
            "only the default bus",
        ),
        (
            "scheduler:CreateSchedule",
            json!({"Name": "a", "KmsKeyArn": "key"}),
            "KmsKeyArn",
        ),
    ] {
        server.rejects(action, input, reason).await;
    }
}

/// Adds a mail channel whose SMTP server is on loopback, and returns the mails that arrive there.
async fn mail_channel(server: &Server) -> mpsc::UnboundedReceiver<String> {
    mail_channel_to(server, &["ops@b.example"]).await
}

/// The SMTP server knows no user `left`.
async fn mail_channel_to(server: &Server, recipients: &[&str]) -> mpsc::UnboundedReceiver<String> {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let request = PutChannelRequest {
        kind: Some("mail".into()),
        url: Some(format!(
            "smtp://{}?tls=none",
            listener.local_addr().unwrap()
        )),
        mail_from: Some("me@b.example".into()),
        mail_to: recipients.iter().map(ToString::to_string).collect(),
        ..PutChannelRequest::default()
    };
    let (sender, mails) = mpsc::unbounded_channel();
    tokio::spawn(async move {
        while let Ok((mut stream, _)) = listener.accept().await {
            let (reader, mut writer) = stream.split();
            let (mut lines, mut mail) = (BufReader::new(reader).lines(), None::<String>);
            let mut reply = "220 ready\r\n";
            while writer.write_all(reply.as_bytes()).await.is_ok()
                && let Ok(Some(line)) = lines.next_line().await
            {
                reply = match (mail.take(), line.as_str()) {
                    (None, "DATA") => {
                        mail = Some(String::new());
                        "354 continue\r\n"
                    }
                    (None, line) if line.starts_with("RCPT TO:<left@") => "550 unknown user\r\n",
                    (None, _) => "250 ok\r\n",
                    (Some(text), ".") => {
                        drop(sender.send(text));
                        "250 ok\r\n"
                    }
                    (Some(text), line) => {
                        mail = Some(format!("{text}{line}\n"));
                        ""
                    }
                };
            }
        }
    });
    server.grpc(&PutChannel.0, &request).await.unwrap();
    mails
}

#[tokio::test]
async fn a_refused_recipient_is_reported_and_the_others_get_the_mail() {
    let server = Server::start().await;
    let recipients = ["first@b.example", "left@b.example", "last@b.example"];
    let mails = mail_channel_to(&server, &recipients).await;
    let tested = server
        .grpc(&TestChannels.0, &ChannelRequest::default())
        .await
        .unwrap();
    let failure = tested.channels[0].failure();
    assert!(
        failure.contains("left@b.example") && failure.contains("550"),
        "{failure}"
    );
    assert_eq!(mails.len(), 2);
}

#[tokio::test]
async fn tests_of_a_channel_are_limited() {
    let server = Server::start().await;
    let mails = mail_channel(&server).await;
    let request = ChannelRequest::default();
    for _ in 0..Limit::Tests.count() {
        server.grpc(&TestChannels.0, &request).await.unwrap();
    }
    let error = server.grpc(&TestChannels.0, &request).await.unwrap_err();
    assert!(
        error.message().contains("limit of 10 tests in 10 minutes"),
        "{error}"
    );
    assert_eq!(mails.len(), Limit::Tests.count());
}

#[tokio::test]
async fn sns_mail_above_the_limit_arrives_in_one_digest() {
    let server = Server::start().await;
    let mut mails = mail_channel(&server).await;
    let topic = server
        .field("sns:CreateTopic", json!({"Name": "ops"}), "/TopicArn")
        .await;
    let request = json!({"TopicArn": topic, "Protocol": "email", "Endpoint": "Me@b.example"});
    let arn = server
        .field("sns:Subscribe", request, "/SubscriptionArn")
        .await;
    let (notifier, now) = (server.api.notifier(), crate::clock::now());
    let exhausted = || {
        let mut usage = Usage::default();
        for _ in 0..Limit::Mails.count() {
            usage.record(Limit::Mails, "me@b.example", now);
        }
        usage
    };
    let mut after_digest = exhausted();
    after_digest.record(Limit::Digests, arn.rsplit(':').next().unwrap(), now);
    *notifier.outbox.usage.lock() = after_digest;
    for message in ["first", "second"] {
        server
            .ok(
                "sns:Publish",
                json!({"TopicArn": topic, "Message": message}),
            )
            .await;
    }
    assert!(notifier.topic_attempts(&server.api.newest()).is_empty());

    *notifier.outbox.usage.lock() = exhausted();
    let received = tokio::time::timeout(std::time::Duration::from_secs(20), mails.recv());
    let digest = received.await.unwrap().unwrap();
    for part in [
        "Digest of topic ops (2)",
        "limit of 30 messages",
        "\nfirst",
        "\nsecond",
    ] {
        assert!(digest.contains(part), "{digest}");
    }
}
