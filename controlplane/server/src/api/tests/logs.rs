//! Order, paging and validation in CloudWatch Logs.

use roadstead_proto::console::{TaskLogsRequest, console_rpc};
use roadstead_proto::raft::{LogCopy, LogStream};
use serde_json::{Value, json};

use super::server::Server;

const FILTER: &str = "logs:FilterLogEvents";
const DESCRIBE: &str = "logs:DescribeLogStreams";

/// Starts a server whose group `app` has one stream for each log, named `web/000` and so on.
async fn server_with(logs: &[String]) -> Server {
    let server = Server::start().await;
    let group = json!({"logGroupName": "app"});
    server.aws("logs:CreateLogGroup", group).await.unwrap();
    let mut copies = Vec::new();
    for (index, lines) in logs.iter().enumerate() {
        let stream = LogStream {
            cluster: "default".to_owned(),
            group: "app".to_owned(),
            name: format!("web/{index:03}"),
            family: "app".to_owned(),
            task_id: format!("{index:032x}"),
            container: "web".to_owned(),
            ..LogStream::default()
        };
        copies.push(LogCopy {
            stream: Some(stream),
            begin: 0,
            lines: lines.as_bytes().to_vec(),
        });
    }
    server.api.services.logs.keep(copies).await.unwrap();
    server
}

/// Follows `nextToken` to the last page, and returns each event's message or each stream's name.
async fn read_all(server: &Server, action: &str, mut request: Value) -> Vec<String> {
    let (list, field) = match action {
        FILTER => ("events", "message"),
        _ => ("logStreams", "logStreamName"),
    };
    request["logGroupName"] = json!("app");
    let mut texts = Vec::new();
    for _ in 0..100 {
        let page = server.aws(action, request.clone()).await.unwrap();
        for item in page[list].as_array().unwrap() {
            texts.push(item[field].as_str().unwrap().to_owned());
        }
        match page.get("nextToken") {
            Some(token) => request["nextToken"] = token.clone(),
            None => return texts,
        }
    }
    panic!("the pages never end");
}

#[tokio::test]
async fn lines_of_one_millisecond_are_returned_once_and_in_order() {
    let expected: Vec<String> = (1..=250).map(|number| format!("line {number}")).collect();
    let lines = expected.iter().map(|text| format!("5 stdout {text}\n"));
    let server = server_with(&[lines.collect::<Vec<_>>().concat()]).await;
    for limit in [7, 100, 250, 10_000] {
        let messages = read_all(&server, FILTER, json!({"limit": limit})).await;
        assert_eq!(messages, expected, "limit {limit}");
    }
}

#[tokio::test]
async fn pages_merge_streams_and_survive_a_clock_that_was_set_back() {
    let logs = [
        "1 stdout a\n5 stdout c\n2 stdout d\n9 stdout f\n".to_owned(),
        "3 stdout b\n5 stdout e\n".to_owned(),
    ];
    let server = server_with(&logs).await;
    for limit in 1..=6 {
        let messages = read_all(&server, FILTER, json!({"limit": limit})).await;
        assert_eq!(messages.concat(), "adbcef", "limit {limit}");
    }
    let range = json!({"startTime": 3, "endTime": 5, "filterPattern": "-c"});
    assert_eq!(read_all(&server, FILTER, range).await.concat(), "be");
}

#[tokio::test]
async fn a_stream_is_read_to_its_end_and_back_again() {
    let server =
        server_with(&["1 stdout a\n5 stdout b\n5 stdout c\n5 stdout d\n9 stdout e\n".to_owned()])
            .await;
    let mut page = json!({});
    let (forward, backward) = ("nextForwardToken", "nextBackwardToken");
    for (token, expected) in [
        ("", "de"),
        (backward, "bc"),
        (backward, "a"),
        (backward, ""),
        (forward, "ab"),
        (forward, "cd"),
        (forward, "e"),
        (forward, ""),
    ] {
        let sent = page[token].clone();
        page = server.ok("logs:GetLogEvents", json!({"logGroupName": "app", "logStreamName": "web/000", "limit": 2, "nextToken": sent})).await;
        assert_eq!(
            String::from_iter(
                page["events"]
                    .as_array()
                    .unwrap()
                    .iter()
                    .filter_map(|event| event["message"].as_str())
            ),
            expected
        );
        assert!(!expected.is_empty() || page[token] == sent);
    }
}

#[tokio::test]
async fn a_tail_is_read_from_compressed_blocks_up_to_where_the_host_takes_over() {
    let lines =
        Vec::from_iter((10_000..40_000).map(|number| format!("{number} stdout {number:86}\n")));
    let server = server_with(&[lines.concat()]).await;
    for (tail, since, end, expected) in [
        (3, 0, u64::MAX, 39_997..40_000),
        (12_000, 0, 2_500_000, 23_000..35_000),
        (0, 34_990, 2_500_000, 34_990..35_000),
    ] {
        let wanted = crate::container_logs::LogReadOptions {
            task: roadstead_core::id::TaskId::new("0".repeat(32)),
            container: "web".into(),
            tail,
            since,
            end,
            max_bytes: u64::MAX,
            goes_on: None,
        };
        let (mut log, mut numbers) = (
            server
                .api
                .services
                .logs
                .open(wanted)
                .await
                .unwrap()
                .unwrap(),
            Vec::<u32>::new(),
        );
        while let Some(line) = log.recv().await {
            numbers.push(line.unwrap().message().trim().parse().unwrap());
        }
        assert!(numbers.into_iter().eq(expected), "{tail}");
    }
}

