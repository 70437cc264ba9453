//! CloudWatch alarms.

use serde_json::{Value, json};

use super::server::Server;

fn names(response: &Value) -> Vec<&str> {
    let alarms = response["MetricAlarms"].as_array().unwrap().iter();
    alarms
        .map(|alarm| alarm["AlarmName"].as_str().unwrap())
        .collect()
}

#[tokio::test]
async fn alarms_are_listed_in_pages() {
    let server = Server::start().await;
    for name in ["c", "a", "b"] {
        // Like CloudWatch, the API accepts a metric that does not exist.
        let alarm = json!({
            "AlarmName": name, "Namespace": "AWS/ECS", "MetricName": "Unknown", "Statistic": "Sum",
            "ComparisonOperator": "GreaterThanThreshold", "Threshold": 1,
        });
        server
            .aws("cloudwatch:PutMetricAlarm", alarm)
            .await
            .unwrap();
    }
    let describe = async |input: Value| server.aws("cloudwatch:DescribeAlarms", input).await;

    let first = describe(json!({"MaxRecords": 2})).await.unwrap();
    assert_eq!(names(&first), ["a", "b"]);
    let next = json!({"MaxRecords": 2, "NextToken": first["NextToken"]});
    let second = describe(next).await.unwrap();
    assert_eq!(names(&second), ["c"]);
    assert_eq!(second.get("NextToken"), None);
    assert_eq!(names(&describe(json!({})).await.unwrap()), ["a", "b", "c"]);

    for (input, expected) in [
        (json!({"MaxRecords": 0}), "MaxRecords must be 1 to 100"),
        (json!({"NextToken": "x"}), "NextToken is not valid"),
    ] {
        let fault = describe(input).await.unwrap_err();
        assert!(fault.message.contains(expected), "{}", fault.message);
    }
}
