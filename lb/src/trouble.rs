//! Problems that prevent the newest table from being applied. Reported to the control plane, `/healthz` and the
//! journal.

use std::collections::BTreeMap;
use std::fmt;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Trouble {
    /// Why a newer table was rejected.
    pub(crate) refused: Option<String>,
    /// The errors of listeners that failed to open, by port.
    pub(crate) closed: BTreeMap<u16, String>,
    pub(crate) closed_udp: BTreeMap<u16, String>,
    /// Why DNS is not being served.
    pub(crate) dns: Option<String>,
}

impl fmt::Display for Trouble {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let closed = self.closed.iter().chain(&self.closed_udp);
        let closed = closed.map(|(port, why)| format!("port {port} is not open: {why}"));
        let all: Vec<_> = self
            .refused
            .iter()
            .cloned()
            .chain(closed)
            .chain(self.dns.clone())
            .collect();
        formatter.write_str(&all.join("; "))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn all_that_is_wrong_is_one_line() {
        let mut trouble = Trouble::default();
        assert_eq!(trouble.to_string(), "");
        trouble.refused = Some("routing table 7 cannot be applied".to_owned());
        trouble.closed = BTreeMap::from([(80, "taken".to_owned()), (81, "forbidden".to_owned())]);
        assert_eq!(
            trouble.to_string(),
            "routing table 7 cannot be applied; port 80 is not open: taken; port 81 is not open: forbidden"
        );
    }
}
