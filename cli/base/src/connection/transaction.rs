//! Several calls as one write, so that a rejected command changes nothing.

use roadstead_client::proto::console::{EncodedCall, TransactRequest, console_rpc};
use roadstead_client::proto::ecs::{TaskDefinition, ecs_rpc};
use roadstead_client::proto::rpc::{Message, Unary};
use tonic::codegen::Bytes;

use super::Connection;
use crate::error::Error;

/// Each call sees the changes of the earlier ones.
#[derive(Debug, Default)]
pub struct Transaction(Vec<(&'static str, Bytes)>);

impl Transaction {
    pub fn add<Req: Message + Default, Resp: Message + Default>(
        &mut self,
        method: &Unary<Req, Resp>,
        request: &Req,
    ) {
        self.0.push((method.0.path, method.encode_request(request)));
    }

    /// Commits the registration of a revision, if there is one, with the call that uses it. `revision` is the field that names it.
    pub async fn commit_with<Req: Message + Default, Resp: Message + Default>(
        mut self,
        connection: &Connection,
        method: Unary<Req, Resp>,
        mut request: Req,
        revision: fn(&mut Req) -> &mut Option<String>,
    ) -> Result<Resp, Error> {
        if let Some((path, registration)) = self.0.first().cloned() {
            self.add(&method, &request);
            if let Some(responses) = self.send(connection, false).await? {
                return Ok(method.decode_response(&responses[1])?);
            }

            // Without a transaction, the family could get another revision between the two calls.
            let response = ecs_rpc::RegisterTaskDefinition
                .decode_response(&connection.call_encoded(path, registration).await?)?;
            *revision(&mut request) = response
                .task_definition
                .and_then(|definition| definition.task_definition_arn);
        }
        connection.call(method, &request).await
    }

    /// Returns the revision that the transaction registers, if any. A server before version 0.5.0 registers it at once.
    pub async fn preview_revision(
        &mut self,
        connection: &Connection,
    ) -> Result<Option<TaskDefinition>, Error> {
        if self.0.is_empty() {
            return Ok(None);
        }

        let responses = match self.dry_run(connection).await? {
            Some(responses) => responses,
            None => std::mem::take(self).commit(connection).await?,
        };
        let response = ecs_rpc::RegisterTaskDefinition.decode_response(&responses[0])?;
        Ok(response.task_definition)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns one encoded response for each call. Servers before version 0.5.0 get the calls one by one.
    pub async fn commit(&self, connection: &Connection) -> Result<Vec<Bytes>, Error> {
        if self.0.len() > 1
            && let Some(responses) = self.send(connection, false).await?
        {
            return Ok(responses);
        }

        let mut responses = Vec::new();
        for (path, request) in &self.0 {
            responses.push(connection.call_encoded(path, request.clone()).await?);
        }
        Ok(responses)
    }

    /// Returns the responses without changing anything, or `None` if the server is too old for that.
    pub async fn dry_run(&self, connection: &Connection) -> Result<Option<Vec<Bytes>>, Error> {
        self.send(connection, true).await
    }

    async fn send(
        &self,
        connection: &Connection,
        dry_run: bool,
    ) -> Result<Option<Vec<Bytes>>, Error> {
        let calls = self.0.iter().map(|(path, request)| EncodedCall {
            method: Some((*path).to_owned()),
            message: Some(request.to_vec()),
        });
        let request = TransactRequest {
            calls: calls.collect(),
            dry_run: Some(dry_run),
        };

        let results = match connection.call(console_rpc::Transact, &request).await {
            Err(Error::Rejected { exception, .. }) if exception == "Unimplemented" => {
                return Ok(None);
            }
            response => response?.results,
        };
        if results.len() != self.0.len() {
            return Err(tonic::Status::internal(
                "the server has not answered every call of a transaction",
            )
            .into());
        }
        Ok(Some(
            results
                .iter()
                .map(|result| result.message().to_vec().into())
                .collect(),
        ))
    }
}
