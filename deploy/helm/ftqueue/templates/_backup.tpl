{{/* The name of the CronJob, which can have 52 characters. */}}
{{- define "ftqueue.backupName" -}}
{{ include "ftqueue.name" . | trunc 45 | trimSuffix "-" }}-backup
{{- end -}}

{{- define "ftqueue.backupClaim" -}}
name: backups
persistentVolumeClaim:
  claimName: {{ required "set backup.claim to a PersistentVolumeClaim for the backups: see docs/operations/kubernetes-maintenance.md" .Values.backup.claim | quote }}
{{- end -}}

{{/*
The start of the template of the pod of a Job, up to the middle of its spec. It takes `root` and `name`.
The pod has a name label of its own, so that the Services, the budget and the PodMonitor do not take it for a replica.
*/}}
{{- define "ftqueue.jobPod" -}}
{{- $values := .root.Values -}}
{{- $metadata := include "ftqueue.metadata" (dict "root" .root "labels" $values.backup.podLabels "annotations" $values.backup.podAnnotations) | fromYaml -}}
{{- $_ := set $metadata.labels "app.kubernetes.io/name" .name -}}
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  restartPolicy: Never
  {{- with include "ftqueue.serviceAccount" .root }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  automountServiceAccountToken: false
  enableServiceLinks: false
  securityContext: {{- include "ftqueue.podSecurityContext" .root | nindent 4 }}
  {{- with $values.nodeSelector }}
  nodeSelector: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with $values.tolerations }}
  tolerations: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- with include "ftqueue.pullSecrets" .root }}
  imagePullSecrets: {{- . | trim | nindent 4 }}
  {{- end }}
{{- end -}}
