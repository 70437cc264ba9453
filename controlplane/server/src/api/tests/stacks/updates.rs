//! An update compares values, keeps what a template or another logical ID claims, and is undone by its rollback.

use roadstead_core::state::document::stack::Status;
use serde_json::{Value, json};

use super::{Server, TIMEOUT, failing, merged, parameter, request};

fn resource(type_name: &str, properties: &Value) -> Value {
    json!({"Type": format!("AWS::{type_name}"), "Properties": properties})
}

fn definition(image: &str) -> Value {
    json!({"Family": "web", "ContainerDefinitions": [{"Name": "web", "Image": image, "Memory": 64}]})
}

async fn create(server: &Server, resources: &Value) {
    let template = json!({"Resources": resources});
    server
        .deploy("app", &template, Status::CreateComplete)
        .await;
}

async fn update(server: &Server, resources: &Value) {
    let template = json!({"Resources": resources});
    server
        .deploy("app", &template, Status::UpdateComplete)
        .await;
}

/// Makes an update that fails once all of its resources have changed.
async fn roll_back(server: &Server, resources: &Value) {
    let names = Vec::from_iter(resources.as_object().unwrap().keys().map(String::as_str));
    let broken = merged(resources.clone(), &json!({"Broken": failing(&names)}));
    let template = json!({"Resources": broken});
    server
        .deploy("app", &template, Status::UpdateRollbackComplete)
        .await;
}

async fn put_parameter(server: &Server, name: &str, value: &str) {
    let request = json!({"Name": name, "Type": "String", "Value": value, "Overwrite": true});
    server.ok("ssm:PutParameter", request).await;
}

async fn first_change(server: &Server, resources: &Value) -> Value {
    let name = json!({"StackName": "app", "ChangeSetName": "next"});
    let change_set = merged(request("app", &json!({"Resources": resources})), &name);
    server
        .ok("cloudformation:CreateChangeSet", change_set)
        .await;
    let described = server
        .ok("cloudformation:DescribeChangeSet", name.clone())
        .await;
    server.ok("cloudformation:DeleteChangeSet", name).await;
    described["Changes"][0]["ResourceChange"].clone()
}

#[tokio::test]
async fn each_update_reads_a_parameter_again_and_a_rollback_does_not() {
    let server = Server::start().await;
    let child = json!({"Resources": {"Copy": parameter("/nested", "{{resolve:ssm:/tag}}")}});
    let resources = json!({
        "Definition": resource("ECS::TaskDefinition", &definition("web:{{resolve:ssm:/tag}}")),
        "Child": resource("CloudFormation::Stack", &json!({"TemplateURL": server.stage(&child).await})),
    });
    let observe = async || {
        let request = json!({"taskDefinition": server.physical_id("app", "Definition").await});
        let path = "/taskDefinition/containerDefinitions/0/image";
        let image = server
            .field("ecs:DescribeTaskDefinition", request, path)
            .await;
        [image, server.parameter_value("/nested").await.unwrap()]
    };
    put_parameter(&server, "/tag", "1").await;
    create(&server, &resources).await;

    let same = request("app", &json!({"Resources": resources}));
    server
        .rejects("cloudformation:UpdateStack", same, "No updates")
        .await;

    put_parameter(&server, "/tag", "2").await;
    roll_back(&server, &resources).await;
    assert_eq!(observe().await, ["web:1", "1"]);

    assert_eq!(first_change(&server, &resources).await["Action"], "Modify");
    update(&server, &resources).await;
    assert_eq!(observe().await, ["web:2", "2"]);
}

#[tokio::test]
async fn a_secret_is_read_again_only_if_its_resource_changes() {
    let server = Server::start().await;
    let secret = json!({"Name": "db", "SecretString": "first"});
    server.ok("secretsmanager:CreateSecret", secret).await;
    let mut resources = json!({"Copy": parameter("/copy", "{{resolve:secretsmanager:db}}")});
    create(&server, &resources).await;

    let secret = json!({"SecretId": "db", "SecretString": "second"});
    server.ok("secretsmanager:PutSecretValue", secret).await;
    resources["Other"] = parameter("/other", "1");
    update(&server, &resources).await;
    assert_eq!(server.parameter_value("/copy").await.unwrap(), "first");

    resources["Copy"]["Properties"]["Description"] = "a copy".into();
    update(&server, &resources).await;
    assert_eq!(server.parameter_value("/copy").await.unwrap(), "second");
}

