//! Registry operations for `ctl`. This file has the settings; `repository` and `image` have the rest.

mod image;
mod repository;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use roadstead_core::state::registry::{Advisories, Bucket, CacheRule, Location, Severity};
use roadstead_core::{ClusterState, Rejection, bucket_url};
use roadstead_proto::console as wire;

use crate::api::aws::ecr::{cache, token};
use crate::api::{Api, operations};
use crate::clock;
use crate::convert::seconds;
use crate::error::ApiError;
use crate::registry::blocking;

operations! {
    [grpc(console::image_registry_rpc)] {
        DescribeRegistry: describe, read(InAnyCluster(Viewer));
        ConfigureRegistry: configure, write(Global(Admin)).direct(OtherEffects);
        GetRegistryLogin: login, read_secret(InAnyCluster(Operator));
        PutAdvisories: put_advisories, write(Global(Admin)).large().direct(OtherEffects);
        PutRepository: repository::put, write(Owner(Operator)).owned_by(on::owner::new_repository);
        ScanImage: image::scan, write(Global(Operator)).direct(OtherEffects);
    }
    [grpc(console::image_registry_rpc), console] {
        ListRepositories: repository::list, read(InAnyCluster(Viewer));
        DeleteRepository: repository::delete, write(Global(Operator)).direct(OtherEffects);
        ListImages: image::list, read(InAnyCluster(Viewer));
        DeleteImage: image::delete, write(Global(Operator)).direct(OtherEffects);
    }
}

async fn describe(
    api: &Api,
    _: wire::DescribeRegistryRequest,
) -> Result<wire::RegistryDescription, ApiError> {
    description(api, api.read().await?).await
}

async fn description(
    api: &Api,
    state: Arc<ClusterState>,
) -> Result<wire::RegistryDescription, ApiError> {
    let settings = Arc::unwrap_or_clone(Arc::clone(&state.registry.settings));
    let cache = |(prefix, rule): (String, CacheRule)| wire::RegistryCache {
        prefix: Some(prefix),
        upstream: Some(rule.upstream),
        secret: rule.secret,
    };
    let advisories = state
        .registry
        .advisories
        .iter()
        .map(|(release, set)| advisory_set(release, set))
        .collect();
    Ok(wire::RegistryDescription {
        address: settings.address,
        addresses: settings.addresses.into_iter().collect(),
        grace_period_seconds: Some(settings.grace_period.as_secs()),
        repair_after_seconds: Some(settings.repair_after.as_secs()),
        refused_severity: settings
            .refused_severity
            .map(|severity| severity.name().to_owned()),
        bucket: settings.bucket.map(|bucket| wire::RegistryBucket {
            url: Some(bucket_url::public(&bucket.url)),
            region: Some(bucket.region),
            secret: Some(bucket.secret),
        }),
        caches: settings.cache_rules.into_iter().map(cache).collect(),
        advisories,
        stored: blocking(move || stored(&state)).await?,
        problems: api.services.registry.problems().await?,
    })
}

fn stored(state: &ClusterState) -> Vec<wire::StoredBlobs> {
    let mut sums: BTreeMap<Location, (u64, u64)> = BTreeMap::new();
    for blob in state.registry.blobs.values() {
        for location in &blob.copies {
            let (count, bytes) = sums.entry(*location).or_default();
            *count += 1;
            *bytes += blob.size;
        }
    }
    sums.into_iter()
        .map(|(at, (count, bytes))| wire::StoredBlobs {
            location: Some(at.to_string()),
            count: Some(count),
            bytes: Some(bytes),
        })
        .collect()
}

fn advisory_set(release: &str, advisories: &Advisories) -> wire::AdvisorySet {
    wire::AdvisorySet {
        release: Some(release.to_owned()),
        count: Some(advisories.count),
        imported_at: Some(seconds(advisories.imported_at)),
    }
}

