{{/* The labels of a component's objects, as JSON. Its own take precedence, because selectors use them. */}}
{{- define "moldau.labels" -}}
{{- merge (include "moldau.selector" . | fromYaml) (.labels | default dict) (.root.Values.commonLabels | default dict) | toJson }}
{{- end }}

{{/* The labels and annotations of a component's object. "labels" and "annotations" add to them. */}}
{{- define "moldau.metadata" -}}
labels: {{ include "moldau.labels" . }}
{{- with merge (dict) (.annotations | default dict) (.root.Values.commonAnnotations | default dict) }}
annotations: {{ toJson . }}
{{- end }}
{{- end }}

{{/*
Merges "patch" into "object", in place, as templates_merge() of moldau-control does. With "keepsNull" the object is a
patch itself, so that null stays in it instead of removing a member.
*/}}
{{- define "moldau.merge" -}}
{{- $keys := dict "containers" "name" "initContainers" "name" "env" "name" "volumes" "name" "imagePullSecrets" "name"
  "volumeMounts" "mountPath" }}
{{- range $name, $value := .patch }}
  {{- $old := get $.object $name }}
  {{- if and (kindIs "invalid" $value) (not $.keepsNull) }}
    {{- $_ := unset $.object $name }}
  {{- else if kindIs "map" $value }}
    {{- $member := kindIs "map" $old | ternary $old dict }}
    {{- include "moldau.merge" (dict "object" $member "patch" $value "keepsNull" $.keepsNull) }}
    {{- $_ := set $.object $name $member }}
  {{- else if and (kindIs "slice" $value) (hasKey $keys $name) }}
    {{- $key := get $keys $name }}
    {{- $list := kindIs "slice" $old | ternary $old list }}
    {{- range $change := $value }}
      {{- $entry := dict }}
      {{- range $list }}
        {{- if eq (get . $key) (get $change $key) }}{{ $entry = . }}{{ end }}
      {{- end }}
      {{- if not $entry }}{{ $list = append $list $entry }}{{ end }}
      {{- include "moldau.merge" (dict "object" $entry "patch" $change "keepsNull" $.keepsNull) }}
    {{- end }}
    {{- $_ := set $.object $name $list }}
  {{- else }}
    {{- $_ := set $.object $name $value }}
  {{- end }}
{{- end }}
{{- end }}

{{/* The pod template of a component, as JSON: "spec" (YAML) with the common template and then "own" merged in. */}}
{{- define "moldau.podTemplate" -}}
{{- $spec := fromYaml .spec }}
{{- with $spec.Error }}{{ fail . }}{{ end }}
{{- $template := dict "metadata" (include "moldau.metadata" . | fromYaml) "spec" $spec }}
{{- range list .root.Values.podTemplate .own }}
{{- include "moldau.merge" (dict "object" $template "patch" (. | default dict)) }}
{{- end }}
{{- toJson $template }}
{{- end }}

{{/* The value of moldau-control --kubernetes-templates. */}}
{{- define "moldau.nodeTemplates" -}}
{{- $pod := dict }}
{{- range list .Values.podTemplate .Values.nodes.podTemplate }}
{{- include "moldau.merge" (dict "object" $pod "patch" (. | default dict) "keepsNull" true) }}
{{- end }}
{{- $all := dict "labels" .Values.commonLabels "annotations" .Values.commonAnnotations "podTemplate" $pod
  "brokerTemplate" .Values.nodes.brokerTemplate "quorumTemplate" .Values.nodes.quorumTemplate
  "channelTemplate" .Values.nodes.channelTemplate "clusters" .Values.clusters }}
{{- range $name, $value := $all }}
{{- if not $value }}{{ $_ := unset $all $name }}{{ end }}
{{- end }}
{{- if $all }}{{ toJson $all }}{{ end }}
{{- end }}

{{/*
A container's "resources" with the missing limits of "limits", which a ResourceQuota demands. A request other than the
chart's default gets none, because it may be above that limit.
*/}}
{{- define "moldau.resources" -}}
{{- $resources := deepCopy (.resources | default dict) }}
{{- range $name, $request := dict "cpu" "100m" "memory" "128Mi" }}
{{- if eq (dig "requests" $name "" $resources | toString) $request }}
{{- $_ := set $resources "limits" (merge ($resources.limits | default dict) (pick $.limits $name)) }}
{{- end }}
{{- end }}
{{- toJson $resources }}
{{- end }}

{{/* A quantity such as 1Gi, as a number of bytes. */}}
{{- define "moldau.bytes" -}}
{{- $units := dict "" 1 "k" 1e3 "M" 1e6 "G" 1e9 "T" 1e12 "Ki" 1024 "Mi" 1048576 "Gi" 1073741824 "Ti" 1099511627776 }}
{{- $number := regexFind "^[0-9.]+" (toString .) }}
{{- mulf $number (get $units (trimPrefix $number (toString .))) | int64 }}
{{- end }}
