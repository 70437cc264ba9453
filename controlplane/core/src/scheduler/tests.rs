use std::collections::BTreeMap;
use std::sync::Arc;

use super::*;
use crate::Timestamp;
use crate::id::VolumeId;
use crate::resources::{Protocol, ResourceShortage};
use crate::state::container_instance::{ContainerInstance, InstanceStatus};
use crate::state::placement::{BinpackField, default_strategy};
use crate::state::service::CapacityProvider;
use crate::state::volume::Volume;

/// An instance with `cpu` units and `memory` MiB in availability zone `zone`.
pub(crate) fn instance(id: &str, zone: &str, cpu: u32, memory: u32) -> ContainerInstance {
    ContainerInstance {
        id: ContainerInstanceId::new(id),
        cluster: ClusterName::new("default"),
        host_name: id.to_owned(),
        network_namespace: String::new(),
        tags: Vec::new(),
        address: "10.0.0.1".to_owned(),
        agent_version: "1".to_owned(),
        registered: resources(cpu, memory),
        attributes: BTreeMap::from([("ecs.availability-zone".to_owned(), zone.to_owned())]),
        status: InstanceStatus::Active,
        agent_connected: true,
        registered_at: Timestamp(0),
        connection_changed_at: Timestamp(0),
        reserved: Resources::default(),
        desired_version: 0,
        given_attributes: BTreeMap::new(),
        drained_by: BTreeSet::new(),
        disk_pressure: false,
        load: crate::state::container_instance::HostLoad::default(),
        rejected_clone: None,
        configured_cluster: None,
    }
}

fn resources(cpu_units: u32, memory_mib: u32) -> Resources {
    Resources {
        cpu_units,
        memory_mib,
        ..Resources::default()
    }
}

fn state(instances: Vec<ContainerInstance>) -> ClusterState {
    let mut state = ClusterState::default();
    for instance in instances {
        state
            .container_instances
            .insert(instance.id.clone(), Arc::new(instance));
    }
    state
}

/// Places `count` identical tasks and returns their instances.
fn place(
    state: &ClusterState,
    count: usize,
    needed: &Resources,
    strategy: &[Strategy],
) -> Vec<Result<String, NoPlacement>> {
    let mut scratch = Scratch::new(state);
    let cluster = ClusterName::new("default");
    let demand = Demand {
        priority: Default::default(),
        cluster: &cluster,
        kind: Kind::Group("family:web"),
        needed: needed.clone(),
        required: Vec::new(),
        volumes: Vec::new(),
        strategy,
        capacity: Vec::new(),
        constraints: Vec::new(),
        instance: None,
        subnets: &[],
    };
    let mut places = scratch.places(&demand);
    (0..count)
        .map(|_| places.take().map(|id| id.to_string()))
        .collect()
}

fn placed(placements: Vec<Result<String, NoPlacement>>) -> Vec<String> {
    placements
        .into_iter()
        .map(|placement| placement.expect("it fits"))
        .collect()
}

#[test]
fn a_task_goes_only_where_the_instance_has_the_attributes_that_it_requires() {
    let mut arm = instance("arm", "a", 1024, 1024);
    arm.attributes
        .insert("ecs.cpu-architecture".to_owned(), "arm64".to_owned());
    let mut old = instance("old", "a", 1024, 1024);
    old.attributes
        .insert("ecs.cpu-architecture".to_owned(), "x86_64".to_owned());
    let mut able = old.clone();
    able.id = ContainerInstanceId::new("able");
    able.attributes
        .insert("ecs.capability.task-eni".to_owned(), String::new());
    let cluster = ClusterName::new("default");
    let requirement = |attribute, value| Requirement { attribute, value };
    let demand = Demand {
        priority: Default::default(),
        cluster: &cluster,
        kind: Kind::Group("family:web"),
        needed: resources(600, 100),
        required: vec![
            requirement("ecs.capability.task-eni", None),
            requirement("ecs.cpu-architecture", Some("x86_64")),
        ],
        volumes: Vec::new(),
        strategy: &[],
        capacity: Vec::new(),
        constraints: Vec::new(),
        instance: None,
        subnets: &[],
    };
    let state = state(vec![arm, old, able]);
    let mut scratch = Scratch::new(&state);
    let mut places = scratch.places(&demand);
    assert_eq!(places.take().unwrap().to_string(), "able");
    let nowhere = places.take().unwrap_err();
    let reasons: Vec<_> = nowhere
        .0
        .iter()
        .map(|(_, ineligible)| *ineligible)
        .collect();
    let missing = Ineligible::MissingAttribute(demand.required[0]);
    assert_eq!(
        reasons,
        [Ineligible::Lacks(ResourceShortage::Cpu), missing, missing]
    );
    assert_eq!(missing.failure_reason(), "ATTRIBUTE");
    let detail = "there is no attribute ecs.capability.task-eni";
    assert_eq!(missing.detail().as_deref(), Some(detail));
}

