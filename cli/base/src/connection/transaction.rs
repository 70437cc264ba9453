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

    /// Commits the registration of a revision, if there is one, with the call that uses it.
    pub async fn commit_with<Req: Message + Default, Resp: Message + Default>(
        mut self,
        connection: &Connection,
        method: Unary<Req, Resp>,
        request: &Req,
    ) -> Result<Resp, Error> {
        if self.0.is_empty() {
            return connection.call(method, request).await;
        }

        self.add(&method, request);
        let responses = self.send(connection, false).await?;
        Ok(method.decode_response(&responses[1])?)
    }

    /// Returns the revision that the transaction would register, if any.
    pub async fn preview_revision(
        &self,
        connection: &Connection,
    ) -> Result<Option<TaskDefinition>, Error> {
        if self.0.is_empty() {
            return Ok(None);
        }

        let responses = self.dry_run(connection).await?;
        let response = ecs_rpc::RegisterTaskDefinition.decode_response(&responses[0])?;
        Ok(response.task_definition)
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns one encoded response for each call.
    pub async fn commit(&self, connection: &Connection) -> Result<Vec<Bytes>, Error> {
        match self.0.as_slice() {
            [] => Ok(Vec::new()),
            [(path, request)] => Ok(vec![connection.call_encoded(path, request.clone()).await?]),
            _ => self.send(connection, false).await,
        }
    }

    /// Returns the responses without changing anything.
    pub async fn dry_run(&self, connection: &Connection) -> Result<Vec<Bytes>, Error> {
        self.send(connection, true).await
    }

    async fn send(&self, connection: &Connection, dry_run: bool) -> Result<Vec<Bytes>, Error> {
        let calls = self.0.iter().map(|(path, request)| EncodedCall {
            method: Some((*path).to_owned()),
            message: Some(request.to_vec()),
        });
        let request = TransactRequest {
            calls: calls.collect(),
            dry_run: Some(dry_run),
        };

        let results = connection
            .call(console_rpc::Transact, &request)
            .await?
            .results;
        if results.len() != self.0.len() {
            return Err(tonic::Status::internal(
                "the server has not answered every call of a transaction",
            )
            .into());
        }
        Ok(results
            .iter()
            .map(|result| result.message().to_vec().into())
            .collect())
    }
}
