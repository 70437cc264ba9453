//! Applies a table entry to one request: which permissions it needs, and what the audit log records.

use roadstead_core::ClusterState;
use roadstead_core::policy::Context;
use roadstead_core::state::principal::Principal;
use roadstead_wire::json::{self, Value};
use roadstead_wire::protocol::Service;

use super::on::{self, RequestFields, Subject};
use super::prelude::{Admin, Global, write};
use super::spec::{Access, Source};
use super::{Operation, Spec, needs};
use crate::access::audit;
use crate::access::permission::{self, Actor, Denial, Origin, Permission};
use crate::access::policies::of_aws::DECRYPTS_KEY;

/// A larger gRPC request is not converted to JSON for the permission check.
const MAX_INSPECTED: usize = 1 << 20;

/// Fields that name the subject of one of our own operations in the audit log. None of them holds a secret.
const NAME_FIELDS: [&str; 9] = [
    "name",
    "id",
    "arn",
    "image",
    "role",
    "user",
    "containerInstance",
    "issuer",
    "zone",
];

/// A request whose action depends on its content.
#[derive(Debug)]
pub(crate) struct Request<'a> {
    /// `None` for an operator.
    pub(crate) user: Option<&'a Principal>,
    /// The request as JSON. It has no fields if the message has no JSON form.
    pub(crate) input: &'a Value,
    /// The first protobuf message.
    pub(crate) message: &'a [u8],
}

/// One action, with the request that names its resources.
#[derive(Debug)]
pub(crate) struct Check {
    service: Option<Service>,
    name: String,
    spec: Spec,
    input: Value,
}

impl Check {
    pub(crate) fn of(operation: &Operation, input: Value) -> Self {
        match operation.spec.source {
            Source::SameAs(action) => Self::like(action, input),
            Source::Own | Source::ByRequest(_) => Self {
                service: operation.service,
                ..Self::own(operation.name, operation.spec, input)
            },
        }
    }

    /// Returns the check of the operation with this action. An action that is not in the table is a bug, and only admins pass.
    pub(crate) fn like(action: &str, input: Value) -> Self {
        let operation = super::find(action);
        #[cfg(test)]
        assert!(operation.is_some(), "{action} is not in the table");
        operation.map_or_else(
            || Requirement::unreadable().first,
            |operation| Self::of(operation, input),
        )
    }

    /// Returns the check of an action of AWS that is a permission only, and no operation.
    pub(crate) fn permission(service: Service, name: &str, spec: Spec, input: Value) -> Self {
        Self {
            service: Some(service),
            ..Self::own(name, spec, input)
        }
    }

    /// Returns the check of `roadstead:NAME`.
    pub(crate) fn own(name: &str, spec: Spec, input: Value) -> Self {
        let (service, name) = (None, name.to_owned());
        Self {
            service,
            name,
            spec,
            input,
        }
    }

    pub(crate) fn action(&self) -> String {
        super::action(self.service, &self.name)
    }

    pub(crate) fn is_audited(&self) -> bool {
        self.spec.access != Access::Read
    }

    pub(crate) fn is_write(&self) -> bool {
        self.spec.access == Access::Write
    }

    pub(crate) fn input(&self) -> &Value {
        &self.input
    }

