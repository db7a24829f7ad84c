{{- if and .Values.restore.location .Release.IsInstall }}
{{- if eq (trimSuffix "/" .Values.restore.location) (trimSuffix "/" .Values.backup.location) }}
{{- fail "backup.location must differ from restore.location: a backup of the half-restored cluster would become the newest one there" }}
{{- end }}
{{- $command := list "/bin/sh" "-c" "aitta wait-healthy --timeout 10m && exec aitta restore \"$@\"" "restore" .Values.restore.location -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-restore
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "aitta.jobLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: post-install
    helm.sh/hook-output-log-policy: hook-failed
spec:
  # A second attempt would be rejected, because it would need --resume.
  backoffLimit: 0
  template:
    {{- include "aitta.jobPod" (dict "root" . "s3" true "keySecret" .Values.restore.keySecret "command" (concat $command .Values.restore.extraArgs)) | nindent 4 }}
{{- end }}
