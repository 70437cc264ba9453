//! The name by which `ctl` and the server's findings refer to a role.

use crate::console::RoleReport;

impl RoleReport {
    /// Returns a title such as `agent 0af1c2d3 on web-1`.
    pub fn title(&self) -> String {
        let host = self
            .facts
            .as_ref()
            .map_or(self.address(), |facts| facts.host_name());
        format!(
            "{} {:.8} on {host}",
            self.role().replace('-', " "),
            self.id()
        )
    }
}
