"""Kubernetes as plain processes on one node. It has no kube-proxy, DNS or network daemon, because Traefik connects to the pods."""

import http.client
import os
import secrets
import ssl
from pathlib import Path
from typing import Any

from . import traefik
from .image import PEER_IMAGE, write_image
from .system import (
    TASK_MEMORY_MIB,
    TASK_PORT,
    TIMEOUT_SECONDS,
    Json,
    System,
    request,
    run,
    wait_for,
)

API_PORT = 6443
NAMESPACE = "/api/v1/namespaces/default"
DEPLOYMENTS = "/apis/apps/v1/namespaces/default/deployments"
# The default rate limits of the API clients would slow the start of 30 pods.
API_RATE, API_BURST = 500, 1000


class Kubernetes(System):
    def call(self, method: str, path: str, body: Json | None = None) -> Any:
        connection = http.client.HTTPSConnection(self.host.address, API_PORT, context=self.tls, timeout=TIMEOUT_SECONDS)
        return request(connection, method, path, body, Authorization=f"Bearer {self.token}")

    def boot(self) -> str:
        kubeconfig = self.start_api_server()
        runtime_socket = self.start_containerd()
        wait_for("the API server", lambda: self.call("GET", "/readyz"), 0.3)

        # One instance of each needs no leader election, whose lease renewals would cost idle CPU time.
        flags = [f"--kubeconfig={kubeconfig}", "--leader-elect=false", "--secure-port=0", f"--kube-api-qps={API_RATE}", f"--kube-api-burst={API_BURST}"]
        self.host.start("kube-controller-manager", *flags, f"--flex-volume-plugin-dir={self.host.home}/flex")
        self.host.start("kube-scheduler", *flags)
        self.start_kubelet(kubeconfig, runtime_socket)
        self.start_ingress(kubeconfig)

        wait_for("the node", lambda: not self.call("GET", "/api/v1/nodes/peer")["spec"].get("taints"), 0.3)
        wait_for("the service account", lambda: self.call("GET", f"{NAMESPACE}/serviceaccounts/default"), 0.3)
        return f"Kubernetes {self.call('GET', '/version')['gitVersion']}"

    def start_api_server(self) -> str:
        """Returns the path of a kubeconfig, which all components share."""
        address, key, certificate = self.host.address, f"{self.host.home}/key.pem", f"{self.host.home}/certificate.pem"
        run("openssl", "req", "-x509", "-newkey", "rsa:2048", "-nodes", "-keyout", key, "-out", certificate,
            "-subj", "/CN=peer", "-addext", f"subjectAltName=IP:{address}")
        self.tls = ssl.create_default_context(cafile=certificate)
        self.token = secrets.token_hex(16)
        tokens = self.host.write("tokens.csv", f"{self.token},admin,admin,system:masters\n")

        self.host.start("etcd", "--data-dir", f"{self.host.home}/etcd", "--logger=zap", "--log-level=error")
        self.host.start(
            "kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", f"--advertise-address={address}", "--service-cluster-ip-range=10.84.0.0/24",
            f"--tls-cert-file={certificate}", f"--tls-private-key-file={key}", "--authorization-mode=RBAC", f"--token-auth-file={tokens}",
            f"--service-account-key-file={key}", f"--service-account-signing-key-file={key}", f"--service-account-issuer=https://{address}:{API_PORT}",
        )
        return self.host.write("kubeconfig", {
            "apiVersion": "v1", "kind": "Config", "current-context": "peer",
            "contexts": [{"name": "peer", "context": {"cluster": "peer", "user": "admin"}}],
            "clusters": [{"name": "peer", "cluster": {"server": f"https://{address}:{API_PORT}", "certificate-authority": certificate}}],
            "users": [{"name": "admin", "user": {"token": self.token}}],
        })

    def start_containerd(self) -> str:
        """Returns the path of its socket."""
        # A plain bridge is the cheapest pod network. Without a fixed MAC address, the gateway's would change as pods come and go.
        bridge = {"type": "bridge", "bridge": "cni0", "isDefaultGateway": True, "ipam": {"type": "host-local", "subnet": "10.83.0.0/22"}}
        self.host.write("cni/pods.conflist", {"cniVersion": "0.4.0", "name": "pods", "plugins": [bridge]})
        run("ip", "link", "add", "cni0", "address", "02:00:00:00:83:01", "type", "bridge")

        socket = self.host.home / "containerd.sock"
        self.host.start("containerd", "--log-level", "warn", "--config", self.host.write_template("containerd.toml"))
        wait_for("containerd", socket.exists)
        for archive in write_image(self.host, PEER_IMAGE), write_image(self.host, "localhost/pause:1", "pause"):
            run("ctr", "--address", str(socket), "--namespace", "k8s.io", "images", "import", str(archive))
        return str(socket)

    def start_kubelet(self, kubeconfig: str, runtime_socket: str) -> None:
        home = self.host.home
        for _, mount_point, file_system, *_ in map(str.split, Path("/proc/mounts").read_text().splitlines()):
            if file_system in ("cgroup", "cgroup2"):
                Path(mount_point, self.host.tag).mkdir(exist_ok=True)

        config = self.host.write("kubelet.json", {
            "apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "kubeAPIQPS": API_RATE, "kubeAPIBurst": API_BURST,
            "containerRuntimeEndpoint": f"unix://{runtime_socket}", "cgroupRoot": f"/{self.host.tag}",
            "volumePluginDir": f"{home}/flex", "podLogsDir": f"{home}/logs", "makeIPTablesUtilChains": False,
            # Swap or a full disk on this machine must not stop the kubelet, evict a pod or delete the image.
            "failSwapOn": False, "oomScoreAdj": 0, "evictionHard": {"memory.available": "1Mi"}, "imageGCHighThresholdPercent": 100,
        })
        self.host.start("kubelet", f"--kubeconfig={kubeconfig}", f"--config={config}", f"--root-dir={home}/kubelet",
                        f"--node-ip={self.host.address}", f"--containerd={runtime_socket}")

    def start_ingress(self, kubeconfig: str) -> None:
        service = {"selector": {"app": "web"}, "ports": [{"name": "http", "port": TASK_PORT}]}
        path = {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": "web", "port": {"number": TASK_PORT}}}}
        self.call("POST", f"{NAMESPACE}/services", {"metadata": {"name": "web"}, "spec": service})
        self.call("POST", "/apis/networking.k8s.io/v1/namespaces/default/ingresses",
                  {"metadata": {"name": "web"}, "spec": {"rules": [{"http": {"paths": [path]}}]}})

        os.environ["KUBECONFIG"] = kubeconfig
        self.host.start(*traefik.command(self.host, "--providers.kubernetesingress=true"))

    def deployment(self, service: str, count: int, version: str) -> Json:
        container = {
            "name": "web", "image": PEER_IMAGE, "imagePullPolicy": "Never", "env": [{"name": "VERSION", "value": version}],
            "resources": {"limits": {"memory": f"{TASK_MEMORY_MIB}Mi"}},
            # Kubernetes stops a pod without waiting for Traefik to remove it. This is the shortest sleep, and it delays no new pod.
            "lifecycle": {"preStop": {"sleep": {"seconds": 1}}},
        }
        # Without a probe, a pod is ready once it runs. Without a token, it waits for no volume.
        pod = {"containers": [container], "automountServiceAccountToken": False, "enableServiceLinks": False, "dnsPolicy": "Default"}
        return {"metadata": {"name": service}, "spec": {
            "replicas": count, "selector": {"matchLabels": {"name": service}}, "strategy": {"rollingUpdate": {"maxSurge": 2, "maxUnavailable": 0}},
            "template": {"metadata": {"labels": {"app": "web", "name": service}}, "spec": pod},
        }}

    def create(self, service: str, count: int, version: str) -> None:
        self.call("POST", DEPLOYMENTS, self.deployment(service, count, version))

    def update(self, service: str, count: int, version: str) -> None:
        self.call("PUT", f"{DEPLOYMENTS}/{service}", self.deployment(service, count, version))

    def remove(self, service: str) -> None:
        self.call("DELETE", f"{DEPLOYMENTS}/{service}")
