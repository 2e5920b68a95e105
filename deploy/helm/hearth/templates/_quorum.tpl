{{/* Refuses to scale down too far. Takes the root context and the live StatefulSet. */}}
{{- define "hearth.checkScaling" }}
{{- $name := .live.metadata.name }}
{{- $before := int .live.spec.replicas }}
{{- $after := int .root.Values.replicas }}
{{- if gt (sub $before $after) 1 }}
{{- fail (printf "cannot scale down from %d to %d replicas at once, because the cluster could lose its quorum; set replicas to %d, remove the stopped node with `hearth cluster remove`, and repeat" $before $after (sub $before 1)) }}
{{- end }}
{{- if and (eq $after 1) (gt (int (dig "status" "readyReplicas" 0 .live)) 1) }}
{{- fail (printf "cannot scale down to 1 replica while %s-1 is a member, because one of two nodes has no quorum; first remove it with `hearth cluster remove`" $name) }}
{{- end }}
{{- end }}

{{/*
Refuses an upgrade that would stop a ready pod while another is down or is being removed. Takes the root context, the live
StatefulSet and the checksum of the new pod template.

The StatefulSet controller ignores the PodDisruptionBudget. With the policy Parallel, it replaces the outdated pods from the highest
ordinal down, and waits only for pods above the one that it stops.
*/}}
{{- define "hearth.checkStops" }}
{{- $name := .live.metadata.name }}
{{- $namespace := .root.Release.Namespace }}
{{- $before := int .live.spec.replicas }}
{{- $after := int .root.Values.replicas }}
{{- $strategy := .root.Values.updateStrategy }}
{{- $partition := int (dig "rollingUpdate" "partition" 0 $strategy) }}

{{- /* Until the controller has seen the last change, its status does not tell which pods are current. */}}
{{- $isObserved := eq (int .live.metadata.generation) (int (dig "status" "observedGeneration" 0 .live)) }}
{{- $isUnchanged := and $isObserved (eq .checksum (dig "metadata" "annotations" "checksum/pod" "" .live)) }}
{{- $revision := dig "status" "updateRevision" "" .live }}

{{- /* A stopped node counts as a voter until it is removed. Its volume, which is deleted after that, is the only sign of it. */}}
{{- $next := printf "%s-%d" $name (max $before $after) }}
{{- $claim := lookup "v1" "PersistentVolumeClaim" $namespace (print "data-" $next) }}
{{- $isRemovalPending := and $claim (not (dig "metadata" "deletionTimestamp" "" $claim)) }}

{{- $down := list }}
{{- range $ordinal := until $before }}
{{- $podName := printf "%s-%d" $name $ordinal }}
{{- $pod := lookup "v1" "Pod" $namespace $podName }}
{{- $isOutdated := not (and $isUnchanged (eq $revision (dig "metadata" "labels" "controller-revision-hash" "" $pod))) }}
{{- $isRestarted := and $isOutdated (eq $strategy.type "RollingUpdate") (ge $ordinal $partition) (lt $ordinal $after) }}

{{- if not (include "hearth.isReady" $pod) }}
{{- $down = append $down $podName }}
{{- else if or $isRestarted (ge $ordinal $after) }}
{{- if $down }}
{{- fail (printf "this upgrade would stop %s while %s %s not ready, which could cost the quorum; repeat it when all pods are ready. If a pod needs the new values to start, keep the number of replicas, upgrade with `--set updateStrategy.type=OnDelete`, delete that pod, and upgrade again without that option once it is ready" $podName (join ", " $down) (plural "is" "are" (len $down))) }}
{{- end }}
{{- if $isRemovalPending }}
{{- fail (printf "this upgrade would stop %s while the stopped node %s may still be a voter, which could cost the quorum; first remove that node with `hearth cluster remove`, and delete its volume claim data-%s" $podName $next $next) }}
{{- end }}
{{- if and $isRestarted (lt $after $before) }}
{{- fail (printf "this upgrade would restart %s while it removes %s-%d, which could cost the quorum; change replicas and the other values in separate upgrades" $podName $name $after) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{/* Prints something if a pod is ready and is not being deleted. Takes the result of its lookup, which is empty if it is missing. */}}
{{- define "hearth.isReady" }}
{{- if not (dig "metadata" "deletionTimestamp" "" .) }}
{{- range dig "status" "conditions" list . }}
{{- if and (eq .type "Ready") (eq .status "True") }}true{{ end }}
{{- end }}
{{- end }}
{{- end }}
