{{- /* Gateways and meshes choose by appProtocol how they speak to the replicas. gRPC needs HTTP/2. */ -}}
{{- $http := ternary "http" "https" (empty .Values.tlsSecret) -}}
{{- $grpc := ternary "kubernetes.io/h2c" "https" (empty .Values.tlsSecret) -}}
# For callers: it leads to the replicas that can answer calls.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ftqueue.name" . }}
  {{- include "ftqueue.metadata" (dict "root" . "annotations" (.Values.service).annotations) | nindent 2 }}
spec:
  selector: {{- include "ftqueue.selector" . | nindent 4 }}
  ports:
    - { name: grpc, port: 7000, targetPort: grpc, appProtocol: {{ $grpc }} }
    {{- if .Values.http.enabled }}
    - { name: http, port: 7081, targetPort: http, appProtocol: {{ $http }} }
    {{- end }}
    {{- if (.Values.sqs).enabled }}
    - { name: sqs, port: 9324, targetPort: sqs, appProtocol: {{ $http }} }
    {{- end }}
---
# Gives each pod its host name.
apiVersion: v1
kind: Service
metadata:
  name: {{ include "ftqueue.name" . }}-pods
  {{- include "ftqueue.metadata" (dict "root" .) | nindent 2 }}
spec:
  clusterIP: None
  # No replica is ready before it has found the others.
  publishNotReadyAddresses: true
  selector: {{- include "ftqueue.selector" . | nindent 4 }}
  ports:
    - { name: grpc, port: 7000, targetPort: grpc, appProtocol: {{ $grpc }} }
    - { name: ring, port: 7100, targetPort: ring, protocol: UDP }
    {{- if .Values.metrics.enabled }}
    - { name: metrics, port: 7200, targetPort: metrics, appProtocol: {{ $http }} }
    {{- end }}
