//! Renders charts, and reads the result as Kubernetes does.

use crate::{ROOT, output_of};
use base64::prelude::{BASE64_STANDARD, Engine};
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;
use tempfile::TempDir;

/// A template that converts the file `rendered` to JSON. Helm parses YAML with the library of
/// Kubernetes, to which `no` is a boolean, unlike the parsers of YAML 1.2.
const TO_JSON: &str = r#"{{- $all := list }}
{{- range .Files.Get "rendered" | splitList "\n---\n" }}
{{- with fromYaml . }}{{ $all = append $all . }}{{ end }}
{{- end }}
objects: {{ toJson $all | b64enc }}
"#;

/// The namespace in which the pods run.
pub const NAMESPACE: &str = "db";

/// The environment variables of a container.
pub type Environment = BTreeMap<String, String>;

pub fn chart() -> PathBuf {
    Path::new(ROOT).join("packaging/helm/headcount")
}

/// The chart as it was first released.
pub fn released_chart() -> PathBuf {
    Path::new(ROOT).join("tests/fixtures/released_chart")
}

/// The objects that a chart has rendered, or that exist in Kubernetes.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Objects(pub Vec<Value>);

impl Objects {
    pub fn of_kind(&self, kind: &str) -> Vec<&Value> {
        self.0.iter().filter(|object| object["kind"] == kind).collect()
    }

    pub fn find(&self, kind: &str, name: &str) -> Option<&Value> {
        self.of_kind(kind).into_iter().find(|object| name_of(object) == name)
    }

    /// Returns the variables of a container in the pod `pod`.
    pub fn environment(&self, container: &Value, pod: &str) -> Environment {
        let mut environment = Environment::new();
        for variable in items(&container["env"]) {
            let source = &variable["valueFrom"];
            let value = match variable["value"].as_str() {
                Some(value) => Some(expand(value, &environment)),
                None if source["fieldRef"]["fieldPath"] == "metadata.name" => Some(pod.to_owned()),
                None if source["fieldRef"]["fieldPath"] == "metadata.namespace" => {
                    Some(NAMESPACE.to_owned())
                }
                // The other fields are labels of a machine's topology, which these pods lack.
                None if source["fieldRef"].is_object() => Some(String::new()),
                None if source["secretKeyRef"].is_object() => {
                    self.value_in("Secret", "stringData", &source["secretKeyRef"])
                }
                None => self.value_in("ConfigMap", "data", &source["configMapKeyRef"]),
            };
            environment.extend(value.map(|value| (string(&variable["name"]).to_owned(), value)));
        }
        environment
    }

    /// Writes a file for each key of a Secret, if it is among the objects.
    pub fn write_secret(&self, name: &str, folder: &Path) {
        let keys = self.find("Secret", name).and_then(|it| it["stringData"].as_object());
        for (key, value) in keys.into_iter().flatten() {
            // A pod that is starting may read the file at this moment.
            fs::write(folder.join(".new"), string(value)).expect("a file");
            fs::rename(folder.join(".new"), folder.join(key)).expect("a file");
        }
    }

    fn value_in(&self, kind: &str, field: &str, reference: &Value) -> Option<String> {
        let object = self.find(kind, string(&reference["name"]));
        let value = object.map(|object| string(&object[field][string(&reference["key"])]));
        assert!(value.is_some() || reference["optional"] == true, "{reference} is missing");
        value.map(str::to_owned)
    }
}

/// Renders the release `hc` with a file of values and more flags, or returns Helm's error.
pub fn render(chart: &Path, values: &str, flags: &[&str]) -> Result<Objects, String> {
    let folder = TempDir::new().expect("a folder");
    let write = |name: &str, text: &str| fs::write(folder.path().join(name), text).expect(name);
    let template = |chart: &Path| {
        let mut command = Command::new("helm");
        command.args(["template", "hc"]).arg(chart).current_dir(folder.path());
        command
    };
    write("given", values);
    write("rendered", &output_of(template(chart).args(["--values", "given"]).args(flags))?);
    write("Chart.yaml", "{ apiVersion: v2, name: json, version: 1.0.0 }");
    fs::create_dir(folder.path().join("templates")).expect("a folder");
    write("templates/json.yaml", TO_JSON);
    let converted = output_of(&mut template(folder.path())).expect("JSON");
    let encoded = converted.split_once("objects: ").expect("the objects").1.trim();
    let json = BASE64_STANDARD.decode(encoded).expect("Base64");
    let objects: Vec<Value> = serde_json::from_slice(&json).expect("JSON");
    assert!(objects.iter().all(|object| object["kind"].is_string()), "{objects:#?}");
    Ok(Objects(objects))
}

/// Returns the program and the arguments of a container that runs the image of the Dockerfile.
pub fn command_line(container: &Value, environment: &Environment) -> Vec<String> {
    let file = fs::read_to_string(Path::new(ROOT).join("packaging/Dockerfile")).expect("a file");
    let entry = file.lines().find_map(|line| line.strip_prefix("ENTRYPOINT ")).expect("a line");
    let entry: Value = serde_json::from_str(entry).expect("JSON");
    let words = items(container.get("command").unwrap_or(&entry)).chain(items(&container["args"]));
    words.map(|word| expand(string(word), environment)).collect()
}

/// Replaces `$$` by `$`, and `$(NAME)` by the variable if there is one, as Kubernetes does.
fn expand(mut word: &str, environment: &Environment) -> String {
    let mut expanded = String::new();
    while let Some((before, after)) = word.split_once('$') {
        let reference = after.strip_prefix('(').and_then(|rest| rest.split_once(')'));
        let known = reference.and_then(|(name, rest)| Some((&**environment.get(name)?, rest)));
        let (value, rest) = known.unwrap_or(("$", after.strip_prefix('$').unwrap_or(after)));
        expanded.extend([before, value]);
        word = rest;
    }
    expanded + word
}

pub fn name_of(object: &Value) -> &str {
    string(&object["metadata"]["name"])
}

/// Returns the only container in the template of a StatefulSet or a Job.
pub fn container_of(object: &Value) -> &Value {
    &object["spec"]["template"]["spec"]["containers"][0]
}

/// Whether a pod's template has all labels of a selector.
pub fn selects(selector: &Value, template: &Value) -> bool {
    let wanted = selector.as_object().expect("labels");
    wanted.iter().all(|(label, value)| template["metadata"]["labels"][label] == *value)
}

pub fn string(value: &Value) -> &str {
    value.as_str().unwrap_or_else(|| panic!("Kubernetes wants a string, not {value}"))
}

/// Returns the items of an array, which may be missing.
pub fn items(value: &Value) -> impl Iterator<Item = &Value> {
    value.as_array().into_iter().flatten()
}