#[test]
fn tasks_spread_over_zones_first_and_then_over_instances() {
    let instances = vec![
        instance("a1", "a", 1024, 1024),
        instance("a2", "a", 1024, 1024),
        instance("b1", "b", 1024, 1024),
    ];
    let at = placed(place(
        &state(instances),
        4,
        &resources(10, 10),
        &default_strategy(),
    ));
    assert_eq!(
        at.iter().filter(|id| *id == "b1").count(),
        2,
        "half of them in zone b: {at:?}"
    );
    assert_eq!(at.iter().filter(|id| *id == "a1").count(), 1, "{at:?}");
}

#[test]
fn binpack_fills_one_instance_before_it_opens_the_next() {
    let instances = vec![
        instance("large", "a", 1024, 1000),
        instance("small", "a", 1024, 300),
    ];
    let strategy = [Strategy::Binpack(BinpackField::Memory)];
    let at = placed(place(&state(instances), 4, &resources(1, 100), &strategy));
    assert_eq!(at, ["small", "small", "small", "large"]);
}

#[test]
fn the_choices_of_one_pass_count_each_other() {
    let placements = place(
        &state(vec![instance("one", "a", 100, 250)]),
        3,
        &resources(1, 100),
        &[],
    );
    assert!(placements[0].is_ok() && placements[1].is_ok());
    let nowhere = placements[2]
        .as_ref()
        .expect_err("250 MiB hold two tasks of 100");
    assert_eq!(
        nowhere.0,
        [(
            ContainerInstanceId::new("one"),
            Ineligible::Lacks(ResourceShortage::Memory)
        )]
    );
}

#[test]
fn a_static_port_is_given_away_once_per_instance() {
    let needed = Resources {
        ports: [(Protocol::Tcp, 80)].into(),
        ..resources(1, 1)
    };
    let instances = vec![
        instance("one", "a", 100, 100),
        instance("two", "a", 100, 100),
    ];
    let placements = place(&state(instances), 3, &needed, &default_strategy());
    assert!(placements[0].is_ok() && placements[1].is_ok() && placements[2].is_err());
}

#[test]
fn a_port_that_the_instance_reserves_for_itself_is_not_given_away() {
    let mut host = instance("one", "a", 100, 100);
    host.registered.ports.insert((Protocol::Tcp, 22));
    let needed = Resources {
        ports: [(Protocol::Tcp, 22)].into(),
        ..resources(1, 1)
    };
    let placements = place(&state(vec![host]), 1, &needed, &[]);
    assert_eq!(
        placements[0].as_ref().unwrap_err().0[0].1,
        Ineligible::Lacks(ResourceShortage::Ports)
    );
}

#[test]
fn draining_and_disconnected_instances_take_nothing_and_the_closest_is_named() {
    let mut draining = instance("draining", "a", 100, 100);
    draining.status = InstanceStatus::Draining;
    let mut silent = instance("silent", "a", 100, 100);
    silent.agent_connected = false;
    let full = instance("full", "a", 100, 5);
    let nowhere = place(
        &state(vec![draining, silent, full]),
        1,
        &resources(1, 10),
        &[],
    );
    let text = nowhere[0].as_ref().unwrap_err().to_string();
    assert!(
        text.contains("(container-instance full) has insufficient memory available."),
        "{text}"
    );
}

#[test]
fn a_cluster_without_instances_says_so() {
    let nowhere = place(&state(Vec::new()), 1, &resources(1, 1), &[]);
    let text = nowhere[0].as_ref().unwrap_err().to_string();
    assert!(
        text.ends_with("Reason: No Container Instances were found in your cluster."),
        "{text}"
    );
}

