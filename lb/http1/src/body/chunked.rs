//! Reads a chunked body (RFC 9112 7.1).

use bytes::{Buf as _, Bytes, BytesMut};
use http::{HeaderMap, HeaderName, HeaderValue};
use http_body::Frame;
use httparse::{EMPTY_HEADER, Status};

use super::{FramingError, take};
use crate::hop;

/// Maximum length of a chunk-size line, including extensions.
const MAX_SIZE_BYTES: usize = 1024;
const MAX_TRAILER_BYTES: usize = 16 * 1024;
const MAX_TRAILERS: usize = 64;

/// A chunked body decoder.
#[derive(Debug, Default)]
pub struct Chunked {
    position: Position,
    /// Headers that `Connection` names. They are not passed on as trailers either (RFC 9110 7.6.1).
    private: Vec<HeaderName>,
}

/// Where in a chunked body the reader is.
#[derive(Debug, Default)]
enum Position {
    #[default]
    Size,
    Data(u64),
    /// Before the CRLF that follows the data of a chunk.
    DataEnd,
    Trailers,
    Done,
}

impl Chunked {
    /// Returns a body whose trailers are passed on, except the `private` ones.
    pub(super) fn new(private: Vec<HeaderName>) -> Self {
        let position = Position::default();
        Self { position, private }
    }

    pub(crate) fn is_done(&self) -> bool {
        matches!(self.position, Position::Done)
    }

    /// Decodes the next frame from `input`. Returns `None` if the body is complete or more input is needed.
    pub(crate) fn next(
        &mut self,
        input: &mut BytesMut,
    ) -> Result<Option<Frame<Bytes>>, FramingError> {
        if let Some(trailers) = self.skip(input)? {
            return Ok(Some(Frame::trailers(trailers)));
        }
        let Position::Data(left) = &mut self.position else {
            return Ok(None);
        };
        let Some(data) = take(input, left) else {
            return Ok(None);
        };
        if *left == 0 {
            self.position = Position::DataEnd;
            // If there are no trailers, consume the terminator now, so that the end is reported with the last data.
            if input.starts_with(b"\r\n0\r\n\r\n") {
                self.skip(input)?;
            }
        }
        Ok(Some(Frame::data(data)))
    }

    /// Consumes framing up to the next chunk data or the end of the input. Returns any trailers.
    fn skip(&mut self, input: &mut BytesMut) -> Result<Option<HeaderMap>, FramingError> {
        loop {
            match self.position {
                // The parser reads a line without a digit as zero, and accepts a bare LF in an extension.
                Position::Size if input.first().is_some_and(|byte| !byte.is_ascii_hexdigit()) => {
                    return Err(FramingError::ChunkSize);
                }
                Position::Size => match httparse::parse_chunk_size(input) {
                    Err(_) => return Err(FramingError::ChunkSize),
                    Ok(Status::Complete((length, _)))
                        if length > MAX_SIZE_BYTES
                            || memchr::memchr(b'\n', input) < Some(length - 1) =>
                    {
                        return Err(FramingError::ChunkSize);
                    }
                    Ok(Status::Partial) if input.len() > MAX_SIZE_BYTES => {
                        return Err(FramingError::ChunkSize);
                    }
                    Ok(Status::Partial) => return Ok(None),
                    Ok(Status::Complete((length, size))) => {
                        input.advance(length);
                        self.position = if size == 0 {
                            Position::Trailers
                        } else {
                            Position::Data(size)
                        };
                    }
                },
                Position::DataEnd if input.len() < 2 => return Ok(None),
                Position::DataEnd if input.starts_with(b"\r\n") => {
                    input.advance(2);
                    self.position = Position::Size;
                }
                Position::DataEnd => return Err(FramingError::ChunkEnd),
                Position::Trailers => {
                    let Some(trailers) = trailers(input, &self.private)? else {
                        return Ok(None);
                    };
                    self.position = Position::Done;
                    return Ok((!trailers.is_empty()).then_some(trailers));
                }
                Position::Data(_) | Position::Done => return Ok(None),
            }
        }
    }
}

/// Returns whether the input contains a bare LF. Parsers disagree on whether it ends a line (RFC 9112 2.2).
fn has_bare_lf(lines: &[u8]) -> bool {
    let mut ends = memchr::memchr_iter(b'\n', lines);
    ends.any(|end| end == 0 || lines[end - 1] != b'\r')
}

