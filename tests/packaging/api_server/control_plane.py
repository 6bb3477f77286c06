"""Kubernetes on loopback: etcd, the API server and the controllers. No container runs: a thread reports pods as ready or finished."""

import contextlib
import json
import os
import secrets
import ssl
import subprocess
import sys
import threading
from http.client import HTTPSConnection
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "testkit"))
from testkit import HOST, PATIENCE_S, Process, eventually, free_port


class Refused(Exception):
    """The API server or Helm has refused a request."""


class ControlPlane(contextlib.ExitStack):
    """Everything that `start` starts ends with the context."""

    def __init__(self, folder):
        super().__init__()
        self.folder, self.port, self.token = folder, free_port(), secrets.token_hex()
        self.kubeconfig, self.certificate = folder / "kubeconfig", folder / "apiserver.crt"
        # The pods of jobs by namespace and container, since Helm deletes them when they have finished.
        self.finished = {}

    def start(self):
        clients, peers = (f"http://{HOST}:{free_port()}" for _ in range(2))
        self.spawn(f"etcd --listen-client-urls={clients} --advertise-client-urls={clients} --listen-peer-urls={peers} "
                   f"--initial-advertise-peer-urls={peers} --initial-cluster=default={peers}")
        self.write_credentials()
        server = self.spawn(
            f"kube-apiserver --etcd-servers={clients} --bind-address={HOST} --advertise-address={HOST} --secure-port={self.port} "
            "--endpoint-reconciler-type=none --service-cluster-ip-range=10.0.0.0/16 --cert-dir=. --token-auth-file=tokens "
            "--service-account-issuer=tests --service-account-key-file=accounts.key --service-account-signing-key-file=accounts.key")

        def is_ready():
            assert server.is_running(), server.messages()
            return self.request("GET", "/api/v1/namespaces/default")

        eventually("the API server answers", is_ready, pause_s=0.5, ignoring=(OSError, Refused))
        self.spawn("kube-controller-manager --kubeconfig=kubeconfig --secure-port=0 --leader-elect=false "
                   "--controllers=statefulset,deployment,replicaset,job,serviceaccount,garbagecollector")
        is_over = threading.Event()
        kubelet = threading.Thread(target=self.report_pods, args=[is_over])
        kubelet.start()
        self.callback(kubelet.join)
        self.callback(is_over.set)

    def spawn(self, command):
        process = Process(command.split()[0], command.split(), self.folder)
        self.callback(process.close)
        process.spawn()
        return process

    def write_credentials(self):
        subprocess.run(["openssl", "genrsa", "-out", self.folder / "accounts.key"], check=True, capture_output=True)
        (self.folder / "tokens").write_text(f"{self.token},tests,tests,system:masters\n")
        cluster = {"server": f"https://{HOST}:{self.port}", "certificate-authority": str(self.certificate)}
        self.kubeconfig.touch(0o600)
        self.kubeconfig.write_text(json.dumps({
            "clusters": [{"name": "tests", "cluster": cluster}],
            "users": [{"name": "tests", "user": {"token": self.token}}],
            "contexts": [{"name": "tests", "context": {"cluster": "tests", "user": "tests"}}],
            "current-context": "tests",
        }))

    def report_pods(self, is_over):
        while not is_over.wait(0.2):
            # A pod may be deleted before it is reported.
            with contextlib.suppress(Refused):
                for pod in self.request("GET", "/api/v1/pods?fieldSelector=status.phase=Pending")["items"]:
                    namespace, name = pod["metadata"]["namespace"], pod["metadata"]["name"]
                    status = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
                    if pod["spec"]["restartPolicy"] == "Never":
                        status = {"phase": "Succeeded"}
                        self.finished[namespace, pod["spec"]["containers"][0]["name"]] = pod
                    self.request("PATCH", f"/api/v1/namespaces/{namespace}/pods/{name}/status", {"status": status})

    def request(self, method, path, body=None):
        media_type = "application/merge-patch+json" if method == "PATCH" else "application/json"
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.load_verify_locations(self.certificate)
        with contextlib.closing(HTTPSConnection(HOST, self.port, timeout=PATIENCE_S, context=context)) as connection:
            headers = {"Authorization": f"Bearer {self.token}", "Content-Type": media_type}
            connection.request(method, path, body and json.dumps(body), headers)
            response = connection.getresponse()
            if response.status >= 300:
                raise Refused(response.read().decode())
            return json.load(response)

    def helm(self, *words):
        # Helm must see no variable that names a cluster of the user's.
        environment = {"PATH": os.environ["PATH"], "HOME": str(self.folder), "KUBECONFIG": str(self.kubeconfig)}
        result = subprocess.run(["helm", *words], env=environment, capture_output=True, text=True, check=False)
        if result.returncode:
            raise Refused(result.stderr)
        return result.stdout
