//! Detects a request's protocol, service and operation.

use http::request::Parts;

use crate::json::{self, Value};
use crate::rest_json::{self, efs, scheduler};
use crate::signature::scope;
use crate::{Fault, cbor, form, route53, s3, unsupported};

/// The encoding of a service's requests and responses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Protocol {
    /// JSON, with the operation in a header.
    Json,
    /// Form-encoded requests and XML responses.
    Query,
    /// EC2's variant of `Query`, with different XML element names.
    Ec2,
    /// CBOR, with the operation in the path.
    Cbor,
    /// XML, with the operation in the method and path.
    RestXml,
    /// S3's variant of `RestXml`.
    S3,
}

/// A supported AWS service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Service {
    Ecs,
    Iam,
    Sts,
    ElasticLoadBalancing,
    Acm,
    SecretsManager,
    Ssm,
    Logs,
    Ec2,
    Ecr,
    ApplicationAutoScaling,
    CloudWatch,
    CloudMap,
    Route53,
    AutoScaling,
    CodeDeploy,
    Waf,
    Kms,
    Sns,
    Events,
    Scheduler,
    Efs,
    CloudFormation,
    /// Only the calls that stage a template.
    S3,
}

/// The marker that identifies each service's requests: the operation's prefix in `X-Amz-Target` or the path, or a
/// form's API version.
const SERVICES: [(Service, Protocol, &str); 29] = [
    (Service::CloudFormation, Protocol::Query, "2010-05-15"),
    (Service::S3, Protocol::S3, s3::SCOPE),
    (Service::Efs, Protocol::Json, efs::SCOPE),
    (Service::Sns, Protocol::Query, "2010-03-31"),
    (Service::Events, Protocol::Json, "AWSEvents"),
    (Service::Scheduler, Protocol::Json, scheduler::SCOPE),
    (Service::Kms, Protocol::Json, "TrentService"),
    (Service::Waf, Protocol::Json, "AWSWAF_20190729"),
    (Service::Waf, Protocol::Cbor, "AWSWAF_20190729"),
    (Service::CodeDeploy, Protocol::Json, "CodeDeploy_20141006"),
    (Service::CodeDeploy, Protocol::Cbor, "CodeDeploy_20141006"),
    (Service::Route53, Protocol::RestXml, route53::VERSION),
    (Service::AutoScaling, Protocol::Query, "2011-01-01"),
    (
        Service::Ecs,
        Protocol::Json,
        "AmazonEC2ContainerServiceV20141113",
    ),
    (Service::Iam, Protocol::Query, "2010-05-08"),
    (Service::Sts, Protocol::Query, "2011-06-15"),
    (Service::ElasticLoadBalancing, Protocol::Query, "2015-12-01"),
    (Service::Acm, Protocol::Json, "CertificateManager"),
    (Service::SecretsManager, Protocol::Json, "secretsmanager"),
    (Service::Ssm, Protocol::Json, "AmazonSSM"),
    (Service::Logs, Protocol::Json, "Logs_20140328"),
    (Service::Ec2, Protocol::Ec2, "2016-11-15"),
    (
        Service::Ecr,
        Protocol::Json,
        "AmazonEC2ContainerRegistry_V20150921",
    ),
    (
        Service::ApplicationAutoScaling,
        Protocol::Json,
        "AnyScaleFrontendService",
    ),
    // Each generation of CloudWatch clients uses a different protocol.
    (
        Service::CloudWatch,
        Protocol::Json,
        "GraniteServiceVersion20100801",
    ),
    (
        Service::CloudWatch,
        Protocol::Cbor,
        "GraniteServiceVersion20100801",
    ),
    (Service::CloudWatch, Protocol::Query, "2010-08-01"),
    (
        Service::CloudMap,
        Protocol::Json,
        "Route53AutoNaming_v20170314",
    ),
    (
        Service::CloudMap,
        Protocol::Cbor,
        "Route53AutoNaming_v20170314",
    ),
];

/// A parsed API call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Call {
    pub service: Service,
    pub operation: String,
    pub input: Value,
}

