//! The flags of `ctl logs`.

use std::time::SystemTime;

use clap::{ArgGroup, value_parser};
use roadstead_base::error::Error;
use roadstead_client::proto::console::SearchLogsRequest;
use roadstead_logs::{Conditions, Matcher};

use super::{microseconds, since};

const HISTOGRAM_ROWS: u32 = 30;

#[derive(Debug, Clone, clap::Args)]
#[command(group = ArgGroup::new("text").args(["filter", "regex"]).multiple(true))]
pub(crate) struct Logs {
    /// Services, log groups (such as /ecs/web), task definition families or tasks.
    ///
    /// In a project's folder, the default is the whole project, and a service can have its name from the Compose file.
    #[arg(value_name = "SERVICE|GROUP|FAMILY|TASK")]
    pub(super) names: Vec<String>,
    /// Show all services of this project, or look for the named ones in it.
    #[arg(short, long, value_name = "NAME")]
    pub(super) project: Option<String>,
    /// Environment of the project.
    #[arg(long, value_name = "NAME", value_parser = roadstead_compose::load::environment_name)]
    pub(super) environment: Option<String>,
    /// Preview of the project.
    #[arg(long, value_name = "NAME", value_parser = crate::command::deploy::apply::target::preview_label)]
    pub(super) preview: Option<String>,
    /// Stream new lines, including those of new tasks.
    #[arg(short, long, conflicts_with_all = ["until", "context", "limit", "histogram", "query"])]
    pub(super) follow: bool,
    /// Show only lines written since this time.
    ///
    /// Use a duration such as 10m, or a timestamp such as 2026-01-31T08:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = since)]
    pub(super) since: Option<SystemTime>,
    /// Show only lines written until this time.
    #[arg(long, value_name = "TIME", value_parser = since)]
    until: Option<SystemTime>,
    /// Show only lines that contain this text (case-sensitive).
    #[arg(long, value_name = "TEXT")]
    filter: Option<String>,
    /// Show only lines that match this regular expression.
    #[arg(long)]
    regex: Option<String>,
    /// Ignore letter case in --filter and --regex.
    #[arg(short, long, requires = "text")]
    ignore_case: bool,
    /// Show only JSON lines whose field satisfies a condition, such as `level=error` or `http.status>=500`. You can repeat this flag.
    #[arg(long, value_name = "CONDITION")]
    field: Vec<String>,
    /// Show only lines that match a CloudWatch filter pattern.
    #[arg(long, allow_hyphen_values = true)]
    pattern: Option<String>,
    /// Also show this many lines before and after each match.
    #[arg(short = 'C', long, value_name = "LINES", value_parser = value_parser!(u32).range(..=50))]
    pub(super) context: Option<u32>,
    /// Show only the newest N matches of all logs together.
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..=10_000))]
    limit: Option<u32>,
    /// Draw the number of matches over time instead of printing them.
    #[arg(long, conflicts_with_all = ["context", "limit"])]
    histogram: bool,
    /// Run a CloudWatch Logs Insights query on the matches.
    #[arg(long, conflicts_with_all = ["context", "limit", "histogram"])]
    query: Option<String>,
    /// Show the last N lines of all logs together [default: all].
    ///
    /// With --follow, start with the last N lines of each running container. Filters search only the last N lines of each log. To get
    /// the newest matches, use --limit.
    #[arg(short = 'n', long, value_name = "LINES", value_parser = value_parser!(i32).range(1..))]
    #[arg(conflicts_with_all = ["until", "context", "limit", "histogram", "query"])]
    pub(super) tail: Option<i32>,
}

impl Logs {
    pub(super) fn matcher(&self) -> Result<Matcher, Error> {
        let conditions = Conditions {
            text: self.filter.as_deref(),
            regex: self.regex.as_deref(),
            ignores_case: self.ignore_case,
            pattern: self.pattern.as_deref(),
            fields: &self.field,
        };
        conditions
            .matcher()
            .map_err(|error| Error::InvalidInput(format!("invalid search: {error}")))
    }

    /// Returns whether reading the logs of one name in `ctl` cannot give the result.
    pub(super) fn needs_search(&self) -> bool {
        self.until.is_some()
            || self.context.or(self.limit).is_some()
            || self.histogram
            || self.query.is_some()
            || self.project.is_some()
            || self.names.len() > 1
    }

    pub(super) fn request(&self, cluster: Option<String>) -> SearchLogsRequest {
        let milliseconds = |time| microseconds(time) / 1000;
        SearchLogsRequest {
            cluster,
            names: self.names.clone(),
            project: self.project.clone(),
            since: self.since.map(milliseconds),
            until: self.until.map(milliseconds),
            text: self.filter.clone(),
            regex: self.regex.clone(),
            ignore_case: Some(self.ignore_case),
            pattern: self.pattern.clone(),
            fields: self.field.clone(),
            context: self.context,
            limit: self.limit,
            intervals: self.histogram.then_some(HISTOGRAM_ROWS),
            query: self.query.clone(),
        }
    }

    pub(super) fn not_found(&self) -> Error {
        let name = Vec::from_iter(self.names.iter().chain(&self.project).cloned()).join(", ");
        Error::UnknownName {
            message: format!(
                "no logs found for {name}: expected a service, a log group, a task definition family, or a task from `ctl task list`"
            ),
            name,
        }
    }
}
