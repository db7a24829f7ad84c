{{- if and .Values.backup.location .Values.backup.follow }}
{{- $command := list "aitta" "backup" "create" .Values.backup.location "--follow" (printf "--retention=%s" .Values.backup.retention) -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ .Release.Name }}-backup
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "aitta.labels" . | nindent 4 }}
spec:
  # A second pod would do no harm, but it would compete for each batch.
  replicas: 1
  strategy: {type: Recreate}
  selector:
    matchLabels: {{- include "aitta.followLabels" . | nindent 6 }}
  template:
    {{- include "aitta.jobPod" (dict "root" . "s3" true "keySecret" .Values.backup.keySecret "follows" true "command" (concat $command .Values.backup.extraArgs)) | nindent 4 }}
{{- else if .Values.backup.location }}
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
        {{- include "aitta.jobPod" (dict "root" . "s3" true "keySecret" .Values.backup.keySecret "command" (concat $command .Values.backup.extraArgs)) | nindent 8 }}
{{- end }}
