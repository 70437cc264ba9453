//! Stores and deletes parameters.

use std::sync::Arc;

use crate::apply::secret::check_description;
use crate::id::ParameterName;
use crate::state::ClusterState;
use crate::state::limits::MAX_PARAMETERS;
use crate::state::parameter::{
    DeclaredParameterSettings, NewParameter, Parameter, ParameterKind, ParameterVersion,
};
use crate::state::secret::check;
use crate::{Event, Exception, Rejection, Timestamp};

const MAX_NAME_LENGTH: usize = 1011;
const MAX_DESCRIPTION_LENGTH: usize = 1024;
/// With the current one, this makes AWS's 100 versions.
const MAX_EARLIER_VERSIONS: usize = 99;
/// Limit on the total history of all parameters. Above it, updating a parameter drops its oldest versions.
const MAX_HISTORY_BYTES: usize = 8 << 20;

impl ClusterState {
    /// Returns the history of the version that follows `current`.
    fn history_after(&self, current: &Parameter, has_format_13: bool) -> Vec<ParameterVersion> {
        let size = |earlier: &ParameterVersion| {
            let texts = earlier.description.iter().chain(&earlier.changed_by);
            earlier.value.bytes.len() + texts.map(String::len).sum::<usize>()
        };
        let replaced = ParameterVersion {
            version: current.version,
            kind: current.kind,
            value: current.value.clone(),
            changed_at: current.changed_at,
            changed_by: current.changed_by.clone(),
            description: current.description.clone().filter(|_| has_format_13),
        };
        let stored = self
            .parameters
            .values()
            .flat_map(|parameter| &parameter.history);
        let mut bytes = stored.map(size).sum::<usize>() + size(&replaced);
        let mut history = current.history.clone();
        history.push(replaced);
        while history.len() > MAX_EARLIER_VERSIONS
            || (bytes > MAX_HISTORY_BYTES && !history.is_empty())
        {
            bytes -= size(&history.remove(0));
        }
        history
    }

    pub(super) fn put_parameter(
        &mut self,
        name: ParameterName,
        new: NewParameter,
        overwrite: bool,
        at: Timestamp,
    ) -> Result<Vec<Event>, Rejection> {
        check("Name", name.as_str(), MAX_NAME_LENGTH, "/_.-")?;
        check_description(new.description.as_deref(), MAX_DESCRIPTION_LENGTH)?;
        let before = self.parameters.get(&name);
        self.check_room_for(&new.value, before.map(|before| &before.value))?;
        if before.is_some() && !overwrite {
            return Err(Rejection::new(
                Exception::ParameterAlreadyExists,
                format!("There is a parameter {name} already; set Overwrite to replace its value."),
            ));
        }
        if before.is_none() && self.parameters.len() >= MAX_PARAMETERS {
            return Err(Rejection::limit_exceeded(format!(
                "The limit of {MAX_PARAMETERS} parameters has been reached; delete some."
            )));
        }
        let kind = new.kind.or(before.map(|before| before.kind));
        let known = before.map_or_else(DeclaredParameterSettings::default, |before| {
            before.declared.clone()
        });
        let description = new
            .description
            .or_else(|| before.and_then(|before| before.description.clone()));
        let parameter = Parameter {
            written: new.written,
            kind: kind.unwrap_or(ParameterKind::SecureString),
            description: description.filter(|text| !text.is_empty()),
            value: new.value,
            version: before.map_or(1, |before| before.version.saturating_add(1)),
            changed_at: at,
            history: before
                .filter(|_| new.keeps_history)
                .map_or_else(Vec::new, |before| {
                    self.history_after(before, new.changed_by.is_some())
                }),
            changed_by: new.changed_by,
            tags: before.map_or_else(Vec::new, |before| before.tags.clone()),
            declared: DeclaredParameterSettings {
                tier: new.declared.tier.or(known.tier),
                key_id: new.declared.key_id.or(known.key_id),
                data_type: new.declared.data_type.or(known.data_type),
            },
        };
        self.parameters.insert(name.clone(), Arc::new(parameter));
        Ok(vec![Event::ParameterChanged(name)])
    }

    pub(super) fn delete_parameter(
        &mut self,
        name: ParameterName,
    ) -> Result<Vec<Event>, Rejection> {
        self.parameter(&name)?;
        self.parameters.remove(&name);
        Ok(vec![Event::ParameterChanged(name)])
    }
}
