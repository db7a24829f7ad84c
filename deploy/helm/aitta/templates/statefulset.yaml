{{- if not (regexMatch "^[a-z][a-z0-9-]{0,35}$" .Release.Name) }}
{{- fail (printf "the release name %q is part of the nodes' ids: it must begin with a letter, and have at most 36 of a-z, 0-9 and '-'" .Release.Name) }}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "aitta.labels" . | nindent 4 }}
  annotations:
    # Tells check-restart.yaml whether the next upgrade replaces the pods.
    checksum/pod: {{ include "aitta.nodePodChecksum" . | quote }}
spec:
  serviceName: {{ .Release.Name }}-nodes
  replicas: {{ .Values.replicas }}
  # The first nodes form the cluster together, so none of them becomes ready alone.
  podManagementPolicy: Parallel
  updateStrategy: {type: RollingUpdate}
  minReadySeconds: 10
  selector:
    matchLabels: {{- include "aitta.nodeLabels" . | nindent 6 }}
  template:
    {{- include "aitta.nodePod" . | nindent 4 }}
  # With Delete, `kubectl scale --replicas 0` would destroy all data.
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  volumeClaimTemplates:
    - metadata:
        name: data
        labels: {{- include "aitta.nodeLabels" . | nindent 10 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with .Values.storage.className }}
        storageClassName: {{ . | quote }}
        {{- end }}
        resources:
          requests: {storage: {{ .Values.storage.size | quote }}}