impl Service {
    /// Returns the service's name in credential scopes and AWS tools.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Ecs => "ecs",
            Self::Iam => "iam",
            Self::Sts => "sts",
            Self::ElasticLoadBalancing => "elasticloadbalancing",
            Self::Acm => "acm",
            Self::SecretsManager => "secretsmanager",
            Self::Ssm => "ssm",
            Self::Logs => "logs",
            Self::Ec2 => "ec2",
            Self::Ecr => "ecr",
            Self::ApplicationAutoScaling => "application-autoscaling",
            Self::CloudWatch => "monitoring",
            Self::CloudMap => "servicediscovery",
            Self::Route53 => "route53",
            Self::CodeDeploy => "codedeploy",
            Self::Waf => "wafv2",
            Self::Efs => efs::SCOPE,
            Self::Kms => "kms",
            Self::Sns => "sns",
            Self::Events => "events",
            Self::Scheduler => scheduler::SCOPE,
            Self::AutoScaling => "autoscaling",
            Self::CloudFormation => "cloudformation",
            Self::S3 => s3::SCOPE,
        }
    }

    /// Returns the service's XML namespace.
    pub(crate) fn namespace(self) -> &'static str {
        match self {
            Self::Ecs
            | Self::Acm
            | Self::SecretsManager
            | Self::Ssm
            | Self::Logs
            | Self::Ecr
            | Self::CloudMap
            | Self::Route53
            | Self::CodeDeploy
            | Self::Waf
            | Self::Kms
            | Self::Efs
            | Self::Events
            | Self::Scheduler
            | Self::S3
            | Self::ApplicationAutoScaling => "",
            Self::Ec2 => "http://ec2.amazonaws.com/doc/2016-11-15/",
            Self::CloudWatch => "http://monitoring.amazonaws.com/doc/2010-08-01/",
            Self::AutoScaling => "http://autoscaling.amazonaws.com/doc/2011-01-01/",
            Self::CloudFormation => "http://cloudformation.amazonaws.com/doc/2010-05-15/",
            Self::Sns => "http://sns.amazonaws.com/doc/2010-03-31/",
            Self::Iam => "https://iam.amazonaws.com/doc/2010-05-08/",
            Self::Sts => "https://sts.amazonaws.com/doc/2011-06-15/",
            Self::ElasticLoadBalancing => {
                "http://elasticloadbalancing.amazonaws.com/doc/2015-12-01/"
            }
        }
    }
}

/// Detects a request's protocol, which is also used for its response or error.
#[must_use]
pub fn of(request: &Parts) -> Protocol {
    let header = |name: &str| {
        let value = request.headers.get(name);
        value.and_then(|value| value.to_str().ok())
    };
    if scope(request).is_some_and(|service| service == s3::SCOPE) {
        return Protocol::S3;
    }
    if header("smithy-protocol").is_some_and(|name| name == "rpc-v2-cbor") {
        return Protocol::Cbor;
    }
    if request.headers.contains_key("x-amz-target") || rest_json::service(request).is_some() {
        return Protocol::Json;
    }
    if request.uri.path().split('/').nth(1) == Some(route53::VERSION) {
        return Protocol::RestXml;
    }
    // Before the body is read, only the credential scope distinguishes EC2 from Query.
    let query = request.uri.query().unwrap_or_default();
    let scope = header("authorization").unwrap_or(query);
    if scope.contains("/ec2/aws4_request") || scope.contains("%2Fec2%2Faws4_request") {
        Protocol::Ec2
    } else {
        Protocol::Query
    }
}

/// Parses a request into an API call.
///
/// # Errors
/// Returns AWS's error for an unknown operation or a malformed body.
pub fn read(request: &Parts, body: &[u8]) -> Result<Call, Fault> {
    let protocol = of(request);
    let text =
        || std::str::from_utf8(body).map_err(|_| malformed(protocol, "it is not valid UTF-8"));
    let (mark, operation, input) = match (protocol, rest_json::service(request)) {
        (Protocol::RestXml, _) => {
            let (operation, input) =
                route53::read(request, text()?).map_err(|what| malformed(protocol, &what))?;
            (route53::VERSION.to_owned(), operation, input)
        }
        (Protocol::S3, _) => {
            let (operation, input) =
                s3::read(request, body).map_err(|what| malformed(protocol, what))?;
            (s3::SCOPE.to_owned(), operation.to_owned(), input)
        }
        (Protocol::Cbor, _) => {
            let parts: Vec<&str> = request.uri.path().split('/').collect();
            let ["", "service", mark, "operation", operation] = parts[..] else {
                return Err(malformed(protocol, "its path names no operation"));
            };
            let input = cbor::parse(body).map_err(|what| malformed(protocol, &what))?;
            (mark.to_owned(), operation.to_owned(), input)
        }
        (Protocol::Json, Some((scope, routes))) => {
            let (operation, input) = rest_json::read(routes, request, text()?)
                .map_err(|what| malformed(protocol, &what))?;
            (scope.to_owned(), operation, input)
        }
        (Protocol::Json, None) => {
            let target = request.headers.get("x-amz-target");
            let target = target.and_then(|target| target.to_str().ok());
            let (mark, operation) = target
                .and_then(|target| target.split_once('.'))
                .unwrap_or_default();
            let text = text()?;
            let input = if text.trim().is_empty() {
                Value::Members(Vec::new())
            } else {
                json::parse(text).map_err(|what| malformed(protocol, &what))?
            };
            (mark.to_owned(), operation.to_owned(), input)
        }
        (Protocol::Query | Protocol::Ec2, _) => {
            let text = text()?;
            // A few clients send parameters in the query string.
            let text = if text.is_empty() {
                request.uri.query().unwrap_or_default()
            } else {
                text
            };
            let mut input = form::parse(text).map_err(|what| malformed(protocol, &what))?;
            let mut take = |name: &str| {
                let at = input.iter().position(|(other, _)| other == name)?;
                match input.remove(at).1 {
                    Value::Text(text) => Some(text),
                    _ => None,
                }
            };
            let (version, action) = (take("Version"), take("Action"));
            let (version, action) = (version.unwrap_or_default(), action.unwrap_or_default());
            // Remove any signature parameters.
            input.retain(|(name, _)| !name.starts_with("X-Amz-"));
            (version, action, Value::Members(input))
        }
    };
    let known = |(_, of, own): &&(_, Protocol, &str)| *of == protocol && *own == mark;
    let service = SERVICES.iter().find(known).map(|(service, _, _)| *service);
    let service = service.ok_or_else(|| {
        let name = scope(request).unwrap_or_else(|| mark.clone());
        unserved(protocol, unsupported::message(&name))
    })?;
    Ok(Call {
        service,
        operation,
        input,
    })
}

