//! Secrets, parameters and KMS keys.

use serde_json::{Value, json};

use super::tags::{Form, Tags, style};
use super::{BASE, ResourceType};
use crate::change::{Change, GENERATED_NAME, Progress, failure};
use crate::value::{at, fields, is_true, items, text};

const VALUE: &str = "SecretString GenerateSecretString";

pub(super) const TYPES: &[ResourceType] = &[
    ResourceType {
        name: "AWS::SecretsManager::Secret",
        fixed: "Name",
        mutable: "Description KmsKeyId SecretString GenerateSecretString",
        attributes: "Id=$",
        tags: Some(style(
            "secretsmanager:TagResource",
            "secretsmanager:UntagResource",
            "SecretId=$",
        )),
        put: put_secret,
        // A chosen name must be free for the next deployment, as in AWS. Any other secret stays recoverable.
        delete: |change| {
            let is_recoverable =
                change.attributes.contains_key(GENERATED_NAME) && !change.context.is_rollback;
            let mode = if is_recoverable {
                "RecoveryWindowInDays='7"
            } else {
                "ForceDeleteWithoutRecovery='true"
            };
            change.send("secretsmanager:DeleteSecret", &format!("SecretId=$ {mode}"))
        },
    },
    ResourceType {
        name: "AWS::SecretsManager::ResourcePolicy",
        fixed: "SecretId",
        mutable: "ResourcePolicy BlockPublicPolicy",
        attributes: "Id=$",
        put: |change| {
            change.id = change.text("SecretId");
            change.require_absent(
                "secretsmanager:GetResourcePolicy",
                "SecretId",
                "ResourcePolicy",
            )?;
            change.send(
                "secretsmanager:PutResourcePolicy",
                "* ResourcePolicy=~ResourcePolicy",
            )
        },
        delete: |change| change.send("secretsmanager:DeleteResourcePolicy", "SecretId"),
        ..BASE
    },
    ResourceType {
        name: "AWS::SSM::Parameter",
        fixed: "Name",
        mutable: "Type Value Description Tier DataType",
        attributes: "Type Value Arn",
        tags: Some(style(
            "ssm:AddTagsToResource",
            "ssm:RemoveTagsFromResource",
            "ResourceType='Parameter ResourceId=$",
        )),
        put: put_parameter,
        delete: |change| change.send("ssm:DeleteParameter", "Name=$"),
    },
    ResourceType {
        name: "AWS::KMS::Key",
        fixed: "KeySpec KeyUsage Origin",
        mutable: "Description KeyPolicy Enabled EnableKeyRotation RotationPeriodInDays PendingWindowInDays",
        attributes: "KeyId=$ Arn",
        tags: Some(Tags {
            form: Form::Kms,
            ..style("kms:TagResource", "kms:UntagResource", "KeyId=$")
        }),
        put: put_key,
        delete: |change| change.send("kms:ScheduleKeyDeletion", "KeyId=$ PendingWindowInDays"),
    },
    ResourceType {
        name: "AWS::KMS::Alias",
        fixed: "AliasName",
        mutable: "TargetKeyId",
        put: |change| {
            change.id = change.text("AliasName");
            change.send(
                if change.is_new() {
                    "kms:CreateAlias"
                } else {
                    "kms:UpdateAlias"
                },
                "*",
            )
        },
        delete: |change| change.send("kms:DeleteAlias", "AliasName"),
        ..BASE
    },
];

fn put_secret(change: &mut Change<'_>) -> Progress {
    change.name("Name", 255);
    if change.is_new() {
        let value = secret_value(change)?;
        let response = change.call_with(
            "secretsmanager:CreateSecret",
            "Name Description KmsKeyId",
            value,
        )?;
        return change.take_id(&response, "ARN");
    }

    change.sync(
        "Description KmsKeyId",
        "secretsmanager:UpdateSecret",
        "SecretId=$ Description| KmsKeyId|",
    )?;
    if !change.changed(VALUE) || !(change.has("SecretString") || change.has("GenerateSecretString"))
    {
        return Ok(());
    }
    // The old tasks still use the password from before the update.
    if change.context.is_rollback && change.has("GenerateSecretString") {
        return restore_previous_version(change);
    }
    let value = secret_value(change)?;
    change
        .call_with("secretsmanager:PutSecretValue", "SecretId=$", value)
        .map(drop)
}

