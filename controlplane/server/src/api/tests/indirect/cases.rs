//! One case for each way to start a task, run a command or add a service's tasks to a route.

use std::fmt;

use prost::Message as _;
use roadstead_proto::acm::{ImportCertificateRequest, acm_rpc};
use roadstead_proto::console::{
    console_rpc, operators_rpc, projects_rpc, releases_rpc, scaling_rpc, schedules_rpc,
    settings_rpc, volumes_rpc,
};
use roadstead_proto::stream::{Execute, Open, Purpose, ToAgent, purpose, to_agent};
use serde_json::{Value, json};

use super::fixture::{Call, ECS, Fixture, HOST, alias, behind, powerful};

const LAUNCH: &str =
    "iam:PassRole secretsmanager:GetSecretValue ssm:GetParameters s3:GetObject roadstead:UseHost";
const SHELL: &str = "ecs:ExecuteCommand roadstead:UseHost";
const UPDATE: &str = "ecs:UpdateService";

/// A permission written as `a|b` is met by either action.
pub(super) struct Case {
    pub(super) call: Call,
    /// Calls with full access that prepare it.
    pub(super) after: Vec<Call>,
    pub(super) needs: Vec<String>,
    /// Permissions that the automation's author needs each time it runs.
    pub(super) later: Vec<String>,
    /// The error of a permitted call that needs a real agent.
    pub(super) ends_with: Option<&'static str>,
}

impl fmt::Display for Case {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            formatter,
            "{} ({})",
            self.call.operation().action(),
            self.needs.join(" ")
        )
    }
}

fn words(lists: &[&str]) -> Vec<String> {
    lists
        .iter()
        .flat_map(|list| list.split_whitespace())
        .map(str::to_owned)
        .collect()
}

impl Case {
    fn new(call: Call, needs: &[&str]) -> Self {
        Self {
            call,
            after: Vec::new(),
            needs: words(needs),
            later: Vec::new(),
            ends_with: None,
        }
    }

    fn after(mut self, call: Call) -> Self {
        self.after.push(call);
        self
    }

    /// These permissions are needed both for the call and later.
    fn and_later(mut self, needs: &[&str]) -> Self {
        self.later = words(needs);
        self.needs.extend(words(needs));
        self
    }
}

fn json(action: &'static str, input: Value, needs: &[&str]) -> Case {
    Case::new(Call::Json(action, input), &[&[action], needs].concat())
}

pub(super) fn all(fixture: &Fixture) -> Vec<Case> {
    [
        launches(),
        express(),
        routes(fixture),
        timed(),
        deployments(fixture),
        scaling(),
        commands(fixture),
    ]
    .into_iter()
    .flatten()
    .collect()
}

