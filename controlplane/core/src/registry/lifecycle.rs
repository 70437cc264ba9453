//! Evaluates lifecycle policies. See "Lifecycle policy evaluation rules" in the Amazon ECR guide.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::Deserialize;

use crate::state::registry::{Contents, Digest};
use crate::{Timestamp, wildcard};

/// ECR's limit.
const MAX_RULES: usize = 50;

/// A lifecycle policy, in ECR's JSON.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
pub struct LifecyclePolicy {
    rules: Vec<Rule>,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Rule {
    rule_priority: u32,
    #[serde(rename = "description")]
    _description: String,
    selection: Selection,
    action: Action,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
struct Selection {
    tag_status: String,
    tag_prefix_list: Vec<String>,
    tag_pattern_list: Vec<String>,
    count_type: String,
    count_unit: Option<String>,
    count_number: u32,
}

#[derive(Debug, Clone, Default, Deserialize)]
#[serde(default)]
struct Action {
    r#type: String,
}

impl LifecyclePolicy {
    /// Validates the rules.
    ///
    /// # Errors
    /// Describes the first rule that ECR would reject.
    pub fn check(&self) -> Result<(), String> {
        let priorities: BTreeSet<_> = self.rules.iter().map(|rule| rule.rule_priority).collect();
        if !(1..=MAX_RULES).contains(&self.rules.len())
            || priorities.len() < self.rules.len()
            || priorities.contains(&0)
        {
            return Err(format!(
                "it must have 1 to {MAX_RULES} rules, each with a unique rulePriority of 1 or more"
            ));
        }
        for rule in &self.rules {
            let is_last = priorities.last() == Some(&rule.rule_priority);
            rule.check(is_last)
                .map_err(|why| format!("rule {}: {why}", rule.rule_priority))?;
        }
        Ok(())
    }

    /// Returns the images that have expired, each with the priority of its rule. A part of another image neither counts nor expires.
    #[must_use]
    pub fn expired<'a>(&self, contents: &'a Contents, now: Timestamp) -> BTreeMap<&'a Digest, u32> {
        let (tags, parts) = (contents.tags_by_image(), contents.parts());
        let mut images: Vec<_> = contents
            .images
            .iter()
            .filter(|(digest, _)| !parts.contains(digest))
            .collect();
        images.sort_by_key(|(_, image)| Reverse(image.pushed_at));
        let mut rules: Vec<_> = self.rules.iter().collect();
        rules.sort_by_key(|rule| rule.rule_priority);

        let (mut decided, mut expired) = (BTreeSet::new(), BTreeMap::new());
        for Rule {
            selection,
            rule_priority,
            ..
        } in rules
        {
            let selected = images.iter().filter(|(digest, _)| {
                selection.selects(tags.get(digest).map_or(&[], Vec::as_slice))
            });
            let mut newer = 0;
            for (digest, image) in selected {
                // The first rule that selects an image decides; later ones still count it.
                if decided.insert(*digest)
                    && selection.is_exceeded(newer, now.since(image.pushed_at))
                {
                    expired.insert(*digest, *rule_priority);
                }
                // Do not count signatures: one left by a just-expired image would push the next image over the limit.
                let mut own_tags = tags.get(digest).into_iter().flatten();
                newer += usize::from(
                    image.subject.is_none()
                        && own_tags.all(|tag| Digest::of_attachment(tag).is_none()),
                );
            }
        }
        expired
    }
}

impl Rule {
    fn check(&self, is_last: bool) -> Result<(), &'static str> {
        let selection = &self.selection;
        let lists = [&selection.tag_prefix_list, &selection.tag_pattern_list];
        match (
            selection.tag_status.as_str(),
            lists.iter().filter(|list| !list.is_empty()).count(),
        ) {
            ("any", 0) if !is_last => {
                return Err("the rule with tagStatus any must have the highest rulePriority");
            }
            ("tagged", 1) | ("untagged" | "any", 0) => {}
            _ => {
                return Err(
                    "tagStatus must be untagged, any, or tagged with either tagPrefixList or tagPatternList",
                );
            }
        }
        match (
            selection.count_type.as_str(),
            selection.count_unit.as_deref(),
            selection.count_number,
        ) {
            (.., 0) => Err("countNumber must be 1 or more"),
            _ if self.action.r#type != "expire" => Err("the type of its action must be expire"),
            ("imageCountMoreThan", None, _) | ("sinceImagePushed", Some("days"), _) => Ok(()),
            _ => Err(
                "countType must be imageCountMoreThan, or sinceImagePushed with the countUnit days",
            ),
        }
    }
}

impl Selection {
    fn selects(&self, tags: &[String]) -> bool {
        if self.tag_status == "untagged" {
            return tags.is_empty();
        }
        self.tag_prefix_list
            .iter()
            .all(|prefix| tags.iter().any(|tag| tag.starts_with(prefix)))
            && self
                .tag_pattern_list
                .iter()
                .all(|pattern| tags.iter().any(|tag| wildcard::matches(pattern, tag)))
    }

    fn is_exceeded(&self, newer: usize, age: Duration) -> bool {
        match self.count_unit {
            Some(_) => age > Duration::from_hours(24) * self.count_number,
            None => newer >= self.count_number as usize,
        }
    }
}
