name: Feature request
description: Roadstead lacks something that you need.
labels: [enhancement]
body:
  - type: textarea
    attributes:
      label: What are you trying to do?
      description: If it works on ECS or with Docker Compose, add the file or the API call.
    validations:
      required: true
  - type: textarea
    attributes:
      label: How do you work around it today?
