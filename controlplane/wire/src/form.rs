//! Parses form parameters into nested values. `Tags.member.1.Key=a` sets the field `Key` of the first element of the
//! list `Tags`.

use std::collections::BTreeMap;

use crate::encoding::decoded;
use crate::json::Value;

/// Deeper than any request of these services.
const MAX_FORM_DEPTH: usize = 20;
/// Each name segment allocates a node, so without a limit a small request could exhaust memory.
const MAX_PARTS: usize = 50_000;

/// A node in the parameter tree.
#[derive(Debug, Default)]
struct Node {
    text: Option<String>,
    below: BTreeMap<String, Node>,
}

/// Parses form parameters.
///
/// # Errors
/// Fails if a parameter is malformed or a limit is exceeded.
pub(crate) fn parse(text: &str) -> Result<Vec<(String, Value)>, String> {
    let (mut root, mut parts) = (Node::default(), 0);
    for parameter in text.split('&').filter(|parameter| !parameter.is_empty()) {
        let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
        let unfit = || format!("the parameter {name} is not correctly form-encoded");
        let (name, value) = (
            decoded(name, true).ok_or_else(unfit)?,
            decoded(value, true).ok_or_else(unfit)?,
        );
        if name.split('.').count() > MAX_FORM_DEPTH {
            return Err(format!(
                "a parameter is nested more than {MAX_FORM_DEPTH} levels deep"
            ));
        }
        parts += name.split('.').count();
        if parts > MAX_PARTS {
            return Err(format!(
                "the names of the parameters have more than {MAX_PARTS} parts"
            ));
        }
        let node = name.split('.').fold(&mut root, |node, part| {
            node.below.entry(part.to_owned()).or_default()
        });
        if node.text.replace(value).is_some() {
            return Err(format!("the parameter {name} appears twice"));
        }
    }
    let below = root.below.into_iter();
    Ok(below.map(|(name, node)| (name, node.value())).collect())
}

impl Node {
    /// Reads a map, which is written as `entry.1.key=...&entry.1.value=...`.
    fn map_entries(&self) -> Option<Vec<(String, Value)>> {
        let entries = self.below.get("entry").filter(|_| self.below.len() == 1)?;
        let text = |entry: &Self, part: &str| entry.below.get(part)?.text.clone();
        entries
            .below
            .values()
            .map(|entry| Some((text(entry, "key")?, Value::Text(text(entry, "value")?))))
            .collect()
    }

    fn value(mut self) -> Value {
        if let Some(text) = self.text {
            return Value::Text(text);
        }
        // Amazon EC2 leaves `member` out.
        if self.below.len() == 1
            && let Some(elements) = self.below.remove("member")
        {
            return elements.value();
        }
        if let Some(entries) = self.map_entries() {
            return Value::Members(entries);
        }
        // SNS writes the attributes of a message as `entry.1.Name=...&entry.1.Value.StringValue=...`.
        let is_named = |entries: &Self| {
            entries
                .below
                .values()
                .all(|entry| entry.below.contains_key("Name"))
        };
        if self.below.len() == 1 && self.below.get("entry").is_some_and(is_named) {
            let entries = self
                .below
                .into_values()
                .flat_map(|entries| entries.below.into_values());
            return Value::Members(
                entries
                    .filter_map(|mut entry| {
                        Some((
                            entry.below.remove("Name")?.text?,
                            entry.below.remove("Value")?.value(),
                        ))
                    })
                    .collect(),
            );
        }
        let place = |name: &String| name.parse::<u32>().ok();
        let places: Option<Vec<u32>> = self.below.keys().map(place).collect();
        let Some(places) = places else {
            let below = self.below.into_iter();
            return Value::Members(below.map(|(name, node)| (name, node.value())).collect());
        };
        let mut elements: Vec<(u32, Self)> =
            places.into_iter().zip(self.below.into_values()).collect();
        elements.sort_by_key(|(place, _)| *place);
        Value::List(elements.into_iter().map(|(_, node)| node.value()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(form: &str) -> String {
        match parse(form) {
            Ok(values) => format!("{:?}", Value::Members(values)),
            Err(what) => what,
        }
    }

    #[test]
    fn lists_are_in_the_order_of_their_numbers() {
        let tag = |name: &str| {
            let name = ("Key".to_owned(), Value::Text(name.to_owned()));
            Value::Members(vec![name])
        };
        let tags = ("Tags".to_owned(), Value::List(vec![tag("a b"), tag("é+")]));
        assert_eq!(
            parse("Tags.member.10.Key=%C3%A9%2B&Tags.member.2.Key=a+b"),
            Ok(vec![tags.clone()])
        );
        assert_eq!(
            parse("Tags.10.Key=%C3%A9%2B&Tags.2.Key=a+b"),
            Ok(vec![tags])
        );
    }

    #[test]
    fn invalid_forms_are_rejected() {
        assert!(read("a=%ff").contains("parameter a"));
        assert!(read("a=1&a=2").contains("twice"));
        assert!(read(&"a.".repeat(1000)).contains("more than 20"));
        let many: String = (0..10_000)
            .map(|number| format!("a.b.c.d.e.{number}&"))
            .collect();
        assert!(read(&many).contains("more than 50000"));
    }
}
