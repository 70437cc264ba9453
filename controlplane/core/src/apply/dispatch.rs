//! Dispatches each command to its handler.

use crate::state::ClusterState;
use crate::state::load_balancer::{ListenerChange, RuleChange};
use crate::{Command, Event, Rejection};

impl ClusterState {
    pub(super) fn dispatch(&mut self, command: Command) -> Result<Vec<Event>, Rejection> {
        match command {
            Command::Atomic(parts) => self.apply_atomic(parts),
            Command::RequireNextRevision(revision) => self.require_next_revision(&revision),
            Command::RequireDocumentNames { kind, digest } => {
                self.require_document_names(kind, &digest)
            }

            Command::NameControlPlane(identity) => self.name_control_plane(identity),
            Command::ChangeSetting(change) => self.change_setting(change),
            Command::NameSealingKey {
                fingerprint,
                replaces,
            } => self.name_sealing_key(fingerprint, replaces.as_deref()),
            Command::RotateSealingKey(step) => self.rotate_sealing_key(step),
            Command::CreateJoinToken { token, at } => self.create_join_token(token, at),
            Command::DeleteJoinToken { id } => self.delete_join_token(&id),
            Command::AdmitServer { server, above } => self.admit_server(server, above),
            Command::DismissServer { id } => Ok(self.dismiss_server(id)),
            Command::ChangeTrust { change, at } => self.change_trust(change, at),
            Command::BeginRestore {
                lost_servers,
                grace,
                checks_copies,
                at,
            } => Ok(self.begin_restore(&lost_servers, grace, checks_copies, at)),
            Command::AdoptTask { task, address, at } => self.adopt_task(*task, address, at),
            Command::FinishRestore => Ok(self.finish_restore()),
            Command::Forget {
                tasks,
                services,
                container_instances,
                task_definitions,
            } => {
                let mut events = self.forget(&tasks, &services, &container_instances);
                events.extend(self.forget_task_definitions(&task_definitions));
                Ok(events)
            }

            Command::Authored {
                author,
                automations,
                command,
            } => self.apply_authored(*author, automations, *command),
            Command::SetAuthor {
                author,
                automations,
            } => Ok(self.set_author(*author, automations)),

            Command::ChangeReleases { change, at } => self.change_releases(change, at),

            Command::CreateCluster { cluster } => self.create_cluster(cluster),
            Command::UpdateCluster {
                cluster,
                settings,
                tags,
            } => self.update_cluster(&cluster, settings, tags),
            Command::PutClusterCapacityProviders {
                cluster,
                providers,
                default_strategy,
            } => self.put_cluster_capacity_providers(&cluster, providers, default_strategy),
            Command::SetDefaultNamespace { cluster, namespace } => {
                self.set_default_namespace(cluster, namespace)
            }
            Command::SetBorrowsHosts { cluster, borrows } => {
                self.set_borrows_hosts(cluster, borrows)
            }
            Command::DeleteCluster { cluster } => self.delete_cluster(&cluster),

            Command::RegisterContainerInstance { instance, at } => {
                self.register_container_instance(instance, at)
            }
            Command::ReportInstanceCondition { id, condition } => {
                self.report_instance_condition(&id, condition)
            }
            Command::MoveContainerInstance { id, to } => self.move_container_instance(&id, to),
            Command::SetAgentConnected { id, connected, at } => {
                self.set_agent_connected(&id, connected, at)
            }
            Command::SetContainerInstanceStatus { id, status } => {
                self.set_container_instance_status(&id, status)
            }
            Command::EndDaemonDrain {
                service,
                container_instance,
                at,
            } => self.end_daemon_drain(&service, container_instance, at),
            Command::ChangeAttributes {
                container_instance,
                added,
                removed,
            } => self.change_attributes(&container_instance, added, &removed),
            Command::DeregisterContainerInstance { id, force, at } => {
                self.deregister_container_instance(&id, force, at)
            }

            Command::RegisterTaskDefinition { definition, at } => {
                self.register_task_definition(definition, Vec::new(), at)
            }
            Command::RegisterForClusters {
                definition,
                clusters,
                at,
            } => self.register_task_definition(definition, clusters, at),
            Command::DeregisterTaskDefinition { id, at } => {
                self.deregister_task_definition(&id, at)
            }
            Command::DeleteTaskDefinition { id, at } => self.delete_task_definition(&id, at),

            Command::CreateService {
                id,
                spec,
                deployment,
                at,
                request_id,
            } => self.create_service(id, spec, deployment, at, request_id),
            Command::UpdateService {
                id,
                update,
                deployment,
                at,
            } => self.update_service(&id, update, deployment, at),
            Command::PauseService { id, until, at } => self.pause_service(&id, until, at),
            Command::ReportSteadyState { service, at } => self.report_steady_state(&service, at),
            Command::SetDaemonCount { service, count } => self.set_daemon_count(&service, count),
            Command::ReportProblem {
                service,
                message,
                at,
            } => self.report_problem(&service, &message, at),
            Command::CompleteDeployment {
                service,
                deployment,
                counts,
                at,
            } => self.complete_deployment(&service, deployment, counts, at),
            Command::FailDeployment {
                service,
                deployment,
                rollback,
                at,
            } => self.fail_deployment(&service, deployment, rollback, at),
            Command::ChangeDeployment {
                service,
                deployment,
                change,
                at,
            } => self.change_deployment(&service, deployment, change, at),
            Command::RecordReceipt {
                service,
                deployment,
                counts,
                comparison,
            } => Ok(self.record_receipt(&service, deployment, counts, comparison)),
            Command::DeleteService { id, force, at } => self.delete_service(&id, force, at),
            Command::FinishServiceDeletion { service, at } => {
                self.finish_service_deletion(&service, at)
            }

            Command::StartTasks { tasks, at } => self.start_tasks(tasks, at),
            Command::AvoidArchitecture {
                task,
                container,
                move_to,
                at,
            } => self.avoid_architecture(&task, &container, move_to, at),
            Command::SubmitTaskStateChanges { changes, at } => self.task_state_changes(changes, at),
            Command::ProtectTasks { tasks, until, at } => self.protect_tasks(&tasks, until, at),
            Command::StopTasks {
                tasks,
                code,
                reason,
                at,
            } => self.stop_tasks(&tasks, code, &reason, at),
            Command::SetTargetHealth {
                task,
                target_group,
                health,
                at,
            } => self.set_target_health(&task, &target_group, &health, at),
            Command::FinishDrain { task } => self.finish_drain(&task),

            Command::ChangeNetwork(change) => self.change_network(change),
            Command::ChangeRegistry { change, at } => self.change_registry(change, at),

            Command::SetAlarmState { name, change } => self.set_alarm_state(name, change),
            Command::FinishAlarmCall {
                name,
                call,
                outcome,
                at,
            } => self.finish_alarm_call(name, &call, outcome, at),
            Command::ForgetAlarm { name } => Ok(self.forget_alarm(name)),
            Command::ScaleService { service, change } => self.scale_service(service, change),
            Command::SetSleeping {
                service,
                sleeping,
                at,
            } => self.set_sleeping(service, sleeping, at),
            Command::EndScalingActivity { service, at } => self.end_scaling_activity(service, at),
            Command::PutSchedule {
                id,
                schedule,
                before,
            } => self.put_schedule(id, schedule, before),
            Command::DeleteSchedule { id } => self.delete_schedule(id),
            Command::RunSchedule { id, run } => self.run_schedule(id, run),

            Command::RestoreVolume {
                id,
                container_instance,
                generation,
                at,
            } => self.restore_volume(id, container_instance, generation, at),
            Command::UseVolumeCopy {
                id,
                container_instance,
                generation,
                at,
            } => self.use_volume_copy(id, container_instance, generation, at),
            Command::DiscardVolume { volume, at } => Ok(self.discard_files(volume, at)),
            Command::ChangeVolumes { change, at } => self.change_volumes(change, at),
            Command::RemoveVolume { id, at } => self.remove_volume(&id, at),

            Command::CreateLoadBalancer { name, at } => self.create_load_balancer(name, at),
            Command::ModifyLoadBalancer {
                name,
                settings,
                before,
            } => self.modify_load_balancer(&name, settings, &before),
            Command::DeleteLoadBalancer { name, force } => self.delete_load_balancer(&name, force),
            Command::RegisterLoadBalancerNode {
                node,
                network_namespace,
                at,
            } => self.register_node(node, network_namespace, at),
            Command::ForgetLoadBalancerNode { node } => self.forget_node(&node),

            Command::CreateTargetGroup { name, spec } => self.create_target_group(name, spec),
            Command::ModifyTargetGroup { name, spec, before } => {
                self.modify_target_group(&name, spec, before.as_deref())
            }
            Command::DeleteTargetGroup { name } => self.delete_target_group(&name),

            Command::CreateListener {
                id,
                port,
                protocol,
                attributes,
                default,
            } => self.create_listener(id, port, protocol, attributes, default),
            Command::ModifyListener {
                id,
                protocol,
                attributes,
                default,
                port,
                force,
            } => {
                let change = ListenerChange {
                    protocol,
                    attributes,
                    default,
                    port,
                };
                self.modify_listener(&id, change, force)
            }
            Command::AddListenerCertificates { id, certificates } => {
                self.add_listener_certificates(&id, &certificates)
            }
            Command::RemoveListenerCertificates { id, certificates } => {
                self.remove_listener_certificates(&id, &certificates)
            }
            Command::DeleteListener { id, force } => self.delete_listener(&id, force),
            Command::CreateRule { listener, id, rule } => self.create_rule(&listener, id, rule),
            Command::ModifyRule {
                listener,
                id,
                conditions,
                action,
                transforms,
                force,
            } => self.modify_rule(
                &listener,
                &id,
                RuleChange {
                    conditions,
                    action,
                    transforms,
                },
                force,
            ),
            Command::SetRulePriorities { priorities } => self.set_rule_priorities(&priorities),
            Command::DeleteRule {
                listener,
                id,
                force,
            } => self.delete_rule(&listener, &id, force),

            Command::ImportCertificate {
                certificate,
                replaces,
            } => self.import_certificate(certificate, replaces),
            Command::DeleteCertificate { id } => self.delete_certificate(&id),

            Command::CreateSecret {
                name,
                description,
                version,
                at,
            } => self.create_secret(name, description, version, at),
            Command::DescribeSecret {
                name,
                description,
                at,
            } => self.describe_secret(&name, description, at),
            Command::ProtectSecret { name, protection } => self.protect_secret(&name, protection),
            Command::PutSecretValue {
                name,
                version,
                stages,
            } => self.put_secret_value(&name, version, stages),
            Command::UpdateSecretVersionStage {
                name,
                stage,
                remove_from,
                move_to,
                at,
            } => {
                self.update_secret_version_stage(&name, stage, remove_from.as_deref(), move_to, at)
            }
            Command::ScheduleSecretDeletion { name, delete_at } => {
                self.schedule_secret_deletion(&name, delete_at)
            }
            Command::DeleteSecret { name, due } => self.delete_secret(name, due),
            Command::PutParameter {
                name,
                parameter,
                overwrite,
                at,
            } => self.put_parameter(name, parameter, overwrite, at),
            Command::DeleteParameter { name } => self.delete_parameter(name),
            Command::PutEnvironmentFile {
                object,
                content,
                at,
            } => self.put_environment_file(object, content, at),
            Command::DeleteEnvironmentFile { object } => self.delete_environment_file(object),

            Command::CreateLogGroup { group, tags, at } => self.create_log_group(group, tags, at),
            Command::PutRetentionPolicy {
                group,
                retention_in_days,
            } => self.put_retention_policy(group, retention_in_days),
            Command::ConfigureLogGroup { group, change } => self.configure_log_group(group, change),
            Command::DeleteLogGroup { group, at } => self.delete_log_group(group, at),

            Command::CreateAccessKey {
                id,
                user,
                secret,
                at,
                needs_user,
            } => self.create_access_key(id, (user, needs_user), secret, at),
            Command::SwitchAccessKey { id, inactive } => self.switch_access_key(&id, inactive),
            Command::DeleteAccessKey { id } => self.delete_access_key(id),
            Command::CreateRole { role } => self.create_role(role),
            Command::ChangeRole { name, change } => self.change_role(&name, change),
            Command::DeleteRole { name } => self.delete_role(&name),

            Command::Tag {
                resource,
                added,
                removed,
            } => self.tag(resource, added, &removed),
            Command::ChangeDocument { id, before, after } => {
                self.change_document(id, before.as_deref(), after)
            }
        }
    }
}
