//! `depends_on`: services come after those that they need, as `docker compose up` starts them.

use std::collections::{BTreeMap, BTreeSet};

use super::{Names, Notes, members, text, texts};
use crate::command::apply::project::Project;
use crate::input::Value;

/// A service that another one needs, and on which condition.
struct Needed {
    name: String,
    condition: Option<String>,
    required: bool,
}

/// Puts the services of a project in order, and says which have to be healthy before which.
pub(super) fn arrange(services: &Value, names: &Names, project: &mut Project, notes: &mut Notes) {
    let mut before: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
    for (name, value) in members(services) {
        let depends_on = value.member("depends_on");
        for needed in depends_on.map(read).unwrap_or_default() {
            let path = format!("services.{name}.depends_on.{}", needed.name);
            if services.member(&needed.name).is_none() {
                if needed.required {
                    notes.refuse(&path, "the file does not define this service");
                }
                continue;
            }
            if needed.condition.as_deref() == Some("service_completed_successfully") {
                notes.leave_out(&path, "run that service first with `ctl task run --wait`");
                continue;
            }
            let (name, other) = (names.service(name), names.service(&needed.name));
            if needed.condition.as_deref() == Some("service_healthy") {
                let waits_for = project.waits_for.entry(name.clone()).or_default();
                waits_for.insert(other.clone());
            }
            before.entry(name).or_default().insert(other);
        }
    }
    let mut waiting = std::mem::take(&mut project.services);
    let name = |service: &Option<String>| service.clone().unwrap_or_default();
    while !waiting.is_empty() {
        let still: BTreeSet<String> = waiting.iter().map(|one| name(&one.service_name)).collect();
        let next = waiting.iter().position(|one| {
            let needed = before.get(&name(&one.service_name));
            needed.is_none_or(|needed| needed.is_disjoint(&still))
        });
        let Some(next) = next else {
            let cycle: Vec<String> = still.into_iter().collect();
            notes.refuse(
                "services",
                format!(
                    "depends_on has a dependency cycle, among {}",
                    cycle.join(", ")
                ),
            );
            return;
        };
        project.services.push(waiting.remove(next));
    }
}

fn read(value: &Value) -> Vec<Needed> {
    let Value::Members(members) = value else {
        let started = |name| Needed {
            name,
            condition: None,
            required: true,
        };
        return texts(value).into_iter().map(started).collect();
    };
    let one = |(name, value): &(String, Value)| Needed {
        name: name.clone(),
        condition: value.member("condition").and_then(text),
        required: value.member("required") != Some(&Value::Bool(false)),
    };
    members.iter().map(one).collect()
}

#[cfg(test)]
mod tests {
    use super::super::tests::{convert, lines};

    fn order(depends_on: [&str; 4]) -> Result<(Vec<String>, String), String> {
        let services = ["web", "worker", "cache", "db"].into_iter().zip(depends_on);
        let services = services
            .map(|(name, needed)| format!("  {name}: {{image: a, depends_on: {needed}}}\n"));
        let file = format!("name: shop\nservices:\n{}", services.collect::<String>());
        let (project, _) = convert(&file).map_err(|problems| lines(&problems))?;
        let waits_for = format!("{:?}", project.waits_for);
        let services = project.services.into_iter();
        Ok((
            services.filter_map(|one| one.service_name).collect(),
            waits_for,
        ))
    }

    #[test]
    fn who_is_needed_comes_first_and_the_others_stay() {
        let (services, waits_for) = order(["[worker, db]", "[]", "[]", "[cache]"]).unwrap();
        assert_eq!(
            services,
            ["shop-worker", "shop-cache", "shop-db", "shop-web"]
        );
        assert_eq!(waits_for, "{}");
        let healthy = "{db: {condition: service_healthy}, cache: {condition: service_started}}";
        let (services, waits_for) = order([healthy, "[]", "[]", "[]"]).unwrap();
        assert_eq!(
            services,
            ["shop-worker", "shop-cache", "shop-db", "shop-web"]
        );
        assert_eq!(waits_for, r#"{"shop-web": {"shop-db"}}"#);
    }

    #[test]
    fn cycles_and_absent_services_are_refused() {
        assert_eq!(
            order(["[db]", "[]", "[]", "[web]"]).unwrap_err(),
            "services: depends_on has a dependency cycle, among shop-db, shop-web\n"
        );
        assert_eq!(
            order(["[mail]", "[]", "[]", "[]"]).unwrap_err(),
            "services.web.depends_on.mail: the file does not define this service\n"
        );
        let optional = "{mail: {condition: service_started, required: false}}";
        assert!(order([optional, "[]", "[]", "[]"]).is_ok());
    }
}
