{{- $monitor := .Values.podMonitor | default dict }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}-brokers
  {{- include "moldau.metadata" (dict "root" . "component" "control" "labels" $monitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/managed-by: moldau-control
      moldau/installation: {{ .Release.Name | quote }}
      moldau/role: broker
    {{- with $monitor.clusters }}
    matchExpressions:
      - {key: moldau/cluster, operator: In, values: {{ toJson . }}}
    {{- end }}
  podMetricsEndpoints:
    - path: /metrics
      params:
        names: {{ toJson ($monitor.names | default (list "strimzi")) }}
      {{- with $monitor.interval }}
      interval: {{ . | quote }}
      {{- end }}
      relabelings:
        # The pods declare no ports.
        - {sourceLabels: [__meta_kubernetes_pod_ip], regex: "([^:]+)", replacement: "${1}:11001", targetLabel: __address__}
        - {sourceLabels: [__meta_kubernetes_pod_ip], regex: "(.*:.*)", replacement: "[${1}]:11001", targetLabel: __address__}
        - {sourceLabels: [__meta_kubernetes_pod_label_moldau_cluster], targetLabel: cluster}
        - {sourceLabels: [__meta_kubernetes_pod_label_moldau_node], regex: "broker-(.+)", targetLabel: broker}
        # The labels by which Strimzi's dashboards and alerts select.
        - {sourceLabels: [cluster], targetLabel: strimzi_io_cluster}
        - {sourceLabels: [cluster], replacement: "${1}-kafka", targetLabel: strimzi_io_name}
        - {sourceLabels: [cluster, broker], separator: "-kafka-", targetLabel: kubernetes_pod_name}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: {{ .Release.Name }}-channels
  {{- include "moldau.metadata" (dict "root" . "component" "control" "labels" $monitor.labels) | nindent 2 }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/managed-by: moldau-control
      moldau/installation: {{ .Release.Name | quote }}
      moldau/role: channel
    {{- with $monitor.clusters }}
    matchExpressions:
      - {key: moldau/cluster, operator: In, values: {{ toJson . }}}
    {{- end }}
  podMetricsEndpoints:
    - path: /metrics
      {{- with $monitor.interval }}
      interval: {{ . | quote }}
      {{- end }}
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_ip], regex: "([^:]+)", replacement: "${1}:9404", targetLabel: __address__}
        - {sourceLabels: [__meta_kubernetes_pod_ip], regex: "(.*:.*)", replacement: "[${1}]:9404", targetLabel: __address__}
        - {sourceLabels: [__meta_kubernetes_pod_label_moldau_cluster], targetLabel: cluster}
{{- end }}
