//! Applies changes to the image registry.

use crate::state::ClusterState;
use crate::state::registry::scan::Advisories;
use crate::state::registry::{
    Contents, Edit, Reference, Registry, RegistryChange, RepositoryChange, document,
};
use crate::{Event, Rejection, Timestamp};

impl ClusterState {
    pub(super) fn change_registry(
        &mut self,
        change: RegistryChange,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        // The copy is cheap, and a rejection drops it.
        let mut registry = self.registry.clone();
        let mut pushed = None;
        match change {
            RegistryChange::Configure { before, after } => {
                self.check_removed_addresses_unused(&after)?;
                registry.configure(&before, after)?;
            }
            RegistryChange::ReserveBlob { digest, size } => registry.reserve(digest, size, at),
            RegistryChange::AddCopies { blob, locations } => {
                registry.add_copies(&blob, locations, at)?;
            }
            RegistryChange::RemoveCopy { blob, location } => {
                registry.remove_copy(&blob, location)?;
            }
            RegistryChange::CollectBlobs(digests) => registry.collect(&digests, at),
            RegistryChange::PutAdvisories {
                release,
                digest,
                count,
            } => {
                registry.put_advisories(
                    release,
                    Advisories {
                        digest,
                        count,
                        imported_at: at,
                    },
                )?;
            }
            RegistryChange::Repository(name, change) => {
                if let RepositoryChange::PutImage { digest, tag, .. } = &change {
                    let references = tag
                        .iter()
                        .cloned()
                        .map(Reference::Tag)
                        .chain([Reference::Digest(digest.clone())]);
                    pushed = Some((name.clone(), Vec::from_iter(references)));
                }
                self.change_repository(&mut registry, name, change, at)?;
            }
        }
        self.registry = registry;
        if let Some((repository, references)) = pushed {
            self.retry_services_with_image(&repository, &references);
        }
        Ok(vec![Event::RegistryChanged])
    }

    fn change_repository(
        &mut self,
        registry: &mut Registry,
        name: String,
        change: RepositoryChange,
        at: Timestamp,
    ) -> Result<(), Rejection> {
        let is_collection = matches!(
            change,
            RepositoryChange::ExpireImages(_) | RepositoryChange::CollectLinks(_)
        );
        let remains = self.deleted_repository(&name).filter(|_| is_collection);
        let is_deleted = remains.is_some() || change == RepositoryChange::ForceDelete;

        let edit = Edit {
            contents: remains.map_or_else(|| self.repository(&name), Ok)?,
            state: self,
            registry,
            name: &name,
            at,
        };
        let contents = edit.apply(change)?;

        if is_deleted || contents.is_none() {
            self.documents.remove(&document(&name));
        }
        match contents.filter(|contents| !is_deleted || *contents != Contents::default()) {
            Some(contents) => registry.repositories.insert(name, contents),
            None => registry.repositories.remove(&name),
        };
        Ok(())
    }
}
