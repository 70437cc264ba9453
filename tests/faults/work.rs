//! The clients. Each is a loop on its own thread, which ends when the time is up.

pub(crate) mod neighbours;
pub(crate) mod on_call;
pub(crate) mod operators;
pub(crate) mod postgres;
pub(crate) mod project;
pub(crate) mod stack;
pub(crate) mod state;
pub(crate) mod volumes;
pub(crate) mod web;

use std::hash::{DefaultHasher, Hash as _, Hasher as _};

use rand::rngs::StdRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::Value;

use crate::client::Attempt;
use crate::schedule::SERVERS;
use crate::testbed::Testbed;

/// Returns a generator that depends only on the seed and on the worker's name.
fn random_for(testbed: &Testbed, worker: &str) -> StdRng {
    let mut hasher = DefaultHasher::new();
    (testbed.seed, worker).hash(&mut hasher);
    StdRng::seed_from_u64(hasher.finish())
}

/// Calls the AWS API of any one server.
pub(crate) fn aws(
    testbed: &Testbed,
    service: &str,
    operation: &str,
    input: &Value,
) -> Attempt<Value> {
    testbed
        .aws
        .call(rand::rng().random_range(SERVERS), service, operation, input)
}
