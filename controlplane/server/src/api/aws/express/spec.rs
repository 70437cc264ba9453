//! Converts a request for an Express service to the specification of its project.
//!
//! An update specifies only the settings that it changes, so it preserves those that users have made through other operations.

use roadstead_core::id::{LoadBalancerName, ServiceId, TargetGroupName};
use roadstead_core::network::vpc::check_one_vpc;
use roadstead_core::state::document::acme::Account;
use roadstead_core::state::document::project::express::{self, CONTAINER};
use roadstead_core::state::document::vpc::{RouteTable, Subnet, derived_id};
use roadstead_core::state::load_balancer::of_load_balancer;
use roadstead_core::state::service::Service;
use roadstead_core::{ClusterState, Rejection};
use roadstead_project::site;
use roadstead_project::spec::LoadBalancer;
use roadstead_proto::console::ProjectSpec;
use roadstead_proto::ecs::{KeyValuePair, RepositoryCredentials, Secret, Tag};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

use super::{METRICS, POLICY, describe};
use crate::api::Api;
use crate::api::aws::ec2;
use crate::api::roadstead::project::release::site::covering_certificate;
use crate::api::table::handler;
use crate::convert::service::configuration::choice;
use crate::convert::{given, mirror};
use crate::error::ApiError;
use crate::launch::resolve_in;

