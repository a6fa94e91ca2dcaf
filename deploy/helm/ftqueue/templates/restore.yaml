{{- /* A Job for each replica fills the volume claim that the StatefulSet takes over afterwards. */ -}}
{{- if and .Release.IsUpgrade (.Values.backup).claim -}}
{{- range until (int .Values.replicas) -}}
{{- $job := lookup "batch/v1" "Job" $.Release.Namespace (printf "%s-restore-%d" (include "ftqueue.name" $) .) -}}
{{- if and $job (not ($job.status).succeeded) -}}
{{- fail (printf "the Job %s is not complete: its replica could not start" $job.metadata.name) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- if (.Values.backup).restore -}}
{{- if .Release.IsUpgrade -}}
{{- fail "backup.restore is only for `helm install`: an upgrade with it would stop all replicas. See docs/operations/kubernetes-maintenance.md" -}}
{{- end -}}
{{- $name := include "ftqueue.name" . -}}
{{- range $id := until (int .Values.replicas) }}
---
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: data-{{ $name }}-{{ $id }}
  labels: {{- include "ftqueue.selector" $ | nindent 4 }}
  # The next upgrade no longer has this object.
  annotations: { helm.sh/resource-policy: keep }
spec: {{- include "ftqueue.dataClaim" $ | nindent 2 }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-restore-{{ $id }}
  {{- include "ftqueue.metadata" (dict "root" $) | nindent 2 }}
spec:
  backoffLimit: 0
  template:
    {{- include "ftqueue.jobPod" (dict "root" $ "name" "ftqueue-restore") | nindent 4 }}
      {{- include "ftqueue.restorePlacement" $ | nindent 6 }}
      containers:
        - name: restore
          image: {{ include "ftqueue.image" $ }}
          imagePullPolicy: {{ $.Values.image.pullPolicy }}
          args:
            - restore
            - {{ printf "/backups/%s" $.Values.backup.restore | quote }}
            - --id={{ $id }}
            - --data=/data/replica
            - --cluster-name={{ $.Values.clusterName }}
          resources: {{- include "ftqueue.resources" $ | nindent 12 }}
          securityContext: {{- include "ftqueue.securityContext" $ | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            - { name: backups, mountPath: /backups, readOnly: true }
      volumes:
        - name: data
          persistentVolumeClaim: { claimName: data-{{ $name }}-{{ $id }} }
        - {{- include "ftqueue.backupClaim" $ | nindent 10 }}
{{- end }}
{{- end }}
