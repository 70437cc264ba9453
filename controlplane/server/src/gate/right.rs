//! What a call by gRPC needs, in the words of policies.
//!
//! An operation of AWS needs what it needs by AWS's own protocols. Every other method is the action `roadstead:METHOD`, on its cluster
//! if it has one, and else on `*`.

use prost::Message as _;
use roadstead_core::ClusterState;
use roadstead_core::action::name_of;
use roadstead_core::arn;
use roadstead_core::id::TaskId;
use roadstead_proto::maintenance::{Order, order};
use roadstead_proto::stream::purpose::Purpose;
use roadstead_proto::stream::{ToAgent, to_agent};
use roadstead_wire::Fault;
use roadstead_wire::json::{self, Value};
use roadstead_wire::protocol::{Call, Protocol, Service};
use tonic::Status;

use crate::api::Principal;
use crate::api::convert::name;
use crate::api::status::EXCEPTION_METADATA;
use crate::audit;
use crate::aws::{Origin, permission};

/// A larger request is not looked into: it names nothing, and no operation of AWS allows it to a user.
const LARGEST: usize = 1 << 20;

/// The methods whose `cluster` says what they are about.
const OF_A_CLUSTER: [&str; 17] = [
    "ChangeAttributes",
    "DeleteSchedule",
    "DescribeCost",
    "DescribeUsage",
    "Explain",
    "GetSchedule",
    "ListActions",
    "ListLogStreams",
    "ListSchedules",
    "ListVolumes",
    "PauseSchedule",
    "Plan",
    "PutPrice",
    "RemoveVolume",
    "SetDefaultStrategy",
    "TaskLogs",
    "PutSchedule",
];

/// What one call asks for; all of it must be allowed, and the first names it.
#[derive(Debug)]
pub(super) struct Asked {
    rights: Vec<Right>,
    /// What it is about, for the audit log, where no ARN says so.
    names: Vec<String>,
    /// It only goes on with what an earlier call has begun.
    is_continuation: bool,
}

#[derive(Debug)]
enum Right {
    Aws(Call),
    Own { method: String, resource: String },
}

/// Returns the method of a path, `/PACKAGE.SERVICE/METHOD`.
pub(super) fn method(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or_default()
}

impl Asked {
    pub(super) fn of(
        state: &ClusterState,
        path: &str,
        message: &[u8],
        user: Option<&Principal>,
    ) -> Self {
        let text = Some(message).filter(|message| message.len() <= LARGEST);
        let text = text.and_then(|message| roadstead_proto::request_as_json(path, message));
        let input = text.and_then(|text| json::parse(&text).ok());
        let service = path.rsplit(['/', '.']).nth(1).unwrap_or_default();
        match (method(path), input) {
            ("OpenStream", _) => Self::of_stream(state, message),
            ("GiveOrder", _) => Self::of_order(message),
            (method, Some(input)) => Self {
                names: names(&input),
                ..Self::needing(rights(state, service, method, input, user))
            },
            (method, None) => Self::needing(vec![everywhere(if aws_service(service).is_some() {
                "Unreadable"
            } else {
                method
            })]),
        }
    }

    fn needing(rights: Vec<Right>) -> Self {
        Self {
            rights,
            names: Vec::new(),
            is_continuation: false,
        }
    }

    fn of_stream(state: &ClusterState, message: &[u8]) -> Self {
        let Ok(ToAgent {
            message: Some(to_agent::Message::Open(open)),
        }) = ToAgent::decode(message)
        else {
            return Self::needing(vec![everywhere("Unreadable")]);
        };
        let cluster = Some(open.cluster.as_str()).filter(|name| !name.is_empty());
        let (right, volume) = match open.purpose.and_then(|one| one.purpose) {
            Some(Purpose::ReadVolume(read)) => {
                (in_cluster(state, "CopyVolume", cluster), Some(read.name))
            }
            Some(Purpose::WriteVolume(write)) => {
                (in_cluster(state, "WriteVolume", cluster), Some(write.name))
            }
            _ => {
                let members = [
                    ("cluster", name::cluster(cluster).to_string()),
                    ("task", open.task),
                ];
                let input = Value::Members(
                    members
                        .map(|(name, text)| (name.to_owned(), Value::Text(text)))
                        .into(),
                );
                (aws(Service::Ecs, "ExecuteCommand", input), None)
            }
        };
        Self {
            names: Vec::from_iter(volume),
            ..Self::needing(vec![right])
        }
    }

    fn of_order(message: &[u8]) -> Self {
        let order = Order::decode(message).unwrap_or_default();
        Self {
            rights: vec![everywhere(
                &order
                    .kind
                    .as_ref()
                    .map_or_else(|| "Unreadable".to_owned(), name_of),
            )],
            names: vec![format!("{}/{}", order.role, order.id)],
            is_continuation: matches!(order.kind, Some(order::Kind::SendProgram(part)) if part.offset > 0),
        }
    }

    pub(super) fn action(&self) -> String {
        match &self.rights[0] {
            Right::Aws(call) => permission::action(call),
            Right::Own { method, .. } => format!("roadstead:{method}"),
        }
    }

