{{/* Gives "true" if a label selector selects a pod. It takes `selector` and `labels`. */}}
{{- define "ftqueue.selects" -}}
{{- $selects := kindIs "map" .selector -}}
{{- $tests := (.selector).matchExpressions | default list -}}
{{- range $key, $value := (.selector).matchLabels -}}
{{- $tests = append $tests (dict "key" $key "operator" "In" "values" (list $value)) -}}
{{- end -}}
{{- range $tests -}}
{{- $exists := hasKey $.labels .key -}}
{{- $in := and $exists (has (get $.labels .key) (.values | default list)) -}}
{{- $selects = and $selects (get (dict "In" $in "NotIn" (not $in) "Exists" $exists "DoesNotExist" (not $exists)) .operator) -}}
{{- end -}}
{{- if $selects }}true{{ end -}}
{{- end -}}

{{/*
Where the pods of a restore run. A new volume can be bound to the node or zone of its first pod, so they need the replicas' rules.
But they have other labels, so each rule that selects the replicas must select them instead.
*/}}
{{- define "ftqueue.restorePlacement" -}}
{{- $own := dict "app.kubernetes.io/name" "ftqueue-restore" "app.kubernetes.io/instance" .Release.Name -}}
{{- $replica := (include "ftqueue.metadata" (dict "root" . "labels" .Values.podLabels) | fromYaml).labels -}}
{{- $spread := include "ftqueue.spread" (dict "root" . "selector" $own) | fromYamlArray -}}
{{- $given := .Values.affinity | default dict -}}
{{- $affinity := deepCopy $given -}}
{{- $rules := $spread -}}
{{- range pick $affinity "podAffinity" "podAntiAffinity" -}}
{{- range $terms := . -}}
{{- range $terms -}}
{{- $rules = append $rules (.podAffinityTerm | default .) -}}
{{- end -}}
{{- end -}}
{{- end -}}
{{- range $rules -}}
{{- $here := or (not .namespaces) (has $.Release.Namespace (.namespaces | default list)) -}}
{{- if and $here (not .mismatchLabelKeys) (include "ftqueue.selects" (dict "selector" .labelSelector "labels" $replica)) -}}
{{- $_ := set (unset . "matchLabelKeys") "labelSelector" (dict "matchLabels" $own) -}}
{{- end -}}
{{- end -}}
{{- /* Such a rule can select other pods too, which the replicas must still avoid. */ -}}
{{- range $strength, $terms := $given.podAntiAffinity -}}
{{- if $terms -}}
{{- $_ := concat $terms (get $affinity.podAntiAffinity $strength) | uniq | set $affinity.podAntiAffinity $strength -}}
{{- end -}}
{{- end -}}
topologySpreadConstraints: {{- toYaml $spread | nindent 2 }}
{{- with $affinity }}
affinity: {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- end -}}
