//! The limits of a template. Where AWS has one, it is the same.

pub const MAX_TEMPLATE_BYTES: usize = 1 << 20;
pub const MAX_RESOURCES: usize = 500;
/// Of parameters, of mappings and of outputs.
pub const MAX_ENTRIES: usize = 200;
pub const MAX_PARAMETER_BYTES: usize = 4096;
/// The bytes that functions may produce in one evaluation of a whole template.
pub const MAX_EXPANDED_BYTES: usize = 16 << 20;
/// Values and the conditions that they use.
pub const MAX_EVALUATION_DEPTH: usize = 100;
/// Levels of nested stacks below the outermost one.
pub const MAX_NESTING: usize = 5;
/// In one stack and its nested stacks.
pub const MAX_NESTED_RESOURCES: usize = 2500;
pub const MAX_DYNAMIC_REFERENCES: usize = 60;
/// API calls for one change of one resource.
pub const MAX_CALLS: usize = 500;
