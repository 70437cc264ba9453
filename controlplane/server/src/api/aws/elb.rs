//! Maps the Elastic Load Balancing v2 operations served over gRPC to their handlers.

mod action;
mod listener;
pub(in crate::api) mod load_balancer;
mod registered_target;
pub(in crate::api) mod report;
mod rule;
pub(in crate::api) mod tag;
mod target_group;

use crate::api::operations;

operations! {
    [aws(ElasticLoadBalancing), grpc(elb::elb_rpc)] {
        CreateLoadBalancer: load_balancer::create, write(Owner(Operator)).owned_by(on::owner::request_tag);
        DescribeLoadBalancers: load_balancer::describe, read(InAnyCluster(Viewer)).on(&[on::elb::load_balancer]);
        DeleteLoadBalancer: load_balancer::delete, write(Owner(Operator)).on(&[on::elb::load_balancer]);
        CreateTargetGroup: target_group::create, write(Owner(Operator)).owned_by(on::owner::request_tag);
        DescribeTargetGroups: target_group::describe,
            read(InAnyCluster(Viewer)).on(&[on::elb::target_group, on::elb::load_balancer]);
        ModifyTargetGroup: target_group::modify, write(Owner(Operator)).on(&[on::elb::target_group]);
        ModifyTargetGroupAttributes: target_group::modify_attributes,
            write(Global(Operator)).on(&[on::elb::target_group]);
        DescribeTargetGroupAttributes: target_group::describe_attributes,
            read(InAnyCluster(Viewer)).on(&[on::elb::target_group]);
        DeleteTargetGroup: target_group::delete, write(Owner(Operator)).on(&[on::elb::target_group]);
        DescribeTargetHealth: target_group::health, read(InAnyCluster(Viewer)).on(&[on::elb::target_group]);
        CreateListener: listener::create, write(Owner(Operator)).on(&[on::elb::load_balancer]).direct(Waits);
        DescribeListeners: listener::describe,
            read(InAnyCluster(Viewer)).on(&[on::elb::listener, on::elb::load_balancer]);
        ModifyListener: listener::modify, write(Owner(Operator)).on(&[on::elb::listener]).direct(Waits);
        AddListenerCertificates: listener::add_certificates, write(Global(Operator)).on(&[on::elb::listener]);
        RemoveListenerCertificates: listener::remove_certificates, write(Global(Operator)).on(&[on::elb::listener]);
        DescribeListenerCertificates: listener::describe_certificates,
            read(InAnyCluster(Viewer)).on(&[on::elb::listener]);
        ModifyListenerAttributes: listener::modify_attributes, write(Global(Operator)).on(&[on::elb::listener]);
        DescribeListenerAttributes: listener::describe_attributes, read(InAnyCluster(Viewer)).on(&[on::elb::listener]);
        DeleteListener: listener::delete, write(Owner(Operator)).on(&[on::elb::listener]);
        CreateRule: rule::create, write(Owner(Operator)).on(&[on::elb::listener]);
        DescribeRules: rule::describe, read(InAnyCluster(Viewer)).on(&[on::elb::rule, on::elb::listener]);
        ModifyRule: rule::modify, write(Owner(Operator)).on(&[on::elb::rule]);
        SetRulePriorities: rule::set_priorities, write(Global(Operator)).on(&[on::elb::prioritized_rule]);
        DeleteRule: rule::delete, write(Owner(Operator)).on(&[on::elb::rule]);
    }
    [aws(ElasticLoadBalancing)] {
        RegisterTargets: registered_target::register, write(Global(Operator)).on(&[on::elb::target_group]);
        DeregisterTargets: registered_target::deregister, write(Global(Operator)).on(&[on::elb::target_group]);
    }
}
