{{- /*
Charts up to 2.1.0 listed a variable twice if `options` replaced it. Helm patches that list by name, so an upgrade that
drops one entry would delete both.
*/ -}}
{{- $running := lookup "apps/v1" "StatefulSet" .Release.Namespace .Release.Name -}}
{{- range dig "spec" "template" "spec" "containers" list $running -}}
  {{- $seen := dict -}}
  {{- range .env -}}
    {{- if and (hasPrefix "TYPED_RAFT_" .name) (hasKey $seen .name) -}}
      {{- $kubectl := print "kubectl --namespace " $.Release.Namespace -}}
      {{- fail (print
        "The StatefulSet lists " .name " twice, and this upgrade would delete both entries. Run `"
        $kubectl " exec " $.Release.Name "-0 -- typed-raft status --wait`, then `"
        $kubectl " delete statefulset " $.Release.Name " --cascade=orphan`, which leaves the pods running, "
        "and then upgrade again."
      ) -}}
    {{- end -}}
    {{- $_ := set $seen .name true -}}
  {{- end -}}
{{- end -}}