fn launches() -> Vec<Case> {
    let mut daemon = powerful("collector");
    daemon["containerDefinitions"][0]
        .as_object_mut()
        .unwrap()
        .remove("portMappings");
    let register_daemon = Call::Json("ecs:RegisterDaemonTaskDefinition", daemon.clone());
    let definition = format!("{ECS}:daemon-task-definition/collector:1");
    let new_daemon = json!({"daemonName": "collector", "daemonTaskDefinitionArn": definition});
    let changed_daemon = json!({"daemonArn": format!("{ECS}:daemon/default/collector"), "daemonTaskDefinitionArn": definition});
    let container = json!({"name": "app", "image": "app", "memory": 64, "roadstead": {"preStop": [{"command": ["true"]}]}});
    let with_pre_stop = Call::Json(
        "ecs:RegisterTaskDefinition",
        json!({"family": "hook", "containerDefinitions": [container]}),
    );
    let with_role = json!({"taskDefinition": "plain", "overrides": {"taskRoleArn": "admin"}});
    let release = json!({"spec": {"services": [{"serviceName": "new", "taskDefinition": "power:1", "desiredCount": 0}]}});
    vec![
        // `releases::access` tests the check of each later step.
        Case::new(
            Call::grpc(&releases_rpc::SubmitRelease.0, release),
            &["ecs:DescribeClusters ecs:CreateService", LAUNCH],
        ),
        json("ecs:RegisterTaskDefinition", powerful("new"), &[LAUNCH]),
        json("ecs:RegisterDaemonTaskDefinition", daemon, &[LAUNCH]),
        json("ecs:RunTask", json!({"taskDefinition": "power"}), &[LAUNCH]),
        json("ecs:RunTask", with_role, &["iam:PassRole"]),
        json(
            "ecs:RunTask",
            json!({"taskDefinition": "hook"}),
            &["ecs:ExecuteCommand"],
        )
        .after(with_pre_stop.clone()),
        json(
            "ecs:CreateService",
            json!({"serviceName": "new", "taskDefinition": "hook", "desiredCount": 0}),
            &["ecs:ExecuteCommand"],
        )
        .after(with_pre_stop),
        json(
            "ecs:StartTask",
            json!({"taskDefinition": "power", "containerInstances": [HOST]}),
            &[LAUNCH],
        ),
        json(
            "ecs:CreateService",
            json!({"serviceName": "new", "taskDefinition": "power", "desiredCount": 0}),
            &[LAUNCH],
        ),
        json(
            UPDATE,
            json!({"cluster": "prod", "service": "web", "taskDefinition": "power"}),
            &[LAUNCH],
        ),
        json("ecs:CreateDaemon", new_daemon.clone(), &[LAUNCH]).after(register_daemon.clone()),
        json("ecs:UpdateDaemon", changed_daemon, &[LAUNCH])
            .after(register_daemon)
            .after(Call::Json("ecs:CreateDaemon", new_daemon)),
    ]
}

fn express() -> Vec<Case> {
    const CREATE: &str = "ecs:CreateExpressGatewayService";
    const RELEASE: &str =
        "ecs:DescribeClusters roadstead:PutProject ecs:RegisterTaskDefinition iam:PassRole";
    let domain = json!({"name": "load-balancer-domain", "value": "example.com"});
    let domain = Call::grpc(&settings_rpc::PutSetting.0, domain);
    let new = json!({"serviceName": "new", "infrastructureRoleArn": "unused", "taskRoleArn": "admin",
        "primaryContainer": {"image": "app"}, "scalingTarget": {"minTaskCount": 0}});
    let to_create = "ecs:CreateService acm:RequestCertificate elasticloadbalancing:CreateTargetGroup \
        elasticloadbalancing:CreateLoadBalancer elasticloadbalancing:CreateListener elasticloadbalancing:CreateRule \
        elasticloadbalancing:RegisterTargets \
        application-autoscaling:DescribeScalableTargets application-autoscaling:DescribeScalingPolicies \
        application-autoscaling:RegisterScalableTarget application-autoscaling:PutScalingPolicy";
    let changed = json!({"serviceArn": format!("{ECS}:service/default/new"), "primaryContainer": {"image": "app:2"}});
    let to_update =
        "ecs:DescribeServices ecs:DescribeTaskDefinition elasticloadbalancing:DescribeTargetGroups";
    // A requested certificate would be issued while the test compares states.
    let wildcard = rcgen::generate_simple_self_signed(["*.example.com".to_owned()]).unwrap();
    let import = ImportCertificateRequest {
        certificate: Some(wildcard.cert.pem().into_bytes()),
        private_key: Some(wildcard.signing_key.serialize_pem().into_bytes()),
        ..Default::default()
    };
    let import = Call::Grpc(acm_rpc::ImportCertificate.0.path, import.encode_to_vec());
    vec![
        json(CREATE, new.clone(), &[RELEASE, to_create])
            .after(domain.clone())
            .and_later(&[UPDATE]),
        json(
            "ecs:UpdateExpressGatewayService",
            changed,
            &[RELEASE, to_update, UPDATE],
        )
        .after(domain)
        .after(import)
        .after(Call::Json(CREATE, new)),
    ]
}

