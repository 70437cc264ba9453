//! The task network on several hosts: addresses, links, names and security groups.

mod checker;
mod links;
mod losses;
mod names;
mod shop;
