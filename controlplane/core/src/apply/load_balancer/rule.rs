//! Creates, modifies, reorders and deletes listener rules.

use crate::id::{ListenerRef, RuleId};
use crate::state::ClusterState;
use crate::state::load_balancer::condition;
use crate::state::load_balancer::rule::{Rule, RuleChange, rule_not_found};
use crate::state::tag;
use crate::{Event, Exception, Rejection};

/// ALB allows 100 rules per load balancer, excluding default rules. Here the limit is per listener.
const MAX_RULES: usize = 100;

impl ClusterState {
    pub(crate) fn create_rule(
        &mut self,
        listener: &ListenerRef,
        id: RuleId,
        rule: Rule,
    ) -> Result<Vec<Event>, Rejection> {
        check_priority(rule.priority)?;
        condition::check(&rule.conditions)?;
        tag::check(&rule.tags)?;
        self.check_action(&rule.action)?;
        let known = self.listener(listener)?;
        if known.rules.len() >= MAX_RULES {
            return Err(Rejection::new(
                Exception::TooManyRules,
                format!(
                    "listener '{}' has {MAX_RULES} rules, which is the maximum",
                    listener.listener
                ),
            ));
        }
        let mut changed = known.as_ref().clone();
        changed.rules.push((id, rule));
        self.replace_listener(changed, false)
    }

    /// Updates only the given fields.
    pub(crate) fn modify_rule(
        &mut self,
        listener: &ListenerRef,
        id: &RuleId,
        RuleChange {
            conditions,
            action,
            transforms,
        }: RuleChange,
        force: bool,
    ) -> Result<Vec<Event>, Rejection> {
        let known = self.listeners.get(listener);
        let mut changed = known.ok_or_else(|| rule_not_found(id))?.as_ref().clone();
        let rule = changed.rule_mut(id)?;
        if let Some(conditions) = conditions {
            condition::check(&conditions)?;
            rule.conditions = conditions;
        }
        if let Some(action) = action {
            self.check_action(&action)?;
            rule.action = action;
        }
        if let Some(transforms) = transforms {
            rule.transforms = transforms;
        }
        self.replace_listener(changed, force)
    }

    /// Sets rule priorities atomically, so that two rules can swap places.
    pub(crate) fn set_rule_priorities(
        &mut self,
        priorities: &[(ListenerRef, RuleId, u32)],
    ) -> Result<Vec<Event>, Rejection> {
        let Some((listener, ..)) = priorities.first() else {
            return Err(Rejection::validation("rulePriorities must name a rule"));
        };
        if priorities.iter().any(|(other, ..)| other != listener) {
            return Err(Rejection::validation(
                "rulePriorities must name rules of one listener",
            ));
        }
        let mut changed = self.listener(listener)?.as_ref().clone();
        for (_, id, priority) in priorities {
            check_priority(*priority)?;
            changed.rule_mut(id)?.priority = *priority;
        }
        self.replace_listener(changed, false)
    }

    pub(in crate::apply) fn delete_rule(
        &mut self,
        listener: &ListenerRef,
        id: &RuleId,
        force: bool,
    ) -> Result<Vec<Event>, Rejection> {
        let known = self.listeners.get(listener);
        let mut changed = known.ok_or_else(|| rule_not_found(id))?.as_ref().clone();
        changed.rule_mut(id)?;
        changed.rules.retain(|(rule_id, _)| rule_id != id);
        self.replace_listener(changed, force)
    }
}

fn check_priority(priority: u32) -> Result<(), Rejection> {
    if (1..=50_000).contains(&priority) {
        return Ok(());
    }
    Err(Rejection::validation("priority must be 1 to 50000"))
}
