//! A rejected request changes nothing, also when it loses a race.

use futures_util::future::join_all;
use roadstead_core::state::document::DocumentKind;
use roadstead_wire::Fault;
use serde_json::{Value, json};

use super::server::Server;

const CLIENTS: usize = 8;

/// Sends one request for each client at the same time.
async fn race(
    server: &Server,
    action: &str,
    request: impl Fn(usize) -> Value,
) -> Vec<Result<Value, Fault>> {
    join_all((0..CLIENTS).map(|client| server.aws(action, request(client)))).await
}

#[tokio::test]
async fn the_losers_of_a_race_leave_no_tags() {
    let server = Server::start().await;
    for name in ["first", "second", "third"] {
        let tags = |client: usize| json!([{"Key": "owner", "Value": client.to_string()}]);
        let request = |client| json!({"Name": name, "SecretString": "s", "Tags": tags(client)});
        let outcomes = race(&server, "secretsmanager:CreateSecret", request).await;
        let winners = Vec::from_iter((0..CLIENTS).filter(|client| outcomes[*client].is_ok()));
        assert_eq!(winners.len(), 1, "{outcomes:?}");
        let secret = server
            .ok("secretsmanager:DescribeSecret", json!({"SecretId": name}))
            .await;
        assert_eq!(secret["Tags"], tags(winners[0]));
    }
}

#[tokio::test]
async fn concurrent_requests_with_one_token_or_name_create_one_resource() {
    let server = Server::start().await;
    let vpc = json!({"CidrBlock": "10.0.0.0/16"});
    let vpc = server.field("ec2:CreateVpc", vpc, "/vpc/vpcId").await;
    // The last column is the error of the losers. Without one, they get the winner's resource.
    for (action, request, kind, error) in [
        (
            "acm:RequestCertificate",
            json!({"DomainName": "shop.example", "ValidationMethod": "DNS", "IdempotencyToken": "t"}),
            DocumentKind::CertificateOrder,
            None,
        ),
        (
            "servicediscovery:CreateHttpNamespace",
            json!({"Name": "shop", "CreatorRequestId": "t"}),
            DocumentKind::CloudMap,
            None,
        ),
        (
            "elasticfilesystem:CreateFileSystem",
            json!({"CreationToken": "t"}),
            DocumentKind::FileSystem,
            Some("FileSystemAlreadyExists"),
        ),
        (
            "ec2:CreateSecurityGroup",
            json!({"GroupName": "web", "GroupDescription": "web"}),
            DocumentKind::SecurityGroup,
            Some("InvalidGroup.Duplicate"),
        ),
        (
            "ec2:CreateSubnet",
            json!({"VpcId": vpc, "CidrBlock": "10.0.1.0/24"}),
            DocumentKind::Subnet,
            Some("InvalidSubnet.Conflict"),
        ),
    ] {
        let count = || server.api.newest().documents_of(kind).count();
        let before = count();
        let outcomes = race(&server, action, |_| request.clone()).await;
        assert_eq!(count(), before + 1, "{action}: {outcomes:?}");
        let errors = outcomes.iter().filter_map(|outcome| outcome.as_ref().err());
        let errors = Vec::from_iter(errors.map(|fault| fault.code.to_string()));
        let expected = error.into_iter().flat_map(|code| [code; CLIENTS - 1]);
        assert_eq!(errors, Vec::from_iter(expected), "{action}");
    }
}

#[tokio::test]
async fn concurrent_requests_for_different_resources_all_succeed() {
    let server = Server::start().await;
    let request = |client| json!({"GroupName": format!("web-{client}"), "GroupDescription": "web"});
    let outcomes = race(&server, "ec2:CreateSecurityGroup", request).await;
    assert!(outcomes.iter().all(Result::is_ok), "{outcomes:?}");
    let state = server.api.newest();
    assert_eq!(
        state.documents_of(DocumentKind::SecurityGroup).count(),
        CLIENTS
    );
}

#[tokio::test]
async fn a_request_that_fails_for_its_last_resource_changes_none() {
    let server = Server::start().await;
    let vpc = json!({"CidrBlock": "10.0.0.0/16"});
    let vpc = server.field("ec2:CreateVpc", vpc, "/vpc/vpcId").await;
    let before = server.api.newest().documents.clone();
    let request = json!({"ResourceId": [vpc, "subnet-0"], "Tag": [{"Key": "team", "Value": "a"}]});
    server.rejects("ec2:CreateTags", request, "NotFound").await;
    assert_eq!(server.api.newest().documents, before);
}

#[tokio::test]
async fn a_repeated_token_creates_one_launch_template_version() {
    let server = Server::start().await;
    let request = |token: &str| json!({"LaunchTemplateName": "web", "LaunchTemplateData": {"ImageId": "ami-1"}, "ClientToken": token});
    for _ in 0..2 {
        server.ok("ec2:CreateLaunchTemplate", request("a")).await;
    }
    for (token, number) in [("b", 2), ("c", 3), ("b", 2)] {
        for outcome in race(&server, "ec2:CreateLaunchTemplateVersion", |_| {
            request(token)
        })
        .await
        {
            assert_eq!(
                outcome.unwrap()["launchTemplateVersion"]["versionNumber"],
                number
            );
        }
    }
}
