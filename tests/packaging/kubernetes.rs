//! Plays the parts of Helm and Kubernetes: runs the hooks, and starts, replaces and ends the pods
//! of StatefulSets. Each pod is a real process with the rendered arguments, environment, volumes
//! and probes. It gets a new loopback address at each start, and keeps its volume.

use crate::helm::{
    NAMESPACE, Objects, command_line, container_of, items, name_of, selects, string,
};
use crate::network::Network;
use crate::output_of;
use crate::support::certificates::Authority;
use crate::support::{Running, patience, program};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::net::Ipv4Addr;
use std::os::unix::fs::symlink;
use std::path::PathBuf;
use std::process::Command;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// Name of the Secret with the certificates.
pub const TLS_SECRET: &str = "certificates";
/// The fields of a StatefulSet that Kubernetes refuses to change.
pub const IMMUTABLE_FIELDS: [&str; 4] =
    ["selector", "serviceName", "podManagementPolicy", "volumeClaimTemplates"];

struct Pod {
    process: Running,
    address: Ipv4Addr,
    template: Value,
}

pub struct Kubernetes {
    /// The pods come first, so that they end before their network and their files are removed.
    pods: BTreeMap<String, Pod>,
    network: Network,
    folder: TempDir,
    objects: Objects,
    /// Number of pods that were started.
    started: u8,
}

