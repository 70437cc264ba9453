//! The driver, under a paused clock.

use std::future::{pending, ready};

use parking_lot::Mutex;
use tokio::time::timeout;

use super::*;

const SECOND: Duration = Duration::from_secs(1);

/// Runs a job for this many seconds, and returns its problems.
async fn problems_after(seconds: u32, job: Job<'_>) -> Vec<String> {
    let (term, states) = (LeaderTerm::new(), watch::Sender::default());
    timeout(SECOND * seconds, run(job, &term, states.subscribe()))
        .await
        .unwrap_err();
    term.list_job_problems()
}

#[tokio::test(start_paused = true)]
async fn a_failing_step_backs_off_and_is_named_until_it_succeeds() {
    for (seconds, expected) in [
        (20, None),
        (100, Some("The test job is failing: no route.")),
        (185, None),
    ] {
        let (began, starts) = (Instant::now(), Mutex::new(Vec::new()));
        let job = Job::every("test", SECOND, || {
            Box::pin(async {
                starts.lock().push(began.elapsed().as_secs());
                if starts.lock().len() < 9 {
                    Err(JobError::new("no route"))
                } else {
                    Ok(())
                }
            })
        });

        assert_eq!(problems_after(seconds, job).await, Vec::from_iter(expected));
        assert!(
            [1, 2, 4, 8, 16, 32, 64, 124, 184, 185].starts_with(&starts.lock()),
            "{starts:?}"
        );
    }
}

#[tokio::test(start_paused = true)]
async fn a_stuck_subject_is_named_and_delays_no_other() {
    let steps = Mutex::new(0);
    let job = Job::new("test", SECOND, |_| {
        vec![
            Step::new("a".to_owned(), Box::pin(pending())),
            Step::new("b".to_owned(), Box::pin(ready(Err(JobError::Reported)))),
            Step::new(
                "c".to_owned(),
                Box::pin(async {
                    *steps.lock() += 1;
                    Ok(())
                }),
            ),
        ]
    });

    assert_eq!(
        problems_after(700, job).await,
        ["The test job for a is stuck: one step has run for over 10m."]
    );
    assert!(*steps.lock() >= 699);
}

#[tokio::test(start_paused = true)]
async fn subjects_that_share_a_cause_are_one_problem() {
    let job = Job::new("test", SECOND, |_| {
        let failure = || Box::pin(ready(Err(JobError::Shared("no route".to_owned()))));
        Vec::from(["a", "b"].map(|name| Step::new(name.to_owned(), failure())))
    });

    assert_eq!(
        problems_after(60, job).await,
        ["The test job is failing: no route."]
    );
}

#[tokio::test(start_paused = true)]
async fn the_end_of_the_term_cancels_a_step_unless_its_job_outlives_it() {
    for outlives_term in [false, true] {
        let (term, states, steps) = (LeaderTerm::new(), watch::Sender::default(), Mutex::new(0));
        let job = Job::every("test", SECOND, || {
            Box::pin(async {
                term.ended.cancel();
                tokio::task::yield_now().await;
                *steps.lock() += 1;
                Ok(())
            })
        });

        run(
            Job {
                outlives_term,
                ..job
            },
            &term,
            states.subscribe(),
        )
        .await;
        assert_eq!(*steps.lock(), u32::from(outlives_term));
    }
}
