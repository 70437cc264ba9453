//! Long-term operation of a cluster: certificates, users, backups, recovery, upgrades and drills.

mod backups;
mod certificates;
mod drills;
mod scripts;
mod story;
mod upgrades;