    pub(super) fn resources(&self, state: &ClusterState, user: Option<&Principal>) -> Vec<String> {
        let operator = Principal::Operator(String::new());
        let mut named = match &self.rights[0] {
            Right::Aws(call) => permission::resources(state, user.unwrap_or(&operator), call),
            Right::Own { resource, .. } => {
                [resource].into_iter().chain(&self.names).cloned().collect()
            }
        };
        named.retain(|name| name != "*");
        if named.is_empty() {
            self.names.clone()
        } else {
            named
        }
    }

    pub(super) fn is_audited(&self) -> bool {
        let action = self.action();
        !self.is_continuation && !audit::only_reads(action.split_once(':').unwrap_or_default().1)
    }

    pub(super) fn check(
        &self,
        state: &ClusterState,
        user: &Principal,
        from: Origin,
    ) -> Result<(), Status> {
        let check = |right: &Right| match right {
            Right::Aws(call) => permission::check(state, user, Protocol::Json, call, from),
            Right::Own { method, resource } => permission::check_own(
                state,
                user,
                (&format!("roadstead:{method}"), resource),
                from,
            ),
        };
        self.rights
            .iter()
            .try_for_each(check)
            .map_err(|fault: Fault| {
                let mut status = Status::permission_denied(fault.message);
                let name = tonic::metadata::MetadataValue::from_static(audit::DENIED);
                status.metadata_mut().insert(EXCEPTION_METADATA, name);
                status
            })
    }
}

fn aws_service(name: &str) -> Option<Service> {
    match name {
        "Ecs" | "Daemons" | "ServiceDeployments" => Some(Service::Ecs),
        "Elb" => Some(Service::ElasticLoadBalancing),
        "Acm" => Some(Service::Acm),
        "SecretsManager" => Some(Service::SecretsManager),
        "Ssm" => Some(Service::Ssm),
        "Iam" => Some(Service::Iam),
        _ => None,
    }
}

fn rights(
    state: &ClusterState,
    service: &str,
    method: &str,
    input: Value,
    user: Option<&Principal>,
) -> Vec<Right> {
    if let Some(service) = aws_service(service) {
        return vec![aws(service, method, input)];
    }
    let text = |name: &str| input.member(name).and_then(Value::text);
    let inner = |service| {
        let input = json::parse(text("input").unwrap_or_default());
        let operation = format!("{:.100}", text("operation").unwrap_or_default());
        input.map_or_else(
            |_| everywhere("Unreadable"),
            |input| aws(service, &operation, input),
        )
    };
    let right = match method {
        "ApplicationAutoScaling" => inner(Service::ApplicationAutoScaling),
        "Alarms" => inner(Service::CloudWatch),
        "TaskProtection" => inner(Service::Ecs),
        "WatchService" => aws(Service::Ecs, "DescribeServices", input),
        "PauseService" | "ResumeService" => aws(Service::Ecs, "UpdateService", input),
        "PauseDeployment" => aws(Service::Ecs, "StopServiceDeployment", input),
        "PutRetentionPolicy" => aws(Service::Logs, method, input),
        // A link for somebody else has their rights.
        "CreateConsoleLink"
            if user.is_some_and(|own| text("user").is_some_and(|name| name != own.name())) =>
        {
            everywhere("CreateConsoleLinkForOthers")
        }
        "PutSchedule" => {
            let run = input
                .member("runTask")
                .cloned()
                .unwrap_or(Value::Members(Vec::new()));
            let own = in_cluster(state, method, run.member("cluster").and_then(Value::text));
            return vec![own, aws(Service::Ecs, "RunTask", run)];
        }
        _ if OF_A_CLUSTER.contains(&method) => {
            let clusters = [text("cluster")]
                .into_iter()
                .chain(other_clusters(state, &input).map(Some));
            return clusters
                .map(|cluster| in_cluster(state, method, cluster))
                .collect();
        }
        _ => everywhere(method),
    };
    vec![right]
}

/// An ARN names its own cluster, and so does the id of a task.
fn other_clusters<'a>(state: &'a ClusterState, input: &'a Value) -> impl Iterator<Item = &'a str> {
    let named = ["name", "task", "containerInstance"].into_iter();
    let named = named.filter_map(|name| input.member(name)?.text());
    let of_update = input
        .member("update")
        .and_then(|update| update.member("cluster")?.text());
    let clusters = named.filter_map(|name| match arn::resource(name).as_deref() {
        Some([_, cluster, _]) => Some(*cluster),
        _ => state
            .tasks
            .get(&TaskId::new(name))
            .map(|task| task.cluster.as_str()),
    });
    clusters.chain(of_update)
}

/// Returns the members that name things. No secret is in one of these.
fn names(input: &Value) -> Vec<String> {
    let members = [
        "name",
        "id",
        "arn",
        "image",
        "role",
        "user",
        "containerInstance",
        "issuer",
        "zone",
    ];
    let named = members
        .into_iter()
        .filter_map(|name| input.member(name)?.text());
    named.map(str::to_owned).collect()
}

fn aws(service: Service, operation: &str, input: Value) -> Right {
    let operation = operation.to_owned();
    Right::Aws(Call {
        service,
        operation,
        input,
    })
}

fn everywhere(method: &str) -> Right {
    Right::Own {
        method: format!("{method:.100}"),
        resource: "*".to_owned(),
    }
}

fn in_cluster(state: &ClusterState, method: &str, cluster: Option<&str>) -> Right {
    Right::Own {
        method: method.to_owned(),
        resource: state.arns().cluster(&name::cluster(cluster)),
    }
}
