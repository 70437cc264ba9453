//! `ctl setting`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_base::output::grid::{grid, text};
use roadstead_client::proto::console::{PutSettingRequest, Setting, settings_rpc};

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// List the settings and their values.
    List,
    /// Change a setting.
    #[command(after_help = "\
Examples:
  ctl setting set load-balancer-domain lb.example.com
  ctl setting set host-pool shared
  ctl setting set any-region true")]
    Set {
        /// Name of the setting, as `ctl setting list` shows it.
        name: String,
        /// New value. Separate the items of a list with commas.
        #[arg(allow_hyphen_values = true)]
        value: String,
    },
    /// Turn a setting off.
    #[command(after_help = "Examples:\n  ctl setting unset host-pool")]
    Unset {
        /// Name of the setting.
        name: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::List => {
            let response = connection.get(settings_rpc::ListSettings).await?;
            connection.show(&response, |response| table(&response.settings))
        }
        Command::Set { name, value } => put(connection, name, Some(value)).await,
        Command::Unset { name } => put(connection, name, None).await,
    }
}

async fn put(connection: &Connection, name: String, value: Option<String>) -> Result<(), Error> {
    let request = PutSettingRequest {
        name: Some(name),
        value,
    };
    let setting = connection.call(settings_rpc::PutSetting, &request).await?;
    connection.show(&setting, |setting| table(std::slice::from_ref(setting)))
}

fn table(settings: &[Setting]) -> String {
    let rows = settings.iter().map(|setting| {
        let value = match setting.value().matches("-----BEGIN CERTIFICATE").count() {
            0 => setting.value.clone(),
            count => Some(format!("({count} in PEM form)")),
        };
        [&setting.name, &value, &setting.description].map(|field| text(field.as_ref()))
    });
    grid(["NAME", "VALUE", "DESCRIPTION"], rows)
}
