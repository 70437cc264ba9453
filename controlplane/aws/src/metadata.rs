//! EC2's instance metadata service, version 2. There is no default address: the operator must configure one.

use std::net::SocketAddr;
use std::time::Duration;

use reqwest::{Client, RequestBuilder, StatusCode, redirect};

use crate::{Error, InstanceIdentity, SignedIdentity, http};

const TIMEOUT: Duration = Duration::from_secs(3);
const DOCUMENT: &str = "dynamic/instance-identity/document";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Metadata(pub SocketAddr);

impl Metadata {
    /// Returns the item at a path below `/latest/`, or `None` if it does not exist.
    ///
    /// # Errors
    /// Fails if the service is unreachable or does not support IMDSv2.
    pub async fn get(self, path: &str) -> Result<Option<String>, Error> {
        let result = Box::pin(self.request(path)).await;
        result.map_err(|error| {
            Error::Unreachable(format!(
                "cannot read EC2 instance metadata at {}: {error}",
                self.0
            ))
        })
    }

    /// # Errors
    /// Fails if the service has no valid identity document.
    pub async fn identity(self) -> Result<InstanceIdentity, Error> {
        InstanceIdentity::parse(&self.require(DOCUMENT).await?)
    }

    /// # Errors
    /// Fails if the service has no signed identity document.
    pub async fn signed_identity(self) -> Result<SignedIdentity, Error> {
        Ok(SignedIdentity {
            document: self.require(DOCUMENT).await?,
            signature: self.require("dynamic/instance-identity/rsa2048").await?,
        })
    }

    /// Neither a proxy nor the target of a redirect may see the token.
    pub(crate) fn client() -> Result<Client, Error> {
        let client = http::client(None)?.no_proxy().timeout(TIMEOUT);
        Ok(client.redirect(redirect::Policy::none()).build()?)
    }

    async fn require(self, path: &str) -> Result<String, Error> {
        let item = self.get(path).await?;
        item.ok_or_else(|| {
            Error::Invalid(format!("the metadata service at {} has no {path}", self.0))
        })
    }

    async fn request(self, path: &str) -> Result<Option<String>, Error> {
        let client = Self::client()?;
        let base = format!("http://{}/latest", self.0);
        let request = client
            .put(format!("{base}/api/token"))
            .header("content-length", 0);
        let token = fetch(request.header("x-aws-ec2-metadata-token-ttl-seconds", 60)).await?;
        let token = token.ok_or_else(|| Error::invalid("the service does not support IMDSv2"))?;
        fetch(
            client
                .get(format!("{base}/{path}"))
                .header("x-aws-ec2-metadata-token", token),
        )
        .await
    }
}

async fn fetch(request: RequestBuilder) -> Result<Option<String>, Error> {
    let response = request.send().await?;
    match response.status() {
        StatusCode::OK => String::from_utf8(http::read_body(response).await?)
            .map(Some)
            .map_err(Error::invalid),
        StatusCode::NOT_FOUND => Ok(None),
        status => Err(Error::Invalid(format!(
            "{} returned {status}",
            response.url().path()
        ))),
    }
}
