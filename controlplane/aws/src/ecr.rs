//! Logins to private Amazon ECR registries.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde_json::json;
use tokio::sync::Mutex;

use crate::api::ECR;
use crate::{Cache, Client, Error, Expiring};

pub const USER: &str = "AWS";
/// AWS reports 12 hours. A shorter lifetime also replaces the token of a revoked session or a changed instance profile.
const MAX_LIFETIME: Duration = Duration::from_hours(1);
/// More than AWS has.
const MAX_REGIONS: usize = 100;

/// Returns the region of an ECR registry. Any other host returns `None`, and must never receive an ECR password.
#[must_use]
pub fn region(host: &str) -> Option<&str> {
    let (["dkr", "ecr" | "ecr-fips", region, "amazonaws", "com"]
    | ["dkr", "ecr", region, "amazonaws", "com", "cn"]
    | ["dkr-ecr" | "dkr-ecr-fips", region, "on", "aws"]) =
        Vec::from_iter(host.split('.').skip(1))[..]
    else {
        return None;
    };
    let (account, _) = host.split_once('.')?;
    let is_account = account.len() == 12 && account.bytes().all(|byte| byte.is_ascii_digit());
    (is_account && crate::is_region(region)).then_some(region)
}

/// One password for each region. It opens every registry there that the caller may read.
#[derive(Debug, Clone, Default)]
pub struct Logins {
    client: Client,
    regions: Arc<Mutex<BTreeMap<String, Arc<Cache<String>>>>>,
}

impl Logins {
    #[must_use]
    pub fn new(client: Client) -> Self {
        Self {
            client,
            regions: Arc::default(),
        }
    }

    /// # Errors
    /// Fails without credentials, or without the permission `ecr:GetAuthorizationToken`.
    pub async fn password(&self, region: &str) -> Result<String, Error> {
        let cache = {
            let mut regions = self.regions.lock().await;
            if regions.len() >= MAX_REGIONS {
                regions.clear();
            }
            Arc::clone(regions.entry(region.to_owned()).or_default())
        };
        let now = SystemTime::now();
        Ok(cache
            .get(now, Box::pin(self.fetch(region, now)))
            .await?
            .value)
    }

    async fn fetch(&self, region: &str, now: SystemTime) -> Result<Expiring<String>, Error> {
        let response = self
            .client
            .in_region(region)
            .call(ECR, "GetAuthorizationToken", &json!({}))
            .await?;
        let data = &response["authorizationData"][0];
        let parse = || {
            let login =
                String::from_utf8(STANDARD.decode(data["authorizationToken"].as_str()?).ok()?)
                    .ok()?;
            let expires_at = UNIX_EPOCH
                .checked_add(Duration::try_from_secs_f64(data["expiresAt"].as_f64()?).ok()?)?;
            Some(Expiring {
                value: login.split_once(':')?.1.to_owned(),
                expires_at: expires_at.min(now + MAX_LIFETIME),
            })
        };
        parse().ok_or_else(|| Error::invalid("ecr:GetAuthorizationToken returned no token"))
    }
}
