{{- if (.Values.tieredStorage).webIdentity | default dict | dig "roleArn" "" }}
# The identity of brokers that use tiered storage. It has no rights in Kubernetes.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ .Release.Name }}-tiered-storage
  labels: {{- include "moldau.selector" (dict "root" . "component" "tiered-storage") | nindent 4 }}
{{- end }}
