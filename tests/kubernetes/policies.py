"""What a company's namespace enforces: restricted Pod Security, a quota, a limit range and a label policy."""

import json
import subprocess

ADMISSION = "admissionregistration.k8s.io/v1"
QUOTA = {"requests.cpu": "60", "requests.memory": "200Gi", "limits.cpu": "120", "limits.memory": "400Gi",
         "requests.storage": "50Ti"}


def kubectl(*arguments, stdin=None, check=True):
    result = subprocess.run(["kubectl", "-n", "moldau", *arguments], input=stdin, capture_output=True, text=True,
                            timeout=900, check=False)
    assert result.returncode == 0 or not check, result.stderr
    return result


def create(*objects):
    """To validate, kubectl would download the API's schema, for which a busy machine can be too slow."""
    kubectl("create", "--validate=false", "-f", "-",
            stdin=json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))


def require_label(site, label, condition):
    """Of each new object for which the CEL expression `condition` holds. Returns when that is in force."""
    rule = {"apiGroups": ["*"], "apiVersions": ["*"], "operations": ["CREATE"], "resources": ["*"]}
    create({"apiVersion": ADMISSION, "kind": "ValidatingAdmissionPolicy", "metadata": {"name": label}, "spec": {
               "matchConstraints": {"resourceRules": [{**rule, "scope": "Namespaced"}]},
               "matchConditions": [{"name": "ours", "expression": "has(object.metadata.labels) && "
                                    f"(object.metadata.name == 'probe-{label}' || {condition})"}],
               "validations": [{"expression": f"'{label}' in object.metadata.labels",
                                "message": f"it needs the label {label}"}]}},
           {"apiVersion": ADMISSION, "kind": "ValidatingAdmissionPolicyBinding", "metadata": {"name": label},
            "spec": {"policyName": label, "validationActions": ["Deny"]}})
    probe = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": f"probe-{label}", "labels": {"a": "b"}}}
    site.wait("the policy is in force", lambda: f"it needs the label {label}" in kubectl(
        "create", "--dry-run=server", "-f", "-", stdin=json.dumps(probe), check=False).stderr)


def create_namespace(site):
    site.kube.call("POST", "namespaces",
                   {"metadata": {"name": "moldau", "labels": {"pod-security.kubernetes.io/enforce": "restricted"}}})
    create({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team"}, "spec": {"hard": QUOTA}},
           {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "team"},
            "spec": {"limits": [{"type": "Container", "default": {"cpu": "500m", "memory": "512Mi"}}]}})
    require_label(site, "team", "'app.kubernetes.io/name' in object.metadata.labels")
    site.wait("the quota is counted", lambda: site.get("resourcequotas/team")["status"].get("used"))
