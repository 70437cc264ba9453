//! Compares the permissions of every operation with `tests/permissions.txt`.
//!
//! The file records, for AWS's protocols and for gRPC, each operation's IAM action, the resource that each request field names, the
//! lowest role that may call it, and whether it is audited. Users' policies depend on all of these. After adding an operation, run
//! this test with `UPDATE=1` and review the new lines.

mod front_ends;
mod protobuf;

use std::fmt::Write as _;
use std::fs;
use std::path::Path;

use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::{ClusterState, Command};
use roadstead_wire::protocol::Service;
use roadstead_wire::shape::Shape;
use serde_json::{Map, Value, json};

use front_ends::Decision;

const ROLES: [&str; 3] = ["Viewer", "Operator", "Admin"];
const ARN_PREFIX: &str = "arn:aws:ecs:us-east-1:000000000000:";

/// Asks a front end for its decision on one request from the named user.
type Ask<'a> = &'a dyn Fn(&str) -> Decision;

/// Returns a state with one user for each role and scope, and two users with a policy.
fn state() -> ClusterState {
    let mut state = ClusterState::default();
    state.identity.region = "us-east-1".to_owned();
    state.identity.account = "000000000000".to_owned();
    let mut add = |name: String, grants: Value, statement: Value| {
        let policy = json!({"Statement": statement}).to_string();
        let user = json!({
            "name": name, "id": "", "path": "/", "created_at": 0, "tags": [], "attached_policies": [],
            "inline_policies": {"own": policy}, "grants": grants,
        });
        let id = DocumentId {
            kind: DocumentKind::User,
            name,
        };
        let (before, after) = (None, Some(user.to_string()));
        state
            .apply(Command::ChangeDocument { id, before, after })
            .unwrap();
    };
    for role in ROLES {
        for (scope, cluster) in [("all", None), ("prod", Some("prod")), ("dev", Some("dev"))] {
            let grants = json!([{"role": role, "cluster": cluster}]);
            add(format!("{role}-{scope}"), grants, json!([]));
        }
    }
    add("none".to_owned(), json!([]), json!([]));
    let in_a_cluster = json!({"ArnLike": {"ecs:cluster": "arn:aws:ecs:*:*:cluster/*"}});
    let statement =
        json!({"Effect": "Allow", "Action": "*", "Resource": "*", "Condition": in_a_cluster});
    add("conditional".to_owned(), json!([]), statement);
    state
}

/// Returns the lowest role that is enough when it is granted everywhere, in cluster `prod` and in cluster `dev`.
fn roles(ask: Ask<'_>) -> String {
    if ask("none").denial.is_none() {
        return "anyone".to_owned();
    }
    let lowest = |scope| {
        let mut roles = ROLES.into_iter();
        let role = roles.find(|role| ask(&format!("{role}-{scope}")).denial.is_none());
        role.unwrap_or("-").to_lowercase()
    };
    let has_key = ask("conditional").denial.is_none();
    let key = if has_key { " ecs:cluster" } else { "" };
    format!(
        "{}/{}/{}{key}",
        lowest("all"),
        lowest("prod"),
        lowest("dev")
    )
}

fn resources(decision: &Decision) -> String {
    match decision.resources.join(" ").replace(ARN_PREFIX, "") {
        none if none.is_empty() => "*".to_owned(),
        resources => resources,
    }
}

fn summary(ask: Ask<'_>) -> String {
    let decision = ask("none");
    let audit = if decision.audited { "audited" } else { "read" };
    let (roles, resources) = (roles(ask), resources(&decision));
    format!("{} {audit} {roles} on {resources}", decision.action)
}

/// Returns a value for a text field that its reader can resolve.
fn sample(field: &str) -> String {
    let field = field.to_lowercase();
    let elb = "arn:aws:elasticloadbalancing:us-east-1:000000000000";
    match field.trim_end_matches('s') {
        "cluster" | "clustername" | "clusterarn" => "prod".to_owned(),
        "loadbalancerarn" => format!("{elb}:loadbalancer/app/web/1"),
        "targetgrouparn" => format!("{elb}:targetgroup/web/1"),
        "listenerarn" => format!("{elb}:listener/app/web/1/2"),
        "rulearn" => format!("{elb}:listener-rule/app/web/1/2/3"),
        arn if arn.ends_with("arn") => format!("{ARN_PREFIX}kind/prod/{arn}"),
        name => name.to_owned(),
    }
}

