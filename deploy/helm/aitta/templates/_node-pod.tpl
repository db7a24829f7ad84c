{{/* The pod template of the nodes. */}}
{{- define "aitta.nodePod" -}}
{{- $scheme := ternary "HTTPS" "HTTP" .Values.security.enabled }}
{{- $host := printf "$(POD_NAME).%s" (include "aitta.nodesDomain" .) -}}
metadata:
  labels: {{- merge (include "aitta.nodeLabels" . | fromYaml) .Values.podLabels | toYaml | nindent 4 }}
  annotations:
    # Nodes read their configuration when they start, so a change must replace the pods.
    checksum/config: {{ include "aitta.nodeConf" . | sha256sum | quote }}
    {{- with .Values.podAnnotations }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  # preStop waits at most 175 s; transferring primaries, draining requests and closing files take less than 60 s.
  terminationGracePeriodSeconds: 250
  {{- include "aitta.pod" . | nindent 2 }}
  {{- with .Values.affinity }}
  affinity: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with .Values.priorityClassName }}
  priorityClassName: {{ . | quote }}
  {{- end }}
  {{- with .Values.topologySpreadConstraints }}
  topologySpreadConstraints:
    {{- /* Kubernetes would count a tainted machine, such as that of the control plane, as one with 0 pods. No other could get a second pod. */}}
    {{- $defaults := dict "nodeTaintsPolicy" "Honor" "labelSelector" (dict "matchLabels" (include "aitta.nodeLabels" $ | fromYaml)) }}
    {{- range . }}
    - {{ merge (deepCopy .) $defaults | toYaml | indent 6 | trim }}
    {{- end }}
  {{- end }}
  initContainers:
    - {{ include "aitta.container" . | replace "name: aitta\n" "name: bootstrap\n" | indent 6 | trim }}
      # No other pod may join while the first one may bootstrap: it could then lose its volume, and serve a second cluster.
      command:
        - /bin/sh
        - -c
        - >-
          case "$BOOTSTRAP" in
          "") ;;
          "$POD_NAME") exec aitta bootstrap /var/lib/aitta ;;
          *) echo "add pods with 'helm upgrade --set replicas=N'" >&2; exit 1 ;;
          esac
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: BOOTSTRAP
          valueFrom: {configMapKeyRef: {name: {{ .Release.Name }}-config, key: bootstrap, optional: true}}
      resources: {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/aitta}
        - {name: tmp, mountPath: /tmp}
  containers:
    - {{ include "aitta.container" . | indent 6 | trim }}
      args:
        - serve
        - --config=/etc/aitta/node.conf
        - --data-dir=/var/lib/aitta
        - --node-id=$(POD_NAME)
        # The pod's name, because a new pod has another address.
        - --host={{ $host }}
        # Also loopback, to which `kubectl port-forward` connects.
        - --bind=0.0.0.0
        - --sentinel-port=7405
        - --seeds=$(SEEDS)
        {{- with .Values.extraArgs }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      env:
        - name: POD_NAME
          valueFrom: {fieldRef: {fieldPath: metadata.name}}
        - name: SEEDS
          valueFrom: {configMapKeyRef: {name: {{ .Release.Name }}-config, key: seeds}}
        - {name: AITTA_JAVA_OPTS, value: {{ .Values.javaOptions | quote }}}
        {{- if .Values.postgres.enabled }}
        - name: AITTA_DB_PASSWORD
          valueFrom: {secretKeyRef: {name: {{ .Values.postgres.passwordSecret | quote }}, key: password}}
        {{- end }}
        # For preStop, and for `kubectl exec {{ .Release.Name }}-0 -- aitta ...`.
        - {name: AITTA_ENDPOINTS, value: "{{ $host }}:7400"}
        {{- include "aitta.credentials" . | nindent 8 }}
        {{- with .Values.extraEnv }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      ports:
        - {name: grpc, containerPort: 7400}
        - {name: cluster, containerPort: 7401}
        - {name: http, containerPort: 7402}
        - {name: redis, containerPort: 7403}
        - {name: replication, containerPort: 7404}
        - {name: sentinel, containerPort: 7405}
      # Kubernetes restarts a pod whose startup probe fails. That would not help a node that replays a long binlog or waits
      # for other nodes, so /startup must not be asked here. The port opens when the databases are open.
      startupProbe:
        httpGet: {path: /alive, port: http, scheme: {{ $scheme }}}
        periodSeconds: 5
        timeoutSeconds: 5
        failureThreshold: 120
      readinessProbe:
        httpGet: {path: /ready, port: http, scheme: {{ $scheme }}}
        periodSeconds: 5
        timeoutSeconds: 3
        failureThreshold: 2
      # Fails only if a restart can help.
      livenessProbe:
        httpGet: {path: /alive, port: http, scheme: {{ $scheme }}}
        periodSeconds: 10
        timeoutSeconds: 5
        failureThreshold: 6
      lifecycle:
        preStop:
          # Waits until the cluster is healthy, whoever stops the node, and announces the node's absence. The node is
          # stopped even if either step fails. In the pause of 5 s, clients learn that the Service no longer has this pod.
          exec:
            command:
              - /bin/sh
              - -c
              - >-
                aitta wait-healthy --timeout 2m;
                aitta node maintenance "$POD_NAME" --for 15m --until-restart --allow-downtime --within 20s;
                sleep 5
      resources: {{- toYaml .Values.resources | nindent 8 }}
      volumeMounts:
        - {name: data, mountPath: /var/lib/aitta}
        - {name: config, mountPath: /etc/aitta, readOnly: true}
        # For temporary files of Java and of commands in the pod.
        - {name: tmp, mountPath: /tmp}
        {{- with .Values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    - name: config
      projected:
        # Readable only by the owner and the pod's group.
        defaultMode: 0440
        sources:
          - configMap: {name: {{ .Release.Name }}-config, items: [{key: node.conf, path: node.conf}]}
          {{- if .Values.security.enabled }}
          - secret: {name: {{ .Values.security.tokensSecret | quote }}}
          - secret: {name: {{ .Values.security.tlsSecret | quote }}}
          {{- with .Values.security.clientCaSecret }}
          - secret: {name: {{ . | quote }}, items: [{key: ca.crt, path: client-ca.crt}]}
          {{- end }}
          {{- end }}
    - name: tmp
      emptyDir: {sizeLimit: 256Mi}
    {{- with .Values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end }}

{{/* Changes whenever the StatefulSet would replace its pods. */}}
{{- define "aitta.nodePodChecksum" -}}
{{ include "aitta.nodePod" . | fromYaml | toJson | sha256sum }}
{{- end }}
