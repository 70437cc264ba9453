"""Logs through watchtower, and prints the identity that boto3 found."""

import json
import logging
import warnings

import boto3
import watchtower

warnings.simplefilter("error", watchtower.WatchtowerWarning)
handler = watchtower.CloudWatchLogHandler(
    log_group_name="shop", log_stream_name="orders", log_group_retention_days=7, log_group_tags={"team": "shop"}
)
logger = logging.getLogger("shop")
logger.addHandler(handler)
logger.warning("first")
logger.warning({"order": 2})
handler.close()

sts = boto3.client("sts")
print(json.dumps({"arn": sts.get_caller_identity()["Arn"], "region": sts.meta.region_name, "agent": sts.meta.config.user_agent}))
