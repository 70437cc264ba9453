//! The requests that Airflow, Ansible, Terraform, Grafana and chamber send for logs, storage keys and parameters.

use std::time::Duration;

use roadstead_core::{Command, no_effect};
use roadstead_proto::console::{PutSettingRequest, settings_rpc};
use serde_json::{Value, json};
use tokio::time::timeout;

use super::permissions::user;
use super::server::Server;
use crate::clock;

const KEY: &str = "arn:aws:kms:us-east-1:000000000000:key/1";
const ARN: &str = "arn:aws:logs:us-east-1:000000000000:log-group:app";
const HISTORY: &str = "ssm:GetParameterHistory";
const HOUR_MS: i64 = 3_600_000;
const TIMEOUT: Duration = Duration::from_secs(30);

/// Adds the name of the group `app` to a request.
fn app(mut request: Value) -> Value {
    request["logGroupName"] = json!("app");
    request
}

/// Returns the description of the group `app`, or null.
async fn described(server: &Server) -> Value {
    let request = json!({"logGroupIdentifiers": [ARN]});
    server.ok("logs:DescribeLogGroups", request).await["logGroups"][0].clone()
}

fn column(list: &Value, field: &str) -> Value {
    list.as_array()
        .unwrap()
        .iter()
        .map(|item| item[field].clone())
        .collect()
}

async fn set_encrypted_disks(server: &Server, on: bool) {
    let request = PutSettingRequest {
        name: Some("encrypted-disks".to_owned()),
        value: Some(on.to_string()),
    };
    server
        .grpc(&settings_rpc::PutSetting.0, &request)
        .await
        .unwrap();
}

async fn register(server: &Server, creates_group: bool) {
    let options = json!({"awslogs-group": "app", "awslogs-region": "us-east-1", "awslogs-create-group": creates_group.to_string()});
    let container = json!({"name": "c", "image": "app", "memory": 64, "logConfiguration": {"logDriver": "awslogs", "options": options}});
    server
        .ok(
            "ecs:RegisterTaskDefinition",
            json!({"family": "job", "containerDefinitions": [container]}),
        )
        .await;
}

async fn deregister(server: &Server, id: &str) {
    server
        .ok(
            "ecs:DeregisterTaskDefinition",
            json!({"taskDefinition": id}),
        )
        .await;
}

#[tokio::test]
async fn storage_keys_need_encrypted_disks_and_outlast_the_setting() {
    let server = Server::start().await;
    let storage = json!({"managedStorageConfiguration": {"kmsKeyId": KEY, "fargateEphemeralStorageKmsKeyId": KEY}});
    let requests = [
        ("logs:CreateLogGroup", app(json!({"kmsKeyId": KEY}))),
        (
            "elasticfilesystem:CreateFileSystem",
            json!({"CreationToken": "a", "Encrypted": true, "KmsKeyId": KEY}),
        ),
        (
            "ecs:UpdateCluster",
            json!({"cluster": "default", "configuration": storage}),
        ),
    ];
    let advice = "ctl setting set encrypted-disks true";
    for (action, request) in requests.clone() {
        server.rejects(action, request, advice).await;
    }
    assert!(described(&server).await.is_null());
    set_encrypted_disks(&server, true).await;
    for (action, request) in requests {
        server.ok(action, request).await;
    }
    let unencrypted = || {
        let mut notes = no_effect::notes(&server.api.newest()).into_iter();
        notes
            .find(|note| note.difference.alternative.contains(advice))
            .map(|note| note.resources.len())
    };
    assert_eq!(unencrypted(), None);
    assert_eq!(described(&server).await["kmsKeyId"], KEY);
    let other = app(json!({"kmsKeyId": "other"}));
    server.ok("logs:AssociateKmsKey", other.clone()).await;
    server
        .rejects("logs:AssociateKmsKey", app(json!({})), "1 to 256")
        .await;

    set_encrypted_disks(&server, false).await;
    assert_eq!(unencrypted(), Some(3));
    assert_eq!(described(&server).await["kmsKeyId"], "other");
    let systems = server
        .ok("elasticfilesystem:DescribeFileSystems", json!({}))
        .await;
    assert_eq!(systems["FileSystems"][0]["KmsKeyId"], KEY);
    let clusters = server
        .ok(
            "ecs:DescribeClusters",
            json!({"include": ["CONFIGURATIONS"]}),
        )
        .await;
    assert_eq!(clusters["clusters"][0]["configuration"], storage);
    server.rejects("logs:AssociateKmsKey", other, advice).await;
    server.ok("logs:DisassociateKmsKey", app(json!({}))).await;
    assert_eq!(described(&server).await.get("kmsKeyId"), None);
}

