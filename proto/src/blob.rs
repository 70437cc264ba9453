//! Encodes bytes in JSON as base64 (RFC 4648 4), as AWS does.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use serde::Serializer;
use serde::de::{Error as _, MapAccess};

use crate::json::Object;

pub(crate) fn write<S: Serializer>(object: &mut Object<S>, key: &str, field: &Option<Vec<u8>>) {
    object.optional(key, &field.as_ref().map(|bytes| STANDARD.encode(bytes)));
}

pub(crate) fn read<'de, A: MapAccess<'de>>(
    map: &mut A,
    field: &mut Option<Vec<u8>>,
) -> Result<(), A::Error> {
    let text: String = map.next_value()?;
    *field = Some(STANDARD.decode(text).map_err(A::Error::custom)?);
    Ok(())
}
