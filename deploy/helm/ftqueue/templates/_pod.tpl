{{/* Takes a list of two maps. Each field of the second replaces that of the first as a whole, and null removes it. */}}
{{- define "ftqueue.override" -}}
{{- $fields := deepCopy (first .) -}}
{{- range $field, $value := last . -}}
{{- if kindIs "invalid" $value -}}
{{- $_ := unset $fields $field -}}
{{- else -}}
{{- $_ := set $fields $field $value -}}
{{- end -}}
{{- end -}}
{{- toYaml $fields -}}
{{- end -}}

{{- define "ftqueue.podSecurityContext" -}}
{{- $context := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- if or .Values.fixedUser (not (hasKey .Values "fixedUser")) -}}
{{- $context = merge $context (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) -}}
{{- end -}}
{{- include "ftqueue.override" (list $context .Values.podSecurityContext) -}}
{{- end -}}

{{- define "ftqueue.securityContext" -}}
{{- $context := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{- include "ftqueue.override" (list $context .Values.securityContext) -}}
{{- end -}}

{{/* Kubernetes refuses a request above its limit. So `memory` and `cpu` count only if `resources` has neither of the two. */}}
{{- define "ftqueue.resources" -}}
{{- $requests := (.Values.resources).requests | default dict -}}
{{- $limits := (.Values.resources).limits | default dict -}}
{{- $memory := $limits.memory | default $requests.memory | default .Values.memory -}}
{{- $cpu := $limits.cpu | default (.Values.cpu | default 0 | toString) -}}
requests: {{- include "ftqueue.override" (list (dict "cpu" $cpu "memory" $memory) $requests) | nindent 2 }}
limits: {{- include "ftqueue.override" (list (dict "memory" $memory) $limits) | nindent 2 }}
{{- end -}}

{{/* The name of the pods' service account. It is empty for the namespace's default account. */}}
{{- define "ftqueue.serviceAccount" -}}
{{- $account := .Values.serviceAccount | default dict -}}
{{- $account.name | default (ternary (include "ftqueue.name" .) "" ($account.create | default false)) -}}
{{- end -}}

{{- define "ftqueue.image" -}}
"{{ required "set image.repository: see docs/operations/kubernetes.md" .Values.image.repository }}:{{ .Values.image.tag | default .Chart.AppVersion }}"
{{- end -}}

{{- define "ftqueue.pullSecrets" -}}
{{- $names := .Values.image.pullSecrets | default list }}
{{- range .Values.imagePullSecrets }}
{{- $names = append $names .name | uniq }}
{{- end }}
{{- range $names }}
- name: {{ quote . }}
{{- end }}
{{- end -}}

{{/* The topologySpreadConstraints. It takes `root`, and the `selector` of the pods to spread. */}}
{{- define "ftqueue.spread" -}}
{{- range .root.Values.topologySpreadConstraints }}
{{- $pods := dict "labelSelector" (dict "matchLabels" $.selector) }}
- {{- include "ftqueue.override" (list $pods .) | nindent 2 }}
{{- else }}
- topologyKey: topology.kubernetes.io/zone
  maxSkew: 1
  whenUnsatisfiable: {{ .root.Values.spread.zones }}
  labelSelector:
    matchLabels: {{- toYaml .selector | nindent 6 }}
- topologyKey: kubernetes.io/hostname
  maxSkew: 1
  whenUnsatisfiable: {{ .root.Values.spread.nodes }}
  # A node that takes no pods, such as one of the control plane, must not count as an empty one.
  nodeTaintsPolicy: Honor
  labelSelector:
    matchLabels: {{- toYaml .selector | nindent 6 }}
{{- end }}
{{- end -}}

{{/* The spec of a replica's volume claim. */}}
{{- define "ftqueue.dataClaim" -}}
accessModes: [ReadWriteOnce]
{{- with .Values.storage.className }}
storageClassName: {{ quote . }}
{{- end }}
resources:
  requests: { storage: {{ .Values.storage.size }} }
{{- end -}}
