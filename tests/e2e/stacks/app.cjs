// The CDK application of the tests. The context value `stack` selects one stack, because synthesis takes seconds for each.

const cdk = require("aws-cdk-lib");
const { aws_applicationautoscaling: scaling, aws_ec2: ec2, aws_ecs: ecs, aws_ecs_patterns: patterns, aws_logs: logs } = cdk;

// `cdk init` writes these flags to cdk.json.
const context = require("aws-cdk-lib/recommended-feature-flags.json");

const app = new cdk.App({ analyticsReporting: true, context });
const name = app.node.getContext("stack");
const stack = new cdk.Stack(app, name, { env: { account: process.env.CDK_DEFAULT_ACCOUNT, region: process.env.CDK_DEFAULT_REGION } });
const image = ecs.ContainerImage.fromAsset("app");

/** The stack of most tutorials, with CDK's defaults: no circuit breaker, and half of the tasks may stop. */
function web() {
  const cluster = new ecs.Cluster(stack, "Cluster", { vpc: new ec2.Vpc(stack, "Vpc", { maxAzs: 2, vpcName: "web" }) });
  new patterns.ApplicationLoadBalancedFargateService(stack, "Web", { cluster, desiredCount: 2, taskImageOptions: { image } });
}

function lookup() {
  const vpc = ec2.Vpc.fromLookup(stack, "Vpc", { vpcName: "web" });
  new ec2.SecurityGroup(stack, "Group", { vpc });
  new cdk.CfnOutput(stack, "Subnets", { value: `${vpc.publicSubnets.length} public, ${vpc.privateSubnets.length} private` });
  new cdk.CfnOutput(stack, "Zones", { value: stack.availabilityZones.join() });
}

/** @param {"Fargate" | "Ec2"} kind */
function all(kind) {
  const cluster = new ecs.Cluster(stack, "Cluster", { vpc: new ec2.Vpc(stack, "Vpc", { maxAzs: 2 }) });
  if (kind === "Ec2") cluster.addCapacity("Hosts", { instanceType: new ec2.InstanceType("t3.small") });

  const options = { cluster, memoryLimitMiB: 512, taskImageOptions: { image } };
  new patterns[`ApplicationLoadBalanced${kind}Service`](stack, "Application", options);
  const network = new patterns[`NetworkLoadBalanced${kind}Service`](stack, "Network", { ...options, listenerPort: 8081 });
  // As in AWS, the pattern opens neither the load balancer's security group nor that of the tasks.
  network.loadBalancer.connections.allowFromAnyIpv4(ec2.Port.tcp(8081));
  network.service.connections.allowFromAnyIpv4(ec2.Port.allTcp());

  new patterns[`Scheduled${kind}Task`](stack, "Scheduled", {
    cluster,
    schedule: scaling.Schedule.expression("rate(1 minute)"),
    [`scheduled${kind}TaskImageOptions`]: { image, memoryLimitMiB: 512, command: ["/sample-service", "--help"] },
  });
  new cdk.aws_ecr.Repository(stack, "Images", { repositoryName: "images", autoDeleteImages: true, removalPolicy: "destroy" });
  new cdk.CfnOutput(stack, "ClusterName", { value: cluster.clusterName });
}

function queue() {
  const { service } = new patterns.QueueProcessingFargateService(stack, "Worker", { image });
  new cdk.aws_lambda.Function(stack, "Producer", {
    runtime: cdk.aws_lambda.Runtime.PROVIDED_AL2023,
    handler: "bootstrap",
    code: cdk.aws_lambda.Code.fromAsset("function"),
    role: cdk.aws_iam.Role.fromRoleName(stack, "ProducerRole", "producer"),
  });
  new cdk.CfnOutput(stack, "Service", { value: service.serviceArn });
}

/** Two more stacks read a value of this one with Fn::GetStackOutput: one in the same region, and one in another. */
function shared() {
  const group = new logs.CfnLogGroup(stack, "Logs");
  for (const [id, region] of Object.entries({ Near: stack.region, Far: "us-west-2" })) {
    const consumer = new cdk.Stack(app, id, { env: { account: stack.account, region } });
    new cdk.aws_ssm.StringParameter(consumer, "Copy", { parameterName: `/${id}`, stringValue: group.ref });
  }
}

({ Web: web, Lookup: lookup, Shared: shared, Fargate: () => all("Fargate"), Ec2: () => all("Ec2"), Queue: queue })[name]();

// CDK retains log groups, and the tests check that nothing is left.
for (const group of stack.node.findAll().filter((node) => node instanceof logs.CfnLogGroup)) {
  group.applyRemovalPolicy(cdk.RemovalPolicy.DESTROY);
}
