//! The listeners and rules for an exposed hostname. Existing rules are never modified.

use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::elb::{
    Action, AddListenerCertificatesRequest, CreateListenerRequest, CreateLoadBalancerRequest,
    CreateRuleRequest, Listener, Rule, RuleCondition, elb_rpc,
};
use roadstead_project::{arn, plan, site};

use super::undo::Created;
use crate::command::lookup::name;
use crate::command::route::load_balancer;

pub(super) struct Front<'a> {
    pub(super) connection: &'a Connection,
    /// The load balancer on which missing listeners are created.
    pub(super) load_balancer: &'a str,
    pub(super) host: &'a str,
}

impl Front<'_> {
    /// Fails if an existing listener cannot serve the host. `group` is the destination on the HTTPS port, and `None` on the HTTP port.
    pub(super) async fn check(&self, port: u16, group: Option<&str>) -> Result<(), Error> {
        let Some(listener) = self.find(port).await? else {
            return Ok(());
        };
        let protocol = group.map_or("HTTP", |_| "HTTPS");
        if listener.protocol() != protocol {
            let flag = protocol.to_lowercase();
            return Err(Error::InvalidInput(format!(
                "the listener on port {port} does not speak {protocol}; choose another --{flag}-port"
            )));
        }

        let rules = name::rules(self.connection, listener.listener_arn().to_owned())
            .await?
            .rules;
        let Some(rule) = self.own_rule(&rules) else {
            return check_no_default_login(&rules, self.host);
        };
        if group.is_some_and(|group| {
            !plan::groups(&rule.actions).contains(arn::target_group_name(group))
        }) {
            return Err(Error::InvalidInput(format!(
                "a rule routes {} elsewhere; `ctl rule delete {}` frees the name",
                self.host,
                rule.rule_arn()
            )));
        }
        Ok(())
    }

    /// Finds or creates the listener on `port` and returns its ARN. The listener uses HTTPS if `certificate` is given.
    pub(super) async fn listener(
        &self,
        port: u16,
        certificate: Option<&str>,
        created: &mut Vec<Created>,
    ) -> Result<String, Error> {
        let request = site::empty_listener(port.into(), certificate);
        let Some(known) = self.find(port).await? else {
            return self.create(request, created).await;
        };
        let certificates = request.certificates;
        if !certificates.is_empty() {
            let request = AddListenerCertificatesRequest {
                listener_arn: known.listener_arn.clone(),
                certificates,
            };
            self.connection
                .call(elb_rpc::AddListenerCertificates, &request)
                .await?;
        }
        Ok(known.listener_arn.unwrap_or_default())
    }

    /// Finds a listener on `port`. On a shared port, prefers the chosen load balancer's listener, then the fallback for
    /// unknown hostnames.
    pub(super) async fn find(&self, port: u16) -> Result<Option<Listener>, Error> {
        let mut found = Vec::new();
        for owner in load_balancer::list(self.connection, Vec::new())
            .await?
            .load_balancers
        {
            let is_other = owner.load_balancer_name() != self.load_balancer;
            if is_other && !owner.addresses.is_empty() {
                continue;
            }
            let arn = owner.load_balancer_arn.unwrap_or_default();
            let listeners = name::listeners(self.connection, arn)
                .await?
                .listeners
                .into_iter();
            let on_port = listeners.filter(|listener| listener.port == Some(port.into()));
            found.extend(on_port.map(|listener| ((is_other, listener.port_rank()), listener)));
        }
        Ok(found
            .into_iter()
            .min_by_key(|(order, _)| *order)
            .map(|(_, listener)| listener))
    }

    /// Returns the request that creates the load balancer, unless it exists.
    pub(super) async fn new_load_balancer(
        &self,
    ) -> Result<Option<CreateLoadBalancerRequest>, Error> {
        let known = load_balancer::list(self.connection, Vec::new()).await?;
        let mut balancers = known.load_balancers.iter();
        let exists = balancers.any(|balancer| balancer.load_balancer_name() == self.load_balancer);
        Ok((!exists).then(|| CreateLoadBalancerRequest {
            name: Some(self.load_balancer.to_owned()),
            ..Default::default()
        }))
    }

    async fn create(
        &self,
        listener: CreateListenerRequest,
        created: &mut Vec<Created>,
    ) -> Result<String, Error> {
        let (connection, owner) = (self.connection, self.load_balancer);
        if let Some(request) = self.new_load_balancer().await? {
            let response = connection
                .call(elb_rpc::CreateLoadBalancer, &request)
                .await?;
            let balancers = response.load_balancers.into_iter();
            created.extend(
                balancers.filter_map(|new| new.load_balancer_arn.map(Created::LoadBalancer)),
            );
        }

        let port = listener.port();
        let request = CreateListenerRequest {
            load_balancer_arn: Some(name::load_balancer(connection, owner).await?),
            ..listener
        };
        connection.call(elb_rpc::CreateListener, &request).await?;
        eprintln!("created listener {owner}:{port}");

        let arn = name::listener(connection, &format!("{owner}:{port}")).await?;
        created.push(Created::Listener(arn.clone()));
        Ok(arn)
    }

    /// Finds the rule whose only condition is the host.
    fn own_rule<'a>(&self, rules: &'a [Rule]) -> Option<&'a Rule> {
        let has_host = |condition: &RuleCondition| {
            let mut hosts = condition
                .host_header_config
                .iter()
                .flat_map(|config| &config.values);
            hosts.any(|host| host.eq_ignore_ascii_case(self.host))
        };
        let is_own = |rule: &&Rule| matches!(rule.conditions.as_slice(), [only] if has_host(only));
        rules.iter().find(is_own)
    }

    /// Appends a rule for the host, unless it has one.
    pub(super) async fn add_rule(&self, listener: &str, action: Action) -> Result<(), Error> {
        let rules = name::rules(self.connection, listener.to_owned())
            .await?
            .rules;
        if self.own_rule(&rules).is_some() {
            return Ok(());
        }
        check_no_default_login(&rules, self.host)?;
        let priorities = rules
            .iter()
            .filter_map(|rule| rule.priority().parse::<i32>().ok());
        let request = CreateRuleRequest {
            listener_arn: Some(listener.to_owned()),
            priority: Some(priorities.max().unwrap_or(0) + 10),
            ..site::host_rule(self.host, action)
        };
        self.connection.call(elb_rpc::CreateRule, &request).await?;
        Ok(())
    }
}

fn check_no_default_login(rules: &[Rule], host: &str) -> Result<(), Error> {
    let mut default_actions = rules
        .iter()
        .filter(|rule| rule.is_default())
        .flat_map(|rule| &rule.actions);
    if default_actions.any(|action| action.authenticate_oidc_config.is_some()) {
        return Err(Error::InvalidInput(format!(
            "the listener requires a login by default, and a rule for {host} would bypass it; create the rule yourself"
        )));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_new_rule_must_not_bypass_the_listeners_default_login() {
        let rule = |is_default, has_login: bool| Rule {
            is_default: Some(is_default),
            actions: vec![
                Action {
                    authenticate_oidc_config: has_login.then(Default::default),
                    ..Action::default()
                },
                site::ports::forward("web"),
            ],
            ..Rule::default()
        };
        let error = check_no_default_login(&[rule(false, false), rule(true, true)], "shop.example")
            .unwrap_err();
        assert!(
            error
                .to_string()
                .contains("a rule for shop.example would bypass it"),
            "{error}"
        );
        // A new rule comes after the existing ones, so it cannot bypass their logins.
        check_no_default_login(&[rule(false, true), rule(true, false)], "shop.example").unwrap();
    }
}