/// The fields of both the creation and the update.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub(super) struct ExpressRequest {
    pub(super) service_arn: Option<String>,
    pub(super) cluster: Option<String>,
    pub(super) service_name: Option<String>,
    pub(super) infrastructure_role_arn: Option<String>,
    tags: Vec<Tag>,
    task_definition_arn: Option<String>,
    primary_container: Option<ExpressContainer>,
    execution_role_arn: Option<String>,
    task_role_arn: Option<String>,
    cpu: Option<String>,
    memory: Option<String>,
    cpu_architecture: Option<String>,
    health_check_path: Option<String>,
    network_configuration: Option<ExpressNetwork>,
    scaling_target: Option<ExpressScaling>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ExpressContainer {
    image: Option<String>,
    container_port: Option<i32>,
    aws_logs_configuration: ExpressLogs,
    repository_credentials: Option<RepositoryCredentials>,
    command: Option<Vec<String>>,
    environment: Option<Vec<KeyValuePair>>,
    secrets: Option<Vec<Secret>>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ExpressLogs {
    log_group: Option<String>,
    log_stream_prefix: Option<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ExpressNetwork {
    subnets: Vec<String>,
    security_groups: Vec<String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct ExpressScaling {
    min_task_count: Option<i32>,
    max_task_count: Option<i32>,
    auto_scaling_metric: Option<String>,
    auto_scaling_target_value: Option<i32>,
}

const NO_MAIN: &str = "The task definition of an Express service needs a container named Main with exactly one TCP port mapping.";

impl ExpressRequest {
    /// `current` is `None` for a new service.
    pub(super) fn to_spec(
        &self,
        api: &Api,
        id: &ServiceId,
        current: Option<&Service>,
    ) -> Result<ProjectSpec, ApiError> {
        let (state, name) = (api.newest(), express::name(id));
        let mut spec = ProjectSpec {
            create_cluster: Some(id.cluster.as_str() == "default"),
            ..Default::default()
        };
        let network = self.network_configuration.as_ref();
        let subnets = network.map_or(&[][..], |network| &network.subnets);
        let (mut service, mut group, host) = if let Some(current) = current {
            self.check_update(&state, current)?;
            (json!({}), json!({}), describe::host(&state, id)?)
        } else {
            let service = json!({
                "desiredCount": self.scaling_target.as_ref().and_then(|target| target.min_task_count),
                "deploymentConfiguration": {"minReadySeconds": 5, "deploymentCircuitBreaker": {"enable": true, "rollback": true}},
                "healthCheckGracePeriodSeconds": 60,
                "networkConfiguration": ExpressNetwork::default().to_json(),
                "role": self.infrastructure_role_arn,
                "propagateTags": "SERVICE",
                "tags": self.tags,
            });
            let group = json!({
                "Protocol": "HTTP",
                "HealthCheckPath": "/ping",
                "HealthCheckIntervalSeconds": 5,
                "HealthCheckTimeoutSeconds": 4,
                "HealthyThresholdCount": 2,
                "UnhealthyThresholdCount": 6,
                "Attributes": [{"Key": "deregistration_delay.timeout_seconds", "Value": "30"}],
            });
            let host = add_load_balancer(api, &mut spec, &name, subnets)?;
            (service, group, Some(host))
        };
        let is_complete = api.context.is_terraform;
        let (revision, port) = self.revision(&state, id, current, is_complete, &mut spec)?;
        service["serviceName"] = id.service.as_str().into();
        service["taskDefinition"] = revision.into();
        service["loadBalancers"] =
            json!([{"targetGroupArn": name, "containerName": CONTAINER, "containerPort": port}]);
        if let Some(network) = network {
            service["networkConfiguration"] = network.to_json();
        }
        group["Name"] = json!(name);
        set(&mut group["HealthCheckPath"], json!(self.health_check_path));
        (spec.services, spec.target_groups) = (vec![read(&service)?], vec![read(&group)?]);
        spec.project = Some(mirror::to_proto(
            &json!({"name": name, "site": {"host": host}}),
        )?);
        let default = current.is_none().then(ExpressScaling::default);
        if let Some(scaling) = self.scaling_target.as_ref().or(default.as_ref()) {
            spec.scaling.push(scaling.to_json(&state, id)?.to_string());
        }
        Ok(spec)
    }

    fn check_update(&self, state: &ClusterState, current: &Service) -> Result<(), ApiError> {
        let fixed = [
            &self.cluster,
            &self.service_name,
            &self.infrastructure_role_arn,
        ];
        if fixed.into_iter().any(Option::is_some) || !self.tags.is_empty() {
            let text = "An update cannot set cluster, serviceName, infrastructureRoleArn or tags.";
            return Err(Rejection::invalid(text).into());
        }
        let old = current.spec.settings.subnets();
        if let Some(ExpressNetwork { subnets, .. }) = &self.network_configuration
            && subnets != old
        {
            let is_private = describe::is_private(state, &current.id);
            if is_private != has_private(state, subnets)? {
                let text = "An Express service cannot move between public and private subnets. Create a new service instead.";
                return Err(Rejection::invalid(text).into());
            } else if is_private {
                check_one_vpc(state, &[old, subnets].concat(), &[])?;
            }
        }
        Ok(())
    }

    /// Returns the task definition to deploy and its port, and adds a new revision to `spec` if the request describes one.
    fn revision(
        &self,
        state: &ClusterState,
        id: &ServiceId,
        current: Option<&Service>,
        is_complete: bool,
        spec: &mut ProjectSpec,
    ) -> Result<(String, Value), ApiError> {
        let settings = [
            &self.execution_role_arn,
            &self.task_role_arn,
            &self.cpu,
            &self.memory,
            &self.cpu_architecture,
        ];
        let is_new = self.primary_container.is_some() || settings.into_iter().any(Option::is_some);
        let revision = match (self.task_definition_arn.as_deref(), current) {
            (Some(_), _) if is_new => {
                let text = "taskDefinitionArn cannot be combined with primaryContainer, executionRoleArn, taskRoleArn, cpu, memory or cpuArchitecture.";
                return Err(Rejection::invalid(text).into());
            }
            (Some(arn), _) => resolve_in(state, &id.cluster, Some(arn))?,
            (None, Some(service)) if !is_new => service.spec.task_definition.clone(),
            (None, _) => {
                let mut definition = current.map_or_else(
                    || default_definition(state, id),
                    |service| describe::definition(state, service),
                );
                definition["family"] = express::name(id).into();
                let port = self.edit(&mut definition, is_complete)?;
                spec.task_definitions.push(read(&definition)?);
                return Ok((express::name(id), port));
            }
        };
        state.usable_task_definition(&revision.family, Some(revision.revision))?;
        let port = express::port(state, &revision).ok_or_else(|| Rejection::invalid(NO_MAIN))?;
        Ok((revision.to_string(), port.into()))
    }

    /// Applies the request to a task definition, and returns its port.
    ///
    /// Terraform's provider sends its whole configuration, and has no way to clear a setting other than to omit it. Its requests are
    /// therefore complete. For every other client, an omitted field keeps its value.
    fn edit(&self, definition: &mut Value, is_complete: bool) -> Result<Value, Rejection> {
        let replace: fn(&mut Value, Value) = if is_complete {
            |field, value| *field = value
        } else {
            set
        };
        replace(&mut definition["taskRoleArn"], json!(self.task_role_arn));
        set(
            &mut definition["executionRoleArn"],
            json!(self.execution_role_arn),
        );
        set(&mut definition["cpu"], json!(self.cpu));
        set(&mut definition["memory"], json!(self.memory));
        let architecture = &mut definition["runtimePlatform"]["cpuArchitecture"];
        set(architecture, json!(self.cpu_architecture));
        let main =
            describe::main_container(definition).ok_or_else(|| Rejection::invalid(NO_MAIN))?;
        if let Some(container) = &self.primary_container {
            set(&mut main["image"], json!(container.image));
            replace(&mut main["command"], json!(container.command));
            replace(&mut main["environment"], json!(container.environment));
            replace(&mut main["secrets"], json!(container.secrets));
            let credentials = json!(container.repository_credentials);
            replace(&mut main["repositoryCredentials"], credentials);
            if let Some(port) = container.container_port {
                main["portMappings"] =
                    json!([{"name": main["portMappings"][0]["name"], "containerPort": port}]);
            }
            let logs = &container.aws_logs_configuration;
            let options = &mut main["logConfiguration"]["options"];
            set(&mut options["awslogs-group"], json!(logs.log_group));
            set(
                &mut options["awslogs-stream-prefix"],
                json!(logs.log_stream_prefix),
            );
        }
        given(main["image"].as_str(), "primaryContainer.image")?;
        Ok(main["portMappings"][0]["containerPort"].clone())
    }
}

impl ExpressNetwork {
    fn to_json(&self) -> Value {
        // Without `assignPublicIp`, empty lists would leave the service's settings unchanged.
        json!({"awsvpcConfiguration": {"subnets": self.subnets, "securityGroups": self.security_groups, "assignPublicIp": "DISABLED"}})
    }
}

impl ExpressScaling {
    /// Returns an entry of a project's `scaling` section.
    fn to_json(&self, state: &ClusterState, id: &ServiceId) -> Result<Value, Rejection> {
        let (old, arns, name) = (
            describe::scaling(state, id)?,
            state.arns(),
            express::name(id),
        );
        let number = |new: Option<i32>, field: &str, default| {
            new.map(i64::from)
                .or(old[field].as_i64())
                .unwrap_or(default)
        };
        let metric = self.auto_scaling_metric.as_deref();
        let metric = metric.or(old["autoScalingMetric"].as_str());
        let metric = choice("autoScalingMetric", METRICS, metric)?.unwrap_or(METRICS[0].1);
        let balancer = arns.load_balancer(&LoadBalancerName::new(&name));
        let group = arns.target_group(&TargetGroupName::new(&name));
        let parts = balancer.split_once('/').zip(group.rsplit_once(':'));
        let label = parts.map(|((_, balancer), (_, group))| format!("{balancer}/{group}"));
        let min = number(self.min_task_count, "minTaskCount", 1);
        Ok(json!({
            "Service": id.service.as_str(),
            "MinCapacity": min,
            "MaxCapacity": number(self.max_task_count, "maxTaskCount", min.max(20)),
            "Policies": [{"PolicyName": POLICY, "PolicyType": "TargetTrackingScaling", "TargetTrackingScalingPolicyConfiguration": {
                "TargetValue": number(self.auto_scaling_target_value, "autoScalingTargetValue", 60),
                "PredefinedMetricSpecification": {"PredefinedMetricType": metric, "ResourceLabel": label.filter(|_| metric.starts_with("ALB"))},
            }}],
        }))
    }
}

fn default_definition(state: &ClusterState, id: &ServiceId) -> Value {
    json!({"networkMode": "awsvpc", "cpu": "256", "memory": "512", "containerDefinitions": [{
        "name": CONTAINER,
        "portMappings": [{"name": "http", "containerPort": 80}],
        "logConfiguration": {"logDriver": "awslogs", "options": {
            "awslogs-group": format!("/aws/ecs/{id}"),
            "awslogs-create-group": "true",
            "awslogs-region": state.identity.region,
            "awslogs-stream-prefix": "ecs",
        }},
    }]})
}

/// Adds the load balancer, its listener and, unless one covers its host name, a certificate. Returns the host name.
fn add_load_balancer(
    api: &Api,
    spec: &mut ProjectSpec,
    name: &str,
    subnets: &[String],
) -> Result<String, ApiError> {
    let state = api.newest();
    let is_private = has_private(&state, subnets)?;
    let domain = state.settings.load_balancer_domain.as_ref();
    let (host, settings) = if is_private {
        let host = of_load_balancer(&LoadBalancerName::new(name));
        (host, json!({"Scheme": "internal", "Subnets": subnets}))
    } else if let Some(domain) = domain.or(api.services.config.load_balancer_domain.as_ref()) {
        (format!("{name}.{domain}"), json!({}))
    } else {
        let text = "An Express service needs a domain for its URL. Point *.DOMAIN at your load balancers, and run \
                    `ctl setting set load-balancer-domain DOMAIN`.";
        return Err(Rejection::client(text).into());
    };
    let certificate = covering_certificate(&state, &host);
    let uses_acme = !is_private && Account::from_state(&state).is_ok();
    spec.new_certificate = certificate
        .is_none()
        .then(|| site::certificate_request(&host, uses_acme));

    let forward = site::ports::forward(name);
    let certificate = certificate.as_deref().unwrap_or(&host);
    let balancer = LoadBalancer {
        name: name.to_owned(),
        settings: read(&settings)?,
        listeners: vec![site::listener(&host, 443, Some(certificate), forward)],
    };
    spec.load_balancers.push(balancer.into_proto());
    Ok(host)
}

/// Returns whether one of the subnets has no route to an internet gateway. An unknown subnet is an error, because it may be private in AWS.
fn has_private(state: &ClusterState, ids: &[String]) -> Result<bool, ApiError> {
    for id in ids {
        let subnet = ec2::resource::find::<Subnet>(state, id)?;
        let main = derived_id("rtb", &subnet.vpc);
        let table = ec2::resource::find::<RouteTable>(state, &subnet.route_table.unwrap_or(main))?;
        let mut targets = table.routes.values();
        if !subnet.is_default && !targets.any(|target| target.starts_with("igw-")) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn set(field: &mut Value, value: Value) {
    if !value.is_null() {
        *field = value;
    }
}

/// Reads a request as the API does, which drops empty values and the read-only fields of a description.
fn read<T: DeserializeOwned>(request: &Value) -> Result<T, ApiError> {
    let input = roadstead_wire::json::from_serde(request).map_err(Rejection::invalid)?;
    Ok(handler::parse(&input, handler::aws_problems)?)
}
