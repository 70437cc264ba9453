//! Analyses the output of `nft --json list ruleset`. Performs no I/O.
//!
//! A packet is dropped if any table drops it. Docker, ufw and many custom rulesets drop forwarded traffic by default,
//! so the agent's own table cannot make a task reachable. Their chains need rules that accept the bridge's traffic.

use std::fmt;

use serde::Deserialize;
use serde_json::{Value, json};

use super::firewalld;

/// The nft keys for both directions through the bridge. A dropping chain needs a rule for each.
pub(super) const DIRECTIONS: [&str; 2] = ["iifname", "oifname"];

/// The result of analysing the ruleset.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct RulesetAnalysis {
    /// Whether the agent's own table guards the bridge already.
    pub(super) guarded: bool,
    /// Foreign chains that drop forwarded traffic and lack the agent's rules.
    pub(super) closed: Vec<Chain>,
    /// The agent's rules in foreign chains.
    pub(super) rules: Vec<Rule>,
    /// Input chains, except firewalld's: that accepts translated connections, which is all that containers need.
    pub(super) inputs: Vec<InputChain>,
    /// The number of rules in firewalld's table.
    pub(super) firewalld_rules: usize,
}

/// A chain that filters packets addressed to the host.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct InputChain {
    pub(super) chain: Chain,
    /// Whether it drops packets that no rule accepts.
    pub(super) drops: bool,
    pub(super) rules: Vec<Rule>,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Chain {
    pub(super) family: String,
    pub(super) table: String,
    pub(super) name: String,
    #[serde(rename = "type", default)]
    kind: String,
    #[serde(default)]
    hook: String,
    #[serde(default)]
    policy: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Deserialize)]
pub(super) struct Rule {
    pub(super) family: String,
    pub(super) table: String,
    pub(super) chain: String,
    pub(super) handle: u64,
    #[serde(default)]
    pub(super) comment: String,
    #[serde(default)]
    expr: Vec<Value>,
}

/// One object of the listing; other kinds do not matter here.
#[derive(Debug, Deserialize)]
struct Object {
    chain: Option<Chain>,
    rule: Option<Rule>,
}

#[derive(Debug, Deserialize)]
struct Ruleset {
    nftables: Vec<Object>,
}

/// Analyses a listing for the agent whose table is `own`.
///
/// The agent's rules in foreign chains have that name as their comment. `iptables-restore` recreates them with an
/// iptables comment, whose text nft does not show, so those rules are recognised by their expressions.
pub(super) fn read(
    listing: &[u8],
    own: &str,
    bridge: &str,
) -> Result<RulesetAnalysis, serde_json::Error> {
    let Ruleset { nftables } = serde_json::from_slice(listing)?;
    let (mut seen, mut chains, mut rules) = (RulesetAnalysis::default(), Vec::new(), Vec::new());
    for object in nftables {
        let chain = object.chain;
        chains.extend(chain.filter(|chain| chain.table != own));
        rules.extend(object.rule);
    }
    for chain in &chains {
        if chain.filters("input") && chain.table != firewalld::TABLE {
            let within: Vec<&Rule> = rules.iter().filter(|rule| rule.is_in(chain)).collect();
            seen.inputs.push(InputChain {
                chain: chain.clone(),
                drops: chain.drops(&within),
                rules: within.into_iter().cloned().collect(),
            });
        }
    }
    chains.retain(|chain| chain.filters("forward"));
    let of_firewalld = rules.iter().filter(|rule| rule.table == firewalld::TABLE);
    seen.firewalld_rules = of_firewalld.count();
    let named = |rule: &Rule| rule.comment == own;
    seen.guarded = rules.iter().any(|rule| named(rule) && rule.table == own);
    for chain in &chains {
        let within: Vec<&Rule> = rules.iter().filter(|rule| rule.is_in(chain)).collect();
        let passes = |way: &&str| within.iter().any(|rule| rule.accepts(way, bridge));
        let open = within.iter().any(|rule| named(rule))
            || DIRECTIONS.iter().all(passes)
            || are_restored(&within, bridge);
        if chain.drops(&within) && !open {
            seen.closed.push(chain.clone());
        }
    }
    let restored = chains.iter().filter(|chain| {
        let within: Vec<&Rule> = rules.iter().filter(|rule| rule.is_in(chain)).collect();
        are_restored(&within, bridge)
    });
    let restored: Vec<&Chain> = restored.collect();
    let is_ours = |rule: &Rule| {
        let says_the_same = DIRECTIONS
            .iter()
            .any(|way| rule.accepts_with_comment(way, bridge));
        named(rule) || (says_the_same && restored.iter().any(|chain| rule.is_in(chain)))
    };
    let ours = rules
        .iter()
        .filter(|rule| rule.table != own && is_ours(rule));
    seen.rules = ours.cloned().collect();
    Ok(seen)
}

