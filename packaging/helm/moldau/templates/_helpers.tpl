{{- define "moldau.selector" -}}
app.kubernetes.io/name: moldau
app.kubernetes.io/instance: {{ .root.Release.Name | quote }}
app.kubernetes.io/component: {{ .component }}
{{- end }}

{{- define "moldau.storeHost" -}}
{{ .root.Release.Name }}-store-{{ .index }}.{{ .root.Release.Namespace }}.svc
{{- end }}

{{/* What the pods of the control plane and of the store have in common. */}}
{{- define "moldau.podSpec" -}}
enableServiceLinks: false
imagePullSecrets: {{ toJson .root.Values.imagePullSecrets }}
nodeSelector: {{ toJson .root.Values.control.nodeSelector }}
tolerations: {{ toJson .root.Values.control.tolerations }}
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
affinity:
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
    {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
      - weight: 100
        podAffinityTerm:
          topologyKey: {{ . }}
          labelSelector:
            matchLabels: {{- include "moldau.selector" $ | nindent 14 }}
    {{- end }}
{{- end }}

{{- define "moldau.container" -}}
name: moldau
image: {{ required "set image to the Moldau container image in your registry" .root.Values.image | quote }}
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
readinessProbe:
  tcpSocket: {port: {{ .port }}}
  periodSeconds: 2
{{- end }}

{{- define "moldau.budget" -}}
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ .root.Release.Name }}-{{ .component }}
  labels: {{- include "moldau.selector" . | nindent 4 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "moldau.selector" . | nindent 6 }}
{{- end }}
