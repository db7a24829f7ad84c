{{- if .Values.networkPolicy.enabled -}}
# Protects the nodes in addition to tokens and certificates, so that others cannot use up their connections. The
# kubelet's probes and `kubectl port-forward` come from the pod's own machine, which is always allowed.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "aitta.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "aitta.nodeLabels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  ingress:
    - from:
        - podSelector:
            matchLabels: {{- include "aitta.nodeLabels" . | nindent 14 }}
    - from:
        - podSelector:
            matchLabels: {{- include "aitta.jobLabels" . | nindent 14 }}
      ports: [{port: 7400}]
    {{- /* An empty `from` would allow everybody. */}}
    {{- with .Values.networkPolicy.clients }}
    - from: {{- toYaml . | nindent 8 }}
      ports: [{port: 7400}, {port: 7403}, {port: 7405}]
    {{- end }}
    {{- with .Values.networkPolicy.monitors }}
    - from: {{- toYaml . | nindent 8 }}
      ports: [{port: 7402}]
    {{- end }}
  egress:
    - to:
        - podSelector:
            matchLabels: {{- include "aitta.nodeLabels" . | nindent 14 }}
    # DNS.
    - ports: [{protocol: UDP, port: 53}, {protocol: TCP, port: 53}]
    {{- if .Values.postgres.enabled }}
    - ports: [{port: {{ .Values.postgres.port }}}]
    {{- end }}
    {{- with .Values.networkPolicy.extraEgress }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
---
# Jobs accept no connections. They may connect to anything, also in a namespace that denies this by default, because a
# NetworkPolicy cannot name an S3 endpoint.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: {{ .Release.Name }}-jobs
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "aitta.labels" . | nindent 4 }}
spec:
  podSelector:
    matchLabels: {{- include "aitta.jobLabels" . | nindent 6 }}
  policyTypes: [Ingress, Egress]
  egress: [{}]
{{- end }}
