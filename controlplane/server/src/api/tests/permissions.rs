//! Permissions and auditing that depend on the front end or on stored policies. `front/golden.rs` covers every entry of the table.

use prost::Message as _;
use prost::encoding::bytes;
use roadstead_core::state::principal::Principal;
use roadstead_proto::console::console_sessions_rpc::CreateConsoleLink;
use roadstead_proto::console::operators_rpc::PutOperator;
use roadstead_proto::console::{CreateConsoleLinkRequest, PutOperatorRequest, ReadAuditRequest};
use roadstead_wire::protocol::Protocol;
use serde_json::{Value, json};

use super::server::Server;
use crate::api::table;
use crate::front::json_call::Via;

pub(super) async fn user(
    server: &Server,
    name: &str,
    allowed: &[&str],
    denied: &[&str],
) -> Principal {
    let statement = |(effect, actions): (&str, &[&str])| {
        (!actions.is_empty()).then(|| json!({"Effect": effect, "Action": actions, "Resource": "*"}))
    };
    let statements: Value = [("Allow", allowed), ("Deny", denied)]
        .into_iter()
        .filter_map(statement)
        .collect();
    let document = json!({"Version": "2012-10-17", "Statement": statements}).to_string();
    server
        .aws("iam:CreateUser", json!({"UserName": name}))
        .await
        .unwrap();
    let policy = json!({"UserName": name, "PolicyName": "own", "PolicyDocument": document});
    server.aws("iam:PutUserPolicy", policy).await.unwrap();
    Principal::User(name.to_owned())
}

#[tokio::test]
async fn the_console_accepts_the_action_of_ctl_and_its_aws_alias() {
    let server = Server::start().await;
    let (own, alias) = ("roadstead:ListActions", "ecs:DescribeClusters");
    for (name, allowed, denied, expected) in [
        ("own", &[own][..], &[][..], true),
        ("alias", &[alias], &[], true),
        ("alias-denied", &[own], &[alias], false),
        ("neither", &["ecs:ListClusters"], &[], false),
    ] {
        let user = user(&server, name, allowed, denied).await;
        let response = server.call(user, Via::Console, own, json!({})).await;
        assert_eq!(response.is_ok(), expected, "{name}: {response:?}");
    }
}

#[tokio::test]
async fn writes_reads_of_secrets_and_denials_are_audited() {
    let server = Server::start().await;
    let alice = user(&server, "alice", &["ssm:*"], &["ssm:DeleteParameter"]).await;
    for (action, input) in [
        (
            "ssm:PutParameter",
            json!({"Name": "/a", "Value": "1", "Type": "String"}),
        ),
        ("ssm:DescribeParameters", json!({})),
        ("ssm:GetParameter", json!({"Name": "/b"})),
        ("ssm:DeleteParameter", json!({"Name": "/a"})),
    ] {
        drop(
            server
                .call(alice.clone(), Via::Aws(Protocol::Json), action, input)
                .await,
        );
    }
    let audit = &server.api.services.audit;
    audit.flush().await;
    let events = audit
        .read(ReadAuditRequest::default())
        .await
        .unwrap()
        .events;
    let events = events.iter().filter(|event| event.who() == "alice");
    let mut events = Vec::from_iter(events.map(|event| (event.action(), event.outcome())));
    events.sort_unstable();
    let expected = [
        ("ssm:DeleteParameter", "AccessDeniedException"),
        ("ssm:GetParameter", "ParameterNotFound"),
        ("ssm:PutParameter", "done"),
    ];
    assert_eq!(events, expected);
}

#[test]
fn a_request_too_large_to_inspect_does_not_skip_the_checks_of_its_fields() {
    let request = CreateConsoleLinkRequest {
        user: Some("admin".to_owned()),
    };
    let mut message = request.encode_to_vec();
    let viewer = Principal::User("viewer".to_owned());
    let operation = table::find(CreateConsoleLink.0.path).unwrap();
    let action = |message: &[u8]| operation.requirement(Some(&viewer), message).action();
    assert_eq!(action(&message), "roadstead:CreateConsoleLinkForOthers");
    // A decoder skips a field that it does not know.
    bytes::encode(1000, &vec![0; 2 << 20], &mut message);
    assert_eq!(action(&message), "roadstead:Unreadable");
}

#[tokio::test]
async fn an_empty_field_does_not_hide_the_cluster_that_a_request_reads() {
    let server = Server::start().await;
    server
        .aws("ecs:CreateCluster", json!({"clusterName": "prod"}))
        .await
        .unwrap();
    let grant = PutOperatorRequest {
        name: Some("viewer".to_owned()),
        role: Some("viewer".to_owned()),
        cluster: Some("default".to_owned()),
        ..PutOperatorRequest::default()
    };
    server.grpc(&PutOperator.0, &grant).await.unwrap();
    let list = async |input| {
        let viewer = Principal::User("viewer".to_owned());
        server
            .call(viewer, Via::Console, "roadstead:ListActions", input)
            .await
    };
    list(json!({})).await.unwrap();
    // Fields are sent in the order of their names, so the empty one comes first.
    let service = "arn:aws:ecs:us-east-1:000000000000:service/prod/web";
    for input in [
        json!({"Cluster": "", "cluster": "prod"}),
        json!({"Name": "", "name": service}),
    ] {
        assert_eq!(list(input).await.unwrap_err().code, "AccessDeniedException");
    }
}
