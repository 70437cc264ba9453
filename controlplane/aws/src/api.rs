//! The AWS services that Roadstead calls.

#[derive(Debug, Clone, Copy)]
pub struct Api {
    /// The name in signatures and host names.
    pub(crate) name: &'static str,
    /// The suffix of `AWS_ENDPOINT_URL_…`.
    pub(crate) variable: &'static str,
    pub(crate) protocol: Protocol,
}

#[derive(Debug, Clone, Copy)]
pub(crate) enum Protocol {
    /// With the prefix of `X-Amz-Target`.
    Json(&'static str),
    /// With the API version.
    Query(&'static str),
}

const fn json(name: &'static str, variable: &'static str, target: &'static str) -> Api {
    Api {
        name,
        variable,
        protocol: Protocol::Json(target),
    }
}

const fn query(name: &'static str, variable: &'static str, version: &'static str) -> Api {
    Api {
        name,
        variable,
        protocol: Protocol::Query(version),
    }
}

pub const ACM: Api = json("acm", "ACM", "CertificateManager");
pub const AUTO_SCALING: Api = query("autoscaling", "AUTO_SCALING", "2011-01-01");
pub const CLOUDFORMATION: Api = query("cloudformation", "CLOUDFORMATION", "2010-05-15");
pub const CLOUDWATCH: Api = query("monitoring", "CLOUDWATCH", "2010-08-01");
pub const EC2: Api = query("ec2", "EC2", "2016-11-15");
pub const ECR: Api = json("ecr", "ECR", "AmazonEC2ContainerRegistry_V20150921");
pub const ECS: Api = json("ecs", "ECS", "AmazonEC2ContainerServiceV20141113");
pub const ELB: Api = query(
    "elasticloadbalancing",
    "ELASTIC_LOAD_BALANCING_V2",
    "2015-12-01",
);
pub const IAM: Api = query("iam", "IAM", "2010-05-08");
pub const RDS: Api = query("rds", "RDS", "2014-10-31");
pub const SCALING: Api = json(
    "application-autoscaling",
    "APPLICATION_AUTO_SCALING",
    "AnyScaleFrontendService",
);
pub const SECRETS: Api = json("secretsmanager", "SECRETS_MANAGER", "secretsmanager");
pub const SSM: Api = json("ssm", "SSM", "AmazonSSM");
pub const STS: Api = query("sts", "STS", "2011-06-15");
pub const WAF: Api = json("wafv2", "WAFV2", "AWSWAF_20190729");
