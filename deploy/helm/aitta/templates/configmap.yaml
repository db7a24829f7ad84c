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
  node.conf: |
    {{- include "aitta.nodeConf" . | nindent 4 }}
