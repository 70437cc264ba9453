//! Maps the AWS Systems Manager parameter operations served over gRPC to their handlers.

pub(in crate::api) mod parameter;

use crate::api::operations;

operations! {
    [aws(Ssm), grpc(ssm::ssm_rpc)] {
        PutParameter: parameter::put, write(Global(Operator)).on(&[on::parameter]).also(needs::kms::to_write_parameter).direct(ResultFromLog);
        GetParameter: parameter::get, read_secret(Global(Operator)).on(&[on::parameter]).also(needs::kms::to_read_parameters);
        GetParameters: parameter::get_several, read_secret(Global(Operator)).on(&[on::parameter]).also(needs::kms::to_read_parameters);
        DescribeParameters: parameter::describe, read(Global(Viewer));
        DeleteParameter: parameter::delete, write(Global(Operator)).on(&[on::parameter]);
    }
}
