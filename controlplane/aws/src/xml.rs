//! Converts an XML response to JSON with camelCase names. All scalars are strings.

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;
use serde_json::Value as Json;

const MAX_DEPTH: usize = 32;

#[derive(Default)]
struct Element {
    text: String,
    children: Vec<(String, Json)>,
}

impl Element {
    fn into_json(self) -> Json {
        match self
            .children
            .first()
            .map(|(name, _)| name == "member" || name == "item")
        {
            None => Json::String(self.text),
            Some(true) => Json::Array(self.children.into_iter().map(|(_, value)| value).collect()),
            Some(false) => Json::Object(self.children.into_iter().collect()),
        }
    }
}

/// Returns the content of the root element.
pub(crate) fn parse(text: &str) -> Result<Json, Box<dyn std::error::Error>> {
    let mut reader = Reader::from_str(text);
    reader.config_mut().expand_empty_elements = true;
    let (mut parents, mut current) = (Vec::<Element>::new(), Element::default());
    loop {
        match reader.read_event()? {
            Event::Start(_) => {
                if parents.len() == MAX_DEPTH {
                    return Err(format!("the XML has more than {MAX_DEPTH} levels").into());
                }
                parents.push(std::mem::take(&mut current));
            }
            Event::End(end) => {
                let parent = parents.pop().ok_or("an end tag has no start tag")?;
                let value = std::mem::replace(&mut current, parent).into_json();
                if parents.is_empty() {
                    return Ok(value);
                }
                let name = camel_case(end.local_name().as_ref());
                current.children.push((name, value));
            }
            Event::Text(text) => current.text += &text,
            Event::CData(text) => current.text += &text,
            Event::GeneralRef(name) => current.text += &unescape(&format!("&{};", &*name))?,
            Event::DocType(_) | Event::Eof => return Err("the XML is incomplete".into()),
            Event::Empty(_) | Event::Comment(_) | Event::Decl(_) | Event::PI(_) => {}
        }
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
