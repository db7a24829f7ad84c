{{- /*
An upgrade needs no check if it replaces no pod, as when it adds a node beside one that is down, or if no pod is ready.
`lookup` finds nothing in `helm template`, and a rollback runs the hooks as they were rendered long ago, so both always check.
*/}}
{{- $hooks := "pre-upgrade,pre-rollback" }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name }}
{{- $keepsPods := eq (dig "metadata" "annotations" "checksum/pod" "" .) (include "aitta.nodePodChecksum" $) }}
{{- if or $keepsPods (not (dig "status" "readyReplicas" 0 .)) }}
{{- $hooks = "pre-rollback" }}
{{- end }}
{{- end }}
{{- $command := list "/bin/sh" "-c" (.Files.Get "files/check-restart") "check-restart" .Release.Name (toString .Values.replicas) (include "aitta.nodesDomain" .) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ .Release.Name }}-check
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "aitta.jobLabels" . | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    # After the drain, which can take hours.
    helm.sh/hook-weight: "1"
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    {{- include "aitta.jobPod" (dict "root" . "s3" false "command" $command) | nindent 4 }}
