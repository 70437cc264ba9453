//! Long-term operation of a cluster: certificates, users, backups, recovery, upgrades and drills.

mod backups;
mod certificates;
mod copies;
mod drills;
mod keepalived;
mod lost_host;
mod patching;
mod scripts;
mod story;
mod upgrades;
