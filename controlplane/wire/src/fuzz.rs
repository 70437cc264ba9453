//! Fuzz targets for everything that a server decodes before or after it checks a signature.

use std::time::SystemTime;

use http::request::Parts;
use roadstead_proto::ecs::{CreateServiceRequest, RegisterTaskDefinitionRequest, RunTaskRequest};

use crate::data_channel::DataChannel;
use crate::json::{self, Value};
use crate::protocol::{self, Protocol};
use crate::signature::Signature;
use crate::{Fault, WireResponse, cbor, foreign, request, yaml};

const DEFINITION: &str = r#"{"family": "web", "cpu": "256", "containerDefinitions": [{"name": "a", "memory": 1e2, "essential": true,
    "environment": [{"name": "A", "value": "\u00e9\ud83d\ude00"}], "dockerLabels": {"a": null}, "portMappings": [{"containerPort": 80}]}]}"#;

/// Parses a method, a target and headers on one line each, then an empty line and the body.
fn split_request(input: &[u8]) -> Option<(Parts, &[u8])> {
    let end = input.windows(2).position(|pair| pair == b"\n\n")?;
    let mut lines = std::str::from_utf8(&input[..end]).ok()?.lines();
    let mut request = http::Request::builder()
        .method(lines.next()?)
        .uri(lines.next()?);
    for (name, value) in lines.filter_map(|line| line.split_once(": ")) {
        request = request.header(name, value);
    }
    Some((request.body(()).ok()?.into_parts().0, &input[end + 2..]))
}

fn decode(input: &Value) {
    drop(request::read::<RegisterTaskDefinitionRequest>(input));
    drop(request::read::<CreateServiceRequest>(input));
    drop(request::read::<RunTaskRequest>(input));
}

/// Errors quote the request, and must still be well-formed.
fn assert_is_well_formed(protocol: Protocol, fault: Fault) {
    let answer = WireResponse {
        protocol,
        operation: None,
        outcome: Err(fault),
        request_id: "1",
    };
    let body = answer.write().into_body();
    match protocol {
        Protocol::Json => drop(serde_json::from_slice::<serde_json::Value>(&body).unwrap()),
        Protocol::Cbor => drop(cbor::parse(&body).unwrap()),
        Protocol::Query | Protocol::Ec2 | Protocol::RestXml | Protocol::S3 => {
            let mut reader = quick_xml::Reader::from_str(std::str::from_utf8(&body).unwrap());
            while reader.read_event().unwrap() != quick_xml::events::Event::Eof {}
        }
    }
}

#[test]
fn fuzz_aws_requests() {
    let signed = |service: &str, line: &str, body: &str| {
        let credential = format!("Credential=A/20260102/us-east-1/{service}/aws4_request");
        format!("{line}\nhost: a\nx-amz-date: 20260102T030405Z\nauthorization: AWS4-HMAC-SHA256 {credential}, SignedHeaders=host;x-amz-date, Signature=00\n\n{body}").into_bytes()
    };
    let cbor_head = "POST\n/service/GraniteServiceVersion20100801/operation/PutMetricData\nsmithy-protocol: rpc-v2-cbor\n\n";
    let seeds = [
        signed("ecs", "POST\n/\nx-amz-target: AmazonEC2ContainerServiceV20141113.RegisterTaskDefinition", DEFINITION),
        signed("ec2", "POST\n/", "Action=DescribeVpcs&Version=2016-11-15&Filter.1.Name=a%20b&Filter.1.Value.2=c+d"),
        signed("iam", "POST\n/", "Action=TagRole&Version=2010-05-08&Tags.member.1.Key=a&Map.entry.1.key=b&Map.entry.1.value=c"),
        signed("elasticfilesystem", "DELETE\n/2015-02-01/resource-tags/fs-1?tagKeys=a&tagKeys=b", "{}"),
        signed("scheduler", "POST\n/schedules/a%2Fb?groupName=c", r#"{"State": "ENABLED"}"#),
        signed("route53", "POST\n/2013-04-01/hostedzone/Z1/rrset/", "<R xmlns='x'><Changes><Change><Value>&#34;a &amp;<![CDATA[b]]></Value></Change></Changes><Comment/></R>"),
        signed("s3", "GET\n/bucket/key", ""),
        b"GET\n/?Action=GetCallerIdentity&Version=2011-06-15&X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=A%2F20260102%2Fr%2Fsts%2Faws4_request\
          &X-Amz-Date=20260102T030405Z&X-Amz-Expires=60&X-Amz-SignedHeaders=host&X-Amz-Signature=00\nhost: a\n\n".to_vec(),
        [cbor_head.as_bytes(), &cbor::write(&serde_json::from_str(DEFINITION).unwrap())].concat(),
        DataChannel::default().output(br#"{"cols": 80, "rows": 24}"#, 1),
    ];
    roadstead_fuzz::run(&seeds, |input| {
        drop(DataChannel::default().receive(input, 0));
        let Some((head, body)) = split_request(input) else {
            return;
        };
        drop(foreign::rejection(&head, &|_| true));
        if let Ok(signature) = Signature::read(&head, body) {
            assert!(!signature.matches("secret"));
            drop(signature.out_of_time(SystemTime::UNIX_EPOCH));
        }
        match protocol::read(&head, body) {
            Ok(call) => decode(&call.input),
            Err(fault) => assert_is_well_formed(protocol::of(&head), fault),
        }
    });
}

#[test]
fn fuzz_json_and_yaml() {
    let seeds = [
        DEFINITION,
        "family: web\nx: &a {memory: 0x10, cpu: 1_0, b: ~}\ncontainerDefinitions:\n  - <<: *a\n    name: 'a'\n    command: [\"b\", .5]\n",
        "services:\n  web:\n    ports: !reset []\n    environment: !override\n      A: |+\n        b\n---\na: >-\n  b\n",
    ];
    roadstead_fuzz::run_text(&seeds, |text| {
        drop(yaml::compose::parse(text));
        if let Ok(value) = json::parse(text).or_else(|_| yaml::parse(text)) {
            decode(&value);
        }
    });
}
