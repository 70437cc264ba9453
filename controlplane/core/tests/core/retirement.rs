//! What a release has registered or built is retired once nothing uses it. Everything else stays.

use std::collections::BTreeMap;
use std::time::Duration;

use roadstead_core::Command;
use roadstead_core::id::Family;
use roadstead_core::registry::garbage;
use roadstead_core::retirement::Retirement;
use roadstead_core::state::document::{DocumentId, DocumentKind};
use roadstead_core::state::release::ReleaseChange;
use serde_json::json;

use crate::world::World;
use crate::world::registry::digest;

fn active_revisions(world: &World) -> Vec<u32> {
    let family = Family::new("blog");
    let active = world
        .state
        .revisions(&family)
        .filter(|revision| revision.active());
    active.map(|revision| revision.id.revision.get()).collect()
}

#[test]
fn a_revision_is_retired_with_its_release_unless_it_is_needed_or_older_than_the_feature() {
    let mut world = World::new(100, 200);
    for number in 1..=24 {
        world.release_image(&format!("blog:{number}"), number > 1);
    }
    let Some(
        stale @ Command::ChangeReleases {
            change: ReleaseChange::RetireRevisions(due),
            ..
        },
    ) = &Retirement::default().decide(&world.state, world.now)
    else {
        panic!("nothing is due");
    };
    assert_eq!(
        Vec::from_iter(due.iter().map(ToString::to_string)),
        ["blog:2", "blog:3", "blog:4"]
    );

    // A rule begins to use one of them before the command is applied.
    let id = DocumentId {
        kind: DocumentKind::EventRule,
        name: "nightly".to_owned(),
    };
    let after = Some(
        json!({"TaskDefinitionArn": "arn:aws:ecs:local:0:task-definition/blog:3"}).to_string(),
    );
    world.must(&Command::ChangeDocument {
        id,
        before: None,
        after,
    });
    world.must(stale);
    assert_eq!(
        active_revisions(&world),
        Vec::from_iter([1, 3].into_iter().chain(5..=24))
    );

    world.forget_releases_and_retire();
    assert_eq!(active_revisions(&world), [1, 3, 24]);
}

#[test]
fn only_the_images_that_ctl_up_has_built_expire_with_their_revisions() {
    let mut world = World::new(100, 200);
    world.create_repository();
    let build_tag = |number: u8| format!("{number:016x}");
    for number in [1, 2, 3, 4, 5] {
        world.push(number, Some(&build_tag(number))).unwrap();
    }
    world.push(6, None).unwrap();
    world.push(16, Some(&build_tag(16))).unwrap();
    world.push(7, Some("v7")).unwrap();

    // The newest revision has image 4 again, and image 5 is named by its tag.
    let by_digest = |number| format!("s1:7480/app@{}", digest(number));
    let images = [1, 2, 4, 7, 16]
        .map(by_digest)
        .into_iter()
        .chain([format!("s1:7480/app:{}", build_tag(5)), by_digest(4)]);
    images.for_each(|image| world.release_image(&image, true));
    world.forget_releases_and_retire();
    world.push(2, Some("keep")).unwrap();

    world.now = world.now.after(Duration::from_hours(2));
    let policy = json!({"rules": [{"rulePriority": 1, "action": {"type": "expire"},
        "selection": {"tagStatus": "any", "countType": "imageCountMoreThan", "countNumber": 100}}]});
    let policies = [("app".to_owned(), serde_json::from_value(policy).unwrap())].into();
    assert_eq!(
        garbage::collect(&world.state, &policies, world.now),
        [],
        "a lifecycle policy decides alone"
    );

    // An index goes first, and then its manifests.
    for _ in 0..2 {
        for change in garbage::collect(&world.state, &BTreeMap::new(), world.now) {
            world.change_registry(change).unwrap();
        }
    }
    let mut expected = [2, 3, 4, 5, 7].map(digest);
    expected.sort();
    assert_eq!(
        Vec::from_iter(
            world.state.registry.repositories["app"]
                .images
                .keys()
                .cloned()
        ),
        expected
    );
}
