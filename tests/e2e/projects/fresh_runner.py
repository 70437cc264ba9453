"""A builder with an empty store neither rebuilds nor sends the dependencies, and a preview mounts its project's layers."""

import contextlib
import re
import shutil
from pathlib import Path

from buildkit import docker_engine, install_docker_client
from harness import isolate_builders, project
from testkit import contains, ctl, query, run

# The dependencies differ each time that their step runs.
DOCKERFILE = """FROM scratch
COPY bin /bin
RUN ["busybox", "dd", "if=/dev/urandom", "of=/dependencies", "bs=1k", "count=64"]
COPY application /application
COPY settings /settings
HEALTHCHECK --interval=1s CMD ["busybox", "true"]
CMD ["sample-service"]
"""
COMPOSE = "services: {web: {build: {context: ., network: host}, ports: ['8000:8080'], deploy: {update_config: {monitor: 0s}}}}"
PREVIEW = "--preview pr-7 --host shop.localhost"


@contextlib.contextmanager
def runner(builder, uses_containerd):
    if builder == "docker":
        shutil.rmtree(f"/var/lib/containers/docker-{uses_containerd}", ignore_errors=True)
        with docker_engine(uses_containerd):
            yield
    else:
        run("buildah rmi --all --force")
        yield


def sent(output):
    return sorted(int(number) for number in re.findall(r"layer (\d) of 4", output))


def check(name, builder, uses_containerd=False):
    def up(flags="", **files):
        for path, text in files.items():
            Path(path).write_text(text)
        with runner(builder, uses_containerd):
            return ctl(f"up --builder {builder} {flags}")

    project(name, {"compose.yaml": COMPOSE, "Dockerfile": DOCKERFILE, "bin/.keep": ""})
    run(f"strip -o bin/sample-service {shutil.which('sample-service')}")
    shutil.copy(shutil.which("busybox"), "bin")

    assert sent(output := up(application="one", settings="one")) == [1, 2, 3, 4], output
    contains(up(), "no changes")
    # An image whose dependencies came from the cache must pass them on.
    assert sent(output := up(settings="two")) == [4], output
    assert min(sent(output := up(application="two"))) == 3, output

    image = query(f"task-definition describe {name}-web")["taskDefinition"]["containerDefinitions"][0]["image"]
    ctl("registry login --with skopeo")
    assert run(f"skopeo inspect --raw docker://{image}").count("tar+zstd") == 4
    contains(run(f"skopeo inspect --raw --config docker://{image}"), '"Healthcheck"')

    assert min(sent(output := up(PREVIEW, application="preview"))) == 3, output
    # Production runs a step again that only the preview has cached.
    Path("Dockerfile").write_text(DOCKERFILE.replace("count=64", "count=65"))
    assert 2 in sent(output := up(PREVIEW)), output
    assert 2 in sent(output := up()), output
    sums = {ctl(f"exec {flags} web -- busybox md5sum /dependencies") for flags in ("", "--preview pr-7")}
    assert len(sums) == 2, sums

    assert 2 in sent(output := up("--no-cache")), output
    contains(up(), "no changes")
    ctl("down --preview pr-7 --yes")
    ctl("down --volumes --yes")


isolate_builders()
install_docker_client()
check("with-buildah", "buildah")
check("with-podman", "podman")
check("with-docker", "docker")
check("with-containerd", "docker", uses_containerd=True)
