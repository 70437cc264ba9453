//! Receives the HTTP requests that an agent relays from its containers over gRPC.

use std::net::SocketAddr;

use http::{HeaderName, HeaderValue, Request};
use roadstead_core::id::ContainerInstanceId;
use roadstead_proto::agent::{ContainerRequest, ContainerResponse, HttpHeader};
use tonic::Status;

use crate::access::permission::Origin;
use crate::api::Api;
use crate::session::ContainerRequests;

#[tonic::async_trait]
impl ContainerRequests for Api {
    async fn answer(&self, request: ContainerRequest) -> Result<ContainerResponse, Status> {
        let unfit = |_| Status::invalid_argument("it is not a valid HTTP request");
        let mut http = Request::builder()
            .method(request.method.as_str())
            .uri(&request.target);
        for header in &request.headers {
            let name = HeaderName::try_from(&header.name).map_err(|error| unfit(error.into()))?;
            let value =
                HeaderValue::from_bytes(&header.value).map_err(|error| unfit(error.into()))?;
            http = http.header(name, value);
        }
        let (head, ()) = http.body(()).map_err(unfit)?.into_parts();
        let address = request.address.parse();
        let address =
            address.map_err(|_| Status::invalid_argument("address must be an IP address"))?;
        let from = Origin {
            address: SocketAddr::new(address, 0),
            // The agent's connection is secure.
            secure: true,
        };
        let instance = ContainerInstanceId::new(request.container_instance_id);
        let answered = super::answer(self, &instance, from, head, request.body).await;
        let (head, body) = answered.into_parts();
        let headers = head.headers.iter().map(|(name, value)| HttpHeader {
            name: name.to_string(),
            value: value.as_bytes().to_vec(),
        });
        Ok(ContainerResponse {
            status: head.status.as_u16().into(),
            headers: headers.collect(),
            body,
        })
    }
}