async fn configure(
    api: &Api,
    request: wire::ConfigureRegistryRequest,
) -> Result<wire::RegistryDescription, ApiError> {
    let state = api.read().await?;
    let refused = request
        .refused_severity
        .as_deref()
        .map(severity)
        .transpose()?;
    let mut bucket = request.bucket.map(|bucket| Bucket {
        url: bucket.url().to_owned(),
        region: bucket.region().to_owned(),
        secret: bucket.secret().to_owned(),
    });
    if let Some(bucket) = &mut bucket {
        api.services.registry.check_bucket(&state, bucket).await?;
        bucket.keep_url_of(state.registry.settings.bucket.as_ref());
    }
    let rule = request.put_cache.map(|rule| {
        (
            rule.prefix().to_owned(),
            CacheRule {
                upstream: rule.upstream().to_owned(),
                secret: rule.secret,
                created_at: clock::now(),
            },
        )
    });
    if let Some((_, rule)) = &rule {
        api.services.registry.upstream_login(&state, rule).await?;
    }
    let configured = api.services.registry.configure(|settings| {
        settings.addresses.extend(
            request
                .add_addresses
                .iter()
                .chain(&request.address)
                .cloned(),
        );
        if let Some(unknown) = request
            .remove_addresses
            .iter()
            .find(|address| !settings.addresses.remove(*address))
        {
            return Err(Rejection::invalid(format!(
                "{unknown} is not an address of the registry; `ctl registry describe` lists them."
            ))
            .into());
        }
        settings.address = request
            .address
            .clone()
            .or(settings.address.take())
            .filter(|address| settings.addresses.contains(address));
        settings.grace_period = request
            .grace_period_seconds
            .map_or(settings.grace_period, Duration::from_secs);
        settings.repair_after = request
            .repair_after_seconds
            .map_or(settings.repair_after, Duration::from_secs);
        settings.refused_severity = refused.unwrap_or(settings.refused_severity);
        settings.bucket = bucket.clone().or(settings.bucket.take());
        settings.cache_rules.extend(rule.clone());
        request
            .remove_cache
            .iter()
            .try_for_each(|prefix| cache::remove(settings, prefix))
    });
    description(api, configured.await?).await
}

fn severity(name: &str) -> Result<Option<Severity>, Rejection> {
    let choices = [
        Some(Severity::Critical),
        Some(Severity::High),
        Some(Severity::Medium),
        Some(Severity::Low),
        None,
    ];
    let found = choices.into_iter().find(|choice| {
        choice
            .map_or("NONE", Severity::name)
            .eq_ignore_ascii_case(name)
    });
    found.ok_or_else(|| {
        Rejection::invalid(format!(
            "The severity must be critical, high, medium, low or none, not {name}."
        ))
    })
}

async fn login(
    api: &Api,
    request: wire::GetRegistryLoginRequest,
) -> Result<wire::RegistryLogin, ApiError> {
    let state = api.read().await?;
    let is_closed = api
        .services
        .registry
        .listening
        .get()
        .is_some_and(|bound| bound.ip().is_loopback());
    if request.host.is_some() && is_closed && state.registry.settings.address.is_none() {
        return Err(Rejection::client("This server accepts pushes from its own host only; set `aws_bind = \"0.0.0.0:7480\"` to allow other hosts.").into());
    }
    let used = request
        .host
        .map(|host| api.services.registry.at_port(&host))
        .unwrap_or_default();
    Ok(wire::RegistryLogin {
        address: Some(
            api.services
                .registry
                .address(&api.context.caller, &used)
                .await?,
        ),
        username: Some(token::USER.to_owned()),
        password: Some(token::issue(api, token::EVERYTHING).await?),
        expires_at: Some(seconds(clock::now().after(token::REGISTRY_TOKEN_LIFETIME))),
        authority: state.trusted_authorities(),
    })
}

async fn put_advisories(
    api: &Api,
    request: wire::PutAdvisoriesRequest,
) -> Result<wire::AdvisorySet, ApiError> {
    let release = api
        .services
        .registry
        .put_advisories(request.advisories.unwrap_or_default().into())
        .await?;
    Ok(advisory_set(
        &release,
        &api.newest().registry.advisories[&release],
    ))
}