/// Returns whether a chain contains both of the agent's rules as recreated by `iptables-restore`. A single one could be
/// a foreign rule with a match that nft lists like a comment.
fn are_restored(rules: &[&Rule], bridge: &str) -> bool {
    let is_stored = |way: &&str| {
        let mut rules = rules.iter();
        rules.any(|rule| rule.accepts_with_comment(way, bridge))
    };
    DIRECTIONS.iter().all(is_stored)
}

/// Formats the chain for use in an nft script.
impl fmt::Display for Chain {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            family,
            table,
            name,
            ..
        } = self;
        write!(formatter, "{family} {table} {name}")
    }
}

impl Chain {
    /// Returns whether the chain filters IPv4 packets at `hook`.
    fn filters(&self, hook: &str) -> bool {
        self.kind == "filter" && self.hook == hook && matches!(&*self.family, "ip" | "inet")
    }

    /// Returns whether the chain drops unmatched packets, through its policy or its last rule.
    fn drops(&self, rules: &[&Rule]) -> bool {
        self.policy == "drop" || rules.last().is_some_and(|rule| rule.drops_all())
    }
}

impl Rule {
    fn is_in(&self, chain: &Chain) -> bool {
        (&self.family, &self.table, &self.chain) == (&chain.family, &chain.table, &chain.name)
    }

    /// Returns whether the rule accepts all bridge traffic in one direction.
    fn accepts(&self, way: &str, bridge: &str) -> bool {
        let between = self.between(way, bridge);
        between.is_some_and(|between| {
            between
                .iter()
                .all(|statement| statement.get("counter").is_some())
        })
    }

    /// Like `accepts`, for a rule with an `iptables` comment. nft lists the comment as `xt`, in some versions without a
    /// name.
    fn accepts_with_comment(&self, way: &str, bridge: &str) -> bool {
        let is_comment = |xt: &Value| xt.is_null() || xt["name"] == "comment";
        let Some([comment, counter @ ..]) = self.between(way, bridge) else {
            return false;
        };
        comment.get("xt").is_some_and(is_comment)
            && counter
                .iter()
                .all(|statement| statement.get("counter").is_some())
    }

    /// Returns the statements between the bridge interface match and the accept verdict.
    fn between(&self, way: &str, bridge: &str) -> Option<&[Value]> {
        let [condition, between @ .., verdict] = &*self.expr else {
            return None;
        };
        let bridge = json!({"op": "==", "left": {"meta": {"key": way}}, "right": bridge});
        let accepts = condition.get("match") == Some(&bridge) && verdict.get("accept").is_some();
        accepts.then_some(between)
    }

    /// Returns whether the rule drops or rejects all packets.
    fn drops_all(&self) -> bool {
        if self.rejects_by_iptables() {
            return true;
        }
        let has = |statement: &Value, names: &[&str]| {
            names.iter().any(|name| statement.get(name).is_some())
        };
        self.expr
            .iter()
            .any(|statement| has(statement, &["drop", "reject"]))
            && self
                .expr
                .iter()
                .all(|statement| has(statement, &["drop", "reject", "counter", "log", "limit"]))
    }

