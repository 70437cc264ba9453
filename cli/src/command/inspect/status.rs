//! `ctl status`

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::console::{
    DescribeControlPlaneResponse, ListProblemsRequest, Problem, console_rpc,
};
use serde::Serialize;

use crate::views;

#[derive(Serialize)]
struct Status {
    #[serde(flatten)]
    control_plane: DescribeControlPlaneResponse,
    /// Absent if they cannot be listed.
    #[serde(skip_serializing_if = "Option::is_none")]
    problems: Option<Vec<Problem>>,
}

pub(crate) async fn run(connection: &Connection) -> Result<(), Error> {
    // Both calls wait for a server that is gone.
    let describe = connection.get(console_rpc::DescribeControlPlane);
    let (control_plane, problems) = tokio::join!(describe, problems(connection));
    let control_plane = control_plane?;

    let page = views::control_plane::status(&control_plane)
        + &match &problems {
            Ok(problems) => views::control_plane::problems(problems),
            Err(error) => format!("\n\nServices and hosts were not checked: {error}"),
        };
    let status = Status {
        control_plane,
        problems: problems.ok(),
    };
    connection.show(&status, |_| page.clone())
}

/// Lists the problems of all clusters, or of the current one for a user who may not view the others.
async fn problems(connection: &Connection) -> Result<Vec<Problem>, Error> {
    let list = async |cluster: Option<String>| {
        let request = ListProblemsRequest { cluster };
        connection.call(console_rpc::ListProblems, &request).await
    };
    let response = match list(None).await {
        Err(Error::Rejected { .. }) => {
            let current = connection.cluster.as_deref().unwrap_or("default");
            list(Some(current.to_owned())).await
        }
        all => all,
    };
    Ok(response?.problems)
}
