//! The control plane derives a site's listeners, and a preview's restrictions.

use roadstead_core::release::variables::secrets;
use roadstead_core::state::keys::ReleaseKey;
use roadstead_core::state::principal::Principal;
use roadstead_core::state::release::ProjectId;
use serde_json::{Value, json};

use super::delegation::rejects;
use super::fixture::{File, Fixture};

const OFFICE: &str = "203.0.113.0/24";

/// The services have no tasks, so their releases need no host.
fn project(name: &str, allowed: &[&str], mut site: Value) -> File {
    let (web, admin) = (format!("{name}-web"), format!("{name}-admin"));
    site["routes"] = json!([
        {"service": "web", "hosts": ["shop.example"], "port": 80},
        {"service": "admin", "hosts": ["admin.shop.example"], "port": 80, "access": {"allowed": allowed}},
    ]);
    File::new(&format!("{web}=app:1 {admin}=app:1"))
        .set("/spec/project/name", json!(name))
        .set("/spec/services/0/desiredCount", json!(0))
        .set("/spec/services/1/desiredCount", json!(0))
        .set("/spec/site", json!(site.to_string()))
}

fn preview() -> File {
    project(
        "shop-pr",
        &[],
        json!({"preview": "pr", "production": "shop"}),
    )
    .set("/spec/project/previewOf", json!("shop"))
    .set("/cluster", json!("dev"))
    .set("/spec/createCluster", json!(true))
    .set("/includeDefinitions", json!(true))
}

#[tokio::test]
async fn a_preview_in_another_cluster_is_restricted_and_keeps_its_password() {
    let fixture = Fixture::with(project("shop", &[OFFICE], json!({}))).await;
    let again = fixture.submit(project("shop", &[OFFICE], json!({}))).await;
    assert_eq!(again.unwrap().release, None);

    let plan = fixture.submit(preview()).await.unwrap();
    assert_eq!(plan.site.as_ref().unwrap().host(), "pr.shop.example");
    assert!(
        plan.remarks
            .concat()
            .contains("`ctl secret get shop-pr/env/ROADSTEAD_PASSWORD`"),
        "{plan:?}"
    );
    let balancers = plan.definitions.unwrap().load_balancers;
    let [web, admin] = [0, 1].map(|index| json!(balancers[index]).to_string());
    assert!(
        web.contains("{{password:") && !web.contains(OFFICE),
        "{web}"
    );
    assert!(
        admin.contains("{{password:") && admin.contains(OFFICE),
        "{admin}"
    );

    let passwords = || {
        let state = fixture.server.api.newest();
        let id: ProjectId = state.find_project("shop-pr").unwrap();
        secrets(&state, &id)
    };
    let first = passwords();
    fixture
        .until(|state| !state.releases.has(ReleaseKey::Active))
        .await;
    fixture.submit(preview()).await.unwrap();
    assert_eq!((first.len(), &first), (1, &passwords()));
}

#[tokio::test]
async fn a_rollback_does_not_open_a_preview() {
    let fixture = Fixture::with(project("shop", &[], json!({}))).await;
    for is_public in [true, false] {
        let site = json!({"preview": "pr", "production": "shop", "is_public": is_public});
        let file = project("shop-pr", &[], site).set("/spec/project/previewOf", json!("shop"));
        fixture.submit(file).await.unwrap();
        fixture
            .until(|state| !state.releases.has(ReleaseKey::Active))
            .await;
    }

    let admin = Principal::Operator("operator".to_owned());
    let rollback = File::rollback(None).set("/rollback/project", json!("shop-pr"));
    rejects(&fixture, &admin, rollback, "would admit more clients").await;
}

#[tokio::test]
async fn a_client_cannot_write_the_listeners_of_a_preview_or_an_environment() {
    let fixture = Fixture::start().await;
    let admin = Principal::Operator("operator".to_owned());
    for field in ["previewOf", "environmentOf"] {
        let file = File::new("web=app:1")
            .port(8000, "HTTP")
            .set("/spec/project", json!({"name": "shop-copy", field: "shop"}));
        rejects(&fixture, &admin, file, "0.6.0 or later").await;
    }
}
