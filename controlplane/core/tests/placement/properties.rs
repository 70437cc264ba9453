//! Host scaling under random histories of load changes, deployments and driver faults.

use proptest::prelude::*;
use roadstead_core::Command;
use roadstead_core::id::ContainerInstanceId;
use roadstead_core::state::container_instance::InstanceStatus;
use roadstead_core::state::service::ServiceUpdate;
use roadstead_core::state::task::LastStatus;

use crate::cloud::Cloud;

/// Two tasks fit on a host.
const TASK_MEMORY_MIB: u32 = 400;

#[derive(Debug, Clone)]
enum Step {
    Scale(u32),
    Deploy,
    /// The provider acts, but agents do not.
    Pass,
    Run {
        minutes: u32,
    },
    ListFails(bool),
    Delivers(bool),
    HostVanishes(usize),
}

fn step() -> impl Strategy<Value = Step> {
    prop_oneof![
        2 => (0..9_u32).prop_map(Step::Scale),
        1 => Just(Step::Deploy),
        3 => Just(Step::Pass),
        3 => (1..8_u32).prop_map(|minutes| Step::Run { minutes }),
        1 => any::<bool>().prop_map(Step::ListFails),
        1 => any::<bool>().prop_map(Step::Delivers),
        1 => (0..4_usize).prop_map(Step::HostVanishes),
    ]
}

fn take(cloud: &mut Cloud, step: &Step) {
    match *step {
        Step::Scale(count) => {
            cloud.fleet.begin_update(
                "web",
                ServiceUpdate {
                    desired_count: Some(count),
                    ..ServiceUpdate::default()
                },
            );
        }
        Step::Deploy => {
            cloud.fleet.begin_update(
                "web",
                ServiceUpdate {
                    force_new_deployment: true,
                    ..ServiceUpdate::default()
                },
            );
        }
        Step::Pass => cloud.pass(),
        Step::Run { minutes } => cloud.run(minutes),
        Step::ListFails(fails) => cloud.list_error = fails.then(|| "timeout".to_owned()),
        Step::Delivers(delivers) => cloud.delivers = delivers,
        Step::HostVanishes(index) if index < cloud.listed.len() => {
            let id = cloud.listed.remove(index).id;
            if cloud.status(&id) != InstanceStatus::Inactive {
                cloud.fleet.apply(Command::SetAgentConnected {
                    id: ContainerInstanceId::new(id),
                    connected: false,
                    at: cloud.fleet.now,
                });
            }
        }
        Step::HostVanishes(_) => {}
    }
}

fn config() -> ProptestConfig {
    ProptestConfig::with_cases(ProptestConfig::default().cases / 8)
}

proptest! {
    #![proptest_config(config())]

    #[test]
    fn the_hosts_end_up_matching_the_load(steps in prop::collection::vec(step(), 0..20), count in 1..7_u32) {
        let mut cloud = Cloud::new(&["p1"]);
        cloud.policy.max_hosts = 6;
        cloud.serve(2, TASK_MEMORY_MIB);
        let recovery = [Step::ListFails(false), Step::Delivers(true), Step::Scale(count), Step::Run { minutes: 60 }];
        for step in steps.iter().chain(&recovery) {
            take(&mut cloud, step);
            prop_assert!(cloud.listed.len() <= cloud.policy.max_hosts);
            let mut reloaded = cloud.fleet.state.clone();
            reloaded.rebuild_indices();
            prop_assert_eq!(&reloaded, &cloud.fleet.state);
        }
        let live = cloud.fleet.state.tasks.values().filter(|task| !task.stopped());
        prop_assert_eq!(Vec::from_iter(live.map(|task| task.last_status)), vec![LastStatus::Running; count as usize]);
        prop_assert_eq!(cloud.listed.len(), count.div_ceil(2) as usize, "{:?}", cloud.group());
        prop_assert_eq!(cloud.group().problems, Vec::<String>::new());
    }
}