fn routes(fixture: &Fixture) -> Vec<Case> {
    let registries =
        json!([{"registryArn": fixture.registry, "containerName": "app", "containerPort": 80}]);
    let join = |field: &str, value: Value, need: &str| {
        let request = json!({"serviceName": "new", "taskDefinition": "meshed", "desiredCount": 0, field: value});
        json("ecs:CreateService", request, &[&format!("{need}|{UPDATE}")])
    };
    vec![
        join(
            "loadBalancers",
            behind("prod"),
            "elasticloadbalancing:RegisterTargets",
        ),
        join(
            "serviceRegistries",
            registries,
            "servicediscovery:RegisterInstance",
        ),
        join(
            "serviceConnectConfiguration",
            alias(),
            "servicediscovery:RegisterInstance",
        ),
    ]
}

pub(super) fn schedule(expression: &str, definition: &str) -> Call {
    let request = json!({"name": "job", "scheduleExpression": expression, "runTask": {"taskDefinition": definition}});
    Call::grpc(&schedules_rpc::PutSchedule.0, request)
}

pub(super) fn task_target(definition: &str) -> Value {
    json!({"Arn": format!("{ECS}:cluster/default"), "EcsParameters": {"TaskDefinitionArn": definition}})
}

pub(super) fn put_target(mut target: Value) -> Call {
    target["Id"] = "1".into();
    Call::Json(
        "events:PutTargets",
        json!({"Rule": "rule", "Targets": [target]}),
    )
}

pub(super) fn rule_for_events() -> Call {
    let pattern = json!({"detail": {"lastStatus": ["STOPPED"]}}).to_string();
    Call::Json(
        "events:PutRule",
        json!({"Name": "rule", "EventPattern": pattern}),
    )
}

