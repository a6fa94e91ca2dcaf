# What depends on the number of replicas is here and not in the pods' template, so that scaling restarts no pod.
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "ftqueue.name" . }}-list
  {{- include "ftqueue.metadata" (dict "root" .) | nindent 2 }}
data:
  FTQUEUE_CLUSTER: {{ include "ftqueue.list" . | quote }}
  {{- if .Values.holdUpgrade }}
  # After a rollback, 0.6.0 would otherwise make a new cluster of empty volumes.
  FTQUEUE_JOIN: "true"
  {{- end }}
  # For commands that `kubectl exec` runs in a pod.
  FTQUEUE_ENDPOINTS: {{ include "ftqueue.endpoints" . | quote }}
