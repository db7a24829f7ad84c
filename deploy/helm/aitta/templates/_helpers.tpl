{{/* The labels of all objects and pods of the release. */}}
{{- define "aitta.labels" -}}
app.kubernetes.io/name: aitta
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end }}

{{/* The labels of the nodes. The pods of Jobs must not match them, or the Services would send clients there. */}}
{{- define "aitta.nodeLabels" -}}
{{ include "aitta.labels" . }}
app.kubernetes.io/component: node
{{- end }}

{{- define "aitta.jobLabels" -}}
{{ include "aitta.labels" . }}
app.kubernetes.io/component: job
{{- end }}

{{/* The pod of a continuous backup has the network access of a Job, but its Deployment must not select those of Jobs. */}}
{{- define "aitta.followLabels" -}}
{{ include "aitta.jobLabels" . }}
aitta-backup: continuous
{{- end }}

{{/* The domain of the nodes' names. */}}
{{- define "aitta.nodesDomain" -}}
{{ .Release.Name }}-nodes.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{/* The name of the Service for clients, as it is in the certificate. */}}
{{- define "aitta.service" -}}
{{ .Release.Name }}.{{ .Release.Namespace }}.svc
{{- end }}

{{- define "aitta.nodeConf" -}}
{{- if .Values.postgres.enabled -}}
include classpath("aitta-journal-postgres.conf")
aitta.journal.postgres.url = {{ .Values.postgres.url | quote }}
aitta.journal.postgres.user = {{ .Values.postgres.user | quote }}
aitta.journal.postgres.password = ${?AITTA_DB_PASSWORD}
{{ end -}}
# The StatefulSet decides which nodes there are. A pod may get the volume of a node that was removed by scaling down.
aitta.node.rejoin-if-removed = on
{{- if .Values.security.enabled }}
# These files come from the Secrets. They can be replaced while nodes run.
aitta.security {
  token-file = /etc/aitta/tokens
  tls { certificate = /etc/aitta/tls.crt, key = /etc/aitta/tls.key }
  {{- if .Values.security.clientCaSecret }}
  tls.client-authorities = /etc/aitta/client-ca.crt
  {{- end }}
  node-tls { certificate = /etc/aitta/tls.crt, key = /etc/aitta/tls.key, authorities = /etc/aitta/ca.crt }
}
{{- else }}
# Everyone who can reach the pods may do everything. Only the NetworkPolicy restricts that.
aitta.security.insecure = on
{{- end }}
{{- with .Values.config }}
{{ . }}
{{- end }}
{{- end }}

{{/* What the pods of nodes and Jobs have in common. It meets the Pod Security Standard "restricted". */}}
{{- define "aitta.pod" -}}
automountServiceAccountToken: false
# Otherwise every Service of the namespace would set environment variables, and some would begin with AITTA_.
enableServiceLinks: false
securityContext:
  runAsNonRoot: true
  runAsUser: 10001
  runAsGroup: 10001
  fsGroup: 10001
  fsGroupChangePolicy: OnRootMismatch
  seccompProfile: {type: RuntimeDefault}
{{- with .Values.imagePullSecrets }}
imagePullSecrets: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "aitta.container" -}}
name: aitta
image: "{{ .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
imagePullPolicy: {{ .Values.image.pullPolicy }}
# So that `kubectl describe pod` shows why it has exited.
terminationMessagePolicy: FallbackToLogsOnError
securityContext:
  allowPrivilegeEscalation: false
  readOnlyRootFilesystem: true
  capabilities: {drop: [ALL]}
{{- end }}

{{/* The environment variables with which `aitta` commands authenticate. */}}
{{- define "aitta.credentials" -}}
{{- if .Values.security.enabled -}}
- {name: AITTA_CA, value: /etc/aitta/ca.crt}
- {name: AITTA_TOKEN_FILE, value: /etc/aitta/admin-token}
{{- end }}
{{- end }}

{{/*
The pod template of a Job. Takes a dict: root, command (a list), s3 (whether it needs those credentials), and follows
(whether it is for the Deployment of a continuous backup instead).
*/}}
{{- define "aitta.jobPod" -}}
{{- $values := .root.Values -}}
metadata:
  labels: {{- include (ternary "aitta.jobLabels" "aitta.followLabels" (not .follows)) .root | nindent 4 }}
  {{- with $values.jobs.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  restartPolicy: {{ ternary "Never" "Always" (not .follows) }}
  {{- include "aitta.pod" .root | nindent 2 }}
  {{- with $values.jobs.serviceAccountName }}
  serviceAccountName: {{ . | quote }}
  {{- end }}
  containers:
    - {{ include "aitta.container" .root | indent 6 | trim }}
      command: {{- toYaml .command | nindent 8 }}
      env:
        - {name: AITTA_ENDPOINTS, value: "{{ include "aitta.service" .root }}:7400"}
        {{- include "aitta.credentials" .root | nindent 8 }}
        {{- if .keySecret }}
        - {name: AITTA_BACKUP_KEY_FILE, value: /etc/aitta-backup/backup.key}
        {{- end }}
        {{- with $values.jobs.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- if and .s3 $values.s3.secret }}
      envFrom:
        - secretRef: {name: {{ $values.s3.secret | quote }}}
      {{- end }}
      resources: {{- toYaml $values.jobs.resources | nindent 8 }}
      volumeMounts:
        - {name: tmp, mountPath: /tmp}
        {{- if $values.security.enabled }}
        - {name: credentials, mountPath: /etc/aitta, readOnly: true}
        {{- end }}
        {{- if .keySecret }}
        # Without subPath, so that a rotated key reaches a running pod.
        - {name: backup-key, mountPath: /etc/aitta-backup, readOnly: true}
        {{- end }}
        {{- with $values.jobs.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    # No size limit, because a restore sorts the log and the changed keys here.
    - {name: tmp, emptyDir: {}}
    {{- if $values.security.enabled }}
    - name: credentials
      projected:
        defaultMode: 0440
        sources:
          - secret: {name: {{ $values.security.tlsSecret | quote }}, items: [{key: ca.crt, path: ca.crt}]}
          - secret: {name: {{ $values.security.tokensSecret | quote }}, items: [{key: admin-token, path: admin-token}]}
    {{- end }}
    {{- with .keySecret }}
    - name: backup-key
      secret: {secretName: {{ . | quote }}, defaultMode: 0440, items: [{key: backup.key, path: backup.key}]}
    {{- end }}
    {{- with $values.jobs.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}
