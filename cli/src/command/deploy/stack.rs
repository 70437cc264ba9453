//! `ctl stack`: the bindings of CloudFormation stacks. AWS's own tools deploy and describe stacks.

mod from_aws;

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::{grid, text};
use roadstead_client::proto::console::{
    DeleteStackBindingsRequest, ListStackBindingsRequest, StackBinding, StackBindingAttribute,
    StackBindingList, stack_bindings_rpc,
};
use roadstead_stack::definition::EXPORT_PREFIX;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Let existing values stand for a resource or an export that stays in AWS.
    ///
    /// Roadstead never creates, changes or deletes a bound resource. The next deployment of the stack uses the values.
    #[command(after_help = "\
Examples:
  ctl stack bind Shop --from-aws --profile production
  ctl stack bind Shop Database --ref shop-db --attribute Endpoint.Address=db.example.com
  ctl stack bind Shop/Workers Queue --ref https://sqs.eu-west-1.amazonaws.com/123456789012/jobs
  ctl stack bind Shop --export SharedQueueUrl=https://sqs.eu-west-1.amazonaws.com/123456789012/jobs")]
    Bind(Bind),
    /// List the bindings of a stack and of its nested stacks.
    Bindings {
        /// Name of the stack.
        stack: String,
    },
    /// Remove bindings.
    #[command(after_help = "Examples:\n  ctl stack unbind Shop Database export:SharedQueueUrl")]
    Unbind {
        /// Name of the stack.
        stack: String,
        /// Names of the bindings, as `ctl stack bindings` shows them.
        #[arg(required = true)]
        names: Vec<String>,
    },
}

#[derive(Debug, clap::Args)]
pub(crate) struct Bind {
    /// Name of the stack, or STACK/LOGICAL_ID for a nested stack. It need not exist yet.
    stack: String,
    /// Logical ID of the resource.
    #[arg(required_unless_present_any = ["from_aws", "export"], conflicts_with = "from_aws")]
    logical_id: Option<String>,
    /// Result of Ref for the resource.
    #[arg(long = "ref", value_name = "VALUE", requires = "logical_id")]
    value: Option<String>,
    /// Result of Fn::GetAtt for one attribute. Repeatable.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair, requires = "logical_id")]
    attribute: Vec<(String, String)>,
    /// Result of Fn::ImportValue for one export, or of Fn::GetStackOutput for REGION/STACK/OUTPUT. Repeatable.
    #[arg(long, value_name = "NAME=VALUE", value_parser = pair)]
    export: Vec<(String, String)>,
    /// Read the stack and its nested stacks in AWS, and bind every resource that Roadstead must not create. Nothing in AWS is changed.
    #[arg(long)]
    from_aws: bool,
    /// Name of the outermost stack in AWS [default: the same name].
    #[arg(long, value_name = "NAME", requires = "from_aws")]
    source_stack: Option<String>,
    /// AWS profile to use instead of the credentials in the environment.
    #[arg(long, value_name = "PROFILE", requires = "from_aws")]
    profile: Option<String>,
    /// AWS API endpoint of the source [env: AWS_ENDPOINT_URL].
    #[arg(long, value_name = "URL", requires = "from_aws")]
    source_endpoint: Option<String>,
}

fn pair(text: &str) -> Result<(String, String), String> {
    let (name, value) = text
        .split_once('=')
        .filter(|(name, _)| !name.is_empty())
        .ok_or("expected NAME=VALUE")?;
    Ok((name.to_owned(), value.to_owned()))
}

fn binding(name: String, value: Option<String>, attributes: Vec<(String, String)>) -> StackBinding {
    let attributes = attributes
        .into_iter()
        .map(|(name, value)| StackBindingAttribute {
            name: Some(name),
            value: Some(value),
        });
    StackBinding {
        name: Some(name),
        value,
        attributes: attributes.collect(),
    }
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    let list = match command {
        Command::Bind(flags) => {
            let mut bindings = Vec::new();
            if flags.from_aws {
                bindings = Box::pin(from_aws::read(&flags)).await?;
            }
            bindings.extend(
                flags
                    .logical_id
                    .map(|name| binding(name, flags.value, flags.attribute)),
            );
            bindings.extend(flags.export.into_iter().map(|(name, value)| {
                binding(format!("{EXPORT_PREFIX}{name}"), Some(value), Vec::new())
            }));

            let request = StackBindingList {
                stack_name: Some(flags.stack),
                bindings,
            };
            connection
                .call(stack_bindings_rpc::PutStackBindings, &request)
                .await?
        }
        Command::Bindings { stack } => {
            let request = ListStackBindingsRequest {
                stack_name: Some(stack),
            };
            connection
                .call(stack_bindings_rpc::ListStackBindings, &request)
                .await?
        }
        Command::Unbind { stack, names } => {
            let request = DeleteStackBindingsRequest {
                stack_name: Some(stack),
                names,
            };
            connection
                .call(stack_bindings_rpc::DeleteStackBindings, &request)
                .await?
        }
    };
    connection.show(&list, table)
}

fn table(list: &StackBindingList) -> String {
    let rows = list.bindings.iter().map(|binding| {
        let attributes = binding
            .attributes
            .iter()
            .map(|attribute| format!("{}={}", attribute.name(), attribute.value()));
        let attributes = Some(Vec::from_iter(attributes).join(", "));
        [&binding.name, &binding.value, &attributes].map(|field| text(field.as_ref()))
    });
    grid(["NAME", "VALUE", "ATTRIBUTES"], rows)
}