/// Returns the error for an unsupported operation. It is never a 5xx, which clients would retry for minutes.
#[must_use]
pub fn unknown(protocol: Protocol, service: &str, operation: &str) -> Fault {
    let mut text = format!("Roadstead does not serve {operation} of {service}.");
    if operation == "RunInstances" {
        text += " Remove the instance, or create it in AWS with a second Terraform provider. Instead of a bastion, use `ctl exec` or \
                 `ctl port-forward`. Tasks need no NAT instance. To add capacity, run `ctl host add`.";
    }
    unserved(protocol, text)
}

fn unserved(protocol: Protocol, text: String) -> Fault {
    let code = match protocol {
        Protocol::Json | Protocol::Cbor => "UnknownOperationException",
        Protocol::Query | Protocol::Ec2 | Protocol::RestXml | Protocol::S3 => "InvalidAction",
    };
    Fault::new(code, text)
}

pub(crate) fn is_served(scope: &str) -> bool {
    SERVICES.iter().any(|(service, ..)| service.name() == scope)
}

fn malformed(protocol: Protocol, what: &str) -> Fault {
    let code = match protocol {
        Protocol::Json | Protocol::Cbor => "SerializationException",
        Protocol::Query | Protocol::Ec2 => "MalformedQueryString",
        Protocol::RestXml => "InvalidInput",
        Protocol::S3 => "InvalidRequest",
    };
    Fault::new(code, format!("The request cannot be read: {what}."))
}

#[cfg(test)]
mod tests {
    use http::Request;

    use super::*;

    fn call(request: Request<&str>) -> Result<Call, Fault> {
        let (parts, body) = request.into_parts();
        read(&parts, body.as_bytes())
    }

    #[test]
    fn json_names_its_operation_in_a_header() {
        let request = |target: &str, body| {
            let request = Request::post("/").header("x-amz-target", target);
            call(request.body(body).unwrap())
        };
        let listed = request("AmazonEC2ContainerServiceV20141113.ListClusters", "").unwrap();
        assert_eq!(
            (listed.service, listed.operation.as_str()),
            (Service::Ecs, "ListClusters")
        );
        let unknown = request("DynamoDB_20120810.ListTables", "{}").unwrap_err();
        assert_eq!(unknown.code, "UnknownOperationException");
        let broken = request("AmazonEC2ContainerServiceV20141113.ListClusters", "{").unwrap_err();
        assert_eq!(broken.code, "SerializationException");
    }

    #[test]
    fn efs_names_it_in_the_method_and_path() {
        let signed =
            "AWS4-HMAC-SHA256 Credential=A/20260102/us-east-1/elasticfilesystem/aws4_request";
        let request = Request::delete("/2015-02-01/resource-tags/fs-1?tagKeys=a&tagKeys=b");
        let untag = call(request.header("authorization", signed).body("").unwrap()).unwrap();
        assert_eq!(untag.operation, "UntagResource");
        let expected = r#"{"ResourceId": "fs-1", "TagKeys": ["a", "b"]}"#;
        assert_eq!(untag.input, json::parse(expected).unwrap());
    }

    #[test]
    fn a_form_names_it_in_a_parameter() {
        let request = |body| call(Request::post("/").body(body).unwrap());
        let get_role =
            request("Action=GetRole&Version=2010-05-08&RoleName=web&X-Amz-Date=1").unwrap();
        assert_eq!(
            (get_role.service, get_role.operation.as_str()),
            (Service::Iam, "GetRole")
        );
        let name = Value::Text("web".to_owned());
        let members = vec![("RoleName".to_owned(), name)];
        assert_eq!(get_role.input, Value::Members(members));
        let signed = "AWS4-HMAC-SHA256 Credential=A/20260102/us-east-1/ec2/aws4_request";
        let vpcs = Request::post("/").header("authorization", signed.as_bytes());
        let body = "Action=DescribeVpcs&Version=2016-11-15";
        let vpcs = vpcs.body(body).unwrap();
        assert_eq!(call(vpcs).unwrap().service, Service::Ec2);
        let unknown = request("Action=ListQueues&Version=2012-11-05").unwrap_err();
        assert_eq!(unknown.code, "InvalidAction");
    }
}
