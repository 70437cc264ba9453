//! Tests that the registry keeps in-use images intact and collects everything else.

use std::collections::BTreeMap;
use std::time::Duration;

use proptest::prelude::*;
use roadstead_core::Command;
use roadstead_core::registry::lifecycle::LifecyclePolicy;
use roadstead_core::registry::{copies, garbage};
use roadstead_core::state::registry::{
    Digest, Location, Reference, Registry, RegistryChange, RepositoryChange, Scan,
};
use roadstead_core::state::service::{ResolvedImage, ServiceUpdate};
use serde_json::{Value, json};

use crate::world::World;
use crate::world::registry::digest;

fn world() -> World {
    let mut world = World::new(100, 200);
    world.create_repository();
    world
}

fn policy(selections: &[Value]) -> LifecyclePolicy {
    let rules = selections.iter().zip(1..).map(|(selection, priority)| json!({"rulePriority": priority, "selection": selection, "action": {"type": "expire"}}));
    let policy: LifecyclePolicy =
        serde_json::from_value(json!({"rules": rules.collect::<Value>()})).expect("it is a policy");
    policy
        .check()
        .map(|()| policy)
        .expect("its rules are sound")
}

fn newest(count: u32) -> Value {
    json!({"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": count})
}

/// Plans garbage collection two hours later, with a policy that keeps one image.
fn garbage(world: &mut World) -> Vec<RegistryChange> {
    world.now = world.now.after(Duration::from_hours(2));
    garbage::collect(
        &world.state,
        &[("app".to_owned(), policy(&[newest(1)]))].into(),
        world.now,
    )
}

fn check_references(registry: &Registry) {
    fn counts<'a>(all: impl IntoIterator<Item = &'a Digest>) -> BTreeMap<&'a Digest, u32> {
        let mut counts = BTreeMap::new();
        all.into_iter()
            .for_each(|digest| *counts.entry(digest).or_default() += 1);
        counts
    }
    let mut named: Vec<_> = registry
        .advisories
        .values()
        .map(|advisories| &advisories.digest)
        .collect();
    for contents in registry.repositories.values() {
        let images = || contents.images.values();
        let links = contents
            .links
            .iter()
            .map(|(digest, link)| (digest, link.references));
        assert_eq!(
            counts(images().flat_map(|image| &image.blobs)),
            links.filter(|(_, count)| *count > 0).collect()
        );
        let children = images()
            .flat_map(|image| &image.children)
            .map(|child| &child.digest);
        assert!(
            children
                .chain(contents.tags.values())
                .all(|digest| contents.images.contains_key(digest))
        );
        named.extend(
            images()
                .flat_map(|image| &image.scan)
                .filter_map(Scan::report)
                .chain(contents.links.keys())
                .chain(contents.images.keys()),
        );
    }
    assert_eq!(
        counts(named),
        registry
            .blobs
            .iter()
            .map(|(digest, blob)| (digest, blob.references))
            .filter(|(_, count)| *count > 0)
            .collect()
    );
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn late_deletions_never_break_an_image_or_remove_a_tag_in_use(
        steps in prop::collection::vec((0..12, 0..3_u8, 0..3_u8, prop::sample::select(&["a", "b", "c"][..])), 0..80),
    ) {
        live_through(steps);
    }
}

fn live_through(steps: Vec<(i32, u8, u8, &str)>) {
    let (mut world, mut decided, mut used) = (world(), Vec::new(), Vec::new());
    let has = |world: &World, tag: &str| {
        world
            .state
            .repository("app")
            .is_ok_and(|contents| contents.tags.contains_key(tag))
    };
    for (step, tens, ones, tag) in steps {
        let number = tens * 10 + ones;
        let mut changes = Vec::new();
        // Rejections are expected.
        match step {
            0..4 => drop(world.push(number, (step > 0).then_some(tag))),
            4 => drop(world.scan(number)),
            5 if has(&world, tag) => {
                world.name_in_a_definition(tag);
                used.push(tag);
            }
            6 => changes
                .push(RepositoryChange::DeleteImage(Reference::Tag(tag.to_owned())).of("app")),
            7 => changes.push(RepositoryChange::DeleteImage(digest(number).into()).of("app")),
            8 => changes.extend([
                RepositoryChange::Unlink(digest(100 + ones)).of("app"),
                RepositoryChange::Untag(tag.to_owned()).of("app"),
            ]),
            9 if !used.is_empty() => {
                changes.push(RepositoryChange::Delete { force: true }.of("app"));
            }
            _ => changes = std::mem::replace(&mut decided, garbage(&mut world)),
        }
        for change in changes {
            drop(world.change_registry(change));
        }
        check_references(&world.state.registry);
        assert!(used.iter().all(|tag| has(&world, tag)));
    }
    assert!(world.replay_equals() && world.restored_equals());
}