#[tokio::test]
async fn a_key_is_never_replaced() {
    let server = Server::start().await;
    let key = |properties: Value| json!({"Key": resource("KMS::Key", &properties)});
    create(&server, &key(json!({}))).await;
    let id = server.physical_id("app", "Key").await;

    let spelled = key(json!({"KeySpec": "SYMMETRIC_DEFAULT"}));
    assert_eq!(first_change(&server, &spelled).await, Value::Null);
    update(&server, &spelled).await;

    let changed = json!({"Resources": key(json!({"KeySpec": "RSA_2048"}))});
    let stack = server
        .deploy("app", &changed, Status::UpdateRollbackComplete)
        .await;
    assert!(stack.reason.unwrap().contains("KeySpec cannot be changed"));
    assert_eq!(server.physical_id("app", "Key").await, id);
}

#[tokio::test]
async fn either_template_can_retain_a_replaced_resource() {
    let server = Server::start().await;
    let named = |name, policy| json!({"Value": merged(parameter(name, "1"), &json!({"UpdateReplacePolicy": policy}))});
    create(&server, &named("/a", "Delete")).await;

    for (old, new, policy, fate) in [
        ("/a", "/b", "Retain", "ReplaceAndRetain"),
        ("/b", "/c", "Delete", "ReplaceAndRetain"),
        ("/c", "/d", "Delete", "ReplaceAndDelete"),
    ] {
        let resources = named(new, policy);
        assert_eq!(
            first_change(&server, &resources).await["PolicyAction"],
            fate
        );
        update(&server, &resources).await;
        let is_kept = server.parameter_value(old).await.is_some();
        assert_eq!(is_kept, fate == "ReplaceAndRetain", "{old}");
    }
}

#[tokio::test]
async fn a_resource_passes_to_a_renamed_logical_id_but_not_to_another_stack() {
    let server = Server::start().await;
    server
        .ok("logs:CreateLogGroup", json!({"logGroupName": "app"}))
        .await;
    let filter = |logical_id: &str, pattern: &str| {
        let metrics = json!([{"MetricName": "a", "MetricNamespace": "App", "MetricValue": 1}]);
        let properties = json!({"LogGroupName": "app", "FilterName": "errors", "FilterPattern": pattern, "MetricTransformations": metrics});
        json!({logical_id: resource("Logs::MetricFilter", &properties)})
    };
    let pattern = async || {
        let path = "/metricFilters/0/filterPattern";
        server
            .field("logs:DescribeMetricFilters", json!({}), path)
            .await
    };
    create(&server, &filter("Old", "ERROR")).await;

    roll_back(&server, &filter("New", "FATAL")).await;
    assert_eq!(pattern().await, "ERROR");
    update(&server, &filter("New", "FATAL")).await;
    assert_eq!(pattern().await, "FATAL");

    let second = json!({"Resources": filter("New", "WARN")});
    let stack = server
        .deploy("second", &second, Status::RollbackComplete)
        .await;
    assert!(stack.reason.unwrap().contains("exists in another stack"));
    assert_eq!(pattern().await, "FATAL");
}

