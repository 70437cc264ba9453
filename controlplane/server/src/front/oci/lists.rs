//! Lists of repositories, tags and referrers, in pages.

use http::StatusCode;
use http::header::{CONTENT_TYPE, HeaderName, LINK};
use oci_client::manifest::OCI_IMAGE_INDEX_MEDIA_TYPE;
use roadstead_core::state::document::DocumentKind;
use roadstead_core::state::registry::Digest;
use roadstead_wire::{Fault, encoded};
use serde_json::{Value, json};

use super::{Answer, JSON, OciRequest, answer, parameter, whole};
use crate::registry::Referrers;

impl OciRequest<'_> {
    pub(super) fn catalog(&self) -> Answer {
        let names = self
            .state
            .documents_of(DocumentKind::Repository)
            .map(|(name, _)| name);
        self.page(names.collect(), |page| json!({"repositories": page}))
    }

    pub(super) fn tags(&self) -> Answer {
        let contents = self.state.repository(self.repository)?;
        self.page(
            contents.tags.keys().map(String::as_str).collect(),
            |page| json!({"name": self.repository, "tags": page}),
        )
    }

    pub(super) async fn referrers(&self, subject: &Digest) -> Answer {
        // A 404 would tell the client that there is no such API.
        let contents = self.state.repository(self.repository).unwrap_or_default();
        // Clients do not escape the `+` in a media type, so it is decoded as a space. Media types never contain spaces.
        let wanted = parameter(self.head, "artifactType").map(|text| text.replace(' ', "+"));
        let page = Referrers {
            subject,
            artifact_types: wanted.as_slice(),
            after: parameter(self.head, "last"),
            most: None,
        };
        let (manifests, last) = self
            .registry
            .referrers(&self.state, &contents, page)
            .await?;
        let mut headers = vec![(CONTENT_TYPE, OCI_IMAGE_INDEX_MEDIA_TYPE.to_owned())];
        let filter = wanted.map(|wanted| format!("&artifactType={}", encoded(&wanted)));
        headers.extend(filter.is_some().then(|| {
            (
                HeaderName::from_static("oci-filters-applied"),
                "artifactType".to_owned(),
            )
        }));
        headers.extend(
            last.map(|last| self.next(&format!("last={last}{}", filter.unwrap_or_default()))),
        );
        let index = json!({"schemaVersion": 2, "mediaType": OCI_IMAGE_INDEX_MEDIA_TYPE, "manifests": manifests});
        answer(StatusCode::OK, headers, whole(index.to_string()))
    }

    /// Responds with the `n` names after `last`, sorted case-insensitively.
    fn page(&self, mut names: Vec<&str>, body: impl FnOnce(&[&str]) -> Value) -> Answer {
        let most = parameter(self.head, "n").map_or(Ok(usize::MAX), |text| text.parse());
        let most =
            most.map_err(|_| Fault::new("UNSUPPORTED", "n must be a non-negative integer"))?;
        let key = |name: &str| (name.to_ascii_lowercase(), name.to_owned());
        let last = key(&parameter(self.head, "last").unwrap_or_default());
        names.retain(|name| key(name) > last);
        names.sort_by_cached_key(|name| key(name));
        let (page, rest) = names.split_at(most.min(names.len()));
        let next = page
            .last()
            .filter(|_| !rest.is_empty())
            .map(|last| self.next(&format!("n={most}&last={last}")));
        answer(
            StatusCode::OK,
            next.into_iter().chain([(CONTENT_TYPE, JSON.to_owned())]),
            whole(body(page).to_string()),
        )
    }

    fn next(&self, query: &str) -> (HeaderName, String) {
        (
            LINK,
            format!("<{}?{query}>; rel=\"next\"", self.head.uri.path()),
        )
    }
}
