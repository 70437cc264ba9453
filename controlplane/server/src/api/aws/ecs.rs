//! Maps the Amazon ECS operations served over gRPC to their handlers.

pub(in crate::api) mod account_setting;
pub(in crate::api) mod attribute;
pub(in crate::api) mod capacity_provider;
pub(in crate::api) mod cluster;
pub(in crate::api) mod container_instance;
pub(crate) mod execute_command;
mod hook_url;
pub(in crate::api) mod run_task;
pub(in crate::api) mod service;
pub(in crate::api) mod service_deployment;
pub(in crate::api) mod tag;
pub(in crate::api) mod task;
pub(in crate::api) mod task_definition;
pub(crate) mod task_protection;

use crate::api::operations;

operations! {
    [aws(Ecs), grpc(ecs::ecs_rpc)] {
        CreateCluster: cluster::create, write(InCluster(Admin)).on(&[on::ecs::cluster]).in_cluster();
        DescribeClusters: cluster::describe, read(InCluster(Viewer)).on(&[on::ecs::cluster]).in_cluster();
        ListClusters: cluster::list, read(InAnyCluster(Viewer));
        DeleteCluster: cluster::delete, write(InCluster(Admin)).on(&[on::ecs::cluster]).in_cluster();
        UpdateCluster: cluster::update, write(InCluster(Admin)).on(&[on::ecs::cluster]).in_cluster();
        RegisterTaskDefinition: task_definition::register,
            write(InAnyCluster(Operator)).on(&[on::ecs::family]).also(needs::to_register);
        DescribeTaskDefinition: task_definition::describe, read(WhereUsed(Viewer)).on(&[on::ecs::definition]);
        ListTaskDefinitions: task_definition::list, read(InAnyCluster(Viewer));
        ListTaskDefinitionFamilies: task_definition::families, read(InAnyCluster(Viewer));
        DeregisterTaskDefinition: task_definition::deregister, write(Owner(Operator)).on(&[on::ecs::definition]);
        CreateService: service::create,
            write(InCluster(Operator)).on(&[on::ecs::service, on::ecs::definition, on::ecs::cluster]).in_cluster().direct(ResultFromLog);
        UpdateService: service::update,
            write(InCluster(Operator)).on(&[on::ecs::service, on::ecs::definition, on::ecs::cluster]).in_cluster().direct(ResultFromLog);
        DeleteService: service::delete,
            write(InCluster(Operator)).on(&[on::ecs::service, on::ecs::cluster]).in_cluster();
        DescribeServices: service::describe,
            read(InCluster(Viewer)).on(&[on::ecs::service, on::ecs::cluster]).in_cluster();
        ListServices: service::list, read(InCluster(Viewer)).on(&[on::ecs::cluster]).in_cluster();
        RunTask: run_task::run,
            write(InCluster(Operator)).on(&[on::ecs::definition, on::ecs::cluster]).in_cluster().also(needs::to_run).direct(Waits);
        StopTask: task::stop, write(InCluster(Operator)).on(&[on::ecs::task, on::ecs::cluster]).in_cluster();
        DescribeTasks: task::describe, read(InCluster(Viewer)).on(&[on::ecs::task, on::ecs::cluster]).in_cluster();
        ListTasks: task::list,
            read(InCluster(Viewer)).on(&[on::ecs::service, on::ecs::instance, on::ecs::family, on::ecs::cluster]).in_cluster();
        ListContainerInstances: container_instance::list, read(InCluster(Viewer)).on(&[on::ecs::cluster]).in_cluster();
        DescribeContainerInstances: container_instance::describe,
            read(InCluster(Viewer)).on(&[on::ecs::instance, on::ecs::cluster]).in_cluster();
        DeregisterContainerInstance: container_instance::deregister,
            write(InCluster(Admin)).on(&[on::ecs::instance, on::ecs::cluster]).in_cluster();
        UpdateContainerInstancesState: container_instance::update_state,
            write(InCluster(Operator)).on(&[on::ecs::instance, on::ecs::cluster]).in_cluster();
    }
}
