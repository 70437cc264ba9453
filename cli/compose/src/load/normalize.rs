//! Validates one YAML document against the schema, interpolates it, and converts it to the long syntax.

use std::collections::BTreeSet;

use roadstead_base::input::{Problem, Value as Yaml};
use roadstead_project::variables::template::INHERITED;
use roadstead_wire::yaml::compose::{MergeTag, untag};
use serde_json::{Value, json};

use super::paths::{self, Scope};
use super::schema::{self, Shape, Table};
use super::state::State;
use super::syntax::{self, Syntax};
use super::{EXTENSION, Object, merge, scalar, suggestion, variables};

/// The ends of the paths of keys that restrict a route.
const RESTRICTIONS: [&str; 4] = [
    ".x-roadstead.allow",
    ".x-roadstead.login",
    ".x-roadstead.password",
    ".x-roadstead.require_header",
];
/// Aliases can nest an extension's values more deeply than the YAML parser allows.
const MAX_DEPTH: usize = 64;

pub(super) fn document(
    yaml: &Yaml,
    scope: Scope<'_>,
    state: &mut State,
) -> Result<Value, Vec<Problem>> {
    let mut reader = Reader {
        scope,
        state,
        problems: Vec::new(),
        depth: 0,
        keeps_templates: false,
    };
    match reader.read(untag(yaml).1, schema::PROJECT, "") {
        Some(document) if reader.problems.is_empty() => Ok(document),
        _ => Err(reader.problems),
    }
}

struct Reader<'a> {
    scope: Scope<'a>,
    state: &'a mut State,
    problems: Vec<Problem>,
    depth: usize,
    keeps_templates: bool,
}

