//! `ctl rule`

use clap::Subcommand;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::proto::elb::{
    CreateRuleRequest, DeleteRuleRequest, ModifyRuleRequest, RulePriorityPair,
    SetRulePrioritiesRequest, elb_rpc,
};

use super::{action, condition};
use crate::command::lookup::name;
use crate::views;

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Create a listener rule.
    ///
    /// A listener applies the first rule whose conditions all match the request. Give the rule an action:
    /// --target-group, --redirect or --fixed-response.
    #[command(after_help = "\
Examples:
  ctl rule create --listener shop:80 --priority 10 --path '/api/*' --target-group api
  ctl rule create --listener shop:80 --priority 20 --host old.example --redirect https://shop.example")]
    Create {
        /// Listener, as LOAD_BALANCER:PORT or an ARN.
        #[arg(long)]
        listener: String,
        /// Priority of the rule, from 1 (evaluated first) to 50000.
        #[arg(long)]
        priority: i32,
        #[command(flatten)]
        conditions: condition::Args,
        #[command(flatten)]
        action: action::Args,
    },
    /// Change a rule's conditions or action.
    ///
    /// New conditions replace all existing ones, so repeat any that you want to keep.
    #[command(after_help = "\
Examples:
  ctl rule update shop:80:10 --path '/api/*' --path '/v2/*'
  ctl rule update shop:80:10 --target-group api=9 --target-group next=1")]
    Update {
        /// Rule, as LOAD_BALANCER:PORT:PRIORITY or an ARN.
        rule: String,
        #[command(flatten)]
        conditions: condition::Args,
        #[command(flatten)]
        action: action::Args,
    },
    /// Change the priorities of several rules atomically.
    ///
    /// All priorities change at once, so you can swap two rules.
    #[command(after_help = "Examples:\n  ctl rule set-priorities shop:80:10=20 shop:80:20=10")]
    SetPriorities {
        /// Rules (LOAD_BALANCER:PORT:PRIORITY or ARN) and their new priorities.
        #[arg(required = true, value_name = "RULE=PRIORITY")]
        priorities: Vec<String>,
    },
    /// List a listener's rules.
    #[command(after_help = "Examples:\n  ctl rule list shop:80")]
    #[command(visible_alias = "describe")]
    List {
        /// Listener, as LOAD_BALANCER:PORT or an ARN.
        listener: String,
    },
    /// Delete a rule.
    #[command(after_help = "Examples:\n  ctl rule delete shop:80:10")]
    Delete {
        /// Rule, as LOAD_BALANCER:PORT:PRIORITY or an ARN.
        rule: String,
    },
}

pub(crate) async fn run(command: Command, connection: &Connection) -> Result<(), Error> {
    match command {
        Command::Create {
            listener,
            priority,
            conditions,
            action,
        } => {
            let request = CreateRuleRequest {
                listener_arn: Some(name::listener(connection, &listener).await?),
                priority: Some(priority),
                conditions: conditions.build()?,
                actions: vec![action.build_one(connection).await?],
                ..CreateRuleRequest::default()
            };
            let response = connection.call(elb_rpc::CreateRule, &request).await?;
            connection.show(&response, |response| views::elb::rules(&response.rules))
        }
        Command::Update {
            rule,
            conditions,
            action,
        } => {
            let request = ModifyRuleRequest {
                reset_transforms: None,
                transforms: Vec::new(),
                rule_arn: Some(name::rule(connection, &rule).await?),
                conditions: conditions.build()?,
                actions: action.build(connection).await?.into_iter().collect(),
            };
            if request.conditions.is_empty() && request.actions.is_empty() {
                return Err(Error::InvalidInput(
                    "nothing to update: specify a condition or an action".to_owned(),
                ));
            }
            let response = connection.call(elb_rpc::ModifyRule, &request).await?;
            connection.show(&response, |response| views::elb::rules(&response.rules))
        }
        Command::SetPriorities { priorities } => {
            let mut request = SetRulePrioritiesRequest::default();
            for text in &priorities {
                let (rule, priority) = pair(text)?;
                request.rule_priorities.push(RulePriorityPair {
                    rule_arn: Some(name::rule(connection, rule).await?),
                    priority: Some(priority),
                });
            }
            let response = connection
                .call(elb_rpc::SetRulePriorities, &request)
                .await?;
            connection.show(&response, |response| views::elb::rules(&response.rules))
        }
        Command::List { listener } => {
            let listener_arn = name::listener(connection, &listener).await?;
            let response = name::rules(connection, listener_arn).await?;
            connection.show(&response, |response| views::elb::rules(&response.rules))
        }
        Command::Delete { rule } => {
            let request = DeleteRuleRequest {
                rule_arn: Some(name::rule(connection, &rule).await?),
            };
            let response = connection.call(elb_rpc::DeleteRule, &request).await?;
            connection.show(&response, |_| format!("rule {rule} is deleted"))
        }
    }
}

/// Parses `RULE=PRIORITY`.
fn pair(text: &str) -> Result<(&str, i32), Error> {
    let parts = text.rsplit_once('=');
    let parts = parts.and_then(|(rule, priority)| Some((rule, priority.parse().ok()?)));
    parts.ok_or_else(|| Error::InvalidInput(format!("`{text}` is not of the form RULE=PRIORITY")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_priority_stands_after_the_last_equals_sign() {
        assert_eq!(pair("arn:aws:x/y=20").unwrap(), ("arn:aws:x/y", 20));
        assert_eq!(pair("shop:443:10=20").unwrap(), ("shop:443:10", 20));
        for unfit in ["arn:aws:x/y", "shop:443:10", "arn=high"] {
            assert!(pair(unfit).is_err(), "{unfit}");
        }
    }
}