#[tokio::test]
async fn a_rule_a_policy_and_a_subscription_can_move_into_their_parents_and_back() {
    let server = Server::start().await;
    let rule =
        json!({"IpProtocol": "tcp", "FromPort": 8123, "ToPort": 8123, "CidrIp": "10.0.0.0/8"});
    let policy = json!({"PolicyName": "tasks", "PolicyDocument": {"Version": "2012-10-17", "Statement": [{"Effect": "Allow", "Action": "ecs:ListTasks", "Resource": "*"}]}});
    let hook = json!({"Protocol": "https", "Endpoint": "https://hook.example/a"});
    let separate = json!({
        "Topic": resource("SNS::Topic", &json!({})),
        "Hook": resource("SNS::Subscription", &merged(hook.clone(), &json!({"TopicArn": {"Ref": "Topic"}}))),
        "Group": resource("EC2::SecurityGroup", &json!({"GroupDescription": "a"})),
        "Rule": resource("EC2::SecurityGroupIngress", &merged(rule.clone(), &json!({"GroupId": {"Ref": "Group"}}))),
        "User": resource("IAM::User", &json!({"UserName": "alice"})),
        "Policy": resource("IAM::Policy", &merged(policy.clone(), &json!({"Users": [{"Ref": "User"}]}))),
    });
    let inline = json!({
        "Topic": resource("SNS::Topic", &json!({"Subscription": [hook]})),
        "Group": resource("EC2::SecurityGroup", &json!({"GroupDescription": "a", "SecurityGroupIngress": [rule]})),
        "User": resource("IAM::User", &json!({"UserName": "alice", "Policies": [policy]})),
    });
    let assert_all_exist = async || {
        let rules = server.ok("ec2:DescribeSecurityGroupRules", json!({})).await;
        let rules = rules["securityGroupRuleSet"].as_array().unwrap();
        assert!(rules.iter().any(|rule| rule["fromPort"] == 8123));
        let request = json!({"UserName": "alice", "PolicyName": "tasks"});
        server.ok("iam:GetUserPolicy", request).await;
        let listed = server.ok("sns:ListSubscriptions", json!({})).await;
        assert_eq!(listed["Subscriptions"].as_array().unwrap().len(), 1);
    };
    create(&server, &separate).await;

    for resources in [&inline, &separate] {
        roll_back(&server, resources).await;
        assert_all_exist().await;
        update(&server, resources).await;
        assert_all_exist().await;
    }
}

#[tokio::test]
async fn a_rollback_keeps_the_count_and_restores_a_pipelines_revision() {
    let server = Server::start().await;
    let resources = |image| {
        let service = json!({"ServiceName": "web", "DesiredCount": 0, "TaskDefinition": {"Ref": "Definition"}});
        json!({"Definition": resource("ECS::TaskDefinition", &definition(image)), "Service": resource("ECS::Service", &service)})
    };
    // Returns the desired count, once the service has this revision.
    let count_at = async |revision| {
        let mut states = server.api.node.watch();
        let deployed = states.wait_for(|state| {
            let mut services = state.services.values();
            services.any(|service| service.spec.task_definition.revision.get() == revision)
        });
        let state = tokio::time::timeout(TIMEOUT, deployed)
            .await
            .unwrap()
            .unwrap()
            .clone();
        let service = state.services.values().next().unwrap();
        service.spec.desired_count
    };
    create(&server, &resources("web:1")).await;

    server
        .ok("ecs:RegisterTaskDefinition", definition("web:2"))
        .await;
    let pipeline = json!({"service": "web", "taskDefinition": "web:2", "desiredCount": 3});
    server.ok("ecs:UpdateService", pipeline).await;

    // Without a host, the update waits until it is cancelled.
    let template = json!({"Resources": resources("web:3")});
    server
        .ok("cloudformation:UpdateStack", request("app", &template))
        .await;
    assert_eq!(count_at(3).await, 3);
    server
        .ok(
            "cloudformation:CancelUpdateStack",
            json!({"StackName": "app"}),
        )
        .await;
    assert_eq!(count_at(2).await, 3);
}

#[tokio::test]
async fn a_rollback_restores_a_value_that_was_set_by_hand() {
    let server = Server::start().await;
    create(
        &server,
        &json!({"Value": parameter("/value", "placeholder")}),
    )
    .await;
    put_parameter(&server, "/value", "live").await;

    roll_back(&server, &json!({"Value": parameter("/value", "new")})).await;
    assert_eq!(server.parameter_value("/value").await.unwrap(), "live");
}

