//! Renders a cluster's cost report as text.

use roadstead_base::output::grid::grid;
use roadstead_client::proto::console::{DescribeCostResponse, GroupCost, TaskSize};

pub(super) fn bill(bill: &DescribeCostResponse, since: &str) -> String {
    let headings = [
        "SERVICE",
        "TASKS",
        "CPU UNITS USED",
        "MIB USED",
        "A MONTH",
        "UNUSED",
        "ON FARGATE",
    ];
    let unused = bill
        .groups
        .iter()
        .fold(0.0, |sum, group| sum + group.unused());
    let mut lines = vec![
        grid(headings, bill.groups.iter().map(row)),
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

fn row(group: &GroupCost) -> [String; 7] {
    let money = |amount: Option<f64>| {
        amount.map_or_else(|| "-".to_owned(), |amount| format!("{amount:.2}"))
    };
    let used = |of: fn(&TaskSize) -> f64| {
        let used = group
            .used
            .map_or_else(|| "-".to_owned(), |used| format!("{:.0}", of(&used)));
        format!("{used} of {:.0}", of(&group.reserved.unwrap_or_default()))
    };
    [
        group.service.as_deref().unwrap_or(group.group()).to_owned(),
        group.tasks().to_string(),
        used(TaskSize::cpu_units),
        used(TaskSize::memory_mib),
        money(group.cost),
        money(group.unused),
        money(group.fargate_cost),
    ]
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
