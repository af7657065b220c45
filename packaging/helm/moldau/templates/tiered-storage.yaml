{{- if include "moldau.hasIdentity" (.Values.tieredStorage | default dict) }}
# The identity of brokers that use tiered storage. It has no rights in Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-tiered-storage
  {{- include "moldau.metadata" (dict "root" . "component" "tiered-storage") | nindent 2 }}
{{- end }}
