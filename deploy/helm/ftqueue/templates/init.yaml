{{- /*
Only `helm install` makes a cluster, so replicas that later find their volumes empty wait.
It is no hook, because `--wait` runs those only once the replicas are ready.
*/ -}}
{{- if and .Release.IsInstall .Values.init (not (.Values.backup).restore) -}}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ include "ftqueue.name" . }}-init
  {{- include "ftqueue.metadata" (dict "root" .) | nindent 2 }}
spec:
  template:
    {{- include "ftqueue.jobPod" (dict "root" . "name" "ftqueue-init") | nindent 4 }}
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
          securityContext: {{- include "ftqueue.securityContext" . | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: data-{{ include "ftqueue.name" . }}-0 }
{{- end }}
