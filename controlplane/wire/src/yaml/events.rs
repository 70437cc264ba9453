//! A safe interface to the parser of libyaml, whose rules AWS's tools and Compose follow.
//!
//! The crates that wrap it for serde lose the spelling of numbers, such as the last digit of the image tag `1.10`.
#![expect(unsafe_code, reason = "libyaml-rs has the interface of the C library")]

use std::ffi::{CStr, c_char};
use std::marker::PhantomData;
use std::mem::MaybeUninit;

use libyaml_rs as sys;

pub(super) enum Event {
    Scalar {
        text: String,
        /// It has no quotes, and is not a block.
        is_plain: bool,
        node: Node,
    },
    SequenceStart(Node),
    MappingStart(Node),
    /// Of a sequence or a mapping.
    End,
    Alias(String),
}

pub(super) struct Node {
    pub(super) anchor: Option<String>,
    /// For example `!Ref`, or `tag:yaml.org,2002:str` for `!!str`.
    pub(super) tag: Option<String>,
}

/// Passes each event to `take`, and adds the position to the first error.
pub(super) fn parse(
    text: &str,
    mut take: impl FnMut(Event) -> Result<(), String>,
) -> Result<(), String> {
    let mut parser = Parser::new(text);
    while let Some((event, mark)) = parser.next()? {
        take(event).map_err(|cause| at(mark, &cause))?;
    }
    Ok(())
}

fn at(mark: sys::yaml_mark_t, cause: &str) -> String {
    let (line, column) = (mark.line + 1, mark.column + 1);
    format!("line {line}, column {column}: {cause}")
}

struct Parser<'a> {
    /// It points to itself, so it must not move, or be owned by a `Box`.
    raw: *mut sys::yaml_parser_t,
    text: PhantomData<&'a str>,
}

impl<'a> Parser<'a> {
    fn new(text: &'a str) -> Self {
        let raw = Box::into_raw(Box::<sys::yaml_parser_t>::new_uninit()).cast();
        // SAFETY: `raw` is writable, the first call initializes it, and `text` outlives it.
        unsafe {
            assert!(sys::yaml_parser_initialize(raw).ok, "out of memory");
            sys::yaml_parser_set_input_string(raw, text.as_ptr(), text.len() as u64);
        }
        let text = PhantomData;
        Self { raw, text }
    }

    /// Skips the boundaries of documents. Must not be called after an error, or after `None`.
    fn next(&mut self) -> Result<Option<(Event, sys::yaml_mark_t)>, String> {
        loop {
            let mut raw = MaybeUninit::uninit();
            // SAFETY: The parser is initialized. A successful call initializes the event, which is deleted after its last use.
            let (event, kind, mark) = unsafe {
                if sys::yaml_parser_parse(self.raw, raw.as_mut_ptr()).fail {
                    return Err(self.error());
                }
                let raw = raw.assume_init_mut();
                let copy = (convert(raw), raw.type_, raw.start_mark);
                sys::yaml_event_delete(raw);
                copy
            };
            if event.is_some() || kind == sys::YAML_STREAM_END_EVENT {
                return Ok(event.map(|event| (event, mark)));
            }
        }
    }

    fn error(&self) -> String {
        // SAFETY: The parser is initialized, and its messages are null or static.
        let (parser, [problem, context]) = unsafe {
            let parser = &*self.raw;
            let messages = [parser.problem, parser.context];
            (parser, messages.map(|message| string(message.cast())))
        };
        let cause = Vec::from_iter(problem.into_iter().chain(context)).join(" ");
        match parser.error {
            sys::YAML_READER_ERROR => format!("byte {}: {cause}", parser.problem_offset + 1),
            _ => at(parser.problem_mark, &cause),
        }
    }
}

impl Drop for Parser<'_> {
    fn drop(&mut self) {
        // SAFETY: `new` has allocated and initialized it, and nothing uses it afterwards.
        unsafe {
            sys::yaml_parser_delete(self.raw);
            drop(Box::from_raw(
                self.raw.cast::<MaybeUninit<sys::yaml_parser_t>>(),
            ));
        }
    }
}

/// # Safety
/// The event must come from the parser, so that its type selects the field of its union, and its pointers are valid.
unsafe fn convert(event: &sys::yaml_event_t) -> Option<Event> {
    // SAFETY: The caller guarantees it.
    unsafe {
        let node = |anchor: *mut u8, tag: *mut u8| Node {
            anchor: string(anchor),
            tag: string(tag),
        };
        Some(match event.type_ {
            sys::YAML_SCALAR_EVENT => {
                let scalar = event.data.scalar;
                let length = usize::try_from(scalar.length).expect("the text is in memory");
                let bytes = std::slice::from_raw_parts(scalar.value, length);
                Event::Scalar {
                    text: String::from_utf8_lossy(bytes).into_owned(),
                    is_plain: scalar.style == sys::YAML_PLAIN_SCALAR_STYLE,
                    node: node(scalar.anchor, scalar.tag),
                }
            }
            sys::YAML_SEQUENCE_START_EVENT => {
                let start = event.data.sequence_start;
                Event::SequenceStart(node(start.anchor, start.tag))
            }
            sys::YAML_MAPPING_START_EVENT => {
                let start = event.data.mapping_start;
                Event::MappingStart(node(start.anchor, start.tag))
            }
            sys::YAML_SEQUENCE_END_EVENT | sys::YAML_MAPPING_END_EVENT => Event::End,
            sys::YAML_ALIAS_EVENT => Event::Alias(string(event.data.alias.anchor)?),
            _ => return None,
        })
    }
}

/// # Safety
/// The pointer must be null, or point to a string that ends with a null byte.
unsafe fn string(pointer: *const u8) -> Option<String> {
    // SAFETY: The caller guarantees it.
    let text = (!pointer.is_null()).then(|| unsafe { CStr::from_ptr(pointer.cast::<c_char>()) });
    text.map(|text| text.to_string_lossy().into_owned())
}
