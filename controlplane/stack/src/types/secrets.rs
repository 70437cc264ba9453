//! Secrets, parameters and KMS keys.

use serde_json::{Value, json};

use super::tags::{Form, Tags, style};
use super::{BASE, ResourceType, properties};
use crate::change::{Change, Fields, GENERATED_NAME, Progress, failure, is_set, json_text};
use crate::value::{at, fields, is_true, items, text};

const SECRET_TAGS: Tags = style(
    "secretsmanager:TagResource",
    "secretsmanager:UntagResource",
    |change| json!({"SecretId": change.id}),
);
const PARAMETER_TAGS: Tags = style(
    "ssm:AddTagsToResource",
    "ssm:RemoveTagsFromResource",
    |change| json!({"ResourceType": "Parameter", "ResourceId": change.id}),
);
const KEY_TAGS: Tags = style(
    "kms:TagResource",
    "kms:UntagResource",
    |change| json!({"KeyId": change.id}),
);

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::SecretsManager::Secret",
        properties: properties! {
            Replacing: Name;
            Updatable: Description = "", KmsKeyId = "", SecretString, GenerateSecretString;
        },
        id_attribute: Some("Id"),
        tags: Some(SECRET_TAGS),
        put: put_secret,
        // A chosen name must be free for the next deployment, as in AWS. Any other secret stays recoverable.
        delete: |change| {
            let is_generated = change.attributes.contains_key(GENERATED_NAME);
            let request = if is_generated && !change.context.is_rollback {
                json!({"SecretId": change.id, "RecoveryWindowInDays": 7})
            } else {
                json!({"SecretId": change.id, "ForceDeleteWithoutRecovery": true})
            };
            change.send("secretsmanager:DeleteSecret", request)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::SecretsManager::ResourcePolicy",
        properties: properties! {
            Replacing: SecretId;
            Updatable: ResourcePolicy, BlockPublicPolicy;
        },
        id_attribute: Some("Id"),
        put: |change| {
            change.id = change.text("SecretId");
            let secret = json!({"SecretId": change.id});
            change.require_absent("secretsmanager:GetResourcePolicy", secret, "ResourcePolicy")?;
            let policy = json_text(&change["ResourcePolicy"]);
            let request = change.new.clone().with("ResourcePolicy", policy);
            change.send("secretsmanager:PutResourcePolicy", request)
        },
        delete: |change| change.send_id("secretsmanager:DeleteResourcePolicy", "SecretId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::SSM::Parameter",
        properties: properties! {
            Replacing: Name;
            Updatable: Type, Value, Description = "", Tier = "Standard", DataType = "text";
        },
        attributes: &["Type", "Value", "Arn"],
        tags: Some(PARAMETER_TAGS),
        put: put_parameter,
        delete: |change| {
            if is_bootstrap_version(&change.id) {
                return Ok(());
            }
            change.send("ssm:DeleteParameter", json!({"Name": change.id}))
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::KMS::Key",
        // A replacement would make everything unreadable that the key has encrypted.
        properties: properties! {
            Unchangeable: KeySpec = "SYMMETRIC_DEFAULT", KeyUsage = "ENCRYPT_DECRYPT", Origin = "AWS_KMS";
            Updatable: Description, KeyPolicy, Enabled = true, EnableKeyRotation = false, RotationPeriodInDays = 365,
                PendingWindowInDays = 30;
        },
        attributes: &["Arn"],
        id_attribute: Some("KeyId"),
        tags: Some(Tags {
            form: Form::Kms,
            ..KEY_TAGS
        }),
        put: put_key,
        delete: |change| {
            let request =
                json!({"KeyId": change.id, "PendingWindowInDays": change["PendingWindowInDays"]});
            change.send("kms:ScheduleKeyDeletion", request)
        },
        ..BASE
    },
    ResourceType {
        name: "AWS::KMS::Alias",
        properties: properties! {
            Replacing: AliasName;
            Updatable: TargetKeyId;
        },
        put: |change| {
            change.id = change.text("AliasName");
            let calls = ["kms:CreateAlias", "kms:UpdateAlias"];
            change.create_or_update(calls, change.new.clone()).map(drop)
        },
        delete: |change| change.send_id("kms:DeleteAlias", "AliasName"),
        ..BASE
    },
];

fn has_value(secret: &Value) -> bool {
    is_set(secret, "SecretString") || is_set(secret, "GenerateSecretString")
}

fn put_secret(change: &mut Change<'_>) -> Progress {
    change.name("Name", 255);
    if change.is_new() {
        let settings = change.new.only(&["Name", "Description", "KmsKeyId"]);
        let request = secret_value(change)?.merged(&settings);
        change.create("secretsmanager:CreateSecret", request, "ARN")?;
        return Ok(());
    }

    let secret = json!({"SecretId": change.id});
    change.sync(
        &["Description", "KmsKeyId"],
        "secretsmanager:UpdateSecret",
        &secret,
    )?;
    if !change.changed(&["SecretString", "GenerateSecretString"]) {
        return Ok(());
    }

    // The old tasks still use the value from before the update, which may have been generated or set by hand.
    if change.context.is_rollback && has_value(&change.old) {
        return restore_previous_version(change, &secret);
    }
    if !change.context.is_rollback && has_value(&change.new) {
        let request = secret_value(change)?.merged(&secret);
        change.send("secretsmanager:PutSecretValue", request)?;
    }
    Ok(())
}

fn secret_value(change: &mut Change<'_>) -> Progress<Value> {
    let options = change.new["GenerateSecretString"].clone();
    if options.is_null() {
        return Ok(json!({"SecretString": json_text(&change["SecretString"])}));
    }
    if change.has("SecretString") {
        return Err(failure("Set either SecretString or GenerateSecretString."));
    }

    let request = options.except(&["SecretStringTemplate", "GenerateStringKey"]);
    let password =
        change.call("secretsmanager:GetRandomPassword", request)?["RandomPassword"].take();
    change.secrets.extend(text(&password));

    let Some(key) = text(&options["GenerateStringKey"]) else {
        return Ok(json!({"SecretString": password}));
    };
    let template = text(&options["SecretStringTemplate"])
        .and_then(|template| serde_json::from_str::<Value>(&template).ok())
        .filter(Value::is_object)
        .ok_or_else(|| failure("SecretStringTemplate must be a JSON object."))?;
    Ok(json!({"SecretString": template.with(&key, password).to_string()}))
}

fn restore_previous_version(change: &mut Change<'_>, secret: &Value) -> Progress {
    let described = change.call("secretsmanager:DescribeSecret", secret.clone())?;
    let version = |stage: &str| {
        fields(&described["VersionIdsToStages"])
            .find(|(_, stages)| items(stages).contains(&stage.into()))
            .map(|(id, _)| id)
    };

    if let Some(previous) = version("AWSPREVIOUS") {
        let request = json!({"VersionStage": "AWSCURRENT", "MoveToVersionId": previous, "RemoveFromVersionId": version("AWSCURRENT")});
        change.send(
            "secretsmanager:UpdateSecretVersionStage",
            request.merged(secret),
        )?;
    }
    Ok(())
}

/// `cdk bootstrap` uses this name in every region, and all regions share their parameters. Each of its stacks therefore overwrites the
/// parameter, and none deletes it.
fn is_bootstrap_version(name: &str) -> bool {
    name.starts_with("/cdk-bootstrap/") && name.ends_with("/version")
}

fn put_parameter(change: &mut Change<'_>) -> Progress {
    change.name("Name", 255);
    let mut request = change.new.except(&["Tags"]).with_default("Description", "");

    if change.is_new() {
        let is_shared = is_bootstrap_version(&change.id);
        change.send("ssm:PutParameter", request.with("Overwrite", is_shared))?;
    } else if change.changed(&["Type", "Value", "Description", "Tier", "DataType"]) {
        // A pipeline may have written a newer value, even as a SecureString. The API needs a value in every request.
        let query = json!({"Names": [change.id], "WithDecryption": true});
        let response = change.call("ssm:GetParameters", query)?;
        let is_secure = response["Parameters"][0]["Type"] == "SecureString";
        if is_secure && change.changed(&["Type"]) && !change.changed(&["Value"]) {
            return Err(failure(
                "The parameter has become a SecureString, and a new Type would expose its value. Change Value too.",
            ));
        }

        for property in ["Type", "Value"] {
            let live = at(&response["Parameters"][0], property);
            let value = change.overwrite(property, live);
            if let Some(value) = text(&value).or_else(|| text(live))
                && change.has(property)
            {
                request[property] = value.into();
            }
        }
        change.send("ssm:PutParameter", request.with("Overwrite", true))?;
    }

    change.set("Type", change.text("Type"));
    change.set("Value", change.text("Value"));
    let resource = format!("parameter/{}", change.id.trim_start_matches('/'));
    change.set("Arn", change.arn("ssm", &resource));
    Ok(())
}

fn put_key(change: &mut Change<'_>) -> Progress {
    let policy = json_text(&change["KeyPolicy"]);
    let settings = change
        .new
        .only(&["Description", "KeySpec", "KeyUsage", "Origin"]);
    let request = settings.with("Policy", &policy);
    let created = change.create("kms:CreateKey", request, "KeyMetadata.KeyId")?;
    change.set("Arn", at(&created, "KeyMetadata.Arn"));

    // As in AWS, a removed policy stays in force.
    let key = json!({"KeyId": change.id});
    if change.updated(&["KeyPolicy"]) && change.has("KeyPolicy") {
        change.send("kms:PutKeyPolicy", key.clone().with("Policy", policy))?;
    }
    if !change.is_new() {
        change.sync(&["Description"], "kms:UpdateKeyDescription", &key)?;
    }

    // The rotation of a disabled key cannot be changed.
    let is_enabled = is_true(&change["Enabled"]);
    if is_enabled && change.updated(&["Enabled"]) {
        change.send("kms:EnableKey", key.clone())?;
    }
    let is_rotated = is_true(&change["EnableKeyRotation"]);
    if is_rotated && change.changed(&["EnableKeyRotation", "RotationPeriodInDays"]) {
        let request = change.values(&["RotationPeriodInDays"]).merged(&key);
        change.send("kms:EnableKeyRotation", request)?;
    }
    if !is_rotated && change.updated(&["EnableKeyRotation"]) {
        change.send("kms:DisableKeyRotation", key.clone())?;
    }
    if !is_enabled && change.changed(&["Enabled"]) {
        change.send("kms:DisableKey", key)?;
    }
    Ok(())
}