#[tokio::test]
async fn a_group_from_awslogs_create_group_lasts_until_it_is_deleted() {
    let server = Server::start().await;
    register(&server, false).await;
    deregister(&server, "job:1").await;
    assert!(described(&server).await.is_null());
    register(&server, true).await;
    deregister(&server, "job:2").await;
    server.ok("logs:FilterLogEvents", app(json!({}))).await;
    assert!(described(&server).await["creationTime"].is_number());
    server.ok("logs:DeleteLogGroup", app(json!({}))).await;
    server
        .rejects("logs:DeleteLogGroup", app(json!({})), "does not exist")
        .await;

    // A later deletion prunes old tombstones.
    server
        .ok("logs:CreateLogGroup", json!({"logGroupName": "other"}))
        .await;
    let (group, at) = (
        "other".to_owned(),
        clock::now().after(Duration::from_hours(1000)),
    );
    server
        .api
        .write(Command::DeleteLogGroup { group, at })
        .await
        .unwrap();
    assert!(described(&server).await.is_null());
}

#[tokio::test]
async fn a_group_outlives_its_deleted_definition() {
    let server = Server::start().await;
    register(&server, true).await;
    deregister(&server, "job:1").await;
    server
        .ok(
            "ecs:DeleteTaskDefinitions",
            json!({"taskDefinitions": ["job:1"]}),
        )
        .await;
    let mut states = server.api.node.watch();
    let forgotten = states.wait_for(|state| state.task_definitions.is_empty());
    timeout(TIMEOUT, forgotten).await.unwrap().unwrap();
    server.ok("logs:FilterLogEvents", app(json!({}))).await;
}

#[tokio::test]
async fn old_and_new_tag_operations_agree_even_on_an_implicit_group() {
    let server = Server::start().await;
    let tags = app(json!({"tags": {"a": "1", "b": "2"}}));
    server
        .rejects("logs:TagLogGroup", tags.clone(), "does not exist")
        .await;
    register(&server, false).await;
    server.ok("logs:TagLogGroup", tags).await;
    server
        .ok("logs:UntagLogGroup", app(json!({"tags": ["a"]})))
        .await;
    for (action, request) in [
        ("logs:ListTagsLogGroup", app(json!({}))),
        ("logs:ListTagsForResource", json!({"resourceArn": ARN})),
    ] {
        assert_eq!(
            server.ok(action, request).await,
            json!({"tags": {"b": "2"}})
        );
    }
}

#[tokio::test]
async fn a_protected_group_cannot_be_deleted() {
    let server = Server::start().await;
    let request = json!({"deletionProtectionEnabled": true, "logGroupClass": "INFREQUENT_ACCESS"});
    server.ok("logs:CreateLogGroup", app(request)).await;
    let group = described(&server).await;
    assert_eq!(group["deletionProtectionEnabled"], true);
    assert_eq!(group["logGroupClass"], "INFREQUENT_ACCESS");
    server
        .rejects("logs:DeleteLogGroup", app(json!({})), "deletion protection")
        .await;
    let off = json!({"logGroupIdentifier": ARN, "deletionProtectionEnabled": false});
    server.ok("logs:PutLogGroupDeletionProtection", off).await;
    server.ok("logs:DeleteLogGroup", app(json!({}))).await;
}

/// Creates the group `app` with a retention of one day, and puts events that are these numbers of hours from now.
async fn put_events(server: &Server, hours: &[i64]) -> Value {
    server.ok("logs:CreateLogGroup", app(json!({}))).await;
    server
        .ok(
            "logs:PutRetentionPolicy",
            app(json!({"retentionInDays": 1})),
        )
        .await;
    let mut request = app(json!({"logStreamName": "web"}));
    server.ok("logs:CreateLogStream", request.clone()).await;
    let event = |hours: &i64| json!({"timestamp": clock::now().0 + hours * HOUR_MS, "message": hours.to_string()});
    request["logEvents"] = hours.iter().map(event).collect();
    server.ok("logs:PutLogEvents", request).await["rejectedLogEventsInfo"].take()
}

#[tokio::test]
async fn events_outside_the_time_window_do_not_fail_their_batch() {
    let server = Server::start().await;
    assert_eq!(
        put_events(&server, &[-400, -25, -1, 0, 3]).await,
        json!({"tooOldLogEventEndIndex": 1, "expiredLogEventEndIndex": 2, "tooNewLogEventStartIndex": 4})
    );
    let page = server.ok("logs:FilterLogEvents", app(json!({}))).await;
    assert_eq!(column(&page["events"], "message"), json!(["-1", "0"]));
}

