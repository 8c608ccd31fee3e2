{{- /*
Charts up to 2.1.0, which set no annotation, listed a variable twice if `options` replaced it. Helm patches that list by
name, so an upgrade that drops one entry deletes both. That depends on Helm's previous manifest, which a chart cannot
read. The StatefulSet has only one of the entries if the option was added after the installation, so the options are
checked too.
*/ -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name -}}
{{- if and $running (not (dig "metadata" "annotations" "typed-raft/chart-version" "" $running)) -}}
  {{- $listed := list -}}
  {{- range (first $running.spec.template.spec.containers).env -}}
    {{- $listed = append $listed (trimPrefix "TYPED_RAFT_" .name) -}}
  {{- end -}}
  {{- $implied := list "ADDRESS" "AUTO_REPLACE" "CLUSTER" "DIRECTORY" "METRICS" "PASSWORD_FILE" "TLS" -}}
  {{- range $key, $_ := .Values.options -}}
    {{- $implied = append $implied ($key | upper | replace "-" "_") -}}
  {{- end -}}
  {{- if ne (concat (uniq $listed) (uniq $implied) | len) (concat $listed $implied | len) -}}
    {{- $kubectl := print "kubectl --namespace " .Release.Namespace -}}
    {{- fail (print
      "The installed chart lists a variable twice for an option such as auto-replace or metrics, and this upgrade "
      "could delete both entries. Run `" $kubectl " exec " .Release.Name "-0 -- typed-raft status --wait`, then `"
      $kubectl " delete statefulset " .Release.Name " --cascade=orphan`, which leaves the pods running, and then "
      "upgrade again. If that upgrade fails, delete the StatefulSet in the same way before you retry it."
    ) -}}
  {{- end -}}
{{- end -}}
