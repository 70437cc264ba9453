"""Prints the attributes that OpenTelemetry detects, and the task metadata."""

import json
import os
from urllib.request import urlopen

from opentelemetry.sdk.extension.aws.resource.ecs import AwsEcsResourceDetector

attributes = AwsEcsResourceDetector(raise_on_error=True).detect().attributes
with urlopen(f"{os.environ['ECS_CONTAINER_METADATA_URI_V4']}/task") as response:
    print(json.dumps([dict(attributes), json.load(response)]))
