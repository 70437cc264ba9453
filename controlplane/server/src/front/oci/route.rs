//! Parses request paths. Repository names can contain slashes, so a path is parsed from the end.

use http::StatusCode;
use roadstead_core::Rejection;
use roadstead_core::state::registry::{Digest, check_repository_name};
use roadstead_wire::Fault;

pub(super) struct Route<'a> {
    pub(super) repository: &'a str,
    pub(super) resource: Resource<'a>,
}

pub(super) enum Resource<'a> {
    Base,
    Catalog,
    Tags,
    Manifest(&'a str),
    Referrers(Digest),
    Blob(Digest),
    Uploads,
    Upload(&'a str),
}

impl<'a> Route<'a> {
    pub(super) fn from_path(path: &'a str) -> Result<Self, Fault> {
        let parts: Vec<_> = path
            .strip_prefix("/v2/")
            .unwrap_or_default()
            .rsplitn(3, '/')
            .collect();
        let unknown = || {
            Fault::new("UNSUPPORTED", "the registry has no such path")
                .with_status(StatusCode::NOT_FOUND)
        };
        let (repository, resource) = match parts[..] {
            [""] => ("", Resource::Base),
            ["_catalog"] => ("", Resource::Catalog),
            ["list", "tags", name] => (name, Resource::Tags),
            [reference, "manifests", name] => (name, Resource::Manifest(reference)),
            [text, "referrers", name] => (name, Resource::Referrers(digest(text)?)),
            ["uploads", "blobs", name] => (name, Resource::Uploads),
            [text, "blobs", name] => (name, Resource::Blob(digest(text)?)),
            [id, "uploads", before] => (
                before.strip_suffix("/blobs").ok_or_else(unknown)?,
                if id.is_empty() {
                    Resource::Uploads
                } else {
                    Resource::Upload(id)
                },
            ),
            _ => return Err(unknown()),
        };
        if !matches!(resource, Resource::Base | Resource::Catalog) {
            check_repository_name(repository)
                .map_err(|rejection| Fault::new("NAME_INVALID", rejection.message))?;
        }
        Ok(Self {
            repository,
            resource,
        })
    }
}

pub(super) fn digest(text: &str) -> Result<Digest, Fault> {
    text.replace("%3A", ":")
        .parse()
        .map_err(|rejection: Rejection| Fault::new("DIGEST_INVALID", rejection.message))
}