fn secret_value(change: &mut Change<'_>) -> Progress<Value> {
    let options = change.new["GenerateSecretString"].clone();
    if options.is_null() {
        return Ok(change.request("SecretString=~SecretString", &change.new));
    }
    if change.has("SecretString") {
        return Err(failure("Set either SecretString or GenerateSecretString."));
    }

    let request = change.request("* -SecretStringTemplate -GenerateStringKey", &options);
    let password =
        change.call_with("secretsmanager:GetRandomPassword", "", request)?["RandomPassword"].take();
    change.secrets.extend(text(&password));

    let Some(key) = text(&options["GenerateStringKey"]) else {
        return Ok(json!({"SecretString": password}));
    };
    let template = text(&options["SecretStringTemplate"])
        .and_then(|template| serde_json::from_str::<Value>(&template).ok());
    let mut secret = template
        .filter(Value::is_object)
        .ok_or_else(|| failure("SecretStringTemplate must be a JSON object."))?;
    secret[key] = password;
    Ok(json!({"SecretString": secret.to_string()}))
}

fn restore_previous_version(change: &mut Change<'_>) -> Progress {
    let secret = change.call("secretsmanager:DescribeSecret", "SecretId=$")?;
    let version = |stage: &str| {
        let mut versions = fields(&secret["VersionIdsToStages"]);
        versions
            .find(|(_, stages)| items(stages).contains(&stage.into()))
            .map(|(id, _)| id)
    };

    if let Some(previous) = version("AWSPREVIOUS") {
        let request =
            json!({"MoveToVersionId": previous, "RemoveFromVersionId": version("AWSCURRENT")});
        change.call_with(
            "secretsmanager:UpdateSecretVersionStage",
            "SecretId=$ VersionStage='AWSCURRENT",
            request,
        )?;
    }
    Ok(())
}

fn put_parameter(change: &mut Change<'_>) -> Progress {
    change.name("Name", 255);
    if change.changed("Type Value Description Tier DataType") {
        change.call_with(
            "ssm:PutParameter",
            "* -Tags Description|",
            json!({"Overwrite": !change.is_new()}),
        )?;
    }

    change.set("Type", change.text("Type"));
    change.set("Value", change.text("Value"));
    change.set(
        "Arn",
        change.arn(
            "ssm",
            &format!("parameter/{}", change.id.trim_start_matches('/')),
        ),
    );
    Ok(())
}

fn put_key(change: &mut Change<'_>) -> Progress {
    let key = change.create(
        "kms:CreateKey",
        "Description KeySpec KeyUsage Origin Policy=~KeyPolicy",
        "KeyMetadata.KeyId",
    )?;
    change.keep(&key, "Arn=KeyMetadata.Arn");

    // As in AWS, a removed policy stays in force.
    if change.updated("KeyPolicy") && change.has("KeyPolicy") {
        change.send("kms:PutKeyPolicy", "KeyId=$ Policy=~KeyPolicy")?;
    }
    if change.updated("Description") {
        change.send("kms:UpdateKeyDescription", "KeyId=$ Description")?;
    }

    let is_enabled = !change.has("Enabled") || is_true(at(&change.new, "Enabled"));
    if is_enabled && change.updated("Enabled") {
        change.send("kms:EnableKey", "KeyId=$")?;
    }
    if is_true(at(&change.new, "EnableKeyRotation")) {
        change.sync(
            "EnableKeyRotation RotationPeriodInDays",
            "kms:EnableKeyRotation",
            "KeyId=$ RotationPeriodInDays|365",
        )?;
    } else if change.updated("EnableKeyRotation") {
        change.send("kms:DisableKeyRotation", "KeyId=$")?;
    }
    if !is_enabled {
        change.sync("Enabled", "kms:DisableKey", "KeyId=$")?;
    }
    Ok(())
}
