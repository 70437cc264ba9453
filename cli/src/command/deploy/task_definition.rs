//! `ctl task-definition`

pub(crate) mod from_flags;
pub(crate) mod image;
mod prune;

use clap::Subcommand;
use roadstead_base::connection::{Connection, every_page};
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::ecs::{
    DeregisterTaskDefinitionRequest, DescribeTaskDefinitionRequest, DescribeTaskDefinitionResponse,
    ListTaskDefinitionFamiliesRequest, ListTaskDefinitionFamiliesResponse,
    ListTaskDefinitionsRequest, ListTaskDefinitionsResponse, RegisterTaskDefinitionRequest,
    RegisterTaskDefinitionResponse, Tag, TaskDefinition, ecs_rpc,
};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Register a new task definition revision from a file.
    #[command(after_help = "\
Examples:
  ctl task-definition register web.json
  ctl task-definition register web.yaml --image nginx:1.27")]
    Register {
        /// JSON or YAML file with the task definition (`-` for standard input).
        ///
        /// The format is that of `aws ecs register-task-definition --cli-input-json`. The output of
        /// `ctl task-definition describe -o json` also works.
        #[arg(value_name = "FILE", required_unless_present = "file")]
        path: Option<String>,
        /// Task definition file, as an alternative to the positional argument.
        #[arg(long, conflicts_with = "path")]
        file: Option<String>,
        /// Set a container's image, which the file can then omit (repeatable).
        ///
        /// If the task definition has several containers, use CONTAINER=IMAGE.
        #[arg(long = "image", value_name = "[CONTAINER=]IMAGE")]
        images: Vec<String>,
    },
    /// List task definition revisions.
    #[command(after_help = "Examples:\n  ctl task-definition list --family web")]
    List {
        /// List only the revisions of this family.
        #[arg(long)]
        family: Option<String>,
        /// Filter by status: ACTIVE, INACTIVE, DELETE_IN_PROGRESS or UNUSED [default: ACTIVE].
        ///
        /// UNUSED lists the revisions that `ctl task-definition prune` deletes.
        #[arg(long)]
        status: Option<String>,
    },
    /// List task definition families.
    Families {
        /// List only the families whose names start with this prefix.
        #[arg(long)]
        prefix: Option<String>,
        /// Filter by status: ACTIVE, INACTIVE or ALL [default: ALL].
        ///
        /// A family is ACTIVE if it has at least one active revision.
        #[arg(long)]
        status: Option<String>,
    },
    /// Show a task definition revision.
    #[command(after_help = "\
Examples:
  ctl task-definition describe web
  ctl task-definition describe web:7 -o json")]
    Describe {
        /// Family with an optional revision, or an ARN.
        ///
        /// Without a revision, shows the family's newest active revision.
        #[arg(value_name = "FAMILY[:REVISION]")]
        task_definition: String,
    },
    /// Mark a task definition revision as INACTIVE.
    ///
    /// Tasks and services that already use the revision keep running. You cannot use it for new services or standalone
    /// tasks.
    #[command(after_help = "Examples:\n  ctl task-definition deregister web:7")]
    Deregister {
        /// Family and revision, or an ARN.
        #[arg(value_name = "FAMILY:REVISION")]
        task_definition: String,
    },
    /// Delete the old revisions that nothing uses.
    ///
    /// The 20 newest active revisions of each family stay, and so does every revision of a service, task, schedule or stored release.
    #[command(
        after_help = "Examples:\n  ctl task-definition list --status UNUSED\n  ctl task-definition prune --family web"
    )]
    Prune(prune::Args),
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Register { path, file, images } => {
            let file = path.or(file).unwrap_or_default();
            let mut request: RegisterTaskDefinitionRequest = input::read(&file)?;
            image::set(&mut request.container_definitions, &images)?;
            image::check(&request.container_definitions)?;
            let response = register(connection, request).await?;
            connection.show(&response, |response| {
                view(response.task_definition.as_ref(), &response.tags)
            })
        }
        Command::List { family, status } => {
            let task_definition_arns = list(connection, family, status).await?;
            let all = ListTaskDefinitionsResponse {
                task_definition_arns,
                next_token: None,
            };
            connection.show(&all, |all| {
                views::task_definition::revisions(&all.task_definition_arns)
            })
        }
        Command::Families { prefix, status } => families(connection, prefix, status).await,
        Command::Describe { task_definition } => {
            let response = describe(connection, &task_definition).await?;
            connection.show(&response, |response| {
                view(response.task_definition.as_ref(), &response.tags)
            })
        }
        Command::Prune(args) => prune::run(args, connection).await,
        Command::Deregister { task_definition } => {
            let request = DeregisterTaskDefinitionRequest {
                task_definition: Some(task_definition),
            };
            let response = connection
                .call(ecs_rpc::DeregisterTaskDefinition, &request)
                .await?;
            connection.show(&response, |response| {
                view(response.task_definition.as_ref(), &[])
            })
        }
    }
}

/// Registers a revision.
pub(crate) async fn register(
    connection: &Connection,
    request: RegisterTaskDefinitionRequest,
) -> Result<RegisterTaskDefinitionResponse, Error> {
    connection
        .call(ecs_rpc::RegisterTaskDefinition, &request)
        .await
}

/// Returns one revision with its tags. A bare family name selects the newest active revision.
pub(crate) async fn describe(
    connection: &Connection,
    task_definition: &str,
) -> Result<DescribeTaskDefinitionResponse, Error> {
    let request = DescribeTaskDefinitionRequest {
        task_definition: Some(task_definition.to_owned()),
        include: vec!["TAGS".to_owned()],
    };
    connection
        .call(ecs_rpc::DescribeTaskDefinition, &request)
        .await
}

/// Returns the ARNs of all revisions that match the filters.
pub(crate) async fn list(
    connection: &Connection,
    family: Option<String>,
    status: Option<String>,
) -> Result<Vec<String>, Error> {
    every_page(async |next_token| {
        let request = ListTaskDefinitionsRequest {
            family_prefix: family.clone(),
            status: status.clone(),
            next_token,
            ..ListTaskDefinitionsRequest::default()
        };
        let page = connection
            .call(ecs_rpc::ListTaskDefinitions, &request)
            .await?;
        Ok((page.task_definition_arns, page.next_token))
    })
    .await
}

/// Returns a revision without its tags.
pub(crate) async fn get(connection: &Connection, reference: &str) -> Result<TaskDefinition, Error> {
    let response = describe(connection, reference).await?;
    Ok(response.task_definition.unwrap_or_default())
}

async fn families(
    connection: &Connection,
    prefix: Option<String>,
    status: Option<String>,
) -> Result<(), Error> {
    let families = every_page(async |next_token| {
        let request = ListTaskDefinitionFamiliesRequest {
            family_prefix: prefix.clone(),
            status: status.clone(),
            next_token,
            max_results: None,
        };
        let page = connection
            .call(ecs_rpc::ListTaskDefinitionFamilies, &request)
            .await?;
        Ok((page.families, page.next_token))
    })
    .await?;
    let all = ListTaskDefinitionFamiliesResponse {
        families,
        next_token: None,
    };
    connection.show(&all, |all| views::task_definition::families(&all.families))
}

fn view(definition: Option<&TaskDefinition>, tags: &[Tag]) -> String {
    definition
        .map(|definition| views::task_definition::task_definition(definition, tags))
        .unwrap_or_default()
}
