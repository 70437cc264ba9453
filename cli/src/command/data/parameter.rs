//! `ctl parameter`

use clap::Subcommand;
use roadstead_base::connection::{Connection, every_page};
use roadstead_base::error::Error;
use roadstead_base::input;
use roadstead_client::proto::ssm::{
    DeleteParameterRequest, DescribeParametersRequest, DescribeParametersResponse,
    GetParameterRequest, PutParameterRequest, ssm_rpc,
};

use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a parameter or change its value.
    ///
    /// Running containers keep the old value. Containers that start afterwards get the new one.
    ///
    /// Without --file, the value is read from standard input, and one trailing newline is removed. In a terminal, `ctl`
    /// prompts for the value without echoing it.
    #[command(after_help = "\
Examples:
  ctl parameter set /prod/url
  echo https://shop.example | ctl parameter set /prod/url --type String")]
    Set {
        /// Name of the parameter, such as /prod/url.
        #[arg(value_name = "PARAMETER")]
        name: String,
        /// Read the value from a file, including any trailing newline.
        #[arg(long, value_name = "FILE")]
        file: Option<String>,
        /// Parameter type: String, StringList or SecureString.
        ///
        /// A new parameter defaults to SecureString. An existing parameter keeps its type.
        #[arg(long = "type", value_name = "TYPE")]
        kind: Option<String>,
        /// Description of the parameter.
        #[arg(long, value_name = "TEXT")]
        description: Option<String>,
    },
    /// Print a parameter's value.
    #[command(after_help = "Examples:\n  ctl parameter get /prod/url")]
    Get {
        /// Name or ARN of the parameter.
        parameter: String,
    },
    /// List parameters, without their values.
    List,
    /// Delete a parameter.
    Delete {
        /// Name or ARN of the parameter.
        parameter: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Set {
            name,
            file,
            kind,
            description,
        } => {
            let value = input::read_value(&name, file.as_deref())?;
            let value = String::from_utf8(value).map_err(|_| {
                Error::InvalidInput(format!(
                    "the value of parameter {name} is not valid UTF-8; use `ctl secret set` for binary data"
                ))
            })?;
            let request = PutParameterRequest {
                name: Some(name.clone()),
                description,
                value: Some(value),
                r#type: kind,
                overwrite: Some(true),
                ..PutParameterRequest::default()
            };
            let response = connection.call(ssm_rpc::PutParameter, &request).await?;
            connection.show(&response, |response| {
                let version = response.version.unwrap_or_default();
                format!("parameter {name} has a new value, version {version}")
            })
        }
        Command::Get { parameter } => {
            let request = GetParameterRequest {
                name: Some(parameter),
                with_decryption: Some(true),
            };
            let response = connection.call(ssm_rpc::GetParameter, &request).await?;
            connection.show_exact(&response, |response| {
                let parameter = response.parameter.as_ref();
                let value = parameter.and_then(|parameter| parameter.value.clone());
                value.unwrap_or_default()
            })
        }
        Command::List => {
            let parameters = every_page(async |next_token| {
                let request = DescribeParametersRequest {
                    next_token,
                    max_results: None,
                    ..DescribeParametersRequest::default()
                };
                let page = connection
                    .call(ssm_rpc::DescribeParameters, &request)
                    .await?;
                Ok((page.parameters, page.next_token))
            })
            .await?;
            let all = DescribeParametersResponse {
                parameters,
                next_token: None,
            };
            connection.show(&all, |all| views::secret::parameters(&all.parameters))
        }
        Command::Delete { parameter } => {
            let request = DeleteParameterRequest {
                name: Some(parameter.clone()),
            };
            let response = connection.call(ssm_rpc::DeleteParameter, &request).await?;
            connection.show(&response, |_| format!("parameter {parameter} is deleted"))
        }
    }
}