    /// Returns whether the rule is a bare `-j REJECT` from `iptables-nft`. nft lists iptables extensions as `xt`, in
    /// some versions without a name. `xt` matches precede the counter, and the target follows it.
    fn rejects_by_iptables(&self) -> bool {
        let [counter, target] = &*self.expr else {
            return false;
        };
        counter.get("counter").is_some()
            && target
                .get("xt")
                .is_some_and(|xt| xt.is_null() || xt["name"] == "REJECT")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chain(family: &str, table: &str, hook: &str, policy: &str) -> Value {
        json!({"chain": {"family": family, "table": table, "name": "c", "handle": 1,
            "type": "filter", "hook": hook, "prio": 0, "policy": policy}})
    }

    fn rule(table: &str, comment: &str, expr: &Value) -> Value {
        json!({"rule": {"family": "ip", "table": table, "chain": "c", "handle": 7, "comment": comment, "expr": expr}})
    }

    fn seen(objects: &[Value]) -> RulesetAnalysis {
        let listing = json!({"nftables": objects}).to_string();
        read(listing.as_bytes(), "dev-agent", "dev0").unwrap()
    }

    fn closed(objects: &[Value]) -> Vec<String> {
        let closed = seen(objects).closed.into_iter();
        closed.map(|chain| chain.table).collect()
    }

    #[test]
    fn a_forward_chain_that_drops_packets_is_closed_until_it_has_our_rule() {
        let docker = chain("ip", "filter", "forward", "drop");
        assert_eq!(closed(std::slice::from_ref(&docker)), ["filter"]);
        let ours = rule("filter", "dev-agent", &json!([{"accept": null}]));
        let opened = seen(&[docker, ours]);
        assert!(opened.closed.is_empty());
        assert_eq!(opened.rules[0].handle, 7);
    }

    #[test]
    fn our_rules_are_known_again_after_iptables_restore() {
        let drops = chain("ip", "filter", "forward", "drop");
        let restored = |way: &str, comment: &Value| {
            let bridge = json!({"op": "==", "left": {"meta": {"key": way}}, "right": "dev0"});
            let counter = json!({"packets": 0, "bytes": 0});
            rule(
                "filter",
                "",
                &json!([{"match": bridge}, {"xt": comment}, {"counter": counter}, {"accept": null}]),
            )
        };
        for comment in [json!(null), json!({"type": "match", "name": "comment"})] {
            let [into, out] = DIRECTIONS.map(|way| restored(way, &comment));
            let one = seen(&[drops.clone(), into.clone()]);
            assert_eq!((one.closed.len(), one.rules.len()), (1, 0));
            let both = seen(&[drops.clone(), into, out]);
            assert_eq!((both.closed.len(), both.rules.len()), (0, 2));
        }
        let some = json!({"type": "match", "name": "conntrack"});
        assert!(seen(&[drops, restored("iifname", &some)]).rules.is_empty());
    }

    #[test]
    fn rules_that_people_wrote_for_the_bridge_open_a_chain_and_are_not_ours() {
        let drops = chain("ip", "filter", "forward", "drop");
        let accept = |way: &str, condition: Option<Value>| {
            let bridge = json!({"op": "==", "left": {"meta": {"key": way}}, "right": "dev0"});
            let mut expr = vec![json!({"match": bridge})];
            expr.extend(condition);
            expr.push(json!({"accept": null}));
            rule("filter", "", &json!(expr))
        };
        let [into, out] = DIRECTIONS.map(|way| accept(way, None));
        let theirs = seen(&[drops.clone(), into.clone(), out]);
        assert_eq!((theirs.closed.len(), theirs.rules.len()), (0, 0));
        // This is how nft 1.0.6 lists `-m conntrack --ctstate ESTABLISHED`.
        let answers = accept("oifname", Some(json!({"xt": null})));
        let theirs = seen(&[drops, into, answers]);
        assert_eq!((theirs.closed.len(), theirs.rules.len()), (1, 0));
    }

    #[test]
    fn a_last_rule_that_rejects_everything_closes_a_chain_too() {
        let accepts = chain("ip", "firewalld", "forward", "accept");
        let rejects = rule(
            "firewalld",
            "",
            &json!([{"counter": null}, {"reject": {"type": "icmpx"}}]),
        );
        let some = rule("firewalld", "", &json!([{"match": {}}, {"drop": null}]));
        assert_eq!(closed(&[accepts.clone(), rejects]), ["firewalld"]);
        assert!(closed(&[accepts, some]).is_empty());
    }

    #[test]
    fn a_last_rule_that_iptables_wrote_closes_a_chain_too() {
        let accepts = chain("ip", "filter", "forward", "accept");
        let counter = json!({"counter": {"packets": 0, "bytes": 0}});
        let target = |xt: Value| {
            closed(&[
                accepts.clone(),
                rule("filter", "", &json!([counter, {"xt": xt}])),
            ])
        };
        assert_eq!(
            target(json!({"type": "target", "name": "REJECT"})),
            ["filter"]
        );
        assert_eq!(target(json!(null)), ["filter"]);
        assert!(target(json!({"type": "target", "name": "LOG"})).is_empty());
        let some = json!([{"xt": null}, counter, {"accept": null}]);
        assert!(closed(&[accepts.clone(), rule("filter", "", &some)]).is_empty());
    }

    #[test]
    fn other_hooks_and_families_do_not_matter() {
        let others = [
            chain("ip", "filter", "input", "drop"),
            chain("ip6", "filter", "forward", "drop"),
            chain("ip", "dev-agent", "forward", "drop"),
        ];
        assert!(closed(&others).is_empty());
    }
}
