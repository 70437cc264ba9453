//! Gzip request bodies. AWS SDKs automatically compress `PutMetricData` requests above 10 KiB.

use std::io::Read as _;

use flate2::read::GzDecoder;
use http::header::CONTENT_ENCODING;
use http::request::Parts;
use roadstead_wire::Fault;

use crate::front::credentials::Caller;
use crate::front::http::MAX_BODY_SIZE;

/// Decompresses a body. Unsigned requests are never decompressed.
pub(super) fn unpacked(head: &Parts, caller: &Caller, body: Vec<u8>) -> Result<Vec<u8>, Fault> {
    let is_packed = head
        .headers
        .get(CONTENT_ENCODING)
        .is_some_and(|encoding| encoding == "gzip");
    if !is_packed || matches!(caller, Caller::Nobody) {
        return Ok(body);
    }
    let mut plain = Vec::new();
    match GzDecoder::new(body.as_slice())
        .take(MAX_BODY_SIZE as u64 + 1)
        .read_to_end(&mut plain)
    {
        Ok(..=MAX_BODY_SIZE) => Ok(plain),
        Ok(_) => Err(Fault::new(
            "RequestEntityTooLarge",
            "The request body may have at most 1 MiB after decompression.",
        )),
        Err(error) => Err(Fault::new(
            "InvalidRequest",
            format!("The request body is not valid gzip: {error}."),
        )),
    }
}
