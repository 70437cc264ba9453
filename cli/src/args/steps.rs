//! Checks that `ctl` accepts every command that the control plane can recommend.

use roadstead_core::advice::{Step, VolumeStep};
use roadstead_core::id::{
    ClusterName, ContainerInstanceId, ServiceId, ServiceName, TaskId, VolumeId,
};

/// Returns the example after `step`. A new variant does not compile until it has a place in this chain.
fn next(step: &Step, cluster: &ClusterName, name: &str) -> Option<Step> {
    let (own, text) = (cluster.clone(), name.to_owned());
    let volume = VolumeId {
        cluster: own.clone(),
        name: "data".to_owned(),
    };
    Some(match step {
        Step::CreateRecoveryKey => Step::DeleteServer(3),
        Step::DeleteServer(_) => Step::DeleteUnreadable(format!("Alarm/{name}")),
        Step::DeleteUnreadable(_) => Step::DescribeAlarm(text),
        Step::DescribeAlarm(_) => Step::Why(own, text),
        Step::Why(..) => Step::Logs(own, text),
        Step::Logs(..) => Step::RunSchedule(own, text),
        Step::RunSchedule(..) => Step::RollBackProject(own, "shop".to_owned()),
        Step::RollBackProject(..) => Step::RollBackService(ServiceId {
            cluster: own,
            service: ServiceName::new(name),
        }),
        Step::RollBackService(_) => Step::StopTask(own, TaskId::new("f6d11e82")),
        Step::StopTask(_, task) => Step::MoveTask(own, task.clone()),
        Step::MoveTask(..) => Step::Deregister(own, ContainerInstanceId::new("3f2a")),
        Step::Deregister(..) => Step::ListCopies(own),
        Step::ListCopies(_) => volume.step(VolumeStep::Snapshot),
        Step::Volume(_, step) => volume.step(match step {
            VolumeStep::Snapshot => VolumeStep::ScheduleSnapshots,
            VolumeStep::ScheduleSnapshots => VolumeStep::ListSnapshots,
            VolumeStep::ListSnapshots => VolumeStep::DeleteSnapshot("0a1b2c3d4e".to_owned()),
            VolumeStep::DeleteSnapshot(id) => VolumeStep::FailOverFrom(id.clone()),
            VolumeStep::FailOverFrom(_) => VolumeStep::FailOver,
            VolumeStep::FailOver => VolumeStep::Move,
            VolumeStep::Move => VolumeStep::AcknowledgeLoss,
            VolumeStep::AcknowledgeLoss => VolumeStep::UseCopy(7),
            VolumeStep::UseCopy(copy) => VolumeStep::DeleteCopy(*copy),
            VolumeStep::DeleteCopy(_) => VolumeStep::Delete,
            VolumeStep::Delete => return None,
        }),
    })
}

#[test]
fn every_step_parses_and_selects_its_cluster() {
    let mut root = super::tree();
    for (cluster, name) in [
        ("default", "web"),
        ("prod", "-web"),
        ("prod", "it's $(high); *"),
    ] {
        let cluster = ClusterName::new(cluster);
        let steps = std::iter::successors(Some(Step::CreateRecoveryKey), |step| {
            next(step, &cluster, name)
        });

        for step in steps {
            let words = shlex::split(&step.command()).unwrap();
            let matches = root.try_get_matches_from_mut(&words);
            let matches = matches.unwrap_or_else(|error| panic!("{step}: {error}"));

            let fields = format!("{step:?}");
            let selected = matches.get_one::<String>("cluster").map(String::as_str);
            assert_eq!(selected == Some("prod"), fields.contains("prod"), "{step}");
            let has_name = words.iter().any(|word| word.ends_with(name));
            assert_eq!(has_name, fields.contains(name), "{step}");
        }
    }
}