fn timed() -> Vec<Case> {
    let run = ["ecs:RunTask", LAUNCH];
    let daily = json!({"Name": "rule", "ScheduleExpression": "rate(1 day)"});
    let target = |target| Case::new(put_target(target), &["events:PutTargets"]);
    let scheduler = |definition| json!({"Name": "job", "ScheduleExpression": "rate(1 day)", "Target": task_target(definition)});
    let topic = json!({"Arn": "arn:aws:sns:us-east-1:000000000000:topic"});
    let log_group = json!({"Arn": "arn:aws:logs:us-east-1:000000000000:log-group:events"});
    let run_now = Call::grpc(&schedules_rpc::RunSchedule.0, json!({"name": "job"}));
    let preview = json!({"project": {"name": "shop-pr", "previewOf": "shop", "expiresAtMs": 4_000_000_000_000_i64}});
    vec![
        Case::new(schedule("rate(1 day)", "power"), &["roadstead:PutSchedule"]).and_later(&run),
        Case::new(run_now, &["roadstead:RunSchedule ecs:RunTask", LAUNCH])
            .after(schedule("rate(1 day)", "power")),
        target(task_target("power"))
            .and_later(&run)
            .after(Call::Json("events:PutRule", daily)),
        target(task_target("power"))
            .and_later(&run)
            .after(rule_for_events()),
        json(
            "events:PutRule",
            json!({"Name": "rule", "EventPattern": r#"{"source": ["aws.ecs"]}"#}),
            &run,
        )
        .after(rule_for_events())
        .after(put_target(task_target("power"))),
        Case::new(
            Call::grpc(&operators_rpc::TakeOver.0, json!({"name": "operator"})),
            &["roadstead:TakeOver"],
        )
        .and_later(&run)
        .after(schedule("rate(1 day)", "power")),
        target(topic)
            .and_later(&["sns:Publish"])
            .after(rule_for_events()),
        target(log_group)
            .and_later(&["logs:PutLogEvents"])
            .after(rule_for_events()),
        json("scheduler:CreateSchedule", scheduler("power"), &[]).and_later(&run),
        json("scheduler:UpdateSchedule", scheduler("power"), &[])
            .and_later(&run)
            .after(Call::Json("scheduler:CreateSchedule", scheduler("plain"))),
        Case::new(
            Call::grpc(&projects_rpc::PutProject.0, preview),
            &["roadstead:PutProject"],
        )
        .and_later(&["roadstead:DeleteProject ecs:DeleteService secretsmanager:DeleteSecret"]),
    ]
}

pub(super) fn with_hook(url: &str) -> Value {
    let hooks = json!([{"hookTargetArn": url, "lifecycleStages": ["PRE_SCALE_UP"]}]);
    json!({"cluster": "prod", "service": "web", "deploymentConfiguration": {"lifecycleHooks": hooks}})
}

pub(super) fn deployment_group(fixture: &Fixture, alternate: &str) -> Value {
    let pair = json!({"targetGroups": [{"name": "blue"}, {"name": alternate}], "prodTrafficRoute": {"listenerArns": [fixture.listener]}});
    json!({
        "applicationName": "shop", "deploymentGroupName": "web", "serviceRoleArn": "arn:aws:iam::000000000000:role/deploy",
        "ecsServices": [{"clusterName": "default", "serviceName": "web"}], "loadBalancerInfo": {"targetGroupPairInfoList": [pair]},
        "blueGreenDeploymentConfiguration": {
            "deploymentReadyOption": {"actionOnTimeout": "CONTINUE_DEPLOYMENT"},
            "terminateBlueInstancesOnDeploymentSuccess": {"action": "TERMINATE"},
        },
    })
}

pub(super) fn deployment(definition: &str) -> Value {
    let properties = json!({"TaskDefinition": definition, "LoadBalancerInfo": {"ContainerName": "app", "ContainerPort": 80}});
    let content = json!({"version": 0.0, "Resources": [{"TargetService": {"Type": "AWS::ECS::Service", "Properties": properties}}]});
    let revision = json!({"revisionType": "AppSpecContent", "appSpecContent": {"content": content.to_string()}});
    json!({"applicationName": "shop", "deploymentGroupName": "web", "revision": revision})
}

fn deployments(fixture: &Fixture) -> Vec<Case> {
    let group = deployment_group(fixture, "green");
    let create_group = Call::Json("codedeploy:CreateDeploymentGroup", group.clone());
    let change = json!({"applicationName": "shop", "currentDeploymentGroupName": "web", "deploymentConfigName": "CodeDeployDefault.ECSCanary10Percent5Minutes"});
    let rollback = "arn:aws:roadstead:::rollback/service/prod/web";
    let alarm = json!({
        "AlarmName": "errors", "Namespace": "App", "MetricName": "Errors", "Threshold": 1, "ComparisonOperator": "GreaterThanThreshold",
        "AlarmActions": [rollback],
    });
    let put_alarm = Call::Json("cloudwatch:PutMetricAlarm", alarm.clone());
    let tunnelled = json!({"operation": "PutMetricAlarm", "input": alarm.to_string()});
    let raise = json!({"AlarmName": "errors", "StateValue": "ALARM", "StateReason": "test"});
    let names = json!({"AlarmNames": ["errors"]});
    vec![
        Case {
            later: words(&["ecs:UpdateService|ecs:CreateService"]),
            ..json(UPDATE, with_hook("http://127.0.0.1:1/hook"), &[])
        },
        json("codedeploy:CreateDeploymentGroup", group, &[]).and_later(&[UPDATE]),
        json("codedeploy:UpdateDeploymentGroup", change, &[])
            .and_later(&[UPDATE])
            .after(create_group.clone()),
        json(
            "codedeploy:CreateDeployment",
            deployment("power:1"),
            &[LAUNCH],
        )
        .after(create_group),
        json("cloudwatch:PutMetricAlarm", alarm, &[]).and_later(&[UPDATE]),
        Case::new(
            Call::grpc(&scaling_rpc::Alarms.0, tunnelled),
            &["cloudwatch:PutMetricAlarm"],
        )
        .and_later(&[UPDATE]),
        json("cloudwatch:SetAlarmState", raise, &[UPDATE]).after(put_alarm.clone()),
        json("cloudwatch:EnableAlarmActions", names.clone(), &[])
            .and_later(&[UPDATE])
            .after(put_alarm.clone()),
        json("cloudwatch:DisableAlarmActions", names, &[])
            .and_later(&[UPDATE])
            .after(put_alarm),
    ]
}

pub(super) fn scalable(fields: Value) -> Value {
    let mut request = json!({"ServiceNamespace": "ecs", "ScalableDimension": "ecs:service:DesiredCount", "ResourceId": "service/prod/web"});
    let Value::Object(fields) = fields else {
        panic!("{fields} is no object")
    };
    request.as_object_mut().unwrap().extend(fields);
    request
}

fn scaling() -> Vec<Case> {
    const REGISTER: &str = "application-autoscaling:RegisterScalableTarget";
    let target = scalable(json!({"MinCapacity": 0, "MaxCapacity": 5}));
    let tracking = json!({"TargetValue": 50, "PredefinedMetricSpecification": {"PredefinedMetricType": "ECSServiceAverageCPUUtilization"}});
    let policy = scalable(
        json!({"PolicyName": "cpu", "PolicyType": "TargetTrackingScaling", "TargetTrackingScalingPolicyConfiguration": tracking}),
    );
    let action = scalable(
        json!({"ScheduledActionName": "later", "Schedule": "at(2090-01-01T00:00:00)", "ScalableTargetAction": {"MaxCapacity": 1}}),
    );
    let tunnelled = json!({"operation": "RegisterScalableTarget", "input": target.to_string()});
    let register = Call::Json(REGISTER, target.clone());
    vec![
        json(REGISTER, target, &[]).and_later(&[UPDATE]),
        Case::new(
            Call::grpc(&scaling_rpc::ApplicationAutoScaling.0, tunnelled),
            &[REGISTER],
        )
        .and_later(&[UPDATE]),
        json("application-autoscaling:PutScalingPolicy", policy, &[])
            .and_later(&[UPDATE])
            .after(register.clone()),
        json("application-autoscaling:PutScheduledAction", action, &[])
            .and_later(&[UPDATE])
            .after(register),
    ]
}

pub(super) fn snapshot_command(setting: &str) -> Call {
    Call::grpc(
        &volumes_rpc::ConfigureVolume.0,
        json!({"name": "data", "settings": {setting: "sync"}}),
    )
}

fn commands(fixture: &Fixture) -> Vec<Case> {
    let execute = Execute {
        command: vec!["sh".to_owned()],
        ..Execute::default()
    };
    let open = Open {
        task: fixture.task.clone(),
        purpose: Some(Purpose {
            purpose: Some(purpose::Purpose::Execute(execute)),
        }),
        ..Open::default()
    };
    let message = Some(to_agent::Message::Open(open));
    let stream = Call::Grpc(
        console_rpc::OpenStream.0.path,
        ToAgent { message }.encode_to_vec(),
    );
    let session = json!({"task": fixture.task, "command": "sh", "interactive": true});
    vec![
        json("ecs:ExecuteCommand", session, &["roadstead:UseHost"]),
        Case {
            ends_with: Some("is not running yet"),
            ..Case::new(stream, &[SHELL])
        },
        Case::new(
            snapshot_command("snapshot-before"),
            &["roadstead:ConfigureVolume"],
        )
        .and_later(&[SHELL]),
        Case::new(
            snapshot_command("snapshot-after"),
            &["roadstead:ConfigureVolume"],
        )
        .and_later(&[SHELL]),
    ]
}