#[tokio::test]
async fn a_rollback_restores_the_live_actions_of_a_listener_and_a_rule() {
    let server = Server::start().await;
    let respond = |status: &str| json!([{"Type": "fixed-response", "FixedResponseConfig": {"StatusCode": status}}]);
    let resources = |status| {
        let listener = json!({"LoadBalancerArn": {"Ref": "Balancer"}, "Port": 8080, "Protocol": "HTTP", "DefaultActions": respond(status)});
        let conditions = json!([{"Field": "path-pattern", "Values": ["/a"]}]);
        let rule = json!({"ListenerArn": {"Ref": "Listener"}, "Priority": 1, "Conditions": conditions, "Actions": respond(status)});
        json!({
            "Vpc": resource("EC2::VPC", &json!({"CidrBlock": "10.1.0.0/16"})),
            "Subnet": resource("EC2::Subnet", &json!({"VpcId": {"Ref": "Vpc"}, "CidrBlock": "10.1.1.0/24"})),
            "Balancer": resource("ElasticLoadBalancingV2::LoadBalancer", &json!({"Subnets": [{"Ref": "Subnet"}]})),
            "Listener": resource("ElasticLoadBalancingV2::Listener", &listener),
            "Rule": resource("ElasticLoadBalancingV2::ListenerRule", &rule),
        })
    };
    let kinds = [("Listener", "DefaultActions"), ("Rule", "Actions")];
    create(&server, &resources("200")).await;

    for (kind, field) in kinds {
        let arn = server.physical_id("app", kind).await;
        let request = json!({format!("{kind}Arn"): arn, field: respond("201")});
        let action = format!("elasticloadbalancing:Modify{kind}");
        server.ok(&action, request).await;
    }
    roll_back(&server, &resources("202")).await;

    for (kind, field) in kinds {
        let request = json!({format!("{kind}Arns"): [server.physical_id("app", kind).await]});
        let action = format!("elasticloadbalancing:Describe{kind}s");
        let path = format!("/{kind}s/0/{field}/0/FixedResponseConfig/StatusCode");
        assert_eq!(server.field(&action, request, &path).await, "201");
    }
}

#[tokio::test]
async fn a_placeholder_that_became_a_secure_string_survives_an_update_and_a_rollback() {
    let server = Server::start().await;
    let mut resources = json!({"Value": parameter("/value", "placeholder")});
    create(&server, &resources).await;
    let secure =
        json!({"Name": "/value", "Type": "SecureString", "Value": "live", "Overwrite": true});
    server.ok("ssm:PutParameter", secure).await;

    resources["Value"]["Properties"]["Description"] = "a token".into();
    update(&server, &resources).await;
    roll_back(&server, &json!({"Value": parameter("/value", "new")})).await;
    resources["Value"]["Properties"]["Type"] = "StringList".into();
    let template = json!({"Resources": resources});
    server
        .deploy("app", &template, Status::UpdateRollbackComplete)
        .await;

    let request = json!({"Name": "/value", "WithDecryption": true});
    let response = server.ok("ssm:GetParameter", request).await;
    assert_eq!(response["Parameter"]["Type"], "SecureString");
    assert_eq!(response["Parameter"]["Value"], "live");
}

#[tokio::test]
async fn a_named_service_moves_to_a_capacity_provider_and_back() {
    let server = Server::start().await;
    let resources = |capacity: Value| {
        let task = merged(definition("web:1"), &json!({"NetworkMode": "awsvpc"}));
        let network = json!({"AwsvpcConfiguration": {"Subnets": [{"Ref": "Subnet"}]}});
        let service = json!({"Cluster": {"Ref": "Cluster"}, "ServiceName": "web", "DesiredCount": 0, "TaskDefinition": {"Ref": "Definition"}, "NetworkConfiguration": network});
        json!({
            "Vpc": resource("EC2::VPC", &json!({"CidrBlock": "10.1.0.0/16"})),
            "Subnet": resource("EC2::Subnet", &json!({"VpcId": {"Ref": "Vpc"}, "CidrBlock": "10.1.1.0/24"})),
            "Cluster": resource("ECS::Cluster", &json!({"ClusterName": "shop", "CapacityProviders": ["FARGATE", "FARGATE_SPOT"]})),
            "Definition": resource("ECS::TaskDefinition", &task),
            "Service": resource("ECS::Service", &merged(service, &capacity)),
        })
    };
    let provider = async || {
        let request = json!({"cluster": "shop", "services": ["web"]});
        let path = "/services/0/capacityProviderStrategy/0/capacityProvider";
        server.field("ecs:DescribeServices", request, path).await
    };
    let on_demand = resources(json!({"LaunchType": "FARGATE"}));
    let spot = resources(
        json!({"CapacityProviderStrategy": [{"CapacityProvider": "FARGATE_SPOT", "Weight": 1}]}),
    );
    create(&server, &on_demand).await;

    update(&server, &spot).await;
    assert_eq!(provider().await, "FARGATE_SPOT");
    update(&server, &on_demand).await;
    assert_eq!(provider().await, "FARGATE");
}

