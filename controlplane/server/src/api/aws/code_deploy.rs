//! CodeDeploy for ECS. Each deployment becomes a blue/green, canary or linear deployment of the group's service.

pub(in crate::api) mod app_spec;
mod application;
pub(in crate::api) mod deployment;
mod group;
pub(in crate::api) mod settings;

use crate::api::operations;
use crate::convert::is_name;
use crate::error::{ApiError, fault};

operations! {
    [aws(CodeDeploy)] {
        CreateApplication: application::create, write(Global(Operator)).on(&[on::code_deploy]);
        GetApplication: application::get, read(Global(Viewer)).on(&[on::code_deploy]);
        DeleteApplication: application::delete, write(Global(Operator)).on(&[on::code_deploy]);
        CreateDeploymentGroup: group::create, write(Global(Operator)).on(&[on::code_deploy]);
        GetDeploymentGroup: group::get, read(Global(Viewer)).on(&[on::code_deploy]);
        UpdateDeploymentGroup: group::update, write(Global(Operator)).on(&[on::code_deploy]);
        DeleteDeploymentGroup: group::delete, write(Global(Operator)).on(&[on::code_deploy]);
        CreateDeployment: deployment::create, write(Global(Operator)).on(&[on::code_deploy]);
        GetDeployment: deployment::get, read(Global(Viewer)).on(&[on::code_deploy]);
        ContinueDeployment: deployment::approve, write(Global(Operator)).on(&[on::code_deploy]);
        StopDeployment: deployment::stop, write(Global(Operator)).on(&[on::code_deploy]);
        ListTagsForResource: application::list_tags, read(Global(Viewer)).on(&[on::code_deploy]);
        TagResource: application::add_tags, write(Global(Operator)).on(&[on::code_deploy]);
        UntagResource: application::remove_tags, write(Global(Operator)).on(&[on::code_deploy]);
    }
}

fn require(condition: bool, message: &str) -> Result<(), ApiError> {
    condition.then_some(()).ok_or_else(|| invalid(message))
}

fn invalid(message: impl Into<String>) -> ApiError {
    fault("InvalidInputException", message)
}

fn check_name(name: &str) -> Result<(), ApiError> {
    require(
        is_name(name, 1..=100, "_+=,.@-"),
        "A name must have 1 to 100 letters, digits or _+=,.@- characters.",
    )
}
