//! Formats error chains.

use std::error::Error;

use tonic::Status;

/// Formats an error and its causes on one line, skipping repeated messages.
#[must_use]
pub fn with_causes(error: &(dyn Error + 'static)) -> String {
    let mut text = message(error);
    let mut next = error.source();
    while let Some(cause) = next {
        let detail = message(cause);
        if !text.contains(&detail) {
            text.push_str(": ");
            text.push_str(&detail);
        }
        next = cause.source();
    }
    text
}

/// Returns an error's message. Special-cases gRPC statuses, whose `Display` includes debug output of their fields.
fn message(error: &(dyn Error + 'static)) -> String {
    let boxed = || error.downcast_ref::<Box<Status>>().map(AsRef::as_ref);
    match error.downcast_ref::<Status>().or_else(boxed) {
        Some(status) if status.message().is_empty() => status.code().to_string(),
        Some(status) => status.message().to_owned(),
        None => error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use std::io;

    use super::*;

    #[derive(Debug, thiserror::Error)]
    enum Failure {
        #[error("cannot write a log")]
        Write(#[source] Box<Self>),
        #[error("the disk has trouble: {0}")]
        Disk(#[source] io::Error),
    }

    #[test]
    fn a_grpc_status_shows_only_its_message_and_its_causes() {
        let mut status = Status::unavailable("cannot connect");
        status.set_source(std::sync::Arc::new(io::Error::other("refused")));
        assert_eq!(with_causes(&status), "cannot connect: refused");
        assert_eq!(with_causes(&Box::new(status)), "cannot connect: refused");
    }

    #[test]
    fn each_cause_is_printed_once() {
        let disk = Failure::Disk(io::Error::other("it is full"));
        assert_eq!(
            with_causes(&Failure::Write(Box::new(disk))),
            "cannot write a log: the disk has trouble: it is full"
        );
    }
}
