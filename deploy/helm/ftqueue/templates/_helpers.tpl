{{/*
`helm upgrade --reuse-values` takes the defaults of the installed chart, and ignores this chart's values.yaml.
So the templates must work without any value that an installed chart can lack, and must hold its default themselves.
*/}}

{{/* The name of the StatefulSet and of the Service for callers. It is short enough for all that is derived from it. */}}
{{- define "ftqueue.name" -}}
{{- ternary .Release.Name (printf "%s-ftqueue" .Release.Name) (contains "ftqueue" .Release.Name) | trunc 52 | trimSuffix "-" -}}
{{- end -}}

{{/* What follows a pod's name in its host name. It lacks the cluster's domain, because replicas remember their list. */}}
{{- define "ftqueue.domain" -}}
{{ include "ftqueue.name" . }}-pods.{{ .Release.Namespace }}.svc
{{- end -}}

{{/* The list for --cluster and `ftqueue replicas set`. */}}
{{- define "ftqueue.list" -}}
{{- $list := list -}}
{{- range until (int .Values.replicas) -}}
{{- $list = append $list (printf "%d=%s-%d.%s:7100" . (include "ftqueue.name" $) . (include "ftqueue.domain" $)) -}}
{{- end -}}
{{- join "," $list -}}
{{- end -}}

{{/* The list for --endpoints. */}}
{{- define "ftqueue.endpoints" -}}
{{- $list := list -}}
{{- range until (int .Values.replicas) -}}
{{- $list = append $list (printf "%s-%d.%s:7000" (include "ftqueue.name" $) . (include "ftqueue.domain" $)) -}}
{{- end -}}
{{- join "," $list -}}
{{- end -}}

{{/* The list for --http-host, which the SQS port obeys too: each form in which the cluster's DNS knows the two Services and this pod. */}}
{{- define "ftqueue.httpHosts" -}}
{{- $name := include "ftqueue.name" . -}}
{{- $namespace := .Release.Namespace -}}
{{- $full := printf "%s.svc.%s" $namespace (.Values.clusterDomain | default "cluster.local") -}}
{{- $hosts := list -}}
{{- range $host := list $name (printf "%s-pods" $name) (printf "%s-$(FTQUEUE_ID).%s-pods" $name $name) -}}
{{- $hosts = append $hosts $host -}}
{{- range list $namespace (printf "%s.svc" $namespace) $full (printf "%s." $full) -}}
{{- $hosts = append $hosts (printf "%s.%s" $host .) -}}
{{- end -}}
{{- end -}}
{{- concat $hosts .Values.http.hosts ((.Values.sqs).hosts | default list) | join "," -}}
{{- end -}}

{{- define "ftqueue.selector" -}}
app.kubernetes.io/name: ftqueue
app.kubernetes.io/instance: {{ .Release.Name | quote }}
{{- end -}}

{{- define "ftqueue.ownLabels" -}}
{{ include "ftqueue.selector" . }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end -}}

{{/* An object's labels and annotations. It takes `root`, and optionally `labels` and `annotations` for this object alone. */}}
{{- define "ftqueue.metadata" -}}
{{- $own := include "ftqueue.ownLabels" .root | fromYaml -}}
{{- $labels := mergeOverwrite (dict) (.root.Values.commonLabels | default dict) (.labels | default dict) -}}
{{- range $label, $_ := $labels -}}
{{- if hasKey $own $label -}}
{{- fail (printf "the chart sets the label %s itself: remove it from your values" $label) -}}
{{- end -}}
{{- end -}}
labels: {{- merge $own $labels | toYaml | nindent 2 }}
{{- with mergeOverwrite (dict) (.root.Values.commonAnnotations | default dict) (.annotations | default dict) }}
annotations: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end -}}

{{/* The Secrets that are mounted, by the name of their directory. */}}
{{- define "ftqueue.secrets" -}}
key: {{ required "set clusterKeySecret to a Secret with the entry cluster.key: see docs/operations/kubernetes.md" .Values.clusterKeySecret | quote }}
{{- with .Values.tlsSecret }}
tls: {{ quote . }}
{{- end }}
{{- with .Values.callersSecret }}
callers: {{ quote . }}
{{- end }}
{{- end -}}
