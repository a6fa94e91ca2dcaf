{{- /*
Only `helm install` makes a cluster, so replicas that later find their volumes empty wait.
It is no hook, because `--wait` runs those only once the replicas are ready.
*/ -}}
{{- if and .Release.IsInstall (not (.Values.backup).restore) -}}
{{- $template := include "ftqueue.initPod" . -}}
apiVersion: batch/v1
kind: Job
metadata:
  # Tools that only render the chart apply this each time, and a Job cannot be changed.
  name: {{ include "ftqueue.name" . }}-init-{{ sha256sum $template | trunc 5 }}
  {{- include "ftqueue.metadata" (dict "root" .) | nindent 2 }}
spec:
  template: {{- $template | nindent 4 }}
{{- end }}

{{- define "ftqueue.initPod" -}}
{{- include "ftqueue.jobPod" (dict "root" . "name" "ftqueue-init") }}
  # Only pods of one node can share a volume.
  affinity:
    podAffinity:
      requiredDuringSchedulingIgnoredDuringExecution:
        - topologyKey: kubernetes.io/hostname
          labelSelector:
            matchLabels: { statefulset.kubernetes.io/pod-name: {{ include "ftqueue.name" . }}-0 }
  containers:
    - name: init
      image: {{ include "ftqueue.image" . }}
      imagePullPolicy: {{ .Values.image.pullPolicy }}
      args: [init, --data=/data/replica]
      resources:
        requests: { cpu: 10m, memory: 64Mi }
        limits: { memory: 256Mi }
      securityContext: {{- include "ftqueue.securityContext" . | nindent 8 }}
      volumeMounts:
        - { name: data, mountPath: /data }
  volumes:
    - name: data
      persistentVolumeClaim: { claimName: data-{{ include "ftqueue.name" . }}-0 }
{{- end -}}
