//! Finds the host's outbound interface, whose MTU containers use.
//!
//! A larger MTU would rely on ICMP "fragmentation needed" messages, which are often lost. Connections would then hang
//! on their first large packet.

use crate::route_table;

/// Returns the interface of the default route with the lowest metric, if any.
pub(super) fn default_interface() -> Option<String> {
    let mut routes = route_table::read().ok()?.into_iter();
    Some(
        routes
            .find(|route| route.destination.prefix_len() == 0)?
            .interface,
    )
}
