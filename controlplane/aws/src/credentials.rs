//! An access key, and the forms in which AWS returns one.

use std::fmt;
use std::time::SystemTime;

use serde_json::Value as Json;

use crate::{Error, Expiring};

#[derive(Clone, PartialEq, Eq)]
pub struct Credentials {
    pub access_key: String,
    pub secret_key: String,
    pub session_token: Option<String>,
}

impl fmt::Debug for Credentials {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.access_key)
    }
}

impl Credentials {
    /// Reads temporary credentials, given the field names of the key, the secret, the token and the expiry time.
    pub(crate) fn from_response(
        response: &Json,
        names: [&str; 4],
    ) -> Result<Expiring<Self>, Error> {
        let [
            Some(access_key),
            Some(secret_key),
            Some(token),
            Some(expiry),
        ] = names.map(|name| response[name].as_str())
        else {
            return Err(Error::invalid("the response contains no credentials"));
        };
        Ok(Expiring {
            value: Self {
                access_key: access_key.to_owned(),
                secret_key: secret_key.to_owned(),
                session_token: Some(token.to_owned()),
            },
            expires_at: parse_time(expiry)?,
        })
    }
}

pub(crate) fn parse_time(text: &str) -> Result<SystemTime, Error> {
    humantime::parse_rfc3339(text)
        .map_err(|_| Error::Invalid(format!("'{text:.50}' is not a time in UTC")))
}
