//! Reads an XML document into a tree of limited size.

use std::error::Error;

use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;

/// An element, without its attributes and its namespace.
#[derive(Debug, Default)]
pub struct Element {
    pub name: String,
    pub text: String,
    pub children: Vec<Self>,
    /// Whether it was written as `<Name/>`.
    pub is_self_closing: bool,
}

/// Returns the root element, or `None` if the text has no elements.
///
/// # Errors
/// Fails if the XML is malformed, has a DOCTYPE, or exceeds a limit.
pub fn read(
    text: &str,
    max_depth: usize,
    max_elements: usize,
) -> Result<Option<Element>, Box<dyn Error>> {
    let mut reader = Reader::from_str(text);
    let mut parents = Vec::new();
    let mut current = Element::default();
    let mut count = 0;
    loop {
        match reader.read_event()? {
            Event::Start(_) | Event::Empty(_)
                if parents.len() == max_depth || count == max_elements =>
            {
                return Err(format!(
                    "XML can have at most {max_depth} levels and {max_elements} elements"
                )
                .into());
            }
            Event::Start(_) => {
                count += 1;
                parents.push(std::mem::take(&mut current));
            }
            Event::End(end) => {
                let parent = parents.pop().ok_or("an end tag has no start tag")?;
                let mut element = std::mem::replace(&mut current, parent);
                element.name.push_str(end.local_name().as_ref());
                current.children.push(element);
            }
            Event::Empty(tag) => {
                count += 1;
                current.children.push(Element {
                    name: tag.local_name().as_ref().to_owned(),
                    is_self_closing: true,
                    ..Element::default()
                });
            }
            Event::Text(text) => current.text += &text,
            Event::CData(text) => current.text += &text,
            Event::GeneralRef(name) => current.text += &unescape(&format!("&{};", &*name))?,
            Event::DocType(_) => return Err("a DOCTYPE is not allowed".into()),
            Event::Eof if parents.is_empty() && current.children.len() <= 1 => {
                return Ok(current.children.pop());
            }
            Event::Eof => return Err("the XML needs one complete root element".into()),
            Event::Comment(_) | Event::Decl(_) | Event::PI(_) => {}
        }
    }
}
