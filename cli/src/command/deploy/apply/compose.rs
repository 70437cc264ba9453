//! `ctl compose`, which works without a cluster.

use clap::builder::{PossibleValuesParser, TypedValueParser as _};
use roadstead_base::error::Error;
use roadstead_base::output::{self, terminal};
use roadstead_compose::convert::SCHEMA;
use roadstead_compose::recipe::{self, Recipe};

use super::{Files, Source};

#[derive(Debug, clap::Subcommand)]
pub(crate) enum Command {
    /// Add a database, cache, bucket or trace collector to the project.
    ///
    /// Writes each recipe's files to roadstead.d, where you can edit and commit them. The next `ctl up` deploys them, generates their
    /// secrets, and gives your application its connection settings.
    #[command(after_help = "\
Examples:
  ctl compose add postgres valkey bucket --replicas 3")]
    Add {
        /// Recipes to add.
        #[arg(
            value_name = "RECIPE",
            required = true,
            value_delimiter = ',',
            ignore_case = true
        )]
        recipes: Vec<Recipe>,
        /// Number of PostgreSQL replicas, each on its own host [default: 1].
        #[arg(long, value_name = "COUNT", value_parser = PossibleValuesParser::new(["1", "3"]).try_map(|count| count.parse::<u8>()))]
        replicas: Option<u8>,
    },
    /// Print the Compose files as JSON, merged and with their variables filled in.
    Config(Files),
    /// Print the JSON Schema of the `x-roadstead` keys, for an editor.
    #[command(after_help = "Examples:\n  ctl compose schema >roadstead.schema.json")]
    Schema,
}

pub(crate) fn run(command: &Command) -> Result<(), Error> {
    match command {
        Command::Add { recipes, replicas } => add(recipes, *replicas),
        Command::Config(files) => config(files),
        Command::Schema => output::write_line(SCHEMA.trim_end()),
    }
}

fn add(recipes: &[Recipe], replicas: Option<u8>) -> Result<(), Error> {
    for folder in recipe::add(&recipe::project_folder()?, recipes, replicas)? {
        eprintln!("wrote {folder}");
    }
    if recipes.contains(&Recipe::Postgres) {
        eprintln!(
            "note: backups go to the bucket recipe on the same hosts; for off-site backups, set BACKUP_URL in roadstead.d/postgres/compose.yaml"
        );
    }
    eprintln!("run `ctl up` to deploy");
    Ok(())
}

fn config(files: &Files) -> Result<(), Error> {
    let Source::Compose(sources) = files.require()? else {
        return Err(Error::InvalidInput(
            "no Compose file was found; `ctl up --dry-run` shows what other projects deploy"
                .to_owned(),
        ));
    };
    let model = sources.load(&Default::default(), &Default::default())?;
    for warning in &model.warnings {
        eprintln!("warning: {}", terminal::line(warning));
    }
    output::write_json(&model.document)
}
