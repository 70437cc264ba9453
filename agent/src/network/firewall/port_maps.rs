//! Adds and deletes the map elements of host ports through netlink, which saves a process for each start and stop.

use std::io;

use netlink_sys::Socket;
use nix::libc::NETLINK_NETFILTER;

use super::script::{Ports, map};
use crate::network::netlink::{self, ACK, IPV4, attribute, message, text};
use crate::task::{Binding, Protocol};

/// `NFNL_MSG_BATCH_…`, and their `nfgenmsg` for nftables.
const BEGIN: u16 = 16;
const END: u16 = 17;
const NFTABLES: [u8; 4] = [0, 0, 0, 10];
/// `NFT_MSG_NEWSETELEM` and `NFT_MSG_DELSETELEM`.
const ADD: u16 = 0x0a0c;
const DELETE: u16 = 0x0a0e;
/// Attributes (`NFTA_…`). The highest bit marks a nested one.
const TABLE: u16 = 1;
const SET: u16 = 2;
const ELEMENTS: u16 = 0x8003;
const ELEMENT: u16 = 0x8001;
const KEY: u16 = 0x8001;
const DATA: u16 = 0x8002;
const VALUE: u16 = 1;

/// Keeps its socket open, because closing one waits until the kernel has freed the deleted elements.
#[derive(Debug, Default)]
pub(super) struct PortMaps(Option<Socket>);

impl PortMaps {
    pub(super) async fn open(&mut self, table: &str, ports: &Ports) -> io::Result<()> {
        for ((protocol, from), (address, to)) in ports {
            let target = [&address.octets()[..], &to.to_be_bytes(), &[0; 2]].concat();
            let data = attribute(DATA, &attribute(VALUE, &target));
            self.commit(transaction(ADD, table, *protocol, *from, &data))
                .await?;
        }
        Ok(())
    }

    /// Succeeds if the port or its table is already gone.
    pub(super) async fn close(&mut self, table: &str, port: &Binding) -> io::Result<()> {
        match self
            .commit(transaction(
                DELETE,
                table,
                port.protocol,
                port.host_port,
                &[],
            ))
            .await
        {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(()),
            other => other,
        }
    }

    /// A failed transaction can have several responses, so its socket is not used again.
    async fn commit(&mut self, transaction: Vec<u8>) -> io::Result<()> {
        let socket = self
            .0
            .take()
            .map_or_else(|| netlink::connect(NETLINK_NETFILTER), Ok)?;
        // The call blocks during another program's transaction.
        let commit = move || netlink::ask(&socket, &transaction, |_| ()).map(|()| socket);
        self.0 = Some(roadstead_client::spawn_blocking(commit).await??);
        Ok(())
    }
}

fn transaction(kind: u16, table: &str, protocol: Protocol, port: u16, data: &[u8]) -> Vec<u8> {
    let key = attribute(KEY, &attribute(VALUE, &port.to_be_bytes()));
    let elements = attribute(ELEMENTS, &attribute(ELEMENT, &[&key, data].concat()));
    let (table, set) = (text(TABLE, table), text(SET, map(protocol)));
    [
        message(BEGIN, 0, &[&NFTABLES]),
        message(kind, ACK, &[&IPV4, &table, &set, &elements]),
        message(END, 0, &[&NFTABLES]),
    ]
    .concat()
}
