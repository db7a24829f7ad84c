{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "aitta.labels" . | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  # The headless Service, which also has the pods that are not ready.
  selector:
    matchLabels: {{- include "aitta.nodeLabels" . | nindent 6 }}
  # The alerts expect job="aitta".
  jobLabel: app.kubernetes.io/name
  endpoints:
    - port: http
      path: /metrics
      interval: {{ .Values.serviceMonitor.interval | quote }}
      # A new pod has another address, but it is the same node.
      relabelings:
        - {action: replace, sourceLabels: [__meta_kubernetes_pod_name], targetLabel: instance}
      {{- if .Values.security.enabled }}
      scheme: https
      tlsConfig:
        # Prometheus connects to the pods' addresses, which are not in the certificate.
        serverName: {{ include "aitta.service" . }}
        ca:
          secret: {name: {{ .Values.security.tlsSecret | quote }}, key: ca.crt}
      authorization:
        credentials: {name: {{ .Values.serviceMonitor.tokenSecret | quote }}, key: token}
      {{- end }}
{{- end }}
