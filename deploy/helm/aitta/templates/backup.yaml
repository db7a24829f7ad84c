{{- if .Values.backup.location }}
{{- $command := list "aitta" "backup" "create" .Values.backup.location (printf "--keep=%d" (int .Values.backup.keep)) -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ .Release.Name }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "aitta.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    metadata:
      labels: {{- include "aitta.jobLabels" . | nindent 8 }}
    spec:
      backoffLimit: 2
      template:
        {{- include "aitta.jobPod" (dict "root" . "s3" true "command" (concat $command .Values.backup.extraArgs)) | nindent 8 }}
{{- end }}
