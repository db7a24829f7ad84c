{{- /* These run at every upgrade. `lookup` could tell whether pods go away, but not in a rollback or in `helm template`. */}}
{{- range $step, $hooks := dict "drain" "pre-upgrade,pre-rollback" "remove" "post-upgrade,post-rollback" }}
{{- $command := list "/bin/sh" "-c" ($.Files.Get "files/scale-down") "scale-down" $step $.Release.Name (toString $.Values.replicas) (include "aitta.nodesDomain" $) }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $.Release.Name }}-{{ $step }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "aitta.jobLabels" $ | nindent 4 }}
  annotations:
    helm.sh/hook: {{ $hooks }}
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
    helm.sh/hook-output-log-policy: hook-failed
spec:
  backoffLimit: 0
  template:
    {{- include "aitta.jobPod" (dict "root" $ "s3" false "command" $command) | nindent 4 }}
{{- end }}
