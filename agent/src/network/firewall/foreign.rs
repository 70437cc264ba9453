//! Admits containers through the tables of other software, such as Docker, ufw and firewalld.

use roadstead_client::with_causes;
use tracing::{info, warn};

use super::ruleset::{self, Chain, RulesetAnalysis};
use super::script::{deletion, guard, passage};
use super::{Firewall, State, firewalld, input};
use crate::network::{NetworkError, TASK_ENDPOINT_PORT, program};

impl Firewall {
    /// Opens each chain in its own transaction. Returns a message for each chain that stays closed.
    pub(super) async fn let_through(&self, state: &mut State) -> Result<Vec<String>, NetworkError> {
        let [seen, of_tasks] = self.read_ruleset().await?;
        let mut passages = Vec::new();
        for chain in &seen.closed {
            passages.push((chain, passage(&self.table, &self.bridge, chain)));
        }
        if state.network.is_some() {
            for chain in &of_tasks.closed {
                passages.push((chain, passage(&self.network_table, &self.tasks, chain)));
            }
        }
        let guard = guard(&self.table, &self.bridge, &self.tasks, &state.subnets);
        let needs_guard = !seen.closed.is_empty() || !seen.rules.is_empty();
        if needs_guard && (!seen.guarded || state.guard != guard) {
            self.apply(&guard).await?;
            state.guard = guard;
        }
        let mut obstacles = Vec::new();
        let mut needs_policy = false;
        for (chain, passage) in passages {
            match self.apply(&passage).await {
                Ok(()) => {
                    info!(%chain, "admitted containers through a chain that drops forwarded packets");
                }
                Err(_) if chain.table == firewalld::TABLE => needs_policy = true,
                Err(error) => obstacles.push(self.closed_chain_message(chain, &error)),
            }
        }
        if needs_policy && let Err(error) = self.keep_policy(state, &seen).await {
            obstacles.push(format!(
                "firewalld blocks containers until it loads policy {}: {}",
                self.bridge,
                with_causes(&error)
            ));
        }
        self.open_inputs(state, &seen).await;
        Ok(obstacles)
    }

    fn closed_chain_message(&self, chain: &Chain, error: &NetworkError) -> String {
        format!(
            "firewall chain {chain} drops forwarded packets, and the agent cannot change it ({}). \
             In that chain, accept packets from and to the interfaces {} and {}",
            with_causes(error),
            self.bridge,
            self.tasks
        )
    }

    /// Runs `firewall-cmd`, which is slow, only after the subnets or firewalld's rules have changed.
    async fn keep_policy(
        &self,
        state: &mut State,
        seen: &RulesetAnalysis,
    ) -> Result<(), firewalld::PolicyError> {
        let subnets = firewalld::Subnets {
            bridge: state.subnets.clone(),
            tasks: state.task_subnet,
        };
        let current = Some((subnets.clone(), seen.firewalld_rules));
        if state.checked_policy != current {
            state.checked_policy = None;
            state.awaits_reload = match firewalld::admit(&self.bridge, &subnets).await {
                Ok(()) => false,
                Err(firewalld::PolicyError::UnsavedSettings) => true,
                Err(error) => return Err(error),
            };
            if !state.awaits_reload {
                firewalld::bind([&self.bridge, &self.tasks]).await?;
            }
            state.checked_policy = current;
        }
        if state.awaits_reload {
            return Err(firewalld::PolicyError::UnsavedSettings);
        }
        Ok(())
    }

    /// A failure is only logged, because the operator's own rules may already admit these ports.
    async fn open_inputs(&self, state: &mut State, seen: &RulesetAnalysis) {
        let openings = input::openings(&self.bridge, &self.tasks, self.gateway, state.name_server);
        let logged = std::mem::take(&mut state.closed_inputs);
        for input in &seen.inputs {
            if input.drops
                && let Err(error) = input::reconcile(&self.table, input, &openings).await
            {
                let chain = input.chain.to_string();
                if !logged.contains(&chain) {
                    warn!(
                        chain,
                        error = with_causes(&error),
                        "cannot open the task endpoint; in this chain, accept TCP {TASK_ENDPOINT_PORT} from the interfaces {} and {}",
                        self.bridge,
                        self.tasks
                    );
                }
                state.closed_inputs.insert(chain);
            }
        }
    }

    /// Removes as many of the agent's rules as possible, and logs the failures.
    pub(super) async fn remove_foreign_rules(&self) {
        let mut results = vec![firewalld::remove(&self.bridge, [&self.bridge, &self.tasks]).await];
        match self.read_ruleset().await {
            Ok([seen, of_tasks]) => {
                for rule in seen.rules.iter().chain(&of_tasks.rules) {
                    results.push(self.apply(&deletion(rule)).await);
                }
                for input in &seen.inputs {
                    results.push(input::reconcile(&self.table, input, &[]).await);
                }
            }
            Err(error) => results.push(Err(error)),
        }
        for error in results.into_iter().filter_map(Result::err) {
            warn!(
                error = with_causes(&error),
                "a rule of the agent may remain in the host's firewall"
            );
        }
    }

    /// Analyses the host's ruleset for the bridge and for the task network's interfaces.
    async fn read_ruleset(&self) -> Result<[RulesetAnalysis; 2], NetworkError> {
        let listing = program::run("nft", &["--terse", "--json", "list", "ruleset"], "").await?;
        let read = |table, interface| {
            ruleset::read(&listing, table, interface).map_err(NetworkError::NftListing)
        };
        Ok([
            read(&self.table, &self.bridge)?,
            read(&self.network_table, &self.tasks)?,
        ])
    }
}
