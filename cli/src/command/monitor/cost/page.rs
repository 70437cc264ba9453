//! Renders a cluster's cost report as text.

use roadstead_base::output::grid::{Columns, number};
use roadstead_client::proto::console::{DescribeCostResponse, GroupCost, TaskSize};

pub(super) fn bill(bill: &DescribeCostResponse, since: &str) -> String {
    let unused = bill
        .groups
        .iter()
        .fold(0.0, |sum, group| sum + group.unused());
    let mut lines = vec![
        table(&bill.groups),
        format!(
            "\nThe hosts cost {:.2} a month: {:.2} is not reserved, and {unused:.2} is reserved and not used.",
            bill.total(),
            bill.unreserved()
        ),
    ];
    lines.push(fargate_summary(bill));
    if !bill.unpriced_hosts.is_empty() {
        lines.push(format!(
            "Hosts without a valid price count as free: {}.\n  ctl cost set-price PRICE [HOST]...",
            bill.unpriced_hosts.join(", ")
        ));
    }
    lines.push(match &bill.spare_host {
        Some(host) => format!(
            "Removing host {} would save {:.2}: every task would still fit after the loss of one more host.\n  ctl instance drain {}",
            host.host_name(), host.price(), host.container_instance()
        ),
        None => format!("No host can be removed: {}.", bill.no_spare_reason()),
    });
    lines.extend(
        bill.groups
            .iter()
            .filter_map(|group| proposal(group, since)),
    );
    lines.join("\n")
}

fn fargate_summary(bill: &DescribeCostResponse) -> String {
    let total = bill.fargate_total();
    let tasks = if bill.groups.iter().all(|group| group.fargate_cost.is_some()) {
        "the same tasks"
    } else {
        "the tasks that it can run"
    };
    format!(
        "On Fargate, {tasks} would cost {total:.2} a month, without load balancers, storage and traffic."
    )
}

fn table(groups: &[GroupCost]) -> String {
    let money = |amount: Option<f64>| number(amount.map(|amount| format!("{amount:.2}")));
    let used = |group: &GroupCost, of: fn(&TaskSize) -> f64| {
        let used = number(group.used.map(|used| format!("{:.0}", of(&used))));
        format!("{used} of {:.0}", of(&group.reserved.unwrap_or_default()))
    };
    Columns::new(groups)
        .column("SERVICE", |group| {
            group.service.as_deref().unwrap_or(group.group()).to_owned()
        })
        .column("TASKS", |group| group.tasks().to_string())
        .column("CPU UNITS USED", |group| used(group, TaskSize::cpu_units))
        .column("MIB USED", |group| used(group, TaskSize::memory_mib))
        .column("A MONTH", |group| money(group.cost))
        .column("UNUSED", |group| money(group.unused))
        .column("ON FARGATE", |group| money(group.fargate_cost))
        .render()
}

fn proposal(group: &GroupCost, since: &str) -> Option<String> {
    let (service, proposal) = (group.service(), group.proposal.as_ref()?);
    let (size, saving) = (proposal.size?, proposal.saving());
    let effect = if saving < 0.0 {
        "takes another"
    } else {
        "frees"
    };
    Some(format!(
        "A task of {service} should reserve {} CPU units and {} MiB, which {effect} {:.2}.\n  ctl cost apply {service} --since {since}",
        size.cpu_units(),
        size.memory_mib(),
        saving.abs()
    ))
}
