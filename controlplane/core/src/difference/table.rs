//! Every difference from AWS. Users store the names of those that they accept, so never change one.

use super::{Difference, Handling};

macro_rules! differences {
    ($($handling:ident { $($constant:ident $name:literal: $subject:literal, $consequence:literal, $alternative:literal;)+ })+) => {
        $($(pub const $constant: Difference = Difference {
            name: $name,
            handling: Handling::$handling,
            subject: $subject,
            consequence: $consequence,
            alternative: $alternative,
        };)+)+

        pub const ALL: &[Difference] = &[$($($constant,)+)+];
    };
}

differences! {
    NeedsAcceptance {
        ENCRYPTION_AT_REST "encryption-at-rest": "KMS encryption of repositories and other storage",
            "The data is not encrypted.",
            "Encrypt the disks and buckets, and run `ctl setting set encrypted-disks true`.";
        EFS_BACKUPS "efs-backups": "automatic backups of EFS file systems",
            "No backups are made.",
            "Back up the storage yourself, and add backed-up to the setting efs-assume.";
        MANAGED_WAF_RULES "managed-waf-rules": "managed rule groups of web ACLs",
            "They block nothing, because their rules are not public.",
            "Put another WAF in front.";
        NETWORK_ACL_FILTERS "network-acl-filters": "network ACL entries for an address range, a protocol or a port",
            "Such a deny entry blocks nothing, and such an allow entry allows all traffic.",
            "Use security groups to filter by address or port.";
        OVERSIZED_VOLUMES "oversized-volumes": "EBS volumes that are larger than every host's disk",
            "The task is evicted when its host's disk is full.",
            "Lower sizeInGiB, or add a host with a larger disk.";
        SUBSCRIPTION_FILTERS "subscription-filters": "subscription filters of log groups",
            "No log events are delivered.",
            "Forward the logs with `ctl log-destination`.";
        VPC_ENDPOINT_POLICIES "vpc-endpoint-policies": "policies of VPC endpoints",
            "They restrict nothing, because tasks reach AWS through their host.",
            "Restrict the task's role in AWS.";
    }
    Rejected {
        OTHER_SERVICES "other-services": "resources of other AWS services",
            "Roadstead does not serve them.",
            "Keep them in AWS with a second provider: see docs/guides/terraform.md.";
        UNSUPPORTED_RESOURCES "unsupported-resources": "other resources of the supported services",
            "Their requests are rejected.",
            "Remove them.";
        UNSUPPORTED_ARGUMENTS "unsupported-arguments": "other options of the supported resources",
            "A request that sets one is rejected.",
            "Remove them.";
        COGNITO_LOGIN "cognito-login": "Cognito and JWT actions of listeners",
            "The listener or rule is rejected.",
            "Use authenticate-oidc with the user pool's endpoints.";
        DEAD_LETTER_QUEUES "dead-letter-queues": "dead-letter queues of rules, schedules and subscriptions",
            "The target is rejected.",
            "Remove the queue. Failures appear in `ctl status`.";
        EBS_SNAPSHOTS "ebs-snapshots": "EBS volumes from snapshots",
            "The service or task is rejected.",
            "Load the data into a shared volume with `ctl volume restore`.";
        EC2_INSTANCES "ec2-instances": "EC2 instances and their disks and interfaces",
            "Their requests are rejected.",
            "Remove NAT instances. Instead of a bastion, use `ctl exec` or `ctl port-forward`.";
        EXEC_ENCRYPTION "exec-encryption": "KMS encryption of ECS Exec sessions and their logs",
            "The cluster is rejected. Sessions are encrypted with TLS, and are not recorded.",
            "Remove the option.";
        SERVICE_MESHES "service-meshes": "App Mesh, VPC Lattice and Service Connect TLS",
            "The task definition or service is rejected.",
            "`ctl network update --mode wireguard` encrypts the traffic between hosts.";
    }
    Stored {
        ROUTES "routes": "route tables, gateways and VPC endpoints",
            "Tasks in every subnet reach other networks through their host.",
            "Use egress rules in security groups to restrict that.";
        ELASTIC_IPS "elastic-ips": "elastic IPs",
            "Their addresses are placeholders. Outbound connections come from the task's host.",
            "";
        AUTO_SCALING_GROUPS "auto-scaling-groups": "Auto Scaling groups and their launch settings",
            "No instances are launched, so their security groups, scaling policies, schedules and hooks do not apply. Tasks run on the hosts that you have joined.",
            "";
        FLOW_LOGS "flow-logs": "VPC flow logs",
            "No traffic is recorded.",
            "";
        DASHBOARDS "dashboards": "CloudWatch dashboards",
            "They are not displayed.",
            "Use the console or Grafana.";
        UNEVALUATED_ALARMS "unevaluated-alarms": "alarms that cannot be evaluated",
            "They never fire.",
            "`ctl alarm describe` shows the reason.";
        LOG_RESOURCE_POLICIES "log-resource-policies": "resource policies of CloudWatch Logs",
            "They grant nothing. A rule writes to a log group if the author of its target may.",
            "";
        ALARM_RECIPIENTS "alarm-recipients": "alarm actions without a recipient",
            "They name a resource in AWS, an Auto Scaling group's policy, or an SNS topic without subscriptions.",
            "Subscribe to the topic, or run `ctl notify add`.";
        FOREIGN_EVENT_RULES "foreign-event-rules": "EventBridge rules for other services",
            "Only ECS's task, instance, deployment and service events are sent.",
            "";
        EVENT_TARGET_OPTIONS "event-target-options": "roles and retry policies of rules and schedules",
            "The permissions of the target's author are checked instead of its role. A scheduled run waits for room for an hour. An unavailable target is retried for 6 hours.",
            "";
        TOPIC_OPTIONS "topic-options": "delivery policies, display names, logging and signatures of SNS topics",
            "Messages are unsigned, and are retried for 6 hours. Failures appear in `ctl status`.",
            "";
        LOCAL_EFS "local-efs": "sharing of local EFS file systems between hosts",
            "All tasks that use one run on the same host.",
            "To spread them, run `ctl setting set efs-export HOST:/PATH` and create a new file system.";
        EFS_PERFORMANCE "efs-performance": "performance, throughput, zone and lifecycle of EFS file systems",
            "Speed and availability are those of the disk or NFS server.",
            "";
        EFS_POSIX_USERS "efs-posix-users": "POSIX users of EFS access points",
            "Containers access files as their own user, because efs-assume includes trusted-users.",
            "";
        MANAGED_SCALING "managed-scaling": "managed scaling of capacity providers without a driver",
            "No hosts are added or removed.",
            "Configure a driver on the servers: see docs/guides/host-scaling.md.";
        MANAGED_INSTANCES "managed-instances": "managedInstancesProvider of capacity providers",
            "Its instance requirements, storage, roles, subnets and security groups do not apply. Tasks run on the hosts that you join or that a driver adds.",
            "";
        MANAGED_DRAINING "managed-draining": "disabled managedDraining of capacity providers",
            "Roadstead always drains a host before it removes it.",
            "";
        VPC_OPTIONS "vpc-options": "IPv6, public IP and DNS options of VPCs and subnets",
            "Every task has a private IPv4 address and a DNS resolver.",
            "";
        DEPLOYMENT_TRIGGERS "deployment-triggers": "triggers of CodeDeploy deployment groups",
            "No SNS messages are sent.",
            "";
        WAF_METRICS "waf-metrics": "metrics, sampled requests and Count rules of web ACLs",
            "Only blocked requests are counted and logged, with the reason web_acl.",
            "";
        WAF_LOGGING "waf-logging": "logging configurations of web ACLs",
            "Nothing is delivered to their destinations.",
            "The load balancer's access log has the blocked requests, with the reason web_acl.";
        AWS_PREFIX_LISTS "aws-prefix-lists": "security group rules for AWS's prefix lists",
            "They allow no traffic.",
            "Add rules for the address ranges.";
        EXEC_LOGGING "exec-logging": "ECS Exec logging",
            "The audit log records the start of each session, but not its output.",
            "";
        ALIAS_TARGET_HEALTH "alias-target-health": "EvaluateTargetHealth of alias records",
            "An alias resolves even if its target is unhealthy.",
            "";
        CERTIFICATE_KEY_ALGORITHM "certificate-key-algorithm": "KeyAlgorithm of certificates",
            "Requested certificates have ECDSA P-256 keys.",
            "Import a certificate to use another key type.";
        SUBNET_ZONES "subnet-zones": "availability zones of subnets",
            "No host is in these zones, so the tasks run on any host.",
            "Set the hosts' ecs.availability-zone attribute.";
        PUBLIC_IPS "public-ips": "assignPublicIp of services",
            "Tasks have no public address. Clients reach them through a load balancer.",
            "";
        EBS_OPTIONS "ebs-options": "type, performance, role and tags of EBS volumes",
            "Each task gets a directory on its host's disk. Its size is a limit, and reserves no space.",
            "";
        SERVICE_ROLES "service-roles": "role of services",
            "Targets are registered without a role.",
            "";
        UDP_OPTIONS "udp-options": "algorithm, slow start, zone preference and capacity of UDP target groups",
            "New UDP flows are assigned to all healthy targets in turn, and never wait in a queue.",
            "";
        LOAD_BALANCER_ATTRIBUTES "load-balancer-attributes": "load balancer attributes",
            "Logs are not delivered to S3, and HTTP handling is fixed.",
            "See docs/guides/load-balancer/differences.md.";
        FIPS_TLS_POLICIES "fips-tls-policies": "FIPS validation and post-quantum key exchange of security policies",
            "Listeners use only the policy's cipher suites and classical key exchange groups. The TLS library is not FIPS-validated.",
            "";
        DHCP_OPTIONS "dhcp-options": "DHCP options of VPCs",
            "Tasks use Roadstead's resolver, which forwards to the host's name servers.",
            "Set those in the hosts' /etc/resolv.conf.";
    }
}