fn trailers(
    input: &mut BytesMut,
    private: &[HeaderName],
) -> Result<Option<HeaderMap>, FramingError> {
    let mut fields = [EMPTY_HEADER; MAX_TRAILERS];
    let mut trailers = HeaderMap::new();
    let length = match httparse::parse_headers(input, &mut fields) {
        // `httparse` accepts a bare LF as a line ending.
        Ok(Status::Complete((length, _)))
            if length > MAX_TRAILER_BYTES || has_bare_lf(&input[..length]) =>
        {
            return Err(FramingError::Trailers);
        }
        Ok(Status::Complete((length, fields))) => {
            for field in fields {
                let name = HeaderName::from_bytes(field.name.as_bytes());
                let value = HeaderValue::from_bytes(field.value);
                let (Ok(name), Ok(value)) = (name, value) else {
                    return Err(FramingError::Trailers);
                };
                if hop::may_trail(&name) && !private.contains(&name) {
                    trailers.append(name, value);
                }
            }
            length
        }
        Ok(Status::Partial) if input.len() <= MAX_TRAILER_BYTES => return Ok(None),
        Ok(Status::Partial) | Err(_) => return Err(FramingError::Trailers),
    };
    input.advance(length);
    Ok(Some(trailers))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Feeds a body in pieces. Returns its data, its trailers and the remaining input.
    fn read(body: &[u8], piece: usize) -> Result<(String, Vec<String>, String), FramingError> {
        let (mut chunked, mut input) = (Chunked::default(), BytesMut::new());
        let (mut data, mut trailers) = (String::new(), Vec::new());
        for piece in body.chunks(piece) {
            input.extend_from_slice(piece);
            while let Some(frame) = chunked.next(&mut input)? {
                match frame.into_data() {
                    Ok(bytes) => data += str::from_utf8(&bytes).unwrap(),
                    Err(frame) => {
                        let map = frame.into_trailers().unwrap();
                        trailers.extend(map.keys().map(ToString::to_string));
                    }
                }
            }
        }
        assert!(chunked.is_done());
        Ok((data, trailers, String::from_utf8(input.to_vec()).unwrap()))
    }

    #[test]
    fn a_body_is_read_however_it_is_cut() {
        let body = b"4;ext=1\r\nWiki\r\nA\r\npedia in c\r\n0\r\nX-Sum: 1\r\nHost: no\r\n\r\nNEXT";
        for piece in [1, 2, 7, body.len()] {
            let (data, trailers, rest) = read(body, piece).unwrap();
            assert_eq!(data, "Wikipedia in c");
            assert_eq!(trailers, ["x-sum"]);
            assert_eq!(rest, "NEXT");
        }
    }

    #[test]
    fn the_end_is_known_with_the_last_data() {
        let mut chunked = Chunked::default();
        let mut input = BytesMut::from(&b"2\r\nhi\r\n0\r\n\r\n"[..]);
        chunked.next(&mut input).unwrap().unwrap();
        assert!(chunked.is_done() && input.is_empty());
    }

    #[test]
    fn what_could_be_read_in_two_ways_is_refused() {
        for body in [
            "x\r\n",
            "-1\r\nhi\r\n",
            "2\r\nhiX\r\n",
            "\r\n\r\n",
            " \r\n\r\n",
            ";a\r\n\r\n",
            "1;a\nb\r\nx\r\n",
            "1\nx\r\n",
            "11111111111111111\r\n",
            "0\r\nbad name: 1\r\n\r\n",
            "0\r\na: 1\n\r\n",
            "0\r\n\n",
        ] {
            let mut input = BytesMut::from(body);
            let mut chunked = Chunked::default();
            let outcome = loop {
                match chunked.next(&mut input) {
                    Ok(Some(_)) => {}
                    Ok(None) => break Ok(()),
                    Err(error) => break Err(error),
                }
            };
            outcome.unwrap_err();
        }
    }

    #[test]
    fn the_limits_of_a_size_and_of_trailers_hold_however_they_arrive() {
        let size = |bytes: usize| format!("0;{}\r\n\r\n", "x".repeat(bytes - 4));
        let trailer = |bytes: usize| format!("0\r\na: {}\r\n\r\n", "x".repeat(bytes - 7));
        for piece in [100, usize::MAX] {
            for (excess, is_read) in [(0, true), (1, false), (1000, false)] {
                for body in [
                    size(MAX_SIZE_BYTES + excess),
                    trailer(MAX_TRAILER_BYTES + excess),
                ] {
                    assert_eq!(read(body.as_bytes(), piece).is_ok(), is_read);
                }
            }
        }
    }
}
