//! Launch templates. Their data is stored and returned without being interpreted.

use roadstead_core::ClusterState;
use roadstead_core::state::document::compute::{LaunchTemplate, Settings, TemplateVersion};
use serde::Deserialize;
use serde_json::{Value, json};

use super::filter::{Filter, FilterPaths};
use super::resource::{self, Context, Resource, invalid};
use super::stored::{check_field_names, response_form};
use super::tag::{self, TagSpecification};
use super::{not_found, required};
use crate::api::Api;
use crate::convert::date;
use crate::error::{ApiError, already_exists};
use crate::store::document;
use crate::{clock, id};

const MAX_TOKEN_BYTES: usize = 128;
const MAX_VERSIONS_BYTES: usize = 56 * 1024;

impl Resource for LaunchTemplate {
    const NOT_FOUND: (&str, &str) = ("InvalidLaunchTemplateId.NotFound", "launch template");
    const FILTERS: FilterPaths = &[("launch-template-name", "launchTemplateName")];

    fn fields(&self, _: &Context<'_>) -> Value {
        json!({
            "launchTemplateId": self.id,
            "launchTemplateName": self.name,
            "defaultVersionNumber": self.default_version,
            "latestVersionNumber": self.latest_version(),
            "createTime": date(self.created_at),
        })
    }
}

pub(in crate::api) fn id_for(name: &str) -> String {
    id::ec2("lt", Some(name))
}

pub(in crate::api) fn find(
    state: &ClusterState,
    id: Option<&str>,
    name: Option<&str>,
) -> Result<LaunchTemplate, ApiError> {
    match (id, name) {
        (Some(id), _) => resource::find(state, id),
        (None, Some(name)) => document::find(state, &id_for(name))?.ok_or_else(|| {
            not_found(
                "InvalidLaunchTemplateName.NotFoundException",
                "launch template",
                name,
            )
        }),
        (None, None) => Err(invalid("Specify LaunchTemplateId or LaunchTemplateName")),
    }
}

fn version<'a>(template: &'a LaunchTemplate, name: &str) -> Result<&'a TemplateVersion, ApiError> {
    let number = match name {
        "$Latest" => Some(template.latest_version()),
        "$Default" => Some(template.default_version),
        number => number.parse().ok(),
    };
    let version = template
        .versions
        .iter()
        .find(|version| Some(version.number) == number);
    version.ok_or_else(|| {
        not_found(
            "InvalidLaunchTemplateId.VersionNotFound",
            "launch template version",
            name,
        )
    })
}

fn describe_version(template: &LaunchTemplate, version: &TemplateVersion) -> Value {
    json!({
        "launchTemplateId": template.id,
        "launchTemplateName": template.name,
        "versionNumber": version.number,
        "versionDescription": version.description,
        "defaultVersion": version.number == template.default_version,
        "launchTemplateData": response_form("", &version.data.clone().into()),
    })
}

/// Each operation reads the fields that it has in AWS.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct TemplateRequest {
    launch_template_id: Option<String>,
    launch_template_name: Option<String>,
    launch_template_data: Settings,
    launch_template_version: Vec<String>,
    version_description: Option<String>,
    source_version: Option<String>,
    set_default_version: String,
    tag_specification: Vec<TagSpecification>,
    client_token: Option<String>,
}

impl TemplateRequest {
    async fn template(&self, api: &Api) -> Result<LaunchTemplate, ApiError> {
        find(
            &*api.read().await?,
            self.launch_template_id.as_deref(),
            self.launch_template_name.as_deref(),
        )
    }

    /// Returns the version that an earlier request with this token has created.
    fn own_version<'a>(&self, template: &'a LaunchTemplate) -> Option<&'a TemplateVersion> {
        let mut versions = template.versions.iter();
        versions.find(|version| {
            version.client_token.is_some() && version.client_token == self.client_token
        })
    }

    fn add_version(&self, template: &mut LaunchTemplate) -> Result<(), ApiError> {
        if self
            .client_token
            .as_ref()
            .is_some_and(|token| token.len() > MAX_TOKEN_BYTES)
        {
            return Err(invalid(format!(
                "ClientToken can have at most {MAX_TOKEN_BYTES} characters"
            )));
        }
        if self.own_version(template).is_some() {
            return Ok(());
        }
        check_field_names(&self.launch_template_data.clone().into()).map_err(invalid)?;
        let mut data = match &self.source_version {
            Some(source) => version(template, source)?.data.clone(),
            None => Settings::new(),
        };
        data.extend(self.launch_template_data.clone());
        template.versions.push(TemplateVersion {
            number: template.latest_version() + 1,
            description: self.version_description.clone(),
            data,
            client_token: self.client_token.clone().filter(|token| !token.is_empty()),
        });
        // All versions share one document.
        while json!(template.versions).to_string().len() > MAX_VERSIONS_BYTES {
            let kept = [template.default_version, template.latest_version()];
            let Some(oldest) = template
                .versions
                .iter()
                .position(|version| !kept.contains(&version.number))
            else {
                break;
            };
            template.versions.remove(oldest);
        }
        Ok(())
    }
}

