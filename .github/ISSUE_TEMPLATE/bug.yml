name: Bug report
description: Roadstead does not do what its manual says.
labels: [bug]
body:
  - type: markdown
    attributes:
      value: Report a vulnerability privately, on the **Security** tab. Remove secrets from everything that you paste here.
  - type: textarea
    attributes:
      label: What happened?
      description: Give the commands, their output, and what you expected. Add the smallest file that shows the problem.
    validations:
      required: true
  - type: input
    attributes:
      label: Versions
      description: The output of `ctl --version`, and the hosts' distribution.
    validations:
      required: true
  - type: textarea
    attributes:
      label: Support bundle
      description: Attach the file from `ctl doctor --bundle bundle.json`. It contains names and addresses, so read it first.
