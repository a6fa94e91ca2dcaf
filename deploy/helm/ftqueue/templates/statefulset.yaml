{{- $name := include "ftqueue.name" . -}}
{{- $secrets := include "ftqueue.secrets" . | fromYaml -}}
{{- $everywhere := ternary "[::]" "0.0.0.0" (.Values.ipv6 | default false) -}}
{{- $sqs := .Values.sqs | default dict -}}
{{- $stopWait := ternary .Values.stopWaitSeconds 3600 (hasKey .Values "stopWaitSeconds") | int -}}
{{- $ownEndpoint := printf "%s-$(FTQUEUE_ID).%s:7000" $name (include "ftqueue.domain" .) -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name }}
  {{- include "ftqueue.metadata" (dict "root" . "annotations" .Values.statefulSetAnnotations) | nindent 2 }}
spec:
  serviceName: {{ $name }}-pods
  # A restore needs the volumes for itself.
  replicas: {{ if (.Values.backup).restore }}0{{ else }}{{ .Values.replicas }}{{ end }}
  # The first start needs all replicas, and none is ready before it. Upgrades still replace one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "ftqueue.selector" . | nindent 6 }}
  template:
    metadata:
      {{- include "ftqueue.metadata" (dict "root" . "labels" .Values.podLabels "annotations" .Values.podAnnotations) | nindent 6 }}
    spec:
      {{- with include "ftqueue.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: {{ (.Values.serviceAccount).automount | default false }}
      # A Service named ftqueue would add variables that look like settings, such as FTQUEUE_PORT.
      enableServiceLinks: false
      # With FTQUEUE_DURABILITY=async, a stop waits until the disk has everything. The preStop hook counts towards this time.
      terminationGracePeriodSeconds: {{ add 600 $stopWait }}
      securityContext: {{- include "ftqueue.podSecurityContext" . | nindent 8 }}
      topologySpreadConstraints: {{- include "ftqueue.spread" (dict "root" . "selector" (include "ftqueue.selector" . | fromYaml)) | trim | nindent 8 }}
      {{- with .Values.affinity }}
      affinity: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.tolerations }}
      tolerations: {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ quote . }}
      {{- end }}
      {{- with include "ftqueue.pullSecrets" . }}
      imagePullSecrets: {{- . | trim | nindent 8 }}
      {{- end }}
      containers:
        - name: ftqueue
          image: {{ include "ftqueue.image" . }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          args: [serve]
          envFrom:
            - configMapRef: { name: {{ $name }}-list }
            {{- with .Values.extraEnvFrom }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: FTQUEUE_ID
              valueFrom: { fieldRef: { fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']" } }
            - { name: FTQUEUE_ADVERTISE, value: {{ quote $ownEndpoint }} }
            {{- if and $stopWait (not (.Values.env).FTQUEUE_ENDPOINT) }}
            # For the preStop hook, in whose command Kubernetes expands no variable.
            - { name: FTQUEUE_ENDPOINT, value: {{ quote $ownEndpoint }} }
            {{- end }}
            {{- if and .Values.ipv6 (not (.Values.env).FTQUEUE_LISTEN) }}
            # The image listens on 0.0.0.0.
            - { name: FTQUEUE_LISTEN, value: "{{ $everywhere }}:7000" }
            {{- end }}
            # Not the volume's root, which the replica does not own.
            - { name: FTQUEUE_DATA, value: /data/replica }
            - { name: FTQUEUE_CLUSTER_NAME, value: {{ quote .Values.clusterName }} }
            - { name: FTQUEUE_CLUSTER_KEY_FILE, value: /secrets/key/cluster.key }
            {{- if .Values.holdUpgrade }}
            - { name: FTQUEUE_HOLD_UPGRADE, value: "true" }
            {{- end }}
            {{- if .Values.trustedNetwork }}
            - { name: FTQUEUE_TRUSTED_NETWORK, value: "true" }
            {{- else if not (and .Values.tlsSecret .Values.callersSecret) }}
            {{- fail "set tlsSecret and callersSecret: see docs/operations/kubernetes.md. Or set trustedNetwork=true, if every pod that reaches the replicas is trusted" }}
            {{- end }}
            {{- if .Values.tlsSecret }}
            - { name: FTQUEUE_TLS_CERT, value: /secrets/tls/tls.crt }
            - { name: FTQUEUE_TLS_KEY, value: /secrets/tls/tls.key }
            {{- end }}
            {{- if .Values.callersSecret }}
            - { name: FTQUEUE_CALLERS, value: /secrets/callers/callers.toml }
            {{- end }}
            {{- if .Values.metrics.enabled }}
            - { name: FTQUEUE_METRICS, value: "{{ $everywhere }}:7200" }
            {{- end }}
            {{- if .Values.http.enabled }}
            - { name: FTQUEUE_HTTP, value: "{{ $everywhere }}:7081" }
            {{- end }}
            {{- if $sqs.enabled }}
            - { name: FTQUEUE_SQS, value: "{{ $everywhere }}:9324" }
            {{- if .Values.callersSecret }}
            - { name: FTQUEUE_SQS_KEY_FILE, value: /secrets/key/sqs.key }
            {{- end }}
            {{- with $sqs.url }}
            - { name: FTQUEUE_SQS_URL, value: {{ quote . }} }
            {{- end }}
            {{- if $sqs.disksAreEncrypted }}
            - { name: FTQUEUE_SQS_DISKS_ARE_ENCRYPTED, value: "true" }
            {{- end }}
            {{- end }}
            {{- if or .Values.http.enabled $sqs.enabled }}
            - { name: FTQUEUE_HTTP_HOST, value: {{ include "ftqueue.httpHosts" . | quote }} }
            {{- end }}
            {{- range $variable, $value := .Values.env }}
            # Helm reads numbers as floats, and would print a million as 1e+06.
            - { name: {{ quote $variable }}, value: {{ ternary $value (toJson $value) (kindIs "string" $value) | quote }} }
            {{- end }}
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - { name: grpc, containerPort: 7000 }
            - { name: ring, containerPort: 7100, protocol: UDP }
            {{- if .Values.metrics.enabled }}
            - { name: metrics, containerPort: 7200 }
            {{- end }}
            {{- if .Values.http.enabled }}
            - { name: http, containerPort: 7081 }
            {{- end }}
            {{- if $sqs.enabled }}
            - { name: sqs, containerPort: 9324 }
            {{- end }}
          {{- if $stopWait }}
          # A rollout stops the pod with the highest number even while a lower one is down. So the pod itself waits.
          # It calls its name in the headless Service. `helm uninstall` removes that name, which ends the wait.
          lifecycle:
            preStop:
              exec: { command: [/ftqueue, health, --require-spare={{ $stopWait }}s] }
          {{- end }}
          # The port opens once the replica has read its log.
          startupProbe:
            grpc: { port: 7000, service: liveness }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # Not readiness: a replica that catches up must not be restarted.
          livenessProbe:
            grpc: { port: 7000, service: liveness }
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            grpc: { port: 7000, service: readiness }
            periodSeconds: 2
            # So that an upgrade goes on only after a replica has served for about 10 s. Kubernetes 1.33 ignores minReadySeconds there.
            successThreshold: 6
            timeoutSeconds: 2
          resources: {{- include "ftqueue.resources" . | nindent 12 }}
          securityContext: {{- include "ftqueue.securityContext" . | nindent 12 }}
          volumeMounts:
            - { name: data, mountPath: /data }
            # Whole directories: a file that is mounted by subPath never sees a change of its Secret.
            {{- range $directory, $_ := $secrets }}
            - { name: {{ $directory }}, mountPath: /secrets/{{ $directory }}, readOnly: true }
            {{- end }}
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- range $directory, $secret := $secrets }}
        - name: {{ $directory }}
          secret: { secretName: {{ quote $secret }}, defaultMode: 288 } # 0440
        {{- end }}
        {{- range .Values.extraVolumes }}
        {{- if has .name (list "data" "key" "tls" "callers") }}
        {{- fail (printf "the chart uses the volume name %s itself: choose another in extraVolumes" .name) }}
        {{- end }}
        - {{- toYaml . | nindent 10 }}
        {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec: {{- include "ftqueue.dataClaim" . | nindent 8 }}
