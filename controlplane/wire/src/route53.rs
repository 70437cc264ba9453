//! Route 53's protocol: the method and path name the operation, and the body is XML.

use http::request::Parts;

use crate::encoding::decoded;
use crate::form;
use crate::json::Value;
use crate::xml::{self, Element};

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
    let root = xml::read(body, MAX_DEPTH, MAX_ELEMENTS).map_err(|error| error.to_string())?;
    if let Some((_, Value::Members(root))) = root.map(field) {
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

/// A self-closing element counts as absent.
fn field(element: Element) -> (String, Value) {
    let children = element.children.into_iter();
    let children = Vec::from_iter(children.filter(|child| !child.is_self_closing).map(field));
    let value = if LISTS.contains(&element.name.as_str()) {
        Value::List(children.into_iter().map(|(_, value)| value).collect())
    } else if children.is_empty() {
        Value::Text(element.text)
    } else {
        Value::Members(children)
    };
    (element.name, value)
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
