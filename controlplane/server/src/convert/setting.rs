//! Validates union-like messages, in which one field selects a kind and each other field configures one kind.

use roadstead_core::Rejection;

/// A field that applies to only one kind.
pub(super) struct Setting {
    kind: &'static str,
    name: &'static str,
    is_given: bool,
}

/// Declares that the field `name` belongs to `kind`.
pub(super) fn of<T>(kind: &'static str, name: &'static str, value: &Option<T>) -> Setting {
    Setting {
        kind,
        name,
        is_given: value.is_some(),
    }
}

/// Rejects a setting of any kind other than `kind`, which would otherwise be silently ignored. `field` names the
/// selecting field in the error.
pub(super) fn check_alone(field: &str, kind: &str, settings: &[Setting]) -> Result<(), Rejection> {
    let mut given = settings.iter().filter(|setting| setting.is_given);
    match given.find(|setting| setting.kind != kind) {
        None => Ok(()),
        Some(Setting { kind: of, name, .. }) => Err(Rejection::validation(format!(
            "{name} requires {field} {of}, not '{kind}'"
        ))),
    }
}
