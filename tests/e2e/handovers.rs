//! A load balancer hands over to a successor process, which serves new requests without clients noticing.

mod alone;
mod conversations;
mod lasting;
mod loads;
mod rollouts;
mod successors;
