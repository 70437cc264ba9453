//! The search options of `ctl logs` and the console. An event must satisfy all of them.

use crate::scanner::{Parsed, invalid};
use crate::{Matcher, Pattern};

const MAX_TEXT_BYTES: usize = 16 << 10;
const MAX_FIELDS: usize = 20;

#[derive(Debug, Default)]
pub struct Conditions<'a> {
    pub text: Option<&'a str>,
    pub regex: Option<&'a str>,
    /// Applies to the text and the regular expression.
    pub ignores_case: bool,
    pub pattern: Option<&'a str>,
    pub fields: &'a [String],
}

impl Conditions<'_> {
    /// # Errors
    /// Says which syntax or limit is violated.
    pub fn matcher(&self) -> Parsed<Matcher> {
        if self
            .text
            .iter()
            .chain(&self.regex)
            .any(|text| text.len() > MAX_TEXT_BYTES)
            || self.fields.len() > MAX_FIELDS
        {
            return invalid(format!(
                "a search can have {MAX_TEXT_BYTES} bytes of text and {MAX_FIELDS} field conditions"
            ));
        }
        let text = self.text.map(|text| {
            if self.ignores_case {
                Matcher::text_in_any_case(text)
            } else {
                Ok(Matcher::text(text))
            }
        });
        let regex = self.regex.map(|regex| {
            Matcher::regex(&format!(
                "{}{regex}",
                if self.ignores_case { "(?i)" } else { "" }
            ))
        });
        let patterns = self
            .pattern
            .map(Pattern::parse)
            .into_iter()
            .chain(self.fields.iter().map(|field| Pattern::field(field)));
        text.into_iter()
            .chain(regex)
            .chain(patterns.map(|pattern| Ok(pattern?.matcher)))
            .collect::<Parsed<Vec<_>>>()
            .map(Matcher::all)
    }
}