    fn subject<'a>(&'a self, state: &'a ClusterState, caller: &'a Principal) -> Subject<'a> {
        let input = &self.input;
        let members = RequestFields::from_input(&self.name, &self.input);
        Subject {
            state,
            caller,
            input,
            members,
        }
    }

    fn named(&self, subject: &Subject<'_>) -> Vec<String> {
        let mut candidates = self
            .spec
            .resources
            .iter()
            .map(|resources| resources(subject));
        candidates.find(|arns| !arns.is_empty()).unwrap_or_default()
    }

    /// Returns the ARNs that the request names.
    pub(crate) fn resources(&self, state: &ClusterState, caller: &Principal) -> Vec<String> {
        let mut arns = self.named(&self.subject(state, caller));
        arns.retain(|arn| arn != "*");
        arns
    }

    /// Names the subject of one of our own operations for the audit log.
    pub(crate) fn subject_names(&self) -> Vec<String> {
        NAME_FIELDS
            .into_iter()
            .filter(|_| self.service.is_none())
            .filter_map(|field| Some(on::field(&self.input, field)?.text()?.to_owned()))
            .collect()
    }

    /// Describes the call for the audit log, given the resources that the permission check has found.
    pub(crate) fn to_audit(&self, mut resources: Vec<String>) -> audit::Call {
        if resources.is_empty() {
            resources = on::names(&self.input);
        }
        let operation = self
            .spec
            .operation_field
            .and_then(|field| on::field(&self.input, field)?.text());
        audit::Call {
            action: self.action(),
            operation: operation.map(str::to_owned),
            resources,
        }
    }

    pub(crate) fn authorize(
        &self,
        state: &ClusterState,
        caller: &Principal,
        origin: Origin,
    ) -> Result<(), Denial> {
        self.authorize_as(
            state,
            Actor::Caller(&permission::author(state, caller, Some(origin))),
        )
    }

    pub(crate) fn authorize_as(
        &self,
        state: &ClusterState,
        actor: Actor<'_>,
    ) -> Result<(), Denial> {
        let caller = actor.principal();
        if matches!(caller, Principal::Operator(_)) {
            return Ok(());
        }
        let subject = self.subject(state, caller);
        let mut resources = self.named(&subject);
        if resources.is_empty() {
            resources.push("*".to_owned());
        }
        let own = resources.into_iter().map(|resource| Permission {
            owner: self.spec.owner.and_then(|owner| owner(&subject)),
            ..Permission::new(&self.action(), resource, self.spec.role)
        });
        let needs = self.spec.also.iter().flat_map(|needs| needs(&subject));
        let permissions = own.chain(needs).map(|permission| Permission {
            cluster: permission
                .cluster
                .clone()
                .or_else(|| self.cluster(&subject, &permission.resource)),
            ..permission
        });
        let mut keys = match self.service {
            Some(_) => request_keys(&subject),
            None => Context::new(),
        };
        if self.service == Some(Service::Ssm) {
            let decrypts = needs::kms::is_on(&subject, "WithDecryption");
            keys.insert(DECRYPTS_KEY.to_owned(), vec![decrypts.to_string()]);
        }
        actor.check(state, &Vec::from_iter(permissions), keys)
    }

    /// Returns the value of the condition key `ecs:cluster`.
    fn cluster(&self, subject: &Subject<'_>, resource: &str) -> Option<String> {
        if self.service != Some(Service::Ecs) {
            return None;
        }
        on::ecs::cluster_of(subject.state, resource).or_else(|| {
            self.spec
                .in_cluster
                .then(|| on::ecs::request_cluster(subject))
        })
    }
}

fn request_keys(subject: &Subject<'_>) -> Context {
    let members = &subject.members;
    let mut keys = permission::tag_keys(subject.members.tags());
    if let Some(boundary) = on::iam::boundary(subject) {
        keys.insert("iam:PermissionsBoundary".to_owned(), vec![boundary]);
    }
    if let Some(policy) = members.text(&["PolicyArn"]) {
        keys.insert("iam:PolicyARN".to_owned(), vec![policy.to_owned()]);
    }
    keys
}

/// Returns a JSON object of text fields.
pub(crate) fn fields<const N: usize>(fields: [(&str, String); N]) -> Value {
    Value::Members(
        fields
            .map(|(name, text)| (name.to_owned(), Value::Text(text)))
            .into(),
    )
}

/// Everything that one gRPC call needs. The first check names the call in the audit log.
#[derive(Debug)]
pub(crate) struct Requirement {
    first: Check,
    others: Vec<Check>,
    /// Names the subject for the audit log where no ARN does.
    names: Vec<String>,
    /// Tells the call from others with the same action, for the audit log.
    operation: Option<&'static str>,
}

impl From<Check> for Requirement {
    fn from(first: Check) -> Self {
        let (others, names) = (Vec::new(), Vec::new());
        Self {
            first,
            others,
            names,
            operation: None,
        }
    }
}

