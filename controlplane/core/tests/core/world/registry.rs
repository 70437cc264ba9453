//! Pushes to the repository `app`, whose images and layers are numbers.

use std::sync::Arc;

use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::registry::{
    Bucket, CacheRule, Child, Digest, Image, Location, RegistryChange, RegistrySettings,
    RepositoryChange, Scan, Severity,
};
use roadstead_core::{Command, Rejection};

use super::World;
use super::setup::definition;

pub(crate) fn digest(number: u8) -> Digest {
    Digest::of_hex(&format!("{number:064}")).expect("it has 64 digits")
}

impl World {
    pub(crate) fn create_repository(&mut self) {
        let id = DocumentId {
            kind: DocumentKind::Repository,
            name: "app".to_owned(),
        };
        self.must(&Command::ChangeDocument {
            id,
            before: None,
            after: Some("{}".to_owned()),
        });
        let after = Arc::new(RegistrySettings {
            addresses: ["s1:7480".to_owned()].into(),
            ..RegistrySettings::default()
        });
        self.change_registry(RegistryChange::Configure {
            before: Arc::default(),
            after,
        })
        .expect("nothing was set before");
    }

    pub(crate) fn change_registry(&mut self, change: RegistryChange) -> Result<(), Rejection> {
        self.apply(&Command::ChangeRegistry {
            change,
            at: self.now,
        })
    }

    fn keep_blob(&mut self, digest: &Digest) -> Result<(), Rejection> {
        self.change_registry(RegistryChange::ReserveBlob {
            digest: digest.clone(),
            size: 1,
        })?;
        let blob = self.state.registry.blobs[digest].id(digest);
        self.change_registry(RegistryChange::AddCopies {
            blob,
            locations: vec![Location::Server(1), Location::Server(2)],
        })
    }

    /// Pushes image `number`. Images below 10 use two of four layers. Images 10 to 19 are indexes of `number - 10`, and
    /// higher ones are referrers of `number - 10`.
    pub(crate) fn push(&mut self, number: u8, tag: Option<&str>) -> Result<(), Rejection> {
        let mut image = Image::default();
        match number {
            ..10 => image.blobs = vec![digest(100 + number % 4), digest(100 + number % 3)],
            10..20 => {
                image.children = vec![Child {
                    digest: digest(number - 10),
                    platform: Some("linux/amd64".to_owned()),
                }];
            }
            20.. => image.subject = Some(digest(number - 10)),
        }
        for blob in &image.blobs {
            self.keep_blob(blob)?;
            self.change_registry(RepositoryChange::Link(blob.clone()).of("app"))?;
        }
        self.keep_blob(&digest(number))?;
        self.change_registry(
            RepositoryChange::PutImage {
                digest: digest(number),
                image: image.into(),
                tag: tag.map(str::to_owned),
                may_move: true,
            }
            .of("app"),
        )
    }

    pub(crate) fn scan(&mut self, number: u8) -> Result<(), Rejection> {
        let (release, advisories, report) = (
            "Debian:12".to_owned(),
            digest(200 + number % 2),
            digest(210 + number % 3),
        );
        self.keep_blob(&advisories)?;
        self.keep_blob(&report)?;
        self.change_registry(RegistryChange::PutAdvisories {
            release: release.clone(),
            digest: advisories.clone(),
            count: 1,
        })?;
        let scan = Scan::Complete {
            at: self.now,
            release,
            advisories,
            report,
            counts: [(Severity::High, 1)].into(),
        };
        self.change_registry(
            RepositoryChange::SetScan {
                image: digest(number),
                scan,
            }
            .of("app"),
        )
    }

    pub(crate) fn name_in_a_definition(&mut self, tag: &str) {
        let mut definition = definition("user", 0);
        definition.containers[0].image = format!("s1:7480/app:{tag}");
        self.must(&Command::RegisterTaskDefinition {
            definition,
            at: self.now,
        });
    }

    pub(crate) fn keep_images(&mut self) -> Result<(), Rejection> {
        self.create_repository();
        for (number, tag) in [(1, None), (11, Some("latest")), (21, None)] {
            self.push(number, tag)?;
        }
        self.scan(1)?;
        let before = Arc::clone(&self.state.registry.settings);
        let after = RegistrySettings {
            refused_severity: Some(Severity::Critical),
            bucket: Some(Bucket {
                url: "https://s3.example/images".to_owned(),
                region: "us-east-1".to_owned(),
                secret: "s3".to_owned(),
            }),
            cache_rules: [(
                "hub".to_owned(),
                CacheRule {
                    upstream: "hub.example".to_owned(),
                    secret: None,
                    created_at: self.now,
                },
            )]
            .into(),
            ..RegistrySettings::clone(&before)
        };
        self.change_registry(RegistryChange::Configure {
            before,
            after: after.into(),
        })
    }
}
