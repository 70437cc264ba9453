//! `serviceRegistries` and `serviceConnectConfiguration`. Both refer to Cloud Map resources, so parsing them needs the
//! state.

use roadstead_core::id::ClusterName;
use roadstead_core::state::document::cloud_map;
use roadstead_core::state::service::{
    ClientAlias, ServiceConnect, ServiceRegistry, ServiceSettings,
};
use roadstead_core::{ClusterState, Rejection};
use roadstead_proto::ecs;

use super::request::all;
use crate::convert::{given, within};
use crate::error::{ApiError, not_found};

const MAX_CONFIGURATION_SIZE: usize = 16 << 10;

/// Returns `None` if the request omits `serviceRegistries`.
pub(crate) fn registries(
    state: &ClusterState,
    listed: &[ecs::ServiceRegistry],
) -> Result<Option<Vec<ServiceRegistry>>, Rejection> {
    within(listed.len(), 1, "serviceRegistries")?;
    let read = all(listed).iter().map(|entry| registry(state, entry));
    (!listed.is_empty()).then(|| read.collect()).transpose()
}

fn registry(
    state: &ClusterState,
    one: &ecs::ServiceRegistry,
) -> Result<ServiceRegistry, Rejection> {
    let arn = given(one.registry_arn.as_deref(), "registryArn")?;
    let Some(name) = cloud_map::dns_name(state, arn)? else {
        return Err(Rejection::invalid(format!(
            "Cloud Map has no service {arn}. Make one with `aws servicediscovery create-service`, or leave serviceRegistries out: every service has the name SERVICE.CLUSTER.internal."
        )));
    };
    let (port, container_port) = (
        port(one.port, "port")?,
        port(one.container_port, "containerPort")?,
    );
    if name.has_srv && port.or(container_port).is_none() {
        return Err(Rejection::invalid(
            "Specify a value for either 'port' or the 'containerName' and 'containerPort' combination: the registry has SRV records.",
        ));
    }
    Ok(ServiceRegistry {
        arn: arn.to_owned(),
        port,
        container_name: one.container_name.clone(),
        container_port,
    })
}

pub(crate) fn service_connect(
    state: &ClusterState,
    cluster: &ClusterName,
    configuration: Option<&ecs::ServiceConnectConfiguration>,
) -> Result<Option<ServiceConnect>, ApiError> {
    let Some(configuration) = configuration else {
        return Ok(None);
    };
    let sent = serde_json::to_string(configuration)
        .ok()
        .filter(|sent| sent.len() <= MAX_CONFIGURATION_SIZE);
    let sent = sent.ok_or_else(|| {
        Rejection::invalid("serviceConnectConfiguration may have at most 16 KiB.")
    })?;
    let mut connect = ServiceConnect {
        namespace: None,
        aliases: Vec::new(),
        sent,
    };
    if configuration.enabled() {
        let default = state.active_cluster(cluster)?.default_namespace.as_deref();
        let named = given(
            configuration.namespace.as_deref().or(default),
            "A namespace in serviceConnectConfiguration or in the cluster's serviceConnectDefaults",
        )?;
        let Some(namespace) = cloud_map::namespace_named(state, named)? else {
            return Err(not_found(
                "NamespaceNotFoundException",
                format!(
                    "Cloud Map has no namespace {named}. Make one with `aws servicediscovery create-http-namespace`."
                ),
            ));
        };
        for service in &configuration.services {
            connect.aliases.extend(aliases(service, &namespace.name)?);
        }
        connect.namespace = Some(namespace.name);
    }
    Ok(Some(connect))
}

fn aliases(
    service: &ecs::ServiceConnectService,
    namespace: &str,
) -> Result<Vec<ClientAlias>, Rejection> {
    let port_name = given(service.port_name.as_deref(), "portName")?;
    let usual = format!(
        "{}.{namespace}",
        service.discovery_name.as_deref().unwrap_or(port_name)
    );
    let unsaid = service
        .client_aliases
        .is_empty()
        .then(ecs::ServiceConnectClientAlias::default);
    let alias = |alias: &ecs::ServiceConnectClientAlias| {
        Ok(ClientAlias {
            dns_name: alias.dns_name.clone().unwrap_or_else(|| usual.clone()),
            port: port(alias.port, "port")?,
            port_name: port_name.to_owned(),
        })
    };
    service
        .client_aliases
        .iter()
        .chain(&unsaid)
        .map(alias)
        .collect()
}

/// Terraform sends 0 for none.
fn port(number: Option<i32>, member: &str) -> Result<Option<u16>, Rejection> {
    let port = number
        .filter(|number| *number != 0)
        .map(u16::try_from)
        .transpose();
    port.map_err(|_| Rejection::invalid(format!("{member} must be 1 to 65535.")))
}

pub(super) fn registries_to_proto(settings: &ServiceSettings) -> Vec<ecs::ServiceRegistry> {
    let registry = |registry: &ServiceRegistry| ecs::ServiceRegistry {
        registry_arn: Some(registry.arn.clone()),
        port: registry.port.map(i32::from),
        container_name: registry.container_name.clone(),
        container_port: registry.container_port.map(i32::from),
    };
    settings.registries.iter().map(registry).collect()
}

/// Omits a configuration with nothing but `enabled: false`. Terraform sends that to remove one, and would treat it as drift.
pub(super) fn service_connect_to_proto(
    settings: &ServiceSettings,
) -> Option<ecs::ServiceConnectConfiguration> {
    let sent: ecs::ServiceConnectConfiguration =
        serde_json::from_str(&settings.service_connect.as_ref()?.sent).ok()?;
    let has_fields =
        sent.namespace.is_some() || !sent.services.is_empty() || sent.log_configuration.is_some();
    (sent.enabled() || has_fields).then_some(sent)
}
