//! Scheduled changes to a scalable target's minimum and maximum.

use std::time::Duration;

use serde::{Deserialize, Serialize};

use super::scalable_target::check_bounds;
use super::{Document, DocumentKind};
use crate::calendar::Calendar;
use crate::{Timestamp, scaling};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(rename_all = "PascalCase", default)]
pub struct ScalableTargetAction {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub min_capacity: Option<i32>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub max_capacity: Option<i32>,
}

/// A stored scheduled action.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ScheduledAction {
    pub name: String,
    pub resource: String,
    pub schedule: String,
    pub timezone: Option<String>,
    pub start: Option<f64>,
    pub end: Option<f64>,
    pub action: ScalableTargetAction,
    pub created_at: Timestamp,
    #[serde(default)]
    pub changed_at: Option<Timestamp>,
}

impl Document for ScheduledAction {
    const KIND: DocumentKind = DocumentKind::ScheduledAction;
}

impl ScheduledAction {
    pub fn rule(&self) -> Result<scaling::ScheduledAction, String> {
        let (least, most) = (self.action.min_capacity, self.action.max_capacity);
        least
            .or(most)
            .ok_or("ScalableTargetAction needs MinCapacity, MaxCapacity or both")?;
        check_bounds(least.unwrap_or(0), most.unwrap_or(i32::MAX))?;
        let changed_at = self.changed_at.unwrap_or(self.created_at);
        let start = self.start.map_or(Ok(changed_at), time)?;
        Ok(scaling::ScheduledAction {
            name: self.name.clone(),
            calendar: Calendar::parse(&self.schedule, self.timezone.as_deref(), start)?,
            after: changed_at.max(Timestamp(start.0 - 1)),
            end: self.end.map_or(Ok(Timestamp(i64::MAX)), time)?,
            least: least.map(i32::unsigned_abs),
            most: most.map(i32::unsigned_abs),
        })
    }
}

fn time(seconds: f64) -> Result<Timestamp, &'static str> {
    let since = Duration::try_from_secs_f64(seconds);
    Ok(Timestamp(0).after(since.map_err(|_| "StartTime and EndTime must be times from 1970 on")?))
}
