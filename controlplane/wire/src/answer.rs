//! Serializes responses and errors in the request's protocol.

use http::Response;
use http::header::{CONTENT_TYPE, HeaderName, HeaderValue};
use serde_json::{Value, json};

use crate::fault::Fault;
use crate::protocol::{Protocol, Service};
use crate::{cbor, s3, xml};

/// A response before serialization.
#[derive(Debug)]
pub struct WireResponse<'a> {
    pub protocol: Protocol,
    /// The requested operation, if known.
    pub operation: Option<(Service, &'a str)>,
    /// The response as JSON, which JSON clients receive unchanged.
    pub outcome: Result<String, Fault>,
    pub request_id: &'a str,
}

/// The error codes that keep their `Exception` suffix in the Query protocol.
const LONG_CODES: [&str; 3] = [
    "ExpiredTokenException",
    "AlreadyExistsException",
    "InsufficientCapabilitiesException",
];
/// Carries the legacy error code for services that migrated from the Query protocol.
const QUERY_ERROR: HeaderName = HeaderName::from_static("x-amzn-query-error");

fn read(answer: &str) -> Value {
    serde_json::from_str(answer).expect("answers are written as JSON")
}

impl WireResponse<'_> {
    /// Builds the HTTP response.
    #[must_use]
    pub fn write(&self) -> Response<Vec<u8>> {
        let (content_type, body) = match self.protocol {
            Protocol::Json => ("application/x-amz-json-1.1", self.json().into_bytes()),
            Protocol::Query | Protocol::RestXml => ("text/xml", self.xml().into_bytes()),
            Protocol::Ec2 => ("text/xml;charset=UTF-8", self.ec2().into_bytes()),
            Protocol::S3 => (
                "application/xml",
                s3::write(self.outcome.as_deref().map(read)).into_bytes(),
            ),
            Protocol::Cbor => ("application/cbor", self.cbor()),
        };
        let mut response = Response::new(body);
        if let Err(fault) = &self.outcome {
            *response.status_mut() = fault.status;
        }
        let headers = response.headers_mut();
        headers.insert(CONTENT_TYPE, HeaderValue::from_static(content_type));
        if self.protocol == Protocol::Cbor {
            let name = HeaderName::from_static("smithy-protocol");
            headers.insert(name, HeaderValue::from_static("rpc-v2-cbor"));
        }
        if let (Err(fault), Some((Service::CloudWatch, _))) = (&self.outcome, self.operation)
            && let Ok(error) = HeaderValue::from_str(&format!("{};Sender", fault.code))
        {
            headers.insert(QUERY_ERROR, error);
        }
        if let Ok(id) = HeaderValue::from_str(self.request_id) {
            headers.insert(HeaderName::from_static("x-amzn-requestid"), id);
        }
        response
    }

    fn json(&self) -> String {
        match &self.outcome {
            Ok(text) => text.clone(),
            Err(fault) => json!({"__type": fault.code, "message": fault.message}).to_string(),
        }
    }

    fn cbor(&self) -> Vec<u8> {
        match &self.outcome {
            Ok(text) => cbor::write(&read(text)),
            Err(fault) => cbor::write(&json!({"__type": fault.code, "message": fault.message})),
        }
    }

    /// EC2 has no result element around a response's fields, and has its own error format.
    fn ec2(&self) -> String {
        let mut text = String::new();
        let id = json!(self.request_id);
        match (&self.outcome, self.operation) {
            (Ok(answer), Some((service, operation))) => {
                text += &format!("<{operation}Response xmlns=\"{}\">", service.namespace());
                xml::element("requestId", &id, xml::Lists::Items, &mut text);
                for (name, value) in read(answer).as_object().into_iter().flatten() {
                    xml::element(name, value, xml::Lists::Items, &mut text);
                }
                text += &format!("</{operation}Response>");
            }
            (Err(fault), _) => {
                let error = json!({"Error": {"Code": fault.code, "Message": fault.message}});
                text += "<Response>";
                xml::element("Errors", &error, xml::Lists::Items, &mut text);
                xml::element("RequestID", &id, xml::Lists::Items, &mut text);
                text += "</Response>";
            }
            (Ok(_), None) => {}
        }
        text
    }

    fn xml(&self) -> String {
        let mut text = String::new();
        let id = json!(self.request_id);
        match (&self.outcome, self.operation) {
            (Ok(answer), Some((Service::Route53, operation))) => {
                xml::element(
                    &format!("{operation}Response"),
                    &read(answer),
                    xml::Lists::Singular,
                    &mut text,
                );
            }
            (Ok(answer), Some((service, operation))) => {
                text += &format!("<{operation}Response xmlns=\"{}\">", service.namespace());
                xml::element(
                    &format!("{operation}Result"),
                    &read(answer),
                    xml::Lists::Members,
                    &mut text,
                );
                let id = json!({"RequestId": id});
                xml::element("ResponseMetadata", &id, xml::Lists::Members, &mut text);
                text += &format!("</{operation}Response>");
            }
            (Err(fault), _) => {
                let short = fault.code.strip_suffix("Exception");
                let short = short.filter(|_| !LONG_CODES.contains(&fault.code.as_str()));
                let code = short.unwrap_or(&fault.code);
                let side = if fault.status.is_server_error() {
                    "Receiver"
                } else {
                    "Sender"
                };
                let error = json!({"Type": side, "Code": code, "Message": fault.message});
                text += "<ErrorResponse>";
                xml::element("Error", &error, xml::Lists::Members, &mut text);
                xml::element("RequestId", &id, xml::Lists::Members, &mut text);
                text += "</ErrorResponse>";
            }
            (Ok(_), None) => {}
        }
        text
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn write(protocol: Protocol, outcome: Result<Value, Fault>) -> (u16, String) {
        let answer = WireResponse {
            protocol,
            operation: Some((Service::Sts, "GetCallerIdentity")),
            outcome: outcome.map(|value| value.to_string()),
            request_id: "1",
        };
        let response = answer.write();
        let status = response.status().as_u16();
        let body = String::from_utf8(response.into_body()).unwrap();
        (status, body)
    }

    #[test]
    fn each_protocol_has_its_own_form() {
        let account = || Ok(json!({"Account": "000000000000"}));
        assert_eq!(
            write(Protocol::Json, account()),
            (200, r#"{"Account":"000000000000"}"#.to_owned())
        );
        assert_eq!(
            write(Protocol::Query, account()).1,
            "<GetCallerIdentityResponse xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\"><GetCallerIdentityResult>\
             <Account>000000000000</Account></GetCallerIdentityResult><ResponseMetadata><RequestId>1</RequestId>\
             </ResponseMetadata></GetCallerIdentityResponse>"
        );
        let fault = || Err(Fault::new("NoSuchEntityException", "a < b"));
        assert_eq!(
            write(Protocol::Json, fault()),
            (
                400,
                r#"{"__type":"NoSuchEntityException","message":"a < b"}"#.to_owned()
            )
        );
        assert_eq!(
            write(Protocol::Query, fault()).1,
            "<ErrorResponse><Error><Code>NoSuchEntity</Code><Message>a &lt; b</Message><Type>Sender</Type></Error>\
             <RequestId>1</RequestId></ErrorResponse>"
        );
        let zones = Ok(json!({"zoneSet": [{"zoneName": "a"}], "nextToken": null}));
        assert_eq!(
            write(Protocol::Ec2, zones).1,
            "<GetCallerIdentityResponse xmlns=\"https://sts.amazonaws.com/doc/2011-06-15/\"><requestId>1</requestId>\
             <zoneSet><item><zoneName>a</zoneName></item></zoneSet></GetCallerIdentityResponse>"
        );
        assert_eq!(
            write(Protocol::Ec2, fault()).1,
            "<Response><Errors><Error><Code>NoSuchEntityException</Code><Message>a &lt; b</Message></Error></Errors>\
             <RequestID>1</RequestID></Response>"
        );
    }
}
