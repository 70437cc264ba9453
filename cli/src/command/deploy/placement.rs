//! Task placement flags for `service create`, `service update` and `task run`.

use roadstead_client::proto::ecs::{
    CapacityProviderStrategyItem, CreateServiceRequest, PlacementConstraint, PlacementStrategy,
    RunTaskRequest, UpdateServiceRequest,
};
use roadstead_compose::placement::{constraint, strategy};
pub(crate) use roadstead_project::defaults::DAEMON;
use roadstead_project::defaults::first_count;

const HEADING: &str = "Placement";

/// Placement flags for both tasks and services.
#[derive(Debug, Default, Clone, clap::Args)]
pub(crate) struct Placement {
    /// Restrict the instances that tasks can run on (repeatable).
    ///
    /// Use an expression such as 'attribute:disk == ssd', `distinctInstance` to put each task on a different instance,
    /// or `sameInstance` to keep a service on the instance of its first task. An instance must meet all constraints.
    #[arg(long = "constraint", value_name = "EXPRESSION", help_heading = HEADING)]
    constraints: Vec<String>,
    /// Strategy for choosing among eligible instances (repeatable).
    ///
    /// Use spread:zone, spread:host, spread:attribute:NAME, binpack:cpu, binpack:memory or random. Each strategy breaks
    /// the ties of the previous one. The default is spread:zone, then spread:host.
    #[arg(long = "placement-strategy", value_name = "TYPE[:FIELD]", help_heading = HEADING)]
    placement_strategies: Vec<String>,
    /// Place tasks on a capacity provider's instances (repeatable).
    ///
    /// An instance belongs to the provider if its `capacity-provider` attribute is NAME. The first BASE tasks run on
    /// this provider, and the rest are split between providers by WEIGHT. WEIGHT defaults to 1, and BASE to 0.
    #[arg(long = "capacity-provider", value_name = "NAME[:WEIGHT[:BASE]]", value_parser = capacity_provider, help_heading = HEADING)]
    capacity_providers: Vec<CapacityProviderStrategyItem>,
}

#[derive(Debug, Default, Clone, clap::Args)]
pub(crate) struct CreatePlacementArgs {
    #[command(flatten)]
    placement: Placement,
    /// Run one task on each eligible instance, instead of a desired count.
    #[arg(long, conflicts_with = "desired_count", help_heading = HEADING)]
    daemon: bool,
    /// Move tasks to keep them evenly spread, as when a host joins [default: on].
    #[arg(long, value_enum, help_heading = HEADING)]
    rebalancing: Option<Switch>,
}

#[derive(Debug, Default, Clone, clap::Args)]
pub(crate) struct UpdatePlacementArgs {
    #[command(flatten)]
    placement: Placement,
    /// Remove all of the service's placement constraints.
    #[arg(long, conflicts_with = "constraints", help_heading = HEADING)]
    no_constraints: bool,
    /// Move tasks to keep them evenly spread, as when a host joins.
    #[arg(long, value_enum, help_heading = HEADING)]
    rebalancing: Option<Switch>,
}

#[derive(Debug, Clone, Copy, clap::ValueEnum)]
enum Switch {
    On,
    Off,
}

impl Switch {
    fn to_proto(self) -> String {
        match self {
            Self::On => "ENABLED".to_owned(),
            Self::Off => "DISABLED".to_owned(),
        }
    }
}

impl Placement {
    /// Overrides the file's settings with the flags.
    pub(crate) fn over(&self, mut file: RunTaskRequest) -> RunTaskRequest {
        self.replace(
            &mut file.placement_constraints,
            &mut file.placement_strategy,
            &mut file.capacity_provider_strategy,
        );
        file
    }

    /// Replaces each list for which there are flags.
    fn replace(
        &self,
        constraints: &mut Vec<PlacementConstraint>,
        strategies: &mut Vec<PlacementStrategy>,
        providers: &mut Vec<CapacityProviderStrategyItem>,
    ) {
        if !self.constraints.is_empty() {
            *constraints = self
                .constraints
                .iter()
                .map(|text| constraint(text))
                .collect();
        }
        if !self.placement_strategies.is_empty() {
            *strategies = self
                .placement_strategies
                .iter()
                .map(|text| strategy(text))
                .collect();
        }
        if !self.capacity_providers.is_empty() {
            providers.clone_from(&self.capacity_providers);
        }
    }
}

impl CreatePlacementArgs {
    /// Overrides the file's settings with the flags.
    pub(crate) fn over(&self, mut file: CreateServiceRequest) -> CreateServiceRequest {
        self.placement.replace(
            &mut file.placement_constraints,
            &mut file.placement_strategy,
            &mut file.capacity_provider_strategy,
        );
        if self.daemon {
            file.scheduling_strategy = Some(DAEMON.to_owned());
        }
        if let Some(switch) = self.rebalancing {
            file.availability_zone_rebalancing = Some(switch.to_proto());
        }
        file.desired_count = first_count(&file);
        file
    }
}

impl UpdatePlacementArgs {
    /// Returns an update request that sets only these flags.
    pub(crate) fn request(&self) -> UpdateServiceRequest {
        let mut request = UpdateServiceRequest {
            availability_zone_rebalancing: self.rebalancing.map(Switch::to_proto),
            // A single empty constraint clears the list.
            placement_constraints: Vec::from_iter(
                self.no_constraints.then(PlacementConstraint::default),
            ),
            ..UpdateServiceRequest::default()
        };
        self.placement.replace(
            &mut request.placement_constraints,
            &mut request.placement_strategy,
            &mut request.capacity_provider_strategy,
        );
        request
    }
}

/// Parses `NAME[:WEIGHT[:BASE]]`. The weight defaults to 1.
pub(crate) fn capacity_provider(text: &str) -> Result<CapacityProviderStrategyItem, &'static str> {
    let mut parts = text.splitn(3, ':');
    let capacity_provider = parts.next().map(str::to_owned);
    let mut number = || {
        parts
            .next()
            .map(str::parse)
            .transpose()
            .map_err(|_| "weight and base must be whole numbers, as in spot:3 or own:1:2")
    };
    Ok(CapacityProviderStrategyItem {
        capacity_provider,
        weight: number()?.or(Some(1)),
        base: number()?,
    })
}
