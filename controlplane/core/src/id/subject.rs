//! Identifies a service, task or container instance that `ctl why` can explain.

use std::fmt;

use serde::{Deserialize, Serialize};

use crate::id::{ContainerInstanceId, ServiceName, TaskId};

/// A resource that `ctl why` can explain.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum Subject {
    Service(ServiceName),
    Task(TaskId),
    Instance(ContainerInstanceId),
}

impl fmt::Display for Subject {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{}/{}", self.resource(), self.id())
    }
}

impl Subject {
    pub(crate) fn resource(&self) -> &'static str {
        match self {
            Self::Service(_) => "service",
            Self::Task(_) => "task",
            Self::Instance(_) => "instance",
        }
    }

    pub(crate) fn id(&self) -> &str {
        match self {
            Self::Service(name) => name.as_str(),
            Self::Task(id) => id.as_str(),
            Self::Instance(id) => id.as_str(),
        }
    }
}
