//! Converts an XML response to JSON with camelCase names. All scalars are strings.

use roadstead_wire::xml::{Element, read};
use serde_json::Value as Json;

const MAX_DEPTH: usize = 32;
const MAX_ELEMENTS: usize = 1_000_000;

/// Returns the content of the root element.
pub(crate) fn parse(text: &str) -> Result<Json, Box<dyn std::error::Error>> {
    let root = read(text, MAX_DEPTH, MAX_ELEMENTS)?;
    Ok(to_json(root.ok_or("the XML has no root element")?))
}

fn to_json(element: Element) -> Json {
    let Some(first) = element.children.first() else {
        return Json::String(element.text);
    };
    let is_list = first.name == "member" || first.name == "item";
    let children = element.children.into_iter();
    if is_list {
        Json::Array(children.map(to_json).collect())
    } else {
        let fields = children.map(|child| (camel_case(&child.name), to_json(child)));
        Json::Object(fields.collect())
    }
}

/// Converts a PascalCase name to camelCase.
#[must_use]
pub fn camel_case(name: &str) -> String {
    let mut name = name.to_owned();
    if let Some(first) = name.get_mut(..1) {
        first.make_ascii_lowercase();
    }
    name
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_become_lists_and_truncation_is_an_error() {
        let parsed =
            parse("<R>\n<Values> <member>a &amp; b</member> </Values><Query/></R>").unwrap();
        assert_eq!(
            parsed,
            serde_json::json!({"values": ["a & b"], "query": ""})
        );
        assert!(parse("<R><Rules></Rules>").is_err());
    }
}
