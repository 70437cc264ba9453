//! Authentication and authorization.
//!
//! `caller` identifies a gRPC peer by its socket or certificate. `policies` collects a principal's IAM policies and
//! role grants, `permission` evaluates them, and `audit` records the outcome. `task_role` identifies containers.
//! `container` lists the permissions that a launch or a command in a container needs. An operation's own permission is
//! declared in `api`.

pub(crate) mod audit;
pub(crate) mod aws_dependencies;
pub(crate) mod aws_roles;
pub(crate) mod caller;
pub(crate) mod container;
pub(crate) mod file_system;
pub(crate) mod grant;
pub(crate) mod infrastructure;
pub(crate) mod permission;
pub(crate) mod policies;
mod resource_policy;
pub(crate) mod task_role;
pub(crate) mod web_identity;