impl Requirement {
    /// For a request that cannot be inspected, and so could be about anything.
    pub(crate) fn unreadable() -> Self {
        Check::own("Unreadable", write(Global(Admin)), fields([])).into()
    }

    pub(crate) fn and(mut self, check: Check) -> Self {
        self.others.push(check);
        self
    }

    pub(crate) fn about(self, names: Vec<String>) -> Self {
        Self { names, ..self }
    }

    pub(crate) fn doing(self, operation: &'static str) -> Self {
        let operation = Some(operation);
        Self { operation, ..self }
    }

    pub(crate) fn to_audit(&self, state: &ClusterState, caller: &Principal) -> audit::Call {
        let mut call = self.first.to_audit(self.resources(state, caller));
        call.operation = self.operation.map(str::to_owned).or(call.operation);
        call
    }

    pub(crate) fn action(&self) -> String {
        self.first.action()
    }

    pub(crate) fn is_audited(&self) -> bool {
        self.first.is_audited()
    }

    pub(crate) fn resources(&self, state: &ClusterState, caller: &Principal) -> Vec<String> {
        let mut resources = self.first.resources(state, caller);
        if self.first.service.is_none() {
            // The request's own cluster comes first.
            resources.truncate(1);
        }
        if self.first.service.is_none() || resources.is_empty() {
            resources.extend(self.names.iter().cloned());
        }
        resources
    }

    pub(crate) fn authorize(
        &self,
        state: &ClusterState,
        caller: &Principal,
        origin: Origin,
    ) -> Result<(), Denial> {
        self.authorize_as(
            state,
            Actor::Caller(&permission::author(state, caller, Some(origin))),
        )
    }

    pub(crate) fn authorize_as(
        &self,
        state: &ClusterState,
        actor: Actor<'_>,
    ) -> Result<(), Denial> {
        let mut checks = [&self.first].into_iter().chain(&self.others);
        checks.try_for_each(|check| check.authorize_as(state, actor))
    }
}

impl Operation {
    /// Returns whether no call of it is audited when it is permitted.
    pub(crate) fn only_reads(&self) -> bool {
        !Check::of(self, fields([])).is_audited()
    }

    /// Returns the permissions that a gRPC call requires, given its first message.
    pub(crate) fn requirement(&self, user: Option<&Principal>, message: &[u8]) -> Requirement {
        let path = self.grpc.map_or("", |grpc| grpc.path);
        let text = (message.len() <= MAX_INSPECTED)
            .then(|| roadstead_proto::request_as_json(path, message));
        let input = text.flatten().and_then(|text| json::parse(&text).ok());
        let has_json_form = roadstead_proto::request_as_json(path, &[]).is_some();
        if input.is_none() && has_json_form && self.depends_on_request() {
            return Requirement::unreadable();
        }
        let input = input.unwrap_or_else(|| fields([]));
        let names = NAME_FIELDS
            .into_iter()
            .filter_map(|field| Some(input.member(field)?.text()?.to_owned()));
        let names = Vec::from_iter(names);
        let mut requirement = match self.spec.source {
            Source::ByRequest(requirement) => requirement(&Request {
                user,
                input: &input,
                message,
            }),
            Source::Own | Source::SameAs(_) => Check::of(self, input).into(),
        };
        requirement.names.extend(names);
        requirement
    }

    fn depends_on_request(&self) -> bool {
        let is_fixed = matches!(self.spec.source, Source::Own) && self.spec.resources.is_empty();
        self.service.is_some() || !is_fixed
    }

    /// Checks a call from the console. A policy that allows or denies the operation's alias decides; otherwise `check` does.
    pub(crate) fn authorize_in_console(
        &self,
        check: &Check,
        state: &ClusterState,
        caller: &Principal,
        origin: Origin,
    ) -> Result<(), Denial> {
        let alias = self.spec.console_alias.map(|alias| alias(&check.input));
        match alias.map(|alias| alias.authorize(state, caller, origin)) {
            Some(Ok(())) => Ok(()),
            Some(Err(denial)) if denial.is_explicit => Err(denial),
            Some(Err(_)) | None => check.authorize(state, caller, origin),
        }
    }
}
