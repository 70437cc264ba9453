//! Expands `[[ADDRESS:]PUBLISHED:]TARGET[/PROTOCOL]`, and validates the long syntax.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use serde_json::{Value, json};

use super::Object;

/// Returns one entry for each container port.
pub(super) fn expand(text: &str) -> Result<Vec<Value>, String> {
    let (ports, protocol) = text.split_once('/').unwrap_or((text, "tcp"));
    let (host, targets) = ports.rsplit_once(':').unwrap_or(("", ports));
    let (address, published) = host.rsplit_once(':').unwrap_or(("", host));
    let targets = range(targets)?;
    let mut template = Object::new();
    template.insert(
        "host_ip".to_owned(),
        json!(address.trim_matches(['[', ']'])),
    );
    template.insert("published".to_owned(), json!(published));
    template.insert("protocol".to_owned(), json!(protocol));
    complete(&mut template)?;
    // A single container port keeps its range of host ports, which means any free one of them.
    let mut host_ports = None;
    if targets.len() > 1 && !published.is_empty() {
        let ports = range(published)?;
        if ports.len() != targets.len() {
            return Err(format!("the port ranges in {text} differ in length"));
        }
        host_ports = Some(ports);
    }
    let mut entries = Vec::new();
    for target in targets {
        let mut entry = template.clone();
        entry.insert("target".to_owned(), json!(target));
        if let Some(port) = host_ports.as_mut().and_then(Iterator::next) {
            entry.insert("published".to_owned(), json!(port.to_string()));
        }
        entries.push(Value::Object(entry));
    }
    Ok(entries)
}

pub(super) fn complete(port: &mut Object) -> Result<(), String> {
    if let Some(target) = port.get("target").and_then(Value::as_str) {
        let target = number(target)?;
        port.insert("target".to_owned(), json!(target));
    }
    port.retain(|_, value| value.as_str() != Some(""));
    if let Some(Value::String(published)) = port.get_mut("published") {
        let (first, last) = range(published)?.into_inner();
        *published = if first == last {
            first.to_string()
        } else {
            format!("{first}-{last}")
        };
    }
    if let Some(address) = port.get("host_ip").and_then(Value::as_str)
        && address.parse::<IpAddr>().is_err()
    {
        return Err(format!("{address} is not an IP address"));
    }
    let protocol = port
        .get("protocol")
        .and_then(Value::as_str)
        .unwrap_or("tcp")
        .to_ascii_lowercase();
    if !matches!(protocol.as_str(), "tcp" | "udp" | "sctp") {
        return Err(format!("expected tcp, udp or sctp, found {protocol:?}"));
    }
    port.insert("protocol".to_owned(), json!(protocol));
    port.entry("mode").or_insert(json!("ingress"));
    Ok(())
}

fn range(text: &str) -> Result<RangeInclusive<u16>, String> {
    let (first, last) = text.split_once('-').unwrap_or((text, text));
    let ports = number(first)?..=number(last)?;
    if ports.start() > ports.end() {
        return Err(format!("the port range {text} ends before it starts"));
    }
    Ok(ports)
}

fn number(text: &str) -> Result<u16, String> {
    text.parse()
        .map_err(|_| format!("expected a port number up to 65535, found {text:?}"))
}