#[test]
fn files_go_with_their_blob_but_not_those_of_a_later_push() {
    let files = |world: &World| {
        world
            .state
            .registry
            .blobs
            .iter()
            .map(|(digest, blob)| (blob.id(digest), 1))
            .collect::<BTreeMap<_, _>>()
    };
    let mut world = world();
    world.push(1, None).unwrap();
    let old = files(&world);
    world
        .change_registry(RepositoryChange::DeleteImage(digest(1).into()).of("app"))
        .unwrap();
    assert_eq!(
        garbage::collect(&world.state, &BTreeMap::new(), world.now),
        []
    );
    for _ in 0..2 {
        garbage(&mut world)
            .into_iter()
            .try_for_each(|change| world.change_registry(change))
            .unwrap();
    }
    let behind = world.state.registry.clone();
    world.push(1, None).unwrap();
    let both = files(&world).into_iter().chain(old.clone()).collect();
    for registry in [&behind, &world.state.registry] {
        assert!(
            copies::superfluous(registry, Location::Server(1), &both)
                .into_iter()
                .eq(old.keys())
        );
    }
}

#[test]
fn the_first_rule_that_selects_an_image_decides_and_parts_do_not_count() {
    let mut world = world();
    for (number, tag) in [
        (1, Some("v1")),
        (2, None),
        (3, Some("test")),
        (4, Some("v2")),
        (5, None),
        (15, Some("latest")),
        (25, None),
        (26, None),
    ] {
        world.push(number, tag).unwrap();
        world.now = world.now.after(Duration::from_hours(25));
    }
    let contents = world.state.repository("app").unwrap();
    let expired = |selections: &[Value]| -> Vec<(u8, u32)> {
        policy(selections)
            .expired(&contents, world.now)
            .into_iter()
            .map(|(digest, rule)| (digest.hex().parse().unwrap(), rule))
            .collect()
    };
    assert_eq!(expired(&[newest(3)]), [(1, 1), (2, 1)]);
    let releases = json!({"tagStatus": "tagged", "tagPatternList": ["v*"], "countType": "sinceImagePushed", "countUnit": "days", "countNumber": 6});
    assert_eq!(expired(&[releases, newest(1)]), [(1, 1), (2, 2), (3, 2)]);
    assert_eq!(
        expired(&[
            json!({"tagStatus": "untagged", "countType": "sinceImagePushed", "countUnit": "days", "countNumber": 2})
        ]),
        [(2, 1)]
    );
}

#[test]
fn a_forced_deletion_keeps_the_images_of_a_service_until_it_is_gone() {
    let mut world = world();
    for (number, tag) in [(1, None), (11, Some("live")), (2, Some("old"))] {
        world.push(number, tag).unwrap();
    }
    world.scan(1).unwrap();
    world.name_in_a_definition("live");
    let mut definitions = world.state.task_definitions.iter();
    let (id, user) = definitions
        .find(|(id, _)| id.family.as_str() == "user")
        .unwrap();
    let update = ServiceUpdate {
        task_definition: Some(id.clone()),
        images: vec![ResolvedImage {
            container: user.content.containers[0].name.clone(),
            architecture: None,
            digest: digest(1).to_string(),
        }],
        load_balancers: Some(Vec::new()),
        // Only a rollback pins its images before a task reports them.
        rolls_back: true,
        ..ServiceUpdate::default()
    };
    world.update(0, update);
    let collect = |world: &mut World| {
        for _ in 0..4 {
            world.now = world.now.after(Duration::from_hours(2));
            for change in garbage::collect(&world.state, &BTreeMap::new(), world.now) {
                world.change_registry(change).unwrap();
            }
            check_references(&world.state.registry);
        }
    };

    world
        .change_registry(RepositoryChange::ForceDelete.of("app"))
        .unwrap();
    collect(&mut world);
    world.state.repository("app").unwrap_err();
    let remains = world.state.deleted_repository("app").unwrap();
    assert!(remains.images.keys().eq([&digest(1), &digest(11)]) && remains.tags.is_empty());

    let (id, at) = (world.service(0).id.clone(), world.now);
    world.must(&Command::DeleteService {
        id,
        force: true,
        at,
    });
    collect(&mut world);
    assert!(world.state.registry.repositories.is_empty());
    assert!(world.replay_equals() && world.restored_equals());
}