impl Reader<'_> {
    /// Converts a value, or records why it is invalid.
    fn read(&mut self, yaml: &Yaml, shape: Shape, path: &str) -> Option<Value> {
        if self.state.is_exhausted() && !self.problems.is_empty() {
            return None;
        }
        self.depth += 1;
        let result = self
            .state
            .charge(path.len())
            .and_then(|()| self.record(yaml, shape, path));
        self.depth -= 1;
        result
            .map_err(|message| self.problems.push(Problem::new(path, message)))
            .ok()
    }

    /// Like [`Self::convert`]. While recording, it keeps the templates of variables, and sets apart the fields that may hold credentials.
    fn record(&mut self, yaml: &Yaml, shape: Shape, path: &str) -> Result<Value, String> {
        let Some(recording) = &mut self.state.recording else {
            return self.convert(yaml, shape, path);
        };
        let key = path.rsplit('.').next().unwrap_or_default();
        let (has_templates, is_private) = match (self.depth, key) {
            (2, "secrets" | "configs") | (4, "build") => (false, true),
            (4, "environment") | (5, "provides") => (path.starts_with("services."), false),
            _ => (false, false),
        };

        let public = is_private.then(|| std::mem::take(&mut recording.referenced));
        let outer = self.keeps_templates;
        self.keeps_templates |= has_templates;
        let result = self.convert(yaml, shape, path);
        self.keeps_templates = outer;

        if let Some((public, recording)) = public.zip(self.state.recording.as_mut()) {
            let private = std::mem::replace(&mut recording.referenced, public);
            recording.private.extend(private);
        }
        result
    }

    fn convert(&mut self, yaml: &Yaml, shape: Shape, path: &str) -> Result<Value, String> {
        if self.depth > MAX_DEPTH {
            return Err(format!(
                "values are nested more than {MAX_DEPTH} levels deep"
            ));
        }
        let is_scalar = yaml.text().is_some();
        match (shape, yaml) {
            (Shape::Any | Shape::Inherited, Yaml::Null) => Ok(Value::Null),
            (Shape::Any, Yaml::Bool(flag)) => Ok(Value::Bool(*flag)),
            (Shape::Any, Yaml::List(items)) => Ok(self.list(items, shape, path)),
            (Shape::Any, Yaml::Members(_)) => self.mapping(yaml, path, |_| Ok(Some(shape))),
            (Shape::Any | Shape::Number, Yaml::Number(literal)) => Ok(scalar::number(literal)),
            (Shape::Any | Shape::Number, Yaml::Text(_)) => self.text(yaml).map(Value::String),
            (Shape::Number, _) => Err(expected("a number or a string", yaml)),
            (Shape::Bool, _) if !is_scalar => Err(expected("true or false", yaml)),
            (Shape::Bool, _) => scalar::boolean(&self.text(yaml)?).map(Value::Bool),
            (Shape::Mode, _) => {
                scalar::file_mode(&self.convert(yaml, Shape::Number, path)?).map(Value::String)
            }
            (Shape::Label, Yaml::Null) => Ok(json!("")),
            (Shape::Label | Shape::Inherited, Yaml::Number(literal)) => {
                let text = scalar::format_number(literal);
                if text != *literal {
                    self.state.changed_numbers.insert(path.to_owned());
                }
                Ok(Value::String(text))
            }
            (
                Shape::Text
                | Shape::Label
                | Shape::Inherited
                | Shape::Choice(_)
                | Shape::Path
                | Shape::ComposeFile
                | Shape::Context,
                _,
            ) => {
                let text = self.text(yaml)?;
                self.string(&text, shape).map(Value::String)
            }
            (Shape::Hosts, _) => self.hosts(yaml, path),
            (Shape::List(item) | Shape::OneOrMore(item), Yaml::List(items)) => {
                Ok(self.list(items, *item, path))
            }
            (Shape::OneOrMore(item), _) if is_scalar => {
                Ok(Value::Array(vec![self.convert(yaml, *item, path)?]))
            }
            (Shape::List(_) | Shape::OneOrMore(_), _) => Err(expected("a list", yaml)),
            (Shape::Fields(table), _) => self.mapping(yaml, path, |key| field_shape(table, key)),
            (Shape::Pairs(item), Yaml::List(items)) => self.pairs(items, *item, path),
            (Shape::Names(_), Yaml::List(items)) => Ok(self.names(items, &json!({}), path)),
            (Shape::Dependencies(_), Yaml::List(items)) => {
                let dependency = json!({"condition": "service_started", "required": true});
                Ok(self.names(items, &dependency, path))
            }
            (
                Shape::Map(item)
                | Shape::Pairs(item)
                | Shape::Names(item)
                | Shape::Dependencies(item),
                _,
            ) => self.map(yaml, *item, path),
            (Shape::Required(keys, inner), _) => {
                let known_problems = self.problems.len();
                let value = self.convert(yaml, *inner, path)?;
                match keys.split(' ').find(|key| value[*key].is_null()) {
                    Some(key) if self.problems.len() == known_problems => {
                        Err(format!("{key} is required"))
                    }
                    _ => Ok(value),
                }
            }
            (Shape::Keyed(key, inner), _) if is_scalar => {
                let long = Yaml::Members(vec![(key.to_owned(), yaml.clone())]);
                self.convert(&long, *inner, path)
            }
            (Shape::NumberOr(_), _) if is_scalar => self.convert(yaml, Shape::Number, path),
            (Shape::Keyed(_, inner) | Shape::NumberOr(inner), _) => {
                self.convert(yaml, *inner, path)
            }
            (Shape::Short(syntax, long), _) => {
                let mut value = if is_scalar {
                    self.expand(yaml, syntax, path)?
                } else {
                    self.convert(yaml, *long, path)?
                };
                if let Value::Object(fields) = &mut value {
                    syntax.complete(fields, self.scope)?;
                }
                Ok(value)
            }
        }
    }

    fn text(&mut self, yaml: &Yaml) -> Result<String, String> {
        let text = yaml.text().ok_or_else(|| expected("a string", yaml))?;
        if self.keeps_templates {
            return Ok(text.to_owned());
        }
        variables::interpolate(text, &[self.scope.variables], self.state)
    }

    /// Validates or resolves a string that is already interpolated.
    fn string(&self, text: &str, shape: Shape) -> Result<String, String> {
        match shape {
            Shape::Choice(words) if !words.split(' ').any(|word| word == text) => Err(format!(
                "expected {}, found {text:?}",
                words.replace(' ', " or ")
            )),
            Shape::Context if paths::is_remote(text) || text.starts_with("service:") => {
                Ok(text.to_owned())
            }
            Shape::Context if text.is_empty() => self.scope.absolute("."),
            Shape::Path | Shape::Context => self.scope.absolute(text),
            Shape::ComposeFile => {
                paths::require_local(text).and_then(|()| self.scope.absolute(text))
            }
            _ => Ok(text.to_owned()),
        }
    }

    fn expand(&mut self, yaml: &Yaml, syntax: Syntax, path: &str) -> Result<Value, String> {
        let mut warnings = Vec::new();
        let value = syntax.expand(&self.text(yaml)?, &mut warnings)?;
        self.state
            .charge(merge::size(&value) + warnings.len() * path.len())?;
        for warning in warnings {
            self.state.warnings.insert(format!("{path}: {warning}"));
        }
        Ok(value)
    }

    fn list(&mut self, items: &[Yaml], shape: Shape, path: &str) -> Value {
        let mut values = Vec::new();
        for (index, item) in items.iter().enumerate() {
            let (tag, item) = untag(item);
            if tag == Some(MergeTag::Reset) || self.state.is_exhausted() {
                continue;
            }
            match (self.read(item, shape, &format!("{path}[{index}]")), shape) {
                (Some(Value::Array(range)), Shape::Short(Syntax::Port, _)) => values.extend(range),
                (value, _) => values.extend(value),
            }
        }
        Value::Array(values)
    }

    /// Converts a mapping, and omits its null values. `shape_of` returns `None` for a key to ignore.
    fn mapping(
        &mut self,
        yaml: &Yaml,
        path: &str,
        shape_of: impl Fn(&str) -> Result<Option<Shape>, String>,
    ) -> Result<Value, String> {
        let entries = match yaml {
            Yaml::Members(entries) => entries,
            Yaml::Null => return Ok(json!({})),
            _ => return Err(expected("a mapping", yaml)),
        };
        let (mut object, mut seen, mut resets) = (Object::new(), BTreeSet::new(), Vec::new());
        for (key, value) in entries {
            if self.state.is_exhausted() {
                break;
            }
            self.state.charge(path.len())?;
            let path = join(path, key);
            let shape = if seen.insert(key) {
                shape_of(key)
            } else {
                Err("duplicate key".to_owned())
            };
            let shape = shape.map_err(|message| self.problems.push(Problem::new(&path, message)));
            let Ok(Some(shape)) = shape else {
                continue;
            };
            let (tag, value) = untag(value);
            let is_null = *value == Yaml::Null;
            // A restriction whose entries are all commented out is empty. Omitting it would open the route.
            if is_null
                && tag != Some(MergeTag::Reset)
                && RESTRICTIONS.iter().any(|end| path.ends_with(end))
            {
                object.insert(key.clone(), json!([]));
            }
            // `command: null` restores the image's command.
            if tag.is_some() || (is_null && matches!(shape, Shape::Short(Syntax::Command, _))) {
                resets.push(key.clone());
            }
            if tag != Some(MergeTag::Reset)
                && !is_null
                && let Some(value) = self.read(value, shape, &path)
            {
                object.insert(key.clone(), value);
            }
        }
        if !resets.is_empty() {
            object.insert(merge::RESETS.to_owned(), Value::from(resets));
        }
        Ok(Value::Object(object))
    }

    /// Converts a mapping in which a key without a value has a meaning.
    fn map(&mut self, yaml: &Yaml, shape: Shape, path: &str) -> Result<Value, String> {
        let mut map = self.mapping(yaml, path, |_| Ok(Some(shape)))?;
        if let Yaml::Members(entries) = yaml {
            for (key, value) in entries {
                if matches!(untag(value), (None | Some(MergeTag::Override), Yaml::Null)) {
                    map[key] = self.bare_key(key, shape, path)?;
                }
            }
        }
        Ok(map)
    }

    fn bare_key(&mut self, key: &str, shape: Shape, path: &str) -> Result<Value, String> {
        if self.keeps_templates {
            return Ok(json!(INHERITED));
        }
        if let (Shape::Inherited, Some(recording)) = (shape, &mut self.state.recording) {
            recording.referenced.insert(key.to_owned());
        }
        if let (Shape::Inherited, Some(value)) = (shape, self.scope.variables.get(key)) {
            self.state.charge(value.len())?;
            return Ok(json!(value));
        }
        self.convert(&Yaml::Null, shape, path)
            .map_err(|_| format!("{key} needs a value"))
    }

    fn pairs(&mut self, items: &[Yaml], shape: Shape, path: &str) -> Result<Value, String> {
        let mut object = Object::new();
        let items = self.list(items, Shape::Text, path);
        for item in merge::strings(&items).filter(|item| !item.is_empty()) {
            let (key, value) = match item.split_once('=') {
                Some((key, value)) => (key, Value::String(self.string(value, shape)?)),
                None => (item, self.bare_key(item, shape, path)?),
            };
            object.insert(key.to_owned(), value);
        }
        Ok(Value::Object(object))
    }

    fn names(&mut self, items: &[Yaml], value: &Value, path: &str) -> Value {
        let names = self.list(items, Shape::Text, path);
        merge::strings(&names)
            .map(|name| (name, value.clone()))
            .collect()
    }

    fn hosts(&mut self, yaml: &Yaml, path: &str) -> Result<Value, String> {
        let mut hosts = Vec::new();
        if let Yaml::List(items) = yaml {
            for entry in merge::strings(&self.list(items, Shape::Text, path)) {
                hosts.extend(syntax::extra_hosts(entry)?);
            }
            return Ok(Value::from(hosts));
        }
        let map = self.map(yaml, Shape::OneOrMore(&Shape::Text), path)?;
        for (name, addresses) in map.as_object().into_iter().flatten() {
            if name == merge::RESETS {
                return Err("put !reset or !override on extra_hosts, not on one host".to_owned());
            }
            for address in merge::strings(addresses) {
                hosts.extend(syntax::extra_hosts(&format!("{name}={address}"))?);
            }
        }
        Ok(Value::from(hosts))
    }
}

fn field_shape(table: Table, key: &str) -> Result<Option<Shape>, String> {
    let row = table
        .iter()
        .find(|(keys, _)| keys.split(' ').any(|known| known == key));
    match row {
        Some((_, shape)) => Ok(Some(*shape)),
        None if key == EXTENSION => {
            Err("allowed only at the top level and in a service".to_owned())
        }
        None if key.starts_with("x-") => Ok(None),
        None => {
            let known = table.iter().flat_map(|(keys, _)| keys.split(' '));
            Err(format!("unknown key{}", suggestion(key, known)))
        }
    }
}

fn join(path: &str, key: &str) -> String {
    if path.is_empty() {
        key.to_owned()
    } else {
        format!("{path}.{key}")
    }
}

fn expected(kind: &str, yaml: &Yaml) -> String {
    let found = match yaml {
        Yaml::Null => "no value",
        Yaml::Bool(_) => "a boolean",
        Yaml::Number(_) => "a number",
        Yaml::Text(_) => "a string",
        Yaml::List(_) => "a list",
        Yaml::Members(_) => "a mapping",
    };
    format!("expected {kind}, found {found}")
}
