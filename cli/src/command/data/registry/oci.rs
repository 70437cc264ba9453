//! Connects to a repository of the cluster's registry.

use roadstead_aws::http;
use roadstead_base::connection::Connection;
use roadstead_base::error::Error;
use roadstead_client::http::Trust;
use roadstead_client::proto::console::{
    GetRegistryLoginRequest, RegistryLogin, image_registry_rpc,
};
use roadstead_client::registry::RemoteRepository;

/// Returns the address and credentials of the cluster's registry.
pub(crate) async fn login(connection: &Connection) -> Result<RegistryLogin, Error> {
    let ask = async |host| {
        let request = GetRegistryLoginRequest { host };
        connection
            .call(image_registry_rpc::GetRegistryLogin, &request)
            .await
    };

    // The address contains the server's host, which is known only after a server has answered.
    let assumed = connection.host();
    let login = ask(assumed.clone()).await?;
    match connection.host() {
        answered if answered == assumed => Ok(login),
        answered => ask(answered).await,
    }
}

pub(crate) fn repository(login: &RegistryLogin, name: &str) -> anyhow::Result<RemoteRepository> {
    // A registry with its own domain can have a public certificate, so the system's authorities stay trusted.
    let authority = reqwest::Certificate::from_pem_bundle(login.authority().as_bytes())?;
    let client = http::client_with(Trust::HostAnd(authority))
        .no_proxy()
        .build()?;
    let origin = format!("https://{}", login.address());
    Ok(RemoteRepository::with_password(
        client,
        &origin,
        name,
        login.username(),
        login.password(),
    ))
}