/// Reference implementation of the documented strategies, which rescans all instances for each task.
fn naive(
    state: &ClusterState,
    count: usize,
    needed: &Resources,
    strategy: &[Strategy],
) -> Vec<Option<String>> {
    let mut instances: Vec<ContainerInstance> = state
        .container_instances
        .values()
        .map(|instance| (**instance).clone())
        .collect();
    let mut on: BTreeMap<ContainerInstanceId, usize> = BTreeMap::new();
    let mut choose = || {
        let of = |instance: &ContainerInstance| on.get(&instance.id).copied().unwrap_or(0);
        let key = |instance: &ContainerInstance| -> Vec<usize> {
            let keys = strategy.iter().map(|strategy| match strategy {
                Strategy::Spread(SpreadField::Instance) => of(instance),
                Strategy::Random => unreachable!("it has no order to compare with"),
                Strategy::Spread(SpreadField::Attribute(name)) => {
                    let same = instances
                        .iter()
                        .filter(|other| other.attribute(name) == instance.attribute(name));
                    same.map(of).sum()
                }
                Strategy::Binpack(BinpackField::Cpu) => {
                    (instance.registered.cpu_units - instance.reserved.cpu_units) as usize
                }
                Strategy::Binpack(BinpackField::Memory) => {
                    (instance.registered.memory_mib - instance.reserved.memory_mib) as usize
                }
            });
            keys.collect()
        };
        let fits = instances.iter().enumerate().filter(|(_, instance)| {
            instance
                .reserved
                .lack(&instance.registered, needed)
                .is_none()
        });
        let best = fits.min_by_key(|(_, instance)| {
            (
                key(instance),
                instance.reserved.memory_mib,
                instance.id.clone(),
            )
        });
        let at = best.map(|(at, _)| at)?;
        instances[at].reserved.reserve(needed);
        *on.entry(instances[at].id.clone()).or_default() += 1;
        Some(instances[at].id.to_string())
    };
    (0..count).map(|_| choose()).collect()
}

fn any_strategy() -> impl proptest::strategy::Strategy<Value = Strategy> {
    proptest::sample::select(vec![
        Strategy::Spread(SpreadField::Instance),
        Strategy::Spread(SpreadField::Attribute("ecs.availability-zone".to_owned())),
        Strategy::Spread(SpreadField::Attribute("rack".to_owned())),
        Strategy::Binpack(BinpackField::Cpu),
        Strategy::Binpack(BinpackField::Memory),
    ])
}

proptest::proptest! {
    #[test]
    fn the_heaps_choose_the_same_hosts_as_a_full_scan(
        sizes in proptest::collection::vec((0..3_usize, 0..3_usize, 5..40_u32, 5..40_u32), 1..12),
        strategy in proptest::collection::vec(any_strategy(), 0..4),
        needed in (1..6_u32, 1..6_u32),
        count in 1..60_usize,
    ) {
        let instances = sizes.iter().enumerate().map(|(at, (zone, rack, cpu, memory))| {
            let mut one = instance(&format!("i{at:02}"), ["a", "b", "c"][*zone], *cpu, *memory);
            // One instance in three lacks the attribute.
            if *rack > 0 {
                one.attributes.insert("rack".to_owned(), rack.to_string());
            }
            one
        });
        let state = state(instances.collect());
        let needed = resources(needed.0, needed.1);
        let chosen = place(&state, count, &needed, &strategy);
        let chosen: Vec<_> = chosen.into_iter().map(Result::ok).collect();
        proptest::prop_assert_eq!(chosen, naive(&state, count, &needed, &strategy));
    }
}

