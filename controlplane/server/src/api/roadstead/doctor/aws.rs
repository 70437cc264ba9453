//! The findings about tasks that need AWS, but have no access to it.

use std::collections::{BTreeMap, BTreeSet};

use roadstead_core::ClusterState;
use roadstead_core::policy::Policy;
use roadstead_core::state::task_definition::ContainerDefinition;

use super::findings::{Finding, Severity};
use super::shortened;
use crate::access::aws_dependencies::{GUIDE, account, allow_account, missing_secret};
use crate::access::policies::{self, of_aws};
use crate::access::task_role;
use crate::api::table;

/// Roles allow these services for ECS Exec, which works here without them.
const EXEC_SERVICES: [&str; 2] = ["ssmmessages", "ec2messages"];

/// Checks the newest revision of each family, and the revisions that are running.
pub(super) fn findings(state: &ClusterState) -> Vec<Finding> {
    let definitions = || state.task_definitions.values();
    let active = definitions().filter(|definition| definition.active());
    let newest =
        BTreeMap::from_iter(active.map(|definition| (&definition.id.family, &definition.id)));
    let running = state.tasks.values().filter(|task| !task.stopped());
    let used = BTreeSet::from_iter(
        running
            .map(|task| &task.task_definition)
            .chain(newest.into_values()),
    );
    let actions = Vec::from_iter(table::all().map(table::Operation::action));
    let served = BTreeSet::from_iter(
        actions
            .iter()
            .filter_map(|action| action.split(':').next())
            .chain(EXEC_SERVICES),
    );
    let mut findings = Vec::new();
    for definition in definitions().filter(|definition| used.contains(&definition.id)) {
        let content = &definition.content;
        let role = content
            .task_role_arn
            .as_ref()
            .and_then(|role| role_problem(state, role, &served));
        let reads_aws = state.settings.aws.reads_secrets
            && content
                .execution_role_arn
                .as_ref()
                .is_some_and(|role| state.is_aws_role(role));
        let mut references = content
            .containers
            .iter()
            .flat_map(ContainerDefinition::secret_references);
        let secret = references
            .find_map(|reference| missing_secret(state, reference))
            .filter(|_| !reads_aws);
        findings.extend(
            role.into_iter()
                .chain(secret)
                .map(|(found, advice)| Finding {
                    severity: Severity::Warning,
                    check: "permissions",
                    about: format!("task definition {}", definition.id),
                    found,
                    advice,
                }),
        );
    }
    findings
}

/// Returns the cause and the next step if a task role is meant for AWS, but provides no credentials for it.
fn role_problem(
    state: &ClusterState,
    name: &str,
    served: &BTreeSet<&str>,
) -> Option<(String, String)> {
    let Some(role) = task_role::role(state, name) else {
        let account = account(state, name).filter(|_| !state.is_aws_role(name))?;
        return Some((
            format!("its tasks get no credentials for role {name}"),
            format!(
                "Let the servers assume the role, run {}, and redeploy. See {GUIDE}.",
                allow_account(state, account)
            ),
        ));
    };
    let policies = policies::of_role(state, role);
    let named = policies
        .iter()
        .flat_map(Policy::allowed_names)
        .filter_map(|name| match name.split_once(':')? {
            ("arn", _) => account(state, name).map(|account| format!("account {account}")),
            (service, _) => Some(service.to_ascii_lowercase())
                .filter(|service| !served.contains(service.as_str())),
        });
    let unknown = role
        .attached_policies
        .iter()
        .filter(|arn| !of_aws::arns().any(|known| known == **arn));
    let managed = unknown.filter_map(|arn| Some(arn.strip_prefix(of_aws::PREFIX)?.to_owned()));
    let needs = shortened(Vec::from_iter(BTreeSet::from_iter(named.chain(managed)))).join(", ");
    (!needs.is_empty()).then(|| (
        format!("role {} is meant for AWS ({needs}), but its tasks get Roadstead's credentials", role.name),
        format!("Create the role in AWS, use its ARN as taskRoleArn, and add its account to the setting aws-accounts. See {GUIDE}."),
    ))
}
