//! Tests of handlers, in this process. `server` starts a control plane of one server without listeners.

mod alarms;
mod bad_requests;
mod bucket_urls;
mod dialects;
mod doctor;
mod efs;
mod key_rotation;
mod kms;
mod listener_access;
mod listener_filters;
mod logs;
mod metric_data;
mod notifications;
mod permission_limits;
mod permissions;
mod projects;
mod provisioning;
mod regions;
mod route53;
mod server;
mod service_revision;
mod shared_ports;
mod tls_policies;
mod unreadable;
mod volumes;
mod vpcs;
