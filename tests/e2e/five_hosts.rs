//! Fault tolerance of three servers, two agents and a load balancer on five hosts, and the effect of faults on traffic.

mod drain;
mod https;
mod load_balancers;
mod logs;
mod losses;
mod rollouts;
mod servers;
mod story;
mod streams;
