//! Bad requests to the operations of Secrets Manager and on parameters.

use serde_json::{Value, json};

use super::{Case, merge, refused};

const INVALID: &str = "InvalidParameterException";
const NOT_FOUND: &str = "ResourceNotFoundException";
const NO_PARAMETER: &str = "ParameterNotFound";

pub(super) fn cases() -> Vec<Case> {
    let mut cases = secrets();
    cases.extend(parameters());
    cases
}

fn secrets() -> Vec<Case> {
    let create = |change: Value, exception, names| {
        let mut request = json!({"Name": "new", "SecretString": "x"});
        merge(&mut request, change);
        refused("CreateSecret", request, exception, names)
    };
    let unknown = || json!({"SecretId": "none"});
    let large = "x".repeat(65537);
    vec![
        refused(
            "RestoreSecret",
            json!({"SecretId": "nothing"}),
            "ResourceNotFoundException",
            "secret",
        ),
        create(json!({"Name": ""}), INVALID, "Name"),
        create(json!({"Name": "a b"}), INVALID, "Name"),
        create(json!({"Name": "x".repeat(513)}), INVALID, "512"),
        create(json!({"SecretString": ""}), INVALID, "0 bytes"),
        create(json!({"SecretString": large}), INVALID, "65536"),
        create(json!({"SecretBinary": "eA=="}), INVALID, "not both"),
        create(
            json!({"Description": "x".repeat(2049)}),
            INVALID,
            "Description",
        ),
        create(
            json!({"ClientRequestToken": "short"}),
            INVALID,
            "ClientRequestToken",
        ),
        create(
            json!({"Name": "prod/db"}),
            "ResourceExistsException",
            "prod/db",
        ),
        refused(
            "PutSecretValue",
            json!({"SecretId": "prod/db"}),
            INVALID,
            "SecretString",
        ),
        refused(
            "PutSecretValue",
            json!({"SecretId": "none", "SecretString": "x"}),
            NOT_FOUND,
            "none",
        ),
        refused(
            "PutSecretValue",
            json!({"SecretId": "prod/db", "SecretString": "x", "VersionStages": ["a b"]}),
            INVALID,
            "VersionStage",
        ),
        refused("GetSecretValue", unknown(), NOT_FOUND, "none"),
        refused(
            "GetSecretValue",
            json!({"SecretId": "prod/db", "VersionStage": "AWSPENDING"}),
            NOT_FOUND,
            "AWSPENDING",
        ),
        refused("DescribeSecret", json!({}), INVALID, "SecretId"),
        refused("ListSecrets", json!({"NextToken": "x"}), INVALID, "token"),
        refused("DeleteSecret", unknown(), NOT_FOUND, "none"),
        refused(
            "UpdateSecretVersionStage",
            json!({"SecretId": "prod/db", "VersionStage": "AWSCURRENT"}),
            INVALID,
            "RemoveFromVersionId",
        ),
    ]
}

fn parameters() -> Vec<Case> {
    let put = |change: Value, exception, names| {
        let mut request = json!({"Name": "/new", "Value": "x", "Type": "String"});
        merge(&mut request, change);
        refused("PutParameter", request, exception, names)
    };
    let unknown = || json!({"Name": "/none"});
    let eleven: Vec<String> = (0..11).map(|number| number.to_string()).collect();
    vec![
        put(json!({"Name": "/"}), INVALID, "Name"),
        put(json!({"Name": "/a b"}), INVALID, "Name"),
        put(json!({"Value": ""}), INVALID, "0 bytes"),
        put(json!({"Type": "Number"}), INVALID, "Type"),
        put(
            json!({"Name": "/prod/url"}),
            "ParameterAlreadyExists",
            "prod/url",
        ),
        refused("GetParameter", unknown(), NO_PARAMETER, "none"),
        refused("GetParameters", json!({"Names": eleven}), INVALID, "Names"),
        refused(
            "DescribeParameters",
            json!({"MaxResults": 0}),
            INVALID,
            "maxResults",
        ),
        refused("DeleteParameter", unknown(), NO_PARAMETER, "none"),
    ]
}