#[tokio::test]
async fn a_failed_creation_is_listed() {
    let server = Server::start().await;
    let template = json!({"Resources": {"Broken": failing(&[])}});
    server
        .deploy("app", &template, Status::RollbackComplete)
        .await;

    let request = json!({"StackName": "app"});
    let listed = server
        .ok("cloudformation:DescribeStackResources", request)
        .await;
    assert_eq!(listed["StackResources"][0]["LogicalResourceId"], "Broken");
    assert_eq!(
        listed["StackResources"][0]["ResourceStatus"],
        "CREATE_FAILED"
    );
}

#[tokio::test]
async fn a_target_group_names_its_load_balancers() {
    let server = Server::start().await;
    let actions = json!([{"Type": "forward", "TargetGroupArn": {"Ref": "Group"}}]);
    let listener = json!({"LoadBalancerArn": {"Ref": "Balancer"}, "Port": 8080, "Protocol": "HTTP", "DefaultActions": actions});
    let first = json!({"Fn::Select": [0, {"Fn::GetAtt": ["Group", "LoadBalancerArns"]}]});
    let resources = json!({
        "Vpc": resource("EC2::VPC", &json!({"CidrBlock": "10.1.0.0/16"})),
        "Subnet": resource("EC2::Subnet", &json!({"VpcId": {"Ref": "Vpc"}, "CidrBlock": "10.1.1.0/24"})),
        "Balancer": resource("ElasticLoadBalancingV2::LoadBalancer", &json!({"Subnets": [{"Ref": "Subnet"}]})),
        "Group": resource("ElasticLoadBalancingV2::TargetGroup", &json!({"Port": 80, "Protocol": "HTTP", "VpcId": {"Ref": "Vpc"}})),
        "Listener": resource("ElasticLoadBalancingV2::Listener", &listener),
        "Arn": merged(parameter("/arn", first), &json!({"DependsOn": "Listener"})),
    });
    create(&server, &resources).await;

    let balancer = server.physical_id("app", "Balancer").await;
    assert_eq!(server.parameter_value("/arn").await, Some(balancer));
}

#[tokio::test]
async fn only_a_restrictive_endpoint_policy_and_a_mount_in_user_data_are_rejected() {
    const CREATE: &str = "cloudformation:CreateStack";
    let server = Server::start().await;
    let endpoint = |action: &str| {
        let policy = json!({"Statement": [{"Effect": "Allow", "Principal": "*", "Action": action, "Resource": "*"}]});
        let properties = json!({"VpcId": {"Ref": "Vpc"}, "ServiceName": "com.amazonaws.us-east-1.s3", "PolicyDocument": policy});
        json!({"Vpc": resource("EC2::VPC", &json!({"CidrBlock": "10.1.0.0/16"})), "Endpoint": resource("EC2::VPCEndpoint", &properties)})
    };

    let restrictive = request("app", &json!({"Resources": endpoint("s3:GetObject")}));
    server
        .rejects(CREATE, restrictive, "vpc-endpoint-policies")
        .await;

    let data =
        json!({"LaunchTemplateData": {"UserData": {"Fn::Base64": "mount -t efs fs-1:/ /mnt"}}});
    let mount = json!({"Resources": {"Hosts": resource("EC2::LaunchTemplate", &data)}});
    server
        .rejects(CREATE, request("app", &mount), "EFSVolumeConfiguration")
        .await;

    create(&server, &endpoint("*")).await;
}

#[tokio::test]
async fn an_ecr_name_of_the_default_account_means_this_registry() {
    let server = Server::start().await;
    for (account, is_own) in [("000000000000", true), ("123456789012", false)] {
        let image = format!("{account}.dkr.ecr.eu-west-1.amazonaws.com/web:1");
        server
            .ok("ecs:RegisterTaskDefinition", definition(&image))
            .await;
        let state = server.api.newest();
        assert_eq!(state.registry.settings.own_image(&image).is_some(), is_own);
    }
}
