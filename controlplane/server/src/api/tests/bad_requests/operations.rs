//! Calls a gRPC method by its name, with a request in the JSON shape that the AWS CLI takes.

use prost::Message;
use roadstead_proto::rpc::Method;
use roadstead_wire::Fault;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::api::tests::server::Server;
use crate::error::ApiError;

pub(super) async fn call(server: &Server, name: &str, request: &Value) -> Result<Value, Fault> {
    macro_rules! methods {
        ($($package:ident::$methods:ident { $($method:ident)+ })+) => {
            match name {
                $($(stringify!($method) => Box::pin(typed(server, &roadstead_proto::$package::$methods::$method.0, request)).await,)+)+
                _ => panic!("{name} is not listed here"),
            }
        };
    }
    methods! {
        ecs::ecs_rpc {
            CreateCluster CreateService DeleteCluster DeleteService DeleteTaskDefinitions
            DeregisterContainerInstance DeregisterTaskDefinition
            DescribeClusters DescribeContainerInstances DescribeServices DescribeTaskDefinition DescribeTasks
            ListClusters ListContainerInstances ListServices ListTaskDefinitionFamilies ListTaskDefinitions ListTasks
            RegisterTaskDefinition RunTask StopTask UpdateCluster UpdateContainerInstancesState UpdateService
        }
        elb::elb_rpc {
            AddListenerCertificates CreateListener CreateLoadBalancer CreateRule CreateTargetGroup DeleteListener
            DeleteLoadBalancer DeleteRule DeleteTargetGroup DescribeListenerAttributes DescribeListenerCertificates
            DescribeListeners DescribeLoadBalancers DescribeRules DescribeTargetGroupAttributes DescribeTargetGroups
            DescribeTargetHealth ModifyListener ModifyListenerAttributes ModifyRule ModifyTargetGroup
            ModifyTargetGroupAttributes RemoveListenerCertificates SetRulePriorities SetSecurityGroups
        }
        acm::acm_rpc {
            DeleteCertificate DescribeCertificate ImportCertificate ListCertificates RenewCertificate RequestCertificate
        }
        secretsmanager::secrets_manager_rpc {
            CreateSecret DeleteSecret DescribeSecret GetSecretValue ListSecrets PutSecretValue RestoreSecret
            UpdateSecretVersionStage
        }
        ssm::ssm_rpc {
            DeleteParameter DescribeParameters GetParameter GetParameters PutParameter
        }
    }
}

async fn typed<Req, Resp>(
    server: &Server,
    method: &Method<Req, Resp>,
    request: &Value,
) -> Result<Value, Fault>
where
    Req: Message + DeserializeOwned,
    Resp: Message + Default + Serialize,
{
    let request = serde_json::from_str(&request.to_string()).unwrap();
    let response = server
        .grpc(method, &request)
        .await
        .map_err(ApiError::from)?;
    Ok(serde_json::from_str(&serde_json::to_string(&response).unwrap()).unwrap())
}
