//! Credentials in a bucket's URL.

use std::time::Duration;

use roadstead_core::state::document::backup_schedule::{Destination, Schedule, ScheduleKey};
use roadstead_core::state::registry::Bucket;
use roadstead_core::state::volume::{Store, VolumeChange};
use roadstead_proto::console::backups_rpc::PutBackupSchedule;
use roadstead_proto::console::image_registry_rpc::ConfigureRegistry;
use roadstead_proto::console::logs_rpc::PutLogArchive;
use roadstead_proto::console::volumes_rpc::{GetSnapshotBucket, PutSnapshotBucket};
use roadstead_proto::console::{
    ConfigureRegistryRequest, GetSnapshotBucketRequest, LogArchive, PutBackupScheduleRequest,
    RegistryBucket, SnapshotBucket,
};

use super::server::Server;
use crate::backup::schedule;
use crate::clock;
use crate::store::document;

const URL: &str = "http://me:hunter2@127.0.0.1:1/shop";
const PUBLIC_URL: &str = "http://127.0.0.1:1/shop";

#[tokio::test]
async fn a_password_in_a_new_bucket_url_is_rejected_and_not_repeated() {
    let server = Server::start().await;
    let registry = ConfigureRegistryRequest {
        bucket: Some(RegistryBucket {
            url: Some(URL.into()),
            ..Default::default()
        }),
        ..Default::default()
    };
    let backups = PutBackupScheduleRequest {
        every_seconds: Some(3600),
        passphrase: Some("passphrase".into()),
        destination: Some(URL.into()),
        ..Default::default()
    };
    let snapshots = SnapshotBucket {
        url: Some(URL.into()),
        ..Default::default()
    };
    let logs = LogArchive {
        url: Some(URL.into()),
        ..Default::default()
    };
    for error in [
        server
            .grpc(&ConfigureRegistry.0, &registry)
            .await
            .unwrap_err(),
        server
            .grpc(&PutBackupSchedule.0, &backups)
            .await
            .unwrap_err(),
        server
            .grpc(&PutSnapshotBucket.0, &snapshots)
            .await
            .unwrap_err(),
        server.grpc(&PutLogArchive.0, &logs).await.unwrap_err(),
    ] {
        let message = error.message();
        assert!(
            message.contains("without a user, password") && !message.contains("hunter2"),
            "{message}"
        );
    }
}

#[tokio::test]
async fn a_stored_password_is_not_shown() {
    let server = Server::start().await;
    let stored = Bucket {
        url: URL.into(),
        region: "us-east-1".into(),
        secret: "key".into(),
    };
    let change = VolumeChange::SetBucket(Some(stored.clone()));
    server.api.command(change.at(clock::now())).await.unwrap();
    let described = server
        .grpc(&GetSnapshotBucket.0, &GetSnapshotBucketRequest {})
        .await
        .unwrap();
    assert_eq!(described.url(), PUBLIC_URL);
    let name = server
        .api
        .newest()
        .store_name(&Store::Bucket(stored.clone()));
    assert_eq!(name, format!("bucket {PUBLIC_URL}"));

    let mut written_back = Bucket {
        url: PUBLIC_URL.into(),
        ..stored.clone()
    };
    written_back.keep_url_of(Some(&stored));
    assert_eq!(written_back, stored);

    let backups = Schedule {
        hosts: Vec::new(),
        server: None,
        every: Duration::from_hours(1),
        destination: Destination::Bucket {
            url: stored.url,
            region: stored.region,
            secret: stored.secret,
        },
        keep: 1,
        logs: false,
        registry: false,
        volumes: false,
        key: ScheduleKey::Recipient(String::new()),
        last: Some((clock::now(), format!("{URL}/roadstead/backups/a.tar.age"))),
        failure: Some((clock::now(), format!("Bucket {URL} cannot be used"))),
    };
    let written = document::change(&server.api, schedule::NAME, |_, _| {
        Ok(Some(backups.clone()))
    });
    let state = written.await.unwrap();
    let text = format!("{:?}", schedule::described(&state, schedule::NAME).unwrap());
    assert!(
        text.contains(PUBLIC_URL) && !text.contains("hunter2"),
        "{text}"
    );
}
