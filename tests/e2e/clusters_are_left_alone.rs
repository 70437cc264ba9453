//! What an operator needs who leaves a cluster alone for years: certificates, people, backups, recovery, upgrades and drills.

mod backups;
mod certificates;
mod drills;
mod scripts;
mod story;
mod upgrades;
