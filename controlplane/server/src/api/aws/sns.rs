//! SNS topics for alarms and events. They deliver over HTTP and by mail.

mod attributes;
mod subscription;

use std::collections::BTreeMap;

use roadstead_core::state::document::sns::Topic;
use roadstead_core::{ClusterState, Rejection};
use roadstead_wire::ErrorKind;
use serde::Deserialize;
use serde_json::{Value, json};

use super::without_nulls;
use crate::api::aws::tags::{Tagged, tag_handlers};
use crate::api::{Api, operations};
use crate::convert::tag::Tags;
use crate::convert::{given, simple_name};
use crate::error::{ApiError, fault};
use crate::id;
use crate::notify::sns;
use crate::store::document;

operations! {
    [aws(Sns)] {
        CreateTopic: create, write(Global(Operator)).on(&[on::topic]);
        DeleteTopic: delete, write(Global(Operator)).on(&[on::topic]);
        ListTopics: list, read(Global(Viewer));
        GetTopicAttributes: get_attributes, read(Global(Viewer)).on(&[on::topic]);
        SetTopicAttributes: set_attribute, write(Global(Operator)).on(&[on::topic]);
        Publish: publish, write(Global(Operator)).on(&[on::topic]).direct(OtherEffects);
        Subscribe: subscription::create, write(Global(Operator)).on(&[on::topic]);
        Unsubscribe: subscription::delete, write(Global(Operator)).on(&[on::topic]);
        GetSubscriptionAttributes: subscription::get_attributes, read(Global(Viewer)).on(&[on::topic]);
        SetSubscriptionAttributes: subscription::set_attribute, write(Global(Operator)).on(&[on::topic]);
        ListSubscriptions: subscription::list, read(Global(Viewer));
        ListSubscriptionsByTopic: subscription::list_by_topic, read(Global(Viewer)).on(&[on::topic]);
        ListTagsForResource: list_tags, read(Global(Viewer)).on(&[on::topic]);
        TagResource: add_tags, write(Global(Operator)).on(&[on::topic]);
        UntagResource: remove_tags, write(Global(Operator)).on(&[on::topic]);
    }
}

tag_handlers!(tagged);

fn tagged(state: &ClusterState, arn: &str) -> Result<Tagged, ApiError> {
    let topic = sns::find(state, arn)?;
    Ok(Tagged::document(topic.name.clone(), topic, |topic| {
        &mut topic.tags
    }))
}

/// Finds a topic, and applies the one denial that its policy can have.
fn find(api: &Api, state: &ClusterState, arn: &str) -> Result<Topic, ApiError> {
    let topic = sns::find(state, arn)?;
    if api
        .context
        .origin
        .is_some_and(|origin| !origin.is_private())
        && attributes::requires_tls(&topic)
    {
        return Err(fault(
            "AuthorizationError",
            "The topic's policy requires HTTPS.",
        ));
    }
    Ok(topic)
}

async fn change(
    api: &Api,
    arn: &str,
    edit: &(dyn Fn(&ClusterState, &mut Topic) -> Result<(), ApiError> + Sync),
) -> Result<Value, ApiError> {
    let name = find(api, &*api.read().await?, arn)?.name;
    document::change(api, &name, |state, _| {
        let mut topic = sns::find(state, arn)?;
        topic.failure = None;
        edit(state, &mut topic).map(|()| Some(topic))
    })
    .await?;
    Ok(json!({}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct CreateTopicRequest {
    name: String,
    attributes: BTreeMap<String, String>,
    tags: Tags,
}

async fn create(api: &Api, request: CreateTopicRequest) -> Result<Value, ApiError> {
    if request.name.ends_with(".fifo") {
        return Err(Rejection::invalid("FIFO topics are not supported.")
            .unsupported()
            .into());
    }
    let name = simple_name(&request.name, 256, "Name")?;
    let tags = request.tags.checked()?;
    let state = document::change(api, name, |state, known: Option<Topic>| {
        let mut topic = known.clone().unwrap_or_else(|| Topic {
            name: name.to_owned(),
            tags: tags.clone(),
            ..Topic::default()
        });
        for (name, value) in &request.attributes {
            attributes::set_on_topic(state, &mut topic, name, value)?;
        }
        if known.is_some_and(|known| known.attributes != topic.attributes) {
            return Err(
                Rejection::invalid("The topic already exists with different attributes.").into(),
            );
        }
        Ok(Some(topic))
    })
    .await?;
    Ok(json!({"TopicArn": state.arns().of("sns", name)}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct TopicRequest {
    topic_arn: String,
}

#[derive(Debug, Default, Deserialize)]
struct ListRequest {}

async fn delete(api: &Api, request: TopicRequest) -> Result<Value, ApiError> {
    let found = find(api, &*api.read().await?, &request.topic_arn);
    // As in AWS, deleting a topic twice succeeds.
    if !found
        .as_ref()
        .is_err_and(|error| error.kind() == ErrorKind::NotFound)
    {
        document::change::<Topic>(api, &found?.name, |_, _| Ok(None)).await?;
    }
    Ok(json!({}))
}

async fn list(api: &Api, _request: ListRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    let topics = document::readable::<Topic>(&state)
        .into_iter()
        .map(|topic| json!({"TopicArn": state.arns().of("sns", &topic.name)}));
    Ok(json!({"Topics": Vec::from_iter(topics)}))
}

async fn get_attributes(api: &Api, request: TopicRequest) -> Result<Value, ApiError> {
    let state = api.read().await?;
    Ok(json!({"Attributes": attributes::of_topic(&state, find(api, &state, &request.topic_arn)?)}))
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct SetTopicAttributesRequest {
    topic_arn: String,
    attribute_name: String,
    attribute_value: String,
}

async fn set_attribute(api: &Api, request: SetTopicAttributesRequest) -> Result<Value, ApiError> {
    change(api, &request.topic_arn, &|state, topic| {
        attributes::set_on_topic(
            state,
            topic,
            &request.attribute_name,
            &request.attribute_value,
        )
    })
    .await
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct PublishRequest {
    topic_arn: Option<String>,
    target_arn: Option<String>,
    subject: Option<String>,
    message: Option<String>,
    message_attributes: BTreeMap<String, MessageAttribute>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct MessageAttribute {
    data_type: String,
    string_value: String,
}

async fn publish(api: &Api, request: PublishRequest) -> Result<Value, ApiError> {
    let topic = find(
        api,
        &*api.read().await?,
        given(
            request.topic_arn.or(request.target_arn).as_deref(),
            "TopicArn",
        )?,
    )?;
    if request
        .subject
        .as_ref()
        .is_some_and(|subject| subject.chars().count() > 100 || subject.contains(char::is_control))
    {
        return Err(Rejection::invalid("Subject can have 100 characters, on one line.").into());
    }
    let attributes = request.message_attributes.iter().map(|(name, value)| {
        (
            name,
            json!({"Type": value.data_type, "Value": value.string_value}),
        )
    });
    let content = without_nulls(json!({
        "Subject": request.subject,
        "Message": given(request.message.as_deref(), "Message")?,
        "MessageAttributes": Some(BTreeMap::from_iter(attributes)).filter(|attributes| !attributes.is_empty()),
    }));
    let id = id::request();
    api.notifier().publish(&topic, &id, &content).await?;
    Ok(json!({"MessageId": id}))
}
