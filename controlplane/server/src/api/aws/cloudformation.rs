//! CloudFormation. A request stores an operation in its stack, and `runner` carries it out on the leader.

mod binding;
mod change_set;
mod describe;
mod imports;
mod operation;
mod prepare;
pub(crate) mod runner;
mod storage;
mod template;

use roadstead_core::Rejection;
use roadstead_stack::Invalid;

use crate::api::operations;
use crate::error::ApiError;
pub(super) use storage::{open, seal};

operations! {
    [aws(CloudFormation)] {
        CreateStack: operation::create, write(Global(Operator)).on(&[on::stack::stack]);
        UpdateStack: operation::update, write(Global(Operator)).on(&[on::stack::stack]);
        DeleteStack: operation::delete, write(Global(Operator)).on(&[on::stack::stack]);
        CancelUpdateStack: operation::cancel, write(Global(Operator)).on(&[on::stack::stack]);
        ContinueUpdateRollback: operation::continue_rollback, write(Global(Operator)).on(&[on::stack::stack]);
        RollbackStack: operation::roll_back, write(Global(Operator)).on(&[on::stack::stack]);
        UpdateTerminationProtection: operation::protect, write(Global(Operator)).on(&[on::stack::stack]);
        CreateChangeSet: change_set::create, write(Global(Operator)).on(&[on::stack::of_change_set]);
        ExecuteChangeSet: change_set::execute, write(Global(Operator)).on(&[on::stack::of_change_set]);
        DeleteChangeSet: change_set::delete, write(Global(Operator)).on(&[on::stack::of_change_set]);
        DescribeChangeSet: change_set::describe, read(Global(Viewer)).on(&[on::stack::of_change_set]);
        ListChangeSets: change_set::list, read(Global(Viewer)).on(&[on::stack::stack]);
        DescribeStacks: describe::stacks, read(Global(Viewer)).on(&[on::stack::stack]);
        ListStacks: describe::summaries, read(Global(Viewer));
        DescribeStackEvents: describe::events, read(Global(Viewer)).on(&[on::stack::stack]);
        ListStackResources: describe::resource_summaries, read(Global(Viewer)).on(&[on::stack::stack]);
        DescribeStackResources: describe::resources, read(Global(Viewer)).on(&[on::stack::stack]);
        DescribeStackResource: describe::resource, read(Global(Viewer)).on(&[on::stack::stack]);
        ListExports: describe::exports, read(Global(Viewer));
        ListImports: describe::imports, read(Global(Viewer));
        GetTemplate: template::get, read(Global(Viewer)).on(&[on::stack::of_change_set]);
        GetTemplateSummary: template::summarize, read(Global(Viewer)).on(&[on::stack::stack]);
        ValidateTemplate: template::validate, read(Global(Viewer));
    }
    // A binding chooses the secrets and roles that a stack uses, and the stack's role may be an admin.
    [grpc(console::stack_bindings_rpc)] {
        PutStackBindings: binding::put, write(Global(Admin));
        DeleteStackBindings: binding::delete, write(Global(Admin));
        ListStackBindings: binding::list, read(Global(Viewer));
    }
}

fn validation(message: impl Into<String>) -> ApiError {
    Rejection::validation(message.into()).into()
}

fn invalid(Invalid(message): Invalid) -> ApiError {
    validation(message)
}
