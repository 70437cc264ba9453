//! Selects the listener of a connection and of each request, where several listeners share a port.
//!
//! The local address narrows the choice. A TLS connection then belongs to the listener of its server name (SNI), and a request to the
//! listener of its `Host`. Each listener keeps its own access rules, so they are checked for every request.

use std::sync::Arc;

use http::request;

use super::headers;
use super::refusal::Refusal;
use crate::addresses::covers;
use crate::client::{Accepted, Client};
use crate::routing::without_root;
use crate::socket::Socket;
use crate::table::{ClientProtocol, Listener, Restrictions, RoutingTable};
use crate::tls::Tls;

/// Returns the listener whose protocol a new connection uses, or `None` if no listener admits it.
pub(crate) fn for_connection<'t>(
    table: &'t RoutingTable,
    accepted: &mut Accepted,
    stream: &Socket,
) -> Option<&'t Listener> {
    let (port, arrival) = (accepted.listener.port, &mut accepted.arrival);
    let first = table.listener(port)?;
    let Some(shared_port) = table.shared_ports.get(&port) else {
        return first.access.admits(arrival.source).then_some(first);
    };
    arrival.local = Some(stream.as_ref().local_addr().ok()?.ip().to_canonical());
    let listeners = table.listeners_on(port);
    let reachable = shared_port.reachable(arrival.local);
    let mut reachable = reachable.map(|position| &*listeners[position]);
    let default = reachable.clone().next()?;
    arrival.select(&default.identity);
    reachable
        .any(|listener| listener.access.admits(arrival.source))
        .then_some(default)
}

/// Returns the TLS settings for the server name of a connection to a shared port, or `None` if its listener does not admit the client.
pub(crate) fn for_server_name(accepted: &mut Accepted, name: Option<&str>) -> Option<Tls> {
    let table = accepted.shared.table.load();
    let (port, arrival) = (accepted.listener.port, &mut accepted.arrival);
    let default = table.find(port, &arrival.listener)?;
    let claimant = table.shared_ports.get(&port).and_then(|shared_port| {
        let position = shared_port.claimant(arrival.local, without_root(name?))?;
        Some(&*table.listeners_on(port)[position])
    });
    let listener = claimant.unwrap_or(default);
    let ClientProtocol::Https(tls) = &listener.speaks else {
        return None;
    };
    arrival.select(&listener.identity);
    listener.access.admits(arrival.source).then(|| tls.clone())
}

/// Points `client` at the listener of a request, and applies that listener's restrictions. `client` is a copy for this request,
/// so a change does not affect the connection.
pub(super) fn for_request(
    client: &mut Arc<Client>,
    head: &mut request::Parts,
) -> Result<(), Refusal> {
    let table = client.shared.table.load();
    let first = table.listener(client.listener.port);
    let is_only_listener = |first: &Listener| {
        !table.shared_ports.contains_key(&first.port)
            && Arc::ptr_eq(&first.identity, &client.arrival.listener)
    };
    if !client.arrival.is_selected && first.is_none_or(is_only_listener) {
        return match first.and_then(|only| only.restrictions.as_deref()) {
            Some(restrictions) => restrict(restrictions, client, head, true),
            None => Ok(()),
        };
    }
    let listener =
        by_host(&table, client, headers::requested_host(head)).ok_or(Refusal::Misdirected)?;
    let is_admitted = listener.access.admits(client.arrival.source);
    let is_own_handshake = Arc::ptr_eq(&client.arrival.listener, &listener.identity);
    if let Some(restrictions) = &listener.restrictions {
        restrict(restrictions, client, head, is_own_handshake)?;
    }
    if !client.arrival.is_selected || !is_own_handshake {
        Arc::make_mut(client).arrival.select(&listener.identity);
    }
    is_admitted.then_some(()).ok_or(Refusal::Forbidden)
}

/// The handshake alone does not enforce a security policy: it may have used another listener, or an earlier policy.
fn restrict(
    restrictions: &Restrictions,
    client: &mut Arc<Client>,
    head: &mut request::Parts,
    is_own_handshake: bool,
) -> Result<(), Refusal> {
    if let (Some(policy), Some(negotiated)) = (&restrictions.tls_policy, client.negotiated)
        && !policy.allows(negotiated, is_own_handshake)
    {
        return Err(Refusal::Misdirected);
    }
    if restrictions.drops_invalid_headers {
        headers::drop_invalid(head);
    }
    if covers(&restrictions.trusted_proxies, client.address)
        && let Some(forwarded) = headers::forwarded_client(head)
    {
        let client = Arc::make_mut(client);
        (client.address, client.port) = (forwarded.ip().to_canonical(), forwarded.port());
    }
    Ok(())
}

/// Returns `None` if the connection cannot serve the listener of `host`.
fn by_host<'t>(table: &'t RoutingTable, client: &Client, host: &str) -> Option<&'t Listener> {
    let (port, local) = (client.listener.port, client.arrival.local);
    let listeners = table.listeners_on(port);
    let (default, claimant) = match table.shared_ports.get(&listeners.first()?.port) {
        // The connection predates the sharing, so its local address is unknown.
        Some(shared_port) if local.is_none() && shared_port.has_addresses() => return None,
        Some(shared_port) => (
            shared_port.reachable(local).next()?,
            shared_port.claimant(local, host),
        ),
        None => (0, None),
    };
    if client.scheme == "http" {
        let listener = &*listeners[claimant.unwrap_or(default)];
        return matches!(listener.speaks, ClientProtocol::Http).then_some(listener);
    }
    let handshake = table.find(port, &client.arrival.listener)?;
    let listener = claimant.map_or(handshake, |position| &*listeners[position]);
    // A client certificate is checked by the listener of the handshake, and means nothing to another.
    let is_verified = std::ptr::eq(listener, handshake)
        || !(listener.verifies_clients || handshake.verifies_clients);
    (is_verified && matches!(listener.speaks, ClientProtocol::Https(_))).then_some(listener)
}

/// Returns the newest version of a request's listener.
pub(crate) fn current<'t>(table: &'t RoutingTable, client: &Client) -> Option<&'t Listener> {
    let port = client.listener.port;
    if client.arrival.is_selected {
        return table.find(port, &client.arrival.listener);
    }
    table.listener(port)
}
