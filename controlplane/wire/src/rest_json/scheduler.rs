//! The routes of EventBridge Scheduler.

use crate::rest_json::Route;

pub(crate) const SCOPE: &str = "scheduler";

pub(crate) const ROUTES: &[Route] = &[
    ("POST", "schedules/Name", "CreateSchedule"),
    ("PUT", "schedules/Name", "UpdateSchedule"),
    ("GET", "schedules/Name", "GetSchedule"),
    ("DELETE", "schedules/Name", "DeleteSchedule"),
    ("GET", "schedules", "ListSchedules"),
    ("POST", "schedule-groups/Name", "CreateScheduleGroup"),
    ("GET", "schedule-groups/Name", "GetScheduleGroup"),
    ("DELETE", "schedule-groups/Name", "DeleteScheduleGroup"),
    ("GET", "schedule-groups", "ListScheduleGroups"),
    ("GET", "tags/ResourceArn", "ListTagsForResource"),
    ("POST", "tags/ResourceArn", "TagResource"),
    ("DELETE", "tags/ResourceArn", "UntagResource"),
];
