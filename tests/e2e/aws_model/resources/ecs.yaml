actions:
  StopServiceDeployment ContinueServiceDeployment ExecuteCommand UpdateTaskProtection: they act on running deployments and tasks
  DeregisterContainerInstance UpdateContainerInstancesState DeleteTaskDefinitions: they change only a status
resources:
  - create: CreateCluster
    key: "{cluster: clusterName, clusters: [clusterName], include: ['SETTINGS', 'CONFIGURATIONS', 'STATISTICS', 'ATTACHMENTS']}"
    read: {DescribeClusters: "clusters[?status == 'ACTIVE'] | [0]"}
    patch: [UpdateCluster, UpdateClusterSettings]
    put: [PutClusterCapacityProviders]
    delete: DeleteCluster
    examples:
      - clusterName: example
        settings: [{name: containerInsights, value: !pair [enhanced, enabled]}]
        configuration: {executeCommandConfiguration: {logging: OVERRIDE}}
        capacityProviders: [FARGATE, FARGATE_SPOT]
        defaultCapacityProviderStrategy: [{capacityProvider: !pair [FARGATE, FARGATE_SPOT]}]
        serviceConnectDefaults: {namespace: $namespace}
    not_cleared: {settings: a request changes the settings that it lists}

  - create: RegisterTaskDefinition
    key: "{taskDefinition: taskDefinition.taskDefinitionArn}"
    read: {DescribeTaskDefinition: taskDefinition}
    delete: DeregisterTaskDefinition
    lingers: true
    examples:
      - family: example
        taskRoleArn: $role
        executionRoleArn: $role2
        networkMode: bridge
        cpu: "256"
        memory: "512"
        ephemeralStorage: {sizeInGiB: 30}
        runtimePlatform: {operatingSystemFamily: LINUX}
        placementConstraints: [{type: memberOf, expression: "attribute:disk == ssd"}]
        volumes:
          - {name: host, host: {sourcePath: /srv}}
          - {name: ebs, configuredAtLaunch: true}
          - {name: docker, dockerVolumeConfiguration: {scope: shared, driver: local, driverOpts: {type: tmpfs, device: tmpfs}}}
          - {name: efs, efsVolumeConfiguration: {fileSystemId: $file_system, rootDirectory: /, authorizationConfig: {accessPointId: $access_point}}}
        containerDefinitions:
          - <<: &container
              name: web
              memory: 128
              memoryReservation: 64
              repositoryCredentials: {credentialsParameter: $secret}
              restartPolicy: {restartAttemptPeriod: 90}
              environmentFiles: [{value: "arn:aws:s3:::bucket/app.env"}]
              mountPoints: [{sourceVolume: host, containerPath: /srv}]
              linuxParameters:
                capabilities: {add: [NET_ADMIN], drop: [MKNOD]}
                devices: [{hostPath: /dev/fuse, containerPath: /dev/fuse}]
                tmpfs: [{containerPath: /tmp, mountOptions: [noexec]}]
              secrets: [{name: TOKEN, valueFrom: $secret}]
              dependsOn: [{containerName: router}]
              workingDirectory: /srv
              logConfiguration: {logDriver: awsfirelens, options: {Name: stdout}, secretOptions: [{name: key, valueFrom: $secret}]}
              healthCheck: {command: [CMD, "true"]}
              systemControls: [{namespace: net.core.somaxconn, value: "100"}]
              image: web:1
            links: [router]
            volumesFrom: [{sourceContainer: router}]
            dnsServers: [192.0.2.1]
            extraHosts: [{ipAddress: 192.0.2.2}]
            dockerSecurityOptions: [no-new-privileges]
            resourceRequirements: [{value: "1"}]
          - &router {name: router, image: "router:1", firelensConfiguration: {type: fluentbit, options: {enable-ecs-log-metadata: "true"}}}
      - {family: example, containerDefinitions: [{name: job, image: "job:1", memory: 32, disableNetworking: true}]}

  - create: CreateService
    key: "{service: serviceName, services: [serviceName], cluster: cluster, force: `true`}"
    read: {DescribeServices: "services[?status == 'ACTIVE'] | [0] | @ && merge(deployments[0] || `{}`, @)"}
    patch: [UpdateService]
    delete: DeleteService
    examples:
      - cluster: $cluster
        serviceName: rolling
        taskDefinition: !pair [$definition, $definition2]
        desiredCount: 0
        launchType: EC2
        availabilityZoneRebalancing: !pair [DISABLED, ENABLED]
        loadBalancers: [{targetGroupArn: !pair [$routed, $routed2], containerName: web, containerPort: !pair [8080, 8081]}]
        serviceRegistries: [{registryArn: $registry, port: !pair [8080, 8081]}]
        deploymentController: {type: ECS}
        deploymentConfiguration:
          strategy: ROLLING
          maximumPercent: !pair [150, 180]
          deploymentCircuitBreaker: {thresholdConfiguration: {}}
          alarms: {alarmNames: !pair [[$alarm], [$alarm2]]}
          earlySuccessCriteria: {healthyPercent: !pair [80, 90]}
        placementConstraints: [{type: memberOf, expression: !pair ["attribute:disk == ssd", "attribute:disk == hdd"]}]
        placementStrategy: [{type: spread, field: !pair [instanceId, "attribute:ecs.availability-zone"]}]
        networkConfiguration:
          awsvpcConfiguration: {subnets: !pair [[$subnet], [$subnet2]], securityGroups: !pair [[$group], [$group2]]}
        serviceConnectConfiguration:
          enabled: true
          namespace: $namespace
          services: [{portName: !pair [http, admin]}]
          logConfiguration: {logDriver: awslogs, secretOptions: [{valueFrom: !pair [$secret, $secret2]}]}
      - &shifting
        cluster: $cluster
        serviceName: linear
        taskDefinition: $definition
        desiredCount: 0
        platformVersion: !pair [1.3.0, 1.4.0]
        capacityProviderStrategy: [{capacityProvider: !pair [FARGATE, FARGATE_SPOT]}]
        networkConfiguration: &network {awsvpcConfiguration: {subnets: [$subnet]}}
        serviceRegistries: [{registryArn: $registry, containerName: web, containerPort: !pair [8080, 8081]}]
        loadBalancers:
          - targetGroupArn: $blue
            containerName: web
            containerPort: 8080
            advancedConfiguration: {alternateTargetGroupArn: $green, productionListenerRule: $rule, testListenerRule: $rule2, roleArn: !pair [$role, $role2]}
        deploymentConfiguration: {strategy: LINEAR, linearConfiguration: {}}
      - <<: *shifting
        serviceName: canary
        deploymentConfiguration:
          strategy: CANARY
          canaryConfiguration: {}
          lifecycleHooks:
            - {targetType: PAUSE, lifecycleStages: !pair [[PRE_SCALE_UP], [POST_SCALE_UP]], timeoutConfiguration: {}}
            - {hookTargetArn: !pair ["http://192.0.2.1/a", "http://192.0.2.1/b"], roleArn: !pair [$role, $role2], lifecycleStages: [POST_SCALE_UP], hookDetails: !pair [{a: b}, {c: d}]}
      - {cluster: $cluster, serviceName: count, taskDefinition: $definition, desiredCount: !pair [1, 0], networkConfiguration: *network}
      - cluster: $cluster
        serviceName: ebs
        taskDefinition: $ebs_definition
        desiredCount: 0
        networkConfiguration: *network
        volumeConfigurations: &ebs [{name: data, managedEBSVolume: {filesystemType: !pair [xfs, ext4]}}]
    not_read: {role: the compatibility page lists it as ignored}
    not_cleared: {"taskDefinition platformVersion *.subnets": they must have a value}

  - &run
    create: RunTask
    key: "{task: tasks[0].taskArn, tasks: [tasks[0].taskArn], cluster: tasks[0].clusterArn}"
    read: {DescribeTasks: "merge(tasks[0], {taskDefinition: tasks[0].taskDefinitionArn})"}
    delete: StopTask
    lingers: true
    examples:
      - <<: &task
          taskDefinition: $ebs_definition
          volumeConfigurations: *ebs
          networkConfiguration: {awsvpcConfiguration: {subnets: [$subnet], securityGroups: [$group]}}
          overrides:
            cpu: "256"
            memory: "1024"
            taskRoleArn: $role
            executionRoleArn: $role2
            ephemeralStorage: {sizeInGiB: 30}
            containerOverrides: [{name: web, memory: 64, environmentFiles: [{value: "arn:aws:s3:::bucket/app.env"}]}]
        count: 1
        platformVersion: 1.4.0
        launchType: FARGATE
    not_sent:
      placementConstraints placementStrategy capacityProviderStrategy: they choose a host, and ECS does not return them
      "*.resourceRequirements": the host has no GPU
    not_read: {count containerInstances networkConfiguration volumeConfigurations enableECSManagedTags propagateTags: ECS does not return them}
  - {<<: *run, create: StartTask, examples: [{<<: *task, containerInstances: [$instance]}]}

  - create: CreateCapacityProvider
    key: "{name: name, capacityProvider: name, capacityProviders: [name]}"
    read: {DescribeCapacityProviders: "capacityProviders[?status == 'ACTIVE'] | [0]"}
    patch: [UpdateCapacityProvider]
    delete: DeleteCapacityProvider
    examples:
      - {name: example, autoScalingGroupProvider: {autoScalingGroupArn: $hosts_arn, managedScaling: {maximumScalingStepSize: !pair [20, 30]}}}
      - {name: managed, cluster: default, managedInstancesProvider: {}}
    not_sent: {"*.fipsEnabled *.nitroEnclavesEnabled": they are rejected if true}
    not_cleared: {cluster: it identifies the provider}

  - &setting
    create: PutAccountSetting
    key: "{name: name, principalArn: setting.principalArn}"
    read: {ListAccountSettings: "settings[0]"}
    put: [PutAccountSetting]
    delete: DeleteAccountSetting
    examples: [{name: containerInsights, value: !pair [enabled, disabled]}]
  - {<<: *setting, create: PutAccountSettingDefault, put: [PutAccountSettingDefault]}

  - create: PutAttributes
    key: "{cluster: 'default', targetType: 'container-instance', attributeName: 'rack'}"
    read: {ListAttributes: "{attributes: attributes}"}
    put: [PutAttributes]
    delete: DeleteAttributes
    examples: [{attributes: [{name: rack, targetId: $instance, targetType: container-instance}]}]
    not_cleared: {attributes: a request changes the attributes that it lists}

  - create: RegisterDaemonTaskDefinition
    key: "{daemonTaskDefinition: daemonTaskDefinitionArn}"
    read: {DescribeDaemonTaskDefinition: daemonTaskDefinition}
    delete: DeleteDaemonTaskDefinition
    lingers: true
    examples:
      - {family: daemon, cpu: "256", memory: "512", taskRoleArn: $role, executionRoleArn: $role2, volumes: [{name: host, host: {sourcePath: /srv}}], containerDefinitions: [*container, *router]}

  - create: CreateDaemon
    key: "{daemonArn: daemonArn}"
    read:
      DescribeDaemon: "merge(daemon, {daemonDeploymentArns: [daemon.deploymentArn], capacityProviderArns: daemon.currentRevisions[0].capacityProviders[].arn})"
      DescribeDaemonDeployments: "daemonDeployments[0].{deploymentConfiguration: deploymentConfiguration, daemonRevisionArns: [targetDaemonRevision.arn]}"
      DescribeDaemonRevisions: daemonRevisions[0]
    patch: [UpdateDaemon]
    delete: DeleteDaemon
    lingers: true
    examples:
      - daemonName: example
        clusterArn: $daemon_cluster
        daemonTaskDefinitionArn: !pair [$daemon_definition, $daemon_definition2]
        capacityProviderArns: [$provider]
        deploymentConfiguration: {alarms: {alarmNames: !pair [[$alarm], [$alarm2]]}}
    not_read: {daemonName: it is part of the ARN}
    not_cleared: {daemonTaskDefinitionArn capacityProviderArns: they must have a value}

  - create: CreateExpressGatewayService
    key: "{serviceArn: service.serviceArn}"
    read: {DescribeExpressGatewayService: "merge(service, service.activeConfigurations[0] || `{}`)"}
    patch: [UpdateExpressGatewayService]
    delete: DeleteExpressGatewayService
    lingers: true
    examples:
      - cluster: $cluster
        serviceName: express
        infrastructureRoleArn: $role
        executionRoleArn: !pair [$role, $role2]
        taskRoleArn: !pair [$role, $role2]
        cpu: !pair ["256", "512"]
        memory: !pair ["1024", "2048"]
        healthCheckPath: !pair [/a, /b]
        primaryContainer:
          image: !pair ["sample:v1", "sample:v2"]
          repositoryCredentials: {credentialsParameter: !pair [$secret, $secret2]}
          secrets: [{name: !pair [A, B], valueFrom: !pair [$secret, $secret2]}]
        networkConfiguration: {subnets: !pair [[$subnet], [$subnet2]], securityGroups: !pair [[$group], [$group2]]}
        scalingTarget: {minTaskCount: 0}
      - {cluster: $cluster, serviceName: own, infrastructureRoleArn: $role, taskDefinitionArn: $express_definition, scalingTarget: {minTaskCount: 0}}
    not_cleared: {"cpu memory healthCheckPath taskDefinitionArn *.image *.awsLogsConfiguration.*": they must have a value}
more_responses: [$host, $revision_definition]
conditional_responses:
  Container: exitCode gpuIds imageDigest networkBindings networkInterfaces reason runtimeId
  ContainerInstance: capacityProviderName statusReason
  DaemonDeployment: finishedAt statusReason
  DaemonDeploymentSummary: finishedAt statusReason
  DaemonTaskDefinition: deleteRequestedAt
  DaemonTaskDefinitionSummary: deleteRequestedAt
  ExpressGatewayServiceStatus: statusReason
  ManagedAgent: lastStartedAt
  ServiceDeployment: finishedAt lifecycleHookDetails lifecycleStage rollback stoppedAt
  ServiceDeploymentAlarms: alarmNames triggeredAlarmNames
  ServiceDeploymentBrief: finishedAt
  ServiceRevision: containerImages
  ServiceRevisionSummary: requestedProductionTrafficWeight requestedTestTrafficWeight
  Task: capacityProviderName connectivity connectivityAt executionStoppedAt pullStartedAt pullStoppedAt startedAt stopCode stoppedAt stoppedReason stoppingAt
  TaskDefinition: deleteRequestedAt
