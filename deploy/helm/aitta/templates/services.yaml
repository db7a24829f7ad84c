# Gives every node a DNS name, also before it is ready: it becomes ready only when the others have found it.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}-nodes
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "aitta.nodeLabels" . | nindent 4 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "aitta.nodeLabels" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7400, targetPort: grpc}
    - {name: cluster, port: 7401, targetPort: cluster}
    - {name: http, port: 7402, targetPort: http}
    - {name: redis, port: 7403, targetPort: redis}
    - {name: replication, port: 7404, targetPort: replication}
    - {name: sentinel, port: 7405, targetPort: sentinel}
---
# The address with which clients begin: any node that is ready. From it they learn the other nodes.
apiVersion: v1
kind: Service
metadata:
  name: {{ .Release.Name }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "aitta.labels" . | nindent 4 }}
spec:
  type: ClusterIP
  selector: {{- include "aitta.nodeLabels" . | nindent 4 }}
  ports:
    - {name: grpc, port: 7400, targetPort: grpc}
    - {name: http, port: 7402, targetPort: http}
    - {name: redis, port: 7403, targetPort: redis}
    - {name: sentinel, port: 7405, targetPort: sentinel}
