//! The identity of a series: the name of a metric, and labels.

const END: char = '\0';

/// A metric name and labels, encoded in one string. Labels keep their insertion order, so series with the same leading
/// labels sort together and can be selected by prefix. The default value selects every series.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Series(pub(super) String);

impl Series {
    /// Returns the series of a metric with these labels. A label with an empty value counts as absent.
    #[must_use]
    pub fn new(name: &str, labels: &[(&str, &str)]) -> Self {
        let parts = labels.iter().flat_map(|(label, value)| [*label, *value]);
        let parts = std::iter::once(name).chain(parts);
        let mut text = String::with_capacity(parts.clone().map(|part| part.len() + 1).sum());
        for part in parts {
            text.extend(part.split(END));
            text.push(END);
        }
        Self(text)
    }

    /// Returns the name of the metric.
    #[must_use]
    pub fn name(&self) -> &str {
        self.0.split(END).next().unwrap_or_default()
    }

    /// Returns the labels with their values.
    pub fn labels(&self) -> impl Iterator<Item = (&str, &str)> {
        let mut parts = self.0.split(END).skip(1);
        std::iter::from_fn(move || parts.next().zip(parts.next()))
            .filter(|(_, value)| !value.is_empty())
    }

    /// Returns the value of a label, which is empty when it is absent.
    #[must_use]
    pub fn label(&self, name: &str) -> &str {
        let found = self.labels().find(|(label, _)| *label == name);
        found.map_or("", |(_, value)| value)
    }

    pub(super) fn begins_with(&self, prefix: &Self) -> bool {
        self.0.starts_with(&prefix.0)
    }
}
