"""Writes an image of app.c, as an archive that both Docker and containerd can import."""

import hashlib
import io
import json
import platform
import shutil
import tarfile
from pathlib import Path

from .system import Host, Json

APPLICATION = "peerapp"
PEER_IMAGE = f"localhost/{APPLICATION}:1"
MEDIA_TYPE = "application/vnd.oci.image."


def write_image(host: Host, name: str, process_name: str = APPLICATION) -> Path:
    binary = shutil.which(APPLICATION)
    assert binary, "peers.sh compiles the application"

    layer = pack({process_name: Path(binary).read_bytes()})
    config = encode({
        "architecture": {"x86_64": "amd64", "aarch64": "arm64"}[platform.machine()],
        "os": "linux",
        "config": {"Entrypoint": [f"/{process_name}"], "Env": [f"ANNOUNCE_TO={host.address}"]},
        "rootfs": {"type": "layers", "diff_ids": [digest(layer)]},
    })
    manifest = encode({
        "schemaVersion": 2,
        "mediaType": MEDIA_TYPE + "manifest.v1+json",
        "config": descriptor("config.v1+json", config),
        "layers": [descriptor("layer.v1.tar", layer)],
    })

    annotations = {"io.containerd.image.name": name, "org.opencontainers.image.ref.name": name}
    archive = host.home / f"{process_name}.tar"
    archive.write_bytes(pack({
        "oci-layout": encode({"imageLayoutVersion": "1.0.0"}),
        "index.json": encode({"schemaVersion": 2, "manifests": [descriptor("manifest.v1+json", manifest) | {"annotations": annotations}]}),
        # Docker 20.10 reads this file instead of the index.
        "manifest.json": encode([{"Config": blob_path(config), "RepoTags": [name], "Layers": [blob_path(layer)]}]),
        **{blob_path(blob): blob for blob in (layer, config, manifest)},
    }))
    return archive


def pack(files: dict[str, bytes]) -> bytes:
    buffer = io.BytesIO()
    with tarfile.open(fileobj=buffer, mode="w") as archive:
        for path, content in files.items():
            entry = tarfile.TarInfo(path)
            entry.size, entry.mode = len(content), 0o755
            archive.addfile(entry, io.BytesIO(content))
    return buffer.getvalue()


def encode(document: object) -> bytes:
    return json.dumps(document).encode()


def digest(blob: bytes) -> str:
    return "sha256:" + hashlib.sha256(blob).hexdigest()


def blob_path(blob: bytes) -> str:
    return "blobs/" + digest(blob).replace(":", "/")


def descriptor(kind: str, blob: bytes) -> Json:
    return {"mediaType": MEDIA_TYPE + kind, "digest": digest(blob), "size": len(blob)}
