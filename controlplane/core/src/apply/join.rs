//! Creates and deletes join tokens, and admits and dismisses servers.

use std::sync::Arc;

use imbl::OrdMap;

use crate::advice::DELETE_TOKENS;
use crate::id::JoinTokenId;
use crate::state::ClusterState;
use crate::state::join::{JoinToken, Server};
use crate::{Event, Rejection, Timestamp};

/// Sanity limit on the number of live tokens.
const MAX_TOKENS: usize = 1_000;

impl ClusterState {
    pub(crate) fn create_join_token(
        &mut self,
        token: JoinToken,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        let live = self
            .join_tokens
            .iter()
            .filter(|(_, token)| token.expires_at > at);
        let mut live: OrdMap<_, _> = live
            .map(|(id, token)| (id.clone(), Arc::clone(token)))
            .collect();
        if live.len() >= MAX_TOKENS {
            return Err(Rejection::client(format!(
                "There are 1000 join tokens already. {DELETE_TOKENS}"
            )));
        }
        if self.join_tokens.contains_key(&token.id) {
            return Err(Rejection::stale(format!("token {} exists", token.id)));
        }
        let id = token.id.clone();
        live.insert(id.clone(), Arc::new(token));
        self.join_tokens = live;
        Ok(vec![Event::JoinTokenCreated(id)])
    }

    pub(crate) fn delete_join_token(&mut self, id: &JoinTokenId) -> Result<Vec<Event>, Rejection> {
        match self.join_tokens.remove(id) {
            Some(_) => Ok(vec![Event::JoinTokenDeleted(id.clone())]),
            None => Err(Rejection::client(format!("Join token {id} was not found."))),
        }
    }

    pub(crate) fn admit_server(
        &mut self,
        server: Server,
        above: u64,
    ) -> Result<Vec<Event>, Rejection> {
        if self.admitted(&server.admission).is_some() {
            return Ok(Vec::new());
        }
        let highest = self.servers.get_max().map_or(0, |(id, _)| *id);
        let id = highest.max(above) + 1;
        self.servers.insert(id, Arc::new(server));
        Ok(vec![Event::ServerAdmitted(id)])
    }

    pub(crate) fn dismiss_server(&mut self, id: u64) -> Vec<Event> {
        match self.servers.get_mut(&id).map(Arc::make_mut) {
            Some(server) if !server.dismissed => {
                server.dismissed = true;
                vec![Event::ServerDismissed(id)]
            }
            Some(_) | None => Vec::new(),
        }
    }
}