#[test]
fn tasks_with_a_volume_go_where_it_is_or_all_to_where_it_begins() {
    let state_with = |home: Option<&str>| {
        let hosts = ["a", "b", "c"].map(|name| instance(name, name, 1024, 1024));
        let mut state = state(hosts.to_vec());
        if let Some(home) = home {
            let volume = Volume {
                protection: Arc::default(),
                container_instance: ContainerInstanceId::new(home),
                generation: 1,
                created_at: Timestamp(0),
            };
            state.volumes.insert(data(), volume);
        }
        state
    };
    let cluster = ClusterName::new("default");
    let demand = Demand {
        priority: Default::default(),
        cluster: &cluster,
        kind: Kind::Group("family:db"),
        needed: resources(400, 100),
        required: Vec::new(),
        volumes: vec![data()],
        strategy: &default_strategy(),
        capacity: Vec::new(),
        constraints: Vec::new(),
        instance: None,
        subnets: &[],
    };
    for (home, expected) in [(Some("b"), "b"), (None, "a")] {
        let state = state_with(home);
        let mut scratch = Scratch::new(&state);
        let mut places = scratch.places(&demand);
        for _ in 0..2 {
            assert_eq!(places.take().unwrap().as_str(), expected);
        }
        let nowhere = places.take().unwrap_err();
        let reasons: Vec<Ineligible> = nowhere
            .0
            .iter()
            .map(|(_, ineligible)| *ineligible)
            .collect();
        let elsewhere = reasons
            .iter()
            .filter(|reason| **reason == Ineligible::VolumeElsewhere);
        assert_eq!(elsewhere.count(), 2, "{reasons:?}");
        // The message explains why the volume's own host cannot fit a third task.
        assert!(
            nowhere.to_string().contains("insufficient CPU"),
            "{nowhere}"
        );
    }
}

#[test]
fn a_task_reports_that_its_new_volume_would_exceed_the_limit() {
    let mut state = state(vec![instance("a", "a", 1024, 1024)]);
    let id = |number: usize| VolumeId {
        name: number.to_string(),
        ..data()
    };
    let volume = Volume {
        protection: Arc::default(),
        container_instance: ContainerInstanceId::new("a"),
        generation: 1,
        created_at: Timestamp(0),
    };
    let limit = crate::state::limits::MAX_VOLUMES;
    for number in 1..limit {
        state.volumes.insert(id(number), volume.clone());
    }
    let (cluster, strategy) = (ClusterName::new("default"), default_strategy());
    let mut scratch = Scratch::new(&state);
    // The pass counts the volume that it has just placed.
    let [last, above, existing] = [limit, limit + 1, 1].map(|number| {
        let demand = Demand {
            priority: Default::default(),
            cluster: &cluster,
            kind: Kind::Group("family:db"),
            needed: resources(100, 100),
            required: Vec::new(),
            volumes: vec![id(number)],
            strategy: &strategy,
            capacity: Vec::new(),
            constraints: Vec::new(),
            instance: None,
            subnets: &[],
        };
        let mut places = scratch.places(&demand);
        places.take()
    });
    assert!(last.is_ok() && existing.is_ok());
    let reason = above.unwrap_err().to_string();
    assert!(reason.contains("limit of 10000 volumes"), "{reason}");
}

fn data() -> VolumeId {
    VolumeId {
        cluster: ClusterName::new("default"),
        name: "data".to_owned(),
    }
}

#[test]
fn a_capacity_provider_is_its_hosts_or_all_of_them() {
    let mut gpu = instance("gpu", "a", 4096, 4096);
    let group = (capacity::ATTRIBUTE.to_owned(), "gpu".to_owned());
    gpu.attributes.extend([group]);
    let state = state(vec![gpu, instance("plain", "a", 4096, 4096)]);
    let cluster = ClusterName::new("default");
    let provider = |name: &str| CapacityProvider {
        name: name.to_owned(),
        weight: None,
        base: None,
    };
    let place = |names: &[&str]| {
        let strategy: Vec<_> = names.iter().map(|name| provider(name)).collect();
        let demand = Demand {
            priority: Default::default(),
            cluster: &cluster,
            kind: Kind::Group("family:web"),
            needed: resources(100, 100),
            required: Vec::new(),
            volumes: Vec::new(),
            strategy: &[],
            capacity: capacity::groups(&state, &cluster, None, &strategy),
            constraints: Vec::new(),
            instance: None,
            subnets: &[],
        };
        let mut scratch = Scratch::new(&state);
        let mut places = scratch.places(&demand);
        [places.take().unwrap(), places.take().unwrap()].map(|id| id.to_string())
    };
    assert_eq!(place(&["gpu"]), ["gpu", "gpu"]);
    assert_ne!(place(&["gpu", "FARGATE"]), ["gpu", "gpu"]);
    assert_ne!(place(&[]), ["gpu", "gpu"]);
}
