"""Runs the first section of docs/guides/cloudformation.md, and requests the URL that it prints."""

import re
from pathlib import Path

from harness import MODULES, ROOT, get, run, write_image

guide = (ROOT / "docs/guides/cloudformation.md").read_text().split("\n## ")[1]
for name, text in re.findall(r"```\w+ (\S+)\n(.*?)```", guide, re.DOTALL):
    Path(name).write_text(text)
write_image("v1")

# The test has no network, so the modules are installed already.
Path("node_modules").symlink_to(MODULES)
commands = [line for block in re.findall(r"```sh\n(.*?)```", guide, re.DOTALL) for line in block.splitlines()]
Path("guide.sh").write_text("\n".join(line for line in commands if not line.startswith("npm install")))
output = run("bash -e guide.sh")

[shown] = re.findall(r"^(Shop\.\w+) = http://", guide, re.MULTILINE)
[host] = re.findall(rf"^{shown} = http://(\S+)", output, re.MULTILINE)
assert get(host).startswith("v1 "), get(host)

[removal] = re.findall(r"`(npx cdk destroy .*?)`", guide)
run(f'eval "$(ctl aws env)" && {removal} --force')
assert get(host).startswith("failed")
