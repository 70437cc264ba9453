//! Deployment circuit breaker. See "How the Amazon ECS deployment circuit breaker detects failures".

use crate::state::service::{CircuitBreaker, Service, ThresholdType};

/// ECS's bounds on the failure threshold, regardless of the desired count.
const MIN_THRESHOLD: u32 = 3;
const MAX_THRESHOLD: u32 = 200;

/// Returns whether the newest deployment has reached its failure threshold.
pub(crate) fn is_open(service: &Service) -> bool {
    let breaker = service.spec.deployment_configuration.circuit_breaker;
    let enabled = breaker.filter(|breaker| {
        breaker.enable && !(breaker.retry_first_deployment && service.completed.is_empty())
    });
    enabled
        .zip(service.deployment_in_progress())
        .is_some_and(|(breaker, deployment)| {
            deployment.failed_tasks >= threshold(breaker, service.spec.desired_count)
        })
}

/// Returns the number of failed tasks that trips the breaker.
#[must_use]
pub fn threshold(breaker: CircuitBreaker, desired_count: u32) -> u32 {
    let (kind, value) = breaker
        .threshold
        .unwrap_or((ThresholdType::BoundedPercent, 50));
    let part = || (desired_count * value).div_ceil(100);
    match kind {
        ThresholdType::Count => value,
        ThresholdType::BoundedPercent => part().clamp(MIN_THRESHOLD, MAX_THRESHOLD),
        ThresholdType::UnboundedPercent => part().max(1),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn thresholds(configured: Option<(ThresholdType, u32)>) -> [u32; 7] {
        let breaker = CircuitBreaker {
            threshold: configured,
            ..CircuitBreaker::default()
        };
        [0, 1, 6, 7, 25, 400, 5000].map(|desired| threshold(breaker, desired))
    }

    #[test]
    fn half_of_the_tasks_have_to_fail_but_at_least_3_and_at_most_200() {
        assert_eq!(thresholds(None), [3, 3, 3, 4, 13, 200, 200]);
    }

    #[test]
    fn a_count_and_an_unbounded_percentage_have_no_bounds() {
        assert_eq!(thresholds(Some((ThresholdType::Count, 2))), [2; 7]);
        assert_eq!(
            thresholds(Some((ThresholdType::UnboundedPercent, 10))),
            [1, 1, 1, 1, 3, 40, 500]
        );
    }
}