#[tokio::test]
async fn grafana_queries_logs_and_metrics() {
    const PREFIX: &str = "fields @timestamp,ltrim(@log) as __log__grafana_internal__,ltrim(@logStream) as __logstream__grafana_internal__|";
    let server = Server::start().await;
    assert!(put_events(&server, &[0]).await.is_null());
    let now = clock::now().0 / 1000;
    let request = |query: &str| json!({"logGroupIdentifiers": [format!("{ARN}:")], "startTime": now - 600, "endTime": now + 1, "queryLanguage": "CWLI", "queryString": format!("{PREFIX}{query}")});
    for (query, after_time) in [
        (
            "fields @timestamp, @message |\n sort @timestamp desc |\n limit 20",
            json!(["app", "web", "0"]),
        ),
        ("stats count(*) by bin(5m)", json!(["1"])),
    ] {
        let id = server.ok("logs:StartQuery", request(query)).await;
        let poll = async {
            loop {
                let report = server.ok("logs:GetQueryResults", id.clone()).await;
                if report["status"] != "Running" {
                    break column(&report["results"][0], "value");
                }
                tokio::task::yield_now().await;
            }
        };
        let row = timeout(TIMEOUT, poll).await.unwrap();
        assert_eq!(json!(row.as_array().unwrap()[1..]), after_time);
    }

    let reader = user(&server, "reader", &["logs:*"], &[]).await;
    let deny = json!({"Version": "2012-10-17", "Statement": [{"Effect": "Deny", "Action": "logs:*", "Resource": ARN}]});
    server
        .ok(
            "iam:PutUserPolicy",
            json!({"UserName": "reader", "PolicyName": "deny", "PolicyDocument": deny.to_string()}),
        )
        .await;
    server
        .expect(
            &reader,
            "logs:StartQuery",
            &request("limit 1"),
            Err("logs:StartQuery"),
        )
        .await;

    let stat =
        json!({"Metric": {"Namespace": "Shop", "MetricName": "Jobs"}, "Period": 60, "Stat": "Sum"});
    let metrics = json!({
        "MetricDataQueries": [{"Id": "queryA", "ReturnData": true, "MetricStat": stat}],
        "StartTime": now - 600, "EndTime": now, "ScanBy": "TimestampAscending", "LabelOptions": {"Timezone": "+0100"},
    });
    server.ok("cloudwatch:GetMetricData", metrics).await;
}

#[tokio::test]
async fn a_data_type_reads_back_and_can_change() {
    let server = Server::start().await;
    for data_type in ["aws:ec2:image", "text"] {
        let request = json!({"Name": "ami", "Type": "String", "Value": "ami-1", "Overwrite": true, "DataType": data_type});
        server.ok("ssm:PutParameter", request).await;
        let read = server.ok("ssm:GetParameter", json!({"Name": "ami"})).await;
        assert_eq!(read["Parameter"]["DataType"], data_type);
    }
}

/// chamber stores its own version number in the description.
async fn write_secret(server: &Server, version: u32, key: &str) {
    let request = json!({"Name": "/web/token", "Type": "SecureString", "KeyId": key, "Overwrite": true, "Value": format!("secret {version}"), "Description": version.to_string()});
    server.ok("ssm:PutParameter", request).await;
}

#[tokio::test]
async fn chamber_finds_the_author_and_description_of_every_version() {
    let server = Server::start().await;
    let key = server
        .field("kms:CreateKey", json!({}), "/KeyMetadata/KeyId")
        .await;
    let alias = json!({"AliasName": "alias/parameter_store_key", "TargetKeyId": key});
    server.ok("kms:CreateAlias", alias).await;
    for version in 1..=11 {
        write_secret(&server, version, "alias/parameter_store_key").await;
    }
    let author = server
        .field("sts:GetCallerIdentity", json!({}), "/Arn")
        .await;
    let list =
        json!({"ParameterFilters": [{"Key": "Path", "Option": "OneLevel", "Values": ["/web"]}]});
    assert_eq!(
        server
            .field(
                "ssm:DescribeParameters",
                list,
                "/Parameters/0/LastModifiedUser"
            )
            .await,
        author
    );
    let exec = json!({"Path": "/web/", "WithDecryption": true});
    assert_eq!(
        server
            .field("ssm:GetParametersByPath", exec, "/Parameters/0/Value")
            .await,
        "secret 11"
    );

    let name = json!({"Name": "/web/token"});
    let first = server
        .ok(HISTORY, json!({"Name": "/web/token", "MaxResults": 8}))
        .await;
    assert!(!first.to_string().contains("secret "), "{first}");
    let request =
        json!({"Name": "/web/token", "WithDecryption": true, "NextToken": first["NextToken"]});
    let rest = server.ok(HISTORY, request).await;
    for (field, expected) in [
        ("Version", json!([9, 10, 11])),
        ("Description", json!(["9", "10", "11"])),
        ("Value", json!(["secret 9", "secret 10", "secret 11"])),
        ("LastModifiedUser", json!([author, author, author])),
    ] {
        assert_eq!(column(&rest["Parameters"], field), expected);
    }
    assert_eq!(rest.get("NextToken"), None);
    server.ok("ssm:DeleteParameter", name.clone()).await;
    server.rejects(HISTORY, name, "ParameterNotFound").await;
}

#[tokio::test]
async fn a_history_needs_the_keys_of_all_versions() {
    let server = Server::start().await;
    let key = server
        .field("kms:CreateKey", json!({}), "/KeyMetadata/KeyId")
        .await;
    let reader = user(&server, "reader", &["ssm:*"], &[]).await;
    let request = |decrypt: bool| json!({"Name": "/web/token", "WithDecryption": decrypt});
    for (version, key) in [(1, key.as_str()), (2, "alias/aws/ssm")] {
        write_secret(&server, version, key).await;
        server
            .expect(&reader, HISTORY, &request(true), Err("kms:Decrypt"))
            .await;
        server
            .expect(&reader, HISTORY, &request(false), Ok(()))
            .await;
    }
    server
        .expect(&reader, "ssm:GetParameter", &request(true), Ok(()))
        .await;
}
