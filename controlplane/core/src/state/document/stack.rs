//! CloudFormation stacks. `roadstead-stack` has their rules.
//!
//! A stack is stored under `NAME`, or under `NAME:REGION` if another region had that name first. A deleted one is stored under
//! `NAME/UUID`. A stack's other documents are stored as `UUID:NAME`. Templates, parameters and properties can contain secrets, so they are
//! stored as [`Sealed`], deflated JSON.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::Timestamp;
use crate::state::author::Author;
use crate::state::sealed::Sealed;

/// The tag that names a service's stack.
pub const TAG: &str = "roadstead:stack";
/// A stack that waits this long for one resource is on the list of problems.
pub const STUCK_AFTER: Duration = Duration::from_mins(10);

/// The status of a stack or a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum Status {
    ReviewInProgress,
    CreateInProgress,
    CreateComplete,
    CreateFailed,
    RollbackInProgress,
    RollbackComplete,
    RollbackFailed,
    UpdateInProgress,
    UpdateCompleteCleanupInProgress,
    UpdateComplete,
    UpdateFailed,
    UpdateRollbackInProgress,
    UpdateRollbackCompleteCleanupInProgress,
    UpdateRollbackComplete,
    UpdateRollbackFailed,
    DeleteInProgress,
    DeleteComplete,
    DeleteFailed,
    DeleteSkipped,
}

impl Status {
    /// Returns the name in CloudFormation's API.
    #[must_use]
    pub fn name(self) -> String {
        let name = serde_json::to_string(&self).expect("a status is a string");
        name.trim_matches('"').to_owned()
    }

    /// Returns whether the leader is working on a stack with this status.
    #[must_use]
    pub fn is_active(self) -> bool {
        self.is_applying()
            || self.is_cleanup()
            || matches!(self, Self::RollbackInProgress | Self::DeleteInProgress)
    }

    /// Returns whether the stack is changing to a new definition.
    #[must_use]
    pub fn is_deploying(self) -> bool {
        matches!(self, Self::CreateInProgress | Self::UpdateInProgress)
    }

    /// Returns whether the stack is changing to a new definition, or back to the previous one.
    #[must_use]
    pub fn is_applying(self) -> bool {
        self.is_deploying() || self == Self::UpdateRollbackInProgress
    }

    /// Returns whether the stack is deleting the resources that an update or its rollback has left.
    #[must_use]
    pub fn is_cleanup(self) -> bool {
        matches!(
            self,
            Self::UpdateCompleteCleanupInProgress | Self::UpdateRollbackCompleteCleanupInProgress
        )
    }

    /// Returns whether a deletion is under way or complete.
    #[must_use]
    pub fn is_deletion(self) -> bool {
        matches!(self, Self::DeleteInProgress | Self::DeleteComplete)
    }

    #[must_use]
    pub fn is_failed(self) -> bool {
        matches!(
            self,
            Self::CreateFailed
                | Self::RollbackFailed
                | Self::UpdateFailed
                | Self::UpdateRollbackFailed
                | Self::DeleteFailed
        )
    }
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Stack {
    pub name: String,
    pub uuid: String,
    /// The stack's ARN, which contains its region.
    pub id: String,
    pub region: String,
    pub status: Status,
    pub reason: Option<String>,
    pub created_at: Timestamp,
    /// The start of the last operation.
    pub updated_at: Timestamp,
    /// The last change of the status.
    pub changed_at: Timestamp,
    /// The user or the role whose permissions the current operation has.
    pub author: Author,
    pub role_arn: Option<String>,
    /// The IDs of the enclosing stacks, outermost first.
    pub ancestors: Vec<String>,
    /// The [path](Self::path) of a nested stack. Each deployment by its parent sets it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub nested_path: Option<String>,
    pub is_protected: bool,
    /// The name of the [`StoredDefinition`] that the stack has, or is changing to.
    pub definition: Option<String>,
    /// The definition to which a failed update returns.
    pub previous: Option<String>,
    pub outputs: Vec<Output>,
    /// The exports that either definition uses.
    pub imports: BTreeSet<String>,
    pub operation: Operation,
    /// Every step increases it, so two leaders cannot both take one. Events are stored under it.
    pub revision: u64,
    /// The cause of the longest current wait, and its start.
    pub waiting: Option<(Timestamp, String)>,
}

impl Stack {
    /// Returns the name under which users bind the stack's resources: that of the outermost stack, followed by the logical IDs of the
    /// nested stacks, such as `Shop/Backend`. Unlike a nested stack's generated name, it is known before the stack exists.
    #[must_use]
    pub fn path(&self) -> &str {
        self.nested_path.as_deref().unwrap_or(&self.name)
    }
}

/// The options of one creation, update or deletion.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Operation {
    pub id: String,
    pub client_token: Option<String>,
    pub on_failure: OnFailure,
    pub deadline: Option<Timestamp>,
    /// The resources that a deletion retains, or that a rollback leaves as they are.
    pub skipped: BTreeSet<String>,
    /// Overrides `DeletionPolicy: Retain` for resources whose creation is rolled back.
    pub deletes_new_resources: bool,
    pub change_set: Option<String>,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "SCREAMING_SNAKE_CASE")]
pub enum OnFailure {
    #[default]
    Rollback,
    DoNothing,
    Delete,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase")]
pub struct Output {
    pub output_key: String,
    pub output_value: String,
    pub description: Option<String>,
    pub export_name: Option<String>,
}

/// A template with its parameters, tags, imports and bindings.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredDefinition {
    pub content: Sealed,
}

/// One logical ID of a stack.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StackResource {
    /// The newest event.
    pub event: StackEvent,
    /// The physical resources, with their properties and attributes.
    pub content: Sealed,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StackEvent {
    pub at: Timestamp,
    pub logical_id: String,
    pub physical_id: String,
    pub resource_type: String,
    pub status: Status,
    pub reason: Option<String>,
    pub operation_id: String,
    pub client_token: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ChangeSet {
    pub name: String,
    pub id: String,
    pub created_at: Timestamp,
    pub description: Option<String>,
    /// The name of a [`StoredDefinition`].
    pub definition: String,
    pub role_arn: Option<String>,
    pub on_failure: Option<OnFailure>,
    pub client_token: Option<String>,
    /// Why the change set cannot be executed.
    pub failure: Option<String>,
    /// The `Changes` of `DescribeChangeSet`.
    pub changes: Sealed,
}

/// The values that stand for a resource or an export in AWS. It is stored as `STACK:NAME`, or as `STACK:CHILD/NAME` for a nested
/// stack, and outlives the stack.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Binding {
    /// The result of `Ref`, or the value of the export.
    pub value: String,
    pub attributes: BTreeMap<String, String>,
    pub bound_at: Timestamp,
}

/// The bucket of `cdk bootstrap`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StagingBucket {
    pub created_at: Timestamp,
}

/// An uploaded template or asset, stored as `BUCKET:KEY`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct StagedFile {
    pub stored_at: Timestamp,
    pub size: usize,
    /// `None` for a file that is not text. Only templates are ever read.
    pub text: Option<Sealed>,
}