pub(super) async fn create(api: &Api, mut request: TemplateRequest) -> Result<Value, ApiError> {
    let name = request.launch_template_name.take().unwrap_or_default();
    required(&name, "LaunchTemplateName")?;
    let mut template = LaunchTemplate {
        id: id_for(&name),
        name,
        default_version: 1,
        created_at: clock::now(),
        ..LaunchTemplate::default()
    };
    request.add_version(&mut template)?;
    template.tags = tag::initial(std::mem::take(&mut request.tag_specification))?;
    let state = document::change(api, &template.id, |_, stored| match stored {
        Some(stored) if request.own_version(&stored).is_some() => Ok(Some(stored)),
        Some(_) => Err(already_exists(
            "InvalidLaunchTemplateName.AlreadyExistsException",
            format!("The launch template '{}' already exists", template.name),
        )),
        None => Ok(Some(template.clone())),
    })
    .await?;
    summary(&state, &template.id)
}

fn summary(state: &ClusterState, id: &str) -> Result<Value, ApiError> {
    Ok(json!({"launchTemplate": resource::describe_one::<LaunchTemplate>(state, id)?}))
}

pub(super) async fn create_version(api: &Api, request: TemplateRequest) -> Result<Value, ApiError> {
    resource::change(api, &request.template(api).await?.id, &|_, template| {
        request.add_version(template)
    })
    .await?;
    let template = request.template(api).await?;
    let created = request
        .own_version(&template)
        .map_or_else(|| version(&template, "$Latest"), Ok)?;
    Ok(json!({"launchTemplateVersion": describe_version(&template, created)}))
}

pub(super) async fn describe_versions(
    api: &Api,
    request: TemplateRequest,
) -> Result<Value, ApiError> {
    let template = request.template(api).await?;
    let numbers = request
        .launch_template_version
        .iter()
        .map(|name| version(&template, name).map(|version| version.number));
    let numbers: Vec<_> = numbers.collect::<Result<_, _>>()?;
    let versions = template
        .versions
        .iter()
        .rev()
        .filter(|version| numbers.is_empty() || numbers.contains(&version.number));
    Ok(
        json!({"launchTemplateVersionSet": Vec::from_iter(versions.map(|version| describe_version(&template, version)))}),
    )
}

pub(super) async fn delete_versions(
    api: &Api,
    request: TemplateRequest,
) -> Result<Value, ApiError> {
    resource::change::<LaunchTemplate>(api, &request.template(api).await?.id, &|_, template| {
        for name in &request.launch_template_version {
            let number = version(template, name)?.number;
            if [template.default_version, template.latest_version()].contains(&number) {
                return Err(invalid(
                    "The default version and the latest version cannot be deleted",
                ));
            }
            template.versions.retain(|version| version.number != number);
        }
        Ok(())
    })
    .await?;
    let deleted = request
        .launch_template_version
        .iter()
        .map(|number| json!({"versionNumber": number}));
    Ok(json!({"successfullyDeletedLaunchTemplateVersionSet": Vec::from_iter(deleted)}))
}

pub(super) async fn modify(api: &Api, request: TemplateRequest) -> Result<Value, ApiError> {
    let id = request.template(api).await?.id;
    resource::change::<LaunchTemplate>(api, &id, &|_, template| {
        template.default_version = version(template, &request.set_default_version)?.number;
        Ok(())
    })
    .await?;
    summary(&api.newest(), &id)
}

pub(super) async fn delete(api: &Api, request: TemplateRequest) -> Result<Value, ApiError> {
    let id = request.template(api).await?.id;
    let response = summary(&api.newest(), &id)?;
    resource::delete::<LaunchTemplate>(api, &id, |_, _| Ok(None)).await?;
    Ok(response)
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub(super) struct DescribeLaunchTemplatesRequest {
    launch_template_id: Vec<String>,
    launch_template_name: Vec<String>,
    filter: Vec<Filter>,
}

pub(super) async fn describe(
    api: &Api,
    mut request: DescribeLaunchTemplatesRequest,
) -> Result<Value, ApiError> {
    let state = api.read().await?;
    for name in &request.launch_template_name {
        request
            .launch_template_id
            .push(find(&state, None, Some(name))?.id);
    }
    Ok(
        json!({"launchTemplates": resource::describe::<LaunchTemplate>(&state, &request.launch_template_id, &request.filter)?}),
    )
}
