actions:
  CreateDeployment ContinueDeployment StopDeployment: they act on a running service
resources:
  - create: CreateApplication
    key: "{applicationName: applicationName}"
    read: {GetApplication: application}
    delete: DeleteApplication
    examples: [{applicationName: example, computePlatform: ECS}]
  - create: CreateDeploymentGroup
    key: "{applicationName: applicationName, deploymentGroupName: deploymentGroupName, currentDeploymentGroupName: deploymentGroupName}"
    read: {GetDeploymentGroup: deploymentGroupInfo}
    patch: [UpdateDeploymentGroup]
    delete: DeleteDeploymentGroup
    examples:
      - applicationName: $application
        deploymentGroupName: example
        deploymentConfigName: !pair [CodeDeployDefault.ECSAllAtOnce, CodeDeployDefault.ECSCanary10Percent5Minutes]
        serviceRoleArn: !pair [$role, $role2]
        alarmConfiguration: {alarms: [{name: !pair [$alarm, $alarm2]}]}
        deploymentStyle: {deploymentType: BLUE_GREEN, deploymentOption: WITH_TRAFFIC_CONTROL}
        blueGreenDeploymentConfiguration: {terminateBlueInstancesOnDeploymentSuccess: {action: TERMINATE}}
        loadBalancerInfo:
          targetGroupPairInfoList:
            - {targetGroups: [{name: blue}, {name: $green_name}], prodTrafficRoute: {listenerArns: [$listener]}, testTrafficRoute: {listenerArns: [$listener2]}}
        ecsServices: [{serviceName: $code_deploy_service, clusterName: default}]
    not_cleared: {"serviceRoleArn ecsServices *.targetGroupPairInfoList": they must have a value}
