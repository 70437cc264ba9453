//! The registry's addresses. Each address in use is recorded in the state, to recognize this registry's images in task
//! definitions.

use std::net::{Ipv4Addr, SocketAddr};

use roadstead_core::state::document::{self, stack::StagingBucket};
use roadstead_core::state::principal::Principal;
use roadstead_core::state::registry::{check_address, is_at_ecr, may_be_in_aws};
use roadstead_core::state::task_definition::NewTaskDefinition;
use roadstead_core::{ClusterState, Rejection};

use super::Registry;
use crate::error::ApiError;

/// A task definition adds no address beyond this count, which leaves room for those of operators.
const MAX_ADDRESSES_TO_LEARN: usize = 40;

impl Registry {
    /// Returns the registry address to put in a caller's image names. `used` is the address that the caller connected
    /// to.
    pub(crate) async fn address(&self, caller: &Principal, used: &str) -> Result<String, ApiError> {
        let state = self.node.newest();
        let endpoint = self.believed(&state, caller, used);
        for alias in endpoint
            .iter()
            .flat_map(|endpoint| hotswap_addresses(&state, endpoint))
        {
            self.learn(&state, &alias).await?;
        }

        if let Some(address) = &state.registry.settings.address {
            return Ok(address.clone());
        }
        let address = endpoint.or_else(|| self.own_addresses().into_iter().next());
        let address = address.ok_or_else(|| {
            Rejection::client("This server does not accept pushes: start it with `--aws-bind 0.0.0.0:7480`, or set aws_bind in its configuration.")
        })?;
        self.learn(&state, &address).await?;
        Ok(address)
    }

    /// Records the address that a caller pushes to.
    pub(crate) async fn note_address(
        &self,
        caller: &Principal,
        used: &str,
    ) -> Result<(), ApiError> {
        let state = self.node.newest();
        match self.believed(&state, caller, used) {
            Some(address) => self.learn(&state, &address).await,
            None => Ok(()),
        }
    }

    /// Records the address by which CloudFormation templates name this registry.
    pub(crate) async fn learn_ecr_address(&self, region: &str) -> Result<(), ApiError> {
        let state = self.node.newest();
        let address = format!("{}.dkr.ecr.{region}.amazonaws.com", state.identity.account);
        self.learn(&state, &address).await
    }

    /// Records the ECR addresses of the default account that a task definition uses. AWS has no such account, so they
    /// can only mean this registry.
    pub(crate) async fn learn_from(&self, definition: &NewTaskDefinition) -> Result<(), ApiError> {
        for container in &definition.containers {
            let (image, state) = (&container.image, self.node.newest());
            if let Some((address, _)) = image.split_once('/')
                && is_at_ecr(image)
                && !may_be_in_aws(image)
                && address.ends_with(".amazonaws.com")
                && check_address(address).is_ok()
                && state.registry.settings.addresses.len() < MAX_ADDRESSES_TO_LEARN
            {
                self.learn(&state, address).await?;
            }
        }
        Ok(())
    }

    /// Validates the client-controlled `Host`. Only operators may add an address. Otherwise anyone with push access
    /// could claim `docker.io`.
    fn believed(&self, state: &ClusterState, caller: &Principal, used: &str) -> Option<String> {
        let mut used = used.to_ascii_lowercase();
        if used.starts_with("api.ecr.") && used.ends_with(".amazonaws.com") {
            used = format!(
                "{}.dkr.ecr.{}.amazonaws.com",
                state.identity.account, state.identity.region
            );
        }
        let is_known = state.registry.settings.addresses.contains(&used)
            || self.own_addresses().contains(&used);
        let is_task_endpoint = used
            .parse()
            .is_ok_and(|address: Ipv4Addr| address.is_link_local());
        let is_sound = matches!(caller, Principal::Operator(_))
            && !is_task_endpoint
            && check_address(&used).is_ok();
        (is_known || is_sound).then_some(used)
    }

    /// Returns the addresses of this server, the most useful one first.
    fn own_addresses(&self) -> Vec<String> {
        let Some(bound) = self.listening.get() else {
            return Vec::new();
        };
        let host = self
            .config
            .remote
            .as_ref()
            .and_then(|remote| remote.endpoint.host());
        let first = if bound.ip().is_unspecified() {
            host.map(str::to_owned)
        } else {
            Some(bound.ip().to_string())
        };
        let names = first
            .into_iter()
            .chain(crate::pki::host_names(bound.ip(), host));
        names.map(|name| self.at_port(&name)).collect()
    }

    /// Appends the registry's port to `host`. Returns an empty string if the registry is not listening.
    pub(crate) fn at_port(&self, host: &str) -> String {
        self.listening
            .get()
            .map_or_else(String::new, |bound| match host.parse() {
                Ok(ip) => SocketAddr::new(ip, bound.port()).to_string(),
                Err(_) => format!("{}:{}", host.to_ascii_lowercase(), bound.port()),
            })
    }

    async fn learn(&self, state: &ClusterState, address: &str) -> Result<(), ApiError> {
        if !state.registry.settings.addresses.contains(address) {
            self.configure(|settings| {
                settings.addresses.insert(address.to_owned());
                Ok(())
            })
            .await?;
        }
        Ok(())
    }
}

/// `cdk deploy --hotswap` evaluates a template itself, and takes the endpoint's host for `amazonaws.com`. Returns the
/// addresses that it then puts in image names.
fn hotswap_addresses(state: &ClusterState, endpoint: &str) -> Vec<String> {
    if document::each::<StagingBucket>(state).next().is_none() {
        return Vec::new();
    }

    let host = endpoint.rsplit_once(':').map_or(endpoint, |(host, _)| host);
    let prefix = format!("{}.dkr.ecr.", state.identity.account);
    let known = state.registry.settings.addresses.iter();
    known
        .filter_map(|address| address.strip_prefix(&prefix)?.strip_suffix("amazonaws.com"))
        .filter_map(|region| Some(format!("{prefix}{region}{}", host.rsplit(region).next()?)))
        .filter(|address| check_address(address).is_ok())
        .collect()
}