/// Describes an operation, then each field that changes its resource or roles, then all fields together.
fn describe(
    page: &mut String,
    name: &str,
    fields: &[(String, Value)],
    ask: &dyn Fn(&Map<String, Value>, &str) -> Decision,
) {
    let is_cluster = |(field, _): &&(String, Value)| field == "cluster";
    let base: Map<_, _> = fields.iter().filter(is_cluster).cloned().collect();
    let outcome = |request: &Map<String, Value>| {
        let ask = |user: &str| ask(request, user);
        format!("{} on {}", roles(&ask), resources(&ask("none")))
    };
    writeln!(page, "{name}: {}", summary(&|user| ask(&base, user))).unwrap();
    let (usual, mut changed) = (outcome(&base), 0);
    for (field, value) in fields {
        let mut request = base.clone();
        request.insert(field.clone(), value.clone());
        let outcome = outcome(&request);
        if outcome != usual {
            writeln!(page, "    {field}: {outcome}").unwrap();
            changed += 1;
        }
    }
    if changed > 1 {
        let all = fields.iter().cloned().collect();
        writeln!(page, "    (all): {}", outcome(&all)).unwrap();
    }
}

/// Returns a value of this shape, with lists and messages down to `depth`.
fn filled(field: &str, shape: &Shape, depth: u8) -> Value {
    match shape {
        Shape::Value => sample(field).into(),
        Shape::List(element) => json!([filled(field, element, depth)]),
        Shape::Message(_, fields) if depth > 0 => {
            let fields = fields.iter();
            fields
                .map(|(field, shape)| (*field, filled(field, shape, depth - 1)))
                .collect()
        }
        Shape::Message(..) | Shape::Map => json!({}),
    }
}

fn aws_operations(page: &mut String, state: &ClusterState) {
    let mut operations = front_ends::aws_operations();
    operations.sort_by_key(|(service, operation, _)| (service.name(), operation.clone()));
    for (service, operation, shape) in operations {
        let fields = match filled("", &shape, 2) {
            Value::Object(fields) => Vec::from_iter(fields),
            _ => Vec::new(),
        };
        let name = format!("aws {}.{operation}", service.name());
        describe(page, &name, &fields, &|request, user| {
            front_ends::aws(state, user, service, &operation, &json!(request))
        });
    }
}

fn grpc_methods(page: &mut String, state: &ClusterState, schema: &protobuf::Schema) {
    for method in schema.public_methods() {
        let fields = schema.text_fields(&method.request).into_iter();
        let fields = Vec::from_iter(fields.map(|field| (field.clone(), sample(&field).into())));
        let name = format!("grpc {}", method.name);
        describe(page, &name, &fields, &|request, user| {
            let message = schema.encode(&method.request, &json!(request));
            front_ends::grpc(state, user, &method.path, &message)
        });
    }
}

