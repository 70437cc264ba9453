//! Route 53's protocol: the method and path name the operation, and the body is XML.

use http::request::Parts;
use quick_xml::Reader;
use quick_xml::escape::unescape;
use quick_xml::events::Event;

use crate::encoding::decoded;
use crate::form;
use crate::json::Value;

pub(crate) const VERSION: &str = "2013-04-01";
const MAX_DEPTH: usize = 12;
const MAX_ELEMENTS: usize = 50_000;

/// A capitalised path segment is a field of the request.
const ROUTES: [(&str, &str, &str); 14] = [
    ("POST", "hostedzone", "CreateHostedZone"),
    ("GET", "hostedzone", "ListHostedZones"),
    ("GET", "hostedzonesbyname", "ListHostedZonesByName"),
    ("GET", "hostedzone/Id", "GetHostedZone"),
    ("POST", "hostedzone/Id", "UpdateHostedZoneComment"),
    ("DELETE", "hostedzone/Id", "DeleteHostedZone"),
    ("GET", "hostedzone/Id/dnssec", "GetDNSSEC"),
    (
        "POST",
        "hostedzone/Id/associatevpc",
        "AssociateVPCWithHostedZone",
    ),
    (
        "POST",
        "hostedzone/Id/disassociatevpc",
        "DisassociateVPCFromHostedZone",
    ),
    ("GET", "hostedzone/Id/rrset", "ListResourceRecordSets"),
    ("POST", "hostedzone/Id/rrset", "ChangeResourceRecordSets"),
    ("GET", "change/Id", "GetChange"),
    ("GET", "tags/ResourceType/ResourceId", "ListTagsForResource"),
    (
        "POST",
        "tags/ResourceType/ResourceId",
        "ChangeTagsForResource",
    ),
];

/// The elements of requests that are lists.
const LISTS: [&str; 4] = ["Changes", "ResourceRecords", "AddTags", "RemoveTagKeys"];

type Fields = Vec<(String, Value)>;

/// Returns the operation and its input. An unknown operation is named by its method and path.
pub(crate) fn read(request: &Parts, body: &str) -> Result<(String, Value), String> {
    let segments = Vec::from_iter(request.uri.path().trim_matches('/').split('/').skip(1));
    let mut routes = ROUTES
        .iter()
        .filter(|(method, ..)| *method == request.method);
    let Some((operation, mut fields)) =
        routes.find_map(|(_, path, operation)| Some((operation, path_fields(path, &segments)?)))
    else {
        return Ok((
            format!("{} {:.100}", request.method, request.uri.path()),
            Value::Null,
        ));
    };
    fields.extend(form::parse(request.uri.query().unwrap_or_default())?);
    fields.retain(|(name, _)| !name.starts_with("X-Amz-"));
    if let Some((_, Value::Members(root))) =
        parse_xml(body).map_err(|error| error.to_string())?.pop()
    {
        fields.extend(root);
    }
    Ok(((*operation).to_owned(), Value::Members(fields)))
}

pub(crate) fn path_fields(pattern: &str, segments: &[&str]) -> Option<Fields> {
    let mut fields = Vec::new();
    for (expected, segment) in pattern.split('/').zip(segments) {
        if expected.starts_with(char::is_uppercase) {
            fields.push((expected.to_owned(), Value::Text(decoded(segment, false)?)));
        } else if expected != *segment {
            return None;
        }
    }
    (pattern.split('/').count() == segments.len()).then_some(fields)
}

#[derive(Default)]
struct Element {
    text: String,
    children: Fields,
}

fn parse_xml(text: &str) -> Result<Fields, Box<dyn std::error::Error>> {
    let mut reader = Reader::from_str(text);
    let (mut parents, mut current, mut count) = (Vec::new(), Element::default(), 0);
    loop {
        match reader.read_event()? {
            Event::Start(_) if parents.len() == MAX_DEPTH || count == MAX_ELEMENTS => {
                return Err(format!(
                    "XML can have at most {MAX_DEPTH} levels and {MAX_ELEMENTS} elements"
                )
                .into());
            }
            Event::Start(_) => {
                count += 1;
                parents.push(std::mem::take(&mut current));
            }
            Event::End(end) => {
                let name = end.local_name().as_ref().to_owned();
                let Element { text, children } = std::mem::replace(
                    &mut current,
                    parents.pop().ok_or("an end tag has no start tag")?,
                );
                let value = if LISTS.contains(&name.as_str()) {
                    Value::List(children.into_iter().map(|(_, value)| value).collect())
                } else if children.is_empty() {
                    Value::Text(text)
                } else {
                    Value::Members(children)
                };
                current.children.push((name, value));
            }
            Event::Text(text) => current.text += &text,
            Event::CData(text) => current.text += &text,
            Event::GeneralRef(name) => current.text += &unescape(&format!("&{};", &*name))?,
            Event::DocType(_) => return Err("a DOCTYPE is not allowed".into()),
            Event::Eof if parents.is_empty() && current.children.len() <= 1 => {
                return Ok(current.children);
            }
            Event::Eof => return Err("the XML needs one complete root element".into()),
            Event::Empty(_) | Event::Comment(_) | Event::Decl(_) | Event::PI(_) => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::json;

    fn post(path: &str, body: &str) -> Result<(String, Value), String> {
        read(
            &http::Request::post(path).body(()).unwrap().into_parts().0,
            body,
        )
    }

    #[test]
    fn the_path_and_the_body_become_one_request() {
        let body = "<R xmlns='x'> <Changes><Change><Value>&#34;a &amp; b&quot;</Value></Change></Changes><Comment/></R>";
        let expected = json::parse(r#"{"Id": "Z1", "Changes": [{"Value": "\"a & b\""}]}"#).unwrap();
        assert_eq!(
            post("/2013-04-01/hostedzone/Z1/rrset/", body),
            Ok(("ChangeResourceRecordSets".to_owned(), expected))
        );
        assert_eq!(
            post("/2013-04-01/healthcheck", "").unwrap().0,
            "POST /2013-04-01/healthcheck"
        );
    }

    #[test]
    fn malformed_or_oversized_xml_is_rejected() {
        let deep = "<a>".repeat(13) + &"</a>".repeat(13);
        let long = format!("<a>{}</a>", "<b></b>".repeat(MAX_ELEMENTS));
        for body in [
            "<a>",
            "</a>",
            "<a></b>",
            "<a>&x;</a>",
            "<!DOCTYPE a><a></a>",
            "<a></a><a></a>",
            &deep,
            &long,
        ] {
            assert!(post("/2013-04-01/hostedzone", body).is_err(), "{body:.40}");
        }
    }
}
