apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ include "ftqueue.name" . }}
  labels: {{- include "ftqueue.labels" . | nindent 4 }}
spec:
  # Also with five replicas: a second one can then fail while a node is drained.
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "ftqueue.selector" . | nindent 6 }}