/// Requests that need more than their own action, or whose action depends on their content.
fn special_requests(page: &mut String, state: &ClusterState, schema: &protobuf::Schema) {
    let container = |more: Value| {
        let mut container = json!({"name": "a", "image": "a", "memory": 64});
        let fields = container.as_object_mut().unwrap();
        fields.extend(more.as_object().unwrap().clone());
        json!({"family": "web", "containerDefinitions": [container]})
    };
    let file = json!([{"type": "s3", "value": "arn:aws:s3:::a/b.env"}]);
    let role =
        json!({"cluster": "prod", "taskDefinition": "web", "overrides": {"taskRoleArn": "admin"}});
    let definitions = [
        container(json!({"privileged": true})),
        container(json!({"secrets": [{"name": "A", "valueFrom": "db"}]})),
        container(json!({"environmentFiles": file})),
    ];
    let registrations = ["RegisterTaskDefinition", "RegisterDaemonTaskDefinition"]
        .into_iter()
        .flat_map(|operation| definitions.iter().map(move |input| (operation, input)));
    for (operation, input) in registrations.chain([("RunTask", &role), ("StartTask", &role)]) {
        let ask = |user: &str| front_ends::aws(state, user, Service::Ecs, operation, input);
        writeln!(page, "aws ecs.{operation} {input}\n    {}", summary(&ask)).unwrap();
        writeln!(page, "    {}", last_denial(&ask)).unwrap();
    }
    let tunnel =
        |operation, input: Value| json!({"operation": operation, "input": input.to_string()});
    let open =
        |purpose: &str| json!({"open": {"cluster": "prod", "task": "t", "purpose": {purpose: {}}}});
    let mut calls = vec![
        (
            "Scaling.ApplicationAutoScaling",
            tunnel("PutScalingPolicy", json!({})),
        ),
        (
            "Scaling.ApplicationAutoScaling",
            tunnel("DescribeScalableTargets", json!({})),
        ),
        (
            "Scaling.Alarms",
            tunnel("DescribeAlarms", json!({"AlarmNames": ["a"]})),
        ),
        (
            "Scaling.Alarms",
            tunnel("PutMetricAlarm", json!({"AlarmName": "a"})),
        ),
        (
            "Scaling.TaskProtection",
            tunnel(
                "UpdateTaskProtection",
                json!({"cluster": "prod", "tasks": ["t"]}),
            ),
        ),
        (
            "ConsoleSessions.CreateConsoleLink",
            json!({"user": "another"}),
        ),
        (
            "Schedules.PutSchedule",
            json!({"name": "s", "run_task": {"cluster": "prod", "task_definition": "web"}}),
        ),
        (
            "Schedules.PutSchedule",
            json!({"name": "s", "run_task": {"cluster": "prod", "overrides": {"task_role_arn": "admin"}}}),
        ),
        (
            "Placement.Plan",
            json!({"cluster": "prod", "update": {"cluster": "dev"}}),
        ),
        (
            "Actions.Explain",
            json!({"cluster": "prod", "name": format!("{ARN_PREFIX}service/dev/web")}),
        ),
        (
            "Orders.GiveOrder",
            json!({"role": "agent", "id": "1", "send_program": {"offset": 1}}),
        ),
    ];
    for purpose in schema.variants("roadstead.stream.v1.Purpose") {
        calls.push(("Console.OpenStream", open(&purpose)));
    }
    for kind in schema.variants("roadstead.maintenance.v1.Order") {
        calls.push((
            "Orders.GiveOrder",
            json!({"role": "agent", "id": "1", kind: {}}),
        ));
    }
    let methods = schema.public_methods();
    for (name, request) in calls {
        let method = methods.iter().find(|method| method.name == name).unwrap();
        let message = schema.encode(&method.request, &request);
        let ask = |user: &str| front_ends::grpc(state, user, &method.path, &message);
        writeln!(page, "grpc {name} {request}\n    {}", summary(&ask)).unwrap();
        writeln!(page, "    {}", last_denial(&ask)).unwrap();
    }
}

/// Returns the action and resource that an operator of cluster `prod` lacks.
fn last_denial(ask: Ask<'_>) -> String {
    let Some(denial) = ask("Operator-prod").denial else {
        return "an operator of prod lacks nothing".to_owned();
    };
    let (_, missing) = denial.split_once("perform: ").unwrap();
    let (missing, _) = missing.split_once(" because").unwrap();
    format!(
        "an operator of prod lacks {}",
        missing.replace(ARN_PREFIX, "")
    )
}

#[test]
fn permissions_match_the_golden_file() {
    let (state, schema) = (state(), protobuf::Schema::read());
    let mut page = "\
# OPERATION: ACTION audited|read ROLES [ecs:cluster] on RESOURCES
# ROLES is the lowest role that is enough when granted everywhere / in cluster prod / in cluster dev. Requests name cluster prod.
# ecs:cluster means that policies see this condition key. An indented line shows the effect of one request field.
"
    .to_owned();
    aws_operations(&mut page, &state);
    grpc_methods(&mut page, &state, &schema);
    special_requests(&mut page, &state, &schema);
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/permissions.txt");
    if std::env::var_os("UPDATE").is_some() {
        fs::write(&path, &page).unwrap();
    }
    let golden = fs::read_to_string(&path).unwrap();
    let difference = page
        .lines()
        .zip(golden.lines())
        .find(|(new, old)| new != old);
    assert!(
        page == golden,
        "permissions differ from {}, first at {difference:#?}; if that is intended, run this test with UPDATE=1",
        path.display()
    );
}
