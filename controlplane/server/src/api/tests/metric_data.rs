//! CloudWatch metrics.

use serde_json::{Value, json};

use super::server::Server;
use crate::metrics;

#[tokio::test]
async fn datapoints_are_returned_in_pages() {
    let server = Server::start().await;
    let start = metrics::now() / 60 * 60 - 600;
    let datum = |minute: u64| json!({"MetricName": "Jobs", "Timestamp": start + minute * 60, "Value": minute});
    let data = json!({"Namespace": "Shop", "MetricData": [datum(1), datum(2), datum(3)]});
    server.aws("cloudwatch:PutMetricData", data).await.unwrap();
    let stat =
        json!({"Metric": {"Namespace": "Shop", "MetricName": "Jobs"}, "Period": 60, "Stat": "Sum"});
    let get = async |max: i32, token: &Value| {
        let input = json!({
            "MetricDataQueries": [{"Id": "a", "MetricStat": stat}, {"Id": "b", "MetricStat": stat}],
            "StartTime": start, "EndTime": start + 600, "MaxDatapoints": max, "NextToken": token,
        });
        server.aws("cloudwatch:GetMetricData", input).await
    };

    let (mut token, mut pages) = (Value::Null, Vec::new());
    for _ in 0..3 {
        let page = get(2, &token).await.unwrap();
        let results = page["MetricDataResults"].as_array().unwrap().iter();
        pages.push(Value::from_iter(results.map(|result| {
            json!([result["Id"], result["Values"], result["StatusCode"]])
        })));
        token = page["NextToken"].clone();
    }
    let expected = [
        json!([["a", [3.0, 2.0], "PartialData"]]),
        json!([["a", [1.0], "Complete"], ["b", [3.0], "PartialData"]]),
        json!([["b", [2.0, 1.0], "Complete"]]),
    ];
    assert_eq!((pages, token), (expected.to_vec(), Value::Null));

    for (max, token, expected) in [
        (0, Value::Null, "MaxDatapoints must be at least 1"),
        (2, json!("x"), "NextToken is not valid"),
    ] {
        let fault = get(max, &token).await.unwrap_err();
        assert!(fault.message.contains(expected), "{}", fault.message);
    }
}

#[tokio::test]
async fn expressions_combine_metrics_and_other_expressions() {
    let server = Server::start().await;
    let start = metrics::now() / 60 * 60 - 600;
    let data = [("Calls", 0, 10), ("Calls", 1, 20), ("Errors", 1, 5)].map(|(name, minute, value)| json!({"MetricName": name, "Timestamp": start + minute * 60, "Value": value}));
    server
        .ok(
            "cloudwatch:PutMetricData",
            json!({"Namespace": "Shop", "MetricData": data}),
        )
        .await;
    let metric = |id, name| json!({"Id": id, "ReturnData": false, "MetricStat": {"Metric": {"Namespace": "Shop", "MetricName": name}, "Period": 60, "Stat": "Sum"}});
    let request = |expression| {
        let filled = json!({"Id": "filled", "ReturnData": false, "Expression": "FILL(errors, 0)"});
        let queries = [
            json!({"Id": "result", "Expression": expression}),
            filled,
            metric("calls", "Calls"),
            metric("errors", "Errors"),
        ];
        json!({"MetricDataQueries": queries, "StartTime": start, "EndTime": start + 120, "ScanBy": "TimestampAscending"})
    };
    for (expression, expected) in [
        ("100 * filled / calls", [0.0, 25.0]),
        ("SUM(METRICS())", [10.0, 25.0]),
        ("IF(calls > 15, errors, -1)", [-1.0, 5.0]),
    ] {
        let response = server
            .ok("cloudwatch:GetMetricData", request(expression))
            .await;
        assert_eq!(
            response["MetricDataResults"][0]["Values"],
            json!(expected),
            "{expression}"
        );
    }
    for (expression, reason) in [
        ("ANOMALY_DETECTION_BAND(calls)", "ANOMALY_DETECTION_BAND"),
        ("result + 1", "expression result"),
    ] {
        server
            .rejects("cloudwatch:GetMetricData", request(expression), reason)
            .await;
    }
}

#[tokio::test]
async fn a_search_returns_a_labelled_series_for_each_metric() {
    let server = Server::start().await;
    let start = metrics::now() / 60 * 60 - 600;
    let data = [("mail", 3), ("video", 5), ("other", 7)].map(|(queue, value)| {
        json!({"MetricName": "Jobs", "Dimensions": [{"Name": "Queue", "Value": queue}], "Timestamp": start, "Value": value})
    });
    server
        .ok(
            "cloudwatch:PutMetricData",
            json!({"Namespace": "Shop", "MetricData": data}),
        )
        .await;

    // As Grafana sends it.
    let expression = r#"REMOVE_EMPTY(SEARCH('{"Shop","Queue"} MetricName="Jobs" "Queue"=("mail" OR "video")', 'Sum', 60))"#;
    let query =
        json!({"Id": "a", "Expression": expression, "Label": "${LABEL}|&|${PROP('Dim.Queue')}"});
    let get = async |start: u64| {
        let input =
            json!({"MetricDataQueries": [query], "StartTime": start, "EndTime": start + 300});
        let response = server.ok("cloudwatch:GetMetricData", input).await;
        let results = response["MetricDataResults"].as_array().unwrap().iter();
        Value::from_iter(
            results.map(|result| json!([result["Id"], result["Label"], result["Values"]])),
        )
    };

    assert_eq!(
        get(start).await,
        json!([["a", "mail|&|mail", [3.0]], ["a", "video|&|video", [5.0]]])
    );
    assert_eq!(get(start + 120).await, json!([]));
}