impl Kubernetes {
    pub fn new() -> Kubernetes {
        let (folder, authority) = (TempDir::new().expect("a folder"), Authority::new());
        let network = Network::new(folder.path()).expect("user namespaces");
        let path = |name: &str| folder.path().join(name);
        symlink(program(), path("headcount")).expect("a link");
        fs::create_dir(path(TLS_SECRET)).expect("a folder");
        for (from, to) in
            [("server.crt", "tls.crt"), ("server.key", "tls.key"), ("ca.crt", "ca.crt")]
        {
            fs::copy(authority.path(from), path(TLS_SECRET).join(to)).expect("a copy");
        }
        let (pods, objects) = (BTreeMap::new(), Objects::default());
        Kubernetes { pods, network, folder, objects, started: 0 }
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Installs or upgrades the release, and waits until its pods are ready. As with Helm, the hook
    /// after it begins while the pods still change.
    pub fn apply(&mut self, new: &Objects) {
        let event = if self.objects.0.is_empty() { "install" } else { "upgrade" };
        self.run_hook(new, &format!("pre-{event}")).expect("a job that succeeds");
        for set in new.of_kind("StatefulSet") {
            let Some(old) = self.objects.find("StatefulSet", name_of(set)) else { continue };
            for field in IMMUTABLE_FIELDS {
                assert_eq!(old["spec"][field], set["spec"][field], "{field} cannot be changed");
            }
        }
        self.objects = new.clone();
        let job = self.start_hook(new, &format!("post-{event}"));
        self.reconcile();
        self.await_job(job).expect("a job that succeeds");
    }

    /// Runs the job for an event, if there is one. Returns its log if it fails.
    pub fn run_hook(&self, rendered: &Objects, event: &str) -> Result<(), String> {
        self.await_job(self.start_hook(rendered, event))
    }

    fn start_hook(&self, rendered: &Objects, event: &str) -> Option<Running> {
        let events =
            |job: &Value| string(&job["metadata"]["annotations"]["helm.sh/hook"]).to_owned();
        let mut jobs = rendered.of_kind("Job").into_iter();
        let job = jobs.find(|job| events(job).split(',').any(|it| it == event))?;
        Some(self.start_container(job, "job", &[]))
    }

    fn await_job(&self, job: Option<Running>) -> Result<(), String> {
        let has_failed = job.is_some_and(|mut job| !job.0.wait().expect("a child").success());
        if has_failed { Err(self.log("job")) } else { Ok(()) }
    }

    fn log(&self, pod: &str) -> String {
        fs::read_to_string(self.path(&format!("{pod}.log"))).expect("a log")
    }

    /// Ends the pods that are not wanted, starts the missing ones at once, and replaces the
    /// outdated ones one after the other.
    pub fn reconcile(&mut self) {
        let mut wanted = BTreeMap::new();
        for set in self.objects.of_kind("StatefulSet") {
            let ordinals = 0..set["spec"]["replicas"].as_u64().expect("a number");
            wanted.extend(ordinals.map(|it| (format!("{}-{it}", name_of(set)), set.clone())));
        }
        let running: Vec<String> = self.pods.keys().cloned().collect();
        running.iter().filter(|pod| !wanted.contains_key(*pod)).for_each(|pod| self.stop(pod));
        for (pod, set) in wanted.iter().filter(|(pod, _)| !running.contains(pod)) {
            self.start(pod, set);
        }
        wanted.keys().for_each(|pod| self.await_probes(pod));
        for (pod, set) in wanted.iter().rev() {
            if self.pods[pod].template != set["spec"]["template"] {
                self.stop(pod);
                self.start(pod, set);
                self.await_probes(pod);
            }
        }
    }

    pub fn stop(&mut self, pod: &str) {
        let status = self.pods.remove(pod).expect("a pod").process.stop();
        assert!(status.success(), "{}", self.log(pod));
        self.publish_names();
    }

    fn start(&mut self, pod: &str, set: &Value) {
        self.started += 1;
        let address = Ipv4Addr::new(127, 0, 1, self.started);
        // The pods share one network, so each may listen only on its own address.
        let own = address.to_string();
        let process = self.start_container(set, pod, &["--bind", &own, "--http-bind", &own]);
        let template = set["spec"]["template"].clone();
        self.pods.insert(pod.to_owned(), Pod { process, address, template });
        self.publish_names();
    }

    /// Writes the names that the headless Service gives to the pods that it selects.
    fn publish_names(&self) {
        let mut services = self.objects.of_kind("Service").into_iter();
        let service = services.find(|it| it["spec"]["clusterIP"] == "None").expect("a Service");
        let (domain, mut hosts) = (name_of(service), String::new());
        for (name, Pod { address, template, .. }) in &self.pods {
            if selects(&service["spec"]["selector"], template) {
                hosts += &format!("{address} {name}.{domain}\n{address} {domain}\n");
                hosts += &format!("{address} {name}.{domain}.{NAMESPACE}.svc\n");
            }
        }
        self.network.set_names(&hosts);
    }

    /// Starts the container of a StatefulSet or a Job. Its arguments name the folders that stand
    /// for its volumes, instead of their mount points.
    fn start_container(&self, object: &Value, pod: &str, more_flags: &[&str]) -> Running {
        let container = container_of(object);
        let environment = self.objects.environment(container, pod);
        let mut words = command_line(container, &environment);
        for mount in items(&container["volumeMounts"]) {
            let mut volumes = items(&object["spec"]["template"]["spec"]["volumes"]);
            let volume = volumes.find(|volume| volume["name"] == mount["name"]);
            let secret = volume.map(|volume| string(&volume["secret"]["secretName"]));
            let folder = match secret {
                Some(name) => self.path(name),
                None => self.path(&format!("{}-{pod}", string(&mount["name"]))),
            };
            fs::create_dir_all(&folder).expect("a folder");
            secret.into_iter().for_each(|name| self.objects.write_secret(name, &folder));
            for word in &mut words {
                if let Some(rest) = word.strip_prefix(string(&mount["mountPath"])) {
                    *word = format!("{}{rest}", folder.display());
                }
            }
        }
        let log = File::create(self.path(&format!("{pod}.log"))).expect("a file");
        let mut command = self.client();
        command.args(words).args(more_flags).envs(environment);
        command.stdout(log.try_clone().expect("a file")).stderr(log);
        Running(command.spawn().expect("a process"))
    }

    /// Returns a command to which a program and its arguments have to be added. It runs in the
    /// network of the pods, and finds the program under test as `headcount`.
    pub fn client(&self) -> Command {
        let path = std::env::var("PATH").expect("PATH");
        let mut command = self.network.command();
        command.env("PATH", format!("{}:{path}", self.folder.path().display()));
        command
    }

    /// Waits until both probes succeed. The kubelet verifies no certificate, and presents none.
    fn await_probes(&self, name: &str) {
        let Pod { template, address, .. } = &self.pods[name];
        let container = &template["spec"]["containers"][0];
        for probe in ["readinessProbe", "livenessProbe"].map(|it| &container[it]["httpGet"]) {
            let port = items(&container["ports"]).find(|port| port["name"] == probe["port"]);
            let port = &port.expect("the probe's port")["containerPort"];
            let scheme = probe["scheme"].as_str().unwrap_or("HTTP");
            let url = format!("{scheme}://{address}:{port}{}", string(&probe["path"]));
            let began = Instant::now();
            while let Err(error) = output_of(self.client().args(["curl", "-fsSk", &url])) {
                assert!(began.elapsed() < 4 * patience(), "{url}: {error}{}", self.log(name));
                std::thread::sleep(Duration::from_millis(200));
            }
        }
    }
}
