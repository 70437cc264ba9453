//! Turns a request into a checked definition.

use std::collections::BTreeMap;

use roadstead_core::ClusterState;
use roadstead_core::state::author::Author;
use roadstead_core::state::document::stack::{OnFailure, Operation, Stack, Status};
use roadstead_core::state::principal::Principal;
use roadstead_stack::definition::{self, Definition};
use roadstead_stack::graph::Graph;
use roadstead_stack::limits::MAX_NESTING;
use roadstead_stack::review::{self, Deployed};
use roadstead_stack::template::Template;
use serde::Deserialize;
use serde_json::{Value, json};

use super::{binding, imports, invalid, storage, validation};
use crate::access::infrastructure;
use crate::api::Api;
use crate::api::aws::ec2::zone;
use crate::api::aws::staging;
use crate::api::local_client::LocalClient;
use crate::convert::tag::Tags;
use crate::error::{ApiError, denied, fault};
use crate::{clock, id};

const MAX_TOKEN_BYTES: usize = 128;

/// The request of `CreateStack`, `UpdateStack` and `CreateChangeSet`.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct StackRequest {
    pub(super) stack_name: String,
    template_body: Option<String>,
    #[serde(rename = "TemplateURL")]
    template_url: Option<String>,
    use_previous_template: bool,
    parameters: Vec<Parameter>,
    capabilities: Vec<String>,
    /// Empty text removes all tags.
    tags: Option<Value>,
    #[serde(rename = "RoleARN")]
    pub(super) role_arn: Option<String>,
    pub(super) client_request_token: Option<String>,
    pub(super) disable_rollback: bool,
    pub(super) on_failure: Option<String>,
    pub(super) timeout_in_minutes: Option<u32>,
    pub(super) enable_termination_protection: bool,
    pub(super) retain_except_on_create: bool,
    deployment_config: DeploymentConfig,
    /// Not in AWS's API. A stack passes it for its nested stacks.
    pub(super) logical_resource_id: Option<String>,

    pub(super) change_set_name: String,
    pub(super) change_set_type: Option<String>,
    pub(super) description: Option<String>,
    pub(super) client_token: Option<String>,
    pub(super) on_stack_failure: Option<String>,
    /// The dry run always includes them.
    #[serde(rename = "IncludeNestedStacks")]
    _includes_nested_stacks: bool,
    /// `cdk bootstrap` sets it. A resource that exists is still an error.
    #[serde(rename = "ImportExistingResources")]
    _imports_existing_resources: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
struct Parameter {
    parameter_key: String,
    parameter_value: String,
    use_previous_value: bool,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DeploymentConfig {
    mode: Option<String>,
    disable_rollback: bool,
}

impl DeploymentConfig {
    pub(super) fn check(&self) -> Result<(), ApiError> {
        match self.mode.as_deref() {
            None | Some("STANDARD") => Ok(()),
            Some(_) => Err(validation("DeploymentConfig.Mode must be STANDARD.")),
        }
    }
}

impl StackRequest {
    /// Returns `None` if the request does not choose.
    pub(super) fn on_failure(&self) -> Result<Option<OnFailure>, ApiError> {
        match self.on_failure.as_ref().or(self.on_stack_failure.as_ref()) {
            Some(word) => serde_json::from_value(word.as_str().into())
                .map_err(|_| validation("OnFailure must be ROLLBACK, DO_NOTHING or DELETE.")),
            None => Ok(
                (self.disable_rollback || self.deployment_config.disable_rollback)
                    .then_some(OnFailure::DoNothing),
            ),
        }
    }
}

pub(super) fn check_name(name: &str, field: &str) -> Result<(), ApiError> {
    let is_valid = name.len() <= 128
        && name.starts_with(|first: char| first.is_ascii_alphabetic())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'-');
    if is_valid {
        return Ok(());
    }
    Err(validation(format!(
        "{field} must begin with a letter, and have at most 128 letters, digits and hyphens."
    )))
}

