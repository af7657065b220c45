{{- /*
Two CAs, whose keys are not kept: one for the API, and one that admits the replicas to the store. A job makes their
Secrets, because certificates that Helm made would differ each time that the chart is rendered.
*/}}
{{- $name := .Release.Name }}
{{- $domain := .Values.clusterDomain | default "cluster.local" }}
{{- $service := printf "%s.%s.svc" $name .Release.Namespace }}
{{- $hosts := dict "store" list "api" (concat (list "localhost" "127.0.0.1" $name (printf "%s.%s" $name .Release.Namespace)
  $service (printf "%s.%s" $service $domain)) (.Values.control.hostnames | default list)) }}
{{- range until 3 }}
{{- $host := include "moldau.storeHost" (dict "root" $ "index" .) }}
{{- $_ := set $hosts "store" (concat $hosts.store (list $host (printf "%s.%s" $host $domain))) }}
{{- end }}
{{- /* Neither Helm nor Argo CD may delete them: the clients and the store trust their CAs. */}}
{{- $keep := dict "helm.sh/resource-policy" "keep" "argocd.argoproj.io/sync-options" "Prune=false,Delete=false"
  "argocd.argoproj.io/compare-options" "IgnoreExtraneous" }}
{{- $missing := dict }}
{{- $names := list }}
{{- range $kind, $component := dict "api" "control" "store" "store" }}
{{- if not (get ($.Values.certificates | default dict) (print $kind "Secret")) }}
{{- $secretName := printf "%s-%s-tls" $name $kind }}
{{- $existing := lookup "v1" "Secret" $.Release.Namespace $secretName }}
{{- if not $existing }}
{{- $metadata := include "moldau.metadata" (dict "root" $ "component" $component "annotations" $keep) | fromYaml }}
{{- $names = append $names $secretName }}
{{- $_ := set $missing $kind (dict "metadata" (set $metadata "name" $secretName) "hosts" (get $hosts $kind)) }}
{{- else if dig "metadata" "annotations" "meta.helm.sh/release-name" "" $existing }}
---
# An earlier release of the chart has made it.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $secretName }}
  {{- include "moldau.metadata" (dict "root" $ "component" $component "annotations" $keep) | nindent 2 }}
data: {{ toJson $existing.data }}
{{- end }}
{{- end }}
{{- end }}
{{- if $missing }}
{{- $hook := dict "helm.sh/hook" "pre-install,pre-upgrade" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $job := dict "root" . "component" "certificates" }}
{{- $before := merge (dict "annotations" (merge (dict "helm.sh/hook-weight" "-1") $hook)) $job }}
{{- $spec := include "moldau.certificatesSpec" (merge (dict "secrets" $missing) $job) }}
{{- $template := include "moldau.podTemplate" (merge (dict "spec" $spec "own" .Values.control.podTemplate) $job) | fromJson }}
{{- /* A sidecar would keep the job from ending. */}}
{{- $_ := set $template.spec "containers" (list (first $template.spec.containers)) }}
{{- $_ := set $template.metadata.labels "sidecar.istio.io/inject" "false" }}
{{- $_ := set $template.spec "serviceAccountName" (print $name "-certificates") }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}-certificates
  {{- include "moldau.metadata" $before | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ $name }}-certificates
  {{- include "moldau.metadata" $before | nindent 2 }}
rules:
  - {apiGroups: [""], resources: [secrets], verbs: [create]}
  - {apiGroups: [""], resources: [secrets], verbs: [patch], resourceNames: {{ toJson $names }}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ $name }}-certificates
  {{- include "moldau.metadata" $before | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-certificates}
subjects:
  - {kind: ServiceAccount, name: {{ $name }}-certificates, namespace: {{ .Release.Namespace | quote }}}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-certificates
  {{- include "moldau.metadata" (merge (dict "annotations" $hook) $job) | nindent 2 }}
spec:
  backoffLimit: 2
  template: {{ toJson $template }}
{{- end }}

{{- define "moldau.certificatesSpec" -}}
{{ include "moldau.podSpec" . }}
restartPolicy: Never
containers:
  - {{ include "moldau.container" . | nindent 4 | trim }}
    resources: {requests: {cpu: 100m, memory: 128Mi}, limits: {cpu: 500m, memory: 256Mi}}
    args: [moldau-control, --kubernetes-create-secrets, {{ toJson .secrets | replace "$" "$$" | toJson }}]
{{- end }}