#[tokio::test]
async fn metric_filters_and_queries_that_cannot_work_are_rejected() {
    let server = server_with(&[]).await;
    for (field, value, reason) in [
        ("metricValue", json!("$.ms"), "no field"),
        ("metricNamespace", json!("AWS/ECS"), "Choose another"),
        ("dimensions", json!({"a": "$a"}), "not both"),
    ] {
        let mut transformation = json!({"metricNamespace": "Shop", "metricName": "Errors", "metricValue": "1", "defaultValue": 0});
        transformation[field] = value;
        let filter = json!({"logGroupName": "app", "filterName": "a", "filterPattern": "[a]", "metricTransformations": [transformation]});
        server.rejects("logs:PutMetricFilter", filter, reason).await;
    }
    server
        .rejects(
            "logs:StartQuery",
            json!({"logGroupName": "app", "queryString": "pattern @message"}),
            "command pattern is not",
        )
        .await;
    server
        .rejects(
            "logs:StartQuery",
            json!({"logGroupName": "app", "logGroupNames": ["other"], "queryString": "limit 1"}),
            "exactly one",
        )
        .await;
}

#[tokio::test]
async fn every_stream_of_a_large_group_is_listed_and_searched() {
    let server = server_with(&vec!["1 stdout a\n".to_owned(); 120]).await;
    assert_eq!(read_all(&server, FILTER, json!({})).await.len(), 120);
    let mut names: Vec<String> = (0..120).map(|index| format!("web/{index:03}")).collect();
    assert_eq!(read_all(&server, DESCRIBE, json!({})).await, names);
    let mut by_time = read_all(&server, DESCRIBE, json!({"orderBy": "LastEventTime"})).await;
    by_time.sort();
    assert_eq!(by_time, names);
    names.reverse();
    let descending = json!({"descending": true});
    assert_eq!(read_all(&server, DESCRIBE, descending).await, names);
}

#[tokio::test]
async fn input_that_cannot_be_applied_is_rejected() {
    let server = server_with(&[]).await;
    for (action, field, value) in [
        (FILTER, "filterPattern", json!("ERROR %a(b%")),
        (FILTER, "nextToken", json!("rubbish")),
        (FILTER, "logGroupIdentifier", json!("other")),
        (DESCRIBE, "limit", json!(0)),
        (DESCRIBE, "orderBy", json!("Size")),
    ] {
        let mut request = json!({"logGroupName": "app"});
        request[field] = value;
        let message = server.aws(action, request).await.unwrap_err().message;
        assert!(message.contains(field), "{field}: {message}");
    }
}

#[tokio::test]
async fn concurrent_batches_are_stored_once_with_their_line_breaks() {
    let server = server_with(&[]).await;
    let (stream, now) = (
        json!({"logGroupName": "app", "logStreamName": "job"}),
        crate::clock::now().0,
    );
    let batch = |timestamp: i64, message: &str| json!({"logGroupName": "app", "logStreamName": "job", "logEvents": [{"timestamp": timestamp, "message": message}]});
    server
        .rejects("logs:PutLogEvents", batch(now, "a"), "does not exist")
        .await;
    server.ok("logs:CreateLogStream", stream.clone()).await;
    let late = server.ok("logs:PutLogEvents", batch(now / 1000, "a")).await;
    assert_eq!(late["rejectedLogEventsInfo"]["tooOldLogEventEndIndex"], 1);
    let messages = [
        "a\n1 stdout b".to_owned(),
        "c\\n".to_owned(),
        "é".repeat(100_000),
    ];
    futures_util::future::join_all(
        messages
            .iter()
            .map(|message| server.ok("logs:PutLogEvents", batch(now, message))),
    )
    .await;
    let mut stored = read_all(&server, FILTER, json!({})).await;
    stored.sort();
    assert!(stored == messages);
    server.ok("logs:DeleteLogStream", stream.clone()).await;
    server.ok("logs:CreateLogStream", stream.clone()).await;
    assert_eq!(
        server.ok("logs:GetLogEvents", stream).await["events"],
        json!([])
    );
}

#[tokio::test]
async fn the_log_of_a_forgotten_task_is_read_only_through_its_own_cluster() {
    let server = server_with(&["1 stdout private\n".to_owned()]).await;
    server
        .ok("ecs:CreateCluster", json!({"clusterName": "other"}))
        .await;
    for (cluster, expected) in [("default", Some("private")), ("other", None)] {
        let request = TaskLogsRequest {
            cluster: Some(cluster.into()),
            task: Some("0".repeat(32)),
            container: Some("web".into()),
            ..TaskLogsRequest::default()
        };
        let line = server.grpc(&console_rpc::TaskLogs.0, &request).await;
        assert_eq!(line.ok().and_then(|line| line.message).as_deref(), expected);
    }
}