pub(super) fn new_operation(client_token: Option<String>) -> Result<Operation, ApiError> {
    if client_token
        .as_ref()
        .is_some_and(|token| token.len() > MAX_TOKEN_BYTES)
    {
        return Err(validation(format!(
            "The client token is limited to {MAX_TOKEN_BYTES} bytes."
        )));
    }
    Ok(Operation {
        id: id::request(),
        client_token,
        ..Operation::default()
    })
}

/// Returns a stack that has no definition yet.
pub(super) fn new_stack(api: &Api, state: &ClusterState, name: &str) -> Result<Stack, ApiError> {
    check_name(name, "StackName")?;
    let mut ancestors = Vec::new();
    if let Some(parent) = &api.context.stack {
        ancestors = storage::existing(state, parent)?.ancestors;
        ancestors.push(parent.clone());
    }
    if ancestors.len() > MAX_NESTING {
        return Err(validation(format!(
            "Stacks can be nested at most {MAX_NESTING} levels deep."
        )));
    }

    let (uuid, now) = (id::request(), clock::now());
    Ok(Stack {
        name: name.to_owned(),
        id: state
            .arns()
            .of("cloudformation", &format!("stack/{name}/{uuid}")),
        uuid,
        region: state.identity.region.clone(),
        status: Status::ReviewInProgress,
        reason: None,
        created_at: now,
        updated_at: now,
        changed_at: now,
        author: api.context.to_author(state),
        role_arn: None,
        ancestors,
        nested_path: None,
        is_protected: false,
        definition: None,
        previous: None,
        outputs: Vec::new(),
        imports: std::collections::BTreeSet::new(),
        operation: new_operation(None)?,
        revision: 0,
        waiting: None,
    })
}

/// Gives the stack the permissions of its role, or else those of the caller.
///
/// Unlike in AWS, every operation needs `iam:PassRole`, and not only the one that first names the role.
pub(super) fn authorize(
    api: &Api,
    state: &ClusterState,
    stack: &mut Stack,
    role_arn: Option<&str>,
) -> Result<(), ApiError> {
    if stack.region != state.identity.region {
        return Err(validation(format!(
            "Stack {} belongs to the region {}. Send the request to that region.",
            stack.name, stack.region
        )));
    }

    stack.author = api.context.to_author(state);
    if let Some(role_arn) = role_arn.map(str::to_owned).or(stack.role_arn.take()) {
        let session = infrastructure::pass_to_stack(
            state,
            api.context.actor(&stack.author),
            &role_arn,
            &stack.id,
        );
        let principal = Principal::Session(
            session
                .map_err(|reason| denied(format!("The stack cannot use its role: {reason}.")))?,
        );
        stack.author = Author {
            name: principal.arn(state),
            principal,
            user_id: None,
            address: None,
            is_secure: true,
            ..stack.author.clone()
        };
        stack.role_arn = Some(role_arn);
    }
    Ok(())
}

/// Returns the text of a template, or `None` if the request names none.
pub(super) async fn source(
    api: &Api,
    body: &Option<String>,
    url: &Option<String>,
) -> Result<Option<String>, ApiError> {
    match (body, url) {
        (Some(_), Some(_)) => Err(validation("Specify either TemplateBody or TemplateURL.")),
        (None, Some(url)) => staging::read_template(api, url).await.map(Some),
        (body, None) => Ok(body.clone()),
    }
}

/// A definition that can be deployed.
pub(super) struct Prepared {
    pub(super) graph: Graph,
    pub(super) is_unchanged: bool,
}

