{{- /*
files/alerts.yml is a copy of deploy/alerts.yml, because Helm reads no file outside the chart. A test keeps the rules equal.

Those rules aggregate over all replicas that Prometheus knows, so a healthy release would hide the outage of another.
Here each metric is limited to this release, and each alert names the release.
*/ -}}
{{- $alerts := .Values.metrics.prometheusRule | default dict -}}
{{- if $alerts.enabled -}}
{{- if not (.Values.metrics.podMonitor).enabled -}}
{{- fail "metrics.prometheusRule needs metrics.podMonitor.enabled, which sets the labels that the rules select" -}}
{{- end -}}
{{- $release := dict "namespace" .Release.Namespace "app_kubernetes_io_instance" .Release.Name -}}
{{- $scope := printf "namespace=%q,app_kubernetes_io_instance=%q" .Release.Namespace .Release.Name -}}
{{- $disabled := $alerts.disabled | default list -}}
{{- $unknown := without $disabled "FTQueueBackupMissing" -}}
{{- $groups := (.Files.Get "files/alerts.yml" | fromYaml).groups -}}
{{- if (.Values.backup).schedule -}}
{{- $groups = concat $groups (.Files.Get "files/backup-alerts.yml" | fromYaml).groups -}}
{{- end -}}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ include "ftqueue.name" . }}
  {{- include "ftqueue.metadata" (dict "root" . "labels" $alerts.labels) | nindent 2 }}
spec:
  groups:
    {{- range $groups }}
    {{- $rules := list }}
    {{- range .rules }}
    {{- $unknown = without $unknown .alert }}
    {{- if not (has .alert $disabled) }}
    {{- /* A metric that had matchers now has two pairs of braces, which `replace` joins. */}}
    {{- $expr := regexReplaceAll `\b(up|ftqueue_\w+)\b` .expr (printf "${1}{%s}" $scope) | replace "}{" "," }}
    {{- if and (eq .alert "FTQueueBackupOld") ($.Values.backup).schedule }}
    {{- /* The rule need not infer a schedule that the chart knows of. */}}
    {{- $expr = splitList "\n" $expr | first }}
    {{- end }}
    {{- $rules = append $rules (merge (dict "expr" $expr "labels" (deepCopy $release)) .) }}
    {{- end }}
    {{- end }}
    {{- if $rules }}
    - {{- set . "rules" $rules | toYaml | nindent 6 }}
    {{- end }}
    {{- end }}
{{- with $unknown }}
{{- fail (printf "metrics.prometheusRule.disabled names no alert: %s" (join ", " .)) }}
{{- end }}
{{- end }}
