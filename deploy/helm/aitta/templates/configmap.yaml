{{- $seeds := list }}
{{- range until (int .Values.replicas) }}
{{- $seeds = append $seeds (printf "%s-%d.%s:7401" $.Release.Name . (include "aitta.nodesDomain" $)) }}
{{- end -}}
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ .Release.Name }}-config
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "aitta.labels" . | nindent 4 }}
data:
  # All pods. A new cluster bootstraps only if every seed is present and has no data, so pods with empty volumes cannot
  # bootstrap a second one. Nodes need seeds only when they start, so a change of this list restarts no pod.
  seeds: {{ join "," $seeds | quote }}
  {{- if and .Release.IsInstall (eq (int .Values.replicas) 1) }}
  # A single pod has no other seed, so it needs `aitta bootstrap`. The first upgrade of the release removes this key.
  bootstrap: {{ .Release.Name }}-0
  {{- end }}
  node.conf: |
    {{- include "aitta.nodeConf" . | nindent 4 }}