/// `stack` must be [authorized](authorize).
pub(super) async fn definition(
    api: &Api,
    stack: &Stack,
    request: &StackRequest,
) -> Result<Prepared, ApiError> {
    request.deployment_config.check()?;
    if request.logical_resource_id.is_some() && api.context.stack.is_none() {
        return Err(validation("Only a stack can pass LogicalResourceId."));
    }

    let (state, deployed) = (api.newest(), storage::current_graph(api, stack).await?);
    let previous = deployed
        .as_ref()
        .map(|graph| graph.definition.clone())
        .unwrap_or_default();

    let text = match source(api, &request.template_body, &request.template_url).await? {
        Some(text) if !request.use_previous_template => text,
        None if request.use_previous_template && deployed.is_some() => previous.template.clone(),
        _ => {
            return Err(validation(
                "Specify one of TemplateBody, TemplateURL and, for an existing stack, UsePreviousTemplate.",
            ));
        }
    };
    let template = Template::parse(&text).map_err(invalid)?;
    check_capability(&template, &request.capabilities)?;

    let given = request.parameters.iter().map(|parameter| {
        (
            parameter.parameter_key.clone(),
            (!parameter.use_previous_value).then(|| parameter.parameter_value.clone()),
        )
    });
    let mut parameters = definition::parameters(&template, &given.collect(), &previous.parameters)
        .map_err(invalid)?;
    for (name, parameter) in &mut parameters {
        if template
            .entry("Parameters", name)
            .is_some_and(definition::is_from_ssm)
        {
            parameter.resolved = Some(read_parameter(api, stack, name, &parameter.value).await?);
        }
    }

    let definition = Definition {
        description: template.description().map(|text| format!("{text:.1024}")),
        template: text,
        parameters,
        tags: request
            .tags
            .as_ref()
            .map_or(Ok(previous.tags.clone()), tags)?,
        capabilities: request
            .capabilities
            .iter()
            .take(3)
            .map(|name| format!("{name:.30}"))
            .collect(),
        imports: imports::permitted(api, &state, stack)?,
        bindings: binding::of_stack(&state, stack)?,
        zones: if deployed.is_some() {
            previous.zones.clone()
        } else {
            zone::names(&state)
        },
    };
    let graph = Graph::new(definition, storage::place(&state, stack)).map_err(invalid)?;

    let resources = storage::resources(api, stack).await?;
    let deployed = deployed.as_ref().map(|graph| Deployed {
        graph,
        resources: &resources,
    });
    review::check(&graph, deployed, &state.settings).map_err(invalid)?;

    let is_same = Definition {
        capabilities: graph.definition.capabilities.clone(),
        ..previous
    } == graph.definition;
    let has_leftovers = stack.status.is_failed()
        || (stack.status == Status::UpdateComplete && stack.reason.is_some());
    Ok(Prepared {
        is_unchanged: is_same && !has_leftovers,
        graph,
    })
}

fn check_capability(template: &Template, given: &[String]) -> Result<(), ApiError> {
    let grants = |needed: &str| given.iter().any(|capability| capability == needed);
    match template.capability() {
        Some(needed) if !grants(needed) && !grants("CAPABILITY_NAMED_IAM") => Err(fault(
            "InsufficientCapabilitiesException",
            format!("Requires capabilities : [{needed}]"),
        )),
        _ => Ok(()),
    }
}

async fn read_parameter(
    api: &Api,
    stack: &Stack,
    name: &str,
    path: &str,
) -> Result<String, ApiError> {
    let client = LocalClient::new(api.for_stack(stack));
    let request = json!({"Names": [path]});
    let response = client.call_json("ssm:GetParameters", &request).await?;

    let parameter = &response["Parameters"][0];
    match parameter["Value"].as_str() {
        Some(_) if parameter["Type"] == "SecureString" => Err(validation(format!(
            "The parameter {name} cannot name a SecureString."
        ))),
        Some(value) => Ok(value.to_owned()),
        None => Err(validation(format!(
            "Unable to fetch parameters [{path:.300}] from parameter store for this account."
        ))),
    }
}

fn tags(list: &Value) -> Result<BTreeMap<String, String>, ApiError> {
    let pairs = list.as_array().into_iter().flatten().map(|tag| {
        let text = |field: &str| tag[field].as_str().unwrap_or_default().to_owned();
        (text("Key"), text("Value"))
    });
    let tags = BTreeMap::from_iter(pairs);
    Tags::new(&tags).checked()?;
    Ok(tags)
}
