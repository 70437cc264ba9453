//! Interpolates text with the variables of a project.

use std::borrow::Cow;

use roadstead_project::variables::template;

use super::Variables;
use super::state::State;

/// Earlier scopes override later ones.
pub(super) fn lookup<'a>(scopes: &[&'a Variables], name: &str) -> Option<&'a String> {
    scopes.iter().copied().find_map(|scope| scope.get(name))
}

pub(super) fn interpolate(
    text: &str,
    scopes: &[&Variables],
    state: &mut State,
) -> Result<String, String> {
    template::interpolate(text, &mut Scope { scopes, state })
}

struct Scope<'s, 'a> {
    scopes: &'s [&'a Variables],
    state: &'s mut State,
}

impl<'a> template::Scope<'a> for Scope<'_, 'a> {
    fn value(&mut self, name: &str) -> Result<Option<Cow<'a, str>>, String> {
        if let Some(recording) = &mut self.state.recording {
            recording.referenced.insert(name.to_owned());
        }
        Ok(lookup(self.scopes, name).map(Cow::from))
    }

    fn charge(&mut self, bytes: usize) -> Result<(), String> {
        self.state.charge(bytes)
    }

    fn report_unset(&mut self, name: &str) {
        self.state.unset_variables.insert(name.to_owned());
    }

    fn allows_missing(&self) -> bool {
        self.state.allow_missing
    }
}
