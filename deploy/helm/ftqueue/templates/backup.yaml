{{- $backup := .Values.backup | default dict -}}
{{- if and $backup.schedule (not $backup.restore) -}}
{{- if and .Values.callersSecret (not $backup.tokenSecret) -}}
{{- fail "with callersSecret, set backup.tokenSecret to a Secret with the entry token: see docs/operations/kubernetes-maintenance.md" -}}
{{- end -}}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ include "ftqueue.backupName" . }}
  {{- include "ftqueue.metadata" (dict "root" .) | nindent 2 }}
spec:
  schedule: {{ quote $backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      backoffLimit: 3
      # A Job that hangs would hold up all later ones.
      activeDeadlineSeconds: {{ $backup.deadlineSeconds | default 3600 | int }}
      template:
        {{- include "ftqueue.jobPod" (dict "root" . "name" "ftqueue-backup") | nindent 8 }}
          containers:
            - name: backup
              image: {{ include "ftqueue.image" . }}
              imagePullPolicy: {{ .Values.image.pullPolicy }}
              args: [backup, "/backups/{{ .Values.clusterName }}", --keep={{ $backup.keep | default 7 | int }}, --timeout=60s]
              env:
                - { name: FTQUEUE_ENDPOINTS, value: {{ include "ftqueue.endpoints" . | quote }} }
                {{- if .Values.tlsSecret }}
                - { name: FTQUEUE_TLS_CA, value: /secrets/ca/ca.crt }
                {{- end }}
                {{- if $backup.tokenSecret }}
                - { name: FTQUEUE_TOKEN_FILE, value: /secrets/token/token }
                {{- end }}
              resources: {{- include "ftqueue.resources" . | nindent 16 }}
              securityContext: {{- include "ftqueue.securityContext" . | nindent 16 }}
              volumeMounts:
                - { name: backups, mountPath: /backups }
                {{- if .Values.tlsSecret }}
                - { name: ca, mountPath: /secrets/ca, readOnly: true }
                {{- end }}
                {{- if $backup.tokenSecret }}
                - { name: token, mountPath: /secrets/token, readOnly: true }
                {{- end }}
          volumes:
            - {{- include "ftqueue.backupClaim" . | nindent 14 }}
            {{- if .Values.tlsSecret }}
            # Without the replicas' private key.
            - name: ca
              secret: { secretName: {{ $backup.caSecret | default .Values.tlsSecret | quote }}, items: [{ key: ca.crt, path: ca.crt }] }
            {{- end }}
            {{- with $backup.tokenSecret }}
            - name: token
              secret: { secretName: {{ quote . }}, defaultMode: 288 } # 0440
            {{- end }}
{{- end }}
