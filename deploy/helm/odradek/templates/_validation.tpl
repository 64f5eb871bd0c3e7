{{/*
Refuses misspelled names and invalid values in config, extraEnv and topics. The guard checks the rules between settings.
Takes the root context and the variables of the running StatefulSet.
*/}}
{{- define "odradek.checkSettings" -}}
{{- $values := (first .).Values }}{{ $running := last . -}}
{{- $settings := list -}}
{{- range $name, $value := $values.config -}}
{{- $settings = append $settings (dict "place" "config" "kind" "broker" "name" $name "value" $value "variable" (include "odradek.variable" $name)) -}}
{{- end -}}
{{- $forClients := list "KAFKA_BOOTSTRAP_SERVERS" "KAFKA_SECURITY_PROTOCOL" -}}
{{- range $values.extraEnv }}{{ if and (hasPrefix "KAFKA_" (toString .name)) .value (not (has .name $forClients)) -}}
{{- $name := .name | trimPrefix "KAFKA_" | trimPrefix "CFG_" | lower | replace "_" "." | replace "..." "-" | replace ".." "_" -}}
{{- $settings = append $settings (dict "place" (print "extraEnv " .name) "kind" "broker" "name" $name "value" .value "variable" .name) -}}
{{- end }}{{ end -}}
{{- range $topic := $values.topics }}{{ range $name, $value := .config -}}
{{- $settings = append $settings (dict "place" (print "topic " $topic.name) "kind" "topic" "name" $name "value" $value "variable" "") -}}
{{- end }}{{ end -}}

{{- $table := (first .).Files.Get "files/settings.yaml" | fromYaml }}{{ $problems := list -}}
{{- range $settings }}{{ if not (has .name ($values.uncheckedSettings | default list)) -}}
{{- $keys := get $table .kind }}{{ $text := include "odradek.text" .value -}}
{{- $name := regexReplaceAll `^listener\.name\.[^.]+\.((plain|oauthbearer|gssapi|scram-sha-\d+)\.)?` .name "" -}}
{{- if hasKey $keys .name -}}
{{- /* The pod resolves references, and the setup Job converts units and removes the brackets of a list. */ -}}
{{- if eq .kind "topic" }}{{ $text = regexReplaceAll `^\[(.*)\]$` (trim $text) "${1}" }}{{ end -}}
{{- $hasUnit := and (eq .kind "topic") (regexMatch `\.ms=[\d.]+ ?(ms|[smhdw])$|\.bytes=[\d.]+ ?(?i)([kmgtp]i?)?b$` (print $name "=" $text)) -}}
{{- $expected := include "odradek.expectedValue" (list (get $keys $name) (trim $text)) -}}
{{- if and $expected (not $hasUnit) (not (regexMatch `\$[({]` $text)) -}}
{{- $problems = append $problems (printf "%s: %s is %q, but must be %s." .place $name $text $expected) -}}
{{- end -}}
{{- /* A node ignores an unknown name, so one that is already installed does not stop an upgrade. */ -}}
{{- else if not (or (hasKey $keys $name) (hasPrefix "confluent." $name) (and (hasKey $running .variable) (eq (get $running .variable | default "" | replace "$$" "$") $text))) -}}
{{- $meant := get $table.foreign $name -}}
{{- if or (eq .kind "topic") (not (hasKey $table.foreign $name)) }}{{ $meant = include "odradek.closestName" (list $name $keys) }}{{ end -}}
{{- if or $meant (eq .kind "topic") -}}
{{- $problems = append $problems (printf "%s: %s is not a %s setting.%s" .place .name .kind (and $meant (printf " Did you mean %s%s?" (trimSuffix $name .name) $meant))) -}}
{{- end -}}
{{- end -}}
{{- end }}{{ end -}}
{{- with $problems -}}
{{- fail (printf "\n%s\nIf the image knows a setting that this chart does not, add its name to uncheckedSettings." (join "\n" .)) -}}
{{- end -}}
{{- end -}}

{{/* Takes a rule of files/settings.yaml and a value. Empty if the value is valid. */}}
{{- define "odradek.expectedValue" -}}
{{- $rule := first . }}{{ $text := last . }}{{ $number := trimAll "dDfF" $text | float64 -}}
{{- if or (and $rule.pattern (not (regexMatch (printf "^(%s)$" $rule.pattern) $text))) (lt $number (dig "min" $number $rule)) (gt $number (dig "max" $number $rule)) -}}
{{- $rule.expected -}}
{{- else if and $rule.isLong (not (hasSuffix (atoi $text | toString | trimPrefix "-") $text)) -}}
an integer of 64 bits. Helm rounds a large number unless it is in quotes
{{- end -}}
{{- end -}}

{{/* Takes a name and a table. Like closestName in src/base/spelling.ts, it returns the nearest key by Levenshtein distance, or nothing. */}}
{{- define "odradek.closestName" -}}
{{- $name := regexReplaceAll "[_-]" (first .) "." | trimPrefix "kafka." -}}
{{- $best := "" }}{{ $limit := div (len $name) 6 | max 2 -}}
{{- $pieces := regexFindAll "..." $name -1 -}}
{{- range $key, $_ := last . }}{{ if le (max (sub (len $key) (len $name)) (sub (len $name) (len $key))) $limit -}}
{{- /* Templates are slow. An edit changes at most one piece, which rules out most keys. */ -}}
{{- $missing := 0 }}{{ range $pieces }}{{ if not (contains . $key) }}{{ $missing = add1 $missing }}{{ end }}{{ end -}}
{{- if le $missing $limit -}}
{{- $row := len $key | add1 | int | until -}}
{{- range $i, $a := splitList "" $name -}}
{{- $above := $row }}{{ $row = list (add1 $i) -}}
{{- range $j, $b := splitList "" $key -}}
{{- $row = append $row (min (eq $a $b | ternary 0 1 | add (index $above $j)) (add1 (index $above (add1 $j))) (add1 (last $row))) -}}
{{- end -}}
{{- end -}}
{{- if le (last $row) $limit }}{{ $best = $key }}{{ $limit = sub (last $row) 1 }}{{ end -}}
{{- end -}}
{{- end }}{{ end -}}
{{- $best -}}
{{- end -}}
