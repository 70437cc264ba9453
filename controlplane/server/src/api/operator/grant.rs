//! The roles of people, as the policies that they are. docs/people.md says them in words.

use roadstead_core::ClusterState;
use roadstead_core::id::ClusterName;
use serde::{Deserialize, Serialize};
use serde_json::json;

/// Each may do all that the one before may.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(in crate::api) enum OperatorRole {
    Viewer,
    Operator,
    Admin,
}

impl OperatorRole {
    pub(super) const ALL: [Self; 3] = [Self::Viewer, Self::Operator, Self::Admin];

    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Viewer => "viewer",
            Self::Operator => "operator",
            Self::Admin => "admin",
        }
    }
}

/// A role in one cluster, or everywhere.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::api) struct Grant {
    pub(super) role: OperatorRole,
    pub(super) cluster: Option<ClusterName>,
}

/// Actions by role: what it adds in its clusters, what it adds beside them, and what it adds only when it holds everywhere. Task
/// definitions, load balancers and images belong to no cluster, so a role in one reads them, and changes nothing that others rely on.
const ACTIONS: [(OperatorRole, &str, &str, &str); 3] = [
    (
        OperatorRole::Viewer,
        "ecs:Describe* ecs:List* ecs:Get* roadstead:DescribeCost roadstead:DescribeUsage roadstead:Explain roadstead:GetSchedule \
         roadstead:ListActions roadstead:ListLogStreams roadstead:ListSchedules roadstead:ListVolumes roadstead:Plan roadstead:TaskLogs",
        "ecs:ListClusters ecs:Describe*TaskDefinition ecs:List*TaskDefinition* ecs:DescribeCapacityProviders acm:Describe* acm:List* \
         application-autoscaling:Describe* cloudwatch:Describe* cloudwatch:Get* cloudwatch:List* ec2:Describe* ecr:Describe* ecr:List* \
         elasticloadbalancing:Describe* roadstead:CreateConsoleLink roadstead:DescribeControlPlane roadstead:DescribeNetwork \
         roadstead:DescribeRegistry roadstead:DescribeTraffic roadstead:ListImages roadstead:ListMetricNames roadstead:ListRepositories \
         roadstead:PreviewTaskDefinition roadstead:QueryMetrics",
        "logs:Describe* logs:Filter* logs:Get* logs:List* secretsmanager:Describe* secretsmanager:List* ssm:Describe* ssm:List* \
         servicediscovery:Get* servicediscovery:List* roadstead:DescribeAccount roadstead:DescribeAuthority roadstead:InspectHosts \
         roadstead:ListEnvironmentFiles roadstead:ListLogGroups roadstead:ListZones",
    ),
    (
        OperatorRole::Operator,
        "ecs:*Service ecs:*ServiceDeployment ecs:*Daemon ecs:*Task ecs:*TaskProtection ecs:*Attributes ecs:*tagResource \
         ecs:ExecuteCommand ecs:UpdateContainerInstancesState roadstead:PutSchedule roadstead:PauseSchedule roadstead:DeleteSchedule \
         roadstead:ChangeAttributes roadstead:CopyVolume",
        "ecs:Register*TaskDefinition iam:PassRole",
        "ecs:*TaskDefinition* acm:* application-autoscaling:* cloudwatch:* ec2:* ecr:* elasticloadbalancing:* logs:* s3:GetObject \
         secretsmanager:* servicediscovery:* ssm:* roadstead:*EnvironmentFile roadstead:*Record roadstead:*Repository roadstead:*Zone \
         roadstead:DeleteImage roadstead:GetRegistryLogin roadstead:ScanImage",
    ),
    (
        OperatorRole::Admin,
        "ecs:* roadstead:PutPrice roadstead:RemoveVolume roadstead:SetDefaultStrategy roadstead:WriteVolume",
        "",
        "*",
    ),
];

impl Grant {
    /// Returns the policy document.
    pub(in crate::api) fn policy(&self, state: &ClusterState) -> String {
        let had = || ACTIONS.iter().filter(|(role, ..)| *role <= self.role);
        let within = Vec::from_iter(had().flat_map(|(_, within, ..)| within.split_whitespace()));
        let beside = Vec::from_iter(had().flat_map(|(_, _, beside, _)| beside.split_whitespace()));
        let everywhere =
            Vec::from_iter(had().flat_map(|(.., everywhere)| everywhere.split_whitespace()));
        let statements = match &self.cluster {
            None => {
                json!({"Effect": "Allow", "Action": ([within, beside, everywhere].concat()), "Resource": "*"})
            }
            Some(cluster) => {
                let cluster = state.arns().cluster(cluster);
                json!([
                    {"Effect": "Allow", "Action": within, "Resource": "*", "Condition": {"StringEquals": {"ecs:cluster": cluster}}},
                    {"Effect": "Allow", "Action": within, "Resource": cluster},
                    {"Effect": "Allow", "Action": beside, "Resource": "*"},
                ])
            }
        };
        json!({"Version": "2012-10-17", "Statement": statements}).to_string()
    }
}

#[cfg(test)]
mod tests {
    use roadstead_core::policy::{self, Context, Decision, Policy, Request};

    use super::*;

    /// Returns the least role that allows an action without a cluster.
    fn least(action: &str, cluster: Option<&str>) -> Option<OperatorRole> {
        OperatorRole::ALL.into_iter().find(|role| {
            let grant = Grant {
                role: *role,
                cluster: cluster.map(ClusterName::new),
            };
            let policy: Policy =
                serde_json::from_str(&grant.policy(&ClusterState::default())).unwrap();
            let request = Request {
                action,
                resource: "*",
                context: &Context::new(),
            };
            policy::evaluate([&policy], &request) == Decision::Allowed
        })
    }

    #[test]
    fn what_leads_to_all_rights_is_for_admins_of_everything() {
        let own = "CreateBackup PutBackupSchedule CreateJoinToken PutOperator TryProgram UseHost ReadAudit CreateConsoleLinkForOthers";
        let own = own.split(' ').map(|method| format!("roadstead:{method}"));
        for action in own.chain(["iam:CreateAccessKey".to_owned()]) {
            assert_eq!(least(&action, None), Some(OperatorRole::Admin), "{action}");
            assert_eq!(least(&action, Some("prod")), None, "{action}");
        }
        assert_eq!(
            least("secretsmanager:GetSecretValue", None),
            Some(OperatorRole::Operator)
        );
    }
}
